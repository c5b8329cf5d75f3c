"""How the Python client treats slow nodes. Scripted servers decide the order of events, so no test measures time."""
import contextlib
import itertools
import selectors
import socketserver
import threading
import time
from unittest import mock

from cluster import wait_for
from job_shell import same
from python_programs import holdfast, raises

DISCOVERED = b"+cluster_id:c\r\n"
SILENCE = b""


class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        with contextlib.suppress(ConnectionError):
            for line in self.rfile:
                words = [self.rfile.readline() and self.rfile.readline().strip() for _ in range(int(line[1:]))]
                name = b" ".join(words[:2]) if words[0] == b"SESSION" else words[0]
                self.wfile.write(self.server.replies.get(name.decode(), lambda: b":1\r\n")())


@contextlib.contextmanager
def scripted(*nodes, timeout=20, **options):
    """Yields a client. Each node maps the names of commands to functions that return the reply."""
    with contextlib.ExitStack() as stack:
        addresses = []
        for replies in nodes:
            server = stack.enter_context(socketserver.ThreadingTCPServer(("127.0.0.1", 0), Handler))
            server.daemon_threads = True
            server.replies = {"MEMBER": lambda: DISCOVERED, "COMMAND": lambda: b"*1\r\n$-1\r\n"} | replies
            threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
            stack.callback(server.shutdown)
            addresses.append("127.0.0.1:%d" % server.server_address[1])
        yield stack.enter_context(holdfast.Client(addresses, profile="none", timeout=timeout, **options))


def in_order_of_arrival(*replies):
    """Returns the script of a command for all nodes. Later copies get the last reply."""
    arrivals = itertools.count()
    return lambda: replies[min(next(arrivals), len(replies) - 1)]()


def test_the_handshake_is_one_write():
    """The node replies to the login only after the last command of the handshake."""
    node = {"AUTH": lambda: SILENCE, "SELECT": lambda: SILENCE, "MEMBER": lambda: b"+OK\r\n+OK\r\n" + DISCOVERED}
    with scripted(node, password="secret", database=3) as client:
        same(client.read("DBSIZE"), 1)


def test_a_slow_handshake_is_not_abandoned():
    with scripted({"MEMBER": lambda: time.sleep(1.2) or DISCOVERED}) as client:
        same(client.read("DBSIZE"), 1)


def test_the_first_copy_can_reply_after_the_second_was_sent():
    was_copied = threading.Event()
    node = {"ONCE": in_order_of_arrival(lambda: was_copied.wait() and b":7\r\n", lambda: was_copied.set() or SILENCE)}
    with scripted(node, node) as client:
        same(client.write("INCR", "n"), 7)


def test_a_rejection_is_in_doubt_while_another_copy_has_no_reply():
    for code in (b"SESSIONEXPIRED", b"MISCONF", b"NOPERM", b"NOAUTH", b"CLUSTERDOWN"):
        node = {"ONCE": in_order_of_arrival(lambda: SILENCE, lambda: b"-%s no\r\n" % code),
                "SESSION KEEPALIVE": lambda: b"-SESSIONEXPIRED no\r\n"}
        with scripted(node, node, timeout=1) as client, client.session() as session, raises(holdfast.Unknown):
            session.write("INCR", "n")


def test_two_nodes_reject_a_password_at_the_same_moment():
    """The first rejection ends the other handshake, whose reply is ready too."""
    wait, have_both_sent = holdfast._link.wait, threading.Event()

    def wait_for_both(events, seconds):
        if list(events.values()) != [selectors.EVENT_READ] * 2:
            return wait(events, seconds)
        have_both_sent.set()
        return {fd for each in events.items() for fd in wait(dict([each]), 20)}

    node = {"AUTH": lambda: have_both_sent.wait() and b"-WRONGPASS no\r\n"}
    with mock.patch.object(holdfast._link, "wait", wait_for_both):
        with scripted(node, node, password="wrong") as client, raises(holdfast.Denied):
            client.read("DBSIZE")


def test_a_renewal_opens_a_second_connection_to_a_silent_node():
    was_copied = threading.Event()
    node = {"SESSION KEEPALIVE": in_order_of_arrival(
        lambda: was_copied.wait() and b"-SESSIONEXPIRED no\r\n", lambda: was_copied.set() or SILENCE)}
    with scripted(node, session_ttl=3) as client, client.session() as session:
        wait_for(lambda: session._lease.has_ended, 20, "the reply on the first connection")


def test_a_server_that_does_not_speak_resp_is_named():
    for reply in (b"HTTP/1.1 400 Bad Request\r\n", b"$many\r\n", b"\r\n"):
        with scripted({"DBSIZE": lambda: reply}) as client, raises(holdfast.ProtocolError, "is not a Holdfast node"):
            client.read("DBSIZE")
