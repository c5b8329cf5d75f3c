"""A cluster with TLS, a password and the default timeouts, whose clients are at the far end of a long link.

Each node has its own network namespace. The test itself reaches the nodes without delay or TLS. Needs root.

HOLDFAST_CLIENT selects the clients: the last release, such as 0.6, or a build directory (default: HOLDFAST_BUILD)."""
import contextlib
import os
import re
import subprocess
import sys
from pathlib import Path
from typing import Any

import certs
from cluster import BUILD, HOLDFAST, IMPATIENT, Node, wait_for
from faults.disks import Disk, need_fuse
from faults.long_link import long_link
from faults.network import PEER_PORT, PORT, SplitCluster, run
from levels import wait_level
from logins import PASSWORD
from lua_programs import prepare_process
from lua_runtimes import Runtime
from releases import LAST, release_build

Process = subprocess.Popen[str]


def client_build() -> str:
    name = os.environ.get("HOLDFAST_CLIENT", BUILD)
    return release_build(name) if name == LAST else os.path.abspath(name)


def python_package() -> str:
    """The build of a release contains its source. Any other build uses the tree that CMake has configured it from."""
    source = client_build() + "/source"
    if not os.path.isdir(source):
        cache = Path(client_build(), "CMakeCache.txt").read_text(encoding="utf-8")
        source, = re.findall(r"^CMAKE_HOME_DIRECTORY:INTERNAL=(.*)", cache, re.M)
    return source + "/deploy/python"


def shell(*words: object) -> list[str]:
    return [client_build() + "/holdfast", *map(str, words)]


def lua(program: str, transport: str = "native") -> list[str]:
    """The program finds the module in `state`. A failed call raises an error."""
    prelude = "io.stdout:setvbuf('no') state = require 'state' state.configure({ raise = true })"
    return ["env", *["HOLDFAST_TRANSPORT=bridge"] * (transport == "bridge"), "lua5.4", "-e", prelude, "-e", program]


def python(program: str) -> list[str]:
    """The program finds a client in `client`."""
    return [sys.executable, "-uc", "import holdfast, time\nclient = holdfast.Client()\n" + program]


class DistantNode(Node):
    def arguments(self, **settings: object) -> Any:
        authority = self.cluster.authority
        return super().arguments(**authority.settings(f"{authority.dir}/node-{self.id}") | settings)


class DistantCluster(SplitCluster):
    """`loss` is the share of packets that is lost in each direction. slow_down_disks() needs `has_disks`."""

    login = (PASSWORD,)

    def __init__(self, n: int = 3, round_trip_ms: float = 0, loss: float = 0, has_disks: bool = False,
                 **settings: object) -> None:
        self.round_trip_ms, self.loss, self.has_disks = round_trip_ms, loss, has_disks
        self.disks: list[Disk] = []
        self.clients: list[Process] = []
        self.resources = contextlib.ExitStack()
        super().__init__(n, **dict[str, object](IMPATIENT, requirepass=PASSWORD) | settings)

    def make_nodes(self, n: int) -> list[Node]:
        self.authority = certs.Authority(self.dir + "/certs")
        nodes: list[Node] = [DistantNode(self, i, PORT, PEER_PORT, self.client_net % i, self.peer_net % i)
                             for i in range(1, n + 1)]
        for node in nodes:
            certs.run(HOLDFAST, "cert", "node", self.authority.dir, node.id, node.host, node.peer_host)
        return nodes

    def build_network(self) -> None:
        super().build_network()
        for anchor in self.anchors:
            anchor.ip("route add default via " + self.client_net % 254)
        Path("/proc/sys/net/ipv4/ip_forward").write_text("1", encoding="ascii")  # Of the private namespace.
        self.far = self.resources.enter_context(long_link(self.round_trip_ms, self.loss))

    def start(self) -> Any:
        if self.has_disks:
            need_fuse()
            for node in self.nodes:
                self.disks.append(Disk(node.dir + ".disk", node.dir))
                self.disks[-1].wait_mounted()
        super().start()
        wait_level(self)
        return self

    def end_processes(self) -> Any:
        self.stop_clients()
        for disk in self.disks:
            if disk.process.poll() is None:
                disk.heal()
        unexpected = super().end_processes()
        for disk in self.disks:
            disk.unmount()
        return unexpected

    def leave(self) -> None:
        self.resources.close()
        super().leave()

    # ---- Faults ----

    def slow_down_disks(self, fsync_ms: int) -> None:
        assert self.disks
        for disk in self.disks:
            disk.slow(fsync_ms)

    def power_off(self, node: Node) -> None:
        """Clients and peers receive nothing more from the host: no RST, and no ICMP error from the router."""
        run("ip", "-batch", "-", text=f"route add blackhole {node.host}\n"
                                      f"link set c{node.id} nomaster\nlink set p{node.id} nomaster\n")
        node.kill()

    # ---- Clients ----

    def call(self, *words: object) -> Any:
        """Sends an idempotent command without delay, and retries it until it succeeds."""
        return wait_for(lambda: [self.up()[0].call(*words)], 20, f"a reply to {words}")[0]

    def leader_last(self) -> list[Node]:
        """The running nodes, in the order that is hardest for a client."""
        return [*self.followers(), self.wait_leader()]

    def credentials(self) -> dict[str, str]:
        return dict(HOLDFAST_CA=self.authority.ca, HOLDFAST_PASSWORD=PASSWORD)

    def client_variables(self) -> dict[str, str]:
        """Selects the clients of HOLDFAST_CLIENT, and logs them in."""
        variables = Runtime("lua5.4", "native").environment(self.addresses(), client_build())
        return variables | self.credentials() | dict(PYTHONPATH=python_package())

    def start_client(self, command: list[str], nodes: list[Node], output: str = os.devnull) -> Process:
        """Runs a command at the far end of the link. `nodes` is its list, and `output` a file for stdout and stderr."""
        variables = self.client_variables() | dict(HOLDFAST_NODES=",".join(node.address() for node in nodes))
        with open(output, "w", encoding="utf-8") as file:
            self.clients.append(subprocess.Popen([*self.far.prefix, *command], env=variables, cwd=self.dir, text=True,
                                                 stdin=subprocess.DEVNULL, stdout=file, stderr=file,
                                                 preexec_fn=prepare_process))
        return self.clients[-1]

    def stop_clients(self) -> None:
        while self.clients:
            self.clients[-1].kill()
            self.clients.pop().wait()
