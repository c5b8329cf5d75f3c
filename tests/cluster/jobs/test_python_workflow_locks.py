"""The locks, deadlines and undone maps of Python workflows."""
import logging
import os
import threading
from unittest import mock

import cli
from cluster import expect
from job_shell import same
from python_programs import connect, holdfast, raises
from shared_node import SharedNode


def holder(client, name):
    return [holdfast.as_dict(each)["owner"]
            for each in holdfast.as_dict(client.read("LOCK", "INFO", client.key(name))).get("holders", [])]


def test_a_run_keeps_its_lock_through_suspensions_and_undo(node):
    def flow(w, version):
        with w.lock("production") as lock:
            if version == "v1":
                w.on_undo("revert", lambda step: client.set("live", "reverted", lock=lock))
            w.step("deploy", lambda step: client.set("live", version, lock=lock))
            if w.wait("verdict") != "good":
                w.fail("unhealthy")
        w.wait("end")
        with raises(holdfast.Failed, "no longer held"):
            w.step("late", lambda step: client.set("live", "late", lock=lock), on_failure="raise")

    with connect(node, namespace="app") as client:
        defined = client.define_workflow("deploy", flow)
        first, second = defined.start(1, "v1"), defined.start(2, "v2")
        client.work(defined, limit=2)
        same((first.get().locks, second.get().awaited_lock, client.get("live")), (("production",), "production", "v1"))
        with raises(holdfast.Refused):
            client.hold("production", wait=0)
        first.signal("verdict", "bad")
        client.work(defined, limit=2)
        same((first.get().state, client.get("live")), ("failed", "reverted"))
        second.signal("verdict", "good")
        client.work(defined, limit=1)
        same((second.get().locks, holder(client, "production"), client.get("live")), ((), [], "v2"))
        second.signal("end")
        client.work(defined, until_empty=True)
        same(second.result(), None)


def test_an_undo_step_waits_for_a_decision_if_the_run_ends_between_it_and_its_lock(node):
    log = []

    def flow(w, _):
        w.on_undo("rollback", lambda step: log.append("rollback"))
        node.call("WORKFLOW", "CANCEL", w.name)
        w.lock("production")
        w.step("deploy", lambda step: None)

    with connect(node) as client:
        defined = client.define_workflow("deploy", flow)
        run = defined.start(1)
        client.work(defined, until_empty=True)
        with raises(holdfast.Stopped, "which the run has never held"):
            run.result(wait=0)
        same((log, run.retry(step=1)), ([], True))
        client.work(defined, until_empty=True)
        same((run.get().state, log), ("canceled", ["rollback"]))


def test_after_an_import_only_the_token_of_an_item_may_differ():
    def work(node, host, limit):
        def flow(w, _):
            lock = w.lock("production")
            results = w.map("install", installs, [[host, lock.token]])
            w.wait("approved")
            return results

        with connect(node) as client:
            installs, defined = client.queue("installs"), client.define_workflow("deploy", flow)
            run, entries = defined.start(1), [defined, (installs, lambda job: job.payload[0])]
            client.work(*entries, limit=limit)
            return run.get()

    with SharedNode() as source, SharedNode() as target:
        export = os.path.join(source.dir, "export")
        work(source, "web900", limit=3)
        source.call("WORKFLOW", "SIGNAL", "deploy:1", "approved")
        cli.holdfast(source, "export", export)
        cli.holdfast(target, "import", export)
        cli.holdfast(target, "resume")
        expect("STEPMISMATCH" in work(target, "web901", limit=1).error, "another host is accepted")
        same(work(target, "web900", limit=1).result, ["web900"])


def test_a_lock_can_time_out_and_be_taken_again(node):
    def flow(w, _):
        with raises(holdfast.Timeout, "lock 'busy'"):
            w.lock("busy", wait=0, on_failure="raise")
        tokens = []
        for i in range(2):
            tokens.append(w.lock("l", key=i).token)
            with raises(RuntimeError, "already holds"):
                client.hold("l")
            w.unlock("l")
            client.hold("l", wait=0).release()
        return 0 < tokens[0] < tokens[1]

    with connect(node) as client, client.lock("busy"):
        defined = client.define_workflow("flow", flow)
        run = defined.start()
        client.work(defined, until_empty=True)
        same(run.result(), True)


def test_a_stopped_run_keeps_its_lock_and_a_new_step_never_runs_unlocked(node):
    def flow(w, _, is_new=False):
        with w.lock("a"):
            if is_new:
                w.step("new", lambda step: 1 / 0)
        lock = w.lock("b")
        w.step("write", lambda step: tokens.append(lock.token) or client.set("k", 1 / (len(tokens) - 1), lock=lock))

    with connect(node) as client:
        tokens = []
        defined = client.define_workflow("flow", flow)
        run = defined.start()
        client.work(defined, until_empty=True)
        run.retry()
        newer = client.define_workflow("flow", lambda w, _: flow(w, _, True))
        same([each.problem for each in newer.check()], ["mismatch"])
        same(defined.check(), [])
        client.work(defined, until_empty=True)
        same((run.get().state, tokens[0] == tokens[1]), ("done", True))


def test_a_suspension_inside_a_sessions_lock_is_a_bug(node):
    def inside(suspend, **terms):
        def flow(w):
            with client.lock("l", **terms):
                suspend(w)
        return flow

    cases = [inside(lambda w: w.sleep("s", 1)), inside(lambda w: w.wait("s")), inside(lambda w: w.lock("other")),
             inside(lambda w: w.map("m", client.queue("q"), [1]), permits=(1, 2)),
             inside(lambda w: w.wait("s"), owner="me", ttl=60),
             lambda w: (w.step("s", lambda step: client.hold("kept").token), w.wait("s"))]
    with connect(node) as client:
        defined = client.define_workflow("flow", lambda w, i: cases[i](w))
        runs = [defined.start(None, i) for i in range(len(cases))]
        same(client.work(defined, limit=len(cases)), holdfast.Counts(failed=len(cases)))
        for run in runs:
            with raises(holdfast.Stopped, "use w.lock"):
                run.result()
        same([run.get().step for run in runs[:-1]], [None] * (len(cases) - 1))


def test_a_backoff_or_a_drain_does_not_end_a_sessions_lock(node):
    def flow(w, _):
        with client.lock("l") as lock:
            tokens.append(lock.token)
            w.step("flaky", lambda step: stop.set() or 1 / (step.attempt - 1), attempts=2, backoff=0.01)
            w.step("next", lambda step: None)

    with connect(node) as client, client.lock("of the worker"), node.ticking():
        tokens, stop = [], threading.Event()
        defined = client.define_workflow("flow", flow)
        run = defined.start()
        client.work(defined, stop=stop)
        same((run.get().state, len(tokens)), ("done", 1))


def test_a_map_undoes_the_items_that_began(node):
    def flow(w, how):
        undo = {"forgets": lambda host, result: None,
                "reverts": lambda host, result: host != "a" and {"revert": host, "from": result or None}}[how]
        w.on_undo("last", lambda step: log.append("last"))
        w.map("install", installs, list("abcd"), parallel=1, group=str.upper, undo=undo, key=7, on_failure="undo",
              undo_queue=reverts if how == "reverts" else None)

    def revert(job):
        assert job.payload["from"] or not is_broken
        log.append((job.group, job.payload))

    with connect(node) as client:
        log, is_broken = [], [True]
        installs, reverts = client.queue("installs", attempts=1), client.queue("reverts", attempts=1)
        defined = client.define_workflow("flow", flow)
        entries = defined, (installs, lambda job: {"a": "v0", "b": "v1"}[job.payload]), (reverts, revert)
        run = defined.start(None, "reverts")
        client.work(*entries, until_empty=True)
        same(run.get().state, "stopped")
        is_broken.clear()
        run.retry()
        client.work(*entries, until_empty=True)
        same((run.get().state, log),
             ("failed", [("B", {"revert": "b", "from": "v1"}), ("C", {"revert": "c", "from": None}), "last"]))
        run = defined.start(None, "forgets")
        client.work(*entries, until_empty=True)
        with raises(holdfast.Stopped, "item 1 of map 'install': TypeError: the function returned None"):
            run.result()


def test_a_canceled_run_undoes_a_map_whose_items_hold_the_token_of_a_broken_lock(node):
    def flow(w, _):
        lock = w.lock("production")
        items = [{"host": host, "token": lock.token} for host in "ab"]
        results = w.map("install", installs, items,
                        undo=lambda item, result: {"host": item["host"], "from": result, "token": lock.token})
        w.on_undo("notify", lambda step: log.append(results))
        w.wait("verdict")

    def install(job):
        client.write("GUARD", "production", job.payload["token"], "SET", job.payload["host"], 1)
        log.append((job.payload["host"], job.payload.get("from")))
        return "old-" + job.payload["host"]

    with connect(node) as client:
        log, installs, defined = [], client.queue("installs", attempts=1), client.define_workflow("flow", flow)
        run = defined.start()
        client.work(defined, (installs, install), limit=4)
        client.write("LOCK", "BREAK", "production")
        log.clear()
        run.cancel()
        client.work(defined, (installs, install), until_empty=True)
        same((run.get().state, log), ("canceled", [["old-a", "old-b"], ("a", "old-a"), ("b", "old-b")]))


def test_a_worker_reports_a_broken_lock_as_the_reason(node):
    def flow(w, _):
        w.lock("production")
        w.step("break", lambda step: client.write("LOCK", "BREAK", "production"))

    with connect(node) as client, mock.patch.object(logging.getLogger("holdfast"), "handle") as handle:
        defined = client.define_workflow("flow", flow)
        run = defined.start(1)
        client.work(defined, until_empty=True)
        same([call.args[0].getMessage() for call in handle.call_args_list],
             [f"job '1' of queue 'flow', attempt 1: the run has stopped: {run.get().error}"])


def test_an_undo_step_that_lacks_its_lock_needs_a_decision(node):
    def flow(w, _):
        w.on_undo("roll back", lambda step: undone.append(w.name))
        w.lock("busy")

    with connect(node) as client, client.lock("busy"):
        undone, defined = [], client.define_workflow("flow", flow)
        retried, skipped = defined.start("retried"), defined.start("skipped")
        client.work(defined, limit=2)
        retried.cancel()
        skipped.cancel()
        with raises(holdfast.Refused):
            retried.retry()
        same((retried.retry(step=1), skipped.skip(step=1)), (True, True))
        client.work(defined, until_empty=True)
        same((retried.get().state, skipped.get().state, undone), ("canceled", "canceled", ["flow:retried"]))


def test_a_run_fails_at_its_deadline(node):
    with connect(node) as client:
        defined = client.define_workflow("flow", lambda w, _: w.wait("never"), deadline=20)
        runs = [defined.start(deadline=5), defined.start(), defined.run(defined.queue.put("scheduled", id="job"))]
        client.work(defined, limit=3)
        same([round(run.get().deadline_in) for run in runs], [5, 20, 20])
        node.advance(6)
        same([run.get().state for run in runs], ["failed", "idle", "idle"])
        with raises(holdfast.Failed, "deadline"):
            runs[0].result()
