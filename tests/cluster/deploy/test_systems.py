"""The scripts and CMake name the reason why a system or a tool is not supported."""
import shutil
import subprocess
import tempfile
from pathlib import Path

from cluster import TOP, expect

TABLE = "docs/operating/installing.md#supported-systems"
TOOLS = "docs/operating/installing.md#build-tools"


def expect_rejected(words: list[str], reason: str, variables: dict[str, str] | None = None,
                    page: str = TABLE) -> None:
    done = subprocess.run(words, env=variables, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    said = " ".join(done.stderr.split())
    expect(done.returncode == 1 and reason in said and page in said, "%s did not report %r: %s", words, reason, done)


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


def write_script(path, body):
    path.write_text(f"#!/bin/sh\n{body}\n")
    path.chmod(0o755)


def test_scripts_name_every_old_or_missing_tool():
    """PATH has only fake tools, so a script that accepted them could install nothing."""
    gcc, clang = "cc (Debian 12.2.0-14)", "Debian clang version"
    cases = ((gcc, "12", "3.25.1", "v18.20.4", "'cc' is GCC 12, and 'cmake' is CMake 3.25.1",
              ", and 'node' is Node.js 18.20.4"),
             (gcc, "15.2.0", "4.10.0", "v26.0.0", "'cc' is GCC 15.2.0", ""),
             (clang, "21.1.8", "5.0.0", "v100.1.0", "'cc' is Clang 21.1.8", ""),
             (clang, "22.1.0", "4.3.9", "v26.1.0", "'cmake' is CMake 4.3.9", ""),
             (gcc, "16", None, None, "'cmake' is not installed", ", and 'node' is not installed"))
    for banner, cc, cmake, node, problems, more_for_tests in cases:
        with tempfile.TemporaryDirectory() as directory:
            for name in ("bash", "dirname", "grep", "sed", "sort", "uname"):
                Path(directory, name).symlink_to(shutil.which(name))
            scripts = {"cc": f'case $1 in --version) echo "{banner}" ;; *) echo {cc} ;; esac',
                       "cmake": cmake and f"echo cmake version {cmake}", "node": node and f"echo {node}",
                       "apt-get": "exit 1", "dpkg-query": "exit 1"}
            for name, body in scripts.items():
                if body:
                    write_script(Path(directory, name), body)
            expect_rejected([TOP + "/deploy/run"], f"but {problems}. ", {"PATH": directory}, TOOLS)
            expect_rejected([TOP + "/deploy/test"], f"but {problems}{more_for_tests}. ", {"PATH": directory}, TOOLS)


def test_cmake_names_an_old_compiler():
    with tempfile.TemporaryDirectory() as directory:
        old = Path(directory, "cc")
        write_script(old, 'exec cc -w -U__clang__ -U__GNUC__ -D__GNUC__=15 "$@"')
        expect_rejected(["cmake", "-S", TOP, "--preset", "release", "-B", directory, f"-DCMAKE_C_COMPILER={old}"],
                        f"needs GCC 16 or Clang 22, but {old} is GCC 15.", page=TOOLS)
