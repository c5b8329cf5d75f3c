"""One non-blocking connection to one node, so that a single thread can wait for several nodes.

A method that waits is a generator. It yields whenever the socket would block, and the caller resumes it when `wait`
reports the connection as ready. The connection has no timeout of its own."""
import contextlib
import errno
import os
import selectors
import socket
import ssl
from collections.abc import Generator, Iterator, Mapping, Sequence
from typing import Any, TypeVar

from ._errors import ProtocolError, from_reply
from ._profile import Access, Address
from ._values import as_text

T = TypeVar("T")
Io = Generator[None, None, T]
Command = Sequence[bytes]

_CHUNK_BYTES = 64 * 1024
_LOCK_GRACE_MS_MIN = 2000
_RETRANSMISSION_MS = 1000  # Of a lost SYN.
_NODE_TIMEOUT_MS_DEFAULT, _NODE_TIMEOUT_MS_MAX = 1500, 600_000
# Without keepalives, a NAT gateway may silently drop the connection of a waiter.
_TCP_OPTIONS = {"TCP_NODELAY": 1, "TCP_KEEPIDLE": 10, "TCP_KEEPINTVL": 5}


class NodeFailed(Exception):
    """The node cannot serve now. Another node may."""


def has_green_sockets() -> bool:
    """Has gevent or eventlet patched the module socket?"""
    return socket.socket.__module__.startswith(("gevent", "eventlet"))


def wait(events: Mapping[int, int], seconds: float) -> set[int]:
    """Return the descriptors that are ready. poll() needs no descriptor of its own, but eventlet removes it."""
    with getattr(selectors, "PollSelector", selectors.DefaultSelector)() as selector:
        for descriptor, event in events.items():
            selector.register(descriptor, event)
        return {key.fd for key, _ in selector.select(max(seconds, 0.001))}


def timeout_command(seconds: float) -> Command:
    return [b"CLIENT", b"DEADLINE", b"%d" % min(seconds * 1000, _NODE_TIMEOUT_MS_MAX), b"GT"]


def _tls_context(ca: str, access: Access) -> ssl.SSLContext:
    """Trust only the cluster's CA, and not the system's."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    context.load_verify_locations(ca)
    if access.cert:
        context.load_cert_chain(access.cert, access.key, password="")
    return context


class Connection:
    def __init__(self, address: Address) -> None:
        self.address = address
        self.event = selectors.EVENT_WRITE  # The event for which the suspended method waits.
        self.is_accepted = False  # The TCP handshake has succeeded.
        self.is_checked = False  # The node has accepted the login, and belongs to the right cluster.
        self.check_at = 0.0  # When to ask this node for the leader again.
        self.has_declared_capa = False
        self._timeout = _NODE_TIMEOUT_MS_DEFAULT / 1000
        self._lock_grace_ms = 0
        self._n_extra_replies = 0  # Those of `raise_timeout` and `set_lock_grace`, which `receive` discards.
        self._socket: Any = None
        self._pid = os.getpid()
        self._unsent, self._received = bytearray(), bytearray()

    def open(self, access: Access, turn: int) -> Io[None]:
        """If the host has several IP addresses, `turn` selects the first one to try, because some may be silent."""
        with self._translating_errors():
            targets = socket.getaddrinfo(*self.address, socket.AF_UNSPEC, socket.SOCK_STREAM)
            for n in range(len(targets)):
                family, *_, target = targets[(turn + n) % len(targets)]
                try:
                    yield from self._connect(family, target)
                    break
                except OSError:
                    self.close()
                    if n == len(targets) - 1:
                        raise
            if access.ca is not None:
                yield from self._start_tls(_tls_context(access.ca, access))

    def _connect(self, family: int, target: Any) -> Io[None]:
        self._socket = socket.socket(family)
        self._socket.setblocking(False)
        self._socket.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        for name, value in _TCP_OPTIONS.items():
            if hasattr(socket, name):
                self._socket.setsockopt(socket.IPPROTO_TCP, getattr(socket, name), value)
        while (code := self._socket.connect_ex(target)) in (errno.EINPROGRESS, errno.EALREADY):
            yield
        if code not in (0, errno.EISCONN):
            raise OSError(code, os.strerror(code))
        self.is_accepted = True

    def _start_tls(self, context: ssl.SSLContext) -> Io[None]:
        self._socket = context.wrap_socket(self._socket, server_hostname=self.address.host,
                                           do_handshake_on_connect=False)
        while True:
            with self._translating_errors():
                self._socket.do_handshake()
                return
            yield

    @contextlib.contextmanager
    def _translating_errors(self) -> Iterator[None]:
        """Leave the block without an error if the socket would block."""
        try:
            yield
        except BlockingIOError:
            self.event = selectors.EVENT_WRITE if self._unsent else selectors.EVENT_READ
        except ssl.SSLWantReadError:
            self.event = selectors.EVENT_READ
        except ssl.SSLWantWriteError:
            self.event = selectors.EVENT_WRITE
        except OSError as error:
            raise NodeFailed(str(error)) from None

    def _transfer(self) -> bool:
        """Write the queued commands, and then read. Return False if the socket would block."""
        with self._translating_errors():
            while self._unsent:
                del self._unsent[:self._socket.send(self._unsent[:_CHUNK_BYTES])]
            if not (data := self._socket.recv(_CHUNK_BYTES)):
                raise NodeFailed("the node has closed the connection")
            self._received += data
            return True
        return False

    def is_quiet(self) -> bool:
        """An idle connection is usable only if the node has neither closed it nor sent anything."""
        with contextlib.suppress(NodeFailed):
            return not self._received and not self._transfer()
        return False

    def send(self, commands: Sequence[Command]) -> None:
        """Queue the commands. `receive` writes them together."""
        for command in commands:
            self._unsent += b"*%d\r\n" % len(command)
            for word in command:
                self._unsent += b"$%d\r\n%b\r\n" % (len(word), word)

    def send_and_close(self, command: Command) -> bool:
        """Return whether the command was sent. A node executes it even if its sender has disconnected."""
        self.send([command])
        with contextlib.suppress(OSError):
            del self._unsent[:self._socket.send(self._unsent)]
        self.close()
        return not self._unsent

    def raise_timeout(self, seconds: float) -> None:
        """Ask the node to allow the next commands at least so long. It must owe no reply."""
        if seconds > self._timeout:
            self._timeout = seconds
            self._n_extra_replies += 1
            self.send([timeout_command(seconds)])

    def set_lock_grace(self, round_trip: float) -> None:
        """Let this connection's lock waiters stay only as long as a new connection may take. It must owe no reply."""
        if (grace_ms := max(int(_RETRANSMISSION_MS + 5000 * round_trip), _LOCK_GRACE_MS_MIN)) != self._lock_grace_ms:
            self._lock_grace_ms = grace_ms
            self._n_extra_replies += 1
            self.send([[b"CLIENT", b"LOCKGRACE", b"%d" % grace_ms]])

    def receive(self) -> Io[Any]:
        """Return the next reply. An error reply is returned as an exception object."""
        n_extra, self._n_extra_replies = self._n_extra_replies, 0
        for _ in range(n_extra):
            yield from self.receive()
        while (end := self._received.find(b"\r\n")) < 0:
            if not self._transfer():
                yield
        line = self._take(end)
        kind, text = line[:1], line[1:]
        if kind in (b"+", b"-"):
            return as_text(text) if kind == b"+" else from_reply(text.decode(errors="replace"))
        if kind not in (b":", b"$", b"*") or not text.removeprefix(b"-").isdigit():
            raise ProtocolError(f"{self.address} is not a Holdfast node: it sent {line!r:.100}")
        number = int(text)
        if kind == b":":
            return number
        if number < 0:
            return None
        if kind == b"*":
            return (yield from self.receive_many(number))
        while len(self._received) < number + 2:
            if not self._transfer():
                yield
        return as_text(self._take(number))

    def receive_many(self, n: int) -> Io[list[Any]]:
        replies = []
        for _ in range(n):
            replies.append((yield from self.receive()))
        return replies

    def _take(self, length: int) -> bytes:
        """Remove this many bytes from the input, and the CRLF after them."""
        data = bytes(self._received[:length])
        del self._received[:length + 2]
        return data

    def call(self, *command: bytes) -> Io[Any]:
        self.send([command])
        return self.receive()

    def fileno(self) -> int:
        return int(self._socket.fileno())

    def close(self) -> None:
        """A forked child leaves the parent's connection intact. The parent ends it even if a child has a copy."""
        if self._socket:
            if os.getpid() == self._pid:
                with contextlib.suppress(OSError):
                    self._socket.shutdown(socket.SHUT_RDWR)
            self._socket.close()

    def sever(self) -> None:
        """Make all further I/O fail, but keep the descriptor valid: gevent aborts if it waits for a closed one."""
        if self._socket and self.fileno() >= 0:
            with socket.socket(socket.AF_UNIX) as unconnected:
                os.dup2(unconnected.fileno(), self.fileno(), inheritable=False)

    def __del__(self) -> None:
        with contextlib.suppress(Exception):
            self.close()
