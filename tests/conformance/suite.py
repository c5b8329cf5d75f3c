"""Starts a cluster, plays the cases for one client or for mixed clients, and reports the results."""
import collections
import contextlib
import socket
import textwrap
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from typing import Any

import contract
import matrix
from clients import BY_NAME, USUAL, Client, Drivers
from cluster import Cluster, Failed
from faults.distance import DistantCluster
from levels import NEWEST_LEVEL, wait_level
from logins import set_user
from play import Play, Skipped, Stage
from releases import LEVELS, on_release

VALUE_BYTES_MAX = 65536
NODES_AT_ONCE = 12  # Over a long link, each of these nodes has its own manual clock and plays some of the cases.
FAILURES_MAX = 5  # A failure can take a whole timeout, so a run stops early.

Cast = dict[str, Client]


@dataclass(frozen=True)
class Link:
    round_trip_ms: float
    loss: float  # The share of packets that is lost in each direction.


@dataclass
class Report:
    n_passed: int = 0
    failures: list[str] = field(default_factory=list)
    skips: list[str] = field(default_factory=list)  # The reasons.

    def is_success(self) -> bool:
        return self.n_passed > 0 and not self.failures

    def summary(self) -> str:
        return f"{self.n_passed} passed, {len(self.failures)} failed, {len(self.skips)} skipped"

    def __str__(self) -> str:
        lines = [f"skip {n}: {reason}" for reason, n in collections.Counter(self.skips).items()] + self.failures
        if len(self.failures) >= FAILURES_MAX:
            lines.append("the remaining cases were not run")
        return "\n".join([self.summary(), *(textwrap.indent(line, "    ") for line in lines)])


@contextlib.contextmanager
def open_stage(release: str | None, link: Link | None = None) -> Iterator[Stage]:
    settings: dict[str, Any] = dict(manual_clock="yes", max_value_bytes=VALUE_BYTES_MAX, segment_bytes="8m")
    distant = DistantCluster(1, link.round_trip_ms, link.loss, **settings) if link else None
    cluster = distant or Cluster(1, **settings)
    if release:
        on_release(release, cluster)
    with cluster, contextlib.closing(Drivers(distant)) as drivers, socket.socket() as deaf:
        wait_level(cluster, LEVELS[release] if release else NEWEST_LEVEL)
        set_user(cluster, "guest", "on >guest +@all ~*:public")
        set_user(cluster, "basic", "on >basic +@all -lock|extend ~*")
        deaf.bind(("127.0.0.1", 0))
        variables = {"$nowhere": "%s:%d" % deaf.getsockname(), "$too_long": "x" * (VALUE_BYTES_MAX + 1)}
        yield Stage(cluster.wait_leader(), cluster.addresses(), variables, drivers, release)


def mixed_casts(case: contract.Case, position: int) -> list[Cast]:
    """Neighbors in USUAL play the actors. The gate tries two of the rotations, and a full run tries all."""
    if "mixed" in case.skips:
        return []
    actors, able = case.actors(), [client for client in USUAL if client.name not in case.skips]
    shifts = matrix.sample(range(position, position + len(able)), 2) if len(actors) > 1 else []
    return [{actor: able[(shift + i) % len(able)] for i, actor in enumerate(actors)} for shift in shifts]


def run(name: str, release: str | None = None, part: str = "", link: Link | None = None) -> Report:
    """`name` is that of a client, or "mixed"."""
    def play(stage: Stage, case: contract.Case, cast: Cast) -> bool:
        if len(report.failures) >= FAILURES_MAX:
            return False
        try:
            Play(stage, case, cast).run()
            return True
        except Skipped as reason:
            report.skips.append(str(reason))
        except Failed as error:
            roles = ", ".join(f"{actor}: {client.name}" for actor, client in cast.items())
            report.failures.append(f"FAIL {case.name} ({roles})\n" + textwrap.indent(str(error), "    "))
        return False

    def play_some(_: int) -> int:
        with open_stage(None, link) as stage:  # Only this thread enters the cluster's network namespace.
            return sum(play(stage, *each) for each in unplayed)

    report = Report()
    plays = [(case, cast) for position, case in enumerate(contract.load()) if part in case.name
             for cast in (mixed_casts(case, position) if name == "mixed"
                          else [dict.fromkeys(case.actors(), BY_NAME[name])])]
    if link:
        unplayed = iter(plays)
        with ThreadPoolExecutor(NODES_AT_ONCE) as pool:
            report.n_passed = sum(pool.map(play_some, range(min(NODES_AT_ONCE, len(plays)))))
        return report
    with open_stage(release) as stage:
        report.n_passed = sum(play(stage, *each) for each in plays)
    return report
