"""The password and the TLS requirements are the cluster's, so they protect a node whose own settings lack them."""
import contextlib
import signal
from http.client import HTTPException, HTTPSConnection

from certs import TlsCluster, TlsJoiner, is_served
from cli import holdfast, name
from cluster import Cluster, Node, expect, free_ports, wait_for
from levels import wait_level
from logins import PASSWORD, LockedCluster, set_user, stranger
from web import get
from wire import Lost, ReplyError, Wire

REFUSED = 5


def first_reply(node: Node) -> object:
    return wait_for(lambda: stranger(node).pipeline([("MEMBER", "TOKEN")]), 20, "a reply")[0]


def is_open(node: Node) -> bool:
    with contextlib.suppress(Lost), stranger(node) as w:
        return not isinstance(w.pipeline([("GET", "k")])[0], ReplyError)
    return False


def serves_http(port: int) -> bool:
    with contextlib.suppress(OSError, HTTPException):
        return get(port, "/metrics")[0] == 200
    return False


def serves_https(c: TlsCluster, port: int) -> bool:
    """Fails if the port serves the metrics without TLS."""
    expect(not serves_http(port), "the metrics are served without TLS")
    with contextlib.suppress(OSError), contextlib.closing(HTTPSConnection("127.0.0.1", port, context=c.context)) as h:
        h.request("GET", "/metrics")
        return h.getresponse().status == 200
    return False


def restart(node: Node, **settings: object) -> None:
    node.kill(signal.SIGTERM)
    node.start(**settings)


def test_a_node_that_joins_without_the_password() -> None:
    with LockedCluster(1) as c:
        joiner = c.newcomer(2).join(c.nodes[0], requirepass=None)
        expect(isinstance(first_reply(joiner), ReplyError), "it is open")
        holdfast(c, "status", "--wait", "20s", says=": healthy", env={"HOLDFAST_PASSWORD": PASSWORD})
        expect(not is_open(joiner), "it is open as a voter")


def test_a_node_that_has_met_no_member_serves_nobody() -> None:
    """The joiner lacks the peer secret, so it never learns the users."""
    with Cluster(1) as c:
        with open(c.dir + "/secret", "w") as f:
            f.write("s" * 32)
        restart(c.nodes[0], peer_secret_file=f.name)
        set_user(c, "default", "-@admin +member")
        joiner = c.newcomer(2).join(c.nodes[0])
        expect(getattr(first_reply(joiner), "code", None) == "LOADING", "it is open")
        restart(joiner, join=c.nodes[0].address())
        expect(getattr(first_reply(joiner), "code", None) == "LOADING", "it is open after a restart")


def test_a_node_that_joins_without_the_tls_requirements() -> None:
    with TlsCluster(1, tls_only="yes", tls_client_certs="yes", peer_tls="require", metrics_tls="yes") as c:
        port = free_ports(1)[0]
        joiner = TlsJoiner(c, 2)
        c.nodes.append(joiner)
        weak = dict(tls_only=None, tls_client_certs=None, metrics_tls=None, peer_tls="send",
                    metrics_listen=f"127.0.0.1:{port}")

        def expect_protection() -> None:
            expect(isinstance(first_reply(joiner), ReplyError), "it serves plain clients")
            c.wait_ready()
            expect(not is_served(joiner.port, c.authority.context()), "it serves clients without a certificate")
            wait_for(lambda: serves_https(c, port), 20, "HTTPS")

        joiner.join(c.nodes[0], **weak)
        expect_protection()
        restart(joiner, join=c.nodes[0].address(), **weak)
        expect_protection()
        Wire(joiner.peer_port).send("PING")
        wait_for(lambda: "did not authenticate" in joiner.log_text(), 10, "it to refuse a peer without a proof")


def test_the_requirements_change_without_a_restart() -> None:
    with TlsCluster(2) as c:
        port = free_ports(1)[0]
        restart(c.nodes[1], metrics_listen=f"127.0.0.1:{port}")
        c.wait_ready()
        anonymous = c.authority.context()
        holdfast(c, "config", "set", "tls_only", "yes", says="accepts this client: this client does not use TLS")
        expect(not any(map(is_open, c.nodes)), "a node serves plain clients")
        expect(all(is_served(node.port, anonymous) for node in c.nodes), "a node demands a certificate")

        c.holdfast("config", "set", "tls_client_certs=yes", "metrics_tls=yes")
        expect(not any(is_served(node.port, anonymous) for node in c.nodes), "a node demands no certificate")
        wait_for(lambda: serves_https(c, port), 20, "HTTPS")
        expect([get(port, path)[0] for path in ("/metrics", "/livez")] == [403, 200], "plain HTTP has only the probes")

        c.holdfast("config", "unset", "tls_only", status=REFUSED, says="needs tls_only")
        c.holdfast("config", "unset", "tls_only", "tls_client_certs", "metrics_tls")
        expect(all(map(is_open, c.nodes)), "a requirement remains")
        wait_for(lambda: serves_http(port), 20, "HTTP")


NO_CERTIFICATE = dict(tls_cert_file=None, tls_key_file=None, tls_ca_file=None)


def test_a_requirement_waits_for_the_last_certificate() -> None:
    with TlsCluster(2) as c:
        first, second = c.nodes
        wait_level(c)
        restart(second, **NO_CERTIFICATE)
        wait_for(lambda: is_open(second), 20, "the node without a certificate")
        c.holdfast("config", "set", "tls_only", "yes", status=REFUSED, says="node 2 cannot enforce it")
        restart(first, tls_only="yes")
        wait_for(lambda: first.info()["settings_deferred"] == "tls_only" and is_open(second), 20, "the deferral")
        expect(not is_open(first), "the node does not enforce its own edit")
        c.holdfast("status", status=None, says=f"tls_only applies only to {name(first)}")
        restart(second)
        wait_for(lambda: second.info()["policy_tls_only"] == "yes", 20, "the requirement")
        expect(not is_open(second), "the node serves plain clients")


def test_status_says_which_requirement_keeps_the_level_down() -> None:
    with TlsCluster(2, feature_level_max=6) as c:
        first, second = c.nodes
        wait_level(c, 6)
        restart(second, tls_ca_file=None, feature_level_max=0)
        restart(first, tls_only="yes", tls_client_certs="yes", feature_level_max=0)
        c.wait_ready()
        c.holdfast("status", says=f"{name(first)} has tls_client_certs, which {name(second)} cannot enforce")
        c.holdfast("--timeout", 1, "config", "set", "max_args", "99", status=REFUSED, says="why the level does not")
        restart(second, feature_level_max=0)
        wait_level(c)
        expect(not is_served(second.port, c.authority.context()), "the upgrade has dropped the requirement")
