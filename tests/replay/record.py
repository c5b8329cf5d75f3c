#!/usr/bin/python3
"""Records the logs of a release in logs/VERSION/. HOLDFAST_BUILD must name a build of that release.

A recording is the data directory of a killed node, without its state file, and with the file "hashes": the state hash
that the node had after each request. Every reply is stored in a session, so the hashes also cover the replies."""
import argparse
import re
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path += [str(HERE.parent / directory) for directory in ("harness", "compat", "arm64")]

import command_workloads  # noqa: E402
import script_workloads  # noqa: E402
from cluster import HOLDFASTD, Cluster, wait_for  # noqa: E402
from recorder import SETTINGS, Recorder  # noqa: E402

WORKLOADS: dict[str, Callable[[Recorder], None]] = {
    "cases": command_workloads.run_cases,
    "jobs": command_workloads.run_random_jobs,
    "redis": command_workloads.run_redis_commands,
    "errors": script_workloads.run_failing_calls,
    "lua": script_workloads.run_lua_cases,
    "limits": script_workloads.run_into_limits,
}
RISE = "rise"


def release() -> tuple[str, int]:
    """Returns the version of the build, and its feature level."""
    printed = subprocess.run([HOLDFASTD, "--version"], capture_output=True, text=True, check=True).stdout
    minor = re.findall(r"\b0\.(\d+)\.\d", printed)[0]
    return f"0.{minor}", int(minor)


def wait_level(cluster: Cluster, level: int) -> None:
    wait_for(lambda: int(cluster.nodes[0].info().get("feature_level", 1)) >= level, 20, f"feature level {level}")


def record_rise(level: int, archive: Path) -> None:
    """Begins at the lowest level that the release serves, and raises it by one at each restart."""
    with Cluster(1, feature_level_max=1, **SETTINGS) as cluster:
        recorder = Recorder(cluster)
        command_workloads.run_some_of_all(recorder)
        for next_level in range(recorder.level + 1, level + 1):
            recorder.restart(feature_level_max=next_level)
            wait_level(cluster, next_level)
            command_workloads.run_some_of_all(recorder)
        recorder.kill_and_pack(archive)


def record(name: str, level: int, archive: Path) -> None:
    with Cluster(1, **SETTINGS) as cluster:
        wait_level(cluster, level)
        recorder = Recorder(cluster)
        WORKLOADS[name](recorder)
        recorder.kill_and_pack(archive)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*", metavar="NAME", help=f"of {', '.join(WORKLOADS)} and {RISE} (default: all)")
    names = parser.parse_args().names or [*WORKLOADS, RISE]
    version, level = release()
    directory = HERE / "logs" / version
    directory.mkdir(parents=True, exist_ok=True)
    for name in names:
        archive = directory / f"{name}.tar.xz"
        if name != RISE:
            record(name, level, archive)
        elif level > 1:
            record_rise(level, archive)
        else:
            continue
        print(f"{archive}: {archive.stat().st_size // 1024} KiB", flush=True)


if __name__ == "__main__":
    main()
