"""The programs of docs/guides/other-languages.md, installed and run as printed. Needs root.

They run on the README's local cluster, and on a worker host of a cluster from `holdfast setup`. Their work is the
command `sleep`, which these tests replace with one that waits on a named pipe. The install steps use local mirrors,
so Go's checksum database is not tested."""
import contextlib
import itertools
import json
import os
import re
import select
import shutil
import signal
import socketserver
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from cluster import BUILD, TOP, Failed, Unavailable, expect, wait_for
from fakes import Answer
from faults.network import own_network
from hosts.machines import Machines
from manual_blocks import parse, transcript
from npm_packages import need_npm_package
from package_mirrors import GO_SOURCES, go_proxy, npm_registry
from wire import encode_reply

PAGE = "docs/guides/other-languages.md"
REDIGO = "github.com/gomodule/redigo"
HOSTS = "n1", "n2", "n3"
FILES = {"js": "deploy.mjs", "go": "deploy.go"}
SESSION_TTL_MS = 15000
DEADLINE_S = 10
LOST = "lost the lock deploy"
# Edits after which the work ignores the cancellation, and prints the error of its write instead of returning it.
CARELESS = {
    "js": {", { signal })": ")", '"releases")': '"releases").catch(String)'},
    "go": {"CommandContext(ctx, ": "Command(", "\tif err == nil {\n": "\tfmt.Println(err)\n\tif err = nil; false {\n"},
}


@dataclass
class Sample:
    code: str
    install: str
    command: str
    output: str


def read_page() -> tuple[str, dict[str, Sample]]:
    """Returns the commands that select a cluster from `holdfast setup`, and each language's sample."""
    exports, *blocks = parse(PAGE, Path(TOP, PAGE).read_text(encoding="utf-8"))
    samples = {}
    for program, console in zip(blocks[::2], blocks[1::2]):
        (install, _), (command, output) = transcript(console)
        samples[program.language] = Sample(program.code, install, command, output)
    expect(samples.keys() == FILES.keys(), "the page has programs in %s", list(samples))
    return exports.code, samples


EXPORTS, SAMPLES = read_page()


def need_tools() -> None:
    need_npm_package("ioredis")
    if shutil.which("go") is None or not (GO_SOURCES / REDIGO).is_dir():
        raise Unavailable("golang-go or golang-github-gomodule-redigo-dev is not installed")


class Host:
    """Runs commands in `directory`. `enter` is the start of a command line that runs the rest on another machine."""

    def __init__(self, stack: contextlib.ExitStack, directory: str, enter: tuple[str, ...] = ()) -> None:
        self.stack, self.directory, self.enter = stack, Path(directory), enter
        self.variables = {name: value for name, value in os.environ.items() if not name.startswith("HOLDFAST_")}
        self.variables["PATH"] = os.path.abspath(BUILD) + ":" + os.environ["PATH"]

    def spawn(self, script: str, output: Any, is_here: bool = False) -> subprocess.Popen:
        script = f"export GOMODCACHE=$PWD/modules GOFLAGS=-modcacherw\n{script}"
        return subprocess.Popen([*(() if is_here else self.enter), "bash", "-ec", script], cwd=self.directory,
                                env=self.variables, stdin=subprocess.DEVNULL, stdout=output, stderr=subprocess.STDOUT,
                                text=True, start_new_session=True)

    def run(self, script: str, is_here: bool = False) -> str:
        process = self.spawn(script, subprocess.PIPE, is_here)
        output = process.communicate()[0]
        expect(process.returncode == 0, "%s: exit status %d:\n%s", script, process.returncode, output)
        return output

    def install(self) -> None:
        with npm_registry("ioredis") as registry, go_proxy(REDIGO) as proxy:
            mirrors = f"export npm_config_registry={registry} npm_config_cache=$PWD/npm GOPROXY={proxy} GOSUMDB=off"
            for language, sample in SAMPLES.items():
                (self.directory / language).mkdir()
                self.save(language)
                self.run(f"{mirrors}; cd {language}; {sample.install}", is_here=True)
        sleep = self.directory / "sleep"
        sleep.write_text('#!/bin/sh\nread -r line <"$PIPE"\n')
        sleep.chmod(0o755)

    def save(self, language: str, edits: dict[str, str] | None = None) -> None:
        code = SAMPLES[language].code
        for old, new in (edits or {}).items():
            expect(code.count(old) == 1, "the %s program does not have %r once", language, old)
            code = code.replace(old, new)
        (self.directory / language / FILES[language]).write_text(code, encoding="utf-8")

    def users(self, role: str) -> list[Any]:
        """The lock's holders or waiters."""
        output = self.run("holdfast -t 30 -o json lock info deploy 2>/dev/null || echo '{}'")
        return list(json.loads(output).get(role, []))

    def releases(self) -> int:
        return int(self.run("holdfast -t 30 call INCRBY releases 0"))


class Program:
    """One run of a sample. Its work lasts until finish_work()."""

    def __init__(self, host: Host, language: str, exports: str = "") -> None:
        self.host, self.language = host, language
        self.directory = Path(tempfile.mkdtemp(dir=host.directory))
        self.pipe: int | None = None
        os.mkfifo(self.directory / "pipe")
        with open(self.directory / "output", "wb") as output:
            self.process = host.spawn(f"{exports}\nexport PATH=$PWD:$PATH PIPE=$PWD/{self.directory.name}/pipe\n"
                                      f"cd {language}; {SAMPLES[language].command}", output)
        host.stack.callback(self.close)

    def close(self) -> None:
        if self.process.poll() is None:
            os.killpg(self.process.pid, signal.SIGKILL)
            self.process.wait()
        if self.pipe is not None:
            os.close(self.pipe)

    def output(self) -> str:
        return (self.directory / "output").read_text()

    def wait_for(self, condition: Callable[[], object], what: str) -> None:
        try:
            wait_for(lambda: condition() or self.process.poll() is not None, 60, what)
            expect(condition(), "exited before %s", what)
        except Failed as failure:
            raise Failed(f"{self.language}: {failure}: {self.output()}") from failure

    def is_working(self) -> bool:
        """A pipe without a reader cannot be opened, and reports an error if it is already open."""
        if self.pipe is None:
            try:
                self.pipe = os.open(self.directory / "pipe", os.O_WRONLY | os.O_NONBLOCK)
            except OSError:
                return False
        poll = select.poll()
        poll.register(self.pipe, select.POLLERR)
        return not poll.poll(0)

    def wait_for_work(self) -> None:
        self.wait_for(self.is_working, "the start of the work")

    def finish_work(self) -> None:
        self.wait_for_work()
        os.write(self.pipe, b"\n")

    def expect_exit(self, status: int, *texts: str) -> None:
        self.wait_for(lambda: self.process.poll() is not None, "the exit")
        expect(self.process.returncode == status and all(text in self.output() for text in texts),
               "%s: expected status %d and %s, got status %d:\n%s", self.language, status, texts,
               self.process.returncode, self.output())
        self.wait_for(lambda: not self.is_working(), "the end of the work")


@contextlib.contextmanager
def local_host() -> Iterator[Host]:
    need_tools()
    with own_network(), tempfile.TemporaryDirectory() as directory, contextlib.ExitStack() as stack:
        host = Host(stack, directory)
        host.install()
        yield host


@contextlib.contextmanager
def local_cluster() -> Iterator[Host]:
    """Starts the nodes as deploy/run does."""
    with local_host() as host:
        host.run("holdfast dev --size 3 --port 7401 --dir run --background")
        host.stack.callback(host.run, "holdfast dev stop --dir run")
        yield host


@contextlib.contextmanager
def setup_cluster() -> Iterator[tuple[Machines, Host]]:
    need_tools()
    with Machines(*HOSTS, "w1") as m, contextlib.ExitStack() as stack:
        worker = Host(stack, m.shared, tuple(m.by_name["w1"].enter()))
        worker.install()
        m.run("holdfast setup create cluster " + " ".join(HOSTS))
        for host in HOSTS:
            m.on(host, f"holdfast setup install cluster/{host}.bundle")
        m.on("w1", "holdfast setup install cluster/client.bundle")
        wait_for(lambda: "held" in m.on("w1", "holdfast lock l --owner o --ttl 1m -- echo held || true").split(), 30,
                 "feature level 5")
        yield m, worker


def signal_leader(m: Machines, name: str) -> tuple[str, str]:
    """Returns the leader's host and process ID."""
    leader = m.on("w1", "holdfast -t 30 call SENTINEL GET-MASTER-ADDR-BY-NAME mymaster").split()[0]
    info = m.on("w1", f"holdfast -t 30 --nodes {leader}:7401 call INFO server")
    pid, = re.findall(r"^process_id:(\d+)", info, re.MULTILINE)
    m.on(leader, f"kill -{name} {pid}")
    return leader, pid


def test_programs_are_tidy() -> None:
    need_tools()
    for language, sample in SAMPLES.items():
        expect(max(map(len, sample.code.expandtabs(4).splitlines())) <= 100, "the %s program is too wide", language)
        expect(f'"OPEN", "TTL", {SESSION_TTL_MS})' in sample.code, "the %s program has another session TTL", language)
    code = SAMPLES["go"].code
    expect(subprocess.check_output(["gofmt"], input=code, text=True) == code, "gofmt changes the Go program")


def test_local_cluster() -> None:
    with local_cluster() as host:
        for language, sample in SAMPLES.items():
            output = host.run(f"cd {language}; {sample.command}")
            expect(output == sample.output, "%s printed: %s", language, output)
            expect(host.users("holders") == [], "%s did not release the lock", language)
            host.run("holdfast del releases")

            for loss in ("holdfast lock break deploy", "holdfast session kill default"):
                program = Program(host, language)
                program.wait_for_work()
                host.run(loss)
                wait_for(lambda: not program.is_working(), 2.5, f"the {language} work to stop after `{loss}`")
                program.expect_exit(1, LOST)

            host.save(language, CARELESS[language])
            program = Program(host, language)
            program.wait_for_work()
            host.run("holdfast lock break deploy")
            program.finish_work()
            program.expect_exit(1, "STALETOKEN", LOST)
            expect(host.releases() == 0, "%s wrote without the lock", language)
            host.run("holdfast del releases")


class FadingNode(socketserver.ThreadingTCPServer):
    """Grants the lock, delays its reply to the first renewal, and replies to no later renewal."""
    daemon_threads = True
    DELAY_S = 2.5  # Less than the programs' socket timeout.

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Answer)
        self.renewed_at: float | None = None
        threading.Thread(target=self.serve_forever, args=[0.01], daemon=True).start()

    def handle_error(self, *_: object) -> None:
        """The programs reset their connections."""

    def answer(self, args: list[str]) -> bytes:
        if args[:2] == ["LOCK", "EXTEND"]:
            if self.renewed_at is not None:
                return b""
            self.renewed_at = time.monotonic()
            time.sleep(self.DELAY_S)
        if "get-master-addr-by-name" in args:
            return encode_reply([b"127.0.0.1", b"%d" % self.server_address[1]])
        if "REQUEST" in args:
            return encode_reply([b"held", 17, 0, 0])
        return encode_reply(b"" if args[0] == "info" else 1)


def test_the_deadline_counts_from_the_request() -> str:
    with local_host() as host:
        nodes, stopped_s = {}, {}
        for language in SAMPLES:
            node = host.stack.enter_context(FadingNode())
            host.stack.callback(node.shutdown)
            program = Program(host, language, f"export HOLDFAST_NODES=127.0.0.1:{node.server_address[1]}")
            nodes[program] = node

        def have_stopped() -> bool:
            for program, node in nodes.items():
                if not program.is_working() and program.pipe is not None:
                    stopped_s.setdefault(program.language, round(time.monotonic() - node.renewed_at, 1))
            return len(stopped_s) == len(nodes)

        wait_for(have_stopped, 60, "the work to stop")
        expect(all(DEADLINE_S - 2 < s < DEADLINE_S + FadingNode.DELAY_S for s in stopped_s.values()),
               "the work stopped after %s s", stopped_s)
        for program in nodes:
            program.expect_exit(1, LOST)
        return f"stopped after {stopped_s} s"


def contend_through_a_failover(signal_name: str, wait_ms: int) -> None:
    with setup_cluster() as (m, host):
        m.run("holdfast user add ci --prefix deploy,releases --dir cluster")
        other_user = EXPORTS + "export HOLDFAST_USER=ci HOLDFAST_PASSWORD=$(cat cluster/users/ci.password)"
        host.run("holdfast lock acquire deploy --owner test --ttl 1h")
        programs: list[Program] = []
        # Go comes first, because its first build can outlast another program's wait.
        for exports, language in itertools.product((EXPORTS, other_user), ("go", "js")):
            programs.append(Program(host, language, exports))
            programs[-1].wait_for(lambda: len(host.users("waiters")) == len(programs), "a place in the queue")
        queue = [waiter["token"] for waiter in host.users("waiters")]
        signal_leader(m, signal_name)

        def have_waited() -> bool:
            waiters = host.users("waiters")
            expect([waiter["token"] for waiter in waiters] == queue, "the queue %s became %s", queue, waiters)
            return all(waiter["waiting"] > wait_ms for waiter in waiters)

        wait_for(have_waited, 60, "a long wait")
        expect(not any(program.is_working() for program in programs), "a program works without the lock")
        host.run("holdfast -t 30 lock release deploy --owner test")
        for release in range(1, len(programs) + 1):
            working = wait_for(lambda: [program for program in programs if program.is_working()], 60, "the next grant")
            expect(len(working) == 1, "%d programs work at once", len(working))
            working[0].finish_work()
            working[0].expect_exit(0, f"release {release}\n")
        expect(host.releases() == len(programs), "a write was lost or applied twice")
        expect(host.users("holders") == [], "the lock was not released")


def test_waiters_survive_the_leader() -> None:
    contend_through_a_failover("KILL", 0)


def test_a_wait_outlasts_the_session_ttl_slow() -> None:
    contend_through_a_failover("KILL", SESSION_TTL_MS + 2000)


def test_waiters_leave_a_frozen_leader_slow() -> None:
    contend_through_a_failover("STOP", SESSION_TTL_MS + 2000)


def work_through_a_failover(signal_name: str) -> None:
    with setup_cluster() as (m, host):
        for release, language in enumerate(SAMPLES, 1):
            program = Program(host, language, EXPORTS)
            program.wait_for_work()
            leader, pid = signal_leader(m, signal_name)
            program.wait_for(lambda: any(h["held"] > SESSION_TTL_MS + 2000 for h in host.users("holders")), "long work")
            program.finish_work()
            program.expect_exit(0, f"release {release}\n")
            m.on(leader, f"kill -CONT {pid}" if signal_name == "STOP" else "holdfast setup start")


def test_long_work_survives_the_leader_slow() -> None:
    work_through_a_failover("KILL")


def test_long_work_leaves_a_frozen_leader_slow() -> None:
    work_through_a_failover("STOP")


def test_cut_off_work_stops_before_the_next_grant_slow() -> None:
    with setup_cluster() as (m, host):
        for language in SAMPLES:
            program = Program(host, language, EXPORTS)
            program.wait_for_work()
            m.on("w1", "ip link set eth0 down")
            m.on("n1", "holdfast lock deploy --wait 1m -- true")
            expect(not program.is_working(), "%s still works after the next grant", language)
            program.expect_exit(1, LOST)
            m.on("w1", "ip link set eth0 up")
        expect(host.releases() == 0, "a write without the lock was applied")
