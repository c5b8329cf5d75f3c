#!/usr/bin/python3
"""run_all.py [--full] [--only TEXT] [FILE...] - run the Lua client's tests in every runtime, each on three nodes of its own.

By default, every language runs with one transport, Lua 5.4 runs with both, and the tests that need "slow" run only in
Lua 5.4. --full runs every test in every language with every transport. --only selects the runtimes whose name, such as
luajit/bridge, contains the text. HOLDFAST_BUILD is the build directory (default: build).
The last line is the summary: N passed, N failed."""
import argparse
import concurrent.futures
import os
import re
import subprocess
import sys
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "..", "harness"))
import lua_runtimes  # noqa: E402
from cluster import BUILD, TOP  # noqa: E402

JOBS = len(lua_runtimes.USUAL)  # A run waits for leases and sessions about half of the time.


def run(runtime: lua_runtimes.Runtime, is_full: bool, files: list[str]) -> tuple[int, int, str]:
    """Returns the numbers of passed and failed tests, and the text to print."""
    began = time.monotonic()
    command = [sys.executable, TOP + "/tests/harness/with_cluster.py", runtime.interpreter(), HERE + "/run.lua", "--build", BUILD, *files]
    variables = runtime.environment(nodes="")  # with_cluster.py names the nodes.
    if not is_full and runtime.language != lua_runtimes.REFERENCE.language:
        variables["HOLDFAST_QUICK"] = "1"
    done = subprocess.run(command, env=variables, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          text=True, errors="replace", check=False)
    summary = re.search(r"^(\d+) passed, (\d+) failed\n", done.stdout, re.M)
    passed, failed = map(int, summary.groups()) if summary else (0, 0)
    text = done.stdout.replace(summary[0], "") if summary else done.stdout
    text = re.sub(r"^(ok   |FAIL )", rf"\1{runtime.name} ", text, flags=re.M)
    if failed == 0 and (done.returncode != 0 or passed == 0):
        failed = 1
        text += f"FAIL {runtime.name}: the run exited with status {done.returncode} after {passed} counted tests\n"
    return passed, failed, f"{text}{runtime.name}: {passed} passed, {failed} failed, {time.monotonic() - began:.0f} s"


def main() -> int:
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("--full", action="store_true")
    parser.add_argument("--only", default="")
    parser.add_argument("files", nargs="*")
    given = parser.parse_args()
    runtimes = [r for r in (lua_runtimes.ALL if given.full else lua_runtimes.USUAL) if given.only in r.name]
    if not runtimes:
        parser.error(f"no runtime has '{given.only}' in its name")
    passed = failed = 0
    with concurrent.futures.ThreadPoolExecutor(JOBS) as pool:
        for done in concurrent.futures.as_completed([pool.submit(run, r, given.full, given.files) for r in runtimes]):
            n_passed, n_failed, text = done.result()
            passed, failed = passed + n_passed, failed + n_failed
            print(text, flush=True)
    print(f"{passed} passed, {failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
