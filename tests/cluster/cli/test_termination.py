"""Every command ends at SIGTERM and SIGINT, whatever it waits for. Their timeouts are far longer than a test waits."""
import contextlib
import os
import shlex
import signal
import subprocess
from collections.abc import Iterator
from pathlib import Path

import help_pages
import recovery
from cluster import HOLDFAST, PATIENCE, Cluster, Unavailable, die_with_parent, expect, wait_for
from job_shell import Shell, losing_reply, pairs, same
from shared_node import SharedNode

AS_FIRST_PROCESS = ("unshare", "--user", "--map-root-user", "--pid", "--fork", "--mount-proc", "--kill-child")
EXIT_WAIT_S = 15 * PATIENCE  # Less than the 20 s for which a worker's request waits.

# These wait although the cluster is healthy.
BLOCKING = [
    "lock held --wait 1h -- true", "lock acquire held --owner o --ttl 1h --wait 1h", "ephemeral k v --wait 1h -- true",
    "wait k other", "watch k", "watch k -- true", "call BLPOP list 0", "call XREAD BLOCK 0 STREAMS s $",
    "limit rate --rate 1 --per 1h --wait 1d", "queue work idle -- true", "queue work idle --drain 1h -- true",
    "queue work idle other --parallel 2 -- true", "queue wait q auto-1", "workflow wait w:1",
    "lock free -- sleep 3600", "lock owned --owner o --ttl 1h -- sleep 3600", "ephemeral e v -- sleep 3600",
]
# These wait only for a cluster that does not reply.
BRIEF = [
    "set k v", "get k", "incr n", "keys", "del k", "versions list k", "revert k", "session list", "schedule list",
    "resume",
    "status", "status --watch 1h", "check", "ping", "slow",
    "config show", "config set max_args 99", "member list", "leader transfer 1", "drain 1", "user list",
    "backup backup.db", "export keys.jsonl", "sql 'select 1'", "rolling-restart -- true",
]
# These need files or nodes of their own, or contact no cluster.
OTHERS = {"test", "dev", "setup", "cert", "protect", "restore", "import", "recover", "bridge", "supervise",
          "completion", "help"}


def descendants(pid: int) -> list[int]:
    with contextlib.suppress(OSError):
        children = map(int, Path(f"/proc/{pid}/task/{pid}/children").read_text().split())
        return [below for child in children for below in (child, *descendants(child))]
    return []


def has_socket(root: int) -> bool:
    with contextlib.suppress(OSError):
        return any(os.readlink(fd).startswith("socket:")
                   for pid in (root, *descendants(root)) for fd in Path(f"/proc/{pid}/fd").iterdir())
    return False


@contextlib.contextmanager
def connected(c: Cluster, line: str, prefix: tuple[str, ...] = ()) -> Iterator[subprocess.Popen[str]]:
    """Yields a command that has connected to the cluster."""
    def prepare() -> None:
        die_with_parent()
        signal.signal(signal.SIGINT, signal.SIG_DFL)

    words = [*prefix, HOLDFAST, "--nodes", c.addresses(), "--timeout", "1h", *shlex.split(line)]
    with subprocess.Popen(words, cwd=c.dir, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE,
                          text=True, start_new_session=True, preexec_fn=prepare) as process:
        try:
            wait_for(lambda: process.poll() is not None or has_socket(process.pid), 20, f"{line} to connect")
            expect(process.poll() is None, "%s has exited: %s", line, process.poll() is None or process.stderr.read())
            yield process
        finally:
            process.kill()


def expect_exits(processes: dict[str, subprocess.Popen[str]], signum: int) -> None:
    """A command with --watch exits with the status of its last picture."""
    for process in processes.values():
        os.kill(descendants(process.pid)[0] if process.args[0] == "unshare" else process.pid, signum)
    for line, process in processes.items():
        said = process.communicate(timeout=EXIT_WAIT_S)[1]
        expect(process.returncode in (-signum, 128 + signum) or "--watch" in line, "%s exited with %d: %s", line,
               process.returncode, said)


def signal_all(signum: int, has_outage: bool, prefix: tuple[str, ...] = ()) -> None:
    with Cluster(1) as c, contextlib.ExitStack() as stack:
        node, sh = c.nodes[0], Shell(c.addresses())
        for line in ("lock acquire held --owner other --ttl 1h", "set k v", "limit rate --rate 1 --per 1h",
                     "queue put q job", "workflow start w 1"):
            sh(*line.split())
        processes = {line: stack.enter_context(connected(c, line, prefix)) for line in BLOCKING}
        wait_for(lambda: node.call("EXISTS", "e") and len(node.call("LOCK", "LIST")) == 3, 20, "the commands to hold")
        wait_for(lambda: len(pairs(node.call("LOCK", "INFO", "held"))[b"waiters"]) == 2, 20, "the commands to wait")
        if has_outage:
            node.pause()
            stack.callback(node.resume)
            processes |= {line: stack.enter_context(connected(c, line, prefix)) for line in BRIEF}
        expect_exits(processes, signum)
        if not has_outage:
            same([lock[1] for lock in node.call("LOCK", "LIST")], [b"held"])


def test_every_command_is_listed() -> None:
    overview = help_pages.read_page()
    names = {name for group in help_pages.command_groups(overview) for name in overview.terms(group)}
    same(names - OTHERS, {line.split()[0] for line in BLOCKING + BRIEF})


def test_with_a_healthy_cluster() -> None:
    for signum in signal.SIGTERM, signal.SIGINT:
        signal_all(signum, has_outage=False)


def test_during_an_outage() -> None:
    for signum in signal.SIGTERM, signal.SIGINT:
        signal_all(signum, has_outage=True)


def test_as_the_first_process_of_a_container() -> None:
    if subprocess.run([*AS_FIRST_PROCESS, "true"], capture_output=True, check=False).returncode != 0:
        raise Unavailable("unshare: no PID namespace")
    signal_all(signal.SIGTERM, has_outage=True, prefix=AS_FIRST_PROCESS)
    signal_all(signal.SIGINT, has_outage=False, prefix=AS_FIRST_PROCESS)
    for line, status in ("help", 0), ("no-such-command", 2):
        same(subprocess.run([*AS_FIRST_PROCESS, HOLDFAST, line], capture_output=True, check=False).returncode, status)


def test_an_idle_worker_does_not_need_its_deadline(node: SharedNode) -> None:
    with connected(node, "queue work q -- true") as worker:
        wait_for(lambda: int(node.info("clients")["blocked_clients"]) == 1, 20, "the worker to wait")
        worker.terminate()
        same((worker.communicate(timeout=EXIT_WAIT_S)[1], node.call("SESSION", "LIST")), ("", []))


def test_a_job_that_arrives_with_the_signal_loses_no_attempt(node: SharedNode, sh: Shell) -> None:
    sh("queue", "put", "q", "x", "--attempts", 1)
    with losing_reply(node, b"TAKE", hangs=True) as lossy, lossy.start("queue", "work", "q", "--", "true") as worker:
        wait_for(lambda: sh.json("queue", "show", "q", "auto-1")[0]["state"] != "waiting", 20, "the job to be taken")
        worker.terminate()
        worker.wait(EXIT_WAIT_S)
    expect(sh.json("queue", "show", "q", "auto-1")[0]["state"] in ("waiting", "done"), "the job has lost its attempt")


def test_a_signal_ends_the_wait_to_record_an_outcome() -> None:
    """The commands have ended during an outage, so the worker and the holder are retrying."""
    script = "sh -c 'echo >&2; while [ ! -e go ]; do sleep 0.05; done; echo >&2'"
    lines = [f"{command} --ttl 1h -- {script}" for command in ("queue work q", "lock l", "ephemeral k v")]
    with Cluster(1) as c, contextlib.ExitStack() as stack:
        Shell(c.addresses())("queue", "put", "q", "x")
        processes = {line: stack.enter_context(connected(c, line)) for line in lines}
        for process in processes.values():
            process.stderr.readline()
        c.nodes[0].pause()
        stack.callback(c.nodes[0].resume)
        Path(c.dir, "go").touch()
        for process in processes.values():
            process.stderr.readline()
            wait_for(lambda pid=process.pid: len(descendants(pid)) == 1, 20, "the command to end")
        expect_exits(processes, signal.SIGTERM)


def test_a_killed_holder_leaves_no_process_during_an_outage() -> None:
    with Cluster(1) as c, connected(c, "lock l --ttl 1h -- sh -c 'echo >&2; exec sleep 3600'") as holder:
        holder.stderr.readline()
        recovery.kill_all(c)
        holder.kill()
        holder.communicate(timeout=EXIT_WAIT_S)
