"""certs.py - authorities made by `holdfast cert`, and clusters that have their certificates."""
import contextlib
import glob
import os
import ssl
import subprocess
from typing import Any

from clocks import LIBRARIES
from cluster import HOLDFAST, PATIENCE, Cluster, Joiner, Node, expect, free_ports
from wire import Lost, Wire

WAIT_S = 120 * PATIENCE


def run(*words: object, status: int | None = 0, says: str = "", **environment: str) -> str:
    """All that a program said; it must end with that status (None: any), and say those words."""
    done = subprocess.run(list(map(str, words)), env=dict(os.environ, **environment), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, errors="replace", timeout=WAIT_S)
    expect(status in (None, done.returncode) and says in done.stdout, "%s ended with %d: %s", words, done.returncode, done.stdout)
    return done.stdout


class Authority:
    """A certificate goes by its stem: STEM.crt and STEM.key."""

    def __init__(self, folder: str) -> None:
        self.dir, self.ca = folder, folder + "/ca.crt"
        run(HOLDFAST, "cert", "authority", folder)

    def node(self, node_id: int, days: int = 100) -> str:
        run(HOLDFAST, "cert", "node", self.dir, node_id, "127.0.0.1", "--days", days)
        return "%s/node-%d" % (self.dir, node_id)

    def user(self, name: str) -> str:
        run(HOLDFAST, "cert", "user", self.dir, name)
        return "%s/user-%s" % (self.dir, name)

    def expired(self, stem: str) -> str:
        """The same, but for its time."""
        run("openssl", "x509", "-x509toreq", "-in", stem + ".crt", "-key", stem + ".key", "-copy_extensions", "copy", "-out", stem + ".csr")
        run("openssl", "x509", "-req", "-in", stem + ".csr", "-copy_extensions", "copy", "-CA", self.ca,
            "-CAkey", self.dir + "/ca.key", "-days", 1, "-out", stem + "-old.crt",
            LD_PRELOAD=glob.glob(LIBRARIES)[0], FAKETIME="-2d")
        os.link(stem + ".key", stem + "-old.key")
        return stem + "-old"

    def context(self, stem: str | None = None, side: Any = ssl.PROTOCOL_TLS_CLIENT) -> ssl.SSLContext:
        context = ssl.SSLContext(side)
        context.verify_flags |= ssl.VERIFY_X509_STRICT
        context.load_verify_locations(self.ca)
        if stem:
            context.load_cert_chain(stem + ".crt", stem + ".key")
        return context

    def settings(self, stem: str) -> dict[str, str]:
        return dict(tls_ca_file=self.ca, tls_cert_file=stem + ".crt", tls_key_file=stem + ".key")


class TlsWire(Wire):
    def __init__(self, port: int, context: ssl.SSLContext, timeout: float = WAIT_S) -> None:
        super().__init__(port, timeout)
        self.file.close()
        try:
            self.sock = context.wrap_socket(self.sock, server_hostname="127.0.0.1", suppress_ragged_eofs=False)
        except OSError as e:
            raise Lost(str(e)) from e
        self.file = self.sock.makefile("rb")


def is_served(port: int, context: ssl.SSLContext) -> bool:
    with contextlib.suppress(Lost), TlsWire(port, context) as w:
        return w.call("PING") == "PONG"
    return False


class TlsNode(Node):
    def __init__(self, cluster: "TlsCluster", node_id: int) -> None:
        super().__init__(cluster, node_id, *free_ports(2))
        self.stem = cluster.authority.node(node_id)

    def arguments(self, **settings: object) -> list[str]:
        return super().arguments(**dict(self.cluster.authority.settings(self.stem), **settings))

    def wire(self, timeout: float = 10.0) -> Wire:
        wire = TlsWire(self.port, self.cluster.context)
        if self.cluster.login:
            wire.call("AUTH", *self.cluster.login)
        return wire


class TlsJoiner(TlsNode, Joiner):
    pass


class TlsCluster(Cluster):
    def make_nodes(self, n: int) -> list[Node]:
        self.authority = Authority(self.dir + "/certs")
        self.user = self.authority.user("app")
        self.context = self.authority.context(self.user)
        return [TlsNode(self, i + 1) for i in range(n)]

    def client_environment(self) -> dict[str, str]:
        """Of one who knows the first node only."""
        return dict(HOLDFAST_NODES=self.nodes[0].address(), HOLDFAST_CA=self.authority.ca, HOLDFAST_CERT=self.user + ".crt",
                    HOLDFAST_KEY=self.user + ".key")

    def holdfast(self, *words: object, **more: Any) -> str:
        return run(HOLDFAST, "--timeout", 30, *words, **dict(self.client_environment(), **more))


class Ca(Authority):
    """A CA made by openssl, as an organization has them. `holdfast cert` issues its certificates."""

    def __init__(self, folder, parent=None, key=("ec", "-pkeyopt", "ec_paramgen_curve:P-256")):
        self.dir, self.ca = folder, folder + "/ca.crt"
        os.mkdir(folder)
        signer = ("-CA", parent.ca, "-CAkey", parent.dir + "/ca.key") if parent else ()
        run("openssl", "req", "-x509", "-newkey", *key, "-nodes", "-keyout", folder + "/ca.key", "-out", self.ca, "-days", 200,
            "-subj", "/CN=" + os.path.basename(folder), "-addext", "keyUsage=critical,keyCertSign", *signer)

    def context(self, stem=None, side=ssl.PROTOCOL_TLS_CLIENT):
        context = super().context(stem, side)
        context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
        return context
