"""`holdfast dev`: its instructions, its cleanup, kept directories and errors."""
import contextlib
import os
import re
import shlex
import shutil
import signal
import socket
import subprocess
import tempfile
import urllib.request
from collections.abc import Iterator
from pathlib import Path

from cluster import BUILD, HOLDFAST, PATIENCE, TOP, die_with_parent, expect, free_ports, wait_for
from process_tree import is_running, wait_ended
from stock import small_disk

WAIT_S = 120 * PATIENCE
USAGE, UNAVAILABLE, INPUT = 2, 3, 8


def dev(status: int, *words: str | int | Path, program: str | Path = HOLDFAST) -> str:
    done = subprocess.run([program, "dev", *map(str, words)], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, timeout=WAIT_S, check=False)
    expect(done.returncode == status, "%s exited with %d, not %d: %s", words, done.returncode, status, done.stdout)
    return done.stdout


def fails(status: int, error: str, *words: str | int | Path, program: str | Path = HOLDFAST) -> None:
    said = dev(status, *words, program=program)
    expect(error in said, "%s did not report %r: %s", words, error, said)


@contextlib.contextmanager
def foreground(temporary: Path, *words: str | Path,
               program: str | Path = HOLDFAST) -> Iterator[tuple[subprocess.Popen[str], str]]:
    """The variables would change a node that inherited them."""
    variables = dict(os.environ, TMPDIR=str(temporary), HOLDFAST_REQUIREPASS="secret", HOLDFAST_JOIN="nonsense")
    with subprocess.Popen([program, "dev", *words], env=variables, stdout=subprocess.PIPE, text=True,
                          preexec_fn=die_with_parent) as process:
        try:
            printed = ""
            for line in process.stdout or ():
                printed += line
                if "Ctrl-C" in line:
                    break
            expect("Ctrl-C" in printed, "the cluster did not start: %s", printed)
            yield process, printed
        finally:
            process.kill()


@contextlib.contextmanager
def scratch() -> Iterator[Path]:
    with tempfile.TemporaryDirectory() as directory:
        try:
            yield Path(directory)
        finally:
            for ports in Path(directory).glob("*/ports"):
                subprocess.run([HOLDFAST, "dev", "stop", "--dir", ports.parent], capture_output=True, check=False)


def follow(printed: str, command: str) -> str:
    """Runs the command in a new shell, after the printed exports."""
    script = "\n".join([*re.findall(r"export .*", printed), command])
    output = subprocess.check_output(["sh", "-ec", script], env={"PATH": "/usr/bin:/bin"}, text=True, timeout=WAIT_S)
    return output.strip()


def pids(directory: Path) -> list[int]:
    return [int(file.read_text() or 0) for file in sorted(directory.rglob("n?.pid"))]


def install(prefix: Path, *files: str) -> Path:
    (prefix / "bin").mkdir(parents=True)
    for file in files:
        shutil.copy(file, prefix / "bin")
    return prefix / "bin/holdfast"


def test_nothing_is_left_after_a_signal() -> None:
    for signum, words in ((signal.SIGINT, ("--size", "3")), (signal.SIGTERM, ()), (signal.SIGKILL, ("--size", "3"))):
        with scratch() as directory, foreground(directory, *words) as (process, printed):
            nodes = pids(directory)
            expect(len(nodes) == (3 if words else 1), "the nodes are %s", nodes)
            expect(follow(printed, "holdfast incr n") == "1", "the cluster is not empty")
            process.send_signal(signum)
            status = process.wait(WAIT_S)
            if signum == signal.SIGKILL:
                wait_ended(nodes)
                wait_for(lambda: not os.listdir(directory), 20, "the removal of the directory")
            else:
                expect(status == 0, "the status is %d", status)
                expect(not any(map(is_running, nodes)) and not os.listdir(directory), "something is left")


def test_the_instructions_work_for_a_moved_installation() -> None:
    with scratch() as directory:
        prefix = directory / "it's here"
        program = install(prefix, HOLDFAST, BUILD + "/holdfastd")
        for layout in ("share", "lib"):
            (prefix / layout / "lua").mkdir(parents=True)
            shutil.copytree(BUILD + "/lua", prefix / layout / "lua/5.4")
        (directory / "link").symlink_to(program)
        with foreground(directory, program=directory / "link") as (_, printed):
            expect(follow(printed, "command -v holdfast") == str(program), "%s", printed)
            lua = """lua5.4 -e 'require "state.core" print(require("state").increment("n"))'"""
            expect(follow(printed, lua) == "1", "%s", printed)
            expect(follow(printed, re.findall("redis-cli .*", printed)[0] + " GET n") == "1", "%s", printed)
            opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
            opener.addheaders = [("Accept", "text/html")]
            with opener.open(re.findall(r"http://127\.0\.0\.1:\S+", printed)[0], timeout=WAIT_S) as page:
                expect(b"Holdfast" in page.read(), "this is not the web UI")


def test_a_kept_cluster_restarts_its_nodes() -> None:
    with scratch() as directory:
        kept = directory / "kept"
        printed = dev(0, "--size", 3, "--dir", kept, "--background")
        follow(printed, "holdfast set k v")
        before = pids(kept)
        os.kill(before[0], signal.SIGKILL)
        expect(dev(0, "--dir", kept, "--background") == printed, "the addresses have changed")
        after = pids(kept)
        expect(after[0] != before[0] and after[1:] == before[1:], "%s became %s", before, after)
        fails(INPUT, "in use by running nodes", "--dir", kept)
        fails(INPUT, "made with --size 3, not 1", "--dir", kept, "--background", "--size", 1)
        fails(INPUT, "was made for port", "--dir", kept, "--background", "--port", 1)
        dev(0, "stop", "--dir", kept)
        wait_ended(after)
        expect("not running" in dev(0, "stop", "--dir", kept) and not pids(kept), "pid files are left")
        with foreground(directory, "--dir", kept) as (process, _):
            fails(INPUT, "in use by another 'holdfast dev'", "--dir", kept, "--background")
            victim = pids(kept)[1]
            os.kill(victim, signal.SIGKILL)
            wait_for(lambda: pids(kept)[1] not in (0, victim), 30, "the restart")
            expect(follow(printed, "holdfast --timeout 60s get k") == "v", "the data is lost")
            process.terminate()
            expect(process.wait(WAIT_S) == 0 and (kept / "n1").is_dir(), "the directory is not kept")


def test_a_node_runs_until_its_process_has_exited() -> None:
    """The script is a node that is slow to exit after it has released its data directory."""
    with scratch() as directory:
        kept, program = directory / "kept", install(directory / "slow", HOLDFAST)
        server = program.with_name("holdfastd")
        server.write_text(f"#!/bin/sh\ntrap 'kill $!; wait' TERM\n{shlex.quote(BUILD)}/holdfastd \"$@\" &\n"
                          "wait\nsleep 1\n")
        server.chmod(0o755)
        dev(0, "--dir", kept, "--background", program=program)
        [first] = pids(kept)
        os.kill(first, signal.SIGTERM)
        wait_for(lambda: "shutdown complete" in (kept / "n1.log").read_text(), 30, "the shutdown")
        dev(0, "--dir", kept, "--background", program=program)
        expect(not is_running(first), "a second node has started beside the first")
        [second] = pids(kept)
        dev(0, "stop", "--dir", kept)
        expect(not is_running(second), "'dev stop' has returned before the node has exited")


def test_a_stale_pid_file_does_not_stop_another_cluster() -> None:
    with scratch() as directory:
        for name in ("stopped", "running"):
            printed = dev(0, "--dir", directory / name, "--background")
        dev(0, "stop", "--dir", directory / "stopped")
        shutil.copy(directory / "running/n1.pid", directory / "stopped")
        expect("not running" in dev(0, "stop", "--dir", directory / "stopped"), "the other node was taken for its own")
        expect(follow(printed, "holdfast incr n") == "1", "the other cluster has stopped")


def test_only_the_owner_can_write_to_a_new_directory() -> None:
    with scratch() as directory:
        subprocess.check_output([HOLDFAST, "dev", "--dir", directory / "kept", "--background"], umask=0)
        dev(0, "stop", "--dir", directory / "kept")
        writable = [path for path in directory.rglob("*") if path.stat().st_mode & 0o022]
        expect(not writable, "others can write to %s", writable)


def test_fixed_ports_and_a_directory_without_a_ports_file() -> None:
    """deploy/run of version 0.4 made such a directory."""
    port = free_ports(203)[0]
    with scratch() as directory:
        words = ("--port", port, "--dir", directory / "run", "--background")
        with socket.create_server(("127.0.0.1", port + 102)):
            fails(UNAVAILABLE, f"port {port + 102} is in use", "--size", 3, *words)
            expect(not os.listdir(directory / "run"), "a node has started")
        printed = dev(0, "--size", 3, *words)
        expect(f":{port + 2}\n" in printed and f":{port + 200}/" in printed, "%s", printed)
        (directory / "run/ports").unlink()
        dev(0, "stop", "--dir", directory / "run")
        fails(INPUT, "give their first port with --port", "--dir", directory / "run", "--background")
        expect(dev(0, *words) == printed, "the cluster has changed")


def test_settings_from_the_environment_apply_on_request() -> None:
    with scratch() as directory:
        printed = subprocess.check_output([HOLDFAST, "dev", "--keep-env", "--dir", directory / "kept", "--background"],
                                          env=dict(os.environ, HOLDFAST_DISK_RESERVE_BYTES="7"), text=True)
        expect("disk_reserve_bytes:7\n" in follow(printed, "holdfast call INFO holdfast"), "the setting is ignored")


def test_a_nearly_full_disk_is_reported() -> None:
    for kib, is_full in ((2 << 10, True), (48 << 10, True), (1 << 20, False)):
        with scratch() as directory, small_disk(directory / "disk", kib) as disk:
            try:
                printed = dev(0, "--dir", disk, "--background")
                reply = follow(printed, re.findall("redis-cli .*", printed)[0] + " SET k v")
                expect(reply.startswith("MISCONF" if is_full else "OK"), "%d KiB: SET returned %s", kib, reply)
                expect(("nearly full" in printed) == is_full, "%d KiB: %s", kib, printed)
            finally:
                dev(0, "stop", "--dir", disk)


def test_errors() -> None:
    for error, *words in (("expected 1 or 3", "--size", "2"), ("use --size 3", "--nodes", "3"),
                          ("1 to 65333", "--port", "65400"), ("needs --dir", "--background"),
                          ("needs --dir", "stop"), ("unknown subcommand", "3")):
        fails(USAGE, error, *words)
    with scratch() as directory:
        fails(INPUT, "has no cluster", "stop", "--dir", directory)
        fails(INPUT, "Not a directory", "--dir", TOP + "/README.md")
        client = install(directory / "client", BUILD + "/client/holdfast")
        fails(INPUT, "install the package 'holdfast'", program=client)
        (directory / "broken").mkdir()
        (directory / "broken/n2").write_text("not a directory")
        said = dev(UNAVAILABLE, "--size", 3, "--dir", directory / "broken", "--background")
        expect(re.search(r"node 2 exited with status \d+; its log ends with:\n.*/n2", said, re.S), "%s", said)
        expect(not any(map(is_running, pids(directory))), "a node is left")
        (directory / "broken/ports").write_text("80\n")
        fails(INPUT, "was not written by", "--dir", directory / "broken")
