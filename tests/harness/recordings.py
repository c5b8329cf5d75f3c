"""The files that each release has written, in released/VERSION/NAME.tar.xz. tests/released/record.py records them."""
import contextlib
import tarfile
from collections.abc import Iterator
from pathlib import Path

from cluster import Cluster, Node
from faults.network import own_network
from releases import LEVELS

DIRECTORY = Path(__file__).resolve().parent / "released"


def releases_from(level: int) -> list[str]:
    return [version for version in LEVELS if LEVELS[version] >= level]


def archive_path(version: str, name: str) -> Path:
    return DIRECTORY / version / f"{name}.tar.xz"


def unpack(version: str, name: str, directory: str) -> None:
    with tarfile.open(archive_path(version, name)) as archive:
        archive.extractall(directory)


class FixedCluster(Cluster):
    """Data directories contain their members' addresses, so recorded clusters always have the same ports."""

    def make_nodes(self, n: int) -> list[Node]:
        return [Node(self, i, 7400 + i, 7500 + i) for i in range(1, n + 1)]


@contextlib.contextmanager
def fixed_cluster(n: int, **settings: object) -> Iterator[Cluster]:
    """A cluster that has not started, in its own network. Needs root."""
    with own_network(), contextlib.ExitStack() as stack:
        yield stack.push(FixedCluster(n, **settings))


@contextlib.contextmanager
def recorded_cluster(version: str, name: str, n: int = 3, **settings: object) -> Iterator[Cluster]:
    """The same, with a recording in its directory."""
    with fixed_cluster(n, **settings) as c:
        unpack(version, name, c.dir)
        yield c
