"""Nodes prove to each other who they are, by certificates or by a secret."""
import contextlib
import hmac
import os
import pathlib
import signal
import socket
import ssl
import time

from certs import WAIT_S, Authority, TlsCluster, TlsJoiner, run
from cluster import Cluster, expect, wait_for
from greetings import HELLO, REFUSED, WELCOME, greeting
from load import Load

AWAITED = 8  # A new node that believes this refusal ends.
OLD, NEW = "the secret of last year\n", "the secret of this year\n"


def exchange(sock, context, words, **how):
    """What is heard in the language of peers by one who says these words, unasked."""
    with sock, contextlib.suppress(ssl.SSLError, ConnectionError):
        sock.settimeout(WAIT_S)
        with context.wrap_socket(sock, **how) if context else sock as s:
            s.sendall(words)
            heard = s.recv(4096)
            return heard[8] if heard.startswith(b"HFPEER") else None


def dial(node, context):
    hello = greeting(node.info()["cluster_id"], node, HELLO)
    return exchange(socket.create_connection((node.peer_host, node.peer_port)), context, hello, server_hostname=node.peer_host)


@contextlib.contextmanager
def first_alone(**settings):
    c = TlsCluster(**settings)
    with contextlib.ExitStack() as stack:
        stack.push(c)
        wait_for(c.nodes[0].start().info, 20, "the node")
        yield c, c.nodes[0]


def not_node_3(c):
    return {"expired": c.authority.expired(c.nodes[2].stem), "unable to get local issuer": Authority(c.dir + "/foreign").node(3),
            "is for node 2, not node 3": c.nodes[1].stem, "purpose": c.authority.user("node-3")}


def test_who_dials_is_answered_only_with_its_own_certificate():
    with first_alone(peer_tls="require") as (c, node):
        expect(dial(node, None) is None, "a plain peer was answered")
        for stem in [None, *not_node_3(c).values()]:
            expect(dial(node, c.authority.context(stem)) is None, "%s was answered", stem)
        with socket.create_connection((node.peer_host, node.peer_port), WAIT_S) as half:
            half.sendall(b"\x16\x03\x01\x02\x00\x01")
            expect(half.recv(1) == b"", "half a handshake was answered")
        wait_for(lambda: dial(node, c.authority.context(c.nodes[2].stem)) == WELCOME, 20, "a welcome for node 3 itself")


def test_a_refusal_counts_only_from_the_node_that_was_dialled():
    with first_alone(peer_tls="require") as (c, node), socket.create_server(("127.0.0.1", c.nodes[2].peer_port)) as server:
        refusal = greeting(node.info()["cluster_id"], node, REFUSED, AWAITED)
        server.settimeout(1)

        def refuse(stem):
            with contextlib.suppress(TimeoutError):
                return exchange(server.accept()[0], stem and c.authority.context(stem, ssl.PROTOCOL_TLS_SERVER), refusal, server_side=True)

        for why, stem in {"TLS: ": None, **not_node_3(c)}.items():
            wait_for(lambda: expect(refuse(stem) is None, "%s was greeted", stem) or why in node.log_text(), 20, why)
        expect(node.info()["peer_auth"] == "tls", "what it requires")
        wait_for(lambda: (refuse(c.nodes[2].stem), not node.alive())[1], 20, "node 3 itself is believed")
        expect(node.wait_exit() == 1, "its exit status")


def test_from_plain_to_a_secret_to_certificates_under_load_slow():
    with Cluster() as c:
        authority, secret = Authority(c.dir + "/certs"), pathlib.Path(c.dir, "secret")
        secret.write_text(OLD)
        files = {n: authority.settings(authority.node(n.id)) for n in c.nodes}
        expect(c.nodes[0].info()["peer_auth"] == "none", "at first")
        with Load(c.nodes) as load:
            for use, tls, auth in [("accept", "no", "optional"), ("send", "no", "optional"), (None, "no", "secret"),
                                   (None, "accept", "secret"), (None, "send", "secret"), (None, "require", "tls")]:
                for n in c.nodes:
                    expect(n.kill(signal.SIGTERM) == 0, "%s did not end in order", n)
                    n.start(peer_secret_file=secret, peer_secret_use=use, peer_tls=tls, **files[n])
                    c.wait_ready()
                    load.wait_going_on(c.nodes, time.monotonic())
                    expect(n.info()["peer_auth"] == auth, "%s does not say %s", n, auth)
        counted = load.check(int(c.wait_leader().call("GET", "counter")))
        ends = sorted(op.ended for op in load.ops() if op.fate == "done")
        c.nodes[2].kill()
        c.nodes[2].start(peer_secret_file=secret)
        wait_for(lambda: "does not share" in c.nodes[2].log_text(), 20, "the secret is not enough any more")
    return "%d increments, %d of unknown outcome; at most %.2f s without any" % (*counted, max(b - a for a, b in zip(ends, ends[1:])))


def shakes_hands(node, name_of, key_of):
    name = hmac.digest(name_of.strip().encode(), b"holdfast peer name", "sha256").hex()[:16]
    key = hmac.digest(key_of.strip().encode(), b"holdfast peer key", "sha256").hex()
    return "ESTABLISHED" in run("openssl", "s_client", "-brief", "-connect", node.peer_address(), "-psk_identity", name, "-psk", key, status=None)


def test_the_secret_is_needed_and_can_be_changed():
    c = Cluster(2)
    first, second = c.nodes
    secrets = [pathlib.Path(c.dir, "credentials-%d" % n.id, "peer_secret") for n in c.nodes]
    for n, secret in zip(c.nodes, secrets):
        secret.parent.mkdir()
        secret.write_text(OLD)
        n.environment["CREDENTIALS_DIRECTORY"] = str(secret.parent)
    with c:
        expect(dial(first, None) is None, "a plain peer was answered")
        expect(not shakes_hands(first, OLD, NEW), "the secret's name, which can be overheard, was enough")
        wait_for(lambda: shakes_hands(first, OLD, OLD), 20, "the secret itself")
        second.kill()
        authority = Authority(c.dir + "/certs")
        stranger = authority.context(authority.node(2), ssl.PROTOCOL_TLS_SERVER)
        with socket.create_server((second.peer_host, second.peer_port)) as server:
            server.settimeout(WAIT_S)
            expect(exchange(server.accept()[0], stranger, b"", server_side=True) is None, "a certificate passed for the secret")
        for text, says in [("short\n", "16 to 512 bytes, not 5"), ("\n", "contains no secret"), (OLD * 3, "more than 2")]:
            secrets[1].write_text(text)
            run(*second.arguments(), "--check", status=1, says=says, **second.environment)
        secrets[1].write_text(NEW)
        second.start()
        for n, other in [(first, second), (second, first)]:
            wait_for(lambda: "does not share" in n.info().get("unlinked_%d" % other.id, ""), 20, "each tells of the other secret")
        secrets[0].write_text(OLD + NEW)
        secrets[1].write_text((NEW + OLD).replace("\n", "\r\n"))
        c.wait_ready()


def test_a_node_joins_under_the_id_of_its_certificate():
    with TlsCluster(2, peer_tls="require", tls_only="yes", tls_client_certs="yes") as c:
        value = os.urandom(6 << 20)
        c.followers()[0].call("SET", "large", value)
        new = TlsJoiner(c, 7)
        c.nodes.append(new)
        expect(new.join(c.nodes[0], node_id=3).wait_exit() == 1 and "was issued for node 7, but this is node 3" in new.log_text(), "under another id")
        expect(c.nodes[0].info()["members"] == "2", "it was taken in all the same")
        new.join(c.nodes[0])
        wait_for(lambda: "voter=1" in c.nodes[0].info().get("member_7", ""), 30, "its vote")
        c.wait_ready()
        expect(new.call("GET", "large") == value, "the value")
        wait_for(lambda: c.holdfast("status", status=None).count(" follower ") == 2, 20, "status finds the others")
        stale = dict(node_id=3, members=c.members() + ",3=" + new.peer_address(), join=None)  # As after a replacement.
        run(*new.arguments(**stale), "--check")
        run(*new.arguments(**stale, data_dir=new.dir + ".new"), "--check", status=1, says="for node 7, but this is node 3")
        run(*new.arguments(**stale, **c.authority.settings(c.authority.node(3))), "--check", status=1, says="for node 3, but this is node 7")
        c.holdfast("backup", c.dir + "/backup.db")
        c.holdfast("member", "relocate", "--nodes", c.addresses())
        c.holdfast("drain", "n7", "--force")
        expect(new.wait_exit() == 0, "its end")
