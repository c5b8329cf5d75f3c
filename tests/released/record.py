#!/usr/bin/python3
"""record.py VERSION [NAME...] - record the files that a release writes, in tests/harness/released/VERSION.

HOLDFAST_BUILD is a build of that release, with its source in source/. Without NAME, the program makes each recording
that applies to the release and does not exist yet. Needs root, and for the merges of 0.2 also tests/faultdisk in
the build."""
import argparse
import contextlib
import json
import os
import re
import signal
import sys
import tarfile
import threading
from collections.abc import Callable, Iterable, Iterator
from functools import partial
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "harness"))
import released  # noqa: E402
import state_file  # noqa: E402
from cli import holdfast  # noqa: E402
from cluster import BUILD, HOLDFASTD, Cluster, Node, wait_for  # noqa: E402
from faults.disks import DiskCluster  # noqa: E402
from hosts.machines import Machines  # noqa: E402
from recordings import DIRECTORY, archive_path, fixed_cluster, releases_from  # noqa: E402
from recovery import kill_all  # noqa: E402
from releases import LAST, LEVELS  # noqa: E402
from state_file import size_of  # noqa: E402
from stock import stock_trees  # noqa: E402
from wire import Lost, ReplyError  # noqa: E402

SMALL = dict(segment_bytes="2m", disk_reserve_bytes="1m")
CENTURY_DAYS = 36500


def pack(version: str, name: str, directory: str, files: Iterable[str] = ()) -> None:
    """By default, the archive gets everything in the directory but the output of the nodes."""
    files = files or [file for file in os.listdir(directory) if not file.endswith(".log")]
    with tarfile.open(archive_path(version, name), "w:xz") as archive:
        for file in sorted(files):
            archive.add(os.path.join(directory, file), file)


def stop(c: Cluster) -> None:
    for node in c.up():
        node.kill(signal.SIGTERM)


def wait_own_level(c: Cluster, version: str) -> None:
    """Version 0.1 does not report its level."""
    wait_for(lambda: all(int(n.info().get("feature_level", 1)) == LEVELS[version] for n in c.up()), 20, "the level")


# ---- Data directories, for test_released.py ----

def fill(c: Cluster, version: str, directory: str, is_small: bool = False) -> None:
    """Writes every kind of data, and its digests into the directory."""
    wait_own_level(c, version)
    node = c.wait_leader()
    released.write_levels(node, LEVELS[version], released.small_trees if is_small else stock_trees)
    Path(directory, released.DIGESTS).write_text(json.dumps(released.digests(node, LEVELS[version])), "ascii")
    released.write_rows(node)


@contextlib.contextmanager
def counting(node: Node, directory: str) -> Iterator[Callable[[int], object]]:
    """Increments a key until the block kills the node. Yields a function that waits for a number of increments."""
    acknowledged = 0

    def count() -> None:
        nonlocal acknowledged
        with contextlib.suppress(Lost, ReplyError, OSError), node.wire() as w:
            while True:
                acknowledged = w.call("INCR", "load")

    thread = threading.Thread(target=count, daemon=True)
    thread.start()
    yield lambda n: wait_for(lambda: acknowledged > n, 30, f"{n} increments")
    thread.join()
    Path(directory, "acknowledged").write_text(f"{acknowledged}\n", "ascii")


def stopped_node(version: str, name: str) -> None:
    with released.alone(**SMALL) as c:
        fill(c, version, c.nodes[0].dir)
        stop(c)
        pack(version, name, c.nodes[0].dir)


def copy_of_the_state(version: str, name: str) -> None:
    with released.alone(**SMALL) as c:
        fill(c, version, c.dir)
        stop(c)
        state_file.copy_of(c.nodes[0], c.dir + "/state.db")
        pack(version, name, c.dir, ("state.db", released.DIGESTS))


def killed_node(version: str, name: str) -> None:
    with released.alone(**SMALL) as c:
        node = c.nodes[0]
        fill(c, version, node.dir)
        with counting(node, node.dir) as wait_count:
            wait_count(1000)
            node.kill()
        pack(version, name, node.dir)


def stopped_cluster(version: str, name: str) -> None:
    with fixed_cluster(3, **SMALL) as c:
        fill(c.start(), version, c.dir, is_small=True)
        stop(c)
        pack(version, name, c.dir)


def killed_cluster(version: str, name: str) -> None:
    """One follower dies first, and lacks the last writes."""
    with fixed_cluster(3, **SMALL) as c:
        fill(c.start(), version, c.dir, is_small=True)
        c.followers()[0].kill()
        with counting(c.wait_leader(), c.dir) as wait_count:
            wait_count(50)
            kill_all(c)
        pack(version, name, c.dir)


def policies(version: str, name: str) -> None:
    """The node in `own` has set its policy, and the node in n1 has inherited it by a recovery."""
    with fixed_cluster(1, **SMALL) as c:
        node = c.nodes[0].start(data_dir=c.dir + "/own", **released.POLICY)
        c.wait_ready()
        wait_own_level(c, version)
        stop(c)
        holdfast(c, "recover", "apply", "own", "--into", node.dir, "--members", c.members())
        c.start()
        stop(c)
        pack(version, name, c.dir)


def is_in_manual(name: str, shown: set[str]) -> bool:
    """The first word of a name is its kind. A JSON field follows the command that prints it."""
    kind, _, rest = name.partition(" ")
    return words_in(rest.partition(".")[2] if kind == "json" else rest) <= shown


def words_in(text: str) -> set[str]:
    return {word.strip("_") for word in re.findall(r"\w+", text.lower().replace("-", "_"))}


def names(version: str, name: str) -> None:
    source = Path(BUILD, "source")
    pages = [source / "README.md", *(p for p in source.glob("docs/**/*.md") if p.parent.name != "internals")]
    shown = words_in("\n".join(page.read_text("utf-8") for page in pages))
    found = sorted(line for line in released.public_names(LEVELS[version]) if is_in_manual(line, shown))
    (DIRECTORY / version / f"{name}.txt").write_text("\n".join(found) + "\n", "utf-8")


# ---- The files of the CLI, for test_released_files.py ----

def backup_and_export(version: str, name: str) -> None:
    with Cluster(1, **SMALL) as c:
        fill(c, version, c.dir, is_small=True)
        for command in ("backup", "export"):
            holdfast(c, command, command)
        pack(version, name, c.dir, ("backup", "export"))


def setup_directory(version: str, name: str) -> None:
    """A cluster's directory with its bundles, and the node that was installed from it into /home/admin/node."""
    with Machines("n1") as m:
        m.run(f"holdfast cert authority cluster --days {CENTURY_DAYS}")
        m.run(f"holdfast setup create cluster n1 --days {CENTURY_DAYS - 1}")
        m.variables.update({f"HOLDFAST_{setting.upper()}": value for setting, value in SMALL.items()})
        m.on("n1", "holdfast setup install cluster/n1.bundle --into $PWD/node")
        m.variables["HOLDFAST_PROFILE"] = "node/client.conf"
        m.on("n1", "holdfast set team:key kept")
        if LEVELS[version] >= 4:
            m.on("n1", "holdfast user add team --prefix team: --dir cluster")
        m.on("n1", "holdfast setup stop --into $PWD/node")
        pack(version, name, m.shared)


# ---- States in which only 0.2 left its directories ----

def interrupted_merge(slow_file: str, delay_ms: int, sizes: dict[str, int], version: str, name: str) -> None:
    """Kills the node when its files have exceeded these sizes. For test_state_file.py."""
    with DiskCluster(1, members=released.MEMBERS, flush_interval_ms=None, segment_bytes="16m") as c:
        node = c.nodes[0]
        c.disk(node).slow(delay_ms, "write", slow_file)
        state_file.write_large_rows(node, b"first")
        wait_for(lambda: all(size_of(node, file) > size for file, size in sizes.items()), 30, "the stage of the merge")
        node.kill()
        c.disk(node).heal()
        pack(version, name, node.dir)


def quarantined_cluster(version: str, name: str) -> None:
    """For test_quarantine.py."""
    with fixed_cluster(3, disk_reserve_bytes="1m", **state_file.SETTINGS) as c:
        state_file.fill(c.start())
        state_file.quarantine_every_state(c)
        pack(version, name, c.dir)


def bootstrap_twin(c: Cluster, version: str) -> None:
    stop(c)
    for node in c.nodes:
        os.rename(node.dir, node.dir + ".first")
    wait_own_level(c.start(), version)


def twins(version: str, name: str) -> None:
    """Two clusters with the same settings have met, and nodes have exited for good. For test_twins.py."""
    with fixed_cluster(3, **SMALL) as c:
        wait_own_level(c.start(), version)
        c.nodes[0].call("SET", "owner", "first")
        c.wait_same_state()
        bootstrap_twin(c, version)
        c.nodes[0].call("SET", "owner", "second")
        c.wait_same_state()
        c.nodes[2].kill()
        c.nodes[2].start(data_dir=c.nodes[2].dir + ".first")
        wait_for(lambda: not all(n.alive() for n in c.nodes), 10, "a node to exit")
        for node in c.nodes:
            node.kill(signal.SIGTERM)
        pack(version, name, c.dir)


def node_with_backups(version: str, name: str) -> None:
    """For test_twins.py."""
    with fixed_cluster(1, **SMALL) as c:
        wait_own_level(c.start(), version)
        c.nodes[0].call("SET", "precious", "v")
        holdfast(c, "backup", "only.db")
        c.nodes[0].call("SAVE")
        Path(c.dir, "clock_ms").write_text(c.nodes[0].info()["clock_ms"], "ascii")
        stop(c)
        pack(version, name, c.dir)


# For each recording: the releases that have it, and its recorder.
RECORDINGS: dict[str, tuple[list[str], Callable[[str, str], None]]] = {
    "stopped": (releases_from(1), stopped_node),
    "copy": (releases_from(1), copy_of_the_state),
    "killed": (releases_from(1), killed_node),
    "cluster-stopped": (releases_from(1), stopped_cluster),
    "cluster-killed": (releases_from(1), killed_cluster),
    "policy": (releases_from(6), policies),
    "names": ([LAST], names),
    "backup-and-export": (releases_from(2), backup_and_export),
    "setup": (releases_from(3), setup_directory),
    "merge-uncommitted": (["0.2"], partial(interrupted_merge, "state.db-wal", 10, {"state.db-wal": 200000})),
    "merge-committed": (["0.2"], partial(interrupted_merge, "state.db$", 50, {"state.db-index": 0})),
    "merge-half-copied": (["0.2"],
                          partial(interrupted_merge, "state.db$", 10, {"state.db-index": 0, "state.db": 200000})),
    "quarantined": (["0.2"], quarantined_cluster),
    "twins": (["0.2"], twins),
    "with-backups": (["0.2"], node_with_backups),
}


def main() -> None:
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("version", choices=LEVELS)
    parser.add_argument("names", nargs="*")
    given = parser.parse_args()
    built = released.output_of(HOLDFASTD, "--version").strip()
    if not built.startswith(f"holdfastd {given.version}."):
        parser.error(f"HOLDFAST_BUILD must name a build of {given.version}, but {BUILD} has {built}")
    known = [name for name, (versions, _) in RECORDINGS.items() if given.version in versions]
    for name in set(given.names) - set(known):
        parser.error(f"unknown recording {name!r}; those of {given.version} are {', '.join(known)}")
    directory = DIRECTORY / given.version
    directory.mkdir(exist_ok=True)
    for name in given.names or [name for name in known if not any(directory.glob(name + ".*"))]:
        RECORDINGS[name][1](given.version, name)
        print(f"recorded {given.version}/{name}", flush=True)


if __name__ == "__main__":
    main()
