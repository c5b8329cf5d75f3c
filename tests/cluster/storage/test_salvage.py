"""holdfast recover, when the state file of every node is corrupt."""
import json
import shutil
import sqlite3
from contextlib import closing
from pathlib import Path
from subprocess import DEVNULL
from typing import Any

from cli import answer, holdfast
from cluster import Cluster, Node, expect, wait_for
from recovery import kill_all, recovered
from replies import fields
from state_file import ROWS, SETTINGS, VALUE, fill, stop
from stock import holdings, stock

PAGE_BYTES = 4096
EXIT_REFUSED, EXIT_INPUT = 5, 8


def query(directory: str, sql: str, *args: object) -> list[Any]:
    with closing(sqlite3.connect(f"{directory}/state.db")) as db, db:
        return db.execute(sql, args).fetchall()


def corrupt_row(directory: str, table: str, condition: str, *args: object, bits: int = 3) -> None:
    rows = query(directory, f"SELECT hash, value FROM {table} WHERE {condition} LIMIT 1", *args)
    value = bytes([rows[0][1][0] ^ bits]) + rows[0][1][1:]
    query(directory, f"UPDATE {table} SET value = ? WHERE hash = ?", value, rows[0][0])


def corrupt_key(directory: str, key: bytes) -> None:
    corrupt_row(directory, "keys", "key = ?", key)


def zero_page_of(directory: str, key: bytes) -> None:
    """Zeroes the leaves of the table that have this string key."""
    path = Path(directory, "state.db")
    data = bytearray(path.read_bytes())
    for at in range(PAGE_BYTES, len(data), PAGE_BYTES):
        if data[at] == 13 and key in data[at:at + PAGE_BYTES]:
            data[at:at + PAGE_BYTES] = bytes(PAGE_BYTES)
    path.write_bytes(data)


def losses_of(plan: Any) -> set[tuple[str, str, Any]]:
    return {(loss["fate"], loss["kind"], str(loss["name"])) for loss in plan["salvaged"]["losses"]}


def copies_of_three_times(c: Cluster) -> tuple[list[str], Any]:
    """Three directories with the same log, which is compacted, and states at different indexes. Also the last data."""
    node: Node = c.nodes[0]
    with node.wire(30) as w:
        stock(w)
        w.pipeline([("SET", "deleted", 1), ("QUEUE", "PUT", "mail", "x"), ("ACL", "SETUSER", "app", "on", "nopass")])
        w.call("QUEUE", "PUT", "mail", "lost-payload" * 100, "ID", "large")
        session = w.call("SESSION", "OPEN", "TTL", 600000)
        w.call("LOCK", "ACQUIRE", "deploy", session)
    directories = [f"{c.dir}/copy{i}" for i in range(3)]
    for i, directory in enumerate(directories):
        stop(node)
        Path(directory).mkdir()
        query(node.dir, "PRAGMA wal_checkpoint(TRUNCATE)")  # A shutdown may leave a WAL.
        shutil.copy(f"{node.dir}/state.db", directory)
        node.start()
        with c.wait_ready().wire() as w:
            w.pipeline([("DEL", "deleted"), ("RPUSH", "long", i), *(("INCR", f"hot{k}") for k in range(3))])
            w.call("ONCE", session, i + 1, "INCR", "in-session")
    data = holdings(node)
    stop(node)
    for directory in directories:
        shutil.copytree(node.dir, directory, dirs_exist_ok=True, ignore=shutil.ignore_patterns("state.db*", "log-*001"))
    return directories, data


def test_waiting_nodes_lead_to_a_recovery_of_every_row() -> None:
    with Cluster(**SETTINGS) as c:
        fill(c)
        for node in c.nodes:
            stop(node)
        for node in c.nodes:
            corrupt_key(node.dir, b"row:%d" % node.id)
        for node in c.nodes:
            node.start()
        for node in c.nodes:
            wait_for(lambda n=node: n.call("SCRUB", "START") and n.info()["healing"] == "1", 30, "a quarantine")
        holdfast(c, "status", status=None, says="#every-node-has-corrupt-files")
        kill_all(c)
        (first,), plan = recovered(c, *(n.dir for n in c.nodes))
        expect(plan["complete"] and not losses_of(plan), "%s", plan)
        expect(first.call("MGET", "row:1", "row:2", "row:3") == [VALUE] * 3 and first.call("DBSIZE") == ROWS, "rows")


def test_states_at_different_indexes() -> None:
    with Cluster(1, segment_bytes="64k") as c:
        copies, data = copies_of_three_times(c)
        corrupt_key(copies[0], b"deleted")
        corrupt_row(copies[0], "job_rows", "1")
        corrupt_row(copies[0], "more_keys", "key = ?", b"app")
        corrupt_key(copies[1], b"hot1")
        corrupt_row(copies[1], "part_rows", "1")
        corrupt_row(copies[1], "lock_rows", "1")
        corrupt_key(copies[2], b"hot2")
        corrupt_row(copies[2], "session_rows", "1")
        zero_page_of(copies[2], b"job:500")
        (first,), plan = recovered(c, *copies)
        expect(plan["complete"] and not losses_of(plan) and holdings(first) == data, "%s", plan["salvaged"])


def test_rows_that_are_intact_nowhere_are_named() -> None:
    with Cluster(1, segment_bytes="64k") as c:
        copies, data = copies_of_three_times(c)
        head = query(copies[2], "SELECT substr(value, 1, 8) FROM keys WHERE key = ?", b"wide")[0][0]
        corrupt_row(copies[2], "part_rows", "substr(key, 1, 8) = ?", head)
        corrupt_key(copies[2], b"text")
        corrupt_row(copies[2], "session_rows", "1")
        corrupt_row(copies[2], "job_rows", "instr(value, ?) > 0", b"lost-payload")
        apply = "recover", "apply", copies[2], "--into", "never"
        holdfast(c, *apply, "--forget-users", status=EXIT_REFUSED, says="lost        job 'mail:large'")
        stopped = json.loads(holdfast(c, *apply, "-o", "json", status=EXIT_REFUSED, stderr=DEVNULL))
        expect(stopped["known_loss"] and not stopped["made"] and not Path(c.dir, "never").exists(), "%s", stopped)
        (first,), plan = recovered(c, copies[2], "--accept-loss")
        named = {("lost", "key", "text"), ("discarded", "key", "wide"), ("lost", "job", "mail:large"),
                 ("discarded", "lock", "deploy")}
        expect(not plan["complete"] and named < losses_of(plan), "%s", plan["salvaged"])
        expect(holdings(first) == {k: v for k, v in data.items() if k not in ((0, b"text"), (0, b"wide"))}, "the rest")
        expect(first.call("QUEUE", "GET", "mail", "auto-1") is not None, "the intact job")

        # A backup has an earlier value of the key, and no log leads from there.
        shutil.copy(f"{copies[1]}/state.db", f"{c.dir}/backup.db")
        corrupt_key(copies[2], b"hot0")
        corrupt_row(copies[2], "more_keys", "key = ?", b"default")
        for path in Path(copies[2]).glob("log-*"):
            path.unlink()
        plan = answer(c, "recover", "plan", copies[2], "backup.db", status=EXIT_REFUSED)
        expect({name for _, kind, name in losses_of(plan) if kind == "key"} == {"hot0"}, "%s", plan["salvaged"])
        holdfast(c, "recover", "apply", copies[2], "--into", "open", "--members", "1=127.0.0.1:1", status=EXIT_INPUT,
                 says="--forget-users")


def test_forget_users_accepts_the_loss_of_a_user() -> None:
    with Cluster(1, segment_bytes="64k") as c:
        only = copies_of_three_times(c)[0][2]
        corrupt_row(only, "more_keys", "key = ?", b"app")
        holdfast(c, "recover", "apply", only, "--into", "new", status=EXIT_REFUSED, says="user 'app'")
        holdfast(c, "recover", "apply", only, "--into", "new", "--reject-loss", "--forget-users")


def test_a_lost_settings_row_is_a_loss() -> None:
    with Cluster(1, segment_bytes="64k", data_quota_bytes="1g") as c:
        only = copies_of_three_times(c)[0][2]
        corrupt_row(only, "more_keys", "key = ?", b"settings")
        holdfast(c, "recover", "plan", only, "--forget-users", status=EXIT_REFUSED, says="settings row")
        (node,), _ = recovered(c, only, "--accept-loss")
        expect(node.info()["policy_data_quota_bytes"] == "1g", "the node's copy of the settings was not used")


def test_a_single_copy_survives_wrong_bits_and_lost_roots() -> None:
    with Cluster(1, segment_bytes="64k") as c:
        copies, data = copies_of_three_times(c)
        only = copies[2]
        corrupt_row(only, "session_rows", "1", bits=1)
        corrupt_row(only, "job_rows", "substr(key, 9) = ?", b"qmail", bits=16)
        corrupt_row(only, "more_keys", "key = ?", b"app", bits=128)
        roots = query(only, "SELECT rootpage FROM sqlite_schema WHERE name IN ('keys', 'part_rows')")
        with Path(only, "state.db").open("r+b") as file:
            for (root,) in roots:
                file.seek((root - 1) * PAGE_BYTES)
                expect(file.read(1) == b"\x05", "the root is not an inner page")
                file.seek((root - 1) * PAGE_BYTES)
                file.write(bytes(PAGE_BYTES))
        holdfast(c, "recover", "plan", only, says="corrected   queue 'mail'")
        (first,), plan = recovered(c, only)
        expect(plan["complete"] and len(plan["salvaged"]["corrected"]) == 3, "%s", plan["salvaged"])
        expect(holdings(first) == data, "the data")


def test_a_salvage_starts_no_schedule_of_a_dismissed_user() -> None:
    def schedules_after_the_loss_of(text: bytes, target: int) -> tuple[dict[str, Any], Any]:
        copy = shutil.copytree(node.dir, f"{c.dir}/copy{target}")
        corrupt_row(copy, "job_rows", "instr(value, ?) > 0", text)
        (first,), plan = recovered(c, copy, "--accept-loss", ids=(target,), ends_waits=True)
        found = {user: fields(first.call("SCHEDULE", "GET", f"of-{user}")) for user in users}
        return {user: (s.get("user"), s["next-at"] is not None) for user, s in found.items()}, losses_of(plan)

    users = "active", "disabled", "renewed"
    permissions = "on", ">password", "~*", "+@all"
    with Cluster(1, segment_bytes="64k") as c:
        node = c.nodes[0]
        node.call("QUEUE", "PUT", "mail", "lost-payload" * 100, "ID", "large")
        for user in users:
            node.call("ACL", "SETUSER", user, *permissions)
            with node.wire() as w:
                w.call("AUTH", user, "password")
                w.call("SCHEDULE", "SET", f"of-{user}", "@yearly", "mail")
        node.call("ACL", "SETUSER", "disabled", "off")
        node.call("ACL", "DELUSER", "renewed")
        node.call("ACL", "SETUSER", "renewed", *permissions)
        stop(node)
        for path in Path(node.dir).glob("log-*"):
            path.unlink()

        schedules, losses = schedules_after_the_loss_of(b"lost-payload", 7)
        expect(schedules == {user: (user.encode(), user == "active") for user in users}, "%s", schedules)
        expect({name for fate, _, name in losses if fate == "paused"} == {"of-renewed"}, "%s", losses)
        schedules, losses = schedules_after_the_loss_of(b"qmail", 8)  # This row has the names with their users.
        expect(set(schedules.values()) == {(None, False)}, "%s", schedules)
        expect({("paused", "schedule", f"of-{user}") for user in users} <= losses, "%s", losses)
