"""`holdfast test`: its node, its cleanup, time, crashes of workers in each language, and cancellations."""
import contextlib
import os
import re
import shlex
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator

from cluster import BUILD, HOLDFAST, PATIENCE, TOP, die_with_parent, expect, wait_for
from process_tree import wait_ended
from python_programs import PACKAGE

WAIT_S = 120 * PATIENCE
EXAMPLES = os.path.join(TOP, "lua", "examples")
LOG = '"$HOLDFAST_TEST_DIR/log"'
ONE_EFFECT = f'[ "$(cat {LOG})" = x ]'

PYTHON_WORKER = """
import holdfast, os
def pay(w, _):
    w.sleep("pause", 86400)
    w.step("charge", lambda step: print("x", file=open(os.environ["HOLDFAST_TEST_DIR"] + "/log", "a"), flush=True))
client = holdfast.Client()
client.work(client.define_workflow("pay", pay))
"""

ORDER_WORKER = """
local state = require "state"
assert(state.work({ state.define_workflow("order", function(w)
  local function charge() w.step("charge", function() assert(state.set("charged", true)) end) end
  local function refund() w.on_undo("refund", function() state.delete("charged") end) end
  %s
end) }))
"""

MAP_WORKER = """
local state = require "state"
local install = state.define_workflow("install", function(w, item)
  w.step("install", function() assert(state.set(item.host, item.version)) end)
end)
assert(state.work({ install, state.define_workflow("release", function(w)
  w.map("install", install, { { host = "a", version = "v2" }, { host = "b", version = "v2" } }, { parallel = 1, %s })
end) }))
"""

# It sends everything in one pipeline.
RAW_WORKER = r"""
import os, socket
host, port = os.environ["HOLDFAST_NODES"].split(":")
connection = socket.create_connection((host, int(port)))
connection.sendall(b'''HELLO 3\nSUBSCRIBE news\nGET a\nLPOP empty\nINCR a\nHSET a rejected 1\nMULTI\nINCR b\nINCR c
EXEC\nEVAL "redis.call('INCR', 'd')" 0\nSET done 1\nBLPOP empty 0\n''')
while connection.recv(4096):
    pass
"""


def environment(**variables: str) -> dict[str, str]:
    return dict(os.environ, PATH=BUILD + os.pathsep + os.environ["PATH"], LUA_PATH=BUILD + "/lua/?.lua;;",
                LUA_CPATH=BUILD + "/lua/?.so;;", PYTHONPATH=PACKAGE, **variables)


def run(status: int, *words: str, **variables: str) -> str:
    done = subprocess.run([HOLDFAST, "test", *words], env=environment(**variables), stdin=subprocess.DEVNULL, text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=5 * WAIT_S, check=False)
    expect(done.returncode == status, "%s exited with %d, not %d: %s", words, done.returncode, status, done.stdout)
    return done.stdout


def shell(script: str) -> tuple[str, ...]:
    return "--", "sh", "-ec", script


def python(program: str) -> str:
    return shlex.join([sys.executable, "-B", "-c", program])


def lua(program: str) -> str:
    return shlex.join(["lua5.4", "-e", program])


def says(output: str, *texts: str) -> None:
    for text in texts:
        expect(text in output, "the output lacks %r: %s", text, output)


def test_the_node_is_private() -> None:
    """The inner test has another node, although it inherits the variables of the outer one."""
    with tempfile.TemporaryDirectory() as home:
        os.mkdir(home + "/holdfast")
        with open(home + "/holdfast/client.conf", "w") as file:
            file.write("this profile is invalid\n")
        test = shell("holdfast incr n; holdfast test -- holdfast incr n; env | grep ^HOLDFAST_ | sort; exit 7")
        output = run(7, *test, XDG_CONFIG_HOME=home, HOLDFAST_PASSWORD="secret", HOLDFAST_CA=home + "/ca",
                     HOLDFAST_NAMESPACE="a", HOLDFAST_DATABASE="3", HOLDFAST_CONFIG=home + "/node.conf")
    wanted = r"1\n1\nHOLDFAST_NODES=127.0.0.1:\d+\nHOLDFAST_PROFILE=none\nHOLDFAST_TEST_DIR=\S+\n"
    expect(re.fullmatch(wanted, output), "%s", output)


def test_mistakes_and_failures_are_reported() -> None:
    says(run(2, "true"), "expected '--'")
    says(run(2, "--crash", "--", "true"), "add --worker")
    says(run(2, "--crash-at", "1:soon:set:1", "--worker", "true", "--", "true"), "invalid value")
    says(run(2, "--nodes", "127.0.0.1:1", "--", "true"), "a node of its own")
    says(run(2, "advance", "1d"), "works only in")
    says(run(127, "--", "no-such-program"), "no-such-program")
    says(run(1, "--worker", "true", "--worker", "exit 3", "--", "sleep", "600"), "worker 2 exited with status 3")
    says(run(9, "--timeout", "50ms", "--", "sleep", "600"), "did not finish")
    says(run(1, "--crash", "--worker", "true", "--", "true"), "no crash was tested")
    says(run(1, "--crash-at", "after:set:1", "--worker", "true", "--", "true"), "no crash was tested")
    says(run(4, "--crash", "--worker", "true", *shell("echo broken; exit 4")), "broken", "without any crash")


@contextlib.contextmanager
def running_test(directory: str) -> Iterator[tuple["subprocess.Popen[str]", list[int]]]:
    """Yields the process, and the IDs of its node and of processes that the worker and the test have detached."""
    def prepare() -> None:
        signal.signal(signal.SIGINT, signal.SIG_DFL)
        die_with_parent()

    detach = "(setsid sleep 600 & echo $!); "
    words = ["--worker", detach + "exec holdfast queue work q -- true",
             *shell(detach + "holdfast call INFO server | sed -n s/^process_id://p; exec sleep 600")]
    with subprocess.Popen([HOLDFAST, "test", *words], env=environment(TMPDIR=directory), stdout=subprocess.PIPE,
                          text=True, start_new_session=True, preexec_fn=prepare) as process:
        try:
            yield process, [int(process.stdout.readline()) for _ in range(3)]
        finally:
            process.kill()


def test_nothing_is_left_after_a_signal() -> None:
    for send, how in (os.kill, signal.SIGTERM), (os.killpg, signal.SIGINT), (os.killpg, signal.SIGKILL):
        with tempfile.TemporaryDirectory() as directory, running_test(directory) as (process, pids):
            expect(os.listdir(directory), "the test does not use TMPDIR")
            send(process.pid, how)
            expect(process.wait(WAIT_S) == -how, "%s: status %d", how, process.returncode)
            expect(how == signal.SIGKILL or not os.listdir(directory), "%s: files are left", how)
            wait_for(lambda: not os.listdir(directory), WAIT_S, "the files are removed")
            wait_ended(pids)


def test_advance_lets_a_worker_finish() -> None:
    run(0, "--worker", f"holdfast queue work q --until-empty -- sh -c 'echo x >>{LOG}'", *shell(f"""
        holdfast queue put q a --delay 1d
        holdfast test advance 23h
        [ ! -e {LOG} ]
        holdfast test advance 1h
        {ONE_EFFECT}"""))


def test_a_shell_worker_is_crashed_and_the_round_can_be_repeated() -> None:
    """With this TTL, the job returns only if the session is closed."""
    test = shell(f"holdfast queue put q a --id 7; holdfast queue wait q 7; {ONE_EFFECT}")
    worker = f"holdfast queue work q --ttl 1h -- sh -c 'echo x %s{LOG}'"
    says(run(0, "--crash", "--worker", worker % ">", *test), "passed at all 3 crash points")
    output = run(1, "--crash", "--worker", worker % ">>", *test)
    crash = "worker 1 was killed just before it completed job '7' of queue 'q'"
    says(output, crash)
    says(run(1, *shlex.split(output.splitlines()[-1])[2:]), crash)


def test_a_point_that_does_not_occur_again_is_not_a_pass() -> None:
    with tempfile.TemporaryDirectory() as directory:
        once = f"mkdir {directory}/first 2>/dev/null && holdfast incr extra"
        words = ["--crash", "--worker", f"{once}; holdfast set up yes; exec holdfast wait never x --timeout 1h",
                 *shell("holdfast wait up yes")]
        says(run(1, *words), "points were not tested")
        os.rmdir(directory + "/first")
        says(run(0, "--partial", *words), "accepted with --partial")


def test_a_crash_hits_whichever_worker_has_taken_the_job() -> None:
    """Only the second worker serves the queue."""
    test = shell(f"holdfast queue put q a --id 7; holdfast queue wait q 7; {ONE_EFFECT}")
    workers = ["--worker", "holdfast queue work other -- true",
               "--worker", f"holdfast queue work q -- sh -c 'echo x >>{LOG}'"]
    says(run(1, "--crash-at", "before:queue-complete:1", *workers, *test), "worker 2 was killed")


def test_a_python_step_that_is_not_idempotent_is_found() -> None:
    test = shell(f"holdfast workflow start pay 1; holdfast workflow wait pay:1; {ONE_EFFECT}")
    says(run(1, "--crash-at", "before:workflow-complete:1", "--skip-time", "--worker", python(PYTHON_WORKER), *test),
         "before it recorded the result of step 'charge' of run 'pay:1'")
    run(0, "--crash-at", "after:workflow-complete:1", "--skip-time", "--worker", python(PYTHON_WORKER), *test)


def test_a_crash_falls_between_the_writes_of_a_pipeline() -> None:
    with tempfile.NamedTemporaryFile("r") as results:
        test = f"holdfast wait done 1; echo $(holdfast call MGET a b c d) >>{results.name}"
        says(run(0, "--crash", "--worker", python(RAW_WORKER), *shell(test)), "passed at all 8 crash points")
        rounds = results.read().replace(" ", "").split()
    expect(rounds[:8] == ["1111", "1111", "2111", "2111", "2221", "2221", "2222", "2222"], "%s", rounds)


def test_a_pop_that_acknowledges_work_has_a_point_before_it() -> None:
    worker = f"holdfast wait ready 1; echo x >>{LOG}; holdfast call LPOP orders; exec sleep 600"
    test = shell(f"""
        holdfast call RPUSH orders 7; holdfast set ready 1
        until [ "$(holdfast call LLEN orders)" = 0 ]; do :; done
        {ONE_EFFECT}""")
    says(run(1, "--crash", "--worker", worker, *test), "killed just before it sent LPOP orders")


def all_or_nothing(workflow: str, query: str, if_done: str, if_canceled: str) -> str:
    """Returns a script that starts a run, whose name needs quoting, and checks its effects."""
    return f"""
        run=$(holdfast workflow start {workflow} 'a "b" ?')
        wanted='{if_done}'
        if ! holdfast workflow wait "$run"; then
            holdfast workflow list --state canceled | grep -q {workflow}:
            wanted='{if_canceled}'
        fi
        holdfast test advance 0
        [ "$(echo $(holdfast call {query}))" = "$wanted" ]"""


def test_cancel_finds_an_undo_step_that_is_registered_too_late() -> None:
    test = shell(all_or_nothing("order", "EXISTS charged", "1", "0"))
    late, early = lua(ORDER_WORKER % "charge() refund()"), lua(ORDER_WORKER % "refund() charge()")
    says(run(0, "--crash", "--worker", late, *test), "the test passed at all")
    output = run(1, "--cancel", "--worker", late, *test)
    event = """the run was canceled just after worker 1 began step 'charge' of run 'order:a "b" ?'"""
    says(output, event, "holdfast test --cancel-at after:workflow-step:1 ")
    says(run(1, "--", "bash", "-c", output.splitlines()[-1]), event)
    says(run(0, "--cancel", "--worker", early, *test), "the test passed at all", "of them canceled a run")


def test_cancel_finds_a_map_without_undo() -> None:
    """The items are child runs, which only their parent may cancel."""
    test = shell("holdfast call MSET a v1 b v1" + all_or_nothing("release", "MGET a b", "v2 v2", "v1 v1"))
    undo = 'undo = function(item) return { host = item.host, version = "v1" } end'
    says(run(1, "--cancel", "--worker", lua(MAP_WORKER % ""), *test), "the run was canceled just")
    says(run(0, "--cancel", "--worker", lua(MAP_WORKER % undo), *test), "the test passed at all")


def test_cancel_reaches_every_run() -> None:
    """There are more runs than one page of WORKFLOW LIST has."""
    test = shell("""
        for i in $(seq 120); do holdfast workflow start idle $i; done
        holdfast queue put q a --id 7; holdfast queue wait q 7
        [ "$(holdfast workflow list --state canceled | grep -c idle:)" = 120 ]""")
    says(run(0, "--cancel-at", "before:queue-complete:1", "--worker", "holdfast queue work q -- true", *test),
         "the runs were canceled just before worker 1 completed job '7'")


def test_cancel_fails_if_it_has_tested_nothing() -> None:
    test = shell("holdfast queue put q a --id 7; holdfast queue wait q 7")
    no_run = "--worker", "holdfast queue work q -- true", *test
    says(run(1, "--cancel", *no_run), "no cancellation was tested", "the test must start a run")
    says(run(1, "--cancel-at", "before:queue-complete:1", *no_run), "had no run to cancel")
    says(run(1, "--cancel-at", "before:set:1", *no_run), "did not occur")
    says(run(2, "--cancel", "--", "true"), "add --worker")
    says(run(2, "--cancel", "--crash-at", "after:set:1", *no_run), "use only one of")
    says(run(2, "--cancel", "--cancel-at", "after:set:1", *no_run), "use only one --cancel or --cancel-at")
    says(run(2, "--crash", "--crash-at", "after:set:1", *no_run), "use only one --crash or --crash-at")


def rollout(status: int, program: str, *words: str) -> str:
    test = ["lua5.4", EXAMPLES + "/rollout_test.lua"]
    return run(status, *words, "--skip-time", "--worker", shlex.join([*test, program]), "--", *test)


def test_the_rollout_test_finds_a_step_that_is_not_idempotent() -> None:
    step = """w.step("announce", function() os.execute("echo " .. input.version .. ' >>%s') end)""" % LOG
    with open(EXAMPLES + "/rollout.lua") as example, tempfile.NamedTemporaryFile("w") as changed:
        print(example.read().replace("  w.lock(", step + "  w.lock("), file=changed, flush=True)
        says(rollout(1, changed.name, "--crash"), "this happened twice: v2",
             "before it recorded the result of step 'announce' of run 'deploy:v2'")


def test_the_rollout_survives_every_crash_slow() -> None:
    says(rollout(0, EXAMPLES + "/rollout.lua", "--crash"), "the test passed at")
