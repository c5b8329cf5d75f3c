"""A command under a lock, at a terminal: it is one job with its pipeline, and a shell's keys and words mean what they
always do."""
import contextlib
import os
import pty
import re
import signal

from cluster import HOLDFAST, Cluster, expect, wait_for
from job_shell import pairs
from lua_hosts import holders


class Shell:
    """An interactive bash. What it runs writes to files or to the screen."""

    def __init__(self, cluster):
        self.screen = b""
        self.dir = cluster.dir
        self.pid, self.fd = pty.fork()
        if self.pid == 0:
            os.chdir(cluster.dir)
            os.execvpe("bash", ["bash", "--norc", "--noprofile", "-i"], dict(
                os.environ, PS1="$ ", HISTFILE="", TERM="dumb", PATH=os.path.dirname(HOLDFAST) + ":" + os.environ["PATH"],
                HOLDFAST_NODES=cluster.addresses()))
        os.set_blocking(self.fd, False)

    def type(self, text):
        os.write(self.fd, text.encode())

    def read(self):
        with contextlib.suppress(BlockingIOError, OSError):
            while True:
                self.screen += os.read(self.fd, 65536)
        return self.screen.decode("utf-8", "replace")

    def shows(self, pattern):
        """And forgets what was before it."""
        def found():
            match = re.search(pattern, self.read())
            if match:
                self.screen = self.screen[len(self.read()[:match.end()].encode()):]
            return match

        return wait_for(found, 15, "%r at the terminal, not %r" % (pattern, self.read()[-300:]))

    def says(self, command, pattern):
        self.type(command + "\n")
        return self.shows(pattern)

    def hang_up(self):
        """The terminal's window is closed."""
        if self.fd >= 0:
            os.close(self.fd)
        self.fd = -1

    def close(self):
        with contextlib.suppress(ProcessLookupError):
            os.kill(self.pid, signal.SIGKILL)
        self.hang_up()
        os.waitpid(self.pid, 0)


@contextlib.contextmanager
def shell(c):
    with contextlib.closing(Shell(c)) as s:
        s.shows(r"\$ ")
        yield s


def is_free(c, name):
    return c.nodes[0].call("LOCK", "INFO", name) is None


def held(c, name):
    wait_for(lambda: not is_free(c, name), 15, "the lock %s taken" % name)


def test_stopped_and_continued():
    """Ctrl-Z stops the pipeline and keeps the lock, for longer than its session lives; bg and fg go on."""
    with Cluster(1) as c, shell(c) as s:
        s.type("holdfast lock a --ttl 3s -- sh -c 'echo begun; read -r x; echo got $x' | cat\n")
        s.shows("\nbegun")
        s.type("\x1a")
        s.shows("Stopped")
        wait_for(lambda: is_free(c, "a") or pairs(holders(c, "a")[0])[b"held"] > 6000, 15, "twice as long as a session lives unheard of")
        expect(not is_free(c, "a"), "the lock of a stopped command is kept")
        s.type("fg\n")
        s.shows("\\| cat")
        s.type("typed\n")
        s.shows("\ngot typed")
        wait_for(lambda: is_free(c, "a"), 10, "the lock free")
        os.mkfifo(os.path.join(s.dir, "go"))
        s.type("holdfast lock b -- sh -c 'echo begun; cat go; echo over'\n")
        s.shows("\nbegun")
        s.type("\x1a")
        s.shows("Stopped")
        s.says("bg", "&\r\n\\$ ")
        with open(os.path.join(s.dir, "go"), "w", encoding="ascii"):
            pass
        s.shows("^over\r")
        s.says("echo $((40 + 3))", "\n43")


def test_interrupted(node):
    """Ctrl-C ends the whole pipeline, and the shell's loop."""
    with shell(node) as s:
        s.type("for i in 1 2 3; do holdfast lock a -- sleep 600 | sleep 601; echo round $i; done\n")
        held(node, "a")
        s.type("\x03")
        s.says("echo $((40 + 2))", "\n42")
        wait_for(lambda: is_free(node, "a"), 10, "the lock free")
        s.type("for i in 1 2 3; do holdfast lock b -- sleep 600; echo round $i; done; echo after\n")
        held(node, "b")
        s.type("\x03")
        said = s.says("echo $? $((40 + 3))", r"\n(\d+) 43")
        expect(said.group(1) == "130" and "round 1\r" not in said.string, "after Ctrl-C: %s", said.string)


def test_in_the_background(node):
    """Who reads there is stopped until it is in the foreground, and ends with the terminal."""
    with shell(node) as s:
        s.type("holdfast lock a -- cat &\n")
        held(node, "a")
        wait_for(lambda: s.says("jobs; echo $((40 + 2))", r"(?s)(Stopped|Running).*\n42").group(1) == "Stopped", 15, "it is stopped")
        s.type("fg\n")
        s.shows("lock a -- cat")
        s.type("typed\n")
        s.shows("typed\r\ntyped")
        s.type("\x04")
        wait_for(lambda: is_free(node, "a"), 10, "the lock free")
        s.type("holdfast lock b -- cat &\n")
        held(node, "b")
        wait_for(lambda: s.says("jobs; echo $((40 + 2))", r"(?s)(Stopped|Running).*\n42").group(1) == "Stopped", 15, "it is stopped")
        s.type("kill %1\n")
        wait_for(lambda: is_free(node, "b"), 10, "the lock free after kill")
        s.type("holdfast lock c -- cat &\n")
        held(node, "c")
        s.hang_up()
        wait_for(lambda: is_free(node, "c"), 10, "the lock free when the terminal is gone")


def test_a_queue_worker_is_suspended_and_interrupted(node):
    with shell(node) as s:
        node.call("QUEUE", "PUT", "q", "", "ID", "j", "ATTEMPTS", 2)
        s.says("holdfast queue work q --parallel 2 -- sh -c 'echo job=$HOLDFAST_JOB_ID; exec sleep 600'", "job=j")
        s.type("\x1a")
        s.shows("Stopped")
        s.says("fg", r"fg\s+holdfast queue")
        wait_for(lambda: os.tcgetpgrp(s.fd) != s.pid, 15, "the worker to be in the foreground")
        s.type("\x03")
        s.shows(r"(?s)releases the job.*\$ ")
        s.says("echo status=$?", "status=130")
        job = node.call("QUEUE", "GET", "q", "j")
        expect(job[job.index(b"state") + 1] == b"waiting", "the job was not released: %s", job)
