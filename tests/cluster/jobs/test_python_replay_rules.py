"""What a Python workflow must not do between its steps: add a step before a recorded one, or write."""
import asyncio
import contextlib
import threading

from job_shell import same
from python_programs import connect, holdfast, raises


def nothing(_):
    return None


def test_a_new_record_before_an_unreached_one_waits_for_other_code(node):
    changes = [
        (lambda w: w.step("charge", nothing), lambda w: w.step("pay", ran.append), "new step 'pay'"),
        (lambda w: w.step("charge", nothing, key=1), lambda w: w.step("pay", ran.append, key=1), "with the key '1'"),
        (lambda w: w.step("charge", nothing), lambda w: w.step("charge", ran.append, key=1), "recorded step 'charge'"),
        (lambda w: w.step("charge", nothing, key=1), lambda w: w.step("charge", ran.append), "new step 'charge'"),
        (lambda w: w.sleep("nap", 0), lambda w: w.sleep("rest", 0), "new sleep 'rest'"),
        (lambda w: w.on_undo("refund", nothing), lambda w: w.on_undo("repay", nothing), "new undo step 'repay'"),
        (lambda w: w.map("a", items, []), lambda w: w.map("b", items, [1]), "new map 'b'"),
        (lambda w: w.lock(w.name), lambda w: w.lock("other"), "new lock 'other'"),
        (nothing, lambda w: w.wait("approved"), "recorded wait 'go'"),
    ]
    with connect(node) as client:
        ran, items = [], client.queue("items")
        for i, (old, new, text) in enumerate(changes):
            before, after = (client.define_workflow(f"flow{i}", lambda w, _, code=code: [code(w), w.wait("go")][1])
                             for code in (old, new))
            run = before.start()
            client.work(before, limit=1)
            run.signal("go", "sent")
            [finding] = after.check()
            client.work(after, limit=1)
            same((i, finding.problem, text in finding.message, "w.patched" in finding.message, run.get().error, ran),
                 (i, "new_step", True, True, finding.message, []))
            client.work(before, until_empty=True)
            same(run.result(), "sent")


def test_a_run_does_not_finish_on_a_path_that_leaves_out_its_recorded_steps(node):
    def flow(w, _):
        if not client.get("paid"):
            w.step("charge", lambda step: client.set("paid", True))
            w.wait("packed")

    with connect(node) as client:
        defined = client.define_workflow("early", flow)
        run = defined.start()
        client.work(defined, limit=1)
        run.signal("packed")
        client.work(defined, limit=1)
        same((run.get().state, [each.problem for each in defined.check()]), ("idle", ["mismatch"]))
        same("would finish without the recorded step 'charge'" in run.get().error, True)


def test_a_key_that_varies_stops_the_run(node):
    def flow(w, _):
        w.step("charge", charges.append, key=len(charges))
        w.wait("packed", key="parcel")
        w.step("ship", nothing)

    with connect(node) as client:
        charges, defined = [], client.define_workflow("varying", flow)
        run = defined.start()
        client.work(defined, limit=1)
        run.signal("packed")
        client.work(defined, until_empty=True)
        with raises(holdfast.Stopped, "check that its key is the same at every start"):
            run.result(wait=0)
        same(len(charges), 2)


def test_the_rounds_of_a_keyed_loop_may_change_their_order(node):
    def flow(w, _):
        if hosts[0] == "a":
            w.patched("old", optional=True)
        for host in hosts:
            with w.lock(host), w.lock("shared", key=host):
                w.on_undo("remove", nothing, key=host)
                w.step("install", lambda step: installed.append(step.key) or 1 / (hosts[0] != "a" or step.key == "a"),
                       key=host)

    with connect(node) as client:
        hosts, installed, defined = "abc", [], client.define_workflow("flow", flow)
        run = defined.start()
        client.work(defined, until_empty=True)
        run.retry()
        hosts = "bca"
        client.work(defined, until_empty=True)
        same((run.get().state, installed), ("done", list("abbc")))


def test_a_write_between_steps_is_not_sent_and_stops_the_run(node):
    def in_session():
        with client.session() as session:
            session.write("SET", "k", 1)

    writes = [
        ("VINCR", lambda: client.increment("k")), ("VSET", lambda: other.set("k", 1, ephemeral=True)),
        ("QUEUE PUT", lambda: client.queue("k", attempts=2).put(1)),
        ("PUBLISH", lambda: client.write("publish", "k", 1)),
        ("WORKFLOW SIGNAL", lambda: defined.run("k").signal("s")), ("WORKFLOW CREATE", lambda: defined.start("k")),
        ("EVAL", lambda: client.write("EVAL", "redis.call('SET', 'k', 1)", 0)), ("SET", in_session),
        ("LIMIT", lambda: client.rate_limit("k", 1, 60, wait=1)), ("once", lambda: client.once("k", ran.append)),
        ("SET", lambda: client.write("GUARD", "l", 1, "SET", "k", 1)),
        ("LOCK BREAK", lambda: other.write("LOCK", "BREAK", "l")),
        ("owner", lambda: client.hold("k", owner="me", ttl=60)),
        ("LOCK RELEASE", lambda: client.unlock("k", owner="me")),
        ("QUEUE TAKE", lambda: client.queue("k").work(ran.append, until_empty=True)),
        ("CONFIG SET", lambda: client.read("CONFIG", "SET", "no_such_setting", 1)),
        ("VSET", lambda: asyncio.run(asyncio.to_thread(client.set, "k", 1))),
    ]

    def flow(w, i):
        w.step("first", nothing)
        with contextlib.suppress(BaseException):
            writes[i][1]()
        w.step("second", ran.append)

    with connect(node) as client, connect(node) as other:
        ran, defined = [], client.define_workflow("flow", flow)
        runs = [defined.start(i, i) for i in range(len(writes))]
        same(client.work(defined, until_empty=True), holdfast.Counts(failed=len(writes)))
        for (text, _), run in zip(writes, runs):
            with raises(holdfast.Stopped, f"{text} between its steps, so every start of the run would repeat it; move "
                                          "the call into w.step"):
                run.result()
        same([each.problem for each in defined.check()], ["write"] * len(writes))
        same((ran, client.read("DBSIZE"), defined.run("k").get(), client.queue("k").get("auto-1")), ([], 0, None, None))


def test_a_write_after_a_decision_is_not_dropped_unnoticed(node):
    def flow(w, _):
        try:
            w.fail("declined")
        finally:
            client.set("k", 1)

    with connect(node) as client:
        defined = client.define_workflow("flow", flow)
        run = defined.start()
        client.work(defined, until_empty=True)
        with raises(holdfast.Stopped, "VSET between its steps"):
            run.result()


def test_reads_locks_and_other_threads_are_allowed_between_steps(node):
    def flow(w, _):
        with client.lock("l"):
            w.step("write", lambda step: client.set("k", 1))
        client.hold("l").release()
        with client.session() as session:
            session.write("LOCK", "ACQUIRE", "l", "-")
        thread = threading.Thread(target=client.set, args=("other", 2))
        thread.start()
        thread.join()
        return [client.get("k"), client.get("other"), client.read("SORT", "none")]

    with connect(node) as client:
        defined = client.define_workflow("flow", flow)
        run = defined.start()
        client.work(defined, until_empty=True)
        same(run.result(), [1, 2, []])


def test_an_undo_step_that_the_code_lacks_can_be_skipped(node):
    def flow(w, _, names=("first", "lost", "last")):
        for name in names:
            w.on_undo(name, lambda step: undone.append(step.name))
        w.wait("never")

    with connect(node) as client:
        undone, defined = [], client.define_workflow("flow", flow)
        run = defined.start()
        client.work(defined, limit=1)
        run.cancel()
        newer = client.define_workflow("flow", lambda w, _: flow(w, _, ("first", "last")))
        client.work(newer, limit=1)
        same(run.get().error.rpartition("; ")[2], "run the earlier code, or skip step 2")
        run.skip(step=2)
        client.work(newer, until_empty=True)
        same((run.get().state, undone), ("canceled", ["last", "first"]))
