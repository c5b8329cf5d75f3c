"""Queues, workflows and schedules in exports, backups, recovered clusters and snapshots."""
import calendar
import copy
import json
import os
import subprocess
import time

from cli import answer, holdfast
from cluster import Cluster, Failed, expect, wait_for
from job_stock import CENTURY, ORDER, job_holdings, stock_jobs
from levels import wait_level
from logins import says
from recovery import end_waits, kill_all, recovered
from replies import fields
from shared_node import SharedNode
from short_log import SMALL, cut_log, write_keys
from stock import BINARY, write

COUNT = 15  # Of the queues, workflows, schedules and claims of stock_jobs().
PAUSED = 4  # An operator has paused the other queues and schedules.
CONTENTS = "3 queues, 410 jobs, 8 workflows and 3 schedules"


def expect_same(found, wanted):
    differing = [name for name in {*found, *wanted} if found.get(name) != wanted.get(name)]
    expect(not differing, "%s", ["%s: %.1500s, not %.1500s" % (name, found.get(name), wanted.get(name)) for name in differing])


def check_copy(node, before, old_token):
    """The copy is equal, except that the active attempt has failed, and it works."""
    end_waits(node)
    wanted = copy.deepcopy(before)
    info, jobs, _ = wanted["queue", b"mail"]
    info["total-failed"] += 1
    jobs[b"held"].update(attempt=1, error=b"the attempt was ended by a restore or recovery, and may have run")
    expect_same(job_holdings(node), wanted)
    with node.wire(30) as w:
        session = w.call("SESSION", "OPEN", "TTL", 600000)
        says(w, "QUEUE COMPLETE mail held %d" % old_token, "STALETOKEN")
        taken = [fields(w.call("QUEUE", "TAKE", "mail", session))["id"] for _ in ORDER]
        expect(taken == ORDER and w.call("QUEUE", "TAKE", "mail", session) is None, "the order: %s", taken)
        expect(int(w.call("QUEUE", "PUT", "bulk", "x")[0][5:]) > 400, "the next generated ID")
        expect(w.call("SCHEDULE", "DUE", "report", CENTURY) == 0, "the period is claimed twice")
        runs = {name: fields(w.call("WORKFLOW", "START", name, session)) for name in ("held", "careful", BINARY)}
        expect((runs["held"]["state"], runs["careful"]["state"]) == (b"running", b"stopped"), "%s", runs)
        step = fields(w.call("WORKFLOW", "STEP", "held", runs["held"]["token"], 2, "copy"))
        expect((step["attempt"], step["checkpoint"]) == (2, b"500"), "%s", step)
        steps = [fields(w.call("WORKFLOW", "AWAIT", BINARY, runs[BINARY]["token"], i + 1, name)) for i, name in enumerate(("go", "go", BINARY))]
        expect([(s["result"], s["result-type"]) for s in steps] == [(b"2", b"int"), (b"", b"raw"), (None, b"raw")], "the signals: %s", steps)


def lines_file(c, *lines):
    return write(os.path.join(c.dir, "lines"), "\n".join(map(json.dumps, lines)).encode())


def test_export_and_import(node):
    with Cluster(1) as source:
        path = os.path.join(source.dir, "export")
        token = stock_jobs(wait_level(source))
        source.nodes[0].call("SET", "mail", "a key")
        before = job_holdings(source.nodes[0])
        holdfast(source, "export", path, says="exported 1 key, %s to" % CONTENTS)
        for options, kinds in ((("--prefix", "ma"), {None, "queue", "job", "job_attempt", "batch"}), (("--database", 0), {None})):
            lines = [json.loads(line) for line in holdfast(source, "export", *options, stderr=subprocess.DEVNULL).splitlines()]
            expect({line.get("record") for line in lines} == kinds and "bulk" not in str(lines), "export %s", options)

        expect(answer(node, "import", path, "--dry-run")["jobs"] == dict(read=COUNT, written=0, kept=0, paused=PAUSED), "a dry run")
        expect(job_holdings(node) == {}, "the dry run has written")
        node.call("QUEUE", "PUT", "mail", "own", "ID", "own")
        session = node.call("SESSION", "OPEN", "TTL", 600000)
        node.call("QUEUE", "TAKE", "mail", session)
        expect(answer(node, "import", path)["jobs"] == dict(read=COUNT, written=COUNT - 1, kept=1, paused=PAUSED), "beside a queue")
        expect(fields(node.call("QUEUE", "GET", "mail", "own"))["state"] == b"active", "the cluster's job has changed")
        expect(fields(node.call("QUEUE", "INFO", "mail"))["waiting"] > 0, "the source's jobs are missing")
        end_waits(node)
        node.call("QUEUE", "DELETE", "mail", "FORCE")
        expect(answer(node, "import", path, "--replace")["counts"]["written"]["queues"] == 1, "--replace")
        check_copy(node, before, token)


def test_timers_run_after_an_import(node):
    holdfast(node, "import", lines_file(node, dict(record="queue", name="q"),
                                        dict(record="job", queue="q", id="auto-5", payload="x", state="delayed", due_in_ms=50)))
    end_waits(node)
    node.advance(0.05)
    job = node.call("QUEUE", "TAKE", "q", node.call("SESSION", "OPEN", "TTL", 600000))
    expect(job and int(node.call("QUEUE", "PUT", "q", "x")[0][5:]) > 5, "the delayed job, and the next generated ID")
    holdfast(node, "import", lines_file(node, dict(record="workflow", name="w", state="idle"),
                                        dict(record="step", workflow="w", name="nap", kind="sleep", state="sleeping", due_in_ms=50)))
    node.advance(0.05)
    expect(fields(fields(node.call("WORKFLOW", "GET", "w"))["step"])["state"] == b"done", "the sleep has not ended")


def test_imported_schedules_follow_their_policy_for_missed_slots(node):
    """Their slots are at the start of each year, and the export is three slots old. One of those has run before."""
    year = time.gmtime(int(node.call("TIME")[0])).tm_year
    slots = [calendar.timegm((y, 1, 1, 0, 0, 0)) for y in range(year - 3, year + 1)]
    wanted = {"all": [slots[1], slots[3]], "last": slots[3:], "skip": []}
    ran = "%d-%d,%d-%d" % (slots[0], slots[0], slots[2], slots[2])
    holdfast(node, "import", lines_file(node, *(dict(record="schedule", name=policy, cron="@yearly", queue=policy, missed=policy, ran=ran,
                                                     handled_at=1000 * slots[0]) for policy in wanted)))
    end_waits(node)
    node.advance(1)
    for policy, put in wanted.items():
        expect(fields(node.call("SCHEDULE", "GET", policy))["next-at"] > 1000 * slots[3], "the missed slots are pending")
        ids = [fields(job)["id"].decode() for job in node.call("QUEUE", "JOBS", policy, "STATE", "waiting")[1]]
        expect(ids == ["%s@%d" % (policy, slot) for slot in put], "%s", ids)
    line = json.loads(holdfast(node, "export", "--prefix", "skip"))
    expect(line["ran"] == ran and line["handled_at"] > 1000 * slots[3] and line["total_missed"] == 2, "%s", line)


def test_timers_run_after_a_recovery():
    with Cluster(1) as c:
        node, path = c.nodes[0], os.path.join(c.dir, "backup.db")
        node.call("SCHEDULE", "SET", "tick", "* * * * * *", "ticks")
        node.call("QUEUE", "PUT", "q", "x", "DELAY", 1000)
        holdfast(c, "backup", path)
        last_s = int(time.time())
        kill_all(c)
        (new,), _ = recovered(c, path, ends_waits=True)
        expect(new.call("QUEUE", "TAKE", "q", new.call("SESSION", "OPEN", "TTL", 600000), "WAIT", 20000, timeout=30), "the delayed job")
        wait_for(lambda: (fields(new.call("SCHEDULE", "GET", "tick"))["last-at"] or 0) > 1000 * last_s, 20, "a later slot")
        slots = [int(fields(job)["id"].split(b"@")[1]) for job in new.call("QUEUE", "JOBS", "ticks", "STATE", "waiting")[1]]
        expect(slots == list(range(slots[0], slots[-1] + 1)), "each slot once: %s", slots)


def test_a_bad_line_stops_the_import_before_any_write():
    queue, job = dict(record="queue", name="q"), dict(record="job", queue="q", id="a", payload="x")
    run, step = dict(record="workflow", name="w", state="idle"), dict(record="step", workflow="w", name="s", state="ready")
    schedule = dict(record="schedule", name="s", cron="@daily", queue="q")
    cases = [([job], "line 2: a job record must follow the record of its queue, 'q'"),
             ([queue, dict(job, queue="other")], "line 3: a job record must follow"),
             ([queue, job, job], "line 4: the queue already has a job with the ID 'a'"),
             ([dict(record="topic")], "unknown record 'topic'"),
             ([dict(queue, color="red")], "a queue record has no field 'color'"),
             ([dict(queue, attempts=0)], "attempts must be an integer from 1 to 1000000, not '0'"),
             ([dict(queue, paused=1)], "paused must be true or false"),
             ([queue, dict(record="job", queue="q", id="a")], "must have the field payload"),
             ([queue, dict(job, state="lost")], "invalid state 'lost': expected one of waiting, "),
             ([queue, dict(job, payload={"hex": "0"})], "payload must be a string or"),
             ([queue, dict(job, type="int")], "the payload is not a valid int"),
             ([run, step, step], "line 4: step 1 has not finished"),
             ([run, dict(step, kind="sleep")], "invalid state 'ready' for the kind 'sleep'"),
             ([run] + [dict(record="signal", workflow="w", name="s")] * 1001, "too many signals (limit: 1000)"),
             ([run, dict(step, kind="map", state="mapping")], "must have the field queue"),
             ([dict(schedule, cron="61 * * * *")], "line 2: invalid cron expression"),
             ([dict(schedule, zone="Europe/Berlin")], "needs a valid zone_rule"),
             ([dict(schedule, ran="5-4")], "ran must be up to 4 ascending ranges"),
             ([queue, dict(job, payload="x" * 2000)], "a job record of 'q' exceeds max_value_bytes")]
    with Cluster(1, max_value_bytes=1024) as c:
        for lines, message in cases:
            holdfast(c, "import", lines_file(c, dict(key="k", value="v"), *lines), "--skip", status=8, says=message)
        expect(c.nodes[0].call("DBSIZE") == 0 and job_holdings(c.nodes[0]) == {}, "something was written")


def test_restore_and_recover(node):
    with Cluster(1) as source:
        path = os.path.join(source.dir, "backup.db")
        token = stock_jobs(wait_level(source))
        source.nodes[0].call("SET", "k", "v")
        before = job_holdings(source.nodes[0])
        holdfast(source, "backup", path, says="1 key, %s in" % CONTENTS)

        node.call("QUEUE", "PUT", "mail", "own")
        holdfast(node, "restore", path, status=5, says="the cluster has a queue, but a full restore requires an empty cluster")
        expect(node.call("DBSIZE") == 0, "a refused restore has written keys")
        node.call("QUEUE", "DELETE", "mail", "FORCE")
        holdfast(node, "restore", path, says="jobs read: 410, written: 410")
        check_copy(node, before, token)
        node.call("FLUSHALL")
        later = job_holdings(node)
        holdfast(node, "restore", path, "--replace", says="jobs read: 410, written: 0")
        expect_same(job_holdings(node), later)

        kill_all(source)
        (new,), _ = recovered(source, path)
        check_copy(new, before, token)


class Worker:
    """Holds one run of a defined workflow at a time."""

    def __init__(self, node):
        self.node, self.session = node, node.call("SESSION", "OPEN", "TTL", 600000)

    def take(self, queue):
        for _ in range(20):
            if job := self.node.call("QUEUE", "TAKE", queue, self.session):
                return fields(job)
            self.node.call("CLOCK", "ADVANCE", 1000)
        raise Failed("queue %s has no job" % queue)

    def resume(self, workflow):
        job = self.take(workflow)
        self.run = fields(self.node.call("WORKFLOW", "RESUME", workflow, job["id"], job["token"]))
        return self.run

    def begin(self, workflow, *commands):
        self.node.call("WORKFLOW", "CREATE", workflow, "ID", 1, "INPUT", "[1]", "TYPE", "json")
        self.resume(workflow)
        self.send(*commands)

    def send(self, *commands):
        """Returns the last reply."""
        return [self.node.call("WORKFLOW", words[0], self.run["name"], self.run["token"], *words[1:])
                for words in (command.split(" ") for command in commands)][-1]

    def complete(self, queue):
        """Doubles the payload of the next job, and returns that payload."""
        job = self.take(queue)
        self.node.call("QUEUE", "COMPLETE", queue, job["id"], job["token"], "RESULT", 2 * int(job["payload"]), "TYPE", "int")
        return int(job["payload"])


DEFINED_RUNS = ("mapping", "parent", "draining", "undoing", "stopped", "loading", "unordered")


def stock_defined_runs(node):
    w = Worker(node)
    w.begin("mapping", "PATCH new", "MAP m items 4 PARALLEL 2 MAXFAILURES 1 PRIORITY 3 SUSPEND ITEMS int  1 int  2 int g 3 int  4")
    w.complete("items")
    job = w.take("items")
    node.call("QUEUE", "FAIL", "items", job["id"], job["token"], "broken", "DEAD")
    w.take("items")
    w.begin("parent", "MAP m child 2 CHILDREN PARALLEL 1 SUSPEND ITEMS int  1 int  2")
    w.resume("child")
    w.send("AWAIT * go SUSPEND")
    w.begin("draining", "ONUNDO u", "MAP m slow 2 SUSPEND ITEMS int  1 int  2")
    w.take("slow")
    node.call("WORKFLOW", "CANCEL", "draining:1")
    for name, last in (("undoing", "CHECKPOINT 2 half"), ("stopped", "FAIL 2 stuck TRACE here")):
        w.begin(name, "ONUNDO u KEY a", "ONUNDO u KEY b", "ONUNDO u KEY c", "ABORT broken UNDO")
        w.resume(name)
        w.send("STEP 3 u", "COMPLETE 3", "STEP 2 u", last)
    w.begin("loading", "MAP m rest 2 ITEMS int  1", "RELEASE SUSPEND")
    w.begin("unordered", "STEP * s KEY a ATTEMPTS 2", "FAIL 1 broken DELAY 0", "STEP * s KEY b", "COMPLETE 2 RESULT kept", "RELEASE SUSPEND")
    node.call("WORKFLOW", "SIGNAL", "unordered:1", "go", "ID", "once")


def settled_runs(node):
    """A copy interrupts the run `undoing`, and takes the active job from `draining`."""
    names = ("mapping:1", "parent:1", "stopped:1", "loading:1", "unordered:1")
    runs = {name: dict(fields(node.call("WORKFLOW", "GET", name, "HISTORY")), **{"changed-at": None}) for name in names}
    return dict(runs, items=node.call("WORKFLOW", "RESULTS", "mapping:1", 2))


def check_defined_runs_continue(node, before):
    def outcome(name):
        run = fields(node.call("WORKFLOW", "GET", name + ":1"))
        return run["state"], run["error"]

    def results(name, position):
        return [fields(item)["result"] for item in node.call("WORKFLOW", "RESULTS", name + ":1", position)]

    end_waits(node)
    expect_same(settled_runs(node), before)
    w = Worker(node)
    expect({w.complete("items"), w.complete("items")} == {3, 4}, "the items that were left")
    expect(w.resume("mapping")["input"] == b"[1]" and results("mapping", 2) == [b"2", None, b"6", b"8"], "the map")
    w.send("FINISH 2")

    child = fields(node.call("WORKFLOW", "RESULTS", "parent:1", 1)[0])["job"]
    node.call("WORKFLOW", "SIGNAL", b"child:" + child, "go")
    for steps in (1, 0):
        w.send("FINISH %d RESULT %s" % (steps, w.resume("child")["input"].decode()))
    expect(w.resume("parent") and results("parent", 1) == [b"1", b"2"], "the children")
    w.send("FINISH 1")

    expect(w.resume("draining")["ending"] == b"canceled" and node.call("QUEUE", "TAKE", "slow", w.session) is None, "the canceled map")
    w.send("STEP 1 u", "COMPLETE 1")
    node.call("WORKFLOW", "RETRY", "stopped:1")
    for name, checkpoint in (("undoing", b"half"), ("stopped", None)):
        w.resume(name)
        done, again = fields(w.send("STEP 3 u")), fields(w.send("STEP 2 u"))
        expect((done["state"], again["attempt"], again["checkpoint"]) == (b"done", 2, checkpoint), "%s: %s, %s", name, done, again)
        w.send("COMPLETE 2", "STEP 1 u", "COMPLETE 1")

    w.resume("loading")
    w.send("MAP m rest 2 INDEX 2 SUSPEND ITEMS int  2")
    expect([w.complete("rest"), w.complete("rest")] == [1, 2] and w.resume("loading"), "the map that lacked an item")
    w.send("FINISH 1")

    w.resume("unordered")
    expect(node.call("WORKFLOW", "SIGNAL", "unordered:1", "go", "ID", "once") == 2, "the ID of the signal")
    expect(fields(w.send("STEP * s KEY b"))["result"] == b"kept" and fields(w.send("STEP * s KEY a"))["attempt"] == 2, "the named steps")
    w.send("COMPLETE 1", "FINISH 2")
    wanted = dict(draining=(b"canceled", None), undoing=(b"failed", b"broken"), stopped=(b"failed", b"broken"))
    expect_same({name: outcome(name) for name in DEFINED_RUNS}, {name: wanted.get(name, (b"done", None)) for name in DEFINED_RUNS})


def test_defined_runs_continue_in_a_copy():
    with SharedNode() as source:
        export, backup = os.path.join(source.dir, "export"), os.path.join(source.dir, "backup.db")
        stock_defined_runs(source)
        before = settled_runs(source)
        holdfast(source, "export", export)
        holdfast(source, "backup", backup)
        for command in (("import", export), ("restore", backup)):
            with SharedNode() as target:
                holdfast(target, *command)
                check_defined_runs_continue(target, before)
        kill_all(source)
        (new,), _ = recovered(source, backup)
        check_defined_runs_continue(new, before)


def stock_runs_with_locks(node):
    """The waiters' names come before and after that of the holder, because an export lists runs by name."""
    w = Worker(node)
    w.begin("holder", "LOCK prod", "ONUNDO m", "MAP m hosts 3 PARALLEL 1 SUSPEND ITEMS int  1 int  2 int  3")
    w.complete("hosts")
    w.begin("later", "LOCK prod SUSPEND")
    w.begin("earlier", "LOCK prod TIMEOUT 3600000 SUSPEND")
    w.begin("typo", "LOCK other", "LOCK gone", "UNLOCK gone", "ONUNDO u", "ABORT typo BUG")
    w.begin("undoing", "LOCK third", "ONUNDO m", "ABORT broken UNDO")
    w.resume("undoing")
    w.send("MAP m reverts 2 PARALLEL 1 UNDO SUSPEND ITEMS int  1 int  2")
    w.complete("reverts")
    w.begin("charged", "MAP m charges 1 SUSPEND ITEMS int  1")
    job = w.take("charges")
    node.call("EVAL", "return redis.call('QUEUE', 'COMPLETE', 'charges', ARGV[1], ARGV[2])", 0, job["id"], job["token"])
    w.resume("charged")
    w.send("ONUNDO u", "ABORT broken UNDO")
    w.resume("charged")
    w.send("STEP 2 u", "COMPLETE 2")
    node.call("WORKFLOW", "CREATE", "late", "ID", 1, "DEADLINE", 500000)


def check_runs_with_locks_continue(node):
    def get(name, *names):
        run = fields(node.call("WORKFLOW", "GET", name + ":1"))
        return tuple(run[field] for field in names)

    def owner(lock):
        info = node.call("LOCK", "INFO", lock)
        return info and fields(fields(info)["holders"][0])["owner"]

    end_waits(node)
    w = Worker(node)
    node.call("CLOCK", "ADVANCE", 120000)
    for waiter in ("earlier", "later"):
        if get(waiter, "job-state") == (b"waiting",):  # An imported waiter asks again.
            w.resume(waiter)
            expect(w.send("LOCK prod SUSPEND") == "SUSPENDED", "%s has overtaken the holder: %s", waiter, owner("prod"))
    expect(w.complete("hosts") == 2 and owner("prod") == b"holder:1", "the holder: %s", owner("prod"))
    expect(get("later", "awaited-lock") == get("earlier", "awaited-lock") == (b"prod",), "the waiters are stuck")
    node.call("WORKFLOW", "CANCEL", "holder:1")
    w.resume("holder")
    began = [fields(item)["began"] for item in node.call("WORKFLOW", "RESULTS", "holder:1", 3)]
    expect(began == [1, 1, 0], "the items that began: %s", began)
    w.send("MAP m hosts 0 UNDO")
    for _ in range(2):
        w.resume(owner("prod").decode().split(":")[0])
        w.send("FINISH 1")

    expect(get("typo", "state", "bug") == (b"stopped", 1) and node.call("WORKFLOW", "RETRY", "typo:1", "IFBUG") == 1, "the bug")
    w.resume("typo")
    expect((owner("other"), owner("gone")) == (b"typo:1", None), "the locks of the stopped run")
    w.send("FINISH 4")

    expect(owner("third") == b"undoing:1" and w.complete("reverts") == 2, "the undo map")
    wait_for(lambda: get("undoing", "state", "error") == (b"failed", b"broken"), 20, "the run's timer to end the undo")
    expect(node.call("LOCK", "LIST") == [], "the undone run has kept a lock")
    with node.wire(30) as wire:
        says(wire, "WORKFLOW RETRY charged:1", "REFUSED")

    expect(get("late", "state") == (b"idle",), "the deadline is early")
    node.call("CLOCK", "ADVANCE", 500000)
    expect(get("late", "state", "error") == (b"failed", b"the run exceeded its deadline"), "the deadline")


def test_locks_undo_maps_bugs_and_deadlines_continue_in_a_copy():
    with SharedNode() as source:
        export, backup = os.path.join(source.dir, "export"), os.path.join(source.dir, "backup.db")
        stock_runs_with_locks(source)
        holdfast(source, "export", export)
        holdfast(source, "backup", backup)
        for command in (("import", export), ("restore", backup)):
            with SharedNode() as target:
                holdfast(target, *command)
                check_runs_with_locks_continue(target)
        holdfast(source, "import", export, "--replace")
        check_runs_with_locks_continue(source)
        kill_all(source)
        (new,), _ = recovered(source, backup)
        check_runs_with_locks_continue(new)


def test_an_imported_map_waits_for_its_queue(node):
    run = dict(record="workflow", name="w", state="idle")
    step = dict(record="step", workflow="w", name="m", kind="map", state="mapping", queue="q", named=True)
    holdfast(node, "import", lines_file(node, run, step, dict(record="map_item", workflow="w", payload="7")))
    expect(fields(node.call("QUEUE", "INFO", "q"))["total-put"] == 0 and node.call("WORKFLOW", "RETRY", "w") == 1, "a retry ends the wait")
    end_waits(node)
    expect(Worker(node).complete("q") == 7, "the item")


def test_a_run_that_is_woken_before_its_queue_is_imported_resumes(node):
    for name in ("woken", "waiting"):
        holdfast(node, "import", lines_file(node, dict(record="workflow", name="q:" + name, state="idle", defined=True, queue="q", job=name),
                                            dict(record="step", workflow="q:" + name, name="go", kind="wait", state="waiting")))
    node.call("WORKFLOW", "SIGNAL", "q:woken", "go")
    job = dict(record="job", queue="q", payload="", state="delayed", due_in_ms=CENTURY // 2, defined=True)
    holdfast(node, "import", lines_file(node, dict(record="queue", name="q"), dict(job, id="woken", workflow="q:woken"),
                                        dict(job, id="waiting", workflow="q:waiting")))
    due = {name: fields(node.call("QUEUE", "GET", "q", name))["due-in"] for name in ("woken", "waiting")}
    expect(due["woken"] <= 60000 < due["waiting"], "the jobs are due in %s ms", due)


def test_jobs_survive_flushall_a_snapshot_and_a_restart_slow():
    with Cluster(**dict(SMALL, snapshot_bytes_per_s="1g")) as c:
        away = c.followers()[0]
        away.kill()
        leader = c.wait_leader()
        token = stock_jobs(leader)
        before = job_holdings(leader)
        leader.call("FLUSHALL")
        write_keys(leader, 0, 300, 1500)
        cut_log(leader)
        away.start()
        wait_for(lambda: away.info()["snapshots_installed"] == "1", 30, "the snapshot")
        c.wait_same_state()
        expect_same(job_holdings(away), before)
        kill_all(c)
        for node in c.nodes:
            node.start()
        c.wait_ready()
        c.wait_same_state()
        for node in c.nodes:
            expect_same(job_holdings(node), before)
        expect(away.call("QUEUE", "COMPLETE", "mail", "held", token) == "OK", "the worker has lost its job")
        expect(all(node.info()["healings"] == "0" for node in c.nodes), "a state has differed")
        holdfast(c, "check")
