"""Permissions for queues, workflows and schedules, with the users that docs/operating/authentication.md shows."""
import os
import re

from cluster import TOP, expect
from logins import new_user, says
from replies import fields
from sessions import wait_blocked
from wire import ReplyError

CALL = "return redis.call(unpack(ARGV))"
EVERYTHING = "+@all -@admin"


def user(node, name, rules):
    return new_user(node, node, name, rules)


def documented_user(node, name):
    with open(os.path.join(TOP, "docs/operating/authentication.md")) as page:
        return user(node, name, re.search(r"^ACL SETUSER %s on >PASSWORD (.*)$" % name, page.read(), re.M)[1])


def test_the_producer_the_worker_and_the_observer(node):
    producer, worker, observer = (documented_user(node, name) for name in ("producer", "consumer", "observer"))
    own, session = (w.call("SESSION", "OPEN", "TTL", 600000) for w in (producer, worker))
    says(producer, "ONCE %d 1 QUEUE PUT mail:out text ID a BATCH b" % own, "")
    says(producer, "QUEUE PUT other text", "NOPERM")
    for command in ("TAKE mail:out %d" % own, "GET mail:out a", "WAIT mail:out a 0", "CANCEL mail:out a", "DELETE mail:out FORCE"):
        says(producer, "QUEUE " + command, "NOPERM")
    expect(producer.call("QUEUE", "LIST") == [None, []], "the producer sees a queue")

    for command in ("PUT mail:out text", "TAKE mail:out %d" % session, "CANCEL mail:out a", "PAUSE mail:out"):
        says(observer, "QUEUE " + command, "NOPERM")
    expect(observer.pipeline([("MULTI",), ("QUEUE", "WAITBATCH", "mail:out", "b", 0), ("EXEC",)])[2] == [None], "a wait in MULTI")
    observer.send("QUEUE", "WAIT", "mail:out", "a", 600000)
    wait_blocked(node, 1)

    token = fields(worker.call("ONCE", session, 1, "QUEUE", "TAKE", "mail:out", session))["token"]
    replies = worker.pipeline([("MULTI",), ("INCR", "mail:sent"), ("QUEUE", "COMPLETE", "mail:out", "a", token, "RESULT", "ok"), ("EXEC",)])
    expect(replies[-1] == [1, "OK"], "%s", replies)
    expect(fields(observer.reply())["result"] == b"ok", "the observer's wait")


def denied_ways(w, session, guard, words):
    """Whether the command is denied alone, in ONCE, in GUARD, in MULTI and in a script."""
    serial = fields(w.call("SESSION", "INFO", session))["last-serial"] + 1
    replies = w.pipeline([words, ["ONCE", session, serial] + words, ["GUARD", "own", guard] + words, ["MULTI"], words, ["DISCARD"],
                          ["EVAL", CALL, 0] + words])
    denied = [isinstance(r, ReplyError) and (str(r).startswith("NOPERM") or "can't access" in str(r)) for r in replies]
    in_script = [] if "not allowed from script" in str(replies[6]) else [denied[6]]
    return set(denied[:3] + [denied[4]] + in_script)


def test_what_each_command_needs(node):
    """NAME is tried with a name that the user may read, write, both and neither."""
    needs = {
        "r": ["QUEUE GET NAME a", "QUEUE WAIT NAME a 0", "QUEUE BATCH NAME b", "QUEUE WAITBATCH NAME b 0", "QUEUE JOBS NAME STATE dead",
              "QUEUE INFO NAME", "SCHEDULE GET NAME"],
        "w": ["QUEUE PUT NAME x", "QUEUE PUTMANY NAME JOBS raw x", "SCHEDULE SET own @yearly NAME"],
        "rw": ["QUEUE TAKE NAME SESSION", "QUEUE COMPLETE NAME a 1 NEXT", "QUEUE FAIL NAME a 1 why", "QUEUE RELEASE NAME a 1",
               "QUEUE PROGRESS NAME a 1 x", "QUEUE CANCEL NAME a", "QUEUE RETRY NAME a", "QUEUE REMOVE NAME a", "QUEUE PAUSE NAME",
               "QUEUE RESUME NAME", "QUEUE CONFIG NAME", "QUEUE DELETE NAME",
               "SCHEDULE SET NAME @yearly own", "SCHEDULE PAUSE NAME", "SCHEDULE RESUME NAME", "SCHEDULE DELETE NAME",
               "SCHEDULE DUE NAME 1000", "SCHEDULE RUN NAME"],
    }
    needs["r"] += ["QUEUE ERRORS NAME", "QUEUE GET NAME a HISTORY", "QUEUE WORKERS NAME"]
    needs["rw"] += ["QUEUE CANCELMANY NAME waiting"]
    needs["w"] += ["QUEUE PUT NAME x UNIQUE k REPLACE"]
    needs["rw"] += ["QUEUE RETRYMANY NAME", "QUEUE TAKEANY SESSION QUEUES NAME", "QUEUE TAKEANY SESSION WAIT 0 queues own NAME own"]
    needs["rw"] += ["QUEUE COMPLETE NAME a 1 QUEUES own", "QUEUE COMPLETE own queues 1 RESULT queues TYPE raw QUEUES own NAME",
                    "QUEUE COMPLETE own result 1 RESULT result NEXT QUEUES NAME"]
    needs["r"] += ["WORKFLOW GET NAME", "WORKFLOW WAIT NAME 0"]
    needs["w"] += ["WORKFLOW SIGNAL NAME go"]
    needs["rw"] += ["WORKFLOW " + rest for rest in (
        "START NAME SESSION", "START own SESSION KEEP 1 QUEUE NAME ID a TOKEN 1", "STEP NAME 1 1 a", "CHECKPOINT NAME 1 1 x",
        "COMPLETE NAME 1 1", "FAIL NAME 1 1 why", "SLEEP NAME 1 1 a 0", "AWAIT NAME 1 1 go", "FINISH NAME 1 0", "ABORT NAME 1 why",
        "RELEASE NAME 1", "CANCEL NAME", "RETRY NAME", "SKIP NAME", "DELETE NAME")]
    needs["r"] += ["WORKFLOW RESULTS NAME 1"]
    needs["w"] += ["WORKFLOW CREATE NAME", "WORKFLOW CREATE NAME INPUT id ID a", "WORKFLOW SIGNAL NAME go ID a"]
    needs["rw"] += ["WORKFLOW " + rest for rest in (
        "RESUME NAME a 1", "MAP NAME 1 m own 0", "MAP own 1 m NAME 0", "ONUNDO NAME 1 a", "PATCH NAME 1 a", "CANCEL NAME FORCE")]
    needs["w"] += ["WORKFLOW LOCK own 1 NAME"]
    needs["rw"] += ["WORKFLOW LOCK NAME 1 own", "WORKFLOW UNLOCK NAME 1 own"]
    w = user(node, "app", "~own ~rw %R~r %W~w ~rw:* %R~r:* %W~w:* " + EVERYTHING)
    session = w.call("SESSION", "OPEN", "TTL", 600000)
    guard = w.call("LOCK", "ACQUIRE", "own", session)
    for letters, commands in needs.items():
        for command in commands:
            for name in ("r", "w", "rw", "no"):
                words = [{"NAME": name, "SESSION": session}.get(word, word) for word in command.split()]
                denied = denied_ways(w, session, guard, words)
                expect(denied == {letters not in name}, "%s: denied: %s", words, denied)
    tried = {"|".join(command.lower().split()[:2]) for commands in needs.values() for command in commands}
    untried = {name.decode() for name in node.call("ACL", "CAT", "jobs") if b"|" in name} - tried
    expect({name.split("|")[1] for name in untried} <= {"help", "list", "counts", "now"}, "not tested: %s", untried)


def test_a_workflow_does_not_reveal_its_queue(node):
    w, session = user(node, "app", "~own " + EVERYTHING), node.call("SESSION", "OPEN", "TTL", 600000)
    node.call("QUEUE", "CONFIG", "hush", "MAXJOBS", 1)
    node.call("QUEUE", "PUT", "hush", "x", "ID", "hush")
    token = fields(node.call("QUEUE", "TAKE", "hush", session))["token"]
    node.call("WORKFLOW", "START", "own", session, "QUEUE", "hush", "ID", "hush", "TOKEN", token)
    node.call("QUEUE", "CANCEL", "hush", "hush")
    node.call("QUEUE", "PUT", "hush", "x")
    shown = [says(w, "WORKFLOW RETRY own", "QUEUEFULL"), w.call("WORKFLOW", "GET", "own"), w.call("WORKFLOW", "LIST")]
    expect("hush" not in str(shown) and "hush" in str(node.call("WORKFLOW", "GET", "own")), "%s", shown)


def test_a_defined_run_needs_the_permission_for_its_own_name(node):
    w = user(node, "app", "~d ~d:own " + EVERYTHING)
    session = w.call("SESSION", "OPEN", "TTL", 600000)
    says(w, "WORKFLOW CREATE d ID hush", "NOPERM")
    w.call("WORKFLOW", "CREATE", "d", "ID", "own")
    node.call("WORKFLOW", "CREATE", "d", "ID", "hush", "INPUT", "secret")
    own, hush = (fields(w.call("QUEUE", "TAKE", "d", session)) for _ in range(2))
    expect("secret" not in str(hush), "the job reveals the input: %s", hush)
    says(w, "WORKFLOW RESUME d hush %d" % hush["token"], "NOPERM")
    expect(fields(w.call("WORKFLOW", "RESUME", "d", "own", own["token"]))["state"] == b"running", "the user's own run")


def test_parents_and_children_do_not_reveal_each_other(node):
    session = node.call("SESSION", "OPEN", "TTL", 600000)
    token = fields(node.call("WORKFLOW", "START", "upper", session))["token"]
    node.call("WORKFLOW", "MAP", "upper", token, "m", "lower", 1, "CHILDREN", "ITEMS", "raw", "", "x")
    item = fields(node.call("WORKFLOW", "RESULTS", "upper", 1)[0])["job"].decode()
    for own, other, commands in (("upper", "lower", ["WORKFLOW GET upper", "WORKFLOW RESULTS upper 1"]),
                                 ("lower", "upper", ["WORKFLOW GET lower:" + item, "QUEUE GET lower " + item])):
        w = user(node, own, "~%s* %s" % (own, EVERYTHING))
        shown, everything = ([caller.call(*command.split()) for command in commands] for caller in (w, node))
        expect(other not in str(shown) and other in str(everything), "%s sees %s", own, shown)
