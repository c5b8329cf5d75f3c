"""delayed.py - clusters of Holdfast and of etcd whose peer links run through relay.c. Clients connect without delay."""
import argparse
import contextlib
import dataclasses
import glob
import os
import subprocess
from collections.abc import Callable, Iterator

import sides
from cluster import BUILD, IMPATIENT, Cluster, Node, die_with_parent, free_ports, wait_for

RELAY = os.path.join(BUILD, "bench_relay")


def prepare() -> None:
    sides.prepare()
    subprocess.run(["cc", "-O2", "-Wall", "-D_GNU_SOURCE", "-o", RELAY, sides.HERE + "/relay.c"], check=True)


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

    def __init__(self, links: dict[int, int]) -> None:
        self.ports = list(links)
        self.process = subprocess.Popen([RELAY, *("%d:%d" % link for link in links.items())], stdin=subprocess.PIPE,
                                        stdout=subprocess.PIPE, text=True, bufsize=1, preexec_fn=die_with_parent)
        self.wait_for_reply()

    def wait_for_reply(self) -> None:
        assert self.process.stdout is not None
        if self.process.stdout.readline() != "ok\n":
            raise RuntimeError("the relay exited with status %d" % self.process.wait())

    def delay(self, port: int, one_way_ms: float) -> None:
        print(port, round(one_way_ms * 1000), file=self.process.stdin)
        self.wait_for_reply()

    def set_round_trip(self, ms: float) -> None:
        for port in self.ports:
            self.delay(port, ms / 2)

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


class RelayedCluster(Cluster):
    """The member list has the relay's ports. Each node listens for peers on a port behind the relay."""
    program: str | None = None  # Replaces the holdfastd of HOLDFAST_BUILD.

    def make_nodes(self, n: int) -> list[Node]:
        ports = free_ports(3 * n)
        nodes = [RelayedNode(self, i + 1, ports[i], ports[n + i]) for i in range(n)]
        self.links = {node.peer_port: port for node, port in zip(nodes, ports[2 * n:])}
        for node in nodes:
            node.peer_listen = "127.0.0.1:%d" % self.links[node.peer_port]
        return list(nodes)


class RelayedNode(Node):
    def arguments(self, **settings: object) -> list[str]:
        program, *options = super().arguments(**settings)
        return [self.cluster.program or program, *options]


@contextlib.contextmanager
def holdfast(n: int, settings: dict[str, str], program: str | None = None, round_trip_ms: float = 0) -> Iterator[System]:
    cluster = RelayedCluster(n, **dict(IMPATIENT, tcp_backlog=2048, **settings))
    cluster.program = program
    probe_port, = free_ports(1)

    def members() -> list[Member]:
        return [Member(node.process.pid, node.port, node.peer_port) for node in [cluster.wait_leader(), *cluster.followers()]]

    with contextlib.closing(Relay({**cluster.links, probe_port: cluster.nodes[0].port})) as relay:
        relay.set_round_trip(round_trip_ms)
        with cluster:
            wait_for(lambda: len(glob.glob(cluster.dir + "/*/spare-0*")) >= 2 * n, 60, "the spare log segments")
            yield System(program or "Holdfast", "resp", relay, members, cluster, probe_port)


@contextlib.contextmanager
def etcd(n: int) -> Iterator[System]:
    ports = free_ports(3 * n)
    clients, links, peers = ports[:n], ports[n:2 * n], ports[2 * n:]
    line = ("etcd --name n{0} --listen-client-urls {url}{1} --advertise-client-urls {url}{1} --listen-peer-urls {url}{3}"
            " --initial-advertise-peer-urls {url}{2} --initial-cluster " + ",".join("n%d={url}%d" % link for link in enumerate(links)))
    lines = [line.format(i, clients[i], links[i], peers[i], url="http://127.0.0.1:") for i in range(n)]
    with contextlib.closing(Relay(dict(zip(links, peers)))) as relay, sides.running(lines) as pids:
        def members() -> list[Member]:
            leaders = wait_for(lambda: [port for port in clients if sides.etcd_leads(port)], 20, "etcd's leader")
            return sorted(map(Member, pids(), clients, links), key=lambda m: m.port != leaders[0])

        yield System("etcd", "etcd", relay, members)
