"""holdfast recover --until TIME: the state with the writes that were acknowledged before that time, or an error."""
import glob
import json
import shutil
import re
import signal
import subprocess
import time

from cli import answer, holdfast
from clocks import Clock
from cluster import Cluster, Node, expect, wait_for
from levels import wait_level
from recordings import unpack
from recovery import kill_all, restart
from released import MEMBERS
from stock import read, write

EXIT_USAGE, EXIT_INPUT = 2, 8
HOUR_S = 3600


def now_ms() -> int:
    return time.time_ns() // 1000000


def text(ms: int) -> str:
    return time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(ms // 1000)) + ".%03dZ" % (ms % 1000)


def mark(margin_ms: int = 1) -> int:
    """Returns a time that is at least margin_ms after the writes so far, and at least margin_ms - 1 before the next."""
    ms = now_ms() + margin_ms
    wait_for(lambda: now_ms() >= ms + margin_ms - 1, 10, "the clock to advance")
    return ms


def ready(c: Cluster) -> Node:
    node = c.wait_ready()
    wait_level(c)
    return node


def value_at(c: Cluster, ms: int, *copies: str) -> str:
    shutil.rmtree(c.dir + "/then", ignore_errors=True)
    said = answer(c, "recover", "apply", *copies, "--until", text(ms), "--into", "then")
    is_in_range = any(span["from_ms"] <= ms <= span["to_ms"] for span in said["reachable_times"])
    expect(said["time_ms"] < ms and is_in_range, "%d: %s", ms, said)
    export = holdfast(c, "export", "--backup", "then/state.db", "--prefix", "flag", stderr=subprocess.DEVNULL)
    return next(record["value"] for record in map(json.loads, export.splitlines()) if record.get("key") == "flag")


def expect_rejected(c: Cluster, ms: int, *copies: str, says: str) -> str:
    return holdfast(c, "recover", "plan", *copies, "--until", text(ms), status=EXIT_INPUT, says=says)


def test_a_restore_from_an_earlier_state_disables_no_user_silently() -> None:
    with Cluster(1) as c:
        node = ready(c)
        for name in "same", "gone":
            node.call("ACL", "SETUSER", name, "on", ">secret", "~app:*", "+get")
        holdfast(c, "backup", "backup.db")
        members = "1=" + node.peer_address()
        holdfast(c, "recover", "apply", "backup.db", "--clone", "--members", members, "--into", "then")
        node.call("ACL", "DELUSER", "gone")
        holdfast(c, "restore", "then/state.db", "--only-users", "--replace", says="holdfast user enable gone")
        states = {line.split()[1]: line.split()[2] for line in node.call("ACL", "LIST")}
        expect(states == {b"default": b"on", b"same": b"on", b"gone": b"off"}, "%s", states)


def test_times_across_failovers_and_outages() -> None:
    with Cluster() as c:
        marks = []

        def note(value: str) -> None:
            marks.append((mark(), value))

        ready(c).call("SET", "flag", "first")
        note("first")
        c.followers()[0].call("EVAL", "return redis.call('SET', KEYS[1], 'script')", 1, "flag")
        note("script")
        old = c.wait_leader()
        old.kill()
        note("script")
        c.wait_ready().call("SET", "flag", "failover")
        old.start()
        c.wait_same_state()
        kill_all(c)
        note("failover")
        for n in c.nodes:
            n.start()
        c.wait_ready()
        note("failover")
        c.wait_ready().call("SET", "flag", "restart")
        note("restart")
        c.wait_same_state()
        kill_all(c)
        copies = [n.dir for n in c.nodes]
        for ms, value in marks:
            expect(value_at(c, ms, *copies[:2]) == value, "the value at %d is not %s", ms, value)
        said = holdfast(c, "recover", "plan", copies[2], "--until", text(marks[0][0]), status=None)
        flushed, planned = re.search(r"intact: index (\d+)", said), re.search(r"up to index (\d+)", said)
        is_proven = flushed and int(flushed[1]) > int(planned[1])
        expect(is_proven or "first after that time" in said, "an unproven time was accepted: %s", said)
        expect(value_at(c, marks[0][0], copies[2], "--accept-loss") == "first", "one directory does not suffice")
        holdfast(c, "recover", "plan", *copies, "--until", text(marks[0][0]), says="Reachable times: 2")
        expect_rejected(c, marks[-1][0], copies[2], says="other nodes may have later writes")


def test_a_compacted_log_needs_a_backup() -> None:
    with Cluster(1, segment_bytes="64k", log_keep_entries=0) as c:
        node = ready(c)
        node.call("SET", "flag", "compacted")
        too_early = mark()
        for _ in range(50):
            node.call("SET", "filler", "x" * 4000)
        wait_for(lambda: not glob.glob(node.dir + "/log-%016x" % 1), 20, "the log to be compacted")
        restart(node, signal.SIGTERM, log_keep_entries=None)
        node.call("SET", "flag", "right")
        restart(node, signal.SIGTERM)
        holdfast(c, "backup", "b.db")
        wanted = mark()
        node.call("SET", "flag", "wrong")
        node.kill(signal.SIGTERM)
        expect_rejected(c, wanted, node.dir, says="add a backup that was made before")
        expect_rejected(c, wanted, "b.db", says="(reachable times: none); no copy has a log with times")
        said = expect_rejected(c, too_early, node.dir, "b.db", says="an older log")
        expect("reachable times: 2" in said, "%s", said)
        expect(value_at(c, wanted, node.dir, "b.db") == "right", "the wrong value")
        for bad in ("0", "soon", text(now_ms() + HOUR_S * 1000)):
            holdfast(c, "recover", "plan", node.dir, "--until", bad, status=EXIT_USAGE, says="--until")


def test_entries_of_an_older_level_have_no_time() -> None:
    with Cluster(1, members=MEMBERS) as c:
        node = c.wait_ready()
        node.kill()
        shutil.rmtree(node.dir)
        unpack("0.4", "killed", node.dir)
        before = mark()
        expect_rejected(c, before, node.dir, says="feature level 5")
        node.start()
        ready(c).call("SET", "flag", "new")
        after = mark()
        node.kill()
        expect_rejected(c, before, node.dir, says="no log has times that reach back so far")
        expect(value_at(c, after, node.dir) == "new", "the wrong value")


def test_corrupt_logs_are_joined() -> None:
    with Cluster(segment_bytes="64k") as c:
        leader, marks = ready(c), []
        for i in range(6):
            leader.call("MSET", "flag", "value-%d" % i, "filler", "x" * 40000)
            marks.append(mark())
        c.wait_same_state()
        kill_all(c)
        for node, value in zip(c.nodes, (b"value-1", b"value-2"), strict=False):
            (path,) = (path for path in glob.glob(node.dir + "/log-*") if value in read(path))
            write(path, read(path).replace(value, b"corrupt"))
        expect_rejected(c, marks[3], c.nodes[0].dir, says="cannot reach")
        expect(value_at(c, marks[3], c.nodes[0].dir, c.nodes[1].dir) == "value-3", "the wrong value")


def records_the_real_time(leader: Node) -> bool:
    """Writes a value, and reads the time that follows it at the end of its log entry."""
    probe = b"probe-%d" % time.time_ns()
    leader.call("SET", "probe", probe)
    log = b"".join(map(read, glob.glob(leader.dir + "/log-*")))
    return abs(int.from_bytes(log.partition(probe)[2][:8], "little") - now_ms()) < HOUR_S * 1000 / 2


def test_two_clocks_that_disagree_give_no_time() -> None:
    c = Cluster()
    clock = Clock(c.nodes[0])
    with c:
        ready(c).call("SET", "flag", "first")
        c.wait_same_state()
        kill_all(c)
        clock.set(-HOUR_S)
        for n in c.nodes[:2]:
            n.start()
        wanted = mark()
        c.wait_ready().call("SET", "flag", "too late")
        kill_all(c)
        expect_rejected(c, wanted, c.nodes[0].dir, c.nodes[1].dir, says="missing or have no time")


def test_a_leader_with_a_wrong_clock_is_outvoted() -> None:
    c = Cluster()
    clocks = {n.id: Clock(n) for n in c.nodes}
    with c:
        leader = ready(c)
        clocks[leader.id].set(-HOUR_S)
        wait_for(lambda: records_the_real_time(leader), 20, "the leader to read both other clocks")
        leader.call("SET", "flag", "right")
        wanted = mark(500)
        leader.call("SET", "flag", "wrong")
        kill_all(c)
        expect(value_at(c, wanted, *(n.dir for n in c.nodes)) == "right", "the wrong value")


def test_a_time_that_passed_twice_is_rejected() -> None:
    c = Cluster(1)
    clock = Clock(c.nodes[0])
    with c:
        ready(c)
        for hours in (-3, -1, -3, -1):
            clock.set(hours * HOUR_S)
            c.nodes[0].call("SET", "flag", hours)
        kill_all(c)
        expect_rejected(c, now_ms() - 2 * HOUR_S * 1000, c.nodes[0].dir, says="passes that time more than once")
