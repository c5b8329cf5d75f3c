"""`holdfast lock` and `holdfast queue work` when their terminal or their output is closed."""
import contextlib
import fcntl
import os
import pty
import resource
import signal
import subprocess
import termios

import cli
from cluster import PATIENCE, Cluster, expect, wait_for
from job_shell import pairs, same
from process_tree import wait_ended

WAIT_S = 30 * PATIENCE
# With this TTL, only an explicit release frees the hold during a test.
LOCK, WORK = ("lock", "a", "--ttl", "1h"), ("queue", "work", "q", "--ttl", "1h")
POOL = WORK + ("--parallel", 2)
SLEEP = "echo $$ > pid.new; mv pid.new pid; exec sleep 600"


@contextlib.contextmanager
def session_leader(c, words, script, on_hangup=signal.SIG_DFL):
    """Starts holdfast as `ssh -t` does. Yields the process and the other end of its terminal."""
    def prepare():
        fcntl.ioctl(0, termios.TIOCSCTTY, 0)
        resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
        signal.signal(signal.SIGQUIT, signal.SIG_DFL)
        signal.signal(signal.SIGHUP, on_hangup)

    ours, theirs = pty.openpty()
    process = cli.begin(c, *words, "--", "sh", "-c", script, stdin=theirs, stdout=theirs, start_new_session=True,
                        preexec_fn=prepare)
    os.close(theirs)
    try:
        with open(ours, "wb", buffering=0) as terminal:
            yield process, terminal
    finally:
        process.kill()
        process.wait()


def command_pid(c):
    path = os.path.join(c.dir, "pid")
    wait_for(lambda: os.path.exists(path), 20, "the command to start")
    with open(path, encoding="ascii") as file:
        pid = int(file.read())
    os.unlink(path)
    return pid


def job(c):
    found = pairs(c.nodes[0].call("QUEUE", "GET", "q", "j"))
    return found[b"state"], found[b"attempt"]


def expect_nothing_held(c):
    same(c.nodes[0].call("LOCK", "INFO", "a"), None)
    same(job(c), (b"waiting", 0))


def test_a_closed_terminal_or_its_quit_key_ends_the_command_and_frees_the_hold():
    with Cluster(1) as c:
        c.wait_leader().call("QUEUE", "PUT", "q", "", "ID", "j")
        for signum, act in ((signal.SIGHUP, lambda t: t.close()), (signal.SIGQUIT, lambda t: t.write(b"\x1c"))):
            for words in (LOCK, WORK, POOL):
                with session_leader(c, words, SLEEP) as (process, terminal):
                    pid = command_pid(c)
                    act(terminal)
                    same(process.wait(WAIT_S), 128 + signum if words is LOCK else -signum)
                wait_ended([pid])
                expect_nothing_held(c)


def test_a_closed_terminal_ends_the_wait_for_a_lock():
    def waiters():
        return pairs(c.nodes[0].call("LOCK", "INFO", "a"))[b"waiters"]

    with Cluster(1) as c, session_leader(c, LOCK, SLEEP):
        command_pid(c)
        with session_leader(c, LOCK + ("--wait", "1h"), "true") as (process, terminal):
            wait_for(waiters, 20, "a waiter")
            terminal.close()
            same(process.wait(WAIT_S), -signal.SIGHUP)
        expect(not waiters(), "the waiter is still in the queue")


def test_an_ignored_hangup_stays_ignored():
    # SIGUSR1 is forwarded after SIGHUP, so SIGHUP has had its effect when the command goes on.
    script = """trap 'go=1' USR1; echo $$ > pid.new; mv pid.new pid
        until [ $go ]; do sleep 0.02; done; echo to nowhere; exit 0"""
    with Cluster(1) as c:
        for options in ((), ("--parallel", 2)):
            c.wait_leader().call("QUEUE", "DELETE", "q", "FORCE")
            c.nodes[0].call("QUEUE", "PUT", "q", "", "ID", "j")
            with session_leader(c, WORK + options + ("--until-empty",), script, signal.SIG_IGN) as (process, terminal):
                command_pid(c)
                terminal.close()
                os.killpg(process.pid, signal.SIGHUP)
                process.send_signal(signal.SIGUSR1)
                same(process.wait(WAIT_S), 0)
            same(job(c), (b"done", 1))


def run_without_reader(c, *words):
    reader, writer = os.pipe()
    os.close(reader)
    process = cli.begin(c, *words, stdout=writer, stderr=subprocess.STDOUT)
    os.close(writer)
    return process.wait(WAIT_S)


def test_a_closed_pipe_does_not_leave_a_hold_behind():
    with Cluster(1) as c:
        c.wait_leader().call("QUEUE", "PUT", "q", "", "ID", "j", "ATTEMPTS", 1)
        same(run_without_reader(c, *WORK, "--until-empty", "--", "sh", "-c", "echo out; echo err >&2; exit 3"), 0)
        same(job(c), (b"dead", 1))
        same(run_without_reader(c, *LOCK, "--", "yes"), 128 + signal.SIGPIPE)
        same(run_without_reader(c, *LOCK, "--", "no-such-program"), 127)
        same(c.nodes[0].call("SESSION", "LIST"), [])
