"""`holdfast status` names the host of a node, and has notes for jobs and backups that need attention."""
import json
import re

import cli
from cluster import Cluster, expect, wait_for
from fakes import fakes, flat_map
from job_shell import Shell
from job_states import end_job, start_workflow
from levels import NEWEST_LEVEL, wait_level
from members import lead
from releases import LAST, on_release
from sessions import open_session


def notes(c, **environment) -> str:
    report = json.loads(cli.holdfast(c, "status", "-o", "json", env=environment))
    expect(report["well"] and report["next"] == [], "a note has changed the verdict: %s", report)
    return "\n".join(report["notes"])


def status_of(node) -> dict:
    return json.loads(Shell(node.address()).start("status", "-o", "json").communicate()[0])


def test_a_node_that_was_never_reached_is_named_by_its_host():
    for others, port in (("", ""), ("n3:7501", " 7402")):
        command = "'ssh n3 sudo holdfast setup start%s'" % port
        with fakes({"member_5": "address=n3:7502,client=,voter=1,linked=0,match=0,last_heard_ms=-1"}, None) as nodes:
            if others:
                nodes[0].fields["member_6"] = "address=%s,client=,voter=0,linked=0,match=0,last_heard_ms=-1" % others
            report = status_of(nodes[0])
            expect("node 5 (n3:7502) is unreachable" in report["problems"][0], "%s", report)
            expect("start node 5 on the host n3" in report["next"][0] and command in report["next"][0], "%s", report)
            expect(not re.search(r"\bn[1256]\b", json.dumps(report)), "an ID looks like a host: %s", report)


def test_a_rejected_change_names_the_host():
    with Cluster(1) as c:
        cli.holdfast(c, "member", "add", "127.0.0.1:1")
        cli.holdfast(c, "member", "promote", 2, status=5, says="node 2 is at 127.0.0.1:1")


def test_each_user_gets_the_notes_for_its_own_jobs(node):
    expect("job" not in notes(node), "an empty cluster has notes about jobs")
    for queue in ("red:mail", "blue:\033[2J x"):
        cli.holdfast(node, "queue", "put", queue, "x", "--attempts", 1)
        cli.holdfast(node, "queue", "work", queue, "--until-empty", "--", "false", status=None)
    cli.holdfast(node, "queue", "put", "red:sms", "x")
    cli.holdfast(node, "queue", "pause", "red:sms")
    for team in ("red", "blue", "green"):
        node.call("ACL", "SETUSER", team, "on", ">secret", "%%R~%s:*" % team, "+@read", "+@connection", "+info")
    red, blue, green = (notes(node, HOLDFAST_USER=team, HOLDFAST_PASSWORD="secret")
                        for team in ("red", "blue", "green"))
    expect("2 jobs are dead in 2 queues; run 'holdfast queue list'" in notes(node), "%s", notes(node))
    expect("1 job is dead in the queue red:mail" in red and "blue" not in red, "%s", red)
    expect("'holdfast queue resume red:sms' as a user that may change the queue" in red, "%s", red)
    expect("1 job is dead in 1 queue" in blue and "red" not in blue and "\033" not in blue, "%s", blue)
    expect("job" not in green, "%s", green)
    for command in re.findall(r"'holdfast (queue [^']*)'", red):
        cli.holdfast(node, *command.split())
    expect("pause" not in notes(node), "%s", notes(node))


def test_runs_schedules_and_idle_queues():
    listed = {
        "QUEUE": [{"name": "idle", "waiting": 4, "oldest": 60000},
                  {"name": "busy", "waiting": 9, "active": 1, "oldest": 60000},
                  {"name": "fresh", "waiting": 2, "oldest": 10}],
        "stopped": [{"name": "deploy:1", "bug": 1}, {"name": "deploy:2"}, {"name": "deploy:3"}],
        "SCHEDULE": [{"name": "full", "error": "the queue is full"},
                     {"name": "late", "overdue-at": 5}, {"name": "fine"}]}

    def answer(args):
        if args[0] == "INFO":
            return answer_info(args)
        if args[0] in ("ACL", "LOCK"):
            return b"*0\r\n"
        entries = listed[args[-1] if args[0] == "WORKFLOW" else args[0]]
        return b"*2\r\n$-1\r\n*%d\r\n" % len(entries) + b"".join(map(flat_map, entries))

    info = {"jobs": "queues=3,backlog_age_ms=60000", "workflows_stopped": 3, "workflows_failed": 2,
            "schedules_overdue": 1}
    with fakes(info) as (node,):
        answer_info, node.answer = node.answer, answer
        report = status_of(node)
        expect(report["well"] and [note.split("'")[1] for note in report["notes"]] == [
            "holdfast queue show idle", "holdfast workflow show deploy:1", "holdfast workflow list --state stopped",
            "holdfast schedule show full", "holdfast schedule show late"], "%s", report["notes"])


def test_the_time_of_a_backup_reaches_a_node_that_was_down():
    with Cluster() as c:
        cli.holdfast(c, "status", "--wait", "1m", says="- the cluster has never been backed up; ")
        absent = c.followers()[0]
        absent.kill()
        cli.holdfast(c, "backup", "b.db")
        absent.start()
        expect("backed up" not in cli.holdfast(c, "status", "--wait", "1m"), "the note has stayed")
        made = wait_for(lambda: int(absent.info()["last_backup_time"]), 20, "the node to learn of the backup")
        for node in c.nodes:
            node.kill()
        absent.start()
        expect(int(wait_for(absent.info, 20, "the restart")["last_backup_time"]) == made, "the time was not stored")


def test_a_run_whose_job_has_died_needs_a_person(node):
    cli.holdfast(node, "workflow", "start", "deploy", "v1")
    end_job(node, "deploy", "FAIL", "out of memory", "DEAD")
    expect("1 workflow run has stopped and needs a person; see 'holdfast workflow show deploy:v1'" in notes(node),
           "%s", notes(node))


def test_a_run_with_a_bug_needs_corrected_code(node):
    with node.wire() as w:
        w.call("WORKFLOW", "ABORT", *start_workflow(w, "typo", open_session(w), []), "a nil index", "BUG")
    text = notes(node)
    expect("stopped because of a bug; see 'holdfast workflow show typo', and correct the code" in text, "%s", text)
    expect("needs a person" not in text, "%s", text)


def level_note(holder) -> str:
    return "the feature level stays at %d of %d while %s " % (NEWEST_LEVEL - 1, NEWEST_LEVEL, cli.name(holder))


def wait_reported(c, status: int, *words: str) -> None:
    def run(*command: str) -> tuple[int, str]:
        process = cli.begin(c, *command)
        said = process.communicate()[0]
        return process.returncode, " ".join(said.split())

    cli.wait_says(lambda: run("status"), status, *words)
    cli.wait_says(lambda: run("check"), status, "ok states identical on %d nodes" % len(c.nodes), *words)


def test_a_member_that_holds_the_feature_level_back_is_a_note():
    with Cluster(feature_level_max=NEWEST_LEVEL - 1) as c:
        wait_level(c, NEWEST_LEVEL - 1)
        for node in c.nodes[:2]:
            node.call("CONFIG", "SET", "feature_level_max", 0)
        wait_reported(c, 0, level_note(c.nodes[2]))
        c.nodes[2].call("CONFIG", "SET", "feature_level_max", 0)
        wait_level(c)
        expect("feature level" not in notes(c), "%s", notes(c))


def test_a_mixed_cluster_is_reported_whichever_version_leads_slow():
    with on_release(LAST, Cluster(), 2) as c:
        wait_level(c, NEWEST_LEVEL - 1)
        old = c.nodes[2]
        for leader in (old, c.nodes[0]):
            lead(c, leader)
            wait_reported(c, 1, "the nodes run different versions", "runs " + LAST, level_note(old))
