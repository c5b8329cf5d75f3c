"""Workers that combine writes: a completion with the next take, and a step's record with its result."""
import contextlib
import re
import signal
import threading

import lua_programs
import python_programs
from cluster import BUILD, Cluster, expect, wait_for
from job_shell import same
from logins import set_user
from python_programs import connect, holdfast, raises
from replies import fields

N = 40
PRELUDES = {"lua": "", "python": "import os, sys\n"}
RUNNERS = {"lua": lua_programs, "python": python_programs}


def calls(node, command):
    found = re.search(r"cmdstat_%s:calls=(\d+)" % re.escape(command), node.call("INFO", "commandstats").decode())
    return int(found[1]) if found else 0


def entries(node):
    return int(node.up()[0].info()["commit_index"])


def start(node, language, programs, **variables):
    return RUNNERS[language].start(node, PRELUDES[language] + programs[language], **variables)


def run(node, language, programs, **variables):
    """Returns the output, and the number of log entries."""
    before = entries(node)
    output = lua_programs.finish(start(node, language, programs, **variables))
    return output, entries(node) - before


def put_jobs(node, *queues):
    for queue in queues:
        node.call("QUEUE", "PUTMANY", queue, "ATTEMPTS", 1, "JOBS", *["str", queue] * N)


def counts(node, queue):
    info = fields(node.call("QUEUE", "INFO", queue))
    return [info[state] for state in ("waiting", "active", "dead")]


def current_step(node, name):
    step = fields(fields(node.call("WORKFLOW", "GET", name))["step"] or [])
    return step and (step["name"].decode(), step["state"].decode(), step["attempt"])


TWO_QUEUES = dict(lua="""
    local a, b, show = state.queue("a"), state.queue("b"), function(job) io.write(job.payload) end
    assert(state.work({ { a, show }, { b, show } }, { until_empty = true }))""", python="""
def show(job): print(job.payload, end="")
client.work((client.queue("a"), show), (client.queue("b"), show), until_empty=True)""")

WITH_WRITES = dict(lua="""
    assert(state.queue("a").work(function(job)
      assert(job.complete("ok", function(tx) tx.increment("n") tx.set("last", job.id) end, { take_next = true }))
    end, { until_empty = true }))""", python="""
def effects(tx): tx.increment("n"); tx.set("last", 1)
client.queue("a").work(lambda job: job.complete("ok", effects, take_next=True), until_empty=True)""")


def test_a_job_costs_one_commit(node):
    for language in RUNNERS:
        put_jobs(node, "a", "b")
        output, n = run(node, language, TWO_QUEUES)
        same(output, "ab" * N)
        expect(n < 2 * N * 1.3, "%s: %d entries for %d jobs of two queues", language, n, 2 * N)
        put_jobs(node, "a", "b")
        _, n = run(node, language, TWO_QUEUES, HOLDFAST_SEPARATE_WRITES="1")
        expect(n >= 4 * N, "%s combines writes", language)
        put_jobs(node, "a")
        _, n = run(node, language, WITH_WRITES)
        expect(n < N * 1.5, "%s: %d entries for %d jobs with writes", language, n, N)
        same((node.call("GETDEL", "n"), counts(node, "a")), (b"%d" % N, [0, 0, 0]))


def test_a_worker_that_may_not_run_scripts_stops_combining():
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        set_user(cluster, "plain", "on >secret ~* +@all -eval")
        put_jobs(node, "a")
        lua_programs.finish(start(cluster, "python", WITH_WRITES, HOLDFAST_USER="plain", HOLDFAST_PASSWORD="secret"))
        same((node.call("GET", "n"), counts(node, "a")), (b"%d" % N, [0, 0, 0]))
        same(re.findall(r"errorstat_NOPERM:count=(\d+)", node.call("INFO", "errorstats").decode()), ["1"])


def test_a_worker_that_ends_keeps_no_next_job(node):
    def interrupt(job):
        job.complete(take_next=True)
        raise KeyboardInterrupt

    def stop(job):
        job.complete(take_next=True)
        stopper.set()

    with connect(node) as client:
        put_jobs(node, "a")
        stopper, queue = threading.Event(), client.queue("a")
        same(queue.work(lambda job: None, limit=3).done, 3)
        with raises(KeyboardInterrupt):
            queue.work(interrupt)
        same(queue.work(stop, stop=stopper).done, 1)
    lua_programs.run(node, """state.queue("a").work(function(job)
      assert(job.complete(nil, nil, { take_next = true }))
      state.stop_workers()
    end)""")
    same(counts(node, "a"), [N - 6, 0, 0])


def test_rejected_writes_complete_no_job_and_take_none(node):
    node.call("SET", "text", "x")
    with connect(node) as client:
        seen = []

        def handle(job):
            with raises(holdfast.WrongType):
                job.complete(None, lambda tx: (tx.increment("n"), tx.increment("text")), take_next=True)
            seen.append(counts(node, "a"))

        put_jobs(node, "a")
        same(client.queue("a").work(handle, limit=2).failed, 2)
        same((seen, node.call("GET", "n")), ([[N - 1, 1, 0], [N - 2, 1, 1]], None))


def workflow(lua, python):
    """A worker of the workflow `w`. `hang` prints a line, and returns when the input ends."""
    return dict(lua="""
        local function hang() print("in") io.read() end
        local function nothing() end
        assert(state.work({ state.define_workflow("w", function(w) %s end) }, { until_empty = true }))
        """ % lua, python="""
def hang(*_): print("in", flush=True); sys.stdin.read()
def nothing(*_): pass
def flow(w, _): %s
client.work(client.define_workflow("w", flow), until_empty=True)""" % python)


@contextlib.contextmanager
def new_run(node):
    yield fields(node.call("WORKFLOW", "CREATE", "w"))["name"]
    node.call("QUEUE", "DELETE", "w", "FORCE")


def steps(lua_options="", python_options="", before=("", "pass")):
    return workflow("%s for i = 1, %d do assert(w.step('s', function() return i end, { key = i, %s }) == i) end"
                    % (before[0], N, lua_options),
                    "%s; assert all(w.step('s', lambda _: i, key=i, %s) == i for i in range(%d))"
                    % (before[1], python_options, N))


def test_a_step_costs_one_commit_unless_something_needs_its_record(node):
    recorded_first = [steps("timeout = 60", "timeout=60"),
                      steps("if_interrupted = 'stop'", "if_interrupted='stop'"),
                      steps(before=("w.on_undo('u', nothing)", "w.on_undo('u', nothing)")),
                      steps(before=("w.lock('l')", "w.lock('l')"))]
    for language in RUNNERS:
        for program in [steps(), *recorded_first]:
            with new_run(node) as name:
                _, n = run(node, language, program)
                expect((n >= 2 * N) == (program in recorded_first), "%d entries for %s", n, program[language])
                same((fields(node.call("WORKFLOW", "GET", name))["state"], current_step(node, name)),
                     (b"done", ("s", "done", 1)))


def test_a_long_step_is_seen_and_its_interruption_counts(node):
    program = workflow("w.step('a', nothing) w.step('b', hang)", "w.step('a', nothing); w.step('b', hang)")
    for language in RUNNERS:
        with new_run(node) as name:
            worker = start(node, language, program)
            wait_for(lambda: current_step(node, name) == ("b", "running", 1), 20, "the record of the step")
            kill(node, worker)
            run(node, language, program)
            same(current_step(node, name), ("b", "done", 2))


def kill(node, worker):
    worker.kill()
    worker.wait()
    for session in node.call("SESSION", "LIST"):
        node.call("SESSION", "CLOSE", fields(session)["id"])


def test_a_step_that_reads_its_attempt_or_follows_a_crash_is_recorded_first(node):
    reads = workflow("w.step('a', function(step) print(step.attempt) os.execute('kill -9 $PPID') end)",
                     "w.step('a', lambda step: (print(step.attempt, flush=True), os.kill(os.getpid(), 9)))")
    dies = workflow("w.step('a', function() os.execute('kill -9 $PPID') end)",
                    "w.step('a', lambda _: os.kill(os.getpid(), 9))")
    for language in RUNNERS:
        for program, outputs in ((reads, ["1\n", "2\n"]), (dies, ["", ""])):
            with new_run(node) as name:
                for output in outputs:
                    worker = start(node, language, program)
                    same(lua_programs.finish(worker, -signal.SIGKILL), output)
                    kill(node, worker)
                same(current_step(node, name)[:2], ("a", "interrupted"))


def test_a_late_step_that_fails_saves_or_executes_has_a_record(node):
    cases = [(("error('no')", "1 / 0"), "failed"), (("w.fail('no')", "w.fail('no')"), "failed"),
             (("return print", "print"), "interrupted"), (("step.checkpoint(1)", "step.save(1)"), "done"),
             (("step.complete(1, function(tx) tx.increment('n') end)",
               "step.complete(1, lambda tx: tx.increment('n'))"), "done"),
             (("step.fail('no')", "step.fail('no')"), "failed"),
             (("assert(step.execute('exit $((HOLDFAST_STEP_ATTEMPT - 1))'))",
               "step.execute('exit $((HOLDFAST_STEP_ATTEMPT - 1))')"), "done")]
    for language in RUNNERS:
        for (lua, python), state in cases:
            with new_run(node) as name:
                run(node, language, workflow("w.step('a', function(step) %s end)" % lua,
                                             "w.step('a', lambda step: %s)" % python),
                    HOLDFAST_PROGRAM=BUILD + "/holdfast")
                same((language, lua, current_step(node, name)), (language, lua, ("a", state, 1)))
        same(node.call("GETDEL", "n"), b"1")


def test_no_step_begins_long_after_a_cancel(node):
    program = workflow("w.step('a', nothing) hang() os.execute('sleep 0.02') w.step('b', function() print('ran') end)",
                       "w.step('a', nothing); hang(); os.system('sleep 0.02'); w.step('b', lambda _: print('ran'))")
    for language in RUNNERS:
        with new_run(node) as name:
            worker = start(node, language, program)
            lua_programs.expect_line(worker, "in")
            node.call("WORKFLOW", "CANCEL", name)
            expect("ran" not in lua_programs.finish(worker), "%s has begun a step of a canceled run", language)
            history = fields(node.call("WORKFLOW", "GET", name, "HISTORY"))["history"]
            expect("not recorded yet" in str(history), "the history does not mention a late step: %s", history)


def test_a_resumed_run_needs_no_read_unless_it_is_large(node):
    for language in RUNNERS:
        for size, n_reads in ((10, 0), (50000, 1)):
            lua = """for i = 1, 3 do w.step('a', function() print(i) return ('x'):rep(%d) end, { key = i }) end
                     w.wait('go')"""
            python = "[w.step('a', lambda _: print(i) or 'x' * %d, key=i) for i in (1, 2, 3)]; w.wait('go')"
            with new_run(node) as name:
                worker = start(node, language, workflow(lua % size, python % size))
                wait_for(lambda: current_step(node, name) == ("go", "waiting", 0), 20, "the wait")
                before = calls(node, "workflow|get")
                node.call("WORKFLOW", "SIGNAL", name, "go")
                same((lua_programs.finish(worker), calls(node, "workflow|get") - before), ("1\n2\n3\n", n_reads))


def test_python_runs_no_step_that_the_server_rejects(node):
    with connect(node) as client:
        for i, (name, options) in enumerate([("x" * 256, {}), ("a", dict(key="")), ("a", dict(attempts=0))]):
            seen = []
            defined = client.define_workflow(f"w{i}", lambda w, _: w.step(name, seen.append, **options))
            started = defined.start()
            client.work(defined, until_empty=True)
            same((started.get().bug, seen), (True, []))
