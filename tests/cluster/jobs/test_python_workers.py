"""Python workers: results and failures, outages, and draining. test_job_faults.py and test_job_outages.py have more."""
import asyncio
import itertools
import signal
import threading
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import python_programs as python
from cluster import PATIENCE, Cluster, expect, wait_for
from job_shell import losing_reply, same
from python_programs import connect, holdfast, raises


def states(queue, *ids):
    return [(job.state, job.attempt) for job in map(queue.get, ids)]


def test_each_way_to_end_an_attempt(node):
    def swallows(job):
        try:
            job.complete(1, lambda tx: (tx.set("partial", 1), tx.increment("text")))
        except holdfast.WrongType:
            return "as if done"

    def is_canceled(job):
        queue.cancel(job.id)
        expect(not job.alive(), "a canceled job is alive")
        job.complete(1, lambda tx: tx.set("partial", 1))

    handlers = {
        "returns": lambda job: job.progress("half") or job.alive(),
        "raises": lambda job: 1 / 0,
        "unstorable": lambda job: object(),
        "huge": lambda job: "x" * 300000,
        "gives-up": lambda job: job.fail("no use", dead=True),
        "releases": lambda job: job.release(delay=3600),
        "chains": lambda job: job.complete(None, lambda tx: tx.put(follow_ups, 7, id="next")),
        "swallows": swallows,
        "canceled": is_canceled,
    }
    with connect(node, namespace="app") as client:
        queue, follow_ups = client.queue("q", attempts=2, backoff=0), client.queue("follow-ups")
        client.set("text", "a")
        for name in handlers:
            queue.put("", id=name)
        counts = queue.work(lambda job: handlers[job.id](job), limit=13)
        same(counts, holdfast.Counts(done=2, failed=9, released=1, lost=1))
        same((queue.result("returns"), follow_ups.get("next").payload, client.get("partial")), (True, 7, None))
        same(states(queue, "gives-up", "releases"), [("dead", 1), ("delayed", 0)])
        for name, text in (("raises", "ZeroDivisionError"), ("unstorable", "type object"), ("huge", "TOOLARGE"),
                           ("gives-up", "no use"), ("swallows", "WrongType")):
            with raises(holdfast.Failed, text):
                queue.result(name)
        with raises(holdfast.Canceled):
            queue.result("canceled")
        history = holdfast.as_dict(client.read("QUEUE", "GET", client.key("q"), "raises", "HISTORY"))["history"]
        expect("test_python_workers.py" in holdfast.as_dict(history[0])["trace"], "no traceback in %s", history)


def test_any_exception_costs_an_attempt_and_only_an_exit_of_the_main_thread_ends_the_worker(node):
    def handle(job):
        raise {"SystemExit": SystemExit, "CancelledError": asyncio.CancelledError}[job.id]

    with connect(node) as client, ThreadPoolExecutor(1) as pool:
        queue, names = client.queue("q", attempts=2, backoff=0), ("SystemExit", "CancelledError")
        for name in names:
            queue.put("", id=name)
        worker = pool.submit(queue.work, handle, until_empty=True)
        same(worker.exception(60) or worker.result(), holdfast.Counts(failed=4))
        queue.put("", id="main")
        for _ in range(2):
            python.finish(python.start(node, "client.queue('q').work(lambda job: sys.exit(3))"), 3)
        same(states(queue, *names, "main"), [("dead", 2)] * 3)
        same(queue.get("main").error, "SystemExit: 3")


def test_deadlines_reach_the_queue(node):
    with connect(node) as client:
        queue = client.queue("q", start_timeout=0.01)
        spared = queue.put("x", start_timeout=0)
        debounced = queue.put("x", unique="k", replace=True, delay=3600, max_delay=0.01)
        node.advance(1)
        with raises(holdfast.Failed, "start timeout"):
            queue.result(debounced, wait=0)
        same(states(queue, spared), [("waiting", 0)])


def test_a_plain_worker_refuses_a_run(node):
    with connect(node) as client:
        flow = client.define_workflow("d", lambda w, given: given)
        flow.start("r", 7)
        with raises(holdfast.Refused, "defined workflow"):
            flow.queue.work(lambda job: 1 / 0, until_empty=True)
        same(states(flow.queue, "r"), [("waiting", 0)])
        same(client.work(flow, until_empty=True).done, 1)


def test_queues_take_turns_and_threads_stop_by_an_event(node):
    with connect(node) as client, ThreadPoolExecutor(3) as pool:
        a, b, order, stop = client.queue("a"), client.queue("b"), [], threading.Event()
        for queue, payload in ((a, "a1"), (a, "a2"), (a, "a3"), (b, "b1")):
            queue.put(payload)
        entries = [(queue, lambda job: order.append(job.payload)) for queue in (a, b)]
        client.work(*entries, until_empty=True)
        same(order, ["a1", "b1", "a2", "a3"])
        workers = [pool.submit(client.work, *entries, stop=stop) for _ in range(3)]
        python.await_blocked(node, 3)
        stop.set()
        same([worker.result(20) for worker in workers], [holdfast.Counts(stopped=True)] * 3)


def test_a_worker_rides_out_an_outage_that_is_longer_than_its_timeouts():
    with Cluster(1) as c, connect(c) as client:
        queue = client.queue("q")
        program = """
logging.disable(logging.NOTSET)
holdfast._workers._WAIT_S = 0.2
def handle(job):
    logging.disable()
    print("running")
    sys.stdin.readline()
print(client.queue("q").work(handle, limit=2).done)"""
        worker = python.start(c, program, HOLDFAST_TIMEOUT="200ms", HOLDFAST_SESSION_TTL="2")
        python.await_blocked(c, 1)
        c.nodes[0].kill()
        for _ in range(6):  # Each takes 0.4 s, so the session expires too.
            expect("will retry" in worker.stdout.readline(), "the worker has not reported the outage")
        c.nodes[0].start()
        queue.put("", id="first")
        queue.put("", id="second")
        wait_for(lambda: worker.stdout.readline() == "running\n", 30, "the worker to run a job")
        client.write("BLPOP", "nothing", 2.5, wait=2.5)
        same(python.finish(worker), "running\n2\n")
        same(states(queue, "first", "second"), [("done", 1)] * 2)


def test_a_lost_reply_costs_no_attempt_and_doubles_no_effect():
    """A request whose connection hangs ends as Unknown, and the worker must repeat it."""
    with Cluster(1) as c, connect(c) as client, mock.patch("holdfast._workers._WAIT_S", 0.1):
        for word, hangs in itertools.product((b"TAKE", b"EXEC"), (False, True)):
            job_id = client.queue("q").put("", attempts=1)
            with losing_reply(c.nodes[0], word, hangs) as relay:
                with holdfast.Client(relay.nodes, profile="none", timeout=1) as relayed:
                    counts = relayed.queue("q").work(lambda job: job.complete(1, lambda tx: tx.increment("n")), limit=1)
            same((counts.done, states(client.queue("q"), job_id)), (1, [("done", 1)]))
        same(client.get("n"), 4)


def test_a_job_that_is_taken_while_the_worker_stops_is_released(node):
    with connect(node) as client, losing_reply(node, b"TAKE", hangs=True) as relay:
        queue = client.queue("q", attempts=1)
        queue.put("", id="j")
        worker = python.start(node, "print(client.queue('q').work(print).stopped)", HOLDFAST_NODES=relay.nodes)
        wait_for(lambda: queue.get("j").state == "active", 20, "the job to be taken")
        worker.terminate()
        same(python.finish(worker), "True\n")
        same(states(queue, "j"), [("waiting", 0)])


DRAINS = """
import ctypes, time
def handle(job):
    print("running")
    while not job.stopping():
        time.sleep(0.01)
    print("stopping")
    %s
print(client.queue(os.environ["Q"]).work(handle, drain=%s))
"""
BLOCKS_IN_C = "m = ctypes.create_string_buffer(64); [ctypes.CDLL(None).pthread_mutex_lock(m) for _ in range(2)]"


def test_sigterm_drains_a_worker(node):
    cases = [  # The rest of the job, the drain time, the signals, attempts, the exit status and the job afterward.
        ("return True", 600, [signal.SIGTERM], 3, 0, ("done", 1)),
        ("return", 600, [signal.SIGTERM], 3, 0, ("waiting", 0)),
        ("input()", 0.1, [signal.SIGTERM], 3, -signal.SIGTERM, ("waiting", 0)),
        ("input()", 0.1, [signal.SIGTERM], 1, -signal.SIGTERM, ("dead", 1)),
        (BLOCKS_IN_C, 0.1, [signal.SIGTERM], 3, -signal.SIGTERM, ("waiting", 0)),
        ("input()", 600, [signal.SIGTERM, signal.SIGTERM], 3, -signal.SIGTERM, ("waiting", 0)),
        (python.AWAIT_INTERRUPT, 600, [signal.SIGTERM, signal.SIGINT], 3, -signal.SIGINT, ("waiting", 0)),
    ]
    with connect(node) as client:
        for i, (rest, drain, signals, attempts, status, wanted) in enumerate(cases):
            queue = client.queue(f"q{i}", attempts=attempts)
            queue.put("", id="a")
            queue.put("", id="b")
            worker = python.start(node, DRAINS % (rest, drain), Q=queue.name, HOLDFAST_SESSION_TTL="600")
            for line, how in zip(("running", "stopping"), signals):
                python.expect_line(worker, line)
                worker.send_signal(how)
            wait_for(lambda worker=worker: worker.poll() is not None, 20, f"the worker of case {i} to exit")
            python.finish(worker, status)
            same((i, states(queue, "a", "b")), (i, [wanted, ("waiting", 0)]))


OWN_WAKEUP_FD = """
import ctypes, signal, socket
ours, theirs = socket.socketpair()
theirs.setblocking(False)
signal.set_wakeup_fd(theirs.fileno())
signal.signal(signal.SIGUSR1, lambda *_: None)
client.queue("q").work(lambda job: signal.raise_signal(signal.SIGUSR1), limit=1)
print(list(ours.recv(9)) == [signal.SIGUSR1], signal.set_wakeup_fd(-1) == theirs.fileno())

def handle(job):
    if job.id == "resets":
        return signal.set_wakeup_fd(-1)  # As an event loop does when it closes.
    # The C function ignores signals, and tells the test that it has begun.
    libc = ctypes.CDLL(None)
    libc.pclose.argtypes, libc.popen.restype = [ctypes.c_void_p], ctypes.c_void_p
    libc.pclose(libc.popen(b"read line; echo running; cat <&%d" % copy, b"w"))
copy = os.dup(0)
os.set_inheritable(copy, True)
client.queue("q").work(handle, drain=0.1)
"""


def test_sigterm_reaches_a_job_inside_a_c_function_and_the_program_keeps_its_wakeup_fd(node):
    with connect(node) as client:
        queue = client.queue("q")
        for name in ("signals", "resets", "hangs"):
            queue.put("", id=name)
        worker = python.start(node, OWN_WAKEUP_FD, HOLDFAST_SESSION_TTL="600")
        python.expect_line(worker, "True True")
        python.expect_line(worker, "running")
        worker.terminate()
        worker.wait(20 * PATIENCE)
        python.finish(worker, -signal.SIGTERM)
        same(states(queue, "hangs"), [("waiting", 0)])


def test_sigterm_ends_an_idle_worker_even_in_an_outage(node):
    for has_outage in (False, True):
        worker = python.start(node, "print(client.queue('q').work(print, drain=600).stopped)", HOLDFAST_TIMEOUT="10m")
        python.await_blocked(node, 1)
        if has_outage:
            node.kill()
        worker.terminate()
        worker.wait(20 * PATIENCE)
        same(python.finish(worker), "True\n")
        expect(has_outage or not node.call("SESSION", "LIST"), "the worker has left a session")


FORKS = """
import multiprocessing, signal, time
def handle(job):
    if os.fork() == 0:
        sys.exit(0)
    os.wait()
    fork = multiprocessing.get_context("fork")
    child = fork.Process(target=time.sleep, args=[600])
    child.start()
    child.terminate()
    child.join()
    return child.exitcode
counts = client.queue("q").work(handle, limit=1, drain=0)
print(counts.done, counts.stopped, signal.getsignal(signal.SIGTERM) is signal.SIG_DFL)
"""


def test_the_children_of_a_job_neither_end_it_nor_inherit_its_handling_of_sigterm(node):
    with connect(node) as client:
        job_id = client.queue("q").put("")
        same(python.run(node, FORKS, PYTHONWARNINGS="ignore"), "1 False True\n")
        same(client.queue("q").result(job_id), -signal.SIGTERM)
