#!/usr/bin/python3
"""lua_client.py [--rounds N] [--calls N] [--read-lease] [--startup] - the time of one call of the Lua client, on three nodes.

The first table compares get and set with Debian's lua-redis, which is connected to the same leader. gopher-lua cannot
load lua-redis, so its row is compared with lua-redis in Lua 5.4. The second table compares a get of a client that holds
300 locks with a get of a client that holds none. All cases take turns in short rounds. A time is the median of the
rounds, and a ratio is the median of the ratios within each round. HOLDFAST_BUILD names another build.
`deploy/install bench` installs the packages.

--startup instead prints the CPU time of a whole process that makes one call, with this client and that of the last release."""
import argparse
import collections
import contextlib
import os
import random
import resource
import statistics
import subprocess
import time
from collections.abc import Iterator

import sides
from cluster import BUILD, IMPATIENT, Cluster, die_with_parent, expect
from lua_runtimes import GOPHER, REFERENCE, Runtime
from releases import LAST, release_build

RUNTIMES = (REFERENCE, Runtime("luajit", "native"), Runtime("lua5.4", "bridge"), Runtime("luajit", "bridge"), GOPHER)
CALLS = ("set", "get")
LOCK_CASES = ("plain", "leased", "on_lost")
LUA_REDIS = "/usr/share/lua/5.3/?.lua"  # One source for all versions, which Debian does not install for 5.4.

Case = tuple[Runtime, str, str]  # The runtime, a case of lua_client.lua, and the call.
Times = dict[Case, list[float]]


@contextlib.contextmanager
def worker(runtime: Runtime, nodes: str) -> Iterator[subprocess.Popen[str]]:
    variables = dict(runtime.environment(nodes), HOLDFAST_NAMESPACE=runtime.name)
    if runtime.language == "lua5.4":
        variables["LUA_PATH"] += LUA_REDIS
    with subprocess.Popen([runtime.interpreter(), os.path.join(sides.HERE, "lua_client.lua"), runtime.transport], env=variables,
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, preexec_fn=die_with_parent) as process:
        yield process


def microseconds_per_call(process: subprocess.Popen[str], case: str, call: str, count: int) -> float:
    assert process.stdin and process.stdout
    began = time.perf_counter()
    print(case, call, count, file=process.stdin, flush=True)
    expect(process.stdout.readline() == "done\n", "%s of the case %s failed", call, case)
    return (time.perf_counter() - began) / count * 1e6


def baseline(runtime: Runtime) -> Runtime:
    """The process in which lua-redis runs for a row."""
    return Runtime("luajit", "native") if runtime.language == "luajit" else REFERENCE


def measure(nodes: str, rounds: int, count: int) -> Times:
    cases = [(r, "none", call) for r in RUNTIMES for call in CALLS]
    cases += [(r, "redis", call) for r in RUNTIMES if r == baseline(r) for call in CALLS]
    cases += [(r, kind, "get") for r in RUNTIMES for kind in LOCK_CASES]
    times: Times = collections.defaultdict(list)
    with contextlib.ExitStack() as stack:
        workers = {r: stack.enter_context(worker(r, nodes)) for r in RUNTIMES}
        for runtime, case, call in cases:  # Connects, acquires the locks, writes the key and warms up.
            microseconds_per_call(workers[runtime], case, call, count)
        order = random.Random(1)
        for _ in range(rounds):
            for runtime, case, call in order.sample(cases, len(cases)):
                times[runtime, case, call].append(microseconds_per_call(workers[runtime], case, call, count))
    return times


def cells(times: list[float], base: list[float]) -> str:
    return f"{statistics.median(times):.0f} us | {statistics.median(t / b for t, b in zip(times, base)):.2f}"


def report(times: Times) -> None:
    print("| Runtime | Transport | Call | lua-redis | Holdfast | Ratio |\n" + "| --- " * 6 + "|")
    for r in RUNTIMES:
        for call in reversed(CALLS):
            base = times[baseline(r), "redis", call]
            print(f"| {r.language} | {r.transport} | `{call}` | {statistics.median(base):.0f} us | {cells(times[r, 'none', call], base)} |")
    print("\n| Runtime | Transport | No lock | 300 locks | Ratio | With leases | Ratio | With `on_lost` | Ratio |\n" + "| --- " * 9 + "|")
    for r in RUNTIMES:
        base = times[r, "none", "get"]
        held = " | ".join(cells(times[r, kind, "get"], base) for kind in LOCK_CASES)
        print(f"| {r.language} | {r.transport} | {statistics.median(base):.0f} us | {held} |")


def cpu_ms(runtime: Runtime, nodes: str, build: str, program: str) -> float:
    """The user and system time of a process."""
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    subprocess.run([runtime.interpreter(), "-e", program], env=runtime.environment(nodes, build), check=True)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return (after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime) * 1000


def report_startup(nodes: str, rounds: int) -> None:
    one_call = 'assert(require("state").increment("n"))'
    cases = [(BUILD, "return"), (BUILD, 'require "state.core"'), (release_build(LAST), one_call), (BUILD, one_call)]
    print(f"| Runtime | Empty program | C module only | One call, {LAST} | One call |\n" + "| --- " * 5 + "|")
    for language in ("lua5.4", "lua5.3", "lua5.1", "luajit"):
        times = [[cpu_ms(Runtime(language, "native"), nodes, *case) for case in cases] for _ in range(rounds)]
        print(f"| {language} | " + " | ".join(f"{statistics.median(column):.1f} ms" for column in zip(*times)) + " |")


def main() -> None:
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("--rounds", type=sides.count, default=51)
    parser.add_argument("--calls", type=sides.count, default=100)
    parser.add_argument("--read-lease", action="store_true", help="reads are faster, so the client's share is larger")
    parser.add_argument("--startup", action="store_true")
    given = parser.parse_args()
    with Cluster(**IMPATIENT, read_lease="yes" if given.read_lease else None) as c:
        nodes = ",".join(node.address() for node in [c.wait_leader(), *c.followers()])
        if given.startup:
            report_startup(nodes, given.rounds)
        else:
            report(measure(nodes, given.rounds, given.calls))


if __name__ == "__main__":
    main()
