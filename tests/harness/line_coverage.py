#!/usr/bin/python3
"""line_coverage.py BUILD_DIR - print how many lines of each C file of the product a coverage build has executed.

A line counts once, however many programs contain it. The last line of the output is the total."""
import collections
import glob
import json
import os
import subprocess
import sys

TOP = os.path.realpath(os.path.join(os.path.dirname(__file__), "..", ".."))
PRODUCT = ("node/", "raft/", "store/", "lua/")


def executed_lines(build: str) -> dict[str, dict[int, bool]]:
    notes = [path for targets in ("hf_*", "holdfast*", "state_core_*")
             for path in glob.glob(f"{glob.escape(build)}/CMakeFiles/{targets}/**/*.gcno", recursive=True)]
    reports = subprocess.run(["gcov", "--json-format", "--stdout", *notes], capture_output=True, check=True).stdout
    files: dict[str, dict[int, bool]] = collections.defaultdict(lambda: collections.defaultdict(bool))
    for report in reports.splitlines():
        for source in json.loads(report)["files"]:
            name = os.path.relpath(os.path.realpath(os.path.join(build, source["file"])), TOP)
            for line in source["lines"] if name.startswith(PRODUCT) else ():
                files[name][line["line_number"]] |= line["count"] > 0
    return files


def main() -> None:
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    rows = [(sum(lines.values()), len(lines), name) for name, lines in sorted(executed_lines(sys.argv[1]).items())]
    rows.append((sum(row[0] for row in rows), sum(row[1] for row in rows), "total"))
    for n_executed, n_lines, name in rows:
        print(f"{n_executed:6} of {n_lines:6} lines, {100 * n_executed / n_lines:6.2f}%  {name}")


if __name__ == "__main__":
    main()
