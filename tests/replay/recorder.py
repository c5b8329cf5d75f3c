"""A node of a release, with a client that makes every reply part of the state, and notes the state hash after it."""
import os
import tarfile
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from cluster import Cluster, Node, wait_for
from wire import ReplyError, Wire

DAY_MS = 24 * 3600 * 1000
TIMEOUT_S = 300
PASSWORD = "secret"
MEMBERS = "1=127.0.0.1:1"  # A node without peers does not use its address.
# Small segments unpack quickly, and the log is never compacted.
SETTINGS = dict(members=MEMBERS, segment_bytes="256k", log_keep_entries=10 ** 9, request_timeout_ms=60000)
# The state, and the files that a node creates again.
OMITTED_FILES = ("state.db", "run-", "spare-", "lock")
SCRIPT_OF_CALL = "return redis.pcall(unpack(ARGV))"
LEVEL_OF_EFFECTS = 4  # From this level, a replay runs no scripts.

Words = Sequence[object]


class Client:
    """A connection of one user. Its session stores the replies until the next checkpoint."""

    def __init__(self, node: Node, user: str) -> None:
        self.node, self.user = node, user
        self.wire = self.connect()
        self.session = self.wire.call("SESSION", "OPEN", "TTL", DAY_MS, "NAME", "recorder")
        self.lock = f"guard:{self.session}"
        self.token = self.wire.call("LOCK", "ACQUIRE", self.lock, self.session)
        self.sequence = 0

    def connect(self) -> Wire:
        wire: Wire = self.node.wire(TIMEOUT_S)
        if self.user != "default":
            wire.call("AUTH", self.user, PASSWORD)
        return wire

    def once(self, commands: Sequence[Words]) -> list[Words]:
        acknowledged = self.sequence
        self.sequence += len(commands)
        return [("ONCE", self.session, acknowledged + i, *(("ACK", acknowledged) if i == 1 else ()), *words)
                for i, words in enumerate(commands, 1)]

    def guarded(self, words: Words) -> Words:
        """ONCE accepts a read only in this form."""
        return ("GUARD", self.lock, self.token, *words)


class Recorder:
    """The methods return error replies, and do not raise them."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.node: Node = cluster.nodes[0]
        self.hashes: dict[int, str] = {}
        self.blocked: list[Wire] = []
        self.connect()
        rows = [row for command in self.observer.call("COMMAND") for row in (command, *command[9])]
        self.flags: dict[str, list[str]] = {row[0].decode(): row[2] for row in rows}

    def connect(self) -> None:
        self.observer: Wire = self.node.wire(TIMEOUT_S)
        self.clients: dict[str, Client] = {}
        self.log_in("default")
        self.checkpoint()

    def log_in(self, user: str) -> None:
        if user not in self.clients:
            self.clients[user] = Client(self.node, user)
        self.client = self.clients[user]

    def checkpoint(self) -> None:
        info = dict(line.split(":", 1) for line in self.look("INFO", "holdfast").decode().split() if ":" in line)
        self.hashes[int(info["applied_index"])] = info["state_hash"]
        self.level = int(info.get("feature_level", 1))

    def look(self, *words: object) -> Any:
        """Runs a read, which leaves no trace in the log."""
        return self.observer.pipeline([words])[0]

    def send(self, commands: Sequence[Words]) -> list[Any]:
        replies: list[Any] = self.client.wire.pipeline(commands)
        self.checkpoint()
        return replies

    def store_all(self, commands: Sequence[Words]) -> list[Any]:
        """Runs writes, and stores their replies."""
        return self.send(self.client.once(commands))

    def store(self, *words: object) -> Any:
        return self.store_all([words])[0]

    def storable(self, words: Words) -> Words:
        names = [str(word, "latin-1").lower() if isinstance(word, bytes) else str(word).lower() for word in words[:2]]
        flags = self.flags.get("|".join(names), self.flags.get(names[0], []))
        return self.client.guarded(words) if "readonly" in flags else words

    def run(self, words: Words) -> Any:
        """Runs a read or a write. A script repeats a command that failed, because its arguments may have been
        rejected before they reached the log."""
        reply = self.store(*self.storable(words))
        if isinstance(reply, ReplyError) and reply.code == "ERR" and self.level < LEVEL_OF_EFFECTS:
            return self.store(*in_script(words))
        return reply

    def block(self, words: Words) -> None:
        """Sends a command that waits, on a connection of its own."""
        index = max(self.hashes)
        self.blocked.append(self.client.connect())
        self.blocked[-1].send(*words)

        def is_applied() -> bool:
            self.checkpoint()
            return max(self.hashes) > index

        wait_for(is_applied, 20, f"the entry of {words}")

    def pause(self, seconds: float) -> None:
        """Lets the node's timers fire."""
        self.send([("BLPOP", "pause", seconds)])

    def restart(self, **settings: object) -> None:
        self.node.kill()
        self.node.start(**settings)
        self.cluster.wait_ready()
        self.connect()

    def kill_and_pack(self, archive: Path) -> None:
        self.log_in("default")
        self.send([("SELECT", 0), ("SET", "recorded", "to the end")])
        self.node.kill()
        lines = (f"{index} {state_hash}\n" for index, state_hash in sorted(self.hashes.items()))
        Path(self.node.dir, "hashes").write_text("".join(lines), encoding="ascii")
        with tarfile.open(archive, "w:xz") as tar:
            for name in sorted(os.listdir(self.node.dir)):
                if not name.startswith(OMITTED_FILES):
                    tar.add(os.path.join(self.node.dir, name), name)


def in_script(words: Words) -> Words:
    return ("EVAL", SCRIPT_OF_CALL, 0, *words)
