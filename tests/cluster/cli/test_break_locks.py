"""An administrator cleans up after a team: `holdfast lock break --prefix`, and the commands that point to it."""
import json
import os
import pty
from typing import Any

import cli
from cluster import Cluster, expect, wait_for
from logins import PASSWORD, LockedCluster, new_user
from recovery import kill_all, recovered
from wire import Wire

NO, USAGE, REFUSED = 1, 2, 5
DAY_MS = 86400000


def run(c: Cluster, *words: object, **how: Any) -> str:
    return str(cli.holdfast(c, *words, **{"env": {"HOLDFAST_PASSWORD": PASSWORD}, **how}))


def leave_locks(w: Wire, names: list[Any], *options: object, owner: str = "run") -> None:
    session = w.call("SESSION", "OPEN", "TTL", DAY_MS)
    w.pipeline([("LOCK", "REQUEST", name, session, "OWNER", owner, "TTL", DAY_MS, *options) for name in names])


def held(w: Wire) -> list[bytes]:
    return sorted(lock[1] for lock in w.call("LOCK", "LIST"))


def test_the_locks_of_a_removed_team_are_broken_above_the_quota() -> None:
    with LockedCluster(3) as c, c.nodes[0].wire() as admin:
        leave_locks(admin, ["b:1"])
        with new_user(c, c.nodes[0], "a", "~a:* +@all -@admin") as team:
            leave_locks(team, [f"a:{i}" for i in range(1100)] + [b"a:\0\xff"])
            for owner in "x", "y":
                leave_locks(team, ["a:pool"], "PERMITS", 1, "OF", 3, owner=owner)
            for node in c.nodes:
                node.call("CONFIG", "SET", "data_quota_bytes", 50000)
            wait_for(lambda: "MISCONF" in str(team.pipeline([("SET", "a:k", "v")])), 20, "the quota to be exceeded")
        run(c, "lock", "break", "--prefix", "a:", status=REFUSED, says="NOPERM",
            env={"HOLDFAST_USER": "a", "HOLDFAST_PASSWORD": "hush-a"})
        for command in ("session", "kill"), ("user", "remove"):
            run(c, *command, "a", says="1102\nIf no other user needs them, run: holdfast lock break --prefix a:\n")
        said = run(c, "lock", "break", "--prefix", "a:", "--reason", "gone", "-o", "json")
        expect(json.loads(said.splitlines()[-1]) == {"locks_broken": 1102}, "%s", said)
        expect(held(admin) == [b"b:1"], "these are left: %s", held(admin)[:5])
        wait_for(lambda: admin.pipeline([("SET", "b:k", "v")]) == ["OK"], 20, "writes to work")
        wait_for(lambda: any("AUDIT lock break --prefix a:" in n.log_text() for n in c.nodes), 20, "the audit line")


def test_the_locks_under_a_write_only_pattern_are_reported() -> None:
    with LockedCluster(1) as c, c.nodes[0].wire() as admin:
        leave_locks(admin, ["r:1"])
        with new_user(c, c.nodes[0], "a", "%R~r:* %W~w:* +@all -@admin") as team:
            leave_locks(team, ["w:1"])
        for command in ("session", "kill"), ("user", "remove"):
            said = run(c, *command, "a", says="holdfast lock break --prefix w:\n")
            expect("r:" not in said, "%s", said)


def test_the_selection_is_literal_and_explicit() -> None:
    with LockedCluster(1) as c, c.nodes[0].wire() as w:
        leave_locks(w, ["n:?1", "n:x", "other"])
        for words in ["--prefix", ""], ["--prefix", "", "--namespace", "n"], ["other", "--prefix", "n:"], []:
            run(c, "lock", "break", *words, status=USAGE)
        run(c, "lock", "l", "--prefix", "n:", "--", "true", status=USAGE, says="applies only")
        run(c, "lock", "break", "--prefix", "n:", "--reason", "x" * 257, status=REFUSED, says="256")
        keyboard, terminal = pty.openpty()
        os.write(keyboard, b"n\n")
        run(c, "lock", "break", "--prefix", "n:", stdin=terminal, status=NO, says="nothing was broken")
        os.close(keyboard)
        os.close(terminal)
        for n in 1, 0:
            run(c, "lock", "break", "--namespace", "n", "--prefix", "?", says=f"'n:?': {n}\n{n}\n")
        run(c, "lock", "break", "--namespace", "n", "--prefix", "", "--yes")
        expect(held(w) == [b"other"], "these are left: %s", held(w))


def test_a_lock_that_passes_to_a_waiter_is_reported() -> None:
    with LockedCluster(1) as c, c.nodes[0].wire() as w:
        leave_locks(w, ["a:1", "a:2"])
        leave_locks(w, ["a:1"], "WAIT", DAY_MS, "FIRSTLEASE", DAY_MS, owner="next")
        run(c, "lock", "break", "--prefix", "a:", status=NO, says="waiters or new requests hold now: 1")
        run(c, "lock", "info", "a:1", says="owner=next")
        run(c, "lock", "break", "--prefix", "a:")


def test_session_kill_never_succeeds_for_a_user_that_it_cannot_find() -> None:
    with LockedCluster(1) as c, new_user(c, c.nodes[0], "ops", "~* +@all -acl|getuser"):
        run(c, "session", "kill", "ops", says="Ended 0 sessions")
        run(c, "session", "kill", "typo", status=NO, says="there is no user")
        as_ops = {"HOLDFAST_USER": "ops", "HOLDFAST_PASSWORD": "hush-ops"}
        for verb in "kill", "list":
            run(c, "session", verb, "typo", status=NO, says="cannot check that this user exists", env=as_ops)
            run(c, "session", verb, "ops", env=as_ops)


def test_a_prefix_that_covers_the_grace_period_frees_all_locks_of_a_recovery() -> None:
    with Cluster(1) as c:
        with c.nodes[0].wire() as w:
            leave_locks(w, list("acdefghz"))
            w.call("LOCK", "ACQUIRE", "b", w.call("SESSION", "OPEN", "TTL", DAY_MS))
        cli.holdfast(c, "backup", "backup.db")
        kill_all(c)
        (node,), _ = recovered(c, "backup.db")
        cli.holdfast(c, "--nodes", node.address(), "lock", "break", "--prefix", "", "--yes")
        expect(node.call("LOCK", "LIST") == [], "a lock has stayed")
