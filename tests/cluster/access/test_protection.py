"""A node whose settings are weaker than those of its cluster inherits the missing requirements."""
import http.client
import signal

from certs import TlsCluster, TlsJoiner, TlsWire
from cli import holdfast
from cluster import Cluster, expect, free_ports, wait_for
from logins import PASSWORD, LockedCluster, says, set_user, stranger
from releases import release_prefix
from wire import Lost, ReplyError, Wire


def first_reply(node):
    return wait_for(lambda: stranger(node).pipeline([("MEMBER", "TOKEN")]), 20, "a reply")[0]


def is_open(node):
    return not isinstance(first_reply(node), ReplyError)


def restart(node, **settings):
    node.kill(signal.SIGTERM)
    node.start(**settings)


def http_status(port, path):
    web = http.client.HTTPConnection("127.0.0.1", port, timeout=30)
    web.request("GET", path)
    return web.getresponse().status


def test_a_node_that_joins_without_the_password():
    with LockedCluster(1) as c:
        first = c.nodes[0]
        joiner = c.newcomer(2).join(first, requirepass=None)
        expect(not is_open(joiner), "it is open at once")
        c.wait_ready()
        says(stranger(joiner), "GET k", "NOAUTH")
        expect("down" not in holdfast(c, "status", status=None, env={"HOLDFAST_PASSWORD": PASSWORD}), "status")
        first.kill()
        joiner.kill()
        joiner.start(requirepass=None, join=first.address())
        expect(first_reply(joiner).code == "NOAUTH", "it is open after a restart without peers")
        first.start(requirepass="next")
        c.login = ("next",)
        c.wait_ready()


def test_a_password_ends_when_the_last_node_drops_it():
    with LockedCluster() as c:
        for node in c.nodes[:2]:
            restart(node, requirepass=None)
            expect(not is_open(node), "%s is open after its restart", node)
            c.wait_ready()
        expect(not any(map(is_open, c.nodes)), "a node is open while one has the password")
        restart(c.nodes[0], requirepass=None, inherit_protection="no")
        expect(is_open(c.nodes[0]), "inherit_protection = no")
        said = holdfast(c, "status", status=None, says="has no password", env={"HOLDFAST_PASSWORD": PASSWORD})
        expect("down" not in said and "does not respond" not in said, "status calls an open node down: %s", said)
        restart(c.nodes[2], requirepass=None)
        wait_for(lambda: all(map(is_open, c.nodes)), 20, "all nodes to be open")


def test_a_node_that_missed_the_new_password():
    with Cluster(2) as c:
        c.nodes[1].kill()
        restart(c.nodes[0], requirepass=PASSWORD)
        c.nodes[1].start()
        c.login = (PASSWORD,)
        c.wait_ready()
        expect(not is_open(c.nodes[1]), "it is open")


def test_a_node_that_has_met_no_member_serves_nobody():
    """The joiner lacks the peer secret, so it never learns the users."""
    with Cluster(1) as c:
        with open(c.dir + "/secret", "w") as f:
            f.write("s" * 32)
        restart(c.nodes[0], peer_secret_file=f.name)
        set_user(c, "default", "-@admin +member")
        joiner = c.newcomer(2).join(c.nodes[0])
        expect(getattr(first_reply(joiner), "code", None) == "LOADING", "it is open")


def test_joining_a_locked_cluster_of_0_2():
    c = LockedCluster(1)
    c.nodes[0].prefix = release_prefix("0.2")
    with c:
        port = free_ports(1)[0]
        joiner = c.newcomer(2).join(c.nodes[0], requirepass=None, metrics_listen="127.0.0.1:%d" % port)
        wait_for(lambda: "voter=1" in c.nodes[0].info().get("member_2", ""), 20, "it to catch up")
        expect(not is_open(joiner) and http_status(port, "/readyz") == 503, "it is open, or ready")
        says(stranger(joiner), "GET k", "LOADING this node lacks the cluster's password")
        holdfast(c, "status", status=None, says="set requirepass or requirepass_file on", env={"HOLDFAST_PASSWORD": PASSWORD})
        restart(joiner, join=c.nodes[0].address())
        c.wait_ready()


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
            expect([http_status(port, path) for path in ("/metrics", "/livez")] == [403, 200], "the HTTP port")

        joiner.join(c.nodes[0], **weak)
        is_protected()
        restart(joiner, join=c.nodes[0].address(), **weak)
        is_protected()
        Wire(joiner.peer_port).send("PING")
        wait_for(lambda: "did not authenticate" in joiner.log_text(), 10, "it to refuse a peer without a proof")


def test_joining_a_tls_only_cluster_of_0_2():
    c = TlsCluster(1, tls_only="yes", requirepass=PASSWORD)
    c.login = (PASSWORD,)
    c.nodes[0].prefix = release_prefix("0.2")
    with c:
        joiner = TlsJoiner(c, 2)
        c.nodes.append(joiner)
        joiner.join(c.nodes[0], tls_only=None)
        c.wait_ready()
        refusal = says(stranger(joiner), ("AUTH", PASSWORD), "NOAUTH this cluster accepts TLS only")
        expect("tls_cert_file" not in str(refusal), "the node has a certificate: %s", refusal)
