#!/usr/bin/python3
"""Runs the test suite of Redis against a follower of three nodes. Each unit of the suite gets a new cluster.

redis_suite_exclusions.txt lists what is left out, and why. The run fails if a test fails that is not listed, or if a
line of the list no longer applies.
"""
import argparse
import collections
import concurrent.futures
import os
import re
import select
import subprocess
import sys
from typing import IO, Iterator, NamedTuple, Optional

import redis_source
import servers

# Importing servers has put the cluster harness on the path.
from cluster import BUILD, PATIENCE, Failed, die_with_parent

HERE = os.path.dirname(os.path.abspath(__file__))
EXCLUSIONS = os.path.join(HERE, "redis_suite_exclusions.txt")
# Some tests make 100,000 requests one after another, which takes minutes on a busy machine.
SILENCE_MAX_S = 900 * PATIENCE


class Exclusion(NamedTuple):
    """A line of the list. `kind` is "unit", "tag", "skip" or "fails". In `unit` and `name`, * matches any text."""
    reason: str
    kind: str
    unit: str
    name: str

    def covers(self, unit: str, name: str = "") -> bool:
        return bool(re.search(as_regex(self.unit), unit) and re.search(as_regex(self.name), name))


class Result(NamedTuple):
    status: str
    name: str
    message: str


def as_regex(pattern: str) -> str:
    """Returns a regular expression that means the same in Python and in Tcl."""
    return "^" + ".*".join(re.sub(r"(\W)", r"\\\1", part) for part in pattern.split("*")) + "$"


def read_exclusions() -> list[Exclusion]:
    exclusions = []
    with open(EXCLUSIONS, encoding="utf-8") as file:
        for line in map(str.strip, file):
            if line.startswith("== "):
                reason = line[3:]
            elif line and not line.startswith("#"):
                kind, unit, name = (line.split(None, 2) + [""])[:3]
                if kind not in ("unit", "tag", "skip", "fails"):
                    sys.exit(f"{EXCLUSIONS}: unknown kind of line '{kind}'; expected unit, tag, skip or fails")
                exclusions.append(Exclusion(reason, kind, unit, name))
    return exclusions


def all_units(source: str) -> list[str]:
    with open(os.path.join(source, "tests", "test_helper.tcl"), encoding="utf-8") as file:
        return file.read().split("set ::all_tests {")[1].split("}")[0].split()


def results_of(output: IO[bytes]) -> Iterator[Result]:
    """Yields the results that redis_suite.tcl prints. If the script stops early or hangs, the last one is "aborted"."""
    last_test, other_lines = "", collections.deque[str](maxlen=12)
    while select.select([output], [], [], SILENCE_MAX_S)[0]:
        line = output.readline().decode(errors="replace")
        if not line:
            yield Result("aborted", f"after '{last_test}'", "".join(other_lines))
            return
        if not line.startswith("@\t"):
            other_lines.append(line)
            continue
        result = Result(*line.rstrip("\n").split("\t")[1:])
        if result.status == "finished":
            return
        if result.status == "started":
            last_test = result.name
        else:
            yield result
    yield Result("aborted", f"in '{last_test}'", f"no progress for {SILENCE_MAX_S:.0f} s")


def run_unit(source: str, unit: str, exclusions: list[Exclusion], server: Optional[str]) -> list[Result]:
    tags = " ".join(e.unit for e in exclusions if e.kind == "tag")
    skips = [as_regex(e.name) for e in exclusions if e.kind == "skip" and re.search(as_regex(e.unit), unit)]
    results: list[Result] = []
    try:
        with servers.reference(server) if server else servers.holdfast() as port:
            arguments = ["tclsh", os.path.join(HERE, "redis_suite.tcl"), str(port), unit, tags, *skips]
            with subprocess.Popen(arguments, cwd=source, bufsize=0, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                  preexec_fn=die_with_parent) as process:
                assert process.stdout is not None
                results += results_of(process.stdout)
                process.kill()
    except Failed as error:
        results.append(Result("aborted", "by the cluster", str(error)))
    return results


class Summary:
    def __init__(self, exclusions: list[Exclusion]) -> None:
        self.exclusions = exclusions
        self.passed = 0
        self.failed = 0
        self.used: collections.Counter[Exclusion] = collections.Counter()

    def fail(self, text: str) -> None:
        self.failed += 1
        print("FAIL", text, flush=True)

    def find(self, kind: str, unit: str, name: str) -> Optional[Exclusion]:
        return next((e for e in self.exclusions if e.kind == kind and e.covers(unit, name)), None)

    def add(self, unit: str, result: Result) -> None:
        listed = self.find("skip" if result.status == "skipped" else "fails", unit, result.name)
        if result.status == "tagged":
            self.used.update(e for e in self.exclusions if e.kind == "tag" and f"Tag: {e.unit} denied" in result.name)
        elif result.status == "passed" and listed is None:
            self.passed += 1
        elif result.status == "passed":
            self.fail(f"{unit}: {result.name}: the test passes, but is listed as failing")
        elif result.status == "aborted":
            self.fail(f"{unit}: stopped {result.name}: {result.message}")
        elif listed is None:
            self.fail(f"{unit}: {result.name}: {result.message}")
        else:
            self.used[listed] += 1

    def check_unused(self, units: list[str]) -> None:
        for e in self.exclusions:
            if e.kind in ("skip", "fails") and e.unit in units and not self.used[e]:
                self.fail(f"{e.unit}: no test matches the line '{e.kind} {e.unit} {e.name}'")

    def print_reasons(self) -> None:
        print("Left out of the units that ran (a group of tests with a tag counts as one):")
        for reason in dict.fromkeys(e.reason for e in self.used):
            print(f"{sum(n for e, n in self.used.items() if e.reason == reason):6}  {reason}")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("units", nargs="*", help="units such as unit/type/set (default: all that are not left out)")
    parser.add_argument("-j", dest="jobs", type=int, default=2, help="units to run at a time (default: 2)")
    parser.add_argument("--server", choices=("redis-server",),
                        help="test this server instead of Holdfast, to check the test; no test may fail")
    options = parser.parse_args()
    source = redis_source.fetch(os.path.join(os.path.abspath(BUILD), "redis-source"))
    exclusions = [e for e in read_exclusions() if not (options.server and e.kind == "fails")]
    summary = Summary(exclusions)
    units = options.units or [unit for unit in all_units(source) if summary.find("unit", unit, "") is None]
    with concurrent.futures.ProcessPoolExecutor(options.jobs, initializer=die_with_parent) as pool:
        runs = {pool.submit(run_unit, source, unit, exclusions, options.server): unit for unit in units}
        for run in concurrent.futures.as_completed(runs):
            passed_before = summary.passed
            for result in run.result():
                summary.add(runs[run], result)
            print(f"{runs[run]}: {summary.passed - passed_before} tests passed", flush=True)
    summary.check_unused(units)
    summary.print_reasons()
    print(f"{summary.passed} passed, {summary.failed} failed")
    return 0 if summary.passed and not summary.failed else 1


if __name__ == "__main__":
    sys.exit(main())
