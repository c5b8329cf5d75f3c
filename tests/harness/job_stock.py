"""job_stock.py - queues, workflows and schedules in every state, and all that a node holds of them, for comparing."""
from replies import fields
from stock import BINARY

HOUR = 3600000
CENTURY = 100 * 365 * 24 * HOUR
STATES = ("waiting", "delayed", "active", "done", "dead", "canceled")
ORDER = [b"urgent", b"held", b"auto-7", BINARY, b"again", b"large"]  # In which workers get the jobs of `mail` from a copy.


def stock_queues(w, session):
    """Returns the token of the job `held`, which has one more attempt."""
    def put(payload, *options):
        w.call("QUEUE", "PUT", "mail", payload, *options)

    def take():
        return fields(w.call("QUEUE", "TAKE", "mail", session))["token"]

    w.call("QUEUE", "CONFIG", "mail", "ATTEMPTS", 4, "BACKOFF", 7, "MAXBACKOFF", 8, "TIMEOUT", 9 * HOUR, "PERGROUP", 2, "CONCURRENCY", 11,
           "MAXJOBS", 12000, "KEEP", 13 * HOUR, "KEEPCOUNT", 14, "KEEPDEAD", 15 * HOUR, "KEEPDEADCOUNT", 16)
    for name in ("removed", "done"):
        put('{"to":1}', "TYPE", "json", "ID", name, "BATCH", "b")
        w.call("QUEUE", "COMPLETE", "mail", name, take(), "RESULT", 42, "TYPE", "int")
    w.call("QUEUE", "REMOVE", "mail", "removed")
    put("", "ID", "dead", "BATCH", "b", "TIMEOUT", 0)
    w.call("QUEUE", "FAIL", "mail", "dead", take(), BINARY, "DEAD")
    put("x", "ID", "canceled")
    w.call("QUEUE", "CANCEL", "mail", "canceled")
    put("x", "ID", "held", "ATTEMPTS", 2, "GROUP", "g", "BATCH", "b")
    token = take()
    w.call("QUEUE", "PROGRESS", "mail", "held", token, 40)
    put("x", "ID", "later", "DELAY", 5 * HOUR + HOUR // 2)
    put("x", "GROUP", "g")
    put(BINARY, "ID", BINARY, "GROUP", BINARY, "BATCH", BINARY)
    put("x", "ID", "again", "DELAY", HOUR)
    put("x" * (512 << 10), "ID", "large")
    w.call("QUEUE", "RETRY", "mail", "again")  # It has waited for less time than `large`, but arrived earlier.
    put("x", "ID", "urgent", "PRIORITY", 5)
    w.call("QUEUE", "PUTMANY", "bulk", "BATCH", "all", "JOBS", *(word for i in range(400) for word in ("int", i)))
    w.call("QUEUE", "PAUSE", "bulk")
    w.call("QUEUE", "CONFIG", BINARY)
    return token


def stock_workflows(w, session, job_token):
    """The runs `held` and `careful` keep their worker."""
    def run(name, *commands, options=()):
        token = fields(w.call("WORKFLOW", "START", name, session, *options))["token"]
        for command in commands:
            w.call("WORKFLOW", command.split()[0], name, token, *command.split()[1:])

    first = ("STEP 1 build ATTEMPTS 3", "FAIL 1 broken DELAY 0", "STEP 1 build ATTEMPTS 3", "COMPLETE 1 RESULT [1] TYPE json")
    run("done", *first, "SLEEP 2 nap 0", "AWAIT 3 never TIMEOUT 0", "FINISH 3 RESULT 7 TYPE int", options=("KEEP", 99 * HOUR))
    run("failed", "STEP 1 build", "ABORT broken UNDO")
    run("sleeping", "SLEEP 1 nap %d" % (3 * HOUR + HOUR // 2), "RELEASE")
    run("waiting", "AWAIT 1 go", "RELEASE")
    run("backoff", "STEP 1 build ATTEMPTS 2", "FAIL 1 broken DELAY %d" % (2 * HOUR + HOUR // 2), "RELEASE")
    run("held", *first, "STEP 2 copy TIMEOUT %d" % HOUR, "CHECKPOINT 2 500 TYPE int", options=("QUEUE", "mail", "ID", "held", "TOKEN", job_token))
    run("careful", "STEP 1 migrate IFINTERRUPTED STOP")
    for words in (("go", "PAYLOAD", 2, "TYPE", "int"), (BINARY,), ("go", "PAYLOAD", "")):
        w.call("WORKFLOW", "SIGNAL", BINARY, *words)


def stock_schedules(w):
    w.call("SCHEDULE", "SET", "plain", "0 0 29 2 *", "reports")
    w.call("SCHEDULE", "SET", "zoned", "0 0 29 2 *", "reports", "PAYLOAD", 5, "TYPE", "int", "ZONE", "Australia/Adelaide", "MISSED", "all",
           "NOOVERLAP", "DELAY", 1, "PRIORITY", -2, "GROUP", "g", "BATCH", BINARY, "ATTEMPTS", 3, "TIMEOUT", 0)
    w.call("SCHEDULE", "SET", "paused", "0 0 29 2 *", "reports")
    w.call("SCHEDULE", "PAUSE", "paused")
    w.call("SCHEDULE", "DUE", "report", CENTURY)


def stock_jobs(node):
    """Returns the token of the job `held`."""
    with node.wire(30) as w:
        session = w.call("SESSION", "OPEN", "TTL", 600000)
        token = stock_queues(w, session)
        stock_workflows(w, session, token)
        stock_schedules(w)
        return token


def without(flat, *names):
    """The time that is left is rounded down to hours."""
    found = {name: value for name, value in fields(flat).items() if name not in names}
    return dict(found, **{"due-in": found["due-in"] // HOUR}) if found.get("due-in") else found


def queue_of(w, info):
    """An active job appears as it was before it was taken. The digests of released data depend on this form."""
    info, jobs = without(info, "oldest"), {}
    info["waiting"] += info.pop("active")
    for state in STATES:
        cursor = None
        while cursor != b"0":
            cursor, page = w.call("QUEUE", "JOBS", info["name"], "STATE", state, "CURSOR", cursor or 0, "COUNT", 1000)
            for job in (without(job, "token", "worker") for job in page):
                if state == "active":
                    job.update({"state": b"waiting", "attempt": job["attempt"] - 1, "due-in": None})
                jobs[job["id"]] = job
    return info, jobs, {b: w.call("QUEUE", "BATCH", info["name"], b) for b in {job["batch"] for job in jobs.values()} - {None}}


def workflow_of(w, name):
    """A copy interrupts the runs that have a worker, so their state and error differ."""
    changing = ("state", "error", "token", "worker", "changed-at", "due-in", "job-state") if name in (b"held", b"careful") else ()
    run = without(w.call("WORKFLOW", "GET", name), "step", *changing)
    return dict(run, steps=[without(step, *(changing if step is run["steps"][-1] else ())) for step in run["steps"]])


def job_holdings(node):
    """By kind and name, from the node's own state."""
    with node.wire(30) as w:
        w.call("READONLY")
        found = {("queue", fields(info)["name"]): queue_of(w, info) for info in w.call("QUEUE", "LIST")[1]}
        for name in (fields(run)["name"] for run in w.call("WORKFLOW", "LIST")[1]):
            found["workflow", name] = workflow_of(w, name)
        for name in (fields(schedule)["name"] for schedule in w.call("SCHEDULE", "LIST")[1]):
            found["schedule", name] = w.call("SCHEDULE", "GET", name)
        return found
