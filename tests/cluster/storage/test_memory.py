"""A node's memory stays bounded, whatever its disk does and however much data a short command touches."""
import contextlib
import re
import resource
import time
from pathlib import Path
from typing import Any, Iterable

import heavy
from cli import holdfast
from cluster import HOLDFASTD, Cluster, Node, Unavailable, expect, wait_for
from faults.disks import Disk, DiskCluster, need_fuse
from levels import wait_level
from members import lead
from wire import ReplyError, Wire

MIB = 1 << 20
UNMERGED_BYTES_MAX = 6 * MIB  # The limit for a cache of 1 MiB, and one entry.
SMALL_CHANGE_BYTES = 256 * MIB // 5
LIMIT_REASONS = "TOOLARGE|too much data|memory budget"


def with_small_nodes(n: int, n_small: int) -> Cluster:
    """The last n_small nodes have 320 MiB of memory."""
    with open(HOLDFASTD, "rb") as program:
        if re.search(b"__[at]san_init", program.read()):
            raise Unavailable("sanitizers do not run under a memory limit")
    c = Cluster(n, request_timeout_ms=60000, script_timeout_ms=10000)
    for node in c.nodes[-n_small:]:
        node.prefix = ["prlimit", "--data=%d:" % (320 * MIB)]
    return c


class OneFaultyDisk(DiskCluster):
    """The other nodes use ordinary directories, which are much faster."""

    def __init__(self) -> None:
        super().__init__(cache_bytes="1m", log_memory_bytes="4m", log_keep_bytes="1g", segment_bytes="8m",
                         flush_interval_ms=10000,
                         request_timeout_ms=60000, disk_timeout_ms=600000)
        self.faulty = self.nodes[0]

    def start(self) -> Any:
        need_fuse()
        self.disks[self.faulty.name] = Disk(self.faulty.dir + ".disk", self.faulty.dir)
        self.disk(self.faulty).wait_mounted()
        return Cluster.start(self)


def expect_peak_below(node: Node, mib: int, when: object) -> None:
    with open("/proc/%d/maps" % node.process.pid) as maps, open("/proc/%d/status" % node.process.pid) as status:
        is_sanitized = re.search("lib[at]san", maps.read())
        peak = int(status.read().split("VmHWM:")[1].split()[0]) >> 10
    expect(is_sanitized or peak < mib, "%s used %d MiB (limit: %d): %.100s", node, peak, mib, when)


def write(to: Node, mib: int, watched: Node) -> None:
    with to.wire(60) as w:
        for i in range(mib):
            expect(w.call("SET", "key:%d" % min(i, 8), b"v" * MIB) == "OK", "write %d failed", i)
            unmerged = int(watched.info()["dirty_bytes"])
            expect(unmerged < UNMERGED_BYTES_MAX, "%s has %d MiB of unmerged rows", watched, unmerged // MIB)


def check_follower_with_stalled_files(prefix: str) -> None:
    with OneFaultyDisk() as c:
        wait_level(c)
        leader, slow = c.nodes[1], c.faulty
        lead(c, leader)
        c.wait_same_state()
        terms = heavy.terms(c)
        c.disk(slow).slow(600000, "sync", prefix)
        write(leader, 100, slow)
        if prefix:
            wait_for(lambda: "stopped applying" in slow.info()["readyz"], 30, "the follower to report its stall")
            holdfast(c, "status", status=1, says="(%s) is not ready" % slow.address())
        c.disk(slow).heal()
        c.wait_same_state(60)
        expect_peak_below(slow, 80, prefix)
        expect(heavy.terms(c) == terms, "there was an election")


def test_a_follower_that_cannot_flush_falls_behind_slow() -> None:
    check_follower_with_stalled_files("run-")


def test_a_follower_that_cannot_sync_its_log_falls_behind_slow() -> None:
    check_follower_with_stalled_files("")


def test_the_limit_on_changes_follows_the_smallest_member() -> None:
    with with_small_nodes(3, 1) as c:
        leader, small = wait_level(c), c.nodes[2]
        lead(c, leader)
        wait_for(lambda: int(leader.info()["change_limit_bytes"]) == SMALL_CHANGE_BYTES, 10, "the small node's limit")
        small.kill()
        wait_for(lambda: leader.peers_linked() == 1, 10, "the lost link")
        expect(int(leader.info()["change_limit_bytes"]) == SMALL_CHANGE_BYTES, "the small node was forgotten")
        leader.call("MEMBER", "REMOVE", small.id)
        wait_for(lambda: int(leader.info()["change_limit_bytes"]) > SMALL_CHANGE_BYTES, 10, "a higher limit")


def test_a_change_that_exceeds_the_smallest_member_is_rejected_slow() -> None:
    with with_small_nodes(3, 1) as c:
        wait_level(c)
        leader, small = c.nodes[0], c.nodes[2]
        lead(c, leader)
        wait_for(lambda: int(leader.info()["change_limit_bytes"]) == SMALL_CHANGE_BYTES, 10, "the small node's limit")
        with leader.wire(60) as w:
            for _ in range(70):
                w.call("RPUSH", "l", b"v" * MIB)
            expect("TOOLARGE" in str(w.pipeline([("COPY", "l", "to")])[0]), "the small node was ignored")
            c.wait_same_state(60)
            small.kill()
            wait_for(lambda: leader.peers_linked() == 1, 10, "the lost link")
            expect("TOOLARGE" in str(w.pipeline([("COPY", "l", "to")])[0]), "the small node was forgotten")
            w.call("MEMBER", "REMOVE", small.id)
            wait_for(lambda: w.call("COPY", "l", "to") == 1, 10, "a higher limit")
        c.wait_same_state(60)


def test_clients_that_do_not_read_share_one_limit() -> None:
    with with_small_nodes(1, 1) as c:
        node, value = wait_level(c), b"v" * 8 * MIB
        node.call("SET", "k", value)
        with contextlib.ExitStack() as stack:
            wires = [stack.enter_context(node.wire(60)) for _ in range(50)]
            for w in wires:
                w.sock.sendall(b"GET k\r\n")
            firsts = [w.sock.recv(11) for w in wires]
            expect(set(firsts) == {b"$8388608\r\nv", b"-OVERLOADED"}, "replies: %s", firsts)
            expect(node.call("INCR", "n") == 1, "a small request failed")
        wait_for(lambda: node.call("GET", "k") == value, 10, "free buffers")
        expect_peak_below(node, 200, "reads")


def test_subscribers_and_unfinished_requests_share_that_limit() -> None:
    with with_small_nodes(1, 1) as c, contextlib.ExitStack() as stack:
        node, value = wait_level(c), b"v" * 7 * MIB
        for _ in range(50):
            stack.enter_context(node.wire()).call("SUBSCRIBE", "c")
        node.call("PUBLISH", "c", value)
        for _ in range(50):
            with contextlib.suppress(OSError):
                stack.enter_context(node.wire()).sock.sendall(b"*2\r\n$4\r\nECHO\r\n$8000000\r\n" + value)
        expect(node.call("INCR", "n") == 1, "a small request failed")
        expect_peak_below(node, 200, "messages and requests")


def test_a_user_who_does_not_read_leaves_buffers_to_other_users() -> None:
    with with_small_nodes(1, 1) as c, contextlib.ExitStack() as stack:
        node = wait_level(c)
        node.call("ACL", "SETUSER", "reader", "on", ">pw", "~*", "+@read")
        node.call("SET", "k", b"v" * 8 * MIB)
        for _ in range(10):
            w = stack.enter_context(node.wire(60))
            w.call("AUTH", "reader", "pw")
            w.send("GET", "k")
            w.sock.recv(1)
        expect(node.call("SET", "other", b"v" * MIB) == "OK", "a large write failed")


def test_a_user_who_leaks_subscriptions_leaves_memory_to_other_users() -> None:
    with with_small_nodes(1, 1) as c:
        node = wait_level(c)
        node.call("ACL", "SETUSER", "reader", "on", ">pw", "&*", "+subscribe")
        with node.wire(60) as w:
            w.call("AUTH", "reader", "pw")
            replies = (w.pipeline([("SUBSCRIBE", "%050000d" % i)])[0] for i in range(1000))
            error = next((reply for reply in replies if isinstance(reply, ReplyError)), None)
            expect(str(error).startswith("OVERLOADED"), "50 MB of subscriptions ended with %s", error)
            expect(node.call("SUBSCRIBE", "c" * 60000)[0] == b"subscribe", "another user cannot subscribe")


def script(body: str) -> tuple[Any, ...]:
    return ("EVAL", "for i = 0, 31 do %s end" % body, 0)


def check_commands(load: Iterable[tuple[Any, ...]], refused: list[tuple[Any, ...]],
                   survived: list[tuple[Any, ...]]) -> None:
    with with_small_nodes(1, 1) as c:
        node = wait_level(c)
        with node.wire(120) as w:
            for command in load:
                w.call(*command)
        node.kill()
        node.start()  # Another thread now fills the cache.
        c.wait_ready(60)
        wait_for(lambda: int(node.info()["cache_bytes"]) > 16 * MIB, 60, "a warm cache")
        expect_peak_below(node, 230, "startup")
        run_commands(node, refused, survived)


def expect_refusal(node: Node, w: Wire, command: tuple[Any, ...], reasons: str) -> None:
    before = node.info()["revision"]
    reply = w.pipeline([command])[0]
    expect(isinstance(reply, ReplyError) and re.search(reasons, str(reply)), "%s: %.200s", command[:3], reply)
    expect(node.info()["revision"] == before, "%s changed something", command[:3])
    expect_peak_below(node, 320, command[:3])


def expect_stopped_script(node: Node, w: Wire, command: tuple[Any, ...]) -> None:
    """A growing script checks that 26 MiB of address space are free. On a small node, that check can fail just before
    the script reaches a limit. With more address space, a limit must stop it."""
    w.call("SCRIPT", "LOAD", command[1])
    expect_refusal(node, w, command, LIMIT_REASONS + "|no memory for the script")
    soft, hard = resource.prlimit(node.process.pid, resource.RLIMIT_DATA)
    resource.prlimit(node.process.pid, resource.RLIMIT_DATA, (soft + 64 * MIB, hard))
    expect_refusal(node, w, command, LIMIT_REASONS)
    resource.prlimit(node.process.pid, resource.RLIMIT_DATA, (soft, hard))


def run_commands(node: Node, refused: list[tuple[Any, ...]], survived: list[tuple[Any, ...]]) -> None:
    with node.wire(120) as w:
        for command in refused:
            if command[0] == "EVAL":
                expect_stopped_script(node, w, command)
            else:
                expect_refusal(node, w, command, LIMIT_REASONS)
        for command in survived:
            w.pipeline([command])
            expect_peak_below(node, 320, command[:3])


def test_short_commands_on_a_huge_list_slow() -> None:
    check_commands([("RPUSH", "l", *[b"v" * 1000, b"x"] * 1000)] * 256,
                   [("COPY", "l", "to"), ("LREM", "l", 0, "x"), ("SORT", "l", "ALPHA", "STORE", "to"),
                    ("LRANGE", "l", 0, -1),
                    script("redis.call('LTRIM', 'l', 0, 0)"), script("redis.call('LPOP', 'l', 20000)")],
                   [("LRANGE", "l", 0, 94000), ("SORT", "l", "BY", "nosort", "LIMIT", 0, 50000, "STORE", "part"),
                    ("MULTI",),
                    *[("COPY", "part", i) for i in range(8)], *[("LRANGE", "l", 0, 94000)] * 4, ("EXEC",),
                    ("LINSERT", "l", "BEFORE", "absent", 1), ("LPOP", "l", 10 ** 6), ("LTRIM", "l", 0, 0)])


def test_short_commands_on_huge_strings_slow() -> None:
    check_commands([("SETRANGE", i, 8 * MIB - 9, "x") for i in range(32)],
                   [script("redis.call('%s', i, 100)" % name) for name in ("APPEND", "EXPIRE", "DEL", "SET")]
                   + [script("redis.call('PUBLISH', 'c', redis.call('GET', i))"), ("MGET", *range(32))],
                   [("BITOP", "OR", "to", *range(32)), ("MULTI",), *[("MOVE", i, 1) for i in range(32)], ("EXEC",),
                    ("DEL", *range(32))])


def test_short_commands_on_a_huge_sorted_set_slow() -> None:
    chunks = heavy.chunks(600000)
    check_commands((("ZADD", "z", *[word for i in chunk for word in (i, "%0200d" % i)]) for chunk in chunks),
                   [("COPY", "z", "to"), ("ZUNIONSTORE", "to", 1, "z"),
                    ("ZREM", "z", *["%0200d" % i for i in range(0, 600000, 10)])],
                   [("ZRANGESTORE", "to", "z", 0, 200000), ("ZPOPMIN", "z", 10 ** 6),
                    ("ZREMRANGEBYRANK", "z", 0, 100000), ("DEL", "z")])


def test_short_commands_on_millions_of_elements_slow() -> None:
    check_commands([("RPUSH", "l", *range(10 ** 6, 10 ** 6 + 50000))] * 72,
                   [("SORT", "l", "ALPHA", "STORE", "to")],
                   [("SORT", "l", "BY", "nosort", "STORE", "to"),
                    ("EVAL", "return #redis.call('LRANGE', 'l', 0, -1)", 0)])


def test_replies_and_changes_of_a_transaction_share_one_limit_slow() -> None:
    body = ("redis.pcall('COPY', 'l', 'm') local l = redis.pcall('LRANGE', 'l', 0, -1) "
            "return #redis.call('HSCAN', 'h', 0, 'COUNT', 1000)")
    with with_small_nodes(1, 1) as c, wait_level(c).wire(120) as w:
        for i in range(60):
            w.call("HSET", "h", i, b"v" * MIB)
        for _ in range(45):
            w.call("RPUSH", "l", b"v" * MIB)
        for n_read in (30, 1):
            read, result = w.pipeline([("MULTI",), ("LRANGE", "l", 1, n_read), ("EVAL", body, 0), ("EXEC",)])[-1]
            expect(len(read) == n_read and re.search("TOOLARGE|too much data", str(result)), "%.200s", result)


def test_a_command_cannot_read_uncached_values_again_and_again_slow() -> None:
    keys = ["s%d" % i for i in range(100)]
    with with_small_nodes(1, 1) as c, wait_level(c).wire(120) as w:
        for key in keys:
            w.call("SET", key, b"v" * MIB)
        for command in (("BITOP", "OR", "to"), ("EXISTS",), ("MGET",)):
            reply = w.pipeline([(*command, *keys * 600)])[0]
            expect(isinstance(reply, ReplyError) and reply.code == "TOOLARGE", "%s: %.200s", command, reply)
        expect(w.call("EXISTS", *keys) == len(keys), "one pass over the keys was rejected")


def test_a_read_without_memory_fails_alone() -> None:
    with with_small_nodes(1, 1) as c, wait_level(c).wire(120) as w:
        node = c.nodes[0]
        w.call("SET", "k", b"v" * MIB)
        used = int(Path("/proc/%d/status" % node.process.pid).read_text().split("VmData:")[1].split()[0]) << 10
        resource.prlimit(node.process.pid, resource.RLIMIT_DATA, (used + 20 * MIB, 320 * MIB))
        reply = w.pipeline([("MGET", *["k"] * 45)])[0]
        expect(isinstance(reply, ReplyError) and reply.code == "OVERLOADED", "%.200s", reply)
        expect(w.call("INCR", "n") == 1, "the node does not serve")


WRITE_AND_RETURN = ("local v, t = ('x'):rep(1e6), {} for i = 1, ARGV[1] do redis.call('SET', i, v) end "
                    "for i = 1, ARGV[2] do t[i] = v .. i end return t")


def test_a_script_beyond_the_budget_or_without_memory_fails_alone() -> None:
    with with_small_nodes(1, 1) as c, wait_level(c).wire(120) as w:
        node = c.nodes[0]
        reply = w.pipeline([("EVAL", WRITE_AND_RETURN, 0, 32, 28)])[0]
        expect("memory budget" in str(reply), "%.200s", reply)
        used = int(Path("/proc/%d/status" % node.process.pid).read_text().split("VmData:")[1].split()[0]) << 10
        resource.prlimit(node.process.pid, resource.RLIMIT_DATA, (used + 35 * MIB, 320 * MIB))
        reply = w.pipeline([("MULTI",), ("INCR", "n"), ("EVAL", WRITE_AND_RETURN, 0, 30, 0), ("EXEC",)])[-1]
        expect(isinstance(reply, ReplyError) and reply.code == "OVERLOADED", "%.200s", reply)
        expect(w.call("DBSIZE") == 0, "a rejected script has changed something")
        resource.prlimit(node.process.pid, resource.RLIMIT_DATA, (320 * MIB, 320 * MIB))
        expect(len(w.call("EVAL", WRITE_AND_RETURN, 0, 8, 8)) == 8, "a smaller script")
        expect_peak_below(node, 200, "scripts")


def test_more_keys_expire_together_than_fit_in_memory_slow() -> None:
    with with_small_nodes(1, 1) as c:
        node, at = wait_level(c), int(time.time()) + 50
        with node.wire(120) as w:
            for first in range(0, 250000, 1000):
                replies = w.pipeline([("SET", "%01000d" % (first + i), 1, "EXAT", at) for i in range(1000)])
                expect(set(replies) == {"OK"}, "%s", set(replies))
        node.kill()
        node.start()
        c.wait_ready(60)
        wait_for(lambda: node.info()["keys"] == "0", 300, "all keys to expire")


def test_memory_and_disk_space_return_after_a_burst_slow() -> None:
    def resident_mib(node: Node) -> int:
        return int(node.info("memory")["used_memory_rss"]) // MIB

    def disk_mib(node: Node) -> int:
        return sum(path.stat().st_blocks for path in Path(node.dir).iterdir()) * 512 // MIB

    with with_small_nodes(3, 3) as c, wait_level(c).wire(120) as w:
        for _ in range(8):
            for first in range(0, 50000, 1000):
                w.call("MSET", *[word for i in range(first, first + 1000) for word in (i, b"v" * 1000)])
        w.call("FLUSHALL")
        wait_for(lambda: all(resident_mib(n) < 60 and disk_mib(n) < 250 for n in c.nodes), 120, "lean nodes")


def test_large_replies_reuse_their_buffer() -> None:
    def page_faults(pid: int) -> int:
        return int(Path("/proc/%d/task/%d/stat" % (pid, pid)).read_text().split()[9])

    value = b"v" * 3 * MIB
    with Cluster(1) as c, c.wait_leader().wire() as w:
        pid, faults = c.nodes[0].process.pid, []
        w.call("SET", "k", value)
        for _ in range(10):
            before = page_faults(pid)
            expect(w.call("GET", "k") == value, "GET returned another value")
            faults.append(page_faults(pid) - before)
        expect(min(faults) < 200, "each GET had to fault in its pages: %s", faults)
