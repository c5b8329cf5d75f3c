"""Fills, copies, corrupts and verifies a node's state file."""
import glob
import os
import signal
import sqlite3
from typing import Any

from cluster import Cluster, Node, expect, wait_for
from replies import fields

ROWS = 2000
VALUE = b"v" * 500
LARGE_ROWS = 400
LARGE_VALUE_BYTES = 4000  # All these rows together exceed checkpoint_bytes, so 0.2 writes state.db-index.
# Small, so that the log no longer has what is in the state.
SETTINGS = dict(flush_interval_ms=20, segment_bytes="64k", checkpoint_bytes="1m", log_keep_entries=20,
                log_keep_bytes="64k")


def state_of(node: Node) -> str:
    return os.path.join(node.dir, "state.db")


def size_of(node: Node, name: str) -> int:
    try:
        return os.path.getsize(os.path.join(node.dir, name))
    except FileNotFoundError:
        return 0


def fill(c: Cluster) -> None:
    """Writes until the logs are compacted, so that no node can rebuild its state from its log."""
    before = max(int(n.info()["applied_index"]) for n in c.up())
    with c.wait_leader().wire(20) as w:
        for start in range(0, ROWS, 50):
            w.pipeline([("SET", "row:%d" % i, VALUE) for i in range(start, start + 50)])
    wait_for(lambda: all(int(n.info()["first_index"]) > before + 1 for n in c.up()), 30, "all logs cut")
    wait_for(lambda: not any(os.path.exists(n.dir + "/log-%016x" % 1) for n in c.up()), 30,
             "the first segments to be deleted")
    c.wait_same_state()


def write_large_rows(node: Node, tag: bytes) -> None:
    node.call("MSET", *(word for i in range(LARGE_ROWS) for word in (i, tag.ljust(LARGE_VALUE_BYTES))), timeout=60)


def stop(node: Node) -> None:
    expect(node.kill(signal.SIGTERM) == 0, "%s did not end in order", node)


def rows_with(node: Node, bytes_: bytes) -> Any:
    """How many rows of the file hold these bytes, as SQLite reads it."""
    db = sqlite3.connect("file:%s?mode=ro" % state_of(node), uri=True)
    n = db.execute("SELECT count(*) FROM keys WHERE instr(value, ?)", (bytes_,)).fetchone()[0]
    db.close()
    return n


def damage_row(node: Node) -> None:
    """A byte of a value, in the file of a node that is down. Pages keep copies of rows that were there once: those are
    passed over."""
    with open(state_of(node), "r+b", buffering=0) as f:
        text = f.read()
        at = -1
        for _ in range(100):
            at = text.find(b"v" * 400, at + 500)
        while at > 0:
            f.seek(at + 100)
            f.write(b"w")
            if rows_with(node, b"vwv") > 0:
                return
            f.seek(at + 100)
            f.write(b"v")
            at = text.find(b"v" * 400, at + 500)
    expect(False, "state.db holds none of the rows")


def flip_first_byte(path: str) -> None:
    with open(path, "r+b") as f:
        first = f.read(1)[0]
        f.seek(0)
        f.write(bytes([first ^ 1]))


def quarantined(node: Node) -> list[str]:
    return [p for p in glob.glob(state_of(node) + ".damaged-*") if not p.endswith(("-wal", "-shm"))]


def quarantine_every_state(c: Cluster) -> None:
    """Each node reads a wrong byte once, so that no node has a state. The nodes are down afterward."""
    for n in c.nodes:
        stop(n)
    for n in c.nodes:
        flip_first_byte(state_of(n))
        n.start()
        wait_for(lambda n=n: n.info()["healing"] == "1", 10, "%s to quarantine its state" % n)
        n.kill()
        flip_first_byte(quarantined(n)[0])


def healed(node: Node, before: int = 0) -> Any:
    """Waits until the node has resynced its state. Returns its INFO fields."""
    def done() -> Any:
        i = node.info()
        return i if i["healing"] == "0" and int(i["healings"]) > before and int(i["applied_index"]) > 0 else None
    return wait_for(done, 30, "%s to heal" % node)


def expect_all(c: Cluster, node: Node) -> None:
    """The node has what the others have."""
    wait_for(lambda: c.wait_same_state(), 30, "one state")
    with node.wire(20) as w:
        w.call("READONLY")
        wrong = [i for i in range(0, ROWS, 7) if w.call("GET", "row:%d" % i) != VALUE]
    expect(not wrong, "after healing %s has other rows: %s", node, wrong[:3])


def scrubbed(node: Node) -> Any:
    """Scrubs the node's state file. Returns the report."""
    node.call("SCRUB", "START")

    def ended() -> Any:
        report = fields(node.call("SCRUB", "STATUS"))
        return report if report["state"] != b"running" else None
    return wait_for(ended, 20, "a look at the state file to end")


def copy_of(node: Node, path: str) -> None:
    db = sqlite3.connect(state_of(node))
    db.execute("VACUUM INTO ?", (path,))
    db.close()
