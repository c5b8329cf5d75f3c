"""A canceled run reaches its end through the commands that `holdfast workflow` prints, and leaves no alarm behind."""
import json
import os
import re
import subprocess

import lua_programs
from cluster import HOLDFAST, expect, wait_for
from job_shell import NO, REFUSED, TIMED_OUT, USAGE, Shell, pairs, same
from levels import NEWEST_LEVEL, wait_level
from run_workers import DECISIONS, Resumer, begin, break_lock, get, held_back, start_child, undo
from shared_node import SharedNode
from web import Scraped, samples


def said(sh, *words):
    """Returns both outputs, and the exit status."""
    process = sh.start("workflow", *words)
    return b"".join(process.communicate()).decode(), process.returncode


def commands(text):
    return re.findall(r"^    (holdfast workflow (?!show|cancel --force).*)", text, re.M)


def paste(sh, command):
    env = dict(sh.env, PATH=os.path.dirname(os.path.abspath(HOLDFAST)))
    done = subprocess.run(["/bin/bash", "-c", command], env=env, capture_output=True, text=True, check=False)
    expect(done.returncode == 0, "%s: status %d: %s", command, done.returncode, done.stderr)


def finish(node, sh, workflow):
    """Plays the workers, and follows the first advice, until the run has ended. Returns the executed undo steps."""
    undone = []
    for _ in range(10):
        for queue in (workflow + "-c-c", workflow + "-c", workflow):
            node.advance(0.01)
            if (info := node.call("QUEUE", "INFO", queue)) and pairs(info)[b"waiting"]:
                undone += undo(Resumer(node, queue))
        if get(node, workflow + ":1")[b"state"] == b"canceled":
            return undone
        for command in commands(sh("workflow", "show", workflow + ":1"))[:1]:
            paste(sh, command)
    raise AssertionError(sh("workflow", "show", workflow + ":1"))


def test_every_printed_command_leads_to_the_end(node, sh):
    for prepare, choices in DECISIONS.items():
        for i, (choice, undone) in enumerate(choices.items()):
            workflow = "%s%d" % (prepare.__name__, i)
            offered = commands(sh("workflow", "show", prepare(node, workflow)))
            same((workflow, [" ".join(command.split()[2:-1]) for command in offered]), (workflow, list(choices)))
            paste(sh, offered[i])
            same((workflow, choice, finish(node, sh, workflow)), (workflow, choice, undone))


def test_every_verb_prints_the_decision(node, sh):
    for prepare in DECISIONS:
        name = prepare(node, prepare.__name__)
        node.advance(0.01)
        shown = sh("workflow", "show", name)
        decision = shown[shown.index("\nRun '"):]
        expect(commands(decision), "%s", shown)
        with node.ticking():
            waited, status = said(sh, "wait", name, "--timeout", "20ms")
        same(status, NO if get(node, name)[b"state"] == b"stopped" else TIMED_OUT)
        for text in (waited, said(sh, "cancel", name)[0], said(sh, "list", name)[0]):
            expect(text.count(decision) == 1, "%s lacks %s", text, decision)


def test_a_signal_to_a_run_that_is_ending_fails(node, sh):
    w = begin(node, "failing", "ONUNDO clean")
    w("ABORT", "broken", "UNDO")
    sh("workflow", "signal", w.name, "go", status=REFUSED, error="no step will consume")


def test_a_child_names_the_ancestor_that_has_lost_a_lock(node, sh):
    w = begin(node, "deploy", "LOCK")
    grandchild = start_child(start_child(w))
    break_lock(w, is_taken=False)
    grandchild("RELEASE", "SUSPEND")
    for text in (sh("workflow", "show", grandchild.name), said(sh, "list", grandchild.name)[0]):
        expect("waits for its ancestor 'deploy:1', which has lost a lock" in text, "%s", text)
        same(commands(text), ["holdfast workflow cancel deploy:1"])
    sh("workflow", "cancel", "deploy:1")
    node.advance(60)
    same(finish(node, sh, "deploy"), ["drain", "drain"])


def test_only_a_position_runs_an_undo_step_without_its_lock(node, sh):
    name = held_back(node, "deploy")
    sh("workflow", "retry", name, status=REFUSED, error="holdfast workflow retry --step 1 deploy:1\n")
    same(sh("workflow", "retry", "--state", "stopped", status=NO, error="needs a decision"), "0\n")
    sh("workflow", "retry", "--state", "stopped", "--step", 1, status=USAGE, error="about one run")
    sh("workflow", "retry", name, "--step", 2, status=NO, error="has not stopped at step 2")
    said_by_queue = sh.start("queue", "retry", "deploy", "--dead").communicate()
    same((get(node, name)[b"state"], said_by_queue[0]), (b"stopped", b"0\n"))
    sh("workflow", "retry", name, "--step", 1)
    same(finish(node, sh, "deploy"), ["restore"])


def test_nothing_repeats_finished_steps(node, sh):
    sh("workflow", "retry", "deploy:1", "--from-step", 1, status=USAGE, error="start a run with a new ID")
    for state in ("failed", "canceled"):
        sh("workflow", "retry", "--state", state, status=USAGE, error="is final, so start a run with a new ID")


def check_ids_that_will_not_run(node, sh):
    begin(node, "failed")("ABORT", "declined", "UNDO")
    for workflow, records in (("canceled", []), ("ending", ["ONUNDO refund"])):
        sh("workflow", "cancel", begin(node, workflow, *records).name)
    begin(node, "stopped")("ABORT", "a typo", "BUG")
    for workflow, status, error in (("failed", REFUSED, "is final"), ("canceled", REFUSED, "is final"),
                                    ("ending", REFUSED, "cannot succeed"), ("stopped", NO, "in state stopped")):
        for words in ([], ["--wait", "1m"], ["--output", "json"], ["{}", "--json"]):
            same(sh("workflow", "start", workflow, 1, *words, status=status, error=error), "")
    sh("workflow", "start", "stopped", 1, status=NO, error="holdfast workflow retry stopped:1\n")
    sh("workflow", "retry", "failed:1", status=REFUSED, error="holdfast workflow start failed again-1\n")
    sh("workflow", "retry", "stopped:1")
    same(sh("workflow", "start", "stopped", 1, error="already exists"), "stopped:1\n")


def test_a_start_fails_if_nothing_will_run(node, sh):
    check_ids_that_will_not_run(node, sh)


def test_a_start_fails_at_the_previous_feature_level_too():
    with SharedNode(feature_level_max=NEWEST_LEVEL - 1) as node:
        check_ids_that_will_not_run(node, Shell(node.addresses()))


def test_a_run_is_kept_as_long_as_its_definition_says(node, sh):
    sh("workflow", "start", "order", "plain")
    sh("workflow", "start", "order", "short", "--keep", "30d")
    lua_programs.finish(lua_programs.start(node, """
        local order = state.define_workflow("order", function() end, { keep = 365 * 86400 })
        state.work({ order }, { until_empty = true })"""))
    same([get(node, name)[b"keep"] // 86400000 for name in ("order:plain", "order:short")], [365, 30])
    for _ in range(4):
        node.advance(10 * 86400)
    same([sh.json("workflow", "start", "order", run_id)[0]["created"] for run_id in ("plain", "short")], [False, True])


def test_a_new_id_gets_the_retention_of_the_failed_run(node, sh):
    sh("workflow", "start", "order", 1, "--keep", "400d")
    Resumer(node, "order")("ABORT", "declined", "UNDO")
    paste(sh, *commands(sh("workflow", "show", "order:1")))
    same(get(node, "order:again-1")[b"keep"], 400 * 86400000)


def test_a_successful_rollback_leaves_no_alarm():
    def alarms():
        metrics, report = samples(node.http), json.loads(sh("status", "-o", "json"))
        return ([key for key, n in metrics.items() if n and re.search(r'state="(dead|stopped)"', key)]
                + [note for note in report["notes"] if re.search("job|workflow", note)])

    with Scraped(1) as c:
        node, sh = wait_level(c), Shell(c.addresses())
        for outcome in ("canceled", "failed"):
            w = begin(node, outcome, "ONUNDO restore")
            w("MAP", "install", "installs", 1, "SUSPEND", "ITEMS", "str", "", "web1")
            node.call("QUEUE", "FAIL", "installs", w.take("installs"), w.job_token, "disk full", "DEAD")
            Resumer(node, outcome)("ABORT", "the map has failed", *["UNDO"] * (outcome == "failed"))
            wait_for(alarms, 30, "the dead job to be reported")
            if outcome == "canceled":
                sh("workflow", "cancel", w.name)
            same(undo(Resumer(node, outcome)), ["restore"])
            sh("workflow", "wait", w.name, status=NO, error="in state " + outcome)
            wait_for(lambda: not alarms(), 30, "the alarms to end")
            same(sh.json("queue", "jobs", "installs", "--dead") + sh.json("queue", "jobs", outcome, "--dead"), [])
        sh("queue", "wait", "failed", 1, status=NO, error="in state canceled; last error: the map has failed")
        same(sh.json("queue", "show", "failed", 1)[0]["error"], "the map has failed")
        sh("queue", "retry", "failed", 1, status=NO, error="was not retried")
