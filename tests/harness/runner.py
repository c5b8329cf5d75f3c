"""run.py [-l] [-j N] [-d DIR] [--cost low|high] [NAME...] - run the functions test_* of test_*.py under tests/cluster or DIR, N at a time (1).

NAME is a part of file.function; without any, all are run except those whose names end in _slow. A final $ in NAME
matches the end. A NAME with a slash, such as raft/, selects the tests of that directory, except the slow ones.
--cost low keeps only the tests that share a node, and those of failover and everyday_tasks; --cost high keeps the others.
-l lists them. Most of their time they wait, so N may be what the machine has of processors.
A result shows the elapsed time, and the CPU time of the test and of the child processes that it has waited for.
The environment: HOLDFAST_BUILD is the build folder (build), HOLDFAST_PATIENCE stretches waits on
slow machines, HOLDFAST_KEEP keeps a failed test's files. The last line is the summary: N passed, N failed, N skipped.
If CI is set, a skipped test fails unless expected_skips.txt lists it."""
import argparse
import collections
import concurrent.futures
import contextlib
import fnmatch
import functools
import glob
import importlib
import inspect
import io
import os
import sys
import time
import traceback
from collections.abc import Callable

import cluster
from shared_node import NodeKeeper

TESTS = os.path.join(cluster.TOP, "tests", "cluster")
EXPECTED_SKIPS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "expected_skips.txt")
# A node fills its spare log segments at startup. At the default size, that takes more CPU time than most tests do.
SEGMENT_BYTES = "8m"
ESSENTIAL = ("failover.", "everyday_tasks.")  # These count as cheap, although they start their own nodes.
LABELS = {"passed": "ok", "failed": "FAIL", "skipped": "skip"}


def is_chosen(name: str, path: str, parts: list[str]) -> bool:
    directories = tuple("/" + os.path.normpath(part).lstrip("/") for part in parts if "/" in part)
    is_in_scope = not parts or os.path.dirname(path).endswith(directories)
    return is_in_scope and not name.endswith("_slow") or any(part in name + "$" for part in parts)


def collect(directory, names):
    tests = []
    for path in sorted(glob.glob(os.path.join(directory, "**", "test_*.py"), recursive=True), key=os.path.basename):
        if os.path.dirname(path) not in sys.path:
            sys.path.append(os.path.dirname(path))
        module = importlib.import_module(os.path.basename(path)[:-3])
        if module.__file__ != path:
            sys.exit("run.py: %s and %s have the same name: rename one" % (module.__file__, path))
        for name, function in vars(module).items():
            full = "%s.%s" % (module.__name__[5:], name[5:])
            if name.startswith("test_") and callable(function) and is_chosen(full, path, names):
                tests.append((full, function))
    return tests


def may_skip(name: str, reason: str) -> bool:
    if "CI" not in os.environ:
        return True
    with open(EXPECTED_SKIPS, encoding="utf-8") as f:
        rules = [line.strip().split(None, 1) for line in f if line.strip() and not line.startswith("#")]
    return any(fnmatch.fnmatchcase(name, pattern) and part in reason for pattern, part in rules)


def run(name, function, other_cpu_seconds=lambda: 0):
    """Returns "passed", "failed" or "skipped", and the output. A test may return a line to print with its result."""
    def clocks():
        return time.monotonic(), sum(os.times()[:4]) + other_cpu_seconds()

    before = clocks()
    with contextlib.redirect_stdout(io.StringIO()) as said:
        result, note = judge(name, function)
    wall_s, cpu_s = (now - then for now, then in zip(clocks(), before))
    return result, "%s%-4s %-44s %6.1f s %6.2f s CPU  %s\n" % (said.getvalue(), LABELS[result], name, wall_s, cpu_s, note)


def judge(name, function):
    try:
        return "passed", function() or ""
    except cluster.Unavailable as e:
        if may_skip(name, str(e)):
            return "skipped", e
        return "failed", "skipped, and expected_skips.txt does not list it: %s" % e
    except cluster.Failed as e:
        last = [f for f in traceback.extract_tb(e.__traceback__) if os.path.basename(f.filename).startswith("test_")][-1:]
        where = "%s:%d: " % (os.path.basename(last[0].filename), last[0].lineno) if last else ""
        return "failed", "%s%s" % (where, e)
    except (Exception, SystemExit):
        return "failed", "\n" + traceback.format_exc()


def shares_node(function):
    return "node" in inspect.signature(function).parameters


def cost_of(name: str, function: Callable[..., object]) -> str:
    return "low" if shares_node(function) or name.startswith(ESSENTIAL) else "high"


def group(tests):
    """The tests of a file that share its node form one group, and any other test its own. Large groups come first."""
    groups = collections.defaultdict(list)
    for name, function in tests:
        groups[function.__module__ if shares_node(function) else name].append((name, function))
    return sorted(groups.values(), key=len, reverse=True)


def run_group(tests):
    cluster.release_ports()
    first = tests[0][1]
    if not shares_node(first):
        return [run(*tests[0])]
    with contextlib.closing(NodeKeeper(getattr(sys.modules[first.__module__], "NODE_SETTINGS", {}))) as keeper:
        return [run(name, functools.partial(keeper.run, function), keeper.cpu_seconds) for name, function in tests]


def main():
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("-l", dest="list", action="store_true")
    parser.add_argument("-j", dest="jobs", type=int, default=1)
    parser.add_argument("-d", dest="directory", default=TESTS)
    parser.add_argument("--cost", choices=("low", "high"))
    parser.add_argument("names", nargs="*")
    given = parser.parse_args()
    cluster.Cluster.base_settings = dict(cluster.PATIENT, segment_bytes=SEGMENT_BYTES, disk_reserve_bytes=SEGMENT_BYTES)
    tests = collect(os.path.abspath(given.directory), given.names)
    for part in given.names:
        if "/" not in part and not any(part in name + "$" for name, _ in tests):
            sys.exit("run.py: no test has '%s' in its name" % part)
    tests = [test for test in tests if given.cost in (None, cost_of(*test))]
    if given.list:
        print("\n".join(name for name, _ in tests))
        return 0
    if not os.access(cluster.HOLDFASTD, os.X_OK):
        sys.exit("run.py: %s is not there: build it, or say where with HOLDFAST_BUILD" % cluster.HOLDFASTD)
    print("seed %d (HOLDFAST_SEED)" % cluster.SEED, flush=True)
    results = collections.Counter()
    with concurrent.futures.ProcessPoolExecutor(given.jobs, initializer=cluster.die_with_parent) as pool:
        for done in concurrent.futures.as_completed([pool.submit(run_group, some) for some in group(tests)]):
            for result, said in done.result():
                results[result] += 1
                print(said, end="", flush=True)
    print("%d passed, %d failed, %d skipped" % (results["passed"], results["failed"], results["skipped"]))
    return 0 if results and not results["failed"] else 1
