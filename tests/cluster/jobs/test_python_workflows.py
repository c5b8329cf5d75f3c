"""Defined workflows in Python, alone and together with Lua. test_workflow_faults.py runs them under faults."""
import asyncio
import signal
import sys
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import lua_programs as lua
import python_programs as python
from cluster import Cluster, expect
from job_shell import same
from python_programs import connect, holdfast, raises


def test_steps_run_once_and_a_replay_sees_the_same_values(node):
    calls, seen = [], []

    def copy(step):
        calls.append(("copy", step.checkpoint))
        step.save(step.attempt)
        return 1 / (step.attempt - 1)

    def flow(w, given):
        seen.append(repr(w.step("build", lambda step: calls.append("build") or {"z": (1, 2), "a": b"text"})))
        w.step("copy", copy, attempts=2, backoff=0.001)
        try:
            w.step("optional", lambda step: calls.append("optional") or step.fail("no", final=True), attempts=5,
                   on_failure="raise")
        except holdfast.Failed as error:
            seen.append(str(error))
        try:
            w.wait("never", 0.001, on_failure="raise")
        except holdfast.Timeout:
            w.sleep("nap", 0.001)
        return [w.name, given, w.wait("approved")]

    with connect(node, namespace="app") as client, node.ticking():
        defined = client.define_workflow("deploy", flow)
        run = defined.start("v1", 7)
        defined.start("v1", "ignored").signal("approved", "ada")
        client.work(defined, until_empty=True)
        same(run.result(), ["deploy:v1", 7, "ada"])
        same(calls, ["build", ("copy", None), ("copy", 1), "optional"])
        same(set(seen), {"{'a': 'text', 'z': [1, 2]}", "step 'optional' failed: no"})


def test_a_mistake_inside_a_step_stops_the_run_with_its_reason(node):
    def swallows(step):
        try:
            step.complete(1, lambda tx: tx.increment("text"))
        except holdfast.WrongType:
            return "as if done"

    cases = {
        "another step": lambda w: w.step("outer", lambda step: w.sleep("inner", 1)),
        "effects: expected a plain function": lambda w: w.step("s", lambda step: step.complete(1, asyncio.sleep)),
        "is not done": lambda w: w.step("s", lambda step: step.complete(1, lambda tx: (tx.delete(k) for k in "ab"))),
        "WrongType": lambda w: w.step("s", swallows),
    }
    with connect(node) as client:
        client.set("text", "a")
        defined = client.define_workflow("flow", lambda w, text: cases[text](w))
        runs = {text: defined.start(None, text) for text in cases}
        same(client.work(defined, until_empty=True), holdfast.Counts(failed=len(cases)))
        for text, run in runs.items():
            with raises(holdfast.Stopped, text):
                run.result()


def test_an_exit_counts_as_a_crash_and_eventually_stops_the_run(node):
    with connect(node) as client, ThreadPoolExecutor(1) as pool:
        defined = client.define_workflow("flow", lambda w, in_step: w.step("s", sys.exit) if in_step else sys.exit(1))
        client.write("QUEUE", "CONFIG", "flow", "BACKOFF", 0)
        runs = [defined.start(None, in_step) for in_step in (False, True)]
        worker = pool.submit(client.work, defined, until_empty=True)
        same(worker.exception(60) or worker.result(), holdfast.Counts(failed=20))
        for run in runs:
            with raises(holdfast.Stopped, "SystemExit"):
                run.result(wait=0)


def test_maps_keep_their_order_and_report_failed_items(node):
    with mock.patch("holdfast._maps._CHUNK_ITEMS_MAX", 10):
        check_maps(node, 16)


def test_a_map_that_fills_a_request_slow(node):
    check_maps(node, 1024)


def check_maps(node, n_items):
    def flow(w, n):
        children = w.map("children", child, range(3))
        numbers = w.map("numbers", inverses, [4, 0, 2, 4], max_failures=1, group=str, parallel=2)
        many = w.map("many", inverses, range(1, n + 1))
        return [children, [getattr(x, "code", x) for x in numbers], w.map("none", inverses, []), len(many), many[-1]]

    with connect(node) as client:
        inverses = client.queue("inverses", attempts=1)
        child = client.define_workflow("child", lambda w, n: w.step("s", lambda step: n or None))
        parent = client.define_workflow("parent", flow)
        fails = client.define_workflow("fails", lambda w, _: w.map("m", inverses, [0]))
        run, failing = parent.start("a", n_items), fails.start()
        client.work(parent, child, fails, (inverses, lambda job: 1 / job.payload), until_empty=True)
        same(run.result(), [[None, 1, 2], [0.25, "failed", 0.5, 0.25], [], n_items, 1 / n_items])
        with raises(holdfast.Stopped, "map 'm' failed"):
            failing.result()


def test_undo_steps_run_in_reverse_after_a_failure_or_a_cancellation(node):
    undone, is_broken = [], [True]

    def flow(w, how):
        for host in ("a", "b"):
            w.on_undo("remove", lambda step, host=host: undone.append(host), key=host)
            w.step("install", lambda step: None, key=host)
        if how == "stuck":
            w.on_undo("broken", lambda step: 1 / (not is_broken))
        if how == "waits":
            w.wait("never")
        if how == "maps":
            w.map("m", client.queue("unserved"), [1])
        w.step("check", lambda step: 1 / 0, on_failure="undo")

    with connect(node) as client:
        defined = client.define_workflow("flow", flow)
        for how, kind in (("fails", holdfast.Failed), ("waits", holdfast.Canceled), ("maps", holdfast.Canceled),
                          ("stuck", holdfast.Failed)):
            undone.clear()
            run = defined.start(how, how)
            if kind is holdfast.Canceled:
                client.work(defined, limit=1)
                run.cancel()
            client.work(defined, until_empty=True)
            if how == "stuck":
                with raises(holdfast.Stopped, "ZeroDivisionError"):
                    run.result()
                is_broken.clear()
                run.retry()
                client.work(defined, until_empty=True)
            with raises(kind):
                run.result()
            same((how, undone), (how, ["b", "a"]))


def test_an_undo_function_gets_its_key(node):
    def flow(w, _):
        for i, host in enumerate("abc"):
            w.on_undo("remove", lambda step: undone.append((step.key, release)), key=i)
            same(w.step("install", lambda step: step.key, key=host), host)
        w.on_undo("delete", lambda step: undone.append((step.key, release)))
        release = w.step("release", lambda step: "v2")
        w.fail(release)

    with connect(node) as client:
        undone, defined = [], client.define_workflow("flow", flow)
        defined.start()
        client.work(defined, until_empty=True)
        same(undone, [(None, "v2"), (2, "v2"), (1, "v2"), (0, "v2")])


def test_a_missing_value_is_none_and_a_failed_item_is_false(node):
    def flow(w, _):
        approval = w.wait("s")
        values = [approval is None, w.wait("declined")]
        results = w.map("m", checks, ["ok", "bad"], max_failures=1)
        return [values, [results[0] is None, bool(results[1])], isinstance(results[1], holdfast.Failed)]

    with connect(node) as client:
        checks, defined = client.queue("checks", attempts=1), client.define_workflow("flow", flow)
        run = defined.start()
        run.signal("declined", False)
        run.signal("s")
        client.work(defined, (checks, lambda job: {"ok": None}[job.payload]), until_empty=True)
        same(run.result(), [[True, False], [True, False], True])


def test_older_code_leaves_a_patched_run_to_newer_code():
    def old(w, _):
        w.step("first", lambda step: 1)
        return w.wait("go")

    def new(w, _):
        is_patched = w.patched("change")
        w.step("first", lambda step: 1)
        return [is_patched, w.wait("go")]

    with Cluster(1) as c, connect(c) as client:
        before, after = client.define_workflow("flow", old), client.define_workflow("flow", new)
        runs = []
        for defined in (before, after):
            runs.append(defined.start())
            client.work(defined, limit=1)
        runs[1].signal("go", 2)
        same(client.work(before, limit=2), holdfast.Counts(released=2))
        expect("STEPMISMATCH" in runs[1].get().error, "the run shows no reason: %s", runs[1].get())
        runs[0].signal("go", 1)
        client.work(after, until_empty=True)
        same([run.result() for run in runs], [[False, 1], [True, 2]])


OLDER_LUA_WORKER = """
local child = state.define_workflow("child", function(w, waits) return waits and w.wait("go") or nil end)
local counts = assert(state.work({ child, state.define_workflow("parent", error) }, { until_empty = true }))
print(counts.done, #counts.mismatched, counts.mismatched[1].queue, counts.mismatched[1].id)"""


def test_until_empty_returns_when_all_jobs_wait_for_newer_code():
    """A parent and the next job of an ordered group wait too. The worker must still run a job that is only delayed."""
    def newer(w, waits):
        return w.patched("change") and w.wait("go") if waits else None

    def in_python():
        counts = client.work(client.define_workflow("child", lambda w, waits: w.wait("go") if waits else None),
                             parent, until_empty=True)
        same((counts.done, len(counts.mismatched)), (1, 2))
        expect(any(left.queue == "child" and left.id == "first" and "patch 'change'" in left.message
                   for left in counts.mismatched), "%s", counts)

    def in_lua():
        output = lua.run(c, OLDER_LUA_WORKER)
        expect("job 'first' of queue 'child'" in output
               and output.endswith("1\t2\tchild\tfirst\n"), "%s", output)

    with Cluster(1) as c, connect(c) as client:
        child = client.define_workflow("child", newer, ordered=True)
        parent = client.define_workflow("parent", lambda w, _: w.map("all", child, [True]))
        runs = [parent.start(), child.start("first", True, group="g"), child.start("second", False, group="g")]
        client.work(parent, limit=1)
        client.work(child, limit=2)
        for job in client.read("QUEUE", "JOBS", "child", "STATE", "DELAYED")[1]:
            child.run(holdfast.as_dict(job)["id"]).signal("go", 1)
        for work in (in_python, in_lua):
            child.start(input=False, delay=1)
            work()
        same(client.work(child, parent, until_empty=True).mismatched, ())
        same([run.result() for run in runs], [[1], 1, None])


IN_LUA = """
local echoes = state.queue("echoes")
local flow = state.define_workflow("flow", function(w, input)
  w.on_undo("undo", function() assert(state.set("undone", "lua")) end, { key = 1.5 })
  local first = w.step("first", function() return "lua" end, { key = 7 })
  local echoed = w.map("echo", echoes, { input, { b = 1.0, a = "\\31" }, 0.1 + 0.2 })
  if w.patched("p") and w.wait("go") == "fail" then w.fail("no") end
  return { first, echoed, w.step("last", function() return "lua" end) }
end)
assert(state.work({ flow }, { limit = 1 }))"""


def test_python_and_lua_take_turns_at_one_run(node):
    def flow(w, given):
        w.on_undo("undo", lambda step: client.set("undone", "python"), key=1.5)
        first = w.step("first", lambda step: "python", key=7)
        echoed = w.map("echo", echoes, [given, {"b": 1.0, "a": "\x1f"}, 0.1 + 0.2])
        if w.patched("p") and w.wait("go") == "fail":
            w.fail("no")
        return [first, echoed, w.step("last", lambda step: "python")]

    with connect(node) as client:
        echoes, defined = client.queue("echoes"), client.define_workflow("flow", flow)
        turn = {"lua": lambda: lua.run(node, IN_LUA), "python": lambda: client.work(defined, limit=1)}
        for first, second in (("lua", "python"), ("python", "lua")):
            for payload in ("succeed", "fail"):
                run = defined.start(None, 2**63 - 1)
                turn[first]()
                echoes.work(lambda job: job.payload, until_empty=True)
                run.signal("go", payload)
                turn[second]()
                if payload == "succeed":
                    same(run.result(), [first, [2**63 - 1, {"a": "\x1f", "b": 1.0}, 0.1 + 0.2], second])
                else:
                    turn[first]()
                    same((run.get().state, client.get("undone")), ("failed", first))


INTERRUPTED = """
def flow(w, how):
    w.step("first", lambda step: print("first") or sys.stdin.readline(), if_interrupted=how)
    w.step("second", lambda step: print("second"))
client.work(client.define_workflow("flow", flow), until_empty=True)
"""


def test_sigterm_suspends_a_run_and_a_crash_repeats_or_stops_its_step(node):
    def flow(w, how):
        w.step("first", lambda step: calls.append("first"), if_interrupted=how)
        w.step("second", lambda step: calls.append("second"))

    with connect(node, session_ttl=3600) as client:
        defined = client.define_workflow("flow", flow)
        for how, sent, rest in (("stop", signal.SIGTERM, ["second"]), ("retry", signal.SIGKILL, ["first", "second"]),
                                ("stop", signal.SIGKILL, [])):
            run, calls = defined.start(None, how), []
            worker = python.start(node, INTERRUPTED, HOLDFAST_SESSION_TTL="60")
            python.expect_line(worker, "first")
            worker.send_signal(sent)
            same(python.finish(worker, 0 if sent == signal.SIGTERM else -sent), "")
            node.advance(60)
            client.work(defined, until_empty=True)
            same((calls, run.get().state), (rest, "done" if rest else "stopped"))


def test_a_session_runs_a_workflow_with_plain_commands(node):
    with connect(node) as client, client.session() as session:
        def block(*command):
            return holdfast.as_dict(session.write("WORKFLOW", *command, "WAIT", 30000, wait=30))

        held = ("deploy", block("START", "deploy", session.id)["token"])
        same(block("STEP", *held, 1, "build")["state"], "running")
        session.write("WORKFLOW", "COMPLETE", *held, 1, "RESULT", "app")
        same(block("STEP", *held, 1, "build")["result"], "app")
        session.write("WORKFLOW", "FINISH", *held, 1, "RESULT", "deployed")
        run = block("START", "deploy", session.id)
        same((run["state"], run["result"]), ("done", "deployed"))
