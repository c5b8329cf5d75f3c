"""A block of the Python client fences the writes of its task, and no others."""
import asyncio
import contextlib
import contextvars
import itertools
import os
import re
import signal
import threading
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import python_programs as python
import releases
from cluster import BUILD, Cluster, expect, wait_for
from job_shell import same
from python_programs import connect, holdfast, raises

REJECTED = "is no longer held, so the write was rejected"


def is_rejected(client):
    try:
        client.increment("n")
    except holdfast.Lost as error:
        expect(REJECTED in str(error), "got %r", error)
        return True
    return False


@contextlib.contextmanager
def broken(client, name="l"):
    with raises(holdfast.Lost, "was lost"), client.lock(name) as lock:
        client.write("LOCK", "BREAK", client.key(name))
        yield lock


PAUSED = """
import asyncio

def work(_=None):
    print("inside")
    input()
    client.set("version", "v2")

def block():
    with client.lock("l"):
        work()

async def async_block():
    async with client.lock("l"):
        await asyncio.to_thread(work)

try:
    %s
except holdfast.Lost:
    print("lost")
"""


def test_a_paused_holder_cannot_overwrite_its_successor(node):
    with connect(node) as client:
        for call in ("block()", "asyncio.run(async_block())", "client.lock('l')(work)()", "client.once('l', work)"):
            holder = python.start(node, PAUSED % call, HOLDFAST_SESSION_TTL="60")
            python.expect_line(holder, "inside")
            holder.send_signal(signal.SIGSTOP)
            os.waitpid(holder.pid, os.WUNTRACED)
            node.advance(120)
            python.run(node, "with client.lock('l'): client.set('version', 'v3')")
            holder.send_signal(signal.SIGCONT)
            same((holder.communicate("\n", 60)[0], client.get("version")), ("lost\n", "v3"))


def test_every_method_that_writes_is_fenced_unless_lock_is_false(node):
    with connect(node, namespace="app") as client, client.session() as session:
        client.keep_versions("k")
        client.set("k", 0)
        client.set("k", 1)
        queue, defined = client.queue("q", attempts=2), client.define_workflow("w", concurrency=2)
        run = defined.run("r")
        calls = [(client.revert, "k"), (client.set, "k", 1), (client.increment, "k"), (client.compare_swap, "k", 2, 3),
                 (client.set_ttl, "k", 60), (client.set_ttl, "k", 0), (client.delete, "k"),
                 (lambda **lock: client.revert_prefix("k", ago=0, skip=True, **lock),),
                 (lambda **lock: client.set("e", 1, ephemeral=True, **lock),),
                 (client.erase_versions, "k"), (client.stop_versions, "k"), (client.keep_versions, "k"),
                 (client.rate_limit, "r", 9, 1), (lambda **lock: client.rate_limit("r", 9, 1, wait=1, **lock),),
                 (client.write, "rpush", "app:list", 1), (client.write, "EVAL", "return 1", 0),
                 (lambda **lock: client.write("BLPOP", "app:list", 1, wait=1, **lock),),
                 (session.write, "SET", "app:s", 1), (queue.put, 1), (queue.cancel, "auto-1"), (defined.start, "r"),
                 (run.signal, "s"), (run.retry,), (run.skip,), (run.cancel,)]
        with broken(client) as lock:
            for function, *arguments in calls:
                with raises(holdfast.Lost, "lock 'l' " + REJECTED):
                    function(*arguments)
                same(lock.alive(), False)
                with contextlib.suppress(holdfast.NotFound):
                    function(*arguments, lock=False)
        same(is_rejected(client), False)
        with raises(TypeError, "holdfast.Lock or False"):
            client.set("k", 1, lock=True)


def test_only_acquisitions_releases_and_records_of_work_are_never_fenced(node):
    exempt = re.compile(r"once|(lock|session)\|.*|queue\|(take|takeany|complete|fail|release|progress)|"
                        r"workflow\|(resume|step|checkpoint|complete|fail|sleep|await|map|onundo|patch|lock|unlock|"
                        r"finish|abort|release)")
    with connect(node) as client:
        commands = [each for command in client.read("COMMAND") for each in command[9] or [command]]
    for (name, _, flags, *_), prefix in itertools.product(commands, ([], ["guard", "l", 1])):
        writes = "write" in flags or name in ("eval", "evalsha", "publish", "spublish")
        if name not in ("guard", "sort"):
            same((name, holdfast._commands.is_fenced([*prefix, *name.split("|")])),
                 (name, writes and not exempt.fullmatch(name)))


def test_all_enclosing_locks_and_an_explicit_one_are_checked(node):
    with connect(node) as client:
        for name in "abc":
            held = client.hold("c")
            with contextlib.suppress(holdfast.Lost), client.lock("a") as a, client.lock("b", permits=(1, 2)) as b:
                client.set("k", name, lock=a)
                client.write("LOCK", "BREAK", name)
                with raises(holdfast.Lost, f"lock '{name}' " + REJECTED):
                    client.set("k", "late", lock=held)
                same([lock.name for lock in (a, b, held) if not lock.alive()], [name])
            same(client.get("k"), name)
            client.write("LOCK", "BREAK", "c")


def test_a_script_under_several_locks_keeps_its_own_errors(node):
    with connect(node) as client, client.lock("a"), client.lock("b"), raises(holdfast.CommandError, "TRYAGAIN"):
        client.write("EVAL", "return redis.error_reply('TRYAGAIN later')", 0)


def check_innermost_lock(cluster):
    with cluster as c, connect(c) as client:
        with raises(holdfast.Lost), client.lock("a"), client.lock("b"), client.lock("c"):
            same(is_rejected(client), False)
            client.write("LOCK", "BREAK", "c")
            same(is_rejected(client), True)
        same(client.get("n"), 1)


def test_a_cluster_of_the_last_level_checks_the_innermost_lock():
    check_innermost_lock(Cluster(1, feature_level_max=6))


def test_nodes_of_the_last_release_check_the_innermost_lock_slow():
    check_innermost_lock(releases.on_release(releases.LAST, Cluster(1)))


def test_a_release_inside_the_block_lifts_the_fence_but_a_loss_does_not(node):
    owner = {"owner": "o", "ttl": 600}
    with connect(node) as client:
        for options, release in (({}, holdfast.Lock.release), (owner, holdfast.Lock.release),
                                 (owner, lambda _: same(client.unlock("l", owner="o"), True)),
                                 (owner, lambda _: client.hold("l", **owner).release())):
            with client.lock("l", **options) as lock:
                release(lock)
                same((is_rejected(client), lock.alive(), client.read("LOCK", "INFO", "l")), (False, False, None))
        with client.lock("l") as lock:
            client.write("LOCK", "BREAK", "l")
            with raises(holdfast.Lost):
                lock.release()
            same(is_rejected(client), True)


def test_a_fence_reaches_no_other_thread_client_or_process(node):
    with connect(node) as client, connect(node) as other, ThreadPoolExecutor(1) as pool:
        client.hold("held")
        client.write("LOCK", "BREAK", "held")
        with broken(client):
            same([pool.submit(is_rejected, client).result(), is_rejected(other), is_rejected(client)],
                 [False, False, True])
    python.run(node, """
with client.lock("l"):
    if os.fork() == 0:
        while client.read("LOCK", "INFO", "l"):
            pass
        os._exit(client.increment("child") - 1)
    client.write("LOCK", "BREAK", "l")
    os._exit(os.wait()[1] != 0)
""", PYTHONWARNINGS="ignore")


def test_a_thread_that_inherits_its_context_does_not_inherit_a_fence(node):
    """Only Python 3.14 and later have this setting."""
    same(python.run(node, """
import concurrent.futures, contextlib, contextvars
pool = concurrent.futures.ThreadPoolExecutor(1)
with contextlib.suppress(holdfast.Lost), client.lock("l"):
    client.write("LOCK", "BREAK", "l")
    for call in ([contextvars.copy_context().run], [], [contextvars.copy_context().run]):
        print(type(pool.submit(*call, client.increment, "n").exception()).__name__)

@client.lock("own")
def write_after_loss():
    client.write("LOCK", "BREAK", "own")
    client.set("late", 1)

print(type(concurrent.futures.ThreadPoolExecutor(1).submit(write_after_loss).exception()).__name__, client.get("late"))
""", PYTHON_THREAD_INHERIT_CONTEXT="1").split(), ["Lost", "NoneType", "Lost", "Lost", "None"])


def test_a_task_that_outlives_its_block_stays_fenced_unless_the_release_was_normal(node):
    async def outlive(end):
        async def write_later():
            await is_over.wait()
            return await asyncio.to_thread(is_rejected, client)

        is_over = asyncio.Event()
        sibling = asyncio.create_task(write_later())
        with contextlib.suppress(holdfast.Lost, ValueError, asyncio.CancelledError):
            async with client.lock("l"):
                child = asyncio.create_task(write_later())
                end()
        is_over.set()
        same((await sibling, is_rejected(client)), (False, False))
        return await child

    def throw(kind):
        raise kind

    with connect(node) as client:
        ends = (lambda: None, lambda: client.write("LOCK", "BREAK", "l"), lambda: throw(ValueError),
                lambda: throw(asyncio.CancelledError))
        same([asyncio.run(outlive(end)) for end in ends], [False, True, True, True])


def test_a_write_that_races_with_a_normal_release_succeeds(node):
    def write_until(is_over):
        while not is_over.is_set():
            client.increment("n")

    with connect(node) as client, ThreadPoolExecutor(4) as pool:
        for _ in range(30):
            is_over, n = threading.Event(), client.get("n", 0)
            with client.lock("l"):
                writers = [pool.submit(contextvars.copy_context().run, write_until, is_over) for _ in range(4)]
                wait_for(lambda: client.get("n", 0) > n, 20, "a write")
            is_over.set()
            same([each.exception() for each in writers], [None] * 4)


def test_a_generator_leaves_no_fence_behind(node):
    def holding(name):
        with client.lock(name):
            yield

    with connect(node) as client, ThreadPoolExecutor(1) as pool:
        for close in (lambda each: each.close(), lambda each: pool.submit(each.close).result(),
                      lambda each: pool.submit(list, each).exception()):
            first, second = holding("a"), holding("b")
            next(first), next(second)
            close(first)
            same(is_rejected(client), False)
            client.write("LOCK", "BREAK", "b")
            same(is_rejected(client), True)
            close(second)
            same(is_rejected(client), False)


def test_a_block_that_a_job_leaves_open_does_not_fence_the_next_job(node):
    def handle(job):
        if job.payload == "first":
            stack.enter_context(broken(client))
        return [is_rejected(client)]

    with connect(node) as client, contextlib.ExitStack() as stack:
        queue = client.queue("q")
        ids = [queue.put(payload) for payload in ("first", "second")]
        queue.work(handle, until_empty=True)
        same([queue.result(each) for each in ids], [[True], [False]])


def test_the_effects_of_a_completion_are_fenced_but_the_completion_is_not(node):
    def handle(job):
        with contextlib.suppress(holdfast.Lost), client.lock("a"), client.lock("b"):
            if job.payload != "held":
                client.write("LOCK", "BREAK", "a")
            effects = None if job.payload == "no effects" else lambda tx: tx.increment(job.payload)
            job.complete(None, effects, take_next=True)

    with connect(node) as client:
        queue = client.queue("q", attempts=1)
        ids = [queue.put(payload) for payload in ("held", "lost", "no effects")]
        queue.work(handle, until_empty=True)
        same([queue.get(each).state for each in ids], ["done", "dead", "done"])
        same((client.get("held"), client.get("lost")), (1, None))


def test_once_records_a_step_that_has_begun_and_begins_none_after_a_loss(node):
    def step(_):
        client.write("LOCK", "BREAK", client.key("l"))
        return [is_rejected(client)]

    with connect(node) as client:
        with raises(holdfast.Lost, "was lost"), client.lock("l"):
            same(client.once("key", step), ([True], True))
        with broken(client), raises(holdfast.Lost, REJECTED):
            client.once("late", lambda _: expect(False, "the step has begun"))
        same((client.get("key"), client.get("late")), ([True], None))


def test_a_stale_guard_of_the_program_is_no_loss(node):
    with connect(node) as client, client.lock("l", shared=True) as lock, client.lock("l", shared=True):
        with raises(holdfast.Lost, "STALETOKEN"):
            client.write("GUARD", client.key("l"), 1, "DEL", client.key("k"))
        expect(lock.alive(), "the lock counts as lost")


def test_the_loss_of_an_enclosing_lock_stops_a_command(node):
    def run_command(_=None):
        with client.lock("inner") as lock, raises(holdfast.Lost, "stopped because lock 'l' is no longer held"):
            lock.execute(["sh", "-c", '"$HOLDFAST_PROGRAM" --nodes "$0" lock break "$1" --yes; exec sleep 600',
                          node.addresses(), client.key("l")])
        stopped.append(True)

    def in_step(w, _):
        w.lock("l")
        w.step("command", run_command)

    stopped = []
    with connect(node) as client, mock.patch.dict(os.environ, HOLDFAST_PROGRAM=BUILD + "/holdfast"):
        with raises(holdfast.Lost, "was lost"), client.lock("l"):
            run_command()
        defined = client.define_workflow("w", in_step)
        defined.start()
        client.work(defined, until_empty=True)
    same(stopped, [True, True])


def test_a_command_gets_the_fences_of_its_task_after_the_inherited_ones(node):
    output = python.run(node, """
def show(holder):
    print(holder.execute("printenv HOLDFAST_FENCES", output=True).output, end="")

def flow(w, _):
    with w.lock("run") as lock:
        w.step("s", lambda step: (print(lock.token), show(step)) and None)

with client.lock("a") as a:
    b = client.hold("b")
    print(a.token, b.token)
    show(a), show(b)
    client.queue("q").put(1)
    client.queue("q").work(show, until_empty=True)
client.define_workflow("w", flow).start()
client.work(client.define_workflow("w", flow), until_empty=True)
""", HOLDFAST_FENCES="ab:1:cd", HOLDFAST_NAMESPACE="n", HOLDFAST_PROGRAM=BUILD + "/holdfast").splitlines()
    info = dict(re.findall(r"(\w+):([^\r\n]*)", python.run(node, "print(client.read('MEMBER', 'DISCOVER'))")))
    a, b, run = (f" {info['cluster_id']}{info.get('cluster_identity', '')}:{token}:{name.hex()}"
                 for token, name in zip([*output[0].split(), output[4]], (b"n:a", b"n:b", b"n:run")))
    same(output[1:4] + output[5:], ["ab:1:cd" + own for own in (a, a + b, a, run)])


def test_the_shell_under_execute_is_fenced(node):
    python.run(node, """
with client.lock("outer"), client.lock("l") as lock:
    lock.execute('"$HOLDFAST_PROGRAM" set k held')
    client.write("LOCK", "BREAK", "outer")
    try:
        is_fenced = lock.execute('"$HOLDFAST_PROGRAM" set k late', check=False).status == 122
    except holdfast.Lost:  # The client has learned of the loss first.
        is_fenced = True
    os._exit(not is_fenced or client.get("k") != "held")
""", HOLDFAST_PROGRAM=BUILD + "/holdfast")


def test_steps_and_undo_steps_are_fenced_by_the_locks_of_their_run(node):
    def flow(w, place):
        def probe(name):
            if name == place and place not in seen:
                client.write("LOCK", "BREAK", place)
                seen[place] = is_rejected(client)
            else:
                client.increment("n")

        with w.lock("released"):
            w.step("first", lambda step: probe("first"))
        w.lock(place)
        w.on_undo("undo", lambda step: probe("undo"))
        w.map("map", items, [1], undo=lambda item: probe("map") or False)
        w.step("step", lambda step: probe("step"))
        w.unlock(place)
        w.step("kept", lambda step: probe("kept"))
        w.fail("no")

    with connect(node) as client:
        seen, items, defined = {}, client.queue("items"), client.define_workflow("w", flow)
        places = ("step", "kept", "map", "undo")
        for place in (*places, "none"):
            run = defined.start(place, place)
            client.work(defined, (items, lambda job: [is_rejected(client)]), until_empty=True)
            same(run.get().state, "failed" if place == "none" else "stopped")
        same(seen, dict.fromkeys(places, True))
