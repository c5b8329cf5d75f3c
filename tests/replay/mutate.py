#!/usr/bin/python3
"""Checks that the recorded logs guard the old branches of the replay code.

A level test is a comparison with a feature level. The program check_forced is check_recording with copies of the replay
code, in which any level test can be forced to its newest branch. A recording catches a mutation if it then fails."""
import argparse
import os
import re
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterable
from pathlib import Path
from typing import NamedTuple

TOP = Path(__file__).resolve().parents[2]
REPLAY_CODE = ("store", "node/server/commands", "node/server/dispatch")
UNGUARDED = TOP / "tests/replay/unguarded.txt"
WORK = dict(re.findall(r"^logs/(\S+) +(\d+)$", (TOP / "tests/replay/work.txt").read_text(encoding="utf-8"), re.M))
TIMEOUT_S = 600

LEVEL = r"LEVEL_(?!NEWEST|SERVED|FIRST)[A-Z]+\b"
OPERAND = r"(?:\w|->|\.|\(\w+\)|\[[^][]*\])+"
LEVEL_TEST = re.compile(rf"(?P<operand>{OPERAND})(?= (?:<|>=) (?P<threshold>{LEVEL}))"
                        rf"|encoding_has_level\((?P<encoding>&?e), (?P<needed>{LEVEL})\)"
                        r"|script_is_frozen\(\s*L\)")


class LevelTest(NamedTuple):
    number: int
    path: Path
    line: int

    def __str__(self) -> str:
        return f"{self.path}:{self.line}"


def forcible(found: re.Match[str], number: int) -> str:
    if found["operand"]:
        return f"forced_level({number}, {found['operand']}, {found['threshold']})"
    if found["encoding"]:
        needed = found["needed"]
        return f"(forced_level({number}, ({found['encoding']})->level, {needed}) >= {needed} || {found[0]})"
    return f"(forced_level({number}, script_of(L)->level, LEVEL_FOURTH) < LEVEL_FOURTH)"


def instrument() -> tuple[dict[Path, str], list[LevelTest]]:
    """Returns the text of each copy, and the level tests."""
    copies: dict[Path, str] = {}
    tests: list[LevelTest] = []
    for source in sorted(file for directory in REPLAY_CODE for file in (TOP / directory).rglob("*.[ch]")):
        path = source.relative_to(TOP)

        def replace(found: re.Match[str]) -> str:
            tests.append(LevelTest(len(tests) + 1, path, found.string.count("\n", 0, found.start()) + 1))
            return forcible(found, len(tests))

        copies[path] = LEVEL_TEST.sub(replace, source.read_text(encoding="utf-8"))
    return copies, tests


def write_copies(directory: Path) -> None:
    """An unchanged copy keeps its time, so that it is not compiled again."""
    for path, text in instrument()[0].items():
        copy = directory / path
        if not copy.exists() or copy.read_text(encoding="utf-8") != text:
            copy.parent.mkdir(parents=True, exist_ok=True)
            copy.write_text(text, encoding="utf-8")


class Recordings:
    """The unpacked recordings of a build directory."""

    def __init__(self, build: Path) -> None:
        self.program = build / "tests/replay/check_forced"
        self.reached: dict[Path, set[int]] = {}
        self.seconds: dict[Path, float] = {}
        for archive in sorted((TOP / "tests/replay/logs").glob("*/*.tar.xz")):
            recording = build / "tests/replay/logs" / archive.parent.name / archive.name.removesuffix(".tar.xz")
            began = time.monotonic()
            done = self.replay(recording, [])
            self.seconds[recording] = time.monotonic() - began
            if done.returncode != 0:
                sys.exit(f"{recording} fails without a mutation: {done.stderr}")
            self.reached[recording] = set(map(int, re.findall(r"^reached (\d+)", done.stdout, re.M)))

    def replay(self, recording: Path, forced: Iterable[int]) -> subprocess.CompletedProcess[str]:
        with tempfile.TemporaryDirectory() as scratch:  # A replay that crashes does not remove its state.
            environment = dict(os.environ, TMPDIR=scratch, HOLDFAST_FORCED=" ".join(map(str, forced)))
            work = WORK[f"{recording.parent.name}/{recording.name}"]
            return subprocess.run([self.program, recording, work], env=environment, cwd=scratch, capture_output=True,
                                  text=True, timeout=TIMEOUT_S, check=False)

    def reaching(self, tests: list[LevelTest]) -> list[Path]:
        """The fastest recording comes first."""
        paths = [path for path, numbers in self.reached.items() if any(test.number in numbers for test in tests)]
        return sorted(paths, key=self.seconds.__getitem__)

    def catch(self, tests: list[LevelTest]) -> bool:
        forced = [test.number for test in tests]
        return any(self.replay(recording, forced).returncode != 0 for recording in self.reaching(tests))


def check_files(recordings: Recordings, tests: list[LevelTest]) -> None:
    unguarded = re.findall(r"^[^#\s]+", UNGUARDED.read_text(encoding="utf-8"), re.M)
    files: dict[str, list[LevelTest]] = {}
    for test in tests:
        files.setdefault(str(test.path), []).append(test)
    guarded = [path for path in files if path not in unguarded]
    missed = [path for path in guarded if not recordings.catch(files[path])]
    if missed:
        sys.exit(f"no recording needs the level tests of {', '.join(missed)}; record a case, or see {UNGUARDED}")
    print(f"the recordings need the level tests of {len(guarded)} files; {len(files) - len(guarded)} files are excused")


def report_each(recordings: Recordings, tests: list[LevelTest]) -> None:
    missed = [test for test in tests if not recordings.catch([test])]
    for test in missed:
        print(test, "changes no state" if recordings.reaching([test]) else "is not reached")
    n_reached = sum(bool(recordings.reaching([test])) for test in tests)
    print(f"of {len(tests)} level tests, the recordings reach {n_reached} and catch {len(tests) - len(missed)}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("action", choices=("copy", "check", "each"), help=(
        "copy: write the copies of the replay code; check: force the tests of each file together, and fail unless that "
        "is caught; each: force each test alone, and list those that are not caught"))
    parser.add_argument("directory", type=Path, help="for the copies, or else the build directory")
    parser.add_argument("prefix", nargs="?", default="", help="only the files whose path begins with this")
    options = parser.parse_args()
    if options.action == "copy":
        write_copies(options.directory)
        return

    tests = [test for test in instrument()[1] if str(test.path).startswith(options.prefix)]
    action = check_files if options.action == "check" else report_each
    action(Recordings(options.directory.resolve()), tests)


if __name__ == "__main__":
    main()
