"""Quotas of users, through the CLI and real nodes. tests/transcripts/access/quotas.txt has the rules."""
import json
import os
import subprocess
import sys
from typing import Any

import cli
from cluster import BUILD, TOP, Cluster, expect, wait_for
from logins import PASSWORD, LockedCluster, new_user, says, stranger
from wire import ReplyError, Wire

USAGE, REFUSED = 2, 5
DAY_MS = 86400000
PATHS = {"LUA_PATH": f"{BUILD}/lua/?.lua;;", "LUA_CPATH": f"{BUILD}/lua/5.4/?.so;{BUILD}/lua/?.so;;",
         "PYTHONPATH": f"{TOP}/deploy/python"}
WORKERS = [
    ["lua5.4", "-e", """require("state").queue("a:q").work(function(job)
        job.complete("done", function(tx) tx.increment("a:n") end) end, { limit = 1 })"""],
    [sys.executable, "-c", """import holdfast
holdfast.Client().queue("a:q").work(lambda job: job.complete("done", lambda tx: tx.increment("a:n")), limit=1)"""],
]


def run(c: Cluster, *words: object, **how: Any) -> str:
    return str(cli.holdfast(c, *words, env={"HOLDFAST_PASSWORD": PASSWORD}, **how))


def data_of(c: Cluster, user: str) -> dict[str, Any]:
    return json.loads(run(c, "user", "show", user, "--json").splitlines()[-1])["data"]


def count_accepted(w: Wire, commands: list[tuple[Any, ...]]) -> int:
    errors = [reply for reply in w.pipeline(commands) if isinstance(reply, ReplyError)]
    expect(all(str(error).startswith("MISCONF quota") for error in errors), "%s", errors[:1])
    return len(commands) - len(errors)


def test_a_quota_is_set_shown_and_removed() -> None:
    with LockedCluster(1) as c:
        add = ("user", "add", "a", "--into", c.dir)
        c.nodes[0].call("SET", "a:old", "x" * 3000)
        run(c, *add, "--prefix", "a:", "--quota", "lots", status=USAGE, says="such as 500mb")
        run(c, *add, "--all-keys", "--quota", "1mb", status=REFUSED, says="needs a prefix")
        run(c, *add, "--role", "reader", "--prefix", "a:", "--quota", "1mb", status=REFUSED, says="may write no key")
        run(c, *add, "--prefix", "a:", "--quota", "1mb", says="access: a:; quota: 1048576 bytes")
        run(c, *add, "--prefix", "a:", "--quota", "1mb", "--if-not-exists", says="Unchanged")
        run(c, *add, "--prefix", "b:", "--quota", "2mb", status=REFUSED, says="with other permissions")
        run(c, *add, "--prefix", "a:", "--quota", "2mb", says="Changed the user a (role: worker; access: a:; quota: 2")
        run(c, *add, "--quota", "2kb", says="its prefixes already hold 3069 bytes")
        run(c, "user", "change", "a", "--role", "admin", says="role: admin; access: a:; quota: 2048 bytes")
        run(c, "user", "show", "a", says="data      3069 bytes (keys: 3069)\nquota     2048 bytes; 149% in use, so")
        run(c, "status", says="the user a has reached its quota of 2048 bytes, so its writes are rejected")
        run(c, "user", "change", "a", "--quota", "0", says="access: a:).")
        expect("quota" not in run(c, "status") and data_of(c, "a")["quota"] == 0, "the quota is left")


def test_a_long_pipeline_through_a_follower_stops_at_the_quota() -> None:
    with LockedCluster(3) as c:
        a = new_user(c, c.followers()[0], "a", "~a:* +@all -@admin quota:1mb")
        n = count_accepted(a, [("SET", f"a:{i}", "x" * 1000) for i in range(3000)])
        expect(970 < n < 1300, "%d values were accepted", n)
        c.wait_same_state()
        reports = [node.call("ACL", "QUOTA", "a") for node in c.nodes]
        expect(reports[0] == reports[1] == reports[2], "the nodes count differently: %s", reports)


def test_leaked_locks_do_not_stop_another_team() -> None:
    with LockedCluster(3, data_quota_bytes=2000000) as c:
        a, b = (new_user(c, c.nodes[0], name, f"~{name}:* +@all -@admin") for name in "ab")
        session = a.call("SESSION", "OPEN", "TTL", DAY_MS)
        requests = [("LOCK", "REQUEST", f"a:{i}", session, "OWNER", "run", "TTL", DAY_MS) for i in range(6000)]
        n = count_accepted(a, requests)
        expect(2500 < n < 3500, "%d locks were granted", n)
        b.call("SET", "b:k", "x" * 10000)
        b.call("LOCK", "ACQUIRE", "b:lock", b.call("SESSION", "OPEN"))
        run(c, "user", "remove", "a")
        run(c, "status", says="release leaked locks with 'holdfast lock break --prefix TEXT'")


def test_status_names_the_versions_that_fill_the_quota() -> None:
    with LockedCluster(1, data_quota_bytes=200000) as c, c.nodes[0].wire() as w:
        run(c, "versions", "keep", "flags:")
        count_accepted(w, [("SET", "flags:f", str(i) * 9000) for i in range(10)] * 2)
        w.call("DEL", "flags:f")
        wait_for(lambda: "(versions: 1" in run(c, "status"), 20, "status to name the versions")
        run(c, "status", says="keep fewer versions with")


def test_a_backup_restores_the_quota() -> None:
    with LockedCluster(1) as old, LockedCluster(1) as new:
        new_user(old, old.nodes[0], "a", "~a:* +@all -@admin quota:1kb").call("SET", "a:k", "x" * 2000)
        run(old, "backup", f"{old.dir}/backup.db")
        run(new, "restore", f"{old.dir}/backup.db", "--users")
        run(new, "user", "enable", "a")
        a = stranger(new.nodes[0])
        a.call("AUTH", "a", "hush-a")
        says(a, ("SET", "a:more", 1), "MISCONF quota exceeded: the data of user 'a' takes 2067 bytes")


def test_a_worker_says_that_it_waits_for_the_quota() -> None:
    with LockedCluster(1) as c, c.nodes[0].wire() as admin:
        new_user(c, c.nodes[0], "a", "~a:* +@all -@admin quota:10kb")
        login = {"HOLDFAST_NODES": c.nodes[0].address(), "HOLDFAST_USER": "a", "HOLDFAST_PASSWORD": "hush-a"}
        for line in WORKERS:
            admin.call("SET", "a:big", "x" * 20000)
            admin.call("QUEUE", "PUT", "a:q", "job")
            with subprocess.Popen(line, env=os.environ | PATHS | login, stderr=subprocess.PIPE, text=True) as worker:
                said = worker.stderr.readline()
                admin.call("DEL", "a:big")
                expect(worker.wait(60) == 0 and "MISCONF quota exceeded" in said, "%s said: %s", line[0], said)
        expect(admin.call("GET", "a:n") == b"2", "the jobs have not completed")
