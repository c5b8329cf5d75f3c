"""The programs of the last release, for tests that run them alongside today's. build_releases.sh builds them."""
import os
import subprocess

from cli import WAIT_S
from cluster import BUILD, PATIENCE, Cluster, Unavailable, expect

RELEASES = os.environ.get("HOLDFAST_RELEASED", os.path.join(BUILD, "released"))
LEVELS = {"0.1": 1, "0.2": 2, "0.3": 3, "0.4": 4, "0.5": 5, "0.6": 6}  # The highest feature level of each release.
LAST = "0.6"  # The only release that is built. The data of the others is recorded in released/.


def release_build(version: str) -> str:
    """The build directory of a release."""
    build = os.path.join(RELEASES, version)
    if not os.path.exists(os.path.join(build, "holdfastd")):
        raise Unavailable("no build of %s in %s: run tests/harness/build_releases.sh, or set HOLDFAST_RELEASED" % (version, RELEASES))
    return build


def program_prefix(holdfastd: str) -> list[str]:
    """The value of Node.prefix that makes a node run another program."""
    return ["sh", "-c", 'shift; exec "$0" "$@"', holdfastd]


def release_prefix(version: str) -> list[str]:
    return program_prefix(os.path.join(release_build(version), "holdfastd"))


def on_release(version: str, c: Cluster, n_current: int = 0) -> Cluster:
    """Makes the nodes of a cluster that has not started run this release, except for the first n_current."""
    try:
        for node in c.nodes[n_current:]:
            node.prefix = release_prefix(version)
    except Unavailable as error:
        c.close(error)
        raise
    return c


def old_holdfast(c: Cluster, *words: str, **variables: str) -> None:
    done = subprocess.run([release_build(LAST) + "/holdfast", "--timeout", "30", *words], cwd=c.dir, check=False,
                          env=os.environ | {"HOLDFAST_NODES": c.addresses()} | variables, capture_output=True,
                          text=True, timeout=WAIT_S * PATIENCE)
    expect(done.returncode == 0, "holdfast %s: %s", LAST, done)
