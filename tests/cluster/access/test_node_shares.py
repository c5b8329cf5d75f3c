"""One user's bug does not use up a node for other users. tests/transcripts/access/shares.txt has the exact rules."""
import contextlib
import select
import socket

import redis

from certs import TlsCluster, TlsWire
from cluster import Cluster, Node, expect, wait_for
from levels import wait_level
from wire import Lost, ReplyError, Wire

MAX_CLIENTS = 40
UNASSIGNED_MIN = 64
UNAVAILABLE = 3


def add_teams(node: Node) -> None:
    for name in "ab":
        node.call("ACL", "SETUSER", name, "on", ">pw", "~*", "&*", "+@all", "-@admin")


def log_in(stack: contextlib.ExitStack, node: Node, user: str) -> Wire:
    wire: Wire = stack.enter_context(node.wire(60))
    wire.call("AUTH", user, "pw")
    return wire


def test_leaks_over_tls_lock_out_neither_another_team_nor_the_administrator() -> None:
    with TlsCluster(1, max_clients=MAX_CLIENTS) as c, contextlib.ExitStack() as stack:
        node = wait_level(c)
        add_teams(node)

        def leak(n: int, *command: str) -> None:
            for _ in range(n):
                with contextlib.suppress(Lost, ReplyError):
                    stack.enter_context(TlsWire(node.port, c.context)).call(*command)
            c.holdfast("set", "k", "v", HOLDFAST_USER="b", HOLDFAST_PASSWORD="pw")

        leak(MAX_CLIENTS + 5, "AUTH", "a", "pw")
        c.holdfast("get", "k", "--timeout", "1s", status=UNAVAILABLE, says="user 'a' has",
                   HOLDFAST_USER="a", HOLDFAST_PASSWORD="pw")
        library = redis.Redis("127.0.0.1", node.port, username="a", password="pw", ssl=True,
                              ssl_ca_certs=c.authority.ca, ssl_certfile=c.user + ".crt", ssl_keyfile=c.user + ".key")
        try:
            library.ping()
            expect(False, "redis-py got a connection")
        except redis.ConnectionError as error:
            expect(str(error) == "max number of clients reached", "redis-py raised %r", error)

        leak(MAX_CLIENTS + UNASSIGNED_MIN, "AUTH", "default", "any")  # The administrator's own leak.
        for _ in range(2 * UNASSIGNED_MIN):  # These never begin their handshake.
            stack.enter_context(socket.create_connection(("127.0.0.1", node.port)))
        wait_for(lambda: int(node.info("clients")["connected_clients"]) <= MAX_CLIENTS + UNASSIGNED_MIN, 20,
                 "a bounded number of clients")
        c.holdfast("status", status=None, says="leader")
        c.holdfast("user", "disable", "a")
        expect(node.call("CLIENT", "KILL", "USER", "a") > 0, "the leaked connections were not there")
        c.holdfast("get", "k", says="v", HOLDFAST_USER="b", HOLDFAST_PASSWORD="pw")


def test_tracking_prefixes_are_shared() -> None:
    with Cluster(1) as c, contextlib.ExitStack() as stack:
        node = wait_level(c)
        add_teams(node)

        def track(user: str, n: int) -> bool:
            wire = log_in(stack, node, user)
            prefixes = [x for i in range(n) for x in ("PREFIX", "%01000d" % i)]
            target = log_in(stack, node, user).call("CLIENT", "ID")
            wire.send("CLIENT", "TRACKING", "ON", "REDIRECT", target, "BCAST", *prefixes)
            reply = wire.reply()
            expect(reply == "OK" or str(reply).startswith("OVERLOADED"), "CLIENT TRACKING replied %s", reply)
            return bool(reply == "OK")

        for n in 500, 50, 5:
            while track("a", n):
                pass
        expect(track("b", 100), "team a has used up the prefixes")


def test_users_take_turns_at_long_reads() -> None:
    with Cluster(1, request_timeout_ms=120000) as c, contextlib.ExitStack() as stack:
        node = wait_level(c)
        add_teams(node)
        for first in range(0, 200000, 20000):
            node.call("MSET", *(x for i in range(first, first + 20000) for x in ("key:%d" % i, "v")), timeout=60)
        many, other = [log_in(stack, node, "a") for _ in range(60)], log_in(stack, node, "b")
        for wire in many:
            wire.send("KEYS", "*nothing")
        many.pop(0).reply()  # The others are now queued.
        other.call("KEYS", "*nothing")
        done = select.select([wire.sock for wire in many], [], [], 0)[0]
        expect(len(done) < len(many) / 2, "team b waited for %d reads of team a", len(done))
