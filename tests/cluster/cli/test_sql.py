"""`holdfast sql` and `holdfast export --sqlite`."""
import contextlib
import csv
import io
import json
import os
import signal
import sqlite3
import subprocess
from pathlib import Path
from typing import Any

from cli import begin, holdfast, tool
from cluster import Cluster, expect, wait_for
from job_stock import stock_jobs
from levels import wait_level
from replies import fields
from shared_node import SharedNode
from stock import BINARY

ID = "12345678901234567890"
ENDLESS = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT i FROM n"


def rows(c: Cluster, query: str, *options: object) -> list[tuple[Any, ...]]:
    status, output, errors = tool(c, "sql", query, "-o", "json", *options)
    expect(status == 0, "%s: %s", query, errors)
    return [tuple(json.loads(line).values()) for line in output.splitlines()]


def check(c: Cluster, query: str, *wanted: tuple[Any, ...]) -> None:
    """Compares the types too, because 2 == 2.0."""
    found = rows(c, query)
    expect(repr(found) == repr(list(wanted)), "%s: %s", query, found)


def selects(c: Cluster, column_and_table: str, wanted: list[object], *conditions: str) -> None:
    for condition in conditions:
        check(c, "SELECT %s WHERE %s ORDER BY 1" % (column_and_table, condition), *((item,) for item in wanted))


def rejects(c: Cluster, table: str, says: str, *clauses: str) -> None:
    for clause in clauses:
        holdfast(c, "sql", "SELECT count(*) FROM %s %s" % (table, clause), status=2, says=says)


def test_text_is_text_and_numbers_are_numbers(node: SharedNode) -> None:
    values: list[tuple[object, object]] = [
        ("9", 9), ("10", 10), ("-3", -3), ("0.1", 0.1), ("2.0", 2.0), ("007", "007"), (ID, ID), ("1.10", "1.10"),
        ("1e3", "1e3"), ("+1", "+1"), ("-0", "-0"), ("inf", "inf"), ("0x10", "0x10"), ("", ""), ("é", "é"),
        (b"\xff\x00", {"hex": "ff00"})]
    node.call("MSET", *(word for i, (stored, _) in enumerate(values) for word in ("k%02d" % i, stored)))
    check(node, "SELECT value FROM keys ORDER BY key", *((value,) for _, value in values))
    check(node, "SELECT value FROM keys WHERE number > 9 AND number < 1e4 ORDER BY number", (10,), ("1e3",))
    check(node, "SELECT key FROM keys WHERE value = '007' OR value = '%s' OR value = 1.1 ORDER BY 1" % ID,
          ("k05",), ("k06",))
    check(node, "SELECT key FROM keys WHERE typeof(value) = 'blob'", ("k15",))
    selects(node, "value FROM keys", [-3], "value = '-3'", "value = -3", "'-3' = value", "value IN ('-3', '7', 1000)",
            "key = 'none' OR value = '-3'")
    rejects(node, "keys", "ambiguous", "WHERE CASE value WHEN '-3' THEN 1 END")
    selects(node, "value FROM keys", [2.0], "value = '2.0'", "value = 2")
    selects(node, "value FROM keys", [], "value = '%s1'" % ID[:-1], "value = '07'")
    selects(node, "value FROM keys", ["007"], "value = '007' OR value = '9.5'")
    selects(node, "value FROM keys", [{"hex": "ff00"}], "value = x'ff00'")
    rejects(node, "keys", "number > 9", "WHERE value > 9", "WHERE '9' < value", "WHERE NOT value <= 9")

    node.call("FLUSHALL")
    node.call("MSET", "cfg:name", 10, "5", 9)
    output = holdfast(node, "sql", "SELECT key, value FROM keys WHERE value > 9")
    expect(output == "key       value\ncfg:name  10\n", "%r", output)
    check(node, "SELECT value FROM keys WHERE key = 'cfg:name' OR key = 5 ORDER BY 1", (9,), (10,))
    for kind, value in (("str", "10"), ("float", "3"), ("bool", "false"), ("json", '{"a":[1,2]}')):
        holdfast(node, "set", "typed:" + kind, value, "--type", kind)
    check(node, "SELECT type, value, number FROM keys WHERE key LIKE 'typed:%' ORDER BY 1",
          ("bool", 0, 0), ("float", 3.0, 3), ("json", '{"a":[1,2]}', None), ("str", "10", 10))
    check(node, "SELECT e.value FROM keys, json_each(keys.value, '$.a') e WHERE keys.type = 'json'", (1,), (2,))


def test_times_compare_as_moments(node: SharedNode) -> None:
    for key, time_ms in (("before", -1), ("at", 0), ("after", 1)):
        node.call("SET", key, "v", "PXAT", 4102531200000 + time_ms)
    check(node, "SELECT expires_at, date(expires_at) FROM keys WHERE key = 'at'",
          ("2100-01-02 00:00:00.000Z", "2100-01-02"))
    for time in ("'2100-01-02T00:00:00Z'", "'2100-01-02'", "'2100-01-01 19:00:00.000 -0500'", "datetime('2100-01-02')",
                 "'2100-01-02 00:00:00.000 UTC'", "'2100-01-02T05:30+05:30'"):
        selects(node, "key FROM keys", ["at"], "expires_at = " + time, "expires_at IN ('2000-01-01', %s)" % time,
                "expires_at BETWEEN %s AND %s" % (time, time))
        selects(node, "key FROM keys", ["after", "at"], time + " <= expires_at")
    selects(node, "key FROM keys", ["after", "at", "before"], "expires_at BETWEEN '1900' AND '2100-02'")
    rejects(node, "keys", "which is not a time", "WHERE expires_at > unixepoch()", "WHERE expires_at > 'yesterday'",
            "WHERE expires_at < julianday('now')", "WHERE expires_at = '2100-02-30'")
    rejects(node, "jobs", "uses a time as a number", "WHERE finished_at - started_at > 5", "WHERE due_at + 60",
            "GROUP BY queue HAVING max(due_at) > 1798858000", "WHERE unixepoch() - jobs.created_at > 60")
    rejects(node, "versions", "of another form", "GROUP BY key HAVING max(time) >= '2027-01-02T00:00:00Z'",
            "WHERE time LIKE '2027-01-02T1%'", "WHERE datetime(time) < '2027-01-02 10:00:00 +0200'")
    for query in ("SELECT key, max(time) m FROM versions GROUP BY key HAVING m >= '2027-01-02T00:00:00Z'",
                  "SELECT 1 FROM (SELECT coalesce(finished_at, due_at) AS t_at FROM jobs) WHERE t_at < '2027-01-02T01'",
                  "SELECT (SELECT max(time) FROM versions) >= '2027-01-02T00:00:00Z'"):
        holdfast(node, "sql", query, status=2, says="of another form")
    check(node, "SELECT max(expires_at) AS last FROM keys WHERE expires_at <= '2100-01-02T00:00:00Z' ORDER BY last",
          ("2100-01-02 00:00:00.000Z",))
    selects(node, "key FROM keys", ["after", "at"], "unixepoch(expires_at) - 4102531200 >= 0",
            "coalesce(expires_at, '') > datetime('2100-01-02T00:00:00Z')", "expires_at LIKE '2100-01-02%'",
            "date(expires_at, '+1 day') = '2100-01-03'")


def test_flags(node: SharedNode) -> None:
    node.call("MSET", "count", 1, "text", "true")
    selects(node, "key FROM keys", ["text"], "value = 'true'")
    selects(node, "key FROM keys", ["count", "text"], "ephemeral = 'false'", "ephemeral = false", "NOT ephemeral")
    node.call("FLUSHALL")
    for key, value in (("on", "true"), ("off", "false")):
        holdfast(node, "set", key, value, "--type", "bool")
    selects(node, "key FROM keys", ["off"], "value = false", "value IS FALSE")
    rejects(node, "keys", "IN (true, 'true')", "WHERE value = 'false'", "WHERE 'true' != value")
    node.call("SET", "text", "false")
    selects(node, "key FROM keys", ["off", "text"], "value IN (false, 'false')")


def test_members_compare_like_values_and_long_decimals_stay_text(node: SharedNode) -> None:
    node.call("RPUSH", "l", "first", "b", 10, 9, "b")
    node.call("MSET", "9", "123456789012345.6", "b", "12345678901234.5")
    selects(node, "member FROM members", [9], "'9' = member", "member IN (SELECT key FROM keys) AND number")
    selects(node, "DISTINCT key FROM keys", ["9", "b"], "key IN (SELECT member FROM members)")
    check(node, "SELECT member FROM members ORDER BY member", (9,), (10,), ("b",), ("b",), ("first",))
    selects(node, "member FROM members", [10], "member > 9 AND number IS NOT NULL")
    selects(node, "member FROM members", ["first"], "member > 'c' AND number IS NULL")
    check(node, "SELECT value, CAST(value AS TEXT) FROM keys WHERE type = 'string' ORDER BY key",
          ("123456789012345.6", "123456789012345.6"), (12345678901234.5, "12345678901234.5"))


def test_expressions_see_numbers(node: SharedNode) -> None:
    node.call("MSET", "a", 9, "b", 10)
    check(node, "SELECT max(value) FROM keys", (10,))
    selects(node, "key FROM keys", ["b"], "coalesce(value, 0) > 9", "value + 1 = 11", "value > '9'")
    check(node, "SELECT key FROM keys GROUP BY key HAVING max(value) > 9", ("b",))
    selects(node, "key FROM keys", ["b"], "value > 0 AND CASE WHEN 1 THEN value END > 9", "value > 0 AND (+value) > 9")
    rejects(node, "keys", "max(number)", "GROUP BY key HAVING max(value) > '9'",
            "WHERE coalesce(value, '') = '9'", "WHERE value > 0 AND (SELECT value FROM keys WHERE key = 'b') > 9")
    expect(len(rows(node, "SELECT random() FROM keys WHERE value != 'text'")) == 2, "a changing result was rejected")


def test_jobs_are_in_no_database() -> None:
    with Cluster(1) as c:
        wait_level(c).call("QUEUE", "PUT", "mail", "x")
        for database in (0, 3):
            expect(rows(c, "SELECT count(*) FROM jobs", "-d", database) == [(1,)], "the jobs")
        holdfast(c, "sql", "SELECT queue FROM jobs", env={"HOLDFAST_DATABASE": "3"}, says="mail")


def test_collections_databases_and_ephemeral_keys(node: SharedNode) -> None:
    session = node.call("SESSION", "OPEN", "TTL", 600000)
    for command in ("HSET h f 1 g x", "RPUSH l b a b", "SADD s 7", "ZADD z 1.5 m inf n", "XADD x 1-1 f 2 g y",
                    "XADD x 2-1 f 3", "XGROUP CREATE x readers 0", "SET ttl v EX 3600",
                    "VSET e v SESSION %s" % session):
        node.call(*command.split())
    holdfast(node, "set", "h", "other", "--database", 3)
    holdfast(node, "limit", "rate", "--rate", 5, "--per", "1h")
    check(node, "SELECT key, type, value, size, ephemeral, database FROM keys ORDER BY database, key",
          ("e", "string", "v", 1, 1, 0), ("h", "hash", None, 2, 0, 0), ("l", "list", None, 3, 0, 0),
          ("rate", "limit", None, None, 0, 0), ("s", "set", None, 1, 0, 0), ("ttl", "string", "v", 1, 0, 0),
          ("x", "stream", None, 2, 0, 0), ("z", "zset", None, 2, 0, 0), ("h", "string", "other", 5, 0, 3))
    check(node, "SELECT key, entry, field, value FROM fields ORDER BY 1, 2, 3",
          ("h", None, "f", 1), ("h", None, "g", "x"), ("x", "1-1", "f", 2),
          ("x", "1-1", "g", "y"), ("x", "2-1", "f", 3))
    check(node, "SELECT key, position, member, number, score FROM members ORDER BY 1, 2",
          ("l", 0, "b", None, None), ("l", 1, "a", None, None), ("l", 2, "b", None, None), ("s", None, 7, 7, None),
          ("z", 0, "m", None, 1.5), ("z", 1, "n", None, "inf"))
    check(node, "SELECT count(*) FROM keys JOIN members USING (key)", (6,))
    check(node, "SELECT 0 + strftime('%s', expires_at) FROM keys WHERE key = 'ttl'",
          (node.call("PEXPIRETIME", "ttl") // 1000,))
    expect(rows(node, "SELECT value FROM keys", "--prefix", "h", "--database", 3) == [("other",)], "the selection")


def test_jobs_and_runs_are_shown_as_they_are() -> None:
    with Cluster(1) as c:
        node = wait_level(c)
        stock_jobs(node)
        session = node.call("SESSION", "OPEN", "TTL", 600000, "NAME", "worker-1")
        node.call("QUEUE", "PUT", "once", "x", "ID", "last", "ATTEMPTS", 1)
        node.call("QUEUE", "TAKE", "once", session)
        check(c, "SELECT queue, error, count(*) FROM jobs WHERE state = 'dead' GROUP BY 1, 2",
              ("mail", {"hex": BINARY.hex()}, 1))
        check(c, "SELECT id, attempt, progress, error, finished_at FROM jobs WHERE state = 'active' ORDER BY 1",
              ("held", 1, 40, None, None), ("last", 1, None, None, None))
        check(c, "SELECT worker FROM jobs WHERE id = 'last'", ("worker-1",))
        check(c, "SELECT json_extract(payload, '$.to'), result FROM jobs WHERE state = 'done'", (1, 42))
        check(c, "SELECT count(*), sum(payload) FROM jobs WHERE queue = 'bulk' AND state = 'waiting' AND "
                 "created_at BETWEEN datetime('now', '-1 hour') AND datetime('now', '+1 minute')", (400, 79800))
        check(c, "SELECT round((julianday(due_at) - julianday(created_at)) * 24, 1) FROM jobs WHERE id = 'later'",
              (5.5,))
        check(c, "SELECT queue, job, run, step, position, outcome FROM attempts WHERE job = 'dead' OR run = 'done'",
              ("mail", "dead", None, None, None, "failed"), (None, None, "done", "build", 1, "failed"))
        check(c, "SELECT name, state, result, ending FROM runs WHERE name IN ('done', 'held')",
              ("done", "done", 7, None), ("held", "running", None, None))
        check(c, "SELECT position, name, kind, state, checkpoint FROM steps WHERE run = 'held'",
              (1, "build", "step", "done", None), (2, "copy", "step", "running", 500))
        check(c, "SELECT payload, user FROM signals WHERE name = 'go'", (2, "default"), ("", "default"))
        check(c, "SELECT action, via, user FROM events WHERE detail = 'go'", *[("signaled", "command", "default")] * 2)
        token = fields(node.call("WORKFLOW", "START", "fan", session))["token"]
        node.call("WORKFLOW", "MAP", "fan", token, "each", "q", 2, "ITEMS", "int", "", 5, "raw", "g", "b")
        check(c, "SELECT run, step, position, item, payload, group_name FROM items", ("fan", "each", 1, 1, 5, None),
              ("fan", "each", 1, 2, "b", "g"))
        check(c, "SELECT name, missed, paused, payload, strftime('%m', next_at) FROM schedules",
              ("paused", "last", 1, None, None), ("plain", "last", 0, None, "02"), ("zoned", "all", 0, 5, "02"))


def test_versions_name_their_author() -> None:
    with Cluster(1) as c, wait_level(c).wire(30) as w:
        for command in ("SET flag 1", "VERSIONS KEEP f", "CLIENT SETNAME tool", "SET flag off", "DEL flag",
                        "HSET fields a 1"):
            w.call(*command.split())
        check(c, "SELECT key, event, user, client, type, value FROM versions WHERE time > datetime('now', '-1 day') "
                 "ORDER BY revision",
              ("flag", "existed", None, None, "string", 1), ("flag", "set", "default", "tool", "string", "off"),
              ("flag", "del", "default", "tool", None, None), ("fields", "hset", "default", "tool", "hash", None))
        holdfast(c, "export", "--sqlite", "all", says="exported 7 rows")
        holdfast(c, "export", "--sqlite", "present", "--no-versions", says="exported 3 rows")


def test_locks_have_holders_and_waiters(node: SharedNode) -> None:
    holder, waiter = (node.call("SESSION", "OPEN", "TTL", 600000, "NAME", name) for name in ("first", "second"))
    token = node.call("LOCK", "ACQUIRE", "deploy", holder)
    with node.wire(30) as w:
        w.send("LOCK", "ACQUIRE", "deploy", waiter, "WAIT", 600000)
        wait_for(lambda: len(rows(node, "SELECT * FROM locks")) == 2, 30, "the waiter")
        check(node, "SELECT name, state, client, mode, token > %d, since > datetime('now', '-1 hour') "
                    "FROM locks" % token,
              ("deploy", "held", "first", "exclusive", 0, 1), ("deploy", "waiting", "second", "exclusive", 1, 1))


def test_a_query_can_only_read(node: SharedNode) -> None:
    node.call("SET", "k", "text")
    for query in ("DELETE FROM keys", "DELETE FROM keys RETURNING key", "ATTACH 'new.db' AS new",
                  "VACUUM INTO 'new.db'", "PRAGMA temp_store_directory = '.'", "CREATE TEMP TABLE t (a)",
                  "COMMIT", "SELECT 1; SELECT 2", " "):
        holdfast(node, "sql", query, status=2, says="must be one SELECT")
    expect(not Path(node.dir, "new.db").exists(), "a file was created")
    for query, says in (("SELECT load_extension('missing')", "not authorized"), ("SELECT * FROM key", "--schema"),
                        ("SELECT * FROM keys WHERE key = :name", "single quotes"),
                        ('SELECT "vaule" FROM keys', "no such column: vaule"),
                        ('SELECT * FROM keys WHERE key = "k"', "single quotes"),
                        ("SELECT json(value) FROM keys", "json_valid")):
        holdfast(node, "sql", query, status=2, says=says)
    check(node, "SELECT 1; -- a comment", (1,))
    for comment in ("-- a = b", "--comment", "--", "--====="):
        check(node, comment + '\nSELECT "key" FROM keys WHERE size = 4', ("k",))
    holdfast(node, "sql", "--bakup=a\nb", status=2, says="unknown option")
    holdfast(node, "sql", status=2, says="Usage")
    holdfast(node, "get", "k", "-o", "csv", status=2, says="table or json")


def test_text_stays_text_in_every_format(node: SharedNode) -> None:
    formulas, others = ["=1+1\\", "+1", "-a", "@a", "\ta", " =1", "\n=1"], ['a,"b"\nc', "a;b", "\033[31m", ""]
    node.call("RPUSH", "l", *formulas, *others)
    output = tool(node, "sql", "SELECT member AS '=a', -1, NULL FROM members", "-o", "csv")[1]
    wanted = [[text, "-1", ""] for text in ["'" + formula for formula in formulas] + others]
    expect(list(csv.reader(io.StringIO(output))) == [["'=a", "'-1", "NULL"], *wanted], "%r", output)
    check(node, "SELECT member, member FROM members", *((text, text) for text in formulas + others))
    table = holdfast(node, "sql", "SELECT member, x'00ff' FROM members")
    expect("\033" not in table and table.count("x'00ff'\n") == table.count("\n") == len(wanted) + 1, "%r", table)


def test_rows_are_streamed_and_a_signal_leaves_no_file(node: SharedNode) -> None:
    temporary = Path(node.dir, "temporary")
    temporary.mkdir()
    for form in ("table", "json", "csv"):
        with begin(node, "sql", ENDLESS, "-o", form, env={"TMPDIR": str(temporary)}) as process:
            expect(len(process.stdout.read(1000)) == 1000, "no rows")
            process.terminate()
            expect(process.wait(30) == -signal.SIGTERM and not list(temporary.iterdir()), "files are left")
    with open("/dev/full", "w", encoding="utf-8") as full:
        with begin(node, "sql", ENDLESS, stdout=full, stderr=subprocess.DEVNULL) as process:
            expect(process.wait(30) == 7, "a failed write must stop the query")


def test_export_and_backups(node: SharedNode) -> None:
    node.call("MSET", "cfg:name", "007", "n", 10)
    backup, exported = os.path.join(node.dir, "backup.db"), os.path.join(node.dir, "file:state.sqlite")
    holdfast(node, "backup", backup)
    holdfast(node, "export", "--sqlite", exported, "--prefix", "n", says="exported 2 rows")
    node.call("FLUSHALL")
    holdfast(node, "export", "--sqlite", os.path.basename(exported), "--backup", backup, says="exported 3 rows")
    with contextlib.closing(sqlite3.connect(exported)) as db:
        expect(db.execute("PRAGMA integrity_check").fetchall() == [("ok",)], "the file is corrupt")
        expect(db.execute("SELECT value FROM keys ORDER BY key").fetchall() == [("007",), (10,)], "the values")
    holdfast(node, "export", "--sqlite", backup, status=7, says="was not written by --sqlite")
    holdfast(node, "export", "--sqlite", exported, "--backup", "missing", status=8)
    holdfast(node, "sql", "SELECT 1", "--backup", exported, status=8, says="open it with sqlite3")
    holdfast(node, "export", "lines.sqlite", status=2, says="'holdfast export --sqlite FILE'")
    holdfast(node, "export", "--sqlite", "-", status=2)
    expect(os.path.exists(exported) and not os.path.exists(exported + ".part"), "a failed export has changed files")
    expect(rows(node, "SELECT count(*) FROM keys", "--backup", backup) == [(2,)], "the backup")
