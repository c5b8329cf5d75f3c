"""Clients with default settings that hold a lock, a job or a workflow run for longer than a session's TTL.

keep_all() runs them together against a DistantCluster. HOLDFAST_HOLDERS=TEXT selects those with TEXT in the name."""
import contextlib
import os
import signal
import time
from collections.abc import Callable
from pathlib import Path

from certs import run
from cluster import HOLDFAST, Failed, Node, expect, wait_for
from faults.distance import DistantCluster, lua, python, shell
from replies import fields
from wire import ReplyError

HOLD_S = 14  # The default TTL of a session is 10 s.
WAIT_S = 10  # For a holder to begin, and to exit after its time.
QUEUE_WAIT_S = 600  # A waiter must not give up by itself.

# In each program, NAME is the name of the lock, queue or workflow, and SECONDS the time to hold it.
SHELL_HOLD = ("--", "sh", "-c", "echo holding; exec sleep SECONDS")
LUA_LOCK = """state.with_lock('NAME', function(lock)
  print('holding') state.sleep(SECONDS)
  assert(lock.alive(), 'the client has given up the lock')
  state.set('NAME', 1, { lock = lock })
end, { wait = %d })""" % QUEUE_WAIT_S
LUA_JOB = "state.queue('NAME').work(function(job) %s end, { limit = 1, on_error = print })"
LUA_RUN = """local workflow = state.define_workflow('NAME', function(w) w.step('hold', function() %s end) end)
state.work({ workflow }, { limit = 1, on_error = print })"""
LUA_HOLD = "print('holding') state.sleep(SECONDS)"
LUA_JOB_HOLD = LUA_HOLD + " assert(job.alive(), 'the client has given up the job')"
IN_CQUEUES = """local loop = require('cqueues').new()
state.configure({ event_loop = 'cqueues' })
loop:wrap(function() %s end)
assert(loop:loop())"""
PYTHON_HOLD = "def hold(_):\n    print('holding')\n    time.sleep(SECONDS)\n"
PYTHON_LOCK = PYTHON_HOLD + f"""with client.lock('NAME', wait={QUEUE_WAIT_S}) as lock:
    hold(lock)
    assert lock.alive(), 'the client has given up the lock'
    client.set('NAME', 1, lock=lock)"""
PYTHON_JOB = PYTHON_HOLD + "client.queue('NAME').work(hold, limit=1)"
PYTHON_RUN = PYTHON_HOLD + "client.work(client.define_workflow('NAME', lambda w, _: w.step('hold', hold)), limit=1)"


class Holder:
    """Holds a lock. It must print `holding` once, and exit with 0."""

    def __init__(self, c: DistantCluster, name: str, command: list[str]) -> None:
        self.c, self.name, self.command = c, name, command
        self.output = Path(c.dir, name + ".out")

    def prepare(self, session: int) -> None:
        """`session` is the test's own, and ends when the time is over."""

    def start(self, nodes: list[Node], seconds: float) -> None:
        command = [word.replace("'NAME'", repr(self.name)).replace("SECONDS", str(seconds)) for word in self.command]
        self.process = self.c.start_client([self.name if word == "NAME" else word for word in command], nodes,
                                           str(self.output))

    def lines(self) -> list[str]:
        return self.output.read_text(encoding="utf-8", errors="replace").splitlines()

    def has_begun(self) -> bool:
        return "holding" in self.lines()

    def has_exited(self) -> bool:
        return self.process.poll() is not None

    def fault(self) -> str:
        """What went wrong, or an empty string."""
        n_holds = self.lines().count("holding")
        status = self.process.returncode
        if status == 0 and n_holds == 1:
            return ""
        ending = "had to be killed" if status == -signal.SIGKILL else f"exited with {status}"
        return f"{ending}, and " + ("never held" if n_holds == 0 else f"held {n_holds} time(s)")


class Waiter(Holder):
    """Waits in the queue of a lock that the test holds, and then gets the lock."""

    def prepare(self, session: int) -> None:
        self.c.call("LOCK", "ACQUIRE", self.name, session, "REENTRANT")

    def start(self, nodes: list[Node], seconds: float) -> None:
        super().start(nodes, 0)

    def has_begun(self) -> bool:
        return bool(fields(self.c.call("LOCK", "INFO", self.name))["waiters"])


class JobHolder(Holder):
    """Completes a job in its first attempt."""

    def prepare(self, session: int) -> None:
        self.c.call("QUEUE", "PUT", self.name, "payload", "ID", "1")

    def fault(self) -> str:
        job = fields(self.c.call("QUEUE", "GET", self.name, "1"))
        if (job["state"], job["attempt"]) == (b"done", 1):
            return super().fault()
        return f"the job is {job['state'].decode()} after {job['attempt']} attempt(s), with the error {job['error']}"


class RunHolder(Holder):
    """Finishes a run with one long step."""

    def prepare(self, session: int) -> None:
        run(HOLDFAST, "--timeout", 60, "workflow", "start", self.name, 1, status=0, **self.c.client_variables())

    def fault(self) -> str:
        state = fields(self.c.call("WORKFLOW", "GET", self.name + ":1"))["state"].decode()
        return super().fault() if state == "done" else f"the run is {state}"


def all_holders(c: DistantCluster) -> list[Holder]:
    def in_each_lua(program: str) -> dict[str, list[str]]:
        return {"lua": lua(program), "lua-cqueues": lua(IN_CQUEUES % program), "lua-bridge": lua(program, "bridge")}

    locks = in_each_lua(LUA_LOCK) | {"python": python(PYTHON_LOCK)}
    kinds: list[tuple[str, type[Holder], dict[str, list[str]]]] = [
        ("lock", Holder, locks | {
            "shell": shell("lock", "NAME", *SHELL_HOLD),
            "shell-owner": shell("lock", "NAME", "--owner", "me", "--ttl", "10s", *SHELL_HOLD)}),
        ("waiter", Waiter, locks | {"shell": shell("lock", "NAME", "--wait", QUEUE_WAIT_S, *SHELL_HOLD)}),
        ("job", JobHolder, in_each_lua(LUA_JOB % LUA_JOB_HOLD) | {
            "shell": shell("queue", "work", "NAME", "--stop-after", 1, *SHELL_HOLD), "python": python(PYTHON_JOB)}),
        ("run", RunHolder, in_each_lua(LUA_RUN % LUA_HOLD) | {"python": python(PYTHON_RUN)})]
    return [kind(c, f"{what}-{client}", command) for what, kind, commands in kinds
            for client, command in commands.items()]


def wait_each(holders: list[Holder], condition: Callable[[Holder], bool]) -> None:
    """After a timeout, the holders' own faults say more than the timeout would."""
    def is_met() -> bool:
        while left and (left[-1].has_exited() or condition(left[-1])):
            left.pop()
        return not left

    left = list(holders)
    with contextlib.suppress(Failed):
        wait_for(is_met, WAIT_S, "the holders")


def close_session(c: DistantCluster, session: int) -> None:
    """With slow fsyncs, the reply may be UNKNOWN every time. If the session remains, the waiters fail."""
    def is_closed() -> bool:
        with contextlib.suppress(ReplyError):
            c.up()[0].call("SESSION", "CLOSE", session)
        return all(fields(each)["id"] != session for each in c.call("SESSION", "LIST"))

    try:
        wait_for(is_closed, WAIT_S, "the test's session to end")
    except Failed as error:
        print(f"    {error}")


def keep_all(c: DistantCluster, nodes: list[Node] | None = None, only: tuple[str, ...] = (), seconds: float = HOLD_S,
             before: Callable[[], None] = lambda: None, meanwhile: Callable[[], None] = lambda: None) -> str:
    """Fails with a line for each holder that has failed. `nodes` is their list, and `only` has the names of a sample.

    before() runs just before the holders start, and meanwhile() when all of them hold or wait."""
    holders = [holder for holder in all_holders(c)
               if (holder.name in only or not only) and os.environ.get("HOLDFAST_HOLDERS", "") in holder.name]
    expect(holders and set(only) <= {holder.name for holder in all_holders(c)}, "no such holders")
    nodes = nodes or c.leader_last()
    session = c.call("SESSION", "OPEN", "TTL", QUEUE_WAIT_S * 1000)
    for holder in holders:
        holder.prepare(session)
    before()
    for holder in holders:
        holder.start(nodes, seconds)
    wait_each(holders, lambda holder: holder.has_begun())
    end = time.monotonic() + seconds
    meanwhile()
    time.sleep(max(0, end - time.monotonic()))
    early = [holder.name for holder in holders if isinstance(holder, Waiter) and "holding" in holder.lines()]
    expect(not early, "%s got a lock that the test holds", early)
    close_session(c, session)
    wait_each(holders, Holder.has_exited)
    c.stop_clients()  # Their retries may keep the nodes from replying to the test.
    faults = [f"\n    {holder.name}: {fault}" + "".join(f"\n        {line:.300}" for line in messages(holder))
              for holder in holders if (fault := holder.fault())]
    expect(not faults, "%d of %d holders failed:%s", len(faults), len(holders), "".join(faults))
    return f"{len(holders)} holders"


def messages(holder: Holder) -> list[str]:
    """The last lines of its output, without tracebacks."""
    noise = ("holding", " ", "\t", "stack traceback", "Traceback")
    return [line for line in holder.lines() if line and not line.startswith(noise)][-3:]
