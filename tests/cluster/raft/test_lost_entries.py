"""What the CLI and version 0.3 do with a log that has lost fsynced entries. The repair is a transcript."""
import signal
from collections.abc import Callable
from pathlib import Path

from cli import answer, holdfast
from cluster import Cluster, Node, expect, wait_for
from recovery import kill_all, recovered

EXIT_DATA_DIR = 2
WRITES = 100
VALUE = b"v" * 2000
HEADER_BYTES = 4096


def write(node: Node, prefix: str = "k") -> None:
    with node.wire() as w:
        for i in range(WRITES):
            expect(w.call("SET", f"{prefix}{i}", VALUE) == "OK", "a write failed")


def segments(node: Node) -> list[Path]:
    return [path for path in sorted(Path(node.dir).glob("log-*")) if VALUE in path.read_bytes()]


def truncate(node: Node) -> None:
    path = segments(node)[-1]
    path.write_bytes(path.read_bytes()[:HEADER_BYTES])


def zero(node: Node) -> None:
    path = segments(node)[-1]
    path.write_bytes(path.read_bytes()[:HEADER_BYTES].ljust(path.stat().st_size, b"\0"))


def flip(node: Node) -> None:
    path = segments(node)[-1]
    path.write_bytes(path.read_bytes().replace(VALUE, b"w" + VALUE[1:], 1))


def flip_key(node: Node, key: bytes) -> None:
    for path in segments(node):
        path.write_bytes(path.read_bytes().replace(key + b"\xd0\x07", key + b"\xd1\x07"))  # The value's length.


def damage(node: Node, how: Callable[[Node], None]) -> None:
    """Also removes the state, which might have the lost entries, depending on when it was last flushed."""
    how(node)
    for path in [*Path(node.dir).glob("state.db*"), *Path(node.dir).glob("run-*")]:
        path.unlink()


def wait_incomplete(node: Node) -> None:
    wait_for(lambda: node.info()["log_incomplete"] == "1", 10, "the node to report its loss")


def test_loss_is_reported_and_survives_restarts() -> None:
    with Cluster(segment_bytes="64k") as c:
        leader, (damaged, stale) = c.wait_leader(), c.followers()
        stale.kill()
        write(leader)
        kill_all(c)
        damage(damaged, flip)
        for _ in range(2):
            expect(not answer(c, "recover", "plan", damaged.dir, stale.dir, status=None)["complete"],
                   "recover trusts the log")
            wait_incomplete(damaged.start())
            expect("lost fsynced entries" in damaged.info()["readyz"], "the node is ready")
            for command in ("status", "check"):
                holdfast(c, command, status=None, says=f"({damaged.address()}) has lost fsynced log entries")
            damaged.kill(signal.SIGTERM)
        expect(any(Path(damaged.dir).glob("damaged-log-*")), "the corrupt file was not kept")


def test_recover_does_not_trust_a_log_whose_end_is_unknown() -> None:
    for name in ("watermark", "meta"):
        with Cluster(segment_bytes="64k") as c:
            leader, (damaged, stale) = c.wait_leader(), c.followers()
            stale.kill()
            write(leader)
            kill_all(c)
            damage(damaged, truncate)
            Path(damaged.dir, name).unlink()
            expect(not answer(c, "recover", "plan", damaged.dir, stale.dir, status=None)["complete"],
                   "trusted without %s", name)
            expect(answer(c, "recover", "plan", leader.dir, damaged.dir, stale.dir)["complete"], "two logs are intact")


def crash_before_the_first_merge(node: Node) -> None:
    """Leaves the node with its empty state file, and with a run that has the list of members."""
    files = {path: path.read_bytes() for path in Path(node.dir).glob("state.db*")}
    node.start(flush_interval_ms=1)
    wait_for(lambda: any(Path(node.dir).glob("run-" + "0" * 16)), 10, "the first run")
    kill_all(node.cluster)
    for path in Path(node.dir).glob("state.db*"):
        path.unlink()
    for path, data in files.items():
        path.write_bytes(data)


def test_recover_joins_logs_that_are_each_corrupt() -> None:
    with Cluster(segment_bytes="64k") as c:
        write(c.wait_leader())
        c.wait_same_state()
        last = int(c.wait_leader().info()["last_index"])
        wait_for(lambda: all(int(n.info()["durable_index"]) >= last for n in c.nodes), 10, "all logs to be fsynced")
        kill_all(c)
        for node, key in zip(c.nodes, (b"k10", b"k50", b"k90")):
            damage(node, lambda n, key=key: flip_key(n, key))  # type: ignore[misc]
        directories = [n.dir for n in c.nodes]
        expect(answer(c, "recover", "plan", *directories)["complete"], "the logs were not joined")
        holdfast(c, "recover", "plan", directories[0], status=5,
                 says=f"It had reached index {last}, but no copy has an intact")
        for node in c.nodes:
            wait_incomplete(node.start())
        kill_all(c)
        crash_before_the_first_merge(c.nodes[0])
        (first,), plan = recovered(c, *directories)
        expect(plan["complete"] and plan["logs_joined"], "%s: %s", plan["missing"], plan)
        expect(first.call("DBSIZE") == WRITES, "writes are lost: %s", plan)


def test_single_node_exits_and_can_be_recovered() -> None:
    with Cluster(1, segment_bytes="64k") as c:
        node = c.nodes[0]
        write(node)
        node.kill()
        damage(node, zero)
        expect(node.start().wait_exit() == EXIT_DATA_DIR and "#the-log-is-corrupt" in node.log_text(), "no clear error")
        (successor,), plan = recovered(c, node.dir, "--accept-loss")
        expect(plan["known_loss"] and 0 < successor.call("DBSIZE") < WRITES, "%s", plan)
