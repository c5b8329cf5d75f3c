"""A process that cannot be stopped is named, keeps its lock, and keeps its worker from starting a job."""
import contextlib
import ctypes
import os
import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import python_programs as python
from cluster import HOLDFAST, PATIENCE, Cluster, Unavailable, expect, wait_for
from lua_runtimes import GOPHER, REFERENCE
from process_tree import is_running

PTRACE_DETACH, PTRACE_SEIZE, PTRACE_O_TRACEEXIT = 17, 0x4206, 0x40
WAITS = "cannot be stopped; waiting until they end: "

# Root without CAP_KILL cannot signal the processes of other users, but can start them.
WITHOUT_KILL = ["setpriv", "--bounding-set", "-kill", "--inh-caps", "-kill"]
AS_NOBODY = "setpriv --reuid 65534 "
# Records each start. The first one runs the survivor, and prints its process ID.
SCRIPT = "echo >>starts; mkdir first 2>/dev/null || exit 0; %s"
IN_FOREGROUND = "%ssh -c 'echo $$; exec sleep 600'; exit 1"
AS_COMMAND = "exec %ssh -c 'echo $$; exec sleep 600'"
LEFT_BEHIND = "mkfifo go; %ssh -c 'echo $$; exec sleep 600' & cat go"

LUA_LOCK = """
local _, err = pcall(require("holdfast").with_lock, "l", function(lock) return lock.execute(os.getenv("SCRIPT")) end)
print(err)"""
PYTHON_LOCK = python.PRELUDE + """
try:
    with client.lock("l") as lock:
        lock.execute(os.environ["SCRIPT"])
except holdfast.Error as error:
    print(error, error.__context__)"""
LUA_WORKERS = """
local loop = require("cqueues").new()
local state = require("holdfast").connect({ event_loop = "cqueues" })
for _ = 1, 2 do
  loop:wrap(function()
    state.queue("q").work(function(job) return job.execute(os.getenv("SCRIPT")) end, { until_empty = true })
  end)
end
assert(loop:loop())"""
PYTHON_WORKERS = python.PRELUDE + """
import threading
logging.disable(logging.NOTSET)
def handle(job):
    try:
        job.execute(os.environ["SCRIPT"])
    except holdfast.Error as error:
        print(error)
        raise
for _ in range(2):
    threading.Thread(target=lambda: client.queue("q").work(handle, until_empty=True)).start()
for thread in threading.enumerate():
    if not thread.daemon and thread is not threading.current_thread():
        thread.join()"""


class Scene:
    """A program that supervises SCRIPT. Its survivor is stuck, or belongs to another user."""

    def __init__(self, c: Cluster, argv: list[str], shape: str, is_stuck: bool) -> None:
        if not is_stuck and subprocess.run([*WITHOUT_KILL, *AS_NOBODY.split(), "true"], capture_output=True,
                                           check=False).returncode != 0:
            raise Unavailable("only root can start a process as another user")
        script = SCRIPT % (shape % ("" if is_stuck else AS_NOBODY))
        variables = python.environment(c) | REFERENCE.environment(c.addresses()) | dict(SCRIPT=script)
        argv = [script if word == "SCRIPT" else word for word in argv]
        self.dir, self.is_stuck, self.pid = Path(c.dir), is_stuck, 0
        with (self.dir / "said").open("w") as said:
            self.process = subprocess.Popen(argv if is_stuck else WITHOUT_KILL + argv, env=variables, cwd=c.dir,
                                            stdin=subprocess.DEVNULL, stdout=said, stderr=said, start_new_session=True)

    def said(self) -> str:
        return (self.dir / "said").read_text()

    def await_survivor(self) -> None:
        """A traced process stops on its way out, even after SIGKILL."""
        self.pid = int(wait_for(lambda: [line for line in self.said().splitlines() if line.isdigit()], 20, "a PID")[0])
        wait_for(lambda: Path(f"/proc/{self.pid}/comm").read_text() == "sleep\n", 20, "the survivor to start")
        if self.is_stuck and self._ptrace(PTRACE_SEIZE, PTRACE_O_TRACEEXIT) != 0:
            raise Unavailable("this user cannot trace its processes")

    def await_report(self) -> None:
        wait_for(lambda: WAITS in self.said(), 20, "the survivor to be reported")
        expect(f"{WAITS}PID {self.pid} (sleep, user {'' if self.is_stuck else 'nobody)'}" in self.said(), self.said())
        expect(self.process.poll() is None, "the program has not waited: %s", self.said())

    def end_survivor(self) -> None:
        if self.pid and is_running(self.pid):
            self._ptrace(PTRACE_DETACH, 0)
            with contextlib.suppress(ProcessLookupError):
                os.kill(self.pid, signal.SIGKILL)
        self.pid = 0

    def finish(self, status: int, words: str) -> None:
        self.process.wait(60 * PATIENCE)
        said = self.said()
        expect(self.process.returncode == status and words in said and "was stopped" not in said,
               "the program exited with %d: %s", self.process.returncode, said)

    def _ptrace(self, request: int, data: int) -> int:
        result: int = ctypes.CDLL(None).ptrace(request, self.pid, None, ctypes.c_void_p(data))
        return result


@contextlib.contextmanager
def scene(c: Cluster, argv: list[str], shape: str = IN_FOREGROUND, is_stuck: bool = False) -> Iterator[Scene]:
    s = Scene(c, argv, shape, is_stuck)
    try:
        s.await_survivor()
        yield s
    finally:
        s.end_survivor()
        s.process.kill()
        s.process.wait()


def cli(words: str) -> list[str]:
    return [HOLDFAST, *words.split(), "--", "sh", "-c", "SCRIPT"]


def job_state(c: Cluster) -> bytes:
    fields = c.nodes[0].call("QUEUE", "GET", "q", "j")
    state: bytes = dict(zip(fields[::2], fields[1::2]))[b"state"]
    return state


def is_locked(c: Cluster) -> bool:
    session = c.nodes[0].call("SESSION", "OPEN", "TTL", 60000)
    is_free = c.nodes[0].call("LOCK", "ACQUIRE", "l", session)
    c.nodes[0].call("SESSION", "CLOSE", session)
    return not is_free


def expect_no_start(c: Cluster, s: Scene) -> None:
    c.nodes[0].call("SET", "timer", 1, "PX", 500)
    wait_for(lambda: not c.nodes[0].call("EXISTS", "timer"), 20, "a chance for a job to start")
    expect((s.dir / "starts").read_text() == "\n", "a job has started alongside: %s", s.said())


def times_out(argv: list[str], shape: str = IN_FOREGROUND, is_stuck: bool = False) -> None:
    with Cluster(1) as c:
        node = c.nodes[0]
        node.call("QUEUE", "CONFIG", "q", "TIMEOUT", 2000, "ATTEMPTS", 2, "BACKOFF", 1)
        node.call("QUEUE", "PUT", "q", "x", "ID", "j")
        with scene(c, argv, shape, is_stuck) as s:
            s.await_report()
            wait_for(lambda: job_state(c) != b"active", 20, "the attempt to time out")
            expect_no_start(c, s)
            s.end_survivor()
            s.finish(0, "could not be stopped and ran for another")
            expect(job_state(c) == b"done", "the retry has not run: %s", s.said())


def test_queue_work_starts_no_retry() -> None:
    times_out(cli("queue work q --until-empty"), AS_COMMAND)
    times_out(cli("queue work q --until-empty --parallel 3"))


def test_queue_work_starts_no_retry_while_a_process_is_stuck() -> None:
    times_out(cli("queue work q --until-empty --parallel 2"), is_stuck=True)


def test_a_pool_starts_no_other_job() -> None:
    with Cluster(1) as c:
        c.nodes[0].call("QUEUE", "PUT", "q", "x", "ID", "canceled")
        with scene(c, cli("queue work q --stop-after 2 --parallel 2 --grace 100ms")) as s:
            c.nodes[0].call("QUEUE", "CANCEL", "q", "canceled")
            s.await_report()
            c.nodes[0].call("QUEUE", "PUT", "q", "x", "ID", "j")
            expect_no_start(c, s)
            s.end_survivor()
            s.finish(0, "because the job was canceled or lost, but PID")
            expect(job_state(c) == b"done", "the other job has not run: %s", s.said())


def test_lua_workers_start_no_retry() -> None:
    times_out(["lua5.4", "-e", LUA_WORKERS])


def test_python_workers_start_no_retry() -> None:
    times_out([sys.executable, "-c", PYTHON_WORKERS])


def test_a_lost_hold_waits_for_its_survivor() -> None:
    for argv, status, words in ((cli("lock l"), 122, "was lost"),
                                ([GOPHER.interpreter(), "-e", LUA_LOCK], 0, "lock 'l'"),
                                ([sys.executable, "-c", PYTHON_LOCK], 0, "could not be stopped")):
        with Cluster(1) as c, scene(c, argv) as s:
            c.nodes[0].call("LOCK", "BREAK", "l")
            s.await_report()
            s.end_survivor()
            s.finish(status, words)


def test_a_process_that_is_left_behind_keeps_the_lock() -> None:
    for argv in ["lua5.4", "-e", LUA_LOCK], [sys.executable, "-c", PYTHON_LOCK]:
        with Cluster(1) as c, scene(c, argv, LEFT_BEHIND) as s:
            (s.dir / "go").write_text("")
            s.await_report()
            expect(is_locked(c), "the lock was released")
            s.end_survivor()
            s.finish(0, "the last process of the command has ended")
            expect(not is_locked(c), "the lock was not released")


def test_only_a_second_signal_ends_the_wait() -> None:
    for shape in IN_FOREGROUND, AS_COMMAND:
        for words, is_held in (("lock l --ttl 4s", is_locked),
                               ("ephemeral k v --ttl 4s", lambda c: c.nodes[0].call("EXISTS", "k")),
                               ("queue work q --grace 100ms --parallel 2", lambda c: job_state(c) == b"active")):
            with Cluster(1) as c:
                c.nodes[0].call("QUEUE", "PUT", "q", "x", "ID", "j")
                with scene(c, cli(words), shape) as s:
                    os.killpg(s.process.pid, signal.SIGTERM)
                    s.await_report()
                    expect(is_held(c), "%s has given up its hold", words)
                    s.process.terminate()
                    s.process.wait(60 * PATIENCE)
                    expect(s.process.returncode != 0 and "may still be running" in s.said(), s.said())
