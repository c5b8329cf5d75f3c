"""CLIENT TRACKING: its options in comparison with Redis, and the invalidations of generated commands."""
import os
import sys
from typing import Any

from caching import FLUSH, TrackingWire
from cluster import SEED, TOP, Cluster, expect

sys.path.append(os.path.join(TOP, "tests", "compat"))

import servers  # noqa: E402
from generator import GROUPS, make_case  # noqa: E402
from observe import CONTENTS, commands_of  # noqa: E402


OPTIONS = """
CLIENT GETREDIR
CLIENT CACHING YES
CLIENT TRACKING MAYBE
CLIENT TRACKING ON BOGUS
CLIENT TRACKING ON PREFIX
CLIENT TRACKING ON PREFIX a
CLIENT TRACKING ON OPTIN OPTOUT
CLIENT TRACKING ON BCAST OPTIN
CLIENT TRACKING ON REDIRECT x
CLIENT TRACKING ON BCAST PREFIX ab PREFIX a
CLIENT TRACKINGINFO
CLIENT TRACKING ON NOLOOP
CLIENT GETREDIR
CLIENT TRACKINGINFO
CLIENT CACHING YES
CLIENT TRACKING ON BCAST
CLIENT TRACKING ON OPTIN
CLIENT CACHING NO
CLIENT CACHING YES
CLIENT TRACKINGINFO
GET a
CLIENT TRACKINGINFO
CLIENT TRACKING ON OPTOUT
CLIENT TRACKING OFF
CLIENT TRACKING ON OPTOUT
CLIENT CACHING NO
CLIENT TRACKINGINFO
CLIENT TRACKING OFF
CLIENT TRACKING ON BCAST PREFIX a
CLIENT TRACKING ON BCAST PREFIX b
CLIENT TRACKING ON BCAST PREFIX bc
CLIENT TRACKING ON
CLIENT TRACKINGINFO
RESET
CLIENT TRACKINGINFO
"""


def test_options_get_the_replies_of_redis() -> None:
    commands = [line.encode().split() for line in OPTIONS.strip().splitlines()]
    with servers.reference("redis-server") as port, Cluster(1) as c:
        ours, theirs = servers.Connection(c.nodes[0].port), servers.Connection(port)
        ours.require("HELLO 3")
        theirs.require("HELLO 3")
        for command, actual, expected in zip(commands, ours.pipeline(commands), theirs.pipeline(commands)):
            expect(actual == expected, "%s: %s, but Redis returns %s", command, actual, expected)


def contents_of(reader: TrackingWire, keys: list[bytes]) -> dict[bytes, Any]:
    types = reader.pipeline([("TYPE", key) for key in keys])
    reads = [[key if word == "{}" else word for word in CONTENTS.get(kind.encode(), ("GET {}",))[0].split()]
             for key, kind in zip(keys, types)]
    times = reader.pipeline([("PEXPIRETIME", key) for key in keys])
    return dict(zip(keys, zip(reader.pipeline(reads), times)))


def test_every_generated_change_invalidates_slow() -> None:
    """Runs random commands of all types. A key whose contents differ afterwards must have been invalidated."""
    n_changes = 0
    with Cluster(1) as c, TrackingWire(c.nodes[0].port) as reader:
        writer = servers.Connection(c.nodes[0].port)
        for seed in range(SEED, SEED + len(GROUPS)):
            writer.require("RESET", "FLUSHALL")
            before: dict[bytes, Any] = {}
            for step in make_case(seed, list(GROUPS)).steps:
                writer.pipeline(commands_of(step))
                after = contents_of(reader, sorted({*before, *reader.call("KEYS", "*")}))
                invalidated = reader.sync()
                changed = [key for key in before if before[key] != after[key]]
                expect(FLUSH in invalidated or all(key.decode() in invalidated for key in changed),
                       "%.300s changed %s, but invalidated %s", commands_of(step), changed, invalidated)
                before, n_changes = after, n_changes + len(changed)
    expect(n_changes > 50, "only %d keys changed", n_changes)
