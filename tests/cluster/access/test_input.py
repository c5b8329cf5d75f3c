"""Bad input to a real node: from clients, from peers and from whoever starts it. The cluster goes on."""
import contextlib
import os
import random
import socket

from cluster import SEED, Cluster, Node, expect, free_ports, wait_for
from faults.network import own_network, run
from stock import write
from wire import ReplyError

EXIT_USAGE, EXIT_DATA_DIR, EXIT_LISTEN = 1, 2, 3
GARBAGE_ROUNDS = 200


def still_serves(c):
    for n in c.nodes:
        expect(n.alive(), "%s died", n)
        expect(n.call("INCR", "still_serves") > 0, "%s does not serve", n)


def raw(port, data, timeout=20.0):
    """Sends the bytes and a half-close, and reads until the node closes the connection or stays silent."""
    with socket.create_connection(("127.0.0.1", port), timeout=timeout) as s, contextlib.suppress(OSError):
        s.sendall(data)
        s.shutdown(socket.SHUT_WR)
        while s.recv(65536):
            pass


def test_client_past_every_limit():
    """Settings may allow more than the log can hold."""
    with Cluster(2, max_value_bytes="100m", max_request_bytes="200m", request_timeout_ms=20000) as c:
        for n in c.nodes:
            try:
                n.call("SET", "k", b"x" * (64 << 20), timeout=60)
                expect(False, "a value that no log entry holds was taken")
            except ReplyError as e:
                expect(e.code == "TOOLARGE", "a value that no log entry holds was answered '%s'", e)
        still_serves(c)


def test_client_garbage():
    chance = random.Random(SEED)
    pieces = [b"*", b"$", b"\r\n", b"-1", b"3", b"SET", b"GET", b"k", b"\x00", b"\xff", b" ", b'"', b"PING\r\n", b"*2\r\n$3\r\nGET\r\n$1\r\nk\r\n"]
    with Cluster() as c:
        for i in range(GARBAGE_ROUNDS):
            if i % 2:
                data = bytes(chance.randrange(256) for _ in range(chance.randrange(1, 400)))
            else:
                data = b"".join(chance.choice(pieces) for _ in range(chance.randrange(1, 60)))
            raw(c.nodes[i % 3].port, data, timeout=3.0)
        still_serves(c)


def test_client_takes_all_file_descriptors():
    """However many connect, the node keeps those for its log."""
    with Cluster(1, segment_bytes="64k") as c:
        node = c.nodes[0]
        node.kill()
        node.prefix = ["prlimit", "--nofile=400"]
        node.start()
        c.wait_ready()
        refused = node.wire()
        try:
            refused.call("CONFIG", "SET", "maxclients", "1000")
            expect(False, "more clients than file descriptors were promised")
        except ReplyError as e:
            expect("open-file limit allows 144 clients" in str(e), "CONFIG SET maxclients: %s", e)
        with node.wire(20) as w:
            crowd = [socket.create_connection((node.host, node.port)) for _ in range(600)]
            for i in range(20):
                w.pipeline([("SET", "k%d" % k, "v" * 1000) for k in range(i * 100, i * 100 + 100)])
            for s in crowd:
                s.close()
        refused.close()
        wait_for(lambda: node.call("INCR", "still_serves"), 10, "room for others")
        expect(node.alive(), "the node died")


def test_pipelines_keep_order():
    """A deep pipeline mixes reads, writes and local commands, on a leader and on a follower."""
    with Cluster(2) as c:
        for n in c.nodes:
            with n.wire(30) as w:
                commands, want = [("SET", "p", 0)], ["OK"]
                for i in range(1, 201):
                    commands += [("INCR", "p"), ("GET", "p"), ("ECHO", "e%d" % i), ("SET", "q", i), ("PING",), ("GET", "q")]
                    want += [i, b"%d" % i, b"e%d" % i, "OK", "PONG", b"%d" % i]
                for i, (got, wanted) in enumerate(zip(w.pipeline(commands), want)):
                    expect(got == wanted, "reply %d of %s is %r instead of %r", i, n, got, wanted)


def leader_stays(c, chance):
    """Is it the same one after garbage has come to all peer ports?"""
    leader = c.wait_leader()
    for n in c.nodes:
        raw(n.peer_port, b"GET / HTTP/1.1\r\nHost: x\r\n\r\n")
        raw(n.peer_port, b"*1\r\n$4\r\nPING\r\n")
        raw(n.peer_port, b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03" + bytes(200))
        raw(n.peer_port, b"\xff" * 100000)
        for _ in range(20):
            raw(n.peer_port, bytes(chance.randrange(256) for _ in range(chance.randrange(1, 600))), timeout=3.0)
    silent = [socket.create_connection(("127.0.0.1", n.peer_port)) for n in c.nodes for _ in range(10)]
    still_serves(c)
    for s in silent:
        s.close()
    return c.wait_leader() is leader


def test_peer_port_garbage():
    chance = random.Random(SEED)
    with Cluster() as c:
        # A busy machine may elect another leader by itself, but not every time.
        wait_for(lambda: leader_stays(c, chance), 20, "garbage on peer ports that does not cost the leader its place")
        c.wait_same_state()


def refuses_to_start(node, code, words, **settings):
    """It exits with this code within a moment, and its log says words."""
    if os.path.exists(node.log):
        os.remove(node.log)
    node.start(**settings)
    got = node.wait_exit(10)
    text = node.log_text()
    expect(got == code, "exit code %s instead of %d; it said: %s", got, code, text[-300:])
    for word in words:
        expect(word in text, "nothing about '%s' in: %s", word, text[-300:])


def test_directories_and_ports_that_cannot_be_used():
    with Cluster(1) as c:
        owner, second = c.nodes[0], Node(c, 1, *free_ports(2), name="second")
        refuses_to_start(second, EXIT_DATA_DIR, ["another process"], data_dir=owner.dir)
        blocker = write(c.dir + "/a_file", b"")
        refuses_to_start(second, EXIT_DATA_DIR, [blocker], data_dir=blocker + "/data")
        refuses_to_start(second, EXIT_LISTEN, [str(owner.port)], listen=owner.address())
        refuses_to_start(second, EXIT_LISTEN, [str(owner.peer_port)], peer_listen=owner.peer_address())
        still_serves(c)


def test_an_address_that_comes_later():
    """As at the start of a machine, a container or a VPN."""
    with own_network(), contextlib.closing(Cluster(1)) as c:
        node = c.nodes[0]
        node.start(listen="198.51.100.7:%d" % node.port, protected_mode="no")
        wait_for(lambda: "does not have that address yet" in node.log_text(), 10, "the node to wait")
        run("ip", "address", "add", "198.51.100.7/32", "dev", "lo")
        wait_for(lambda: "serves clients on 198.51.100.7" in node.log_text(), 20, "the node to serve")


def test_bad_settings():
    with contextlib.closing(Cluster(1)) as c:
        node, path = c.nodes[0], os.path.join(c.dir, "bad.conf")
        for text, line, words in [
            ("node_id = 1\nno_such_setting = 3\n", 2, ["no_such_setting"]),
            ("\nelection_timeout_ms = soon\n", 2, ["election_timeout_ms"]),
            ("max_clients = -1\n", 1, ["max_clients"]),
            ("members = 1=127.0.0.1:70000\n", 1, ["members"]),
            ("this is no setting\n", 1, []),
        ]:
            refuses_to_start(node, EXIT_USAGE, ["%s:%d" % (path, line)] + words, config=write(path, text.encode()))
        refuses_to_start(node, EXIT_USAGE, ["no-such-flag"], no_such_flag=1)
        refuses_to_start(node, EXIT_USAGE, ["missing.conf"], config=os.path.join(c.dir, "missing.conf"))
