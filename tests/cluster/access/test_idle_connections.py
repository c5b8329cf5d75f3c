"""Idle and slow connections do not lock probes, clients or peers out of a node's ports."""
import contextlib
import http.client
import os
import resource
import socket

from certs import TlsCluster, TlsWire
from cluster import BUSY, PATIENCE, Cluster, expect, free_ports, wait_for

TIMEOUT_S = 10 * PATIENCE * BUSY
HTTP_CONNECTIONS_MAX = 256
HANDSHAKES_MAX = 1024
HALF_A_REQUEST = b"GET /livez HTTP/1.1\r\nHost: "
HALF_A_CLIENT_HELLO = b"\x16\x03\x01\x02\x00\x01"


@contextlib.contextmanager
def connections(port, n, first_bytes=b"", source="127.0.0.1"):
    """n connections. Every second one sends first_bytes; then all stay silent."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (max(soft, 4096), hard))
    with contextlib.ExitStack() as stack:
        sockets = []
        for i in range(n):
            sockets.append(stack.enter_context(socket.create_connection(("127.0.0.1", port), TIMEOUT_S, (source, 0))))
            if i % 2:
                with contextlib.suppress(ConnectionError):
                    sockets[-1].sendall(first_bytes)
        yield sockets


def is_closed(s):
    s.setblocking(False)
    try:
        while s.recv(1000):  # A TLS alert may come first.
            pass
        return True
    except BlockingIOError:
        return False
    except ConnectionError:
        return True


def http_client(port, context=None):
    if context:
        return http.client.HTTPSConnection("127.0.0.1", port, timeout=TIMEOUT_S, context=context)
    return http.client.HTTPConnection("127.0.0.1", port, timeout=TIMEOUT_S)


def status_of(client, path):
    client.request("GET", path)
    reply = client.getresponse()
    reply.read()
    return reply.status


def expect_probes_pass(port, context=None):
    for path in "/livez", "/readyz", "/metrics":
        with contextlib.closing(http_client(port, context)) as client:
            expect(status_of(client, path) == 200 or path == "/readyz", "%s failed", path)  # A new leader is not ready yet.


def test_probes_pass_a_full_port():
    port, = free_ports(1)
    with Cluster(1, metrics_listen="127.0.0.1:%d" % port), contextlib.closing(http_client(port)) as scraper:
        status_of(scraper, "/metrics")
        with connections(port, 3 * HTTP_CONNECTIONS_MAX, HALF_A_REQUEST, source="127.0.0.2") as idle:
            expect_probes_pass(port)
            expect(not is_closed(idle[-1]), "the probes passed only after the idle connections had timed out")
            wait_for(lambda: sum(not is_closed(s) for s in idle) < HTTP_CONNECTIONS_MAX, 2, "the limit to hold")
            expect(status_of(scraper, "/metrics") == 200, "another host lost its connection")
        with connections(port, 2 * HTTP_CONNECTIONS_MAX, b"GET /livez HTTP/1.1\r\nHost: a\r\n\r\n"):
            expect_probes_pass(port)


def test_probes_pass_a_full_https_port():
    port, = free_ports(1)
    with TlsCluster(1, metrics_tls="yes", metrics_listen="127.0.0.1:%d" % port) as c:
        with connections(port, 2 * HTTP_CONNECTIONS_MAX, HALF_A_CLIENT_HELLO) as idle:
            expect_probes_pass(port, c.context)
            expect(not is_closed(idle[-1]), "the probes passed only after the idle connections had timed out")


def test_probes_pass_after_all_connections_end_at_once():
    """The node is paused so that it finds them all closed in one iteration, as when they time out together."""
    port, = free_ports(1)
    with Cluster(1, metrics_listen="127.0.0.1:%d" % port) as c, contextlib.ExitStack() as stack:
        node = c.nodes[0]
        before = len(os.listdir("/proc/%d/fd" % node.process.pid))
        for i in range(4):
            stack.enter_context(connections(port, 8, source="127.0.0.%d" % (2 + i)))
        wait_for(lambda: len(os.listdir("/proc/%d/fd" % node.process.pid)) >= before + 24, 10, "the node to accept them")
        node.pause()
        stack.close()
        node.resume()
        expect_probes_pass(port)


def test_probes_pass_without_file_descriptors():
    port, = free_ports(1)
    with Cluster(1, metrics_listen="127.0.0.1:%d" % port, segment_bytes="64k") as c:
        node = c.nodes[0]
        node.kill()
        node.prefix = ["prlimit", "--nofile=400"]
        node.start()
        c.wait_ready()
        with node.wire() as w, connections(port, 400), connections(node.port, 400), connections(node.peer_port, 100):
            expect_probes_pass(port)
            replies = w.pipeline([("SET", "k%d" % i, "v" * 1000) for i in range(500)])
            expect(set(replies) == {"OK"}, "the log found no file descriptors: %s", set(replies))


def test_a_tls_client_passes_idle_handshakes():
    with TlsCluster(1, tls_only="yes", tcp_backlog=2 * HANDSHAKES_MAX) as c:
        node = c.nodes[0]
        with connections(node.port, HANDSHAKES_MAX + 50) as idle, TlsWire(node.port, c.context) as w:
            expect(w.call("PING") == "PONG", "the client was not served")
            expect(is_closed(idle[0]), "the oldest handshake was not evicted")
