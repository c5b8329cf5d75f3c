"""delayed.py - clusters of Holdfast and of etcd whose peer links run through relay.c. Clients connect without delay."""
import argparse
import contextlib
import dataclasses
import os
import subprocess
from collections.abc import Callable, Iterator

import sides
from cluster import BUILD, IMPATIENT, Cluster, die_with_parent, free_ports
from releases import program_prefix

RELAY = os.path.join(BUILD, "bench_relay")


def build_relay(path: str) -> str:
    subprocess.run([*sides.COMPILE, "-o", path, sides.HERE + "/relay.c"], check=True)
    return path


def prepare() -> None:
    sides.prepare()
    build_relay(RELAY)


def setting(text: str) -> tuple[str, str]:
    """Parses a command-line argument."""
    name, equals, value = text.partition("=")
    if not equals:
        raise argparse.ArgumentTypeError("invalid setting '%s': expected NAME=VALUE" % text)
    return name, value


def print_table(head: list[str], rows: list[list[str]]) -> None:
    if rows:
        print("\n" + "\n".join("| " + " | ".join(row) + " |" for row in [head, ["---"] * len(head), *rows]))


class Relay:
    """The relay process. `links` maps each port that it listens on to the port behind it."""

    def __init__(self, links: dict[int, int], program: str = RELAY) -> None:
        self.ports = list(links)
        self.process = subprocess.Popen([program, *("%d:%d" % link for link in links.items())], stdin=subprocess.PIPE,
                                        stdout=subprocess.PIPE, text=True, bufsize=1, preexec_fn=die_with_parent)
        self.wait_for_reply()

    def wait_for_reply(self) -> None:
        assert self.process.stdout is not None
        if self.process.stdout.readline() != "ok\n":
            raise RuntimeError("the relay exited with status %d" % self.process.wait())

    def delay(self, port: int, one_way_ms: float, mbit_per_s: float = 0) -> None:
        print(port, round(one_way_ms * 1000), round(mbit_per_s * 1e6 / 8), file=self.process.stdin)
        self.wait_for_reply()

    def set_round_trip(self, ms: float, mbit_per_s: float = 0) -> None:
        for port in self.ports:
            self.delay(port, ms / 2, mbit_per_s)

    def close(self) -> None:
        self.process.communicate()


@dataclasses.dataclass
class Member:
    pid: int
    port: int  # For clients.
    link: int  # The relay's port for the peers of this member.


@dataclasses.dataclass
class System:
    """In both systems, each direction between two members has its own connection, and one of the two connections goes
    to each member's link. The round trip between two members is therefore the sum of the delays of their links."""
    name: str
    dialect: str
    relay: Relay
    members: Callable[[], list[Member]]  # The leader comes first.
    cluster: Cluster | None = None
    probe_port: int = 0  # A link to the client port of one node, for measuring the round trip.

    def run(self, work: str, clients: int, keys: int, seconds: float, ports: list[int]) -> sides.Figures:
        side = sides.Side(self.dialect, lambda: [], lambda: ports)
        return side.measure(side.load(work, clients, 1, keys, seconds, slice(None)))

    def side(self) -> sides.Side:
        return sides.Side(self.dialect, lambda: [m.pid for m in self.members()],
                          lambda: [m.port for m in self.members()], self.cluster)


@contextlib.contextmanager
def holdfast(n: int, settings: dict[str, str], program: str | None = None, round_trip_ms: float = 0) -> Iterator[System]:
    """The member list has the relay's ports. `program` replaces the holdfastd of HOLDFAST_BUILD."""
    cluster = Cluster(n, **dict(IMPATIENT, tcp_backlog=2048, **settings))
    links, (probe_port,) = {node.peer_port: free_ports(1)[0] for node in cluster.nodes}, free_ports(1)
    for node in cluster.nodes:
        node.peer_listen = "127.0.0.1:%d" % links[node.peer_port]
        node.prefix = program_prefix(program) if program else []

    def members() -> list[Member]:
        return [Member(node.process.pid, node.port, node.peer_port) for node in [cluster.wait_leader(), *cluster.followers()]]

    with contextlib.closing(Relay({**links, probe_port: cluster.nodes[0].port})) as relay:
        relay.set_round_trip(round_trip_ms)
        with cluster:
            sides.wait_for_spares(cluster)
            yield System(program or "Holdfast", "resp", relay, members, cluster, probe_port)


@contextlib.contextmanager
def etcd(n: int) -> Iterator[System]:
    links = dict(zip(free_ports(n), free_ports(n)))
    with contextlib.closing(Relay(links)) as relay, sides.etcd(links) as side:
        members = {m.port: m for m in map(Member, side.pids(), sorted(side.ports()), links)}
        yield System("etcd", "etcd", relay, lambda: [members[port] for port in side.ports()])
