"""A process whose main thread has exited is shown as a zombie, but every supervisor must still stop it."""
import contextlib
import os
import signal
import subprocess
from pathlib import Path

import cli
from cluster import PATIENCE, expect
from process_tree import WITHOUT_MAIN_THREAD, is_running, wait_ended

LOST = 122
COMMANDS = WITHOUT_MAIN_THREAD, ["sh", "-c", '"$@" & wait', "sh", *WITHOUT_MAIN_THREAD]


@contextlib.contextmanager
def stopping(node, *words):
    """Yields holdfast once the command's main thread has exited. The block must cause the command to be stopped."""
    process = cli.begin(node, *words, start_new_session=True)
    lines = (line.split() for line in process.stdout)
    pids = next([int(word) for word in line] for line in lines if len(line) == 2 and "".join(line).isdigit())
    try:
        expect(all(map(is_running, pids)), "the command has ended by itself")
        yield process
        wait_ended(pids)
    finally:
        for pid in filter(is_running, pids):
            os.kill(pid, signal.SIGKILL)
        process.kill()
        process.communicate(timeout=60 * PATIENCE)


def test_lock(node):
    def close_session():
        node.call("SESSION", "CLOSE", cli.answer(node, "lock", "info", "l")["holders"][0]["session"])

    for command in COMMANDS:
        for lose in lambda: node.call("LOCK", "BREAK", "l"), close_session:
            with stopping(node, "lock", "l", "--", *command) as held:
                lose()
                expect(held.wait(20 * PATIENCE) == LOST, "it exited with %d", held.returncode)
        with stopping(node, "lock", "l", "--", *command) as held:
            held.kill()


def test_queue_work(node):
    for n, command in enumerate(COMMANDS):
        node.call("QUEUE", "PUT", "canceled-%d" % n, "x", "ID", "job")
        with stopping(node, "queue", "work", "canceled-%d" % n, "--", *command):
            cli.holdfast(node, "queue", "cancel", "canceled-%d" % n, "job")
        node.call("QUEUE", "PUT", "killed-%d" % n, "x")
        with stopping(node, "queue", "work", "killed-%d" % n, "--", *command) as worker:
            worker.kill()


def test_supervise(node):
    for command in COMMANDS:
        for end in "stop", "host", "supervisor":
            mailbox = Path(node.dir, "mailbox")
            mailbox.write_bytes(bytes(32) + 2 * (b"session %d 10000\n" % 2**52).ljust(240, b"\0"))
            with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as host, mailbox.open("r+b", 0) as file, \
                    stopping(node, "supervise", 2, host.pid, mailbox, "--grace", "100ms", "--", *command) as process:
                {"stop": lambda: os.pwrite(file.fileno(), b"s", 16), "host": host.kill,
                 "supervisor": process.kill}[end]()


def test_test(node):
    for command in COMMANDS:
        for signum in signal.SIGTERM, signal.SIGKILL:
            with stopping(node, "test", "--", *command) as process:
                process.send_signal(signum)
