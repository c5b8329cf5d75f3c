"""level_6_stock.py - writes the kinds of data that version 0.6 added, reads them back, and continues their work."""
from cluster import Node, expect, wait_for
from level_4_stock import DAY_MS, leaves, resume, take
from replies import error_of, fields
from wire import Wire

RUNS = ("pay:kept", "pay:stopped", "pay:broken")
READS = [*("WORKFLOW GET %s HISTORY" % run for run in RUNS), "LOCK INFO ledger", "LOCK INFO leased", "LOCK INFO absent",
         "ACL GETUSER team", "SCHEDULE GET daily", "VERSIONS RULES", "VERSIONS LIST conf:a"]
CHANGING = ("held", "waiting", "left", "age")  # These fields depend on the time.
SLOTS = ("LIMIT", "slots", "ALGO", "GCRA", "RATE", 1, "PER", DAY_MS, "RESERVE", 10 * DAY_MS)
FIRST_LEASE_MS = 3600 * 1000
GRACE_MS = 600000  # The maximum. It starts anew with each leader.
QUOTA_BYTES = 2000


def write_strict_runs(w: Wire, session: int) -> None:
    def start(name: str, *commands: str) -> None:
        w.call("WORKFLOW", "CREATE", "pay", "ID", name)
        run = fields(w.call("WORKFLOW", "RESUME", *take(w, "pay", session), "STRICT"))
        for verb, *rest in map(str.split, commands):
            w.call("WORKFLOW", verb, run["name"], run["token"], *rest)

    start("kept", "STEP * quote DONE RESULT 7 TYPE int", "LOCK ledger", "ONUNDO refund", "UNLOCK ledger",
          "AWAIT * go SUSPEND")
    start("stopped", "STEP * charge LATE", "FAIL 1 declined", "ABORT declined POSITION 1")
    start("broken", "LOCK gap", "AWAIT * go SUSPEND")
    w.call("LOCK", "BREAK", "gap")
    w.call("LOCK", "ACQUIRE", "gap", session)


def write_waiters(node: Node, w: Wire, session: int) -> None:
    w.call("LOCK", "REQUEST", "leased", session, "OWNER", "first", "TTL", DAY_MS)
    w.call("LOCK", "REQUEST", "leased", session, "OWNER", "second", "TTL", DAY_MS, "WAIT", DAY_MS,
           "FIRSTLEASE", FIRST_LEASE_MS)

    w.call("LOCK", "ACQUIRE", "absent", session)
    waiter = w.call("SESSION", "OPEN", "TTL", DAY_MS, "NAME", "absentee")
    w.call("MSET", "absent:holder", session, "absent:waiter", waiter)
    with node.wire(30) as leaving:
        leaving.call("CLIENT", "LOCKGRACE", GRACE_MS)
        leaving.send("ONCE", waiter, 1, "LOCK", "ACQUIRE", "absent", "-", "WAIT", DAY_MS)
        wait_for(lambda: fields(w.call("LOCK", "INFO", "absent"))["waiters"], 10, "the waiter")
        before = int(node.info()["applied_index"])
    wait_for(lambda: node.info("clients")["blocked_clients"] == "0" and int(node.info()["applied_index"]) > before,
             10, "the entry that marks the waiter as absent")


def write_versions(w: Wire) -> None:
    """The stopped rule leaves a row, and the history has a repeat."""
    w.call("VERSIONS", "KEEP", "conf:", "LAST", 3, "FOR", 3650 * DAY_MS)
    for value in ("old", "new", "new", "new", "new"):
        w.call("SET", "conf:a", value)
    w.call("VERSIONS", "KEEP", "conf:b", "LAST", 2, "FOR", 3650 * DAY_MS)
    w.call("VERSIONS", "STOP", "conf:b")


def expect_full_quota(node: Node) -> None:
    """The leader enforces a quota once it has counted its rows. Until then, the write changes nothing."""
    with node.wire(30) as w:
        w.call("AUTH", "team", "password")
        wait_for(lambda: "quota" in error_of(w.call, "SET", "team:big", "x", "NX"), 20, "the quota to apply")


def write_level_6(node: Node) -> None:
    wait_for(lambda: int(node.info()["feature_level"]) >= 6, 20, "feature level 6")
    with node.wire(30) as w:
        session = w.call("SESSION", "OPEN", "TTL", DAY_MS, "NAME", "payer")
        write_strict_runs(w, session)
        write_waiters(node, w, session)
        write_versions(w)
        for _ in range(3):
            w.call(*SLOTS)
        w.call("SCHEDULE", "SET", "daily", "@every 1d", "digests")
        w.call("SCHEDULE", "PAUSE", "daily")
        w.call("ACL", "SETUSER", "team", "on", ">password", "~team:*", "+@all", "quota:%d" % QUOTA_BYTES)
        w.call("SET", "team:big", "x" * QUOTA_BYTES)
    expect_full_quota(node)


def level_6_values(node: Node) -> dict[str, str]:
    with node.wire(30) as w:
        found = (leaf for command in READS for leaf in leaves(command, w.call(*command.split())))
        return {path: value for path, value in found if path.rpartition("/")[2] not in CHANGING}


def continue_strict_runs(w: Wire, session: int) -> None:
    w.call("WORKFLOW", "SIGNAL", "pay:kept", "go")
    resume(w, "pay", session, "AWAIT * go", "ABORT unpaid UNDO")
    resume(w, "pay", session, "STEP 3 refund", "COMPLETE 3")
    w.call("WORKFLOW", "RETRY", "pay:stopped")
    resume(w, "pay", session, "STEP * charge", "COMPLETE 1", "FINISH 1")
    runs = [fields(w.call("WORKFLOW", "GET", run)) for run in RUNS]
    expect([run["state"] for run in runs] == [b"failed", b"done", b"stopped"] and all(run["strict"] for run in runs),
           "the runs are %s", runs)
    expect(w.call("LOCK", "INFO", "ledger") is None, "the lock outlasts the undo step")


def continue_waiters(w: Wire) -> None:
    w.call("LOCK", "RELEASE", "leased", "OWNER", "first")
    holder = fields(fields(w.call("LOCK", "INFO", "leased"))["holders"][0])
    expect(holder["owner"] == b"second" and FIRST_LEASE_MS // 2 < holder["left"] <= FIRST_LEASE_MS,
           "the waiting owner did not get its first lease: %s", holder)

    session, waiter = map(int, w.call("MGET", "absent:holder", "absent:waiter"))
    token = fields(fields(w.call("LOCK", "INFO", "absent"))["waiters"][0])["token"]
    w.call("LOCK", "RELEASE", "absent", session)
    expect(w.call("ONCE", waiter, 1, "LOCK", "ACQUIRE", "absent", "-", "WAIT", DAY_MS) == token,
           "the absent waiter has lost its place")


def continue_level_6(node: Node) -> None:
    """The work that write_level_6() began goes on. This changes the data."""
    with node.wire(30) as w:
        continue_strict_runs(w, w.call("SESSION", "OPEN", "TTL", DAY_MS))
        continue_waiters(w)
        slot = w.call(*SLOTS)
        expect(slot[0] == 1 and 2 * DAY_MS < slot[2] <= 3 * DAY_MS, "the fourth slot is %s", slot)
        w.call("VERSIONS", "REVERT", "conf:a")
        expect(w.call("GET", "conf:a") == b"old", "the repeats have displaced the change")
    expect_full_quota(node)
