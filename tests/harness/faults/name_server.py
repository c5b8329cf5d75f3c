"""name_server.py - a DNS server on loopback, in private network and mount namespaces. Needs root."""
import concurrent.futures
import functools
import ipaddress
import os
import socket
import struct
import tempfile
import threading
from typing import Callable

from cluster import Unavailable
from faults.network import CLONE_NEWNET, libc, run

CLONE_NEWNS = 0x20000
LIVE, DEAD = "127.0.0.53", "127.0.0.54"
RECORD_TYPES = {4: 1, 6: 28}  # A and AAAA, by IP version.
ANSWER, NO_SUCH_NAME = 0x8180, 0x8183


def bind_dns(host: str) -> socket.socket:
    s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    s.bind((host, 53))
    return s


class NameServer:
    def __init__(self, directory: str) -> None:
        self.records: dict[str, list[str]] = {}
        self.is_silent = False
        self.n_queries = 0
        self.answered: set[bytes] = set()  # The questions: a name and a record type.
        self.directory = directory
        self.live, self.dead = bind_dns(LIVE), bind_dns(DEAD)
        self.write("nsswitch.conf", "hosts: files dns\n")
        self.put_behind_dead_server(0)
        for name in "nsswitch.conf", "resolv.conf":
            run("mount", "-n", "--bind", os.path.join(directory, name), "/etc/" + name, on_error=Unavailable)
        self.thread = threading.Thread(target=self.serve)
        self.thread.start()

    def write(self, name: str, text: str) -> None:
        """Overwrites in place, so that a concurrent lookup never sees an empty file."""
        with open(os.open(os.path.join(self.directory, name), os.O_WRONLY | os.O_CREAT, 0o644), "wb") as f:
            f.write(text.ljust(200, "\n").encode())

    def put_behind_dead_server(self, timeout_s: int) -> None:
        """Every lookup then takes timeout_s seconds. 0 removes the dead server."""
        dead = f"options timeout:{timeout_s}\nnameserver {DEAD}\n" if timeout_s else ""
        self.write("resolv.conf", f"{dead}nameserver {LIVE}\n")

    def reply_to(self, query: bytes) -> bytes:
        labels, at = [], 12
        while query[at]:
            labels.append(query[at + 1:at + 1 + query[at]].decode())
            at += 1 + query[at]
        name, kind = ".".join(labels), int.from_bytes(query[at + 1:at + 3], "big")
        addresses = map(ipaddress.ip_address, self.records.get(name, []))
        found = [a.packed for a in addresses if RECORD_TYPES[a.version] == kind]
        head = query[:2] + struct.pack(">5H", ANSWER if name in self.records else NO_SUCH_NAME, 1, len(found), 0, 0)
        return head + query[12:at + 5] + b"".join(struct.pack(">3HIH", 0xC00C, kind, 1, 0, len(a)) + a for a in found)

    def serve(self) -> None:
        while True:
            query, sender = self.live.recvfrom(512)
            if not query:
                return
            self.n_queries += 1
            if not self.is_silent:
                self.live.sendto(self.reply_to(query), sender)
                self.answered.add(query[12:])

    def close(self) -> None:
        self.dead.sendto(b"", (LIVE, 53))
        self.thread.join()
        self.live.close()
        self.dead.close()


def with_name_server(test: Callable[[NameServer], None]) -> Callable[[], None]:
    """Runs the test on a thread of its own, so that the namespaces end with that thread."""

    def isolated() -> None:
        if libc.unshare(CLONE_NEWNET | CLONE_NEWNS) != 0:
            raise Unavailable("this user cannot create namespaces")
        run("mount", "-n", "--make-rprivate", "/", on_error=Unavailable)
        run("ip", "link", "set", "lo", "up")
        with tempfile.TemporaryDirectory() as directory:
            server = NameServer(directory)
            try:
                test(server)
            finally:
                server.close()

    @functools.wraps(test)
    def on_thread() -> None:
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            pool.submit(isolated).result()

    return on_thread
