"""The newest feature level and state file version, as the source defines them."""
import re
from pathlib import Path
from typing import Any

from cluster import TOP, Cluster, wait_for


def constant(header: str, name: str) -> int:
    """The value of a macro or enumerator that is defined as a number, or as another constant of the same header."""
    text = Path(TOP, header).read_text(encoding="utf-8")
    value, = re.findall(rf"^(?:#define {name}| +{name} =) +(\w+)", text, re.M)
    return int(value) if value.isdigit() else constant(header, value)


NEWEST_LEVEL = constant("store/codec/level.h", "LEVEL_NEWEST")
NEWEST_STATE_FILE = constant("store/rows/schema_internal.h", "SCHEMA_VERSION_NEWEST")


def wait_level(c: Cluster, level: int = NEWEST_LEVEL) -> Any:
    """Waits until all running nodes are at this feature level. Returns the first node."""
    wait_for(lambda: all(n.info()["feature_level"] == str(level) for n in c.up()), 20, "feature level %d" % level)
    return c.nodes[0]
