#!/usr/bin/python3
"""run_all.py [--full] [--only TEXT] [FILE...] - run the Lua client's tests in every runtime.

Live tests use a single node with a manual clock. Those that need "real_clock" use three ordinary nodes.
By default, Lua 5.4 runs every test that does not need "full". The other runtimes run the tests with the fake transport
and a sample of the live tests, or the given files. --full runs every test in every language with every transport.
It adds Lua 5.5, which micromamba installs in the build directory.
--only selects the runtimes whose name, such as luajit/bridge, contains the text.
HOLDFAST_BUILD is the build directory (default: build).
If CI is set, a skip fails unless skips.py expects it, and so does a test that no runtime runs.
The last line is the summary: N passed, N failed, N skipped."""
import argparse
import concurrent.futures
import glob
import os
import re
import subprocess
import sys
import threading
import time
from pathlib import Path

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "..", "harness"))
import lua_runtimes  # noqa: E402
import skips  # noqa: E402
from cluster import BUILD, TOP, Unavailable  # noqa: E402

JOBS = 4  # The runs on the real clock wait most of the time.
# The live files in which a runtime differs most from Lua 5.4 with the C module.
LIVE_SAMPLES = {
    "gopher-lua/bridge": "calls defaults event_loops failures integers locks named_locks outage queues results "
                         "transaction workflows workflow_safety workflow_rules",
    "luajit/native": "defaults event_loops failures globals integers loading requests transport",
    "lua5.1/native": "defaults failures integers limits loading transport",
    "lua5.3/native": "integers transport",
    "lua5.4/bridge": "integers sessions",
}
LOCALES = os.path.abspath(os.path.join(BUILD, "locales"))
output_lock = threading.Lock()


def show(text: str) -> None:
    with output_lock:
        print(text, flush=True)


def compile_locale() -> None:
    """Few machines have a locale with a decimal comma. If this fails, the feature "locale" is missing."""
    if not os.path.exists(LOCALES + "/de_DE/LC_NUMERIC"):
        os.makedirs(LOCALES, exist_ok=True)
        subprocess.run(["localedef", "-i", "de_DE", "-f", "ISO-8859-1", LOCALES + "/de_DE"], check=False)


def prepare_lua_5_5(runtimes: list[lua_runtimes.Runtime]) -> list[lua_runtimes.Runtime]:
    """Returns the runtimes that can run."""
    others = [runtime for runtime in runtimes if runtime.language != "lua5.5"]
    try:
        if others != runtimes:
            lua_runtimes.build_lua_5_5_module()
    except Unavailable as reason:
        print("skip lua5.5:", reason)
        return others
    return runtimes


def is_live(file: str) -> bool:
    return file.endswith("_live.lua")


def plan(runtime: lua_runtimes.Runtime, is_full: bool, files: list[str]) -> list[tuple[bool, list[str]]]:
    """Returns the runs of a runtime: whether each is on the real clock, and its files."""
    every_file = sorted(glob.glob(HERE + "/test_*.lua"))
    if not files and not is_full and runtime != lua_runtimes.REFERENCE:
        live = [f"{HERE}/test_{name}_live.lua" for name in LIVE_SAMPLES[runtime.name].split()]
        return [(False, [file for file in every_file if not is_live(file)] + live)]
    files = files or every_file
    timed = [file for file in files if "real_clock" in Path(file).read_text("utf-8", "replace")]
    return [(False, files), (True, timed)] if timed else [(False, files)]


def run(runtime: lua_runtimes.Runtime, is_full: bool, is_real_clock: bool, files: list[str]) -> skips.Results:
    """Prints each passed test at once. Other output is printed at the end, so that the runtimes' errors do not mix."""
    began = time.monotonic()
    command = [runtime.interpreter(), HERE + "/run.lua", "--build", BUILD, *["--real-clock"] * is_real_clock, *files]
    if any(map(is_live, files)):
        command[:0] = [sys.executable, TOP + "/tests/harness/with_cluster.py", *["--manual-clock"] * (not is_real_clock)]
    variables = dict(runtime.environment(nodes=""), LOCPATH=LOCALES, LC_ALL="C")  # with_cluster.py names the nodes.
    variables.pop("HOLDFAST_QUICK", None)
    variables["HOLDFAST_FULL"] = str(int(is_full))
    if not is_full and runtime != lua_runtimes.REFERENCE:
        variables["HOLDFAST_QUICK"] = "1"
    results, text, has_finished = skips.Results(runtime.name), "", False
    with subprocess.Popen(command, env=variables, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, errors="replace") as process:
        for line in process.stdout or ():
            if found := re.match(r"ok   (.*)", line):
                results.passed.append(found[1])
                show(f"ok   {runtime.name} {found[1]}")
            elif found := re.match(r"FAIL (.*)", line):
                results.failed.append(found[1])
                text += f"FAIL {runtime.name} {found[1]}\n"
            elif found := re.match(r"skip (.*) \(needs: (.*)\)", line):
                results.skipped.append((found[1], found[2].split()))
            elif re.match(r"\d+ passed, ", line):
                has_finished = True
            else:
                text += line
    if not has_finished or (process.returncode != 0 and not results.failed):
        results.failed.append("run.lua")
        text += f"FAIL {runtime.name}: exit status {process.returncode} after {len(results.passed)} passed tests\n"
    if results.skipped:
        text += skips.summary(results) + "\n"
    seconds = time.monotonic() - began
    title = runtime.name + " on the real clock" * is_real_clock
    show(f"{text}{title}: {len(results.passed)} passed, {len(results.failed)} failed, {seconds:.0f} s")
    return results


def main() -> int:
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("--full", action="store_true")
    parser.add_argument("--only", default="")
    parser.add_argument("files", nargs="*")
    given = parser.parse_args()
    runtimes = [r for r in (lua_runtimes.ALL if given.full else lua_runtimes.USUAL) if given.only in r.name]
    if not runtimes:
        parser.error(f"no runtime has '{given.only}' in its name")
    runtimes = prepare_lua_5_5(runtimes)
    compile_locale()
    with concurrent.futures.ThreadPoolExecutor(JOBS) as pool:
        started = [pool.submit(run, runtime, given.full, *each)
                   for runtime in runtimes for each in plan(runtime, given.full, given.files)]
    runs = [future.result() for future in started]
    hidden = skips.unexpected(runs) + ([] if given.only else skips.never_run(runs))
    is_ci = "CI" in os.environ
    for line in hidden:
        print("FAIL" if is_ci else "skip", line)
    failed = sum(len(r.failed) for r in runs) + (len(hidden) if is_ci else 0)
    print(f"{sum(len(r.passed) for r in runs)} passed, {failed} failed, {sum(len(r.skipped) for r in runs)} skipped")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
