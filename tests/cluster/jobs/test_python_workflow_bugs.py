"""Python workflows whose code is wrong: a bug stops the run, and `check` finds it beforehand."""
import asyncio

from cluster import Cluster, wait_for
from job_shell import same
from python_programs import connect, holdfast, raises


def throw(error):
    raise error


def asserts(w):
    assert w is None, "deliberate"


def order(log, then):
    def flow(w, how):
        w.on_undo("refund", lambda step: log.append("refund"))
        w.step("charge", lambda step: log.append("charge"))
        return then(w, how)
    return flow


def test_a_bug_stops_the_run_until_a_worker_has_corrected_code(node):
    bugs = {
        "NameError": lambda w: eval("typo"),
        "AttributeError": lambda w: w.stpe,
        "KeyError: 'sold out'": lambda w: throw(KeyError("sold out")),
        "deliberate": asserts,
        "invalid literal": lambda w: int("x"),
        "unexpected keyword": lambda w: w.sleep("s", 1, kye=1),
        "two steps 'charge'": lambda w: w.step("charge", print),
        "step: expected a plain function": lambda w: w.step("s", asyncio.sleep),
        "target: expected": lambda w: w.map("m", "q", [1]),
        "got str": lambda w: w.map("m", client.queue("q"), ""),
        "got set": lambda w: w.map("m", client.queue("q"), set()),
        "255": lambda w: w.step("s" * 256, print),
        "has not locked": lambda w: w.unlock("l"),
        "of the run: TypeError": lambda w: [holdfast.Failed("item")],
        "of the run: holdfast.TooLarge": lambda w: "x" * 300000,
        "of the run: UnicodeEncodeError": lambda w: "\ud800",
        "not valid UTF-8": lambda w: {"output": "caf\udce9"},
        "of step 's': TypeError": lambda w: w.step("s", lambda step: object(), attempts=1000),
        "of step 's': holdfast.TooLarge": lambda w: w.step("s", lambda step: step.complete("x" * 300000)),
    }
    with connect(node, namespace="app") as client:
        log = []
        defined = client.define_workflow("order", order(log, lambda w, how: bugs[how](w)))
        runs = {text: defined.start(None, text) for text in bugs}
        same(client.work(defined, until_empty=True), holdfast.Counts(failed=len(bugs)))
        for text, run in runs.items():
            with raises(holdfast.Stopped, text):
                run.result()
            same((text, run.get().bug), (text, True))
        corrected = order(log, lambda w, how: w.step("s", lambda step: "shipped"))
        client.work(client.define_workflow("order", corrected), until_empty=True)
        same(({run.result() for run in runs.values()}, log), ({"shipped"}, ["charge"] * len(bugs)))


def test_the_options_of_the_older_rules_are_refused(node):
    with connect(node) as client:
        run = client.define_workflow("order", strict=True).start()
        with raises(ValueError, "on_failure='undo'"):
            client.define_workflow("order", strict=False)
        with raises(TypeError, "no option from_step: a run only moves forward"):
            run.retry(from_step=1)
        run.cancel()
        with raises(holdfast.Refused):
            client.define_workflow("order").start(run.id)


def test_a_rejection_that_would_repeat_stops_the_run_once(node):
    def locks_too_many(w):
        for i in range(1000):
            w.lock(f"lock{i}")

    cases = {"limit": locks_too_many, "permits": lambda w: w.lock("semaphore"),
             "would wait forever": lambda w: w.map("m", defined, [1], group="g")}
    with connect(node) as client, client.lock("semaphore", permits=(1, 2)):
        defined = client.define_workflow("flow", lambda w, text: cases[text](w), ordered=True)
        runs = {text: defined.start(None, text, group="g" if "forever" in text else None) for text in cases}
        same(client.work(defined, until_empty=True), holdfast.Counts(failed=len(cases)))
        for text, run in runs.items():
            with raises(holdfast.Stopped, text):
                run.result(wait=0)


def test_a_missing_permission_stops_the_run_once():
    with Cluster(1) as c:
        c.nodes[0].call("ACL", "SETUSER", "worker", "on", ">secret", "~*", "&*", "+@all", "-workflow|sleep")
        with holdfast.Client(c.addresses(), profile="none", user="worker", password="secret") as client:
            defined = client.define_workflow("flow", lambda w, _: w.sleep("nap", 1))
            run = defined.start()
            client.work(defined, limit=1)
            with raises(holdfast.Stopped, "NOPERM"):
                run.result(wait=0)


def test_a_step_beyond_the_limit_stops_the_run_once_slow(node):
    with connect(node) as client:
        defined = client.define_workflow("flow", lambda w, n: [w.step("s", lambda step: 1, key=i) for i in range(n)])
        run = defined.start(input=10001)
        same(client.work(defined, until_empty=True), holdfast.Counts(failed=1))
        with raises(holdfast.Stopped, "too many steps"):
            run.result(wait=0)


def test_an_unlock_during_an_exception_waits_until_the_function_continues(node):
    def flow(w, is_handled):
        w.lock(w.name)
        try:
            try:
                w.typo()
            finally:
                w.unlock(w.name)
        except AttributeError:
            if not is_handled:
                raise
        w.sleep("long", 3600)

    with connect(node) as client:
        defined = client.define_workflow("flow", flow)
        runs = [defined.start(input=is_handled) for is_handled in (False, True)]
        client.work(defined, limit=2)
        same([(run.get().state, run.get().locks) for run in runs], [("stopped", (runs[0].name,)), ("idle", ())])


def test_an_item_whose_result_cannot_be_stored_stops_the_run_and_one_attempt_stays_one(node):
    with connect(node) as client:
        log, installs = [], client.queue("installs", attempts=1)
        defined = client.define_workflow("flow", lambda w, _: w.map("m", installs, ["a"], undo=lambda item: "undo"))
        run = defined.start()
        for _ in range(2):
            client.work(defined, (installs, lambda job: log.append(job.payload) or object()), until_empty=True)
        same((run.get().state, run.get().bug, log), ("stopped", False, ["a"]))
        run.retry()
        client.work(defined, (installs, lambda job: "ok"), until_empty=True)
        same(run.result(), ["ok"])


def test_check_finds_what_new_code_would_break_and_writes_nothing(node):
    def flow(w, _, undo="refund", charge="charge", hosts=("a", "b"), first=lambda w: None, maps=True):
        first(w)
        w.on_undo(undo, lambda step: log.append("refund"))
        w.step(charge, lambda step: log.append("charge"))
        if maps:
            w.map("ship", client.queue("ships", attempts=2), hosts)

    def locks(w):
        with client.lock("l"):
            pass

    log = []
    with connect(node, namespace="app") as client:
        defined = client.define_workflow("order", flow)
        defined.start("7")
        client.work(defined, limit=1)
        client.define_workflow("order:other").start("8")
    wait_for(lambda: node.nodes[0].info("all")["sessions"] == "0", 10, "the end of the worker's sessions")
    node.nodes[0].call("CLOCK", "ADVANCE", 0)  # No timer of the node adds an entry later.
    with connect(node, namespace="app") as client, connect(node, namespace="app") as checker:
        before = node.nodes[0].info("all")["commit_index"]
        for change, problems in (
                ({}, []), ({"hosts": ("b", "a")}, []), ({"first": lambda w: w.patched("p")}, []),
                ({"first": lambda w: w.typo}, ["bug"]), ({"charge": "pay"}, ["new_step"]),
                ({"undo": "repay"}, ["new_step"]), ({"hosts": ("a", "c")}, ["mismatch"]),
                ({"maps": False}, ["mismatch"]), ({"first": asserts}, ["bug"]), ({"first": locks}, ["write"]),
                ({"first": lambda w: checker.set("k", 1)}, ["write"])):
            found = checker.define_workflow("order", lambda w, _: flow(w, _, **change), concurrency=1).check()
            same((change, [(each.name, each.problem) for each in found]),
                 (change, [("order:7", problem) for problem in problems]))
        same((log, node.nodes[0].info("all")["commit_index"]), (["charge"], before))
