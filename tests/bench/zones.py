"""Three nodes of Holdfast or of etcd, with an optional delay on the client's link, the peer links or each fsync.

The client's link delays IP packets, so a TCP handshake costs a round trip. The peer links run through relay.c, and the
data directories are on faultdisk. Needs root."""
import contextlib
import dataclasses
import os
import shlex
import subprocess
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path

import delayed
import sides
from certs import Authority, run
from cluster import HOLDFAST, IMPATIENT, Cluster, free_ports, wait_for
from faults import disks
from faults.distance import client_build, python_package
from faults.long_link import NEAR_ADDRESS, FarEnd, long_link
from faults.network import own_network
from logins import PASSWORD
from lua_runtimes import REFERENCE

N_NODES = 3
KINDS = ("client", "peers", "fsync")


@dataclasses.dataclass
class Zones:
    far: FarEnd  # Clients run in this network namespace.
    relay: delayed.Relay
    disks: list[disks.Disk]
    links: dict[int, int]  # For each node, the relay's port and the peer port behind it.
    authority: Authority | None  # Only with TLS and a password.
    # The environment of a client. The argument says whether its first address is that of a follower.
    variables: Callable[[bool], dict[str, str]] = dataclasses.field(init=False)

    def delay(self, kind: str | None, ms: int) -> None:
        """Delays one of KINDS, and removes the other delays."""
        self.far.set_round_trip(ms if kind == "client" else 0)
        self.relay.set_round_trip(ms if kind == "peers" else 0)
        for disk in self.disks:
            disk.slow(ms if kind == "fsync" else 0)


@contextlib.contextmanager
def empty_zones(is_secure: bool) -> Iterator[Zones]:
    with contextlib.ExitStack() as stack:
        directory = stack.enter_context(tempfile.TemporaryDirectory(prefix="holdfast-bench-"))
        stack.enter_context(own_network())
        links = dict(zip(free_ports(N_NODES), free_ports(N_NODES)))
        relay = delayed.Relay(links, delayed.build_relay(directory + "/relay"))
        stack.callback(relay.close)
        mounted = [stack.enter_context(disks.mounted(tempfile.mkdtemp(dir=directory))) for _ in links]
        authority = Authority(directory + "/certs") if is_secure else None
        for node_id in range(1, N_NODES + 1) if authority else ():
            run(HOLDFAST, "cert", "node", directory + "/certs", node_id, NEAR_ADDRESS, "127.0.0.1")
        yield Zones(stack.enter_context(long_link(0, 0)), relay, mounted, links, authority)


def keep_off_fuse(disk: disks.Disk, name: str) -> None:
    """FUSE, unlike ext4, blocks the writes to a file during its fsync. Commits would therefore wait for a file that
    they write and that is fsynced only in the background. The mount ends with that of the disk."""
    Path(disk.folder, name).touch(0o600)
    run("mount", "--bind", Path(disk.folder, name), Path(disk.mountpoint, name))


@contextlib.contextmanager
def holdfast(is_secure: bool) -> Iterator[Zones]:
    settings = dict(IMPATIENT, segment_bytes="4m")  # Small log segments take little time to preallocate.
    with empty_zones(is_secure) as zones, contextlib.closing(Cluster(N_NODES, **settings)) as cluster:
        for node, disk, (link, port) in zip(cluster.nodes, zones.disks, zones.links.items()):
            node.host, node.dir = NEAR_ADDRESS, disk.mountpoint
            node.peer_port, node.peer_listen = link, f"127.0.0.1:{port}"
            keep_off_fuse(disk, "watermark")
        credentials = {}
        if zones.authority:
            cluster.login, cluster.settings["requirepass"] = (PASSWORD,), PASSWORD
            credentials = dict(HOLDFAST_CA=zones.authority.ca, HOLDFAST_PASSWORD=PASSWORD)
        for node in cluster.nodes:
            node.start(**(zones.authority.settings(f"{zones.authority.dir}/node-{node.id}") if zones.authority else {}))
        cluster.wait_ready()
        wait_for(lambda: all(info["feature_level"] == info["feature_level_known"]
                             for info in (node.info() for node in cluster.nodes)), 20, "the newest feature level")

        def variables(follower_first: bool) -> dict[str, str]:
            nodes = [cluster.wait_leader(), *cluster.followers()]
            addresses = ",".join(node.address() for node in (nodes[::-1] if follower_first else nodes))
            return REFERENCE.environment(addresses, client_build()) | credentials | dict(PYTHONPATH=python_package())

        zones.variables = variables
        yield zones


@contextlib.contextmanager
def etcd(is_secure: bool) -> Iterator[Zones]:
    with empty_zones(is_secure) as zones:
        ports, metrics_ports = free_ports(N_NODES), free_ports(N_NODES)
        urls = [f"{'https' if is_secure else 'http'}://{NEAR_ADDRESS}:{port}" for port in ports]
        local = "http://127.0.0.1:"
        lines = []
        for i, (link, port) in enumerate(zones.links.items()):
            options = {"name": f"n{link}",
                       "listen-client-urls": urls[i], "advertise-client-urls": urls[i],
                       "listen-peer-urls": f"{local}{port}", "initial-advertise-peer-urls": f"{local}{link}",
                       "listen-metrics-urls": f"{local}{metrics_ports[i]}",
                       "initial-cluster": ",".join(f"n{other}={local}{other}" for other in zones.links)}
            if zones.authority:  # The cheapest password hash adds the least noise.
                stem = f"{zones.authority.dir}/node-{i + 1}"
                options |= {"cert-file": stem + ".crt", "key-file": stem + ".key", "bcrypt-cost": "4"}
            lines.append(shlex.join(["etcd", *(f"--{name}={value}" for name, value in options.items())]))
        credentials = dict(ETCDCTL_CACERT=zones.authority.ca) if zones.authority else {}

        def variables(follower_first: bool) -> dict[str, str]:
            """etcdctl has no order of preference among several addresses, so it gets only one."""
            leader = wait_for(lambda: next(filter(sides.etcd_leads, metrics_ports), None), 20, "etcd's leader")
            return dict(os.environ, ETCDCTL_ENDPOINTS=urls[metrics_ports.index(leader) - follower_first], **credentials)

        def etcdctl(line: str) -> None:
            subprocess.run(["etcdctl", *line.split()], env=variables(False), stdout=subprocess.DEVNULL, check=True)

        def running(directories: list[str]) -> contextlib.AbstractContextManager[object]:
            return sides.running([f"{line} --data-dir {shlex.quote(path)}" for line, path in zip(lines, directories)])

        # faultdisk cannot create directories, so the cluster is bootstrapped in the directories behind it.
        with running([disk.folder for disk in zones.disks]):
            etcdctl("put k v")
        with running([disk.mountpoint for disk in zones.disks]):
            if is_secure:
                for line in (f"user add root:{PASSWORD}", "role add root", "user grant-role root root", "auth enable"):
                    etcdctl(line)
                credentials["ETCDCTL_USER"] = "root:" + PASSWORD
            zones.variables = variables
            yield zones
