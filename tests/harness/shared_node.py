"""One node with a manual clock, which the tests of a file share. runner.py passes it as the parameter `node`."""
import contextlib
import inspect
import os
import shutil
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from cluster import Cluster, expect
from job_shell import Shell
from levels import NEWEST_LEVEL, wait_level
from wire import Lost, ReplyError

TICK_S, TICK_S_MAX = 0.02, 0.2
RESETS = ("CLIENT UNPAUSE", "FLUSHALL", "SCRIPT FLUSH", "CLOCK ADVANCE 1000", "SLOWLOG RESET", "LATENCY RESET",
          "ACL LOG RESET", "CONFIG RESETSTAT")


class SharedNode(Cluster):
    """A cluster of one node. It also has the attributes of that node, such as call(), wire(), info() and kill()."""

    def __init__(self, **settings: object) -> None:
        super().__init__(1, manual_clock="yes", **settings)

    def __getattr__(self, name: str) -> Any:
        return getattr(self.__dict__["nodes"][0], name)

    def start(self) -> "SharedNode":
        """Starts the node, also after kill(), and waits until it accepts all commands."""
        super().start()
        wait_level(self, int(self.settings.get("feature-level-max") or NEWEST_LEVEL))
        return self

    def advance(self, seconds: float) -> None:
        """Moves the clock, and returns when everything that became due has taken effect."""
        self.call("CLOCK", "ADVANCE", round(seconds * 1000), timeout=120)

    @contextlib.contextmanager
    def ticking(self) -> Iterator[None]:
        """Lets time pass during the block, for a client that waits for a short timer. A stall does not count."""
        def tick() -> None:
            last = time.monotonic()
            while not has_ended.wait(TICK_S):
                before, last = last, time.monotonic()
                self.advance(min(last - before, TICK_S_MAX))

        has_ended = threading.Event()
        with ThreadPoolExecutor(1) as pool:
            ticker = pool.submit(tick)
            try:
                yield
            finally:
                has_ended.set()
            ticker.result()

    def fingerprint(self) -> tuple[object, ...]:
        """The hash covers all replicated data, including users and jobs."""
        info = self.info("everything")
        return info["process_id"], info["connected_clients"], info["state_hash"], self.call("CONFIG", "GET", "*")

    def clear(self) -> None:
        """Deletes the keys, sessions, locks, scripts and statistics, and the files of the test."""
        with self.wire() as wire:
            for session in wire.call("SESSION", "LIST"):
                wire.call("SESSION", "CLOSE", session[1])
            for command in RESETS:
                wire.call(*command.split())
        for path in set(Path(self.dir).iterdir()) - {Path(self.nodes[0].dir), Path(self.nodes[0].log)}:
            if path.is_dir() and not path.is_symlink():
                shutil.rmtree(path)
            else:
                path.unlink()


class NodeKeeper:
    """Gives each test a node that is as good as new. A node that clear() cannot restore is replaced."""

    def __init__(self, settings: dict[str, object]) -> None:
        self.settings = settings
        self.node: SharedNode | None = None
        self.when_new: tuple[object, ...] = ()

    def run(self, test: Callable[..., object]) -> object:
        try:
            if self.node is None:
                self.node = SharedNode(**self.settings)
                self.when_new = self.node.start().fingerprint()
            offered = dict(node=self.node, sh=Shell(self.node.addresses()))
            note = test(**{name: offered[name] for name in inspect.signature(test).parameters if name in offered})
            expect(self.node.process is None or self.node.alive(), "the node has exited")
        except BaseException as error:
            self.close(error)
            raise
        if not self.restore(self.node):
            self.close()
        return note

    def restore(self, node: SharedNode) -> bool:
        with contextlib.suppress(Lost, ReplyError):
            if node.up() and not node.login:
                node.clear()
                return node.fingerprint() == self.when_new
        return False

    def cpu_seconds(self) -> float:
        """The CPU time of the running node, which os.times() counts only after its exit."""
        if not self.node or not self.node.alive():
            return 0
        fields = Path("/proc/%d/stat" % self.node.process.pid).read_text().rpartition(")")[2].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def close(self, failure: BaseException | None = None) -> None:
        node, self.node = self.node, None
        if node:
            node.close(failure)
