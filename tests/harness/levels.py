"""Waits for feature levels."""
from typing import Any

from cluster import Cluster, wait_for


def wait_level(c: Cluster, level: int) -> Any:
    wait_for(lambda: all(n.info()["feature_level"] == str(level) for n in c.up()), 20, "feature level %d" % level)
    return c.nodes[0]
