"""Runs the examples of docs/guides/lock-libraries.md in several contenders, while leaders fail.

A contender runs one example in a loop, and continues after errors. Its critical section appends "enter ID" and
"leave ID" to the file `events`, so the order of the lines shows any overlap. If the file `hold` exists, the contender
also appends "hold ID", and stays in the critical section until the file is removed.
"""
import re
import sys
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from application import Application, guide_blocks
from cluster import Cluster, Node, expect, wait_for

CONTENDERS = 4
SECTIONS = 5  # How many critical sections each contender must complete to show progress.
DEADLINE_S = 100  # Each lost reply can leave the lock taken for its TTL of 30 s.


@dataclass
class LockLibrary:
    name: str
    program: list[str]
    renewed_key: str | None = None  # The key of the lock, if the example renews it.


NODE_PROGRAM = ["node", "lock_app.js"]
LOCK_LIBRARIES = [
    LockLibrary("redlock", [*NODE_PROGRAM, "redlock.js"], renewed_key="report"),
    LockLibrary("redis-semaphore", [*NODE_PROGRAM, "redis-semaphore.js"]),
    LockLibrary("redis-py", [sys.executable, "lock_app.py", "redis-py.py"]),
    LockLibrary("laravel", ["php", "lock_app.php", "laravel.php"]),
    LockLibrary("symfony", ["php", "lock_app.php", "symfony.php"]),
]
WITHOUT_LOCK = LockLibrary("none", [*NODE_PROGRAM, "without-lock.js"])


def client_setup(language: str) -> str:
    """Returns the Sentinel example of connecting.md, without the sample command in its last line."""
    [code] = [block.code for block in guide_blocks("connecting.md") if block.language == language]
    return "".join(code.splitlines(keepends=True)[:-1])


class Contenders:
    def __init__(self, app: Application, library: LockLibrary):
        self.app = app
        self.hold_file = Path(app.directory, "hold")
        app.save("client.js", client_setup("js") + "module.exports = redis;\n")
        app.save("client.py", client_setup("python"))
        app.save("without-lock.js", "await work();\n")
        for contender in range(CONTENDERS):
            app.start_worker([*library.program, str(contender)])

    def overlaps(self) -> int:
        """Returns how often a contender has entered the critical section while another was in it."""
        inside = count = 0
        for event in re.findall(r"(?m)^(enter|leave) ", Path(self.app.directory, "events").read_text()):
            count += event == "enter" and inside > 0
            inside += 1 if event == "enter" else -1
        return count

    def wait(self, condition: Callable[[], bool], what: str) -> None:
        """Fails as soon as critical sections overlap or a contender exits."""
        def reached() -> bool:
            result = condition()
            expect(self.overlaps() == 0, "critical sections overlapped before %s", what)
            expect(all(process.poll() is None for _, process in self.app.workers), "a contender has exited")
            return result

        wait_for(reached, DEADLINE_S, what)

    def wait_for_progress(self) -> None:
        before = self.app.events("leave")

        def progressed() -> bool:
            completed = self.app.events("leave") - before
            return all(completed[contender] >= SECTIONS for contender in range(CONTENDERS))

        self.wait(progressed, f"every contender has had the lock {SECTIONS} more times")

    def summary(self) -> str:
        return f"{self.app.events('leave').total()} critical sections, {self.overlaps()} overlaps"


def lock_attempts(node: Node) -> int:
    """Returns how many commands that can acquire a lock the node has completed without an error."""
    stats = node.info("commandstats")
    lines = [stats.get(f"cmdstat_{command}", "") for command in ("set", "eval", "evalsha")]
    counts = [dict(field.split("=") for field in line.split(",")) for line in lines if line]
    return sum(int(count["calls"]) - int(count["failed_calls"]) for count in counts)


def fail_leader_while_held(cluster: Cluster, contenders: Contenders, library: LockLibrary,
                           fault: Callable[[Node], object]) -> Node:
    """One contender keeps the lock until the new leader has refused the others. Returns the old leader."""
    contenders.wait_for_progress()
    contenders.hold_file.touch()
    contenders.wait(lambda: bool(contenders.app.events("hold")), "a contender holds the lock")
    old: Node = cluster.wait_leader()
    fault(old)
    new = cluster.wait_leader()
    # A contender that reconnects during the election may stay with a follower.
    enough = sum(map(lock_attempts, cluster.up())) + 5 * CONTENDERS
    contenders.wait(lambda: sum(map(lock_attempts, cluster.up())) >= enough,
                    "the others have tried the lock under the new leader")
    if key := library.renewed_key:
        ttl_ms = new.call("PTTL", key)
        contenders.wait(lambda: bool(new.call("PTTL", key) > ttl_ms), "the holder has renewed the lock")
    contenders.hold_file.unlink()
    contenders.wait_for_progress()
    return old


def killed_leader(library: LockLibrary, cluster: Cluster, app: Application) -> str:
    contenders = Contenders(app, library)
    fail_leader_while_held(cluster, contenders, library, Node.kill).start()
    cluster.wait_ready().kill()  # This time, the lock is changing hands.
    contenders.wait_for_progress()
    return contenders.summary()


def frozen_leader(library: LockLibrary, cluster: Cluster, app: Application) -> str:
    contenders = Contenders(app, library)
    fail_leader_while_held(cluster, contenders, library, Node.pause)
    return contenders.summary()


def bypassed(_: Cluster, app: Application) -> str:
    """Shows that the other tests would notice a lock that does not provide mutual exclusion."""
    contenders = Contenders(app, WITHOUT_LOCK)
    wait_for(contenders.overlaps, DEADLINE_S, "critical sections overlap")
    return "the overlap was detected"
