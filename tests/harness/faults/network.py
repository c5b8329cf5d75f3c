"""network.py - a cluster whose nodes are machines of their own as far as the network goes: each in a network namespace, with
one link for clients and one for peers that can be cut and mended. And packets that are lost and come twice by chance, here
or in any namespace: what TCP makes of that is the kernel's own, where switch.py plays it. Needs root; everything is private
to this process and gone with it."""
import contextlib
import ctypes
import ipaddress
import os
import subprocess

from cluster import Cluster, Failed, Node, Unavailable, die_with_parent

CLONE_NEWNET = 0x40000000
CLIENT_NET, PEER_NET = "10.77.0.%d", "10.78.0.%d"
PORT, PEER_PORT = 7401, 7501
libc = ctypes.CDLL(None, use_errno=True)


def run(*line, text=None, on_error=Failed):
    """A command that fails is a failure of the test. Only a probe of the machine's abilities passes on_error=Unavailable."""
    try:
        done = subprocess.run(line, input=text, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
    except FileNotFoundError as e:
        raise Unavailable("%s is not installed" % line[0]) from e
    if done.returncode != 0:
        raise on_error("%s: %s" % (" ".join(line), done.stdout.strip()))


def leave_network():
    """A fresh namespace for this thread, and what it starts; the way back to the one before."""
    outside = os.open("/proc/self/ns/net", os.O_RDONLY)
    if libc.unshare(CLONE_NEWNET) != 0:
        os.close(outside)
        raise Unavailable("unshare: %s" % os.strerror(ctypes.get_errno()))
    return outside


def return_to(outside):
    libc.setns(outside, CLONE_NEWNET)
    os.close(outside)


@contextlib.contextmanager
def own_network():
    """Nothing but the loopback device."""
    outside = leave_network()
    try:
        run("ip", "link", "set", "lo", "up")
        yield
    finally:
        return_to(outside)


# Both at once, in place of what was there.
CHANCE_TABLES = """
table inet lost
delete table inet lost
table inet lost {
  chain in {
    type filter hook input priority 0;
    %s
  }
}
table ip twice
delete table ip twice
table ip twice {
  chain out {
    type filter hook output priority 0;
    %s
  }
}
"""


def need_nftables(prefix=()) -> None:
    """Raises Unavailable if nft, or a kernel module that the rules need, is missing."""
    probe = CHANCE_TABLES % ("numgen random mod 1000 < 1 drop", 'dup to 127.0.0.1 device "lo"')
    run(*prefix, "nft", "--check", "-f", "-", text=probe, on_error=Unavailable)


def play_with_packets(lost=(), twice=(), prefix=()):
    """In a namespace: lost has pairs of what packets, in nftables' words, and how many of a thousand are dropped as they
    come in; twice has (what packets, how many, to which address, by which device) are sent twice."""
    need_nftables(prefix)
    drops = ["%s numgen random mod 1000 <= %d drop" % (packets, n - 1) for packets, n in lost if n > 0]
    copies = ['%s numgen random mod 1000 < %d dup to %s device "%s"' % rule for rule in twice]
    run(*prefix, "nft", "-f", "-", text=CHANCE_TABLES % ("\n    ".join(drops), "\n    ".join(copies)))


class Namespaces:
    """An idle process holds a network namespace, and the others that `options` for unshare name, so that programs can
    exit and start again in them. It first runs the script `boot` there."""

    def __init__(self, *options: str, boot: str = "", **variables: str) -> None:
        self.process = subprocess.Popen(["unshare", "--net", *options, "bash", "-ec", boot + "\necho; exec cat"],
                                        env=dict(os.environ, **variables), stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                        stderr=subprocess.STDOUT, text=True, preexec_fn=die_with_parent, umask=0o022)
        self.pid = self.process.pid
        self.prefix = ["nsenter", "-t", str(self.pid), "--net"]
        output = self.process.stdout.readline()
        if output != "\n":
            self.close()
            raise Unavailable("cannot create a machine: %s" % output.strip())

    def ip(self, *commands: str) -> None:
        run(*self.prefix, "ip", "-batch", "-", text="\n".join(commands) + "\n")

    def connect(self, bridge: str, link: str, device: str, address: str) -> None:
        """`link` is the name of the bridge's end, and `device` that of the end inside. The MAC address follows from the
        IP address, so that neighbors reach a replaced machine at once."""
        mac = "02:00:" + ipaddress.ip_interface(address).packed[-4:].hex(":")
        run("ip", "link", "add", link, "up", "master", bridge, "type", "veth", "peer", "name", device, "address", mac, "netns", str(self.pid))
        self.ip("link set lo up", "link set %s up" % device, "address add %s dev %s%s" % (address, device, " nodad" * (":" in address)))

    def close(self) -> None:
        """With a PID namespace, this also kills all processes in it."""
        if self.process.returncode is None:
            self.process.communicate()


def add_bridge(name: str) -> None:
    run("ip", "link", "add", name, "up", "type", "bridge", on_error=Unavailable)


class SplitCluster(Cluster):
    """The calling thread, and what it starts, live in a fresh namespace between __enter__ and __exit__."""
    client_net, peer_net, prefix_length = CLIENT_NET, PEER_NET, "/24"

    def __enter__(self):
        self.anchors = []
        self.outside = leave_network()
        try:
            self.build_network()
            return super().__enter__()
        except BaseException:
            self.leave()
            raise

    def __exit__(self, *how):
        try:
            super().__exit__(*how)
        finally:
            self.leave()

    def make_nodes(self, n):
        return [Node(self, i, PORT, PEER_PORT, self.client_net % i, self.peer_net % i) for i in range(1, n + 1)]

    def build_network(self):
        run("ip", "link", "set", "lo", "up")
        add_bridge("clients")
        add_bridge("peers")
        run("ip", "addr", "add", self.client_net % 254 + self.prefix_length, "dev", "clients", *["nodad"] * (":" in self.client_net))
        for node in self.nodes:
            anchor = Namespaces()
            self.anchors.append(anchor)
            node.prefix = list(anchor.prefix)
            anchor.connect("clients", "c%d" % node.id, "c0", node.host + self.prefix_length)
            anchor.connect("peers", "p%d" % node.id, "p0", node.peer_host + self.prefix_length)

    def leave(self):
        for anchor in self.anchors:
            anchor.close()
        return_to(self.outside)

    def cut(self, node):
        """No packet goes between this node and the others any more, and nobody is told."""
        run("ip", "link", "set", "p%d" % node.id, "nomaster")

    def mend(self, node):
        run("ip", "link", "set", "p%d" % node.id, "master", "peers")
