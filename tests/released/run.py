#!/usr/bin/python3
"""run.py [-j N] [--no-retry] VERSION [NAME...] - run a release's own tests against the new build.

The release's own harness runs these suites. A NAME selects the cluster tests and files whose name contains it.

    cluster/FILE.TEST       its cluster tests, with the new server, CLI and clients
    lua/FILE: TEST          its Lua tests in Lua 5.4, with the same
    transcript/TOPIC/FILE   its transcripts, with the new server on virtual time
    old-cluster/FILE.TEST   its main tests of the CLI and of Python, with its own clients and the new server
    old-lua/FILE: TEST      its Lua tests that need a cluster, with the same

VERSION.txt lists the exceptions; see exceptions.py. A test that fails runs once more, alone. If it passes then, it is
reported as flaky, and counts as passed. An exception that is no longer needed is a failure.

HOLDFAST_BUILD is the new build (default: build). HOLDFAST_RELEASED has the output of build_releases.sh (default:
released/ in the build). The last line is the summary: N passed, N failed, N skipped."""
import argparse
import os
import re
import shutil
import subprocess
import sys
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

from exceptions import Exceptions

HERE = Path(__file__).resolve().parent
TOP = HERE.parents[1]
BUILD = Path(os.environ.get("HOLDFAST_BUILD", TOP / "build")).resolve()
RELEASES = Path(os.environ.get("HOLDFAST_RELEASED", BUILD / "released")).resolve()

# What was written against the release, or what its users have copied. The rest of the source is the product.
PROGRAMS = ("tests", "docs", "README.md", "lua/examples", "node/commands/docs", "node/server/commands/docs",
            "deploy/containers", "deploy/monitoring", "deploy/haproxy.cfg")
PRODUCT = ("lua", "deploy", "node", "raft", "store", "CMakeLists.txt", "LICENSE")
CLIENT_SOURCES = ("lua", "deploy/python")
BUILT = ("holdfastd", "holdfast", "client", "lua", "buggy_holdfastd", "buggy_holdfast", "tests/faultdisk",
         "tests/transcript")
BUILT_CLIENTS = ("holdfast", "lua")


@dataclass
class Result:
    status: str  # ok, FAIL or skip
    name: str
    unit: str  # The least that can run alone: a cluster test, a Lua file or a file of transcripts.
    output: str


def copy(origin: Path, target: Path, names: tuple[str, ...]) -> None:
    """Replaces those of the files and directories that the origin has."""
    for name in names:
        if (origin / name).is_dir():
            shutil.rmtree(target / name, ignore_errors=True)
            shutil.copytree(origin / name, target / name, symlinks=True)
        elif (origin / name).exists():
            (target / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(origin / name, target / name)


class Tree:
    """A source tree and a build directory, in which the release's harness finds the new product."""

    def __init__(self, version: str, has_old_clients: bool) -> None:
        self.prefix = "old-" if has_old_clients else ""
        directory = BUILD / "released-tests" / (self.prefix + version)
        self.source, self.build = directory / "source", directory / "build"
        copy(TOP, self.source, PRODUCT)
        copy(RELEASES / version / "source", self.source, PROGRAMS + (CLIENT_SOURCES if has_old_clients else ()))
        copy(BUILD, self.build, BUILT)
        copy(RELEASES / version, self.build, BUILT_CLIENTS if has_old_clients else ())

    def start(self, script: str, *arguments: str) -> subprocess.Popen[str]:
        modules = os.environ.get("HOLDFAST_NODE_MODULES", str(RELEASES / "0.5" / "npm" / "node_modules"))
        variables = dict(os.environ, HOLDFAST_BUILD=str(self.build), HOLDFAST_RELEASED=str(RELEASES),
                         HOLDFAST_NODE_MODULES=modules, HOLDFAST_MANUAL_NODE_MODULES=modules, HOLDFAST_OFFLINE="1")
        return subprocess.Popen([sys.executable, self.source / "tests" / script, *arguments], cwd=self.source,
                                env=variables, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                stderr=subprocess.STDOUT, text=True, errors="replace")


class ClusterSuite:
    def __init__(self, tree: Tree, pattern: str) -> None:
        self.tree, self.prefix = tree, tree.prefix + "cluster/"
        with tree.start("cluster/run.py", "-l", ".") as process:
            listing = process.communicate()[0]
        if process.returncode != 0:
            raise SystemExit(f"FAIL the release's runner cannot list its tests:\n{listing}")
        self.units = [self.prefix + name for name in listing.split() if re.match(pattern, name)]

    def run(self, units: list[str], jobs: int) -> Iterator[Result]:
        """The runner prints a test's output, then its result, and then any traceback."""
        missing, output, failure = set(units), "", None
        names = [unit.removeprefix(self.prefix) + "$" for unit in units]
        with self.tree.start("cluster/run.py", "-j", str(jobs), *names) as process:
            for line in process.stdout or ():
                found = re.match(r"(ok|FAIL|skip) +(\S+) +[\d.]+ s", line)
                if failure and (found or line.startswith("    --- ")):
                    yield failure
                    failure = None
                if failure:
                    failure.output += line
                elif not found:
                    output += line
                elif (name := self.prefix + found[2]) in missing:
                    missing.remove(name)
                    result, output = Result(found[1], name, name, output + line), ""
                    if result.status == "FAIL":
                        failure = result
                    else:
                        yield result
        yield from [failure] if failure else []
        yield from (Result("FAIL", name, name, f"The runner reported no result.\n{output}") for name in sorted(missing))


class LuaSuite:
    def __init__(self, tree: Tree, pattern: str) -> None:
        self.tree, self.prefix = tree, tree.prefix + "lua/"
        self.units = [self.prefix + path.stem for path in sorted((tree.source / "tests" / "lua").glob(pattern))]

    def run_file(self, unit: str) -> list[Result]:
        path = self.tree.source / "tests" / "lua" / (unit.removeprefix(self.prefix) + ".lua")
        with self.tree.start("lua/run_all.py", "--only", "lua5.4/native", str(path)) as process:
            output = process.communicate()[0]
        results = [Result(status, self.prefix + name, unit, message) for status, name, message
                   in re.findall(r"(?m)^(ok|FAIL) +lua5\.4/native (.*)\n((?:     .*\n)*)", output)]
        has_failure = any(result.status == "FAIL" for result in results)
        has_crashed = re.search(r"(?m)^(FAIL lua5\.4/native:|with_cluster\.py:)", output)
        if has_crashed or not results or (process.returncode != 0 and not has_failure):
            results.append(Result("FAIL", unit, unit, output))
        return results

    def run(self, units: list[str], jobs: int) -> Iterator[Result]:
        with ThreadPoolExecutor(jobs) as pool:
            for results in pool.map(self.run_file, units):
                yield from results


class TranscriptSuite:
    def __init__(self, tree: Tree) -> None:
        self.program, directory = tree.build / "tests" / "transcript", tree.source / "tests" / "transcripts"
        self.paths = {f"transcript/{path.parent.name}/{path.stem}": path for path in sorted(directory.glob("*/*.txt"))}
        self.units = list(self.paths)

    def run_file(self, unit: str) -> Result:
        done = subprocess.run([self.program, self.paths[unit]], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, errors="replace", check=False)
        return Result("FAIL" if done.returncode else "ok", unit, unit, done.stdout)

    def run(self, units: list[str], jobs: int) -> Iterator[Result]:
        with ThreadPoolExecutor(jobs) as pool:
            yield from pool.map(self.run_file, units)


Suite = ClusterSuite | LuaSuite | TranscriptSuite


class Report:
    def __init__(self, exceptions: Exceptions) -> None:
        self.exceptions = exceptions
        self.counts: Counter[str] = Counter()

    def add(self, status: str, text: str, output: str = "") -> None:
        self.counts[status] += 1
        print(f"{status:4} {text}", *("      " + line for line in output.splitlines()), sep="\n", flush=True)

    def settle(self, result: Result) -> bool:
        """Reports a result, unless it is an unexpected failure. Returns whether it did."""
        rule = self.exceptions.find("fail", result.name)
        if self.exceptions.find("skip", result.name):
            self.counts["excepted"] += 1
        elif result.status == "skip":
            self.add("skip", f"{result.name}: {result.output.splitlines()[-1].partition(' s  ')[2]}")
        elif result.status == "ok" and rule:
            self.add("FAIL", f"{result.name} passes, so remove its exception at {rule.where}")
        elif result.status == "ok":
            self.add("ok", result.name)
        elif rule and rule.fields[1] in result.output:
            self.add("excepted", result.name)
        else:
            return False
        return True

    def run(self, suite: Suite, units: list[str], jobs: int, may_retry: bool) -> None:
        wanted = [unit for unit in units if not self.exceptions.find("skip", unit)]
        self.counts["excepted"] += len(units) - len(wanted)
        failures: dict[str, list[Result]] = {}
        for result in suite.run(wanted, jobs) if wanted else ():
            if self.settle(result):
                continue
            if may_retry:
                failures.setdefault(result.unit, []).append(result)
            else:
                self.add("FAIL", result.name, result.output)
        for unit, firsts in failures.items():
            self.retry(suite, unit, firsts)

    def retry(self, suite: Suite, unit: str, firsts: list[Result]) -> None:
        seconds = list(suite.run([unit], 1))
        for first in firsts:
            # A Lua file that has crashed as a whole must now pass as a whole.
            again = [result for result in seconds if first.name in (result.name, unit)]
            failed = [result for result in again if not self.settle(result)]
            for result in failed if again else [first]:
                self.add("FAIL", result.name, result.output)
            if again and not failed:
                self.add("flaky", f"{first.name} failed at first, but not when it ran alone", first.output)


def main() -> int:
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("-j", dest="jobs", type=int, default=1)
    parser.add_argument("--no-retry", action="store_true")
    parser.add_argument("version", choices=sorted(path.stem for path in HERE.glob("*.txt")))
    parser.add_argument("names", nargs="*")
    given = parser.parse_args()
    for path in (RELEASES / given.version / "holdfast", *(BUILD / name for name in BUILT)):
        if not path.exists():
            raise SystemExit(f"FAIL {path} is missing: build with tests, and run tests/harness/build_releases.sh")
    exceptions = Exceptions(HERE / f"{given.version}.txt")
    new, old = Tree(given.version, has_old_clients=False), Tree(given.version, has_old_clients=True)
    exceptions.apply_edits(new.source / "tests")
    suites: tuple[Suite, ...] = (TranscriptSuite(new), LuaSuite(new, "test_*.lua"), ClusterSuite(new, ""),
                                 LuaSuite(old, "test_*_live.lua"), ClusterSuite(old, "ctl|python_"))
    report = Report(exceptions)
    for suite in suites:
        units = [unit for unit in suite.units if not given.names or any(part in unit for part in given.names)]
        report.run(suite, units, given.jobs, not given.no_retry)
    for rule in exceptions.rules:
        if not rule.is_used and (rule.kind == "edit" or not given.names):
            report.add("FAIL", f"{rule.where}: the exception matches nothing: {rule.kind} {rule.fields[0]}")
    counts = report.counts
    print(f"{counts['excepted']} tests or files are exceptions, and {counts['flaky']} tests were flaky")
    print(f"{counts['ok']} passed, {counts['FAIL']} failed, {counts['skip']} skipped")
    return 0 if counts["ok"] and not counts["FAIL"] else 1


if __name__ == "__main__":
    sys.exit(main())
