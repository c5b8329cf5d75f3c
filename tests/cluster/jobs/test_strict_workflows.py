"""The three rules in Python, the replay that collects undo steps, and what `holdfast` reports about such runs."""
import contextlib
import os
import subprocess

from cluster import HOLDFAST
from job_shell import REFUSED, Shell, same
from python_programs import connect, holdfast, raises


def nothing(*_):
    pass


def throw(*_):
    raise ValueError("out of stock")


def typo(*_):
    return {}["missing"]


def catches(w, items):
    with contextlib.suppress(Exception):
        w.step("ship", throw)


def cleans_up(w, items):
    try:
        w.step("ship", throw)
    finally:
        w.step("clean up", nothing)


def reverses(w, items):
    """A retry must not ship after this refund."""
    try:
        w.step("ship", throw, on_failure="raise")
    except holdfast.Failed:
        w.step("refund by hand", nothing)
        raise


def handles(w, items):
    try:
        w.step("ship", lambda step: step.fail("no", final=True), on_failure="raise")
    except holdfast.Failed:
        return True


def run_with_undo(client, name, body):
    """Returns a run that has an undo step, and whether it was undone."""
    undone, items = [], client.queue(name + "-items", attempts=1)

    def flow(w, _):
        w.on_undo("refund", undone.append)
        return body(w, items)

    defined = client.define_workflow(name, flow)
    run = defined.start("x")
    client.work(defined, (items, lambda job: None if job.payload == "good" else throw()), until_empty=True)
    same(defined.check() if not run.get().bug else [], [])
    return run, bool(undone)


def test_only_a_decision_undoes_a_run(node):
    stops = [throw, typo, reverses, catches, cleans_up, lambda w, _: w.step("ship", throw, on_failure="raise"),
             lambda w, _: w.wait("approved", 0), lambda w, items: w.map("all", items, ["bad"])]
    decisions = [lambda w, _: w.fail("declined"),
                 lambda w, _: w.step("ship", lambda step: w.fail("declined"), on_failure="raise"),
                 lambda w, _: w.step("ship", lambda step: step.fail("declined", final=True), attempts=5),
                 lambda w, _: w.step("ship", throw, on_failure="undo"),
                 lambda w, _: w.wait("approved", 0, on_failure="undo"),
                 lambda w, items: w.map("all", items, ["bad"], on_failure="undo")]
    with connect(node) as client:
        for i, body in enumerate(stops):
            run, was_undone = run_with_undo(client, f"stops{i}", body)
            same((i, run.get().state, run.get().bug, was_undone), (i, "stopped", i < 3, False))
        for i, body in enumerate(decisions):
            run, was_undone = run_with_undo(client, f"decides{i}", body)
            same((i, run.get().state, was_undone), (i, "failed", True))
            with raises(holdfast.Refused):
                run.retry()
        for i, body in enumerate([handles, lambda w, items: w.map("all", items, ["good"])[0] is None]):
            same(run_with_undo(client, f"succeeds{i}", body)[0].result(), True)


def test_a_with_block_keeps_its_lock_for_its_undo_steps(node):
    with connect(node) as client:
        log = []

        def deploy(w, version):
            with w.lock("production"):
                w.on_undo("roll back", lambda step: log.append("roll back " + version))
                w.step("install", lambda step: log.append("install " + version))
            if w.wait("verdict") is not None:
                w.fail("unhealthy")

        defined = client.define_workflow("deploy", deploy)
        v2, v3 = defined.start("v2", "v2"), defined.start("v3", "v3")
        v3.signal("verdict")
        client.work(defined, limit=2)
        v2.signal("verdict", "bad")
        client.work(defined, until_empty=True)
        same(log, ["install v2", "roll back v2", "install v3"])


def test_an_undo_step_gets_the_recorded_results_or_does_not_run(node):
    changes = [("before", typo), ("before", throw), ("after", typo), ("before", lambda w: w.step("new", throw))]
    with connect(node) as client:
        for i, (place, change) in enumerate(changes):
            refunds, hooks = [], {"before": nothing, "after": nothing}

            def order(w, _, refunds=refunds, hooks=hooks):
                payments = []
                w.on_undo("refund", lambda step: refunds.extend(payments))
                hooks["before"](w)
                reply = w.step("charge", lambda step: "pay-1")
                hooks["after"]()
                payments.append(reply)
                w.wait("shipped")

            defined = client.define_workflow(f"order{i}", order)
            run = defined.start(1)
            client.work(defined, limit=1)
            hooks[place] = change
            run.cancel()
            client.work(defined, until_empty=True)
            same((i, run.get().state), (i, "stopped" if change in (typo, throw) else "canceled"))
            hooks[place] = nothing
            client.work(defined, until_empty=True)
            same((i, run.get().state, refunds), (i, "canceled", ["pay-1"]))


def test_the_refusal_of_a_retry_prints_a_command_that_starts_the_work_again(node):
    shell = Shell(node.address())
    with connect(node, namespace="shop") as client:
        defined = client.define_workflow("order", lambda w, _: w.fail("declined"))
        defined.start("-7", {"note": "it's $5"}, group="ada")
        client.work(defined, until_empty=True)
        process = shell.start("workflow", "retry", "--namespace", "shop", "order:-7")
        command = process.communicate()[1].decode().splitlines()[-1]
        same(process.returncode, REFUSED)
        same(shell("workflow", "show", "--namespace", "shop", "order:-7").splitlines()[-1], command)
        subprocess.run(command, shell=True, check=True, stdout=subprocess.DEVNULL,
                       env=dict(shell.env, PATH=os.path.dirname(HOLDFAST)))
        same(defined.run("again--7").get().input, {"note": "it's $5"})
        same(shell.json("queue", "show", "shop:order", "--", "again--7")[0]["group"], "ada")


def test_a_deadlock_is_shown(node):
    def transfer(w, accounts):
        w.lock(accounts[0])
        w.wait("go")
        w.lock(accounts[1])

    shell = Shell(node.address())
    with connect(node) as client:
        defined = client.define_workflow("transfer", transfer)
        runs = [defined.start(1, ["a", "b"]), defined.start(2, ["b", "a"])]
        client.work(defined, limit=2)
        same("deadlock" in shell("status"), False)
        for run in runs:
            run.signal("go")
        client.work(defined, limit=2)
        same("This is a deadlock" in shell("workflow", "show", "transfer:1"), True)
        same(shell("workflow", "list").count("(deadlock)"), 2)
        same("2 workflow runs are in a deadlock" in shell("status"), True)
        runs[0].cancel()
        client.work(defined, until_empty=True)
        same(runs[1].get().state, "done")
