"""The scripts and CMake name the reason why a system is not supported."""
import shutil
import subprocess
import tempfile
from pathlib import Path

from cluster import TOP, expect

TABLE = "docs/operating/installing.md#supported-systems"


def expect_rejected(words: list[str], reason: str, variables: dict[str, str] | None = None) -> None:
    done = subprocess.run(words, env=variables, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    said = " ".join(done.stderr.split())
    expect(done.returncode == 1 and reason in said and TABLE in said, "%s did not report %r: %s", words, reason, done)


def test_scripts() -> None:
    """PATH has a fake uname, and no program that could install or build anything."""
    cases = (("Darwin", "arm64", "this system is macOS", ("run", "run stop", "install build", "test")),
             ("FreeBSD", "amd64", "this system is FreeBSD", ("run", "install build", "test")),
             ("Linux", "riscv64", "this one is riscv64", ("run", "test")),
             ("Linux", "aarch64", "has no apt-get", ("run", "install build")))
    with tempfile.TemporaryDirectory() as directory:
        for name in ("bash", "dirname", "grep", "sed"):
            Path(directory, name).symlink_to(str(shutil.which(name)))
        uname = Path(directory, "uname")
        for system, cpu, reason, commands in cases:
            uname.write_text(f'#!/bin/sh\ncase $1 in -m) echo {cpu} ;; *) echo {system} ;; esac\n')
            uname.chmod(0o755)
            for script, *words in map(str.split, commands):
                expect_rejected([f"{TOP}/deploy/{script}", *words], reason, {"PATH": directory})


def test_cmake() -> None:
    for system, cpu, name in (("Darwin", "arm64", "macOS"), ("FreeBSD", "amd64", "FreeBSD")):
        with tempfile.TemporaryDirectory() as directory:
            expect_rejected(["cmake", "-S", TOP, "-B", directory, f"-DCMAKE_SYSTEM_NAME={system}",
                             f"-DCMAKE_SYSTEM_PROCESSOR={cpu}"], "this system is " + name)
