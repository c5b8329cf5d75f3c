"""One connection to one node. This is the only module that uses redis-py.

It uses the class Connection and not the class Redis, whose retries, timeouts and conversions of replies differ between
versions."""
import contextlib
import socket
import ssl
from collections.abc import Iterator, Sequence
from typing import Any

import redis
import redis.connection

from ._errors import ProtocolError, from_reply
from ._profile import Access, Address, password_oddity
from ._text_file import pem_path
from ._values import as_bytes, as_text

Command = Sequence[bytes]

_CHUNK_BYTES = 256 * 1024
_KEEPALIVE = {getattr(socket, name): value for name, value in (("TCP_KEEPIDLE", 10), ("TCP_KEEPINTVL", 5))
              if hasattr(socket, name)}  # Otherwise a NAT gateway may silently drop the connection of a waiter.
_redis: Any = redis  # Only newer versions have type information.


class NodeFailed(Exception):
    """The node cannot serve now. Another node may."""


def has_green_sockets() -> bool:
    """Has gevent or eventlet patched the module socket?"""
    return socket.socket.__module__.startswith(("gevent", "eventlet"))


def _keep_error_text(*arguments: Any) -> Any:
    """redis-py removes the codes that it knows from an error, and each version knows different ones."""
    return redis.ResponseError(arguments[-1])


def _connect_with_tls(connection: Any) -> ssl.SSLSocket:
    """redis-py would trust the system's CAs in addition to the cluster's."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    with pem_path(connection.ca_certs) as ca:
        context.load_verify_locations(ca)
    if connection.certfile:
        with pem_path(connection.certfile) as cert, pem_path(connection.keyfile or connection.certfile) as key:
            context.load_cert_chain(cert, key, password="")
    with _redis.Connection._connect(connection) as plain:
        return context.wrap_socket(plain, server_hostname=connection.host)


_Parser = type("Parser", (_redis.connection.DefaultParser,), {"parse_error": _keep_error_text})
_TlsConnection = type("TlsConnection", (_redis.SSLConnection,), {"_connect": _connect_with_tls})


def _convert(reply: Any) -> Any:
    if isinstance(reply, bytes):
        return as_text(reply)
    if isinstance(reply, list):
        return [_convert(item) for item in reply]
    return from_reply(str(reply)) if isinstance(reply, redis.ResponseError) else reply


class Connection:
    """`timeout` limits each pause in the middle of a handshake, a request or a reply."""

    def __init__(self, address: Address, access: Access, database: int, timeout: float) -> None:
        self.address = address
        self._oddity = password_oddity(access.password or "")
        self.has_declared_capa = False
        self.check_at = 0.0  # When to ask this node for the leader again.
        options: dict[str, Any] = {"host": address.host, "port": address.port, "db": database, "parser_class": _Parser,
                                   "socket_timeout": timeout, "socket_connect_timeout": timeout,
                                   "socket_keepalive": True, "socket_keepalive_options": _KEEPALIVE}
        if _redis.VERSION[0] != 4:
            options.update(protocol=2)
        if access.password is not None:
            options.update(username=access.user, password=as_bytes(access.password))
        if access.ca is not None:
            options.update(ssl_ca_certs=access.ca, ssl_certfile=access.cert, ssl_keyfile=access.key,
                           ssl_cert_reqs="required", ssl_check_hostname=True)
        self._raw = (_redis.Connection if access.ca is None else _TlsConnection)(**options)
        with self._closing_on_error():
            self._raw.connect()

    @contextlib.contextmanager
    def _closing_on_error(self) -> Iterator[None]:
        try:
            yield
        except BaseException as error:
            self.close()
            if isinstance(error, redis.ResponseError):  # Of AUTH or SELECT.
                has_hint = self._oddity and str(error).startswith("WRONGPASS ")
                hint = f" (this client's password {self._oddity})" if has_hint else ""
                raise from_reply(f"{error}{hint}") from None
            if isinstance(error, redis.InvalidResponse):
                raise ProtocolError(f"{self.address} is not a Holdfast node: {error!s:.100}") from None
            if isinstance(error, (redis.RedisError, OSError)):
                raise NodeFailed(str(error)) from None
            raise

    def send(self, commands: Sequence[Command]) -> None:
        data = memoryview(b"".join(self._raw.pack_commands([tuple(command) for command in commands])))
        with self._closing_on_error():
            self._raw.send_packed_command([data[at:at + _CHUNK_BYTES] for at in range(0, len(data), _CHUNK_BYTES)])

    def fileno(self) -> int:
        return int(self._raw._sock.fileno())

    def can_read(self, seconds: float) -> bool:
        with self._closing_on_error():
            return bool(self._raw.can_read(seconds))

    def receive(self) -> Any:
        """Return the next reply. An error reply is returned as an exception object."""
        with self._closing_on_error():
            try:
                return _convert(self._raw.read_response())
            except redis.ResponseError as error:
                return _convert(error)

    def call(self, *command: bytes) -> Any:
        self.send([command])
        return self.receive()

    def close(self) -> None:
        """In a forked child, redis-py leaves the parent's connection intact."""
        self._raw.disconnect()
