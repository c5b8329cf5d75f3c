"""The authors of a run's events: the ways without a direct command, the limit, copies and the clients."""
import os
import re

from cluster import Cluster, expect, wait_for
from job_shell import ESCAPED, HOSTILE, Shell, pairs, same
from python_programs import connect, raises


def as_user(node, user, *command):
    node.call("ACL", "SETUSER", user, "on", "nopass", "~*", "+@all")
    with node.wire() as w:
        w.call("AUTH", user, "any")
        return w.call(*command)


def events(node, name):
    return [pairs(event) for event in pairs(node.call("WORKFLOW", "GET", name, "HISTORY"))[b"events"]]


def story(node, name):
    """The action, the way and the user of each event."""
    return [b" ".join(event[field] or b"-" for field in (b"action", b"via", b"user")).decode()
            for event in events(node, name)]


def resume(node, queue):
    """Returns the name and the token of the next run."""
    job = pairs(node.call("QUEUE", "TAKE", queue, node.call("SESSION", "OPEN", "TTL", 600000), "WAIT", 60000))
    run = pairs(node.call("WORKFLOW", "RESUME", queue, job[b"id"], job[b"token"]))
    return run[b"name"], run[b"token"]


def test_a_job_that_becomes_a_run_names_who_has_put_it(node):
    as_user(node, "alice", "QUEUE", "PUT", "put", "x")
    same(story(node, resume(node, "put")[0]), ["started queue alice"])
    as_user(node, "alice", "QUEUE", "PUT", "replaced", "x", "UNIQUE", "k")
    as_user(node, "bob", "QUEUE", "PUT", "replaced", "y", "UNIQUE", "k", "REPLACE")
    same(story(node, resume(node, "replaced")[0]), ["started queue bob"])
    as_user(node, "alice", "SCHEDULE", "SET", "yearly", "0 0 1 1 *", "by-hand")
    as_user(node, "bob", "SCHEDULE", "RUN", "yearly")
    same(story(node, resume(node, "by-hand")[0]), ["started schedule bob"])
    as_user(node, "alice", "SCHEDULE", "SET", "often", "@every 1s", "timed")
    node.advance(1)
    same(story(node, resume(node, "timed")[0]), ["started schedule -"])


def test_a_queue_without_runs_keeps_the_authors_of_its_first_jobs_only(node):
    as_user(node, "alice", "QUEUE", "PUTMANY", "q", "JOBS", *["raw", "x"] * 1000)
    as_user(node, "alice", "QUEUE", "PUT", "q", "x", "PRIORITY", 1)
    same(story(node, resume(node, "q")[0]), ["started queue -"])
    same(story(node, resume(node, "q")[0]), ["started queue alice"])
    as_user(node, "bob", "QUEUE", "PUT", "q", "x", "PRIORITY", 1)
    same(story(node, resume(node, "q")[0]), ["started queue bob"])


def test_parents_deadlines_and_workers_are_not_taken_for_people(node):
    as_user(node, "alice", "WORKFLOW", "CREATE", "parent", "ID", 1)
    node.call("WORKFLOW", "MAP", *resume(node, "parent"), "all", "child", 1, "CHILDREN", "ITEMS", "raw", "", "x")
    child = pairs(node.call("WORKFLOW", "LIST", "PREFIX", "child:")[1][0])[b"name"]
    as_user(node, "bob", "WORKFLOW", "CANCEL", "parent:1")
    wait_for(lambda: pairs(node.call("WORKFLOW", "GET", "parent:1"))[b"state"] == b"canceled", 30, "the cancellation")
    same(story(node, "parent:1"), ["started command alice", "canceled command bob"])
    same(story(node, child), ["started parent -", "canceled parent -"])

    as_user(node, "alice", "WORKFLOW", "CREATE", "late", "ID", 1, "DEADLINE", 1)
    node.advance(1)
    same(story(node, "late:1"), ["started command alice", "expired deadline -"])

    node.call("WORKFLOW", "CREATE", "buggy", "ID", 1)
    node.call("WORKFLOW", "ABORT", *resume(node, "buggy"), "a typo", "BUG")
    as_user(node, "robot", "WORKFLOW", "RETRY", "buggy:1", "IFBUG")
    same(story(node, "buggy:1"), ["started command default", "retried worker robot"])
    node.call("WORKFLOW", "ABORT", *resume(node, "buggy"), "a typo", "BUG")
    as_user(node, "bob", "QUEUE", "RETRYMANY", "buggy")
    same(story(node, "buggy:1")[2], "retried queue bob")


def test_commands_on_the_job_of_a_tied_run(node):
    session = node.call("SESSION", "OPEN", "TTL", 600000)
    node.call("QUEUE", "PUT", "q", "x", "ID", "j")
    token = pairs(node.call("QUEUE", "TAKE", "q", session))[b"token"]
    node.call("WORKFLOW", "START", "r", session, "QUEUE", "q", "ID", "j", "TOKEN", token)
    as_user(node, "alice", "QUEUE", "CANCEL", "q", "j")
    as_user(node, "bob", "QUEUE", "RETRY", "q", "j")
    as_user(node, "bob", "QUEUE", "CANCELMANY", "q", "WAITING")
    same(story(node, "r"),
         ["started worker default", "canceled queue alice", "retried queue bob", "canceled queue bob"])


def test_a_flood_displaces_neither_the_start_nor_an_approval(node):
    def flood():
        for i in range(120):
            node.call("WORKFLOW", "SIGNAL", "ship:1", "noise-%d" % i)

    flood()
    as_user(node, "alice", "WORKFLOW", "CREATE", "ship", "ID", 1)
    as_user(node, "bob", "WORKFLOW", "SIGNAL", "ship:1", "approved")
    flood()
    held = resume(node, "ship")
    step = pairs(node.call("WORKFLOW", "AWAIT", *held, "*", "approved"))
    same(pairs(step[b"sender"])[b"user"], b"bob")
    flood()
    for _ in range(121):
        node.call("WORKFLOW", "ABORT", *held, "broken")
        node.call("WORKFLOW", "RETRY", "ship:1")
        held = resume(node, "ship")
    kept = story(node, "ship:1")
    expect(len(kept) == 100 and {"started command alice", "signaled command bob"} < set(kept), "%s", kept)
    numbers = [event[b"number"] for event in events(node, "ship:1")]
    same((numbers, numbers[0], numbers[-1]), (sorted(set(numbers)), 1, 483))
    expect("Events that are no longer stored: 383\n" in Shell(node.address())("workflow", "show", "ship:1"), "the gap")


def test_show_prints_events_and_a_copy_keeps_them(node):
    shell = Shell(node.address())
    node.call("WORKFLOW", "CREATE", "ship", "ID", 1)
    name, token = resume(node, "ship")
    node.call("WORKFLOW", "AWAIT", name, token, "*", HOSTILE)
    as_user(node, "alice", "WORKFLOW", "SIGNAL", name, HOSTILE)
    node.call("WORKFLOW", "AWAIT", name, token, "*", "review", "SUSPEND")
    shell("workflow", "skip", name, "--step", 2)
    as_user(node, "bob", "WORKFLOW", "SIGNAL", name, "later", "PAYLOAD", "yes")
    as_user(node, "carol", "QUEUE", "PUT", "other", "x")
    shown = shell("workflow", "show", name)
    expect(re.search(r" signaled %s \(step 1\) +command +alice +127\.0\.0\.1:\d+ " % re.escape(ESCAPED), shown) and
           re.search(r" skipped review \(step 2\) +command +default ", shown) and "by alice" in shown, "%s", shown)
    before, = shell.json("workflow", "show", name)
    same([event["user"] for event in before["events"]], ["default", "alice", "default", "bob"])
    same([step["sender"] for step in before["steps"]], before["events"][1:3])

    with Cluster(1) as c:
        path, copy = os.path.join(c.dir, "export.jsonl"), Shell(c.addresses())
        shell("export", path)
        copy("import", path)
        copy("resume")
        after, = copy.json("workflow", "show", name)
        same((after["events"], after["steps"]), (before["events"], before["steps"]))
        step = pairs(c.leader().call("WORKFLOW", "AWAIT", *resume(c.leader(), "ship"), "*", "later"))
        sender = pairs(step[b"sender"])
        same((sender[b"user"], sender[b"number"], len(events(c.leader(), name))), (b"bob", 4, 4))
        same(story(c.leader(), resume(c.leader(), "other")[0]), ["started queue carol"])


def test_python_learns_the_same_sender_at_every_start(node):
    seen = []

    def flow(w, _):
        with raises(RuntimeError, "before w.wait"):
            w.sender("approved")
        same(w.wait("approved"), "yes")
        seen.append(w.sender("approved"))
        w.wait("end")

    with connect(node) as client:
        defined = client.define_workflow("ship", flow)
        run = defined.start(1)
        as_user(node, "alice", "WORKFLOW", "SIGNAL", "ship:1", "approved", "PAYLOAD", "yes")
        client.work(defined, limit=1)
        run.signal("end")
        client.work(defined, limit=1)
        run.result()
    event = events(node, "ship:1")[1]
    same([(each.user, each.address, each.time) for each in seen],
         [("alice", event[b"address"].decode(), event[b"recorded-at"] / 1000)] * 2)


def test_python_tells_a_skip_from_a_signal_and_can_return_the_sender(node):
    def flow(w, _):
        w.wait("ok")
        same(w.step("note", lambda _: w.sender("ok"))["action"], w.sender("ok").action)
        return w.sender("ok")

    with connect(node) as client:
        defined = client.define_workflow("ship", flow)
        for number, (action, *command) in enumerate((("signaled", "signal", "ship:0", "ok"),
                                                     ("skipped", "skip", "ship:1", "--step", 1))):
            run = defined.start(number)
            client.work(defined, limit=1)
            Shell(node.address())("workflow", *command)
            client.work(defined, limit=1)
            same((run.result()["action"], run.result()["user"]), (action, "default"))
