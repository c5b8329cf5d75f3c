"""A node starts on each log in tests/replay/logs/. ctest compares all checkpoints of these logs, without a node."""
import tarfile
from pathlib import Path

from cluster import TOP, Cluster, expect
from levels import wait_level
from matrix import FULL

MEMBERS = "1=127.0.0.1:1"  # As in tests/replay/recorder.py.
SLOW = ("lua.tar.xz", "limits.tar.xz")


def start_on(archive: Path) -> int:
    """Returns the number of checkpoints that the node's marks have confirmed."""
    cluster = Cluster(1, members=MEMBERS)
    node = cluster.nodes[0]
    with tarfile.open(archive) as tar:
        tar.extractall(node.dir)
    hashes = dict(map(str.split, Path(node.dir, "hashes").read_text(encoding="ascii").splitlines()))
    with cluster:
        wait_level(cluster)
        expect(node.call("GET", "recorded") == b"to the end", "the last write of %s is missing", archive)
        marks = {name.removeprefix("mark_"): state_hash for name, state_hash in node.info("marks").items()}
    common = marks.keys() & hashes.keys()
    different = sorted(int(index) for index in common if marks[index] != hashes[index])
    expect(not different, "%s: the state differs from the release's at the indexes %s", archive, different)
    return len(common)


def test_a_node_replays_the_logs_of_every_release() -> str:
    archives = [path for path in sorted(Path(TOP, "tests/replay/logs").glob("*/*.tar.xz"))
                if FULL or path.name not in SLOW]
    confirmed = sum(map(start_on, archives))
    expect(confirmed >= len(archives), "only %d checkpoints were compared", confirmed)
    return "%d logs, %d checkpoints" % (len(archives), confirmed)
