"""The Python client reports a lost lock at every end of a hold: by `Lost`, or else by a warning."""
import python_programs as python
from job_shell import same
from python_programs import connect, holdfast, raises

LOSSES = """
import asyncio, contextlib, itertools
logging.disable(logging.NOTSET)
warnings = []
logging.getLogger("holdfast").addFilter(lambda record: warnings.append(record.getMessage()))

def leave_block(work, options, kind):
    with client.lock("l", **options) as lock:
        work(lock)
        if kind:
            raise kind

def leave_async_block(work, options, kind):
    async def main():
        async with client.lock("l", **options) as lock:
            work(lock)
            if kind:
                raise kind
    asyncio.run(main())

def release(work, options, _):
    lock = client.hold("l", **options)
    work(lock)
    lock.release()

def unlock(work, options, _):
    work(client.hold("l", **options))
    client.unlock("l", owner="o")

def close(work, options, _):
    with holdfast.Client() as other:
        work(other.hold("l", **options))

def once(work, *_):
    client.once("l", work)
    client.delete("l")

OWNER = {"owner": "o", "ttl": 600}
ENDS = [(release, {}, None), (release, OWNER, None), (unlock, OWNER, None), (close, {}, None), (once, {}, None),
        *itertools.product((leave_block, leave_async_block), ({}, OWNER),
                           (None, ValueError, SystemExit, asyncio.CancelledError))]
CALLS = (lambda lock: None, holdfast.Lock.alive, holdfast.Lock.check, lambda lock: lock.extend(60),
         lambda lock: client.set("k", 1, lock=lock))

for (end, options, kind), call, is_lost in itertools.product(ENDS, CALLS, (False, True)):
    def work(lock):
        if is_lost:
            client.write("LOCK", "BREAK", "l")
        with contextlib.suppress(holdfast.Lost):
            call(lock)

    raised = None
    try:
        end(work, options, kind)
    except BaseException as error:
        raised = type(error)
    must_warn = is_lost and (kind is not None or end in (close, once))
    wanted = (holdfast.Lost if is_lost and not must_warn else kind, [True] * must_warn)
    if (raised, ["lock 'l' was lost" in text for text in warnings]) != wanted:
        print(end.__name__, options, kind, CALLS.index(call), is_lost, raised, warnings)
    warnings.clear()
"""


def test_every_way_to_release_reports_a_loss_once(node):
    same(python.run(node, LOSSES), "")


def test_the_exit_reports_a_lost_lock(node):
    program = "logging.disable(0); client.hold('kept'); client.hold('l'); client.write('LOCK', 'BREAK', 'l')"
    same(python.run(node, program), "lock 'l' was lost before it was released\n")


def test_unlock_raises_for_an_owners_lock_that_was_lost_and_acquired_again(node):
    with connect(node) as client:
        for name in ("entered", "released", "broken"):
            lock = client.hold(name, owner="o", ttl=600)
            if name == "released":
                lock.release()
            elif name == "broken":
                client.write("LOCK", "BREAK", name)
            for _ in range(2):
                client.hold(name, owner="o", ttl=600)
        same([client.unlock(name, owner="o") for name in ("entered", "released")], [True, True])
        with raises(holdfast.Lost, "lock 'broken' was lost"):
            client.unlock("broken", owner="o")
        same((client.unlock("broken", owner="o"), node.call("LOCK", "INFO", "broken")), (False, None))


def test_a_failed_release_does_not_hide_the_loss_of_an_owner(node):
    with connect(node) as client:
        lock = client.hold("l", owner="o", ttl=600)
        client.write("LOCK", "BREAK", "l")
        with raises(holdfast.Lost):
            lock.check()
        with raises(holdfast.Lost):
            client.unlock("l", owner="o")
    with raises(holdfast.Lost):
        lock.release()


def test_a_run_does_not_pass_the_end_of_a_broken_lock(node):
    def flow(w, _):
        with w.lock("l"):
            w.step("s", lambda step: client.write("LOCK", "BREAK", "l"))

    with connect(node) as client:
        defined = client.define_workflow("w", flow)
        run = defined.start("r")
        client.work(defined, until_empty=True)
        with raises(holdfast.Stopped, "lock"):
            run.result(wait=0)
