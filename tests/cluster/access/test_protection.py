"""A node whose settings are weaker than those of its cluster inherits the missing requirements."""
import signal

from certs import TlsCluster, TlsJoiner, TlsWire
from cli import holdfast
from cluster import Cluster, expect, free_ports, wait_for
from logins import PASSWORD, LockedCluster, says, set_user, stranger
from web import get
from wire import Lost, ReplyError, Wire


def first_reply(node):
    return wait_for(lambda: stranger(node).pipeline([("MEMBER", "TOKEN")]), 20, "a reply")[0]


def is_open(node):
    return not isinstance(first_reply(node), ReplyError)


def restart(node, **settings):
    node.kill(signal.SIGTERM)
    node.start(**settings)


def test_status_reaches_a_node_that_lacks_the_password():
    with LockedCluster(1) as c:
        login = {"HOLDFAST_PASSWORD": PASSWORD}
        joiner = c.newcomer(2).join(c.nodes[0], requirepass=None)
        wait_for(lambda: "voter=1" in joiner.info().get("member_2", ""), 20, "the new voter")
        c.wait_ready()
        expect("down" not in holdfast(c, "status", status=None, env=login), "status calls a protected node down")
        restart(joiner, requirepass=None, inherit_protection="no")
        expect(is_open(joiner), "inherit_protection = no")
        wait_for(lambda: c.nodes[0].peers_linked() == 1 and c.nodes[0].call("SET", "k", "v"), 20, "a write")
        said = holdfast(c, "status", status=None, says="has no password", env=login)
        expect("down" not in said and "does not respond" not in said, "status calls an open node down: %s", said)


def test_a_node_that_has_met_no_member_serves_nobody():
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


def test_a_node_that_joins_without_the_tls_requirements():
    with TlsCluster(1, tls_only="yes", tls_client_certs="yes", peer_tls="require", metrics_tls="yes") as c:
        port = free_ports(1)[0]
        joiner = TlsJoiner(c, 2)
        c.nodes.append(joiner)
        weak = dict(tls_only=None, tls_client_certs=None, metrics_tls=None, peer_tls="send", metrics_listen="127.0.0.1:%d" % port)

        def is_protected():
            expect(not is_open(joiner), "it serves plain clients")
            c.wait_ready()
            try:
                says(TlsWire(joiner.port, c.authority.context()), "GET k", "NOAUTH")
            except Lost:
                pass
            expect([get(port, path)[0] for path in ("/metrics", "/livez")] == [403, 200], "the HTTP port")

        joiner.join(c.nodes[0], **weak)
        is_protected()
        restart(joiner, join=c.nodes[0].address(), **weak)
        is_protected()
        Wire(joiner.peer_port).send("PING")
        wait_for(lambda: "did not authenticate" in joiner.log_text(), 10, "it to refuse a peer without a proof")
