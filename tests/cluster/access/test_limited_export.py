"""EXPORT, `holdfast export` and `holdfast sql` for users who may read only a part of the data."""
import contextlib
import json
import os
from pathlib import Path
from typing import Any

from cli import begin, holdfast
from cluster import Cluster, expect, wait_for
from job_stock import stock_jobs
from level_4_stock import write_level_4
from levels import wait_level
from logins import PASSWORD, LockedCluster, new_user, says, set_user
from recovery import restart
from replies import fields
from stock import stock
from wire import Wire

ADMIN = {"HOLDFAST_PASSWORD": PASSWORD}
CLIENT = "+@connection +info "
REFUSED = 5
CHANGING = ("ttl", "idle", "age", "due_in", "keep", "finished_at", "deadline_in", "removed_in")


def login(name: str) -> dict[str, str]:
    return {"HOLDFAST_USER": name, "HOLDFAST_PASSWORD": "hush-" + name}


def exported(c: Cluster, env: dict[str, str]) -> list[dict[str, Any]]:
    """The lines of an export, without the fields that change with time."""
    holdfast(c, "export", "out.jsonl", env=env)
    lines = map(json.loads, Path(c.dir, "out.jsonl").read_text(encoding="utf-8").splitlines())
    return [timeless(line) for line in lines]


def timeless(value: Any) -> Any:
    if isinstance(value, list):
        return [timeless(element) for element in value]
    if not isinstance(value, dict):
        return value
    return {name: timeless(field) for name, field in value.items() if not name.startswith(CHANGING)}


def prepare(w: Wire) -> int:
    export = wait_for(lambda: w.call("EXPORT", "START"), 20, "the node to be free")
    wait_for(lambda: w.call("EXPORT", "SIZE", export), 20, "the export")
    return int(export)


def download(w: Wire) -> bytes:
    """Every byte that the node sends."""
    export, data = prepare(w), b""
    while chunk := w.call("EXPORT", "READ", export, len(data)):
        data += chunk
    w.call("EXPORT", "END", export)
    return data


def fill(w: Wire, prefix: str, value: str) -> None:
    """One of everything. The names of the things that only some commands read begin with `only`."""
    session = w.call("SESSION", "OPEN", "TTL", 600000, "NAME", value)
    for line in ("VERSIONS KEEP {p}", "VERSIONS KEEP {p}{v}:",
                 "SET {p}string only-old-{v}", "SET {p}string only-string-{v} EX 100000",
                 "RPUSH {p}list only-list-{v}", "HSET {p}hash f only-hash-{v}", "SADD {p}set only-set-{v}",
                 "ZADD {p}zset 1 only-zset-{v}", "XADD {p}stream 1 f only-stream-{v}", "XGROUP CREATE {p}stream {v} 0",
                 "VSET {p}ephemeral {v} SESSION {s}", "LIMIT {p}limit ALGO GCRA RATE 1 PER 100000",
                 "LOCK ACQUIRE {p}only-lock {s}", "QUEUE PUT {p}queue only-job-{v}",
                 "WORKFLOW CREATE {p}flow ID 1 INPUT only-run-{v}", "WORKFLOW SIGNAL {p}flow:1 go PAYLOAD waiting-{v}",
                 "SCHEDULE SET {p}schedule @yearly {p}queue PAYLOAD only-schedule-{v}",
                 "SELECT 1", "SET {p}elsewhere only-database-{v}", "SELECT 0"):
        says(w, line.format(p=prefix, v=value, s=session), "")


def test_a_reader_gets_its_own_names_and_nothing_else() -> None:
    with LockedCluster(1) as c:
        node = wait_level(c)
        with node.wire() as w:
            fill(w, "a:", "ours")
            fill(w, "b:", "secret")
            w.call("SCRIPT", "LOAD", "return 'secret'")
        holdfast(c, "user", "add", "ann", "--into", "users", "--role", "reader", "--prefix", "a:", env=ADMIN)
        ann = {"HOLDFAST_USER": "ann", "HOLDFAST_PASSWORD_FILE": c.dir + "/users/ann.password"}
        lines = exported(c, ann)
        names = {line.get("key") or line.get("name") or line.get("queue") or line.get("workflow") for line in lines}
        expect({"a:string", "a:stream", "a:elsewhere", "a:queue", "a:flow:1", "a:schedule"} <= names, "%s", names)
        holdfast(c, "export", env=ann, says="only what this user may read")
        for table, column, first in (("keys", "key", "a:elsewhere"), ("versions", "key", "a:ephemeral"),
                                     ("locks", "name", "a:only-lock"), ("jobs", "queue", "a:flow"),
                                     ("runs", "name", "a:flow:1"), ("schedules", "name", "a:schedule")):
            query = f"SELECT min({column}) || ',' || sum({column} NOT LIKE 'a:%') FROM {table}"
            holdfast(c, "sql", query, env=ann, says=first + ",0")
        expect(node.call("ACL", "LOG") == [], "an export was logged as a denial")
        expect(node.info()["last_backup_time"] == "0", "an export counts as a backup")
        holdfast(c, "backup", "b.db", env=ann, status=REFUSED, says="NOPERM")

        data = download(new_user(c, node, "reader", "%R~a:* %W~b:* +@all"))
        expect(b"only-old-ours" in data and b"a:only-lock" in data, "the versions or locks are missing")
        for foreign in b"secret", b"b:", b"waiting-ours", node.call("ACL", "GETUSER", "ann")[3][0]:
            expect(foreign not in data, "the node has sent %s", foreign)
        expect(b"waiting-ours" in download(new_user(c, node, "worker", "~a:* +@all")), "a worker lacks its signal")


def test_commands_limit_an_export() -> None:
    parts = "string list hash set zset stream old lock job run schedule database".split()
    keys = "string list hash set zset stream old database"
    with Cluster(1) as c:
        node = wait_level(c)
        with node.wire() as w:
            fill(w, "a:", "ours")
        for rules, missing in (("", ""), ("-get", ""), ("-get -mget -vget", "string old database"), ("-@list", "list"),
                               ("-@hash", "hash"), ("-@set", "set"), ("-@sortedset", "zset"), ("-xinfo", "stream"),
                               ("-scan -keys", keys), ("-select", "database"), ("-versions", "old"),
                               ("-lock|info", "lock"), ("-lock|list", "lock"), ("-queue|jobs", "job"),
                               ("-queue|list", "job"), ("-workflow|get", "run"), ("-schedule|get", "schedule"),
                               ("-@jobs", "job run schedule")):
            data = download(new_user(c, node, "u", "~a:* +@all " + rules))
            absent = [part for part in parts if b"only-" + part.encode() not in data]
            expect(absent == missing.split(), "with %s, the export lacks %s", rules, absent)
        set_user(c, "u", "reset on >hush-u ~a:* +@read -@keyspace +scan -vget " + CLIENT)
        holdfast(c, "export", "--prefix", "a:string", env=login("u"), says='"value":"only-string-ours"}')
        set_user(c, "u", "-export")
        holdfast(c, "export", env=login("u"), status=REFUSED, says="'export|start'")


def test_links_to_foreign_names_are_hidden() -> None:
    with Cluster(1) as c:
        node = wait_level(c)
        with node.wire() as w:
            session = w.call("SESSION", "OPEN", "TTL", 600000)
            for queue, job, run in ("secret:q", "secret-id", "a:run"), ("a:q", "j", "secret:run"):
                w.call("QUEUE", "PUT", queue, "x", "ID", job)
                token = fields(w.call("QUEUE", "TAKE", queue, session))["token"]
                started = w.call("WORKFLOW", "START", run, session, "QUEUE", queue, "ID", job, "TOKEN", token)
                children = "a:child" if run == "secret:run" else "secret:child"
                w.call("WORKFLOW", "MAP", run, fields(started)["token"], "m", children, 1, "CHILDREN", "SUSPEND",
                       "ITEMS", "raw", "", "x")
            w.call("SCHEDULE", "SET", "a:s", "@yearly", "secret:former", "NOOVERLAP")
            w.call("SCHEDULE", "RUN", "a:s")
            w.call("SCHEDULE", "SET", "a:s", "@yearly", "a:q", "NOOVERLAP")
        data = download(new_user(c, node, "u", "~a:* +@all"))
        expect(b"a:run" in data and b"a:child" in data and b"secret" not in data, "the export is %s", data)


def test_a_user_of_all_keys_gets_what_an_administrator_gets() -> None:
    with Cluster(1) as c:
        node = wait_level(c)
        with node.wire(30) as w:
            stock(w)
            fill(w, "a:", "ours")
        stock_jobs(node)
        write_level_4(node)
        set_user(c, "u", "on >hush-u ~* +@all -@admin")

        def exports_of_one_state():
            """Within seconds, the leader adds the earlier offsets of its time zone to a new schedule."""
            before, limited, after = exported(c, {}), exported(c, login("u")), exported(c, {})
            return before == after and (limited, after)

        limited, whole = wait_for(exports_of_one_state, 30, "a state that does not change")
        expect(len(limited) == len(whole), "%d lines instead of %d", len(limited), len(whole))
        for ours, theirs in zip(limited, whole):
            author = ("action", "via", "event", "recorded_at", "user", "address", "client")
            if theirs.get("record") == "job":
                theirs = {name: value for name, value in theirs.items() if name not in author}
            expect(ours == theirs, "%s instead of %s", ours, theirs)


def test_an_export_belongs_to_its_user_and_yields_to_backups() -> None:
    with Cluster(1) as c:
        node = wait_level(c)
        ann, bob = (new_user(c, node, name, "~a:* +@read " + CLIENT) for name in ("ann", "bob"))
        export = prepare(ann)
        for line in f"EXPORT SIZE {export}", f"EXPORT READ {export} 0", f"EXPORT END {export}":
            says(bob, line, "ERR no such export")
        says(bob, "EXPORT START", "INPROGRESS")
        says(ann, f"EXPORT READ {export} 99999", "ERR the export is not ready or the offset")
        backup = node.call("BACKUP", "START")
        says(ann, f"EXPORT READ {export} 0", "INPROGRESS the export was discarded")
        wait_for(lambda: node.call("BACKUP", "SIZE", backup), 20, "the backup")
        says(ann, f"EXPORT READ {backup} 0", "INPROGRESS")
        says(ann, "EXPORT START", "INPROGRESS")
        node.call("BACKUP", "END", backup)

        for change in "-get", "resetkeys ~a:k*", "off":
            export = prepare(ann)
            set_user(c, "ann", change)
            says(ann, f"EXPORT READ {export} 0", "NOAUTH" if change == "off" else "NOPERM the export was discarded")
        download(bob)

        def is_clean() -> bool:
            links = []
            for fd in Path(f"/proc/{node.process.pid}/fd").iterdir():
                with contextlib.suppress(FileNotFoundError):  # The node has just closed it.
                    links.append(os.readlink(fd))
            return not any("backup.new" in name for name in links + os.listdir(node.dir))

        wait_for(is_clean, 20, "the files of the exports to be freed")
        restart(node, disk_reserve_bytes="1000000g")
        holdfast(c, "export", env=login("bob"), status=3, says="its log has the reason")


def test_a_backup_interrupts_a_slow_export_and_the_cli_retries() -> None:
    with Cluster(1, snapshot_bytes_per_s=2000000) as c:
        node = wait_level(c)
        node.call("MSET", "a:k", 1, *(word for i in range(8) for word in (f"b:{i}", "x" * 500000)))
        set_user(c, "u", "on >hush-u ~a:* +@read " + CLIENT)
        with begin(c, "export", env=login("u")) as export:
            wait_for(lambda: b"export|size" in node.call("INFO", "commandstats"), 20, "the export to begin")
            expect(node.call("SAVE", timeout=60) == "OK", "the export has made a backup fail")
            said = export.communicate(timeout=120)[0]
        expect(export.returncode == 0 and "a:k" in said, "the export has ended with: %s", said)
