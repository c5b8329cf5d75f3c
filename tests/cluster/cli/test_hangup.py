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
from cluster import PATIENCE, expect, wait_for
from job_shell import pairs, same
from process_tree import wait_ended

WAIT_S = 30 * PATIENCE
# With this TTL, only an explicit release frees the hold during a test.
LOCK, WORK = ("lock", "a", "--ttl", "1h"), ("queue", "work", "q", "--ttl", "1h")
POOL = WORK + ("--parallel", 2)
SLEEP = "echo $$ > pid.new; mv pid.new pid; exec sleep 600"


@contextlib.contextmanager
def session_leader(node, words, script, on_hangup=signal.SIG_DFL):
    """Starts holdfast as `ssh -t` does. Yields the process and the other end of its terminal."""
    def prepare():
        fcntl.ioctl(0, termios.TIOCSCTTY, 0)
        resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
        signal.signal(signal.SIGQUIT, signal.SIG_DFL)
        signal.signal(signal.SIGHUP, on_hangup)

    ours, theirs = pty.openpty()
    process = cli.begin(node, *words, "--", "sh", "-c", script, stdin=theirs, stdout=theirs, start_new_session=True,
                        preexec_fn=prepare)
    os.close(theirs)
    try:
        with open(ours, "wb", buffering=0) as terminal:
            yield process, terminal
    finally:
        process.kill()
        process.wait()


def command_pid(node):
    path = os.path.join(node.dir, "pid")
    wait_for(lambda: os.path.exists(path), 20, "the command to start")
    with open(path, encoding="ascii") as file:
        pid = int(file.read())
    os.unlink(path)
    return pid


def job(node):
    found = pairs(node.call("QUEUE", "GET", "q", "j"))
    return found[b"state"], found[b"attempt"]


def expect_nothing_held(node):
    same(node.call("LOCK", "INFO", "a"), None)
    same(job(node), (b"waiting", 0))


def test_a_closed_terminal_or_its_quit_key_ends_the_command_and_frees_the_hold(node):
    node.call("QUEUE", "PUT", "q", "", "ID", "j")
    for signum, act in ((signal.SIGHUP, lambda t: t.close()), (signal.SIGQUIT, lambda t: t.write(b"\x1c"))):
        for words in (LOCK, WORK, POOL):
            with session_leader(node, words, SLEEP) as (process, terminal):
                pid = command_pid(node)
                act(terminal)
                same(process.wait(WAIT_S), 128 + signum if words is LOCK else -signum)
            wait_ended([pid])
            expect_nothing_held(node)


def test_a_closed_terminal_ends_the_wait_for_a_lock(node):
    def waiters():
        return pairs(node.call("LOCK", "INFO", "a"))[b"waiters"]

    with session_leader(node, LOCK, SLEEP):
        command_pid(node)
        with session_leader(node, LOCK + ("--wait", "1h"), "true") as (process, terminal):
            wait_for(waiters, 20, "a waiter")
            terminal.close()
            same(process.wait(WAIT_S), -signal.SIGHUP)
        expect(not waiters(), "the waiter is still in the queue")


def test_an_ignored_hangup_stays_ignored(node):
    # SIGUSR1 is forwarded after SIGHUP, so SIGHUP has had its effect when the command goes on.
    script = """trap 'go=1' USR1; echo $$ > pid.new; mv pid.new pid
        until [ $go ]; do sleep 0.02; done; echo to nowhere; exit 0"""
    for options in ((), ("--parallel", 2)):
        node.call("QUEUE", "DELETE", "q", "FORCE")
        node.call("QUEUE", "PUT", "q", "", "ID", "j")
        with session_leader(node, WORK + options + ("--until-empty",), script, signal.SIG_IGN) as (process, terminal):
            command_pid(node)
            terminal.close()
            os.killpg(process.pid, signal.SIGHUP)
            process.send_signal(signal.SIGUSR1)
            same(process.wait(WAIT_S), 0)
        same(job(node), (b"done", 1))


def run_without_reader(node, *words):
    reader, writer = os.pipe()
    os.close(reader)
    process = cli.begin(node, *words, stdout=writer, stderr=subprocess.STDOUT)
    os.close(writer)
    return process.wait(WAIT_S)


def test_a_closed_pipe_does_not_leave_a_hold_behind(node):
    node.call("QUEUE", "PUT", "q", "", "ID", "j", "ATTEMPTS", 1)
    same(run_without_reader(node, *WORK, "--until-empty", "--", "sh", "-c", "echo out; echo err >&2; exit 3"), 0)
    same(job(node), (b"dead", 1))
    same(run_without_reader(node, *LOCK, "--", "yes"), 128 + signal.SIGPIPE)
    same(run_without_reader(node, *LOCK, "--", "no-such-program"), 127)
    same(node.call("SESSION", "LIST"), [])
