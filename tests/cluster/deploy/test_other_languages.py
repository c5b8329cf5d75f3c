"""The programs of docs/guides/other-languages.md, as written, on a worker host of a cluster from `holdfast setup`."""
import contextlib
import json
import os
import re
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from cluster import TOP, Failed, Unavailable, expect, wait_for
from hosts.machines import Machines
from manual_blocks import parse
from npm_packages import NODE_MODULES, need_npm_package

PAGE = "docs/guides/other-languages.md"
GOPATH = "/usr/share/gocode"
HOSTS = "n1", "n2", "n3"
LINES_MAX, COLUMNS_MAX = 40, 100
SESSION_TTL_MS = 15000
# A line of work for each language, which lasts until the file `resume` exists.
WORK = {
    "js": 'while (!require("fs").existsSync("resume")) await require("timers/promises").setTimeout(20);\n',
    "go": 'for _, e := os.Stat("resume"); e != nil; _, e = os.Stat("resume") { time.Sleep(20 * time.Millisecond) }\n',
}


def samples() -> dict[str, tuple[str, str]]:
    """Each language's program, and the command that runs it."""
    blocks = parse(PAGE, Path(TOP, PAGE).read_text(encoding="utf-8"))
    found = {program.language: (program.code, command.code) for program, command in zip(blocks[::2], blocks[1::2])}
    expect(found.keys() == WORK.keys(), "the page has programs in %s", list(found))
    return found


def need_go() -> None:
    if shutil.which("go") is None or not os.path.isdir(GOPATH + "/src/github.com/gomodule/redigo"):
        raise Unavailable("golang-go or golang-github-gomodule-redigo-dev is not installed")


def copy_ioredis(directory: str) -> None:
    script = 'require("ioredis"); console.log(Object.keys(require.cache).join("\\n"))'
    files = subprocess.check_output(["node", "-e", script], env=dict(os.environ, NODE_PATH=NODE_MODULES), text=True)
    for package in {Path(file).relative_to(os.path.realpath(NODE_MODULES)).parts[0] for file in files.splitlines()}:
        shutil.copytree(Path(NODE_MODULES, package), Path(directory, "node_modules", package))


@contextlib.contextmanager
def setup_cluster() -> Iterator[Machines]:
    need_npm_package("ioredis")
    need_go()
    with Machines(*HOSTS, "w1") as m:
        m.variables.update(GO111MODULE="off", GOPATH=GOPATH)
        copy_ioredis(m.shared)
        m.run("holdfast setup create cluster " + " ".join(HOSTS))
        for host in HOSTS:
            m.on(host, f"holdfast setup install cluster/{host}.bundle")
        m.on("w1", "holdfast setup install cluster/client.bundle")
        wait_for(lambda: "held" in m.on("w1", "holdfast lock l --owner o --ttl 1m -- echo held || true").split(), 30,
                 "feature level 5")
        yield m


def start(m: Machines, language: str, run: str, has_work: bool = False) -> None:
    """Starts a program in the new directory `run`, which later gets the files `output` and `status`."""
    code, command = samples()[language]
    lines = [WORK[language] + line if has_work and '"INCR"' in line else line for line in code.splitlines(True)]
    Path(m.shared, run).mkdir()
    Path(m.shared, run, "deploy." + language).write_text("".join(lines), encoding="utf-8")
    m.on("w1", f"cd {run}; (set +e\n{command}echo $? >exited; mv exited status) >output 2>&1 &")


def expect_exit(m: Machines, run: str, error: str = "") -> None:
    status, output = Path(m.shared, run, "status"), Path(m.shared, run, "output")
    try:
        wait_for(status.exists, 60, f"{run} to exit")
    except Failed as failure:
        raise Failed(f"{failure}: {output.read_text()}") from failure
    has_failed = status.read_text() != "0\n"
    expect(has_failed == bool(error) and error in output.read_text(), "%s printed: %s", run, output.read_text())


def users(m: Machines, role: str) -> list[Any]:
    """The lock's holders or waiters."""
    output = m.on("w1", "holdfast -t 30 -o json lock info deploy 2>/dev/null || echo '{}'")
    return list(json.loads(output).get(role, []))


def signal_leader(m: Machines, name: str) -> str:
    leader = m.on("w1", "holdfast -t 30 call SENTINEL GET-MASTER-ADDR-BY-NAME mymaster").split()[0]
    info = m.on("w1", f"holdfast -t 30 --nodes {leader}:7401 call INFO server")
    pid, = re.findall(r"^process_id:(\d+)", info, re.MULTILINE)
    m.on(leader, f"kill -{name} {pid}")
    return leader


def contend_through_a_failover(signal_name: str, wait_ms: int) -> None:
    runs = [(language, f"{language}{i}") for i in (1, 2) for language in WORK]
    with setup_cluster() as m:
        m.on("w1", "holdfast lock acquire deploy --owner test --ttl 1h")
        for language, run in runs:
            start(m, language, run)
        wait_for(lambda: len(users(m, "waiters")) == len(runs), 60, "all programs to wait")
        queue = [waiter["token"] for waiter in users(m, "waiters")]
        signal_leader(m, signal_name)
        wait_for(lambda: all(w["waiting"] > wait_ms for w in users(m, "waiters")), 60, "a long wait")
        expect([waiter["token"] for waiter in users(m, "waiters")] == queue, "a program lost its place in the queue")
        m.on("w1", "holdfast -t 30 get releases", status=1)
        m.on("w1", "holdfast -t 30 lock release deploy --owner test")
        for _, run in runs:
            expect_exit(m, run)
        expect(m.on("w1", "holdfast -t 30 get releases") == f"{len(runs)}\n", "a write was lost or applied twice")
        expect(users(m, "holders") == [], "the lock was not released")


def test_programs_are_short() -> None:
    need_go()
    for language, (code, _) in samples().items():
        lines = code.expandtabs(4).splitlines()
        expect(len(lines) <= LINES_MAX and max(map(len, lines)) <= COLUMNS_MAX, "the %s program is too big", language)
        expect(f'"TTL", {SESSION_TTL_MS})' in code, "the %s program has another session TTL", language)
    code = samples()["go"][0]
    expect(subprocess.check_output(["gofmt"], input=code, text=True) == code, "gofmt changes the Go program")


def test_waiters_survive_the_leader() -> None:
    contend_through_a_failover("KILL", 0)


def test_a_wait_outlasts_the_session_ttl_slow() -> None:
    contend_through_a_failover("KILL", SESSION_TTL_MS + 2000)


def test_waiters_leave_a_frozen_leader_slow() -> None:
    contend_through_a_failover("STOP", SESSION_TTL_MS + 2000)


def test_long_work_keeps_the_lock_and_is_fenced_slow() -> None:
    with setup_cluster() as m:
        for language in WORK:
            start(m, language, language + "-long", has_work=True)
            wait_for(lambda: users(m, "holders"), 60, "the grant")
            leader = signal_leader(m, "KILL")
            wait_for(lambda: users(m, "holders")[0]["held"] > SESSION_TTL_MS + 2000, 60, "long work")
            Path(m.shared, language + "-long", "resume").touch()
            expect_exit(m, language + "-long")
            m.on(leader, "holdfast setup start")

            start(m, language, language + "-broken", has_work=True)
            wait_for(lambda: users(m, "holders"), 60, "the grant")
            m.on("w1", "holdfast lock break deploy")
            Path(m.shared, language + "-broken", "resume").touch()
            expect_exit(m, language + "-broken", "STALETOKEN")
        expect(m.on("w1", "holdfast get releases") == f"{len(WORK)}\n", "a write without the lock was applied")
