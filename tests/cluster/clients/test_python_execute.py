"""`execute` in Python: the command ends before its lock, job or run can go to another holder."""
import asyncio
import contextlib
import os
import signal
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import python_programs as python
from cluster import BUILD, Cluster, expect, wait_for
from job_shell import same
from process_tree import TREE, is_running, read_tree, wait_ended
from python_programs import holdfast, raises

PROGRAM = BUILD + "/holdfast"

PRELUDE = """
import asyncio
def tree(holder):
    try:
        return holder.execute(os.environ["TREE"], grace=0.3)
    except holdfast.Error as error:
        print(error.code)
        raise
"""
UNDER_LOCK = "with client.lock('l') as lock: tree(lock)"
UNDER_OWNER = "with client.lock('l', owner='o', ttl=1.5) as lock: tree(lock)"
IN_JOB = "queue = client.queue('q'); queue.put('', id='j'); queue.work(tree, limit=1, drain=0.01)"
IN_STEP = """flow = client.define_workflow('q', lambda w, _: w.step('s', tree)); flow.start('j')
client.work(flow, limit=1)"""


@contextlib.contextmanager
def connect(c, **options):
    with mock.patch.dict(os.environ, HOLDFAST_PROGRAM=PROGRAM), python.connect(c, **options) as client:
        yield client


@contextlib.contextmanager
def host(c, program, ttl="3600"):
    """Yields a Python process, and the processes of its command."""
    with python.start(c, PRELUDE + program, TREE=TREE, HOLDFAST_SESSION_TTL=ttl, HOLDFAST_TIMEOUT="2",
                      HOLDFAST_PROGRAM=PROGRAM) as process:
        try:
            yield process, read_tree(process)
        finally:
            process.kill()


def succeed(c, program):
    """Waits for the lock or the job of the program."""
    node = c.nodes[0]
    session = node.call("SESSION", "OPEN", "TTL", 600000)
    command = ("QUEUE", "TAKE", "q") if program in (IN_JOB, IN_STEP) else ("LOCK", "ACQUIRE", "l")
    granted = node.call(*command, session, "WAIT", 60000, timeout=60)
    expect(granted, "the hold was not freed")
    return granted


def test_options_and_results(node):
    with connect(node, namespace="app") as client, client.lock("l") as lock:
        same(lock.execute(["true"]), holdfast.ExecuteResult(0, "", False))
        same(lock.execute("printenv HOLDFAST_LOCK_PREFIX", output=True).output, "app:\n")
        same(lock.execute('cat; echo " $HOLDFAST_LOCK $HOLDFAST_TOKEN $N"', input="in", env={"N": 1}, output=True),
             holdfast.ExecuteResult(0, "in %s %d 1\n" % (client.key("l"), lock.token), False))
        same(lock.execute("head -c 17000000 /dev/zero", output=True).truncated, True)
        same(lock.execute("kill -9 $$", check=False).status, 137)
        with raises(holdfast.Failed, "the command exited with status 3: expected"):
            lock.execute("echo expected >&2; exit 3")
        wait_ended([int(lock.execute("sleep 600 >/dev/null & echo $!", output=True).output)])
        for program in ("/no/holdfast", "/bin/false"):
            with mock.patch.dict(os.environ, HOLDFAST_PROGRAM=program), raises(holdfast.Failed, "HOLDFAST_PROGRAM"):
                lock.execute("true")
        with raises(ValueError, "empty"):
            lock.execute([])


def test_no_command_starts_under_a_lost_lock(node):
    with connect(node) as client, raises(holdfast.Lost, "was lost"), client.lock("l") as lock:
        client.write("LOCK", "BREAK", "l")
        with raises(holdfast.Lost, "not started"):
            lock.execute("true")


def test_jobs_and_steps_store_the_result(node):
    with connect(node) as client:
        queue = client.queue("q")
        queue.put("", id="j", group="g")
        queue.work(lambda job: job.execute("echo $HOLDFAST_JOB_QUEUE $HOLDFAST_JOB_ID $HOLDFAST_JOB_ATTEMPT "
                                           "$HOLDFAST_JOB_GROUP", output=True), limit=1)
        same(queue.result("j"), {"status": 0, "output": "q j 1 g\n", "truncated": False})
        flow = client.define_workflow("w", lambda w, _: w.step("s", lambda step: step.execute(
            "echo $HOLDFAST_WORKFLOW $HOLDFAST_STEP $HOLDFAST_STEP_ATTEMPT", output=True))["output"])
        run = flow.start("r")
        client.work(flow, limit=1)
        same(run.result(), "w:r s 1\n")


def test_a_timeout_ends_the_command():
    def handle(job):
        with raises(holdfast.Timeout, "ran out of time"):
            job.execute("sleep 600")
        stopped.append(job.id)

    with Cluster(1) as c, connect(c) as client:
        queue, stopped = client.queue("q", timeout=1.5), []
        queue.put("", id="j")
        queue.work(handle, limit=1)
        same(stopped, ["j"])
        flow = client.define_workflow("w", lambda w, _: w.step("s", lambda step: step.execute("sleep 600"),
                                                               timeout=1.5, if_interrupted="stop"))
        run = flow.start("r")
        client.work(flow, limit=1)
        with raises(holdfast.Stopped, "time"):
            run.result(wait=0)


def test_a_command_outlasts_the_ttl_of_its_session_and_an_extended_lease():
    with Cluster(1) as c, connect(c, session_ttl=2) as client, ThreadPoolExecutor(1) as pool:
        with client.lock("l", ttl=4) as lock:
            command = pool.submit(lock.execute, f"cd {c.dir}; mkfifo gate; cat gate")
            wait_for(lambda: os.path.exists(c.dir + "/gate"), 20, "the command to start")
            lock.extend(60)
            c.nodes[0].call("SET", "timer", 1, "EX", 4)
            wait_for(lambda: not c.nodes[0].call("EXISTS", "timer"), 20, "the end of the first lease")
            os.close(os.open(c.dir + "/gate", os.O_WRONLY | os.O_NONBLOCK))  # Fails if the command was stopped.
            same(command.result().status, 0)


def test_a_killed_process_takes_its_command_along(node):
    with host(node, UNDER_LOCK) as (process, pids):
        process.kill()
        wait_ended(pids)


def test_the_command_of_a_paused_process_is_dead_before_the_next_grant():
    for program in (UNDER_LOCK, UNDER_OWNER, IN_JOB, IN_STEP):
        for n_tries in range(3, -1, -1):  # A busy machine may delay any single kill.
            expect(n_tries, "the command outlived the hold of %r", program)
            with Cluster(1) as c, host(c, program, "1.5") as (process, pids):
                process.send_signal(signal.SIGSTOP)
                succeed(c, program)
                was_dead = not any(map(is_running, pids))
                process.send_signal(signal.SIGCONT)
                same(process.communicate(timeout=60)[0].startswith("lost\n"), program != IN_STEP)
            if was_dead:
                break


def test_a_break_or_a_cancellation_ends_the_command():
    for program, command in ((UNDER_LOCK, "LOCK BREAK l"), (UNDER_OWNER.replace("1.5", "600"), "LOCK BREAK l"),
                             (IN_JOB, "QUEUE CANCEL q j"), (IN_STEP, "WORKFLOW CANCEL q:j")):
        with Cluster(1) as c, host(c, program) as (process, pids):
            c.nodes[0].call(*command.split())
            wait_ended(pids)
            same(process.communicate(timeout=60)[0].startswith("lost\n"), program != IN_STEP)


def test_an_outage_ends_the_command():
    with Cluster(1) as c, host(c, UNDER_LOCK, "1.5") as (process, pids):
        c.nodes[0].pause()
        wait_ended(pids)
        python.expect_line(process, "lost")
        c.nodes[0].resume()
        process.wait(60)


def test_a_signal_ends_the_command_before_the_hold_is_released():
    in_task = """
async def main():
    async with client.lock('l') as lock:
        await %s(os.environ['TREE'], grace=0.3)
asyncio.run(main())"""
    closes = "import signal; signal.signal(signal.SIGTERM, lambda *_: client.close())\n" + UNDER_LOCK
    for program, signum in ((UNDER_LOCK, signal.SIGINT), (IN_JOB, signal.SIGINT), (IN_STEP, signal.SIGINT),
                            (IN_JOB, signal.SIGTERM), (closes, signal.SIGTERM),
                            (in_task % "lock.execute_async", signal.SIGINT),
                            (in_task % "(lambda *a, **k: asyncio.to_thread(lock.execute, *a, **k))", signal.SIGINT)):
        with Cluster(1) as c, host(c, program) as (process, pids):
            process.send_signal(signum)
            granted = succeed(c, program)
            expect(not any(map(is_running, pids)), "the command outlived the hold of %r", program)
            if program == IN_JOB:
                same(dict(zip(granted[::2], granted[1::2]))[b"attempt"], 1)
            process.wait(60)


def test_a_signal_during_the_start_ends_the_command_first():
    stalls = """
import signal, subprocess, sys
class StallingPopen(subprocess.Popen):
    def __init__(self, *args, **options):
        super().__init__(*args, **options)
        sys.stdin.readline()
subprocess.Popen = StallingPopen
signal.signal(signal.SIGUSR1, lambda *_: client.close())
"""
    for program, signum in ((UNDER_LOCK, signal.SIGINT), (IN_JOB, signal.SIGINT), (UNDER_LOCK, signal.SIGUSR1)):
        with Cluster(1) as c, host(c, stalls + program) as (process, pids):
            process.send_signal(signum)
            print(file=process.stdin, flush=True)
            succeed(c, program)
            expect(not any(map(is_running, pids)), "the command outlived the hold of %r", program)
            process.wait(60)


def test_a_canceled_task_stops_its_command_and_keeps_its_lock(node):
    async def main():
        async with client.lock("l") as lock:
            task = asyncio.create_task(lock.execute_async("trap '' TERM; echo $$ >$0.new; mv $0.new $0; sleep 600"
                                                          .replace("$0", path), grace=0.3))
            await asyncio.to_thread(wait_for, lambda: os.path.exists(path), 20, "the command to start")
            task.cancel()
            await asyncio.wait([task])
            with open(path) as file:
                same((task.cancelled(), is_running(int(file.read()))), (True, False))
            same((await lock.execute_async("echo again", output=True)).output, "again\n")

    with connect(node) as client:
        path = node.dir + "/pid-of-canceled-command"
        asyncio.run(main())
