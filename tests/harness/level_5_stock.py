"""level_5_stock.py - writes the kinds of data that version 0.5 added, reads them back, and continues their work."""
from cluster import Node, expect, wait_for
from level_4_stock import DAY_MS, leaves, resume
from replies import fields
from wire import Wire

RUNS = ("patch:locked", "patch:queued", "patch:buggy")
READS = ["VERSIONS RULES", "VERSIONS LIST flag:beta", "VERSIONS LIST flag:old", "VERSIONS KEYS flag:",
         "LOCK INFO owned", "LOCK INFO fleet", *("WORKFLOW GET %s HISTORY" % run for run in RUNS),
         "QUEUE INFO urgent", "QUEUE GET urgent auto-1", "QUEUE BATCH urgent empty"]
CHANGING = ("held", "waiting", "left", "deadline-in")  # These fields depend on the time.


def write_versions(w: Wire) -> None:
    w.call("VERSIONS", "KEEP", "flag:", "LAST", 10, "FOR", 3650 * DAY_MS)
    for value in ("on", "off", "half"):
        w.call("SET", "flag:beta", value)
    w.call("VERSIONS", "REVERT", "flag:beta")
    w.call("VSET", "flag:old", 7, "TYPE", "int")
    w.call("DEL", "flag:old")


def write_runs(w: Wire, session: int) -> None:
    def start(name: str, *commands: str) -> None:
        w.call("WORKFLOW", "CREATE", "patch", "ID", name, "DEADLINE", DAY_MS)
        resume(w, "patch", session, *commands)

    start("locked", "LOCK fleet", "AWAIT * go SUSPEND")
    start("queued", "LOCK fleet SUSPEND")
    start("buggy", "ONUNDO install", "MAP install patches 0", "ABORT typo BUG")


def write_level_5(node: Node) -> None:
    wait_for(lambda: int(node.info()["feature_level"]) >= 5, 20, "feature level 5")
    with node.wire(30) as w:
        session = w.call("SESSION", "OPEN", "TTL", DAY_MS, "NAME", "patcher")
        write_versions(w)
        write_runs(w, session)
        for owner in ("first", "second"):
            w.call("LOCK", "REQUEST", "owned", session, "OWNER", owner, "TTL", DAY_MS, "WAIT", DAY_MS)
        w.call("QUEUE", "CONFIG", "urgent", "STARTTIMEOUT", DAY_MS, "KEEP", DAY_MS)
        w.call("QUEUE", "PUT", "urgent", "x", "UNIQUE", "doc", "REPLACE", "DELAY", DAY_MS + 1800000,
               "MAXDELAY", 2 * DAY_MS)
        w.call("QUEUE", "PUTMANY", "urgent", "BATCH", "empty", "JOBS")
        w.call("QUEUE", "TAKE", "urgent", session)  # The queue remembers this worker.


def level_5_values(node: Node) -> dict[str, str]:
    with node.wire(30) as w:
        found = (leaf for command in READS for leaf in leaves(command, w.call(*command.split())))
        return {path: value for path, value in found if path.rpartition("/")[2] not in CHANGING}


def continue_runs(w: Wire, session: int) -> None:
    w.call("WORKFLOW", "SIGNAL", "patch:locked", "go")
    resume(w, "patch", session, "AWAIT * go", "FINISH 2")
    resume(w, "patch", session, "LOCK fleet", "FINISH 1")
    w.call("WORKFLOW", "RETRY", "patch:buggy", "IFBUG")
    resume(w, "patch", session, "FINISH 2")
    states = [fields(w.call("WORKFLOW", "GET", run))["state"] for run in RUNS]
    expect(states == [b"done"] * 3 and w.call("LOCK", "INFO", "fleet") is None, "the runs are %s", states)


def continue_level_5(node: Node) -> None:
    """The work that write_level_5() began goes on. This changes the data."""
    with node.wire(30) as w:
        session = w.call("SESSION", "OPEN", "TTL", DAY_MS)
        continue_runs(w, session)

        w.call("VERSIONS", "REVERT", "flag:old")
        expect(w.call("MGET", "flag:beta", "flag:old") == [b"off", b"7"], "the reverts have restored other values")

        w.call("LOCK", "RELEASE", "owned", "OWNER", "first")
        holder = fields(fields(w.call("LOCK", "INFO", "owned"))["holders"][0])
        expect(holder["owner"] == b"second", "the waiting owner did not get the lock: %s", holder)

        w.call("QUEUE", "DELETE", "urgent", "FORCE")
        expect(fields(w.call("QUEUE", "INFO", "urgent"))["start-timeout"] == DAY_MS, "the worker was forgotten")
