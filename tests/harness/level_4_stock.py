"""level_4_stock.py - writes the kinds of data that version 0.4 added, reads them back, and continues their work."""
import hashlib
import re
from collections.abc import Iterator
from typing import Any

from cluster import Node, expect, wait_for
from replies import fields
from wire import Wire

DAY_MS = 24 * 3600 * 1000
EVICTABLE = "return 'stored by EVAL'"
# Replaying the log gives the same values only because the log holds the script's effects.
EFFECTS = """
redis.call('RPUSH', 'effects', tostring({}), redis.call('TIME')[2], math.random(1000000))
redis.call('QUEUE', 'PUT', 'paced', 'x', 'ID', 'scripted')
return redis.call('LRANGE', 'effects', 0, -1)
"""
RUNS = ("release:new", "release:asleep", "release:undoing", "release:mapping")
READS = ["QUEUE INFO paced", "QUEUE GET paced flaky HISTORY", "QUEUE JOBS paced STATE waiting",
         "QUEUE JOBS paced STATE delayed", "QUEUE ERRORS paced", "QUEUE JOBS release STATE delayed",
         *("WORKFLOW GET %s HISTORY" % run for run in RUNS), "WORKFLOW RESULTS release:mapping 1",
         "WORKFLOW LIST PREFIX host:", "SCHEDULE GET month-end", "QUEUE JOBS closings STATE waiting",
         "ACL GETUSER shop", "ACL HOSTS shop", "LRANGE effects 0 -1", "BITCOUNT patched", "GETRANGE patched 4990 -1"]
CHANGING = ("due-in", "oldest", "rotation-left-ms", "next-at", "overdue-at")  # These fields depend on the time.


def take(w: Wire, queue: str, session: int) -> tuple[str, bytes, int]:
    job = fields(w.call("QUEUE", "TAKE", queue, session))
    return queue, job["id"], job["token"]


def resume(w: Wire, workflow: str, session: int, *commands: str) -> dict[str, Any]:
    """Resumes the next run of a defined workflow, and sends the commands for that run."""
    run = fields(w.call("WORKFLOW", "RESUME", *take(w, workflow, session)))
    for verb, *rest in map(str.split, commands):
        w.call("WORKFLOW", verb, run["name"], run["token"], *rest)
    return run


def write_flow_control(w: Wire, session: int) -> None:
    w.call("QUEUE", "CONFIG", "paced", "RATE", 3, "PER", DAY_MS, "FAIR", 1, "ORDERED", 1, "JITTER", 20)
    w.call("QUEUE", "PUT", "paced", "x", "ID", "flaky", "GROUP", "a")
    w.call("QUEUE", "FAIL", *take(w, "paced", session), "timed out", "DELAY", 0, "TRACE", "line 1")
    w.call("QUEUE", "FAIL", *take(w, "paced", session), "refused", "DEAD", "TRACE", "line 2")
    for payload in ("first", "second"):
        w.call("QUEUE", "PUT", "paced", payload, "UNIQUE", "doc", "REPLACE", "DELAY", DAY_MS + 1800000)
    w.call("QUEUE", "PUT", "paced", "x", "ID", "next", "GROUP", "b")


def write_workflows(w: Wire, session: int) -> None:
    def create(name: str, *options: object) -> None:
        w.call("WORKFLOW", "CREATE", "release", "ID", name, "INPUT", '{"v":1}', "TYPE", "json", *options)

    create("asleep")
    resume(w, "release", session, "STEP * build KEY web ATTEMPTS 2", "FAIL 1 broken DELAY 0 TRACE here",
           "STEP * build KEY web ATTEMPTS 2", "COMPLETE 1 RESULT 7 TYPE int", "PATCH smoke", "AWAIT * go SUSPEND")
    w.call("WORKFLOW", "SIGNAL", "release:asleep", "other", "ID", "signal-1")
    create("mapping")
    resume(w, "release", session, "MAP install host 3 PARALLEL 1 CHILDREN SUSPEND ITEMS str g a str g b str g c")
    resume(w, "host", session, "FINISH 0 RESULT installed")
    create("undoing")
    resume(w, "release", session, "ONUNDO rollback", "ABORT broken UNDO")
    create("new", "DELAY", DAY_MS + 1800000)


def write_level_4(node: Node) -> None:
    wait_for(lambda: int(node.info()["feature_level"]) >= 4, 20, "feature level 4")
    with node.wire(30) as w:
        session = w.call("SESSION", "OPEN", "TTL", DAY_MS, "NAME", "worker")
        write_flow_control(w, session)
        write_workflows(w, session)
        w.call("SCHEDULE", "SET", "month-end", "0 0 L 2 *", "closings", "ZONE", "Africa/Casablanca")
        w.call("SCHEDULE", "PAUSE", "month-end")
        w.call("SCHEDULE", "RUN", "month-end")
        w.call("EVAL", EVICTABLE, 0)
        w.call("ONCE", session, 1, "EVAL", EFFECTS, 0)
        w.call("SET", "effects-session", session)
        w.call("SET", "patched", "x" * 5000)
        w.call("APPEND", "patched", "tail")
        w.call("SETBIT", "patched", 8 * 4995, 1)
        w.call("ACL", "SETUSER", "shop", "on", ">old-password", "~shop:*", "+@all", "hide-names")
        w.call("ACL", "ROTATE", "shop", ">new-password", DAY_MS, "web1", "web2")
        w.call("AUTH", "shop", "new-password")
        w.call("ACL", "INSTALLED", "web1", "192.0.2.1")


def is_map(value: list[Any]) -> bool:
    names = value[::2]
    return len(value) % 2 == 0 and all(isinstance(name, bytes) and re.fullmatch(rb"[a-z-]+", name) for name in names)


def leaves(path: str, value: Any) -> Iterator[tuple[str, str]]:
    if not isinstance(value, list):
        yield path, repr(value)
        return
    if value and is_map(value):
        parts = {name: part for name, part in fields(value).items() if name not in CHANGING}
    else:
        parts = {"length": len(value)} | {str(i): part for i, part in enumerate(value)}
    for name, part in parts.items():
        yield from leaves("%s/%s" % (path, name), part)


def level_4_values(node: Node) -> dict[str, str]:
    """Each field of each reply has its own entry, so that a later version can add fields."""
    with node.wire(30) as w:
        return dict(leaf for command in READS for leaf in leaves(command, w.call(*command.split())))


def continue_workflows(w: Wire, session: int) -> None:
    undoing = resume(w, "release", session, "STEP 1 rollback", "COMPLETE 1")
    expect(undoing["name"] == b"release:undoing" and undoing["ending"] == b"failed", "resumed %s", undoing)
    w.call("WORKFLOW", "SIGNAL", "release:asleep", "other", "ID", "signal-1")
    w.call("WORKFLOW", "SIGNAL", "release:asleep", "go")
    resume(w, "release", session, "AWAIT * go", "FINISH 3")
    for _ in "bc":
        resume(w, "host", session, "FINISH 0")
    resume(w, "release", session, "FINISH 1")
    states = [fields(w.call("WORKFLOW", "GET", run))["state"] for run in RUNS]
    expect(states == [b"idle", b"done", b"failed", b"done"], "the runs are %s", states)


def continue_level_4(node: Node) -> None:
    """The work that write_level_4() began goes on. This changes the data."""
    with node.wire(30) as w:
        session = int(w.call("GET", "effects-session"))
        expect(w.call("ONCE", session, 1, "EVAL", EFFECTS, 0) == w.call("LRANGE", "effects", 0, -1),
               "a retried script ran again")
        expect(w.call("EVALSHA", hashlib.sha1(EVICTABLE.encode()).hexdigest(), 0) == b"stored by EVAL", "the script")

        expect(w.call("QUEUE", "PUT", "paced", "x", "UNIQUE", "doc")[1] == 0, "the unique key is free")
        take(w, "paced", session)
        expect(w.call("QUEUE", "TAKE", "paced", session) is None, "the earlier attempts do not count against the rate")
        continue_workflows(w, session)

        w.call("AUTH", "shop", "old-password")
        w.call("AUTH", "shop", "new-password")
        expect(fields(w.call("ACL", "INSTALLED", "web2"))["awaited"] == 0, "the rotation awaits another host")
