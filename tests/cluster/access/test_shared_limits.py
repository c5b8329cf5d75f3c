"""A user with a leak leaves the last part of each cluster-wide limit to the other users."""
from collections.abc import Callable
from itertools import count
from typing import Any

from cluster import Cluster, expect, wait_for
from logins import LockedCluster, new_user, says, stranger
from replies import fields
from wire import ReplyError, Wire

HOUR_MS = 3600000
KEPT = "the rest is kept for other users"
Command = Callable[[str, int], tuple[Any, ...]]
LIMITS: dict[str, tuple[int, str, Command]] = {
    "sessions": (200000, "OVERLOADED", lambda team, i: ("SESSION", "OPEN", "TTL", HOUR_MS)),
    "scripts": (10000, "TOOLARGE", lambda team, i: ("SCRIPT", "LOAD", f"return '{team}{i}'")),
    "queues": (100000, "REFUSED", lambda team, i: ("QUEUE", "PAUSE", f"{team}:{i}")),
    "schedules": (10000, "REFUSED", lambda team, i: ("SCHEDULE", "SET", f"{team}:{i}", "@yearly", f"{team}:queue")),
    "pending runs": (10000, "REFUSED", lambda team, i: ("WORKFLOW", "SIGNAL", f"{team}:{i}", "go")),
    "periods": (100000, "REFUSED", lambda team, i: ("SCHEDULE", "DUE", f"{team}:{i}", HOUR_MS)),
}


def team(c: Cluster, name: str) -> Wire:
    return new_user(c, c.nodes[-1], name, f"~{name}:* +@all -@admin")


def leak(w: Wire, name: str, command: Command, chunk: int = 1000) -> tuple[int, str]:
    """Repeats the command until it fails. Returns how often it has succeeded, and the error."""
    for start in count(0, chunk):
        replies = w.pipeline([command(name, i) for i in range(start, start + chunk)])
        errors = [reply for reply in replies if isinstance(reply, ReplyError)]
        if errors:
            return start + chunk - len(errors), str(errors[0])
    raise AssertionError


def test_a_leak_stops_before_the_last_tenth() -> None:
    with LockedCluster(1) as c:
        a, b, d = team(c, "a"), team(c, "b"), team(c, "d")
        for limit, (most, code, command) in LIMITS.items():
            first, error = leak(a, "a", command)
            expect(first == most * 9 // 10, "%s: the first user got %d of %d", limit, first, most)
            expect(error.startswith(code) and f"user 'a' has {first}, and {KEPT}" in error, "%s: %s", limit, error)
            second, error = leak(b, "b", command)
            expect(0.07 < second / most < 0.08 and KEPT in error, "%s: the second got %d: %s", limit, second, error)
            d.call(*command("d", 0))
            c.nodes[0].call(*command("admin", 0))


def test_running_runs_are_shared_and_given_back() -> None:
    with LockedCluster(1) as c:
        a, b = team(c, "a"), team(c, "b")
        sessions = [a.call("SESSION", "OPEN", "TTL", HOUR_MS) for _ in range(20)]
        n, error = leak(a, "a", lambda team, i: ("WORKFLOW", "START", f"a:{i}", sessions[i // 1000]))
        expect(n == 18000 and KEPT in error, "%d runs: %s", n, error)
        b.call("WORKFLOW", "START", "b:1", b.call("SESSION", "OPEN", "TTL", HOUR_MS))
        a.call("SESSION", "CLOSE", sessions[0])
        a.call("WORKFLOW", "START", "a:0", sessions[-1])


def test_the_only_user_gets_the_whole_limit() -> None:
    with LockedCluster(1) as c:
        n, error = leak(c.nodes[0].wire(), "a", LIMITS["schedules"][2])
        expect(n == 10000 and error.endswith("(limit: 10000)"), "%d schedules: %s", n, error)
        ops = new_user(c, c.nodes[0], "ops", "~* &* +@all")
        ops.call("ACL", "SETUSER", "default", "off")
        n, error = leak(ops, "a", LIMITS["pending runs"][2])
        expect(n == 10000, "%d pending runs without the user default: %s", n, error)


def test_a_reader_leaves_the_scripts_to_the_writers() -> None:
    with LockedCluster(1) as c:
        reader, writer = new_user(c, c.nodes[0], "reader", "%R~* +@read +@scripting"), team(c, "a")
        load = LIMITS["scripts"][2]
        digests = reader.pipeline([load("r", i) for i in range(2000)])
        for i in (0, 1999):
            says(reader, ("EVALSHA_RO", digests[i], 0), f"r{i}")
        n, error = leak(writer, "a", load)
        expect(n > 8900, "the writer loaded %d scripts: %s", n, error)
        c.nodes[0].call("SCRIPT", "FLUSH")
        expect(leak(writer, "a", load)[0] == 9000, "SCRIPT FLUSH has not reset the user's count")


def test_removing_a_user_ends_many_sessions_through_a_failover() -> None:
    with LockedCluster(3) as c:
        a, b = team(c, "a"), team(c, "b")
        kept = b.call("SESSION", "OPEN", "TTL", HOUR_MS)
        for _ in range(50):
            a.pipeline([("SESSION", "OPEN", "TTL", HOUR_MS)] * 1000)
        leader = c.wait_leader()
        leader.call("ACL", "DELUSER", "a")
        leader.kill()
        leader = c.wait_leader()
        again = new_user(c, leader, "a", "~a:* +@all").call("SESSION", "OPEN", "TTL", HOUR_MS)
        wait_for(lambda: len(leader.call("SESSION", "LIST")) <= 2, 60, "the sessions to end")
        left = {fields(session)["id"] for session in leader.call("SESSION", "LIST")}
        expect(left == {kept, again}, "the sessions %s are left", left)
        c.wait_same_state()


def fill(team: str, i: int) -> tuple[Any, ...]:
    return ("SET", f"{team}:{i}", "x" * 10000)


def wait_for_size(c: Cluster) -> None:
    for node in c.nodes:
        wait_for(lambda node=node: int(node.info()["data_bytes"]) > 0, 20, "the size of the data")


def test_the_data_quota_is_shared() -> None:
    with LockedCluster(3, data_quota_bytes=20000000) as c:
        a, b = new_user(c, c.followers()[0], "a", "~a:* +@all -@admin"), team(c, "b")
        wait_for_size(c)
        n, error = leak(a, "a", fill, 300)
        expect(1400 < n < 1850 and error.startswith("MISCONF quota nearly reached"), "%d values: %s", n, error)
        leak(a, "a:more", fill, 1)
        c.wait_same_state()
        at_follower = stranger(c.followers()[0])
        at_follower.call("AUTH", "a", "hush-a")
        says(at_follower, fill("a:follower", 0), "MISCONF quota nearly reached")
        says(a, ("EVAL", "return redis.call('SET', KEYS[1], 1)", 1, "a:script"), "MISCONF")
        says(a, ("EVAL", "return redis.call('GET', KEYS[1])", 1, "a:0"), "xxx")
        n, error = leak(a, "a", LIMITS["sessions"][2])
        expect(1000 <= n <= 2000 and error.startswith("MISCONF"), "%d sessions: %s", n, error)
        expect(all(b.call(*fill("b", i)) for i in range(50)), "the other user cannot write")
        c.nodes[0].call("DEL", *(f"a:{i}" for i in range(1000)))
        wait_for(lambda: a.call(*fill("a", 0)), 10, "a write after the administrator's cleanup")


def test_expired_data_does_not_count_against_its_writer() -> None:
    with LockedCluster(1, data_quota_bytes=10000000) as c:
        a, cache = team(c, "a"), team(c, "cache")
        wait_for_size(c)
        a.pipeline([fill("a", i) for i in range(500)])
        for _ in range(10):
            cache.pipeline([(*fill("cache", i), "PX", 1) for i in range(100)])
            wait_for(lambda: int(c.nodes[0].info()["data_bytes"]) < 5100000, 10, "the keys to expire")
        n, _ = leak(a, "a:more", fill, 1)
        expect(n < 410, "the first user wrote %d more values", n)
        expect(leak(cache, "cache", fill, 1)[0] > 60, "the cache was charged for keys that have expired")
