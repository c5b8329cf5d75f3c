"""With --namespace or its variable, `holdfast` uses the same names as a Lua client, and sees no others."""
import shlex
import socket
import subprocess

import lua_programs
from cluster import HOLDFAST, expect
from job_shell import NO, REFUSED, UNAVAILABLE, USAGE, Shell, same
from job_states import end_job
from shared_node import SharedNode

NAME = "a[b]* c"  # As a pattern, it would match the namespace OTHER.
OTHER = "ab c"
INSIDE = ("--namespace", NAME)


def lua(node, program):
    return lua_programs.run(node, program, HOLDFAST_NAMESPACE=NAME)


def test_keys(node, sh):
    sh("set", "k", "other", "--namespace", OTHER)
    sh("set", "k", 1, *INSIDE)
    sh("incr", "k", *INSIDE)
    same(lua(node, "print(state.get('k')) state.set('l', 'v') state.rate_limit('r', 1, 3600)"), "2\n")
    sh("limit", "r", "--rate", 1, "--per", "1h", *INSIDE, status=NO)
    sh("wait", "l", "v", *INSIDE)
    same(sh.json("get", "l", *INSIDE), [{"key": "l", "value": "v"}])
    same(sorted(sh("keys", *INSIDE).split()), ["k", "l", "r"])
    same(sh("get", "--prefix", "", *INSIDE), "k\t2\nl\tv\nr\n")
    for words in (["l"], ["--match", "[r]"], ["--prefix", "", "--yes"]):
        same(sh("del", *words, *INSIDE), "1\n")
    same(sh("keys"), OTHER + ":k\n")


def test_a_lock_of_lua_excludes_the_shell_with_the_same_variable(node: SharedNode, sh: Shell) -> None:
    holder = lua_programs.start(node, "state.with_lock('deploy', function() print('held') io.read() end)",
                                HOLDFAST_NAMESPACE="shop")
    lua_programs.expect_line(holder, "held")
    sh.env["HOLDFAST_NAMESPACE"] = "shop"
    same(sh("lock", "deploy", "--wait", 0, "--", "echo", "ran", status=121), "")
    for other in ("", "other"):
        same(sh("lock", "deploy", "--namespace", other, "--", "echo", "ran"), "ran\n")
    lua_programs.finish(holder)


def test_a_name_that_may_be_full_is_rejected(node: SharedNode, sh: Shell) -> None:
    sh.env["HOLDFAST_NAMESPACE"] = "shop"
    for line in ("set shop:k v", "get --prefix shop:", "keys shop:*", "del --match shop:*", "lock shop:l -- true",
                 "lock list shop:*", "queue put shop:q x", "queue work q shop:q -- true", "workflow start shop:w",
                 "workflow signal shop:w:1 go", "schedule set s @daily shop:q"):
        sh(*line.split(), status=USAGE, error="--namespace ''")
    sh("set", "shop:k", 1, "--namespace", "")
    sh("set", "shop:k", 2, "--namespace", "shop")
    same(node.call("MGET", "shop:k", "shop:shop:k"), [b"1", b"2"])
    sh("workflow", "cancel", sh("workflow", "start", "shop", 1).strip())


def test_a_child_stays_in_the_namespace_of_its_parent_or_is_rejected(node: SharedNode, sh: Shell) -> None:
    def run(parent: str, script: str, **outcome) -> str:
        return sh(*parent.split(), "--", "sh", "-ec", script, HOLDFAST, **outcome)

    for words in ("set k v", "incr k", "del k", "del --prefix k --yes", "revert k"):
        run("lock l --namespace app", f'"$0" {words} --fenced', status=USAGE, error="--namespace 'app'")
    run("lock l --namespace app", '"$0" set app:full v --fenced; "$0" set plain v --fenced --namespace=')
    sh.env["HOLDFAST_NAMESPACE"] = "app"
    run("lock l", '"$0" set k v --fenced; "$0" lock info "$HOLDFAST_LOCK"')
    run("lock l --namespace other", '"$0" set elsewhere v --fenced', status=USAGE, error="--namespace 'other'")
    same(sorted(node.call("KEYS", "*")), [b"app:full", b"app:k", b"plain"])
    sh("queue", "put", "q", "x")
    run("queue work q --stop-after 1", '"$0" queue put "$HOLDFAST_JOB_QUEUE" y --id next')
    same(sh.json("queue", "show", "q", "next")[0]["payload"], "y")
    sh("queue", "put", "q", "x", "--namespace", "other")
    run("queue work q --stop-after 1 --namespace other", '"$0" queue put "$HOLDFAST_JOB_QUEUE" z --id next')
    same(sh.json("queue", "show", "q", "next", "--namespace", "other")[0]["payload"], "z")


def test_a_pattern_is_no_prefix(node: SharedNode, sh: Shell) -> None:
    for line in ("get --prefix", "del --yes --prefix", "export - --prefix", "watch", "versions keep",
                 "lock break --yes --prefix"):
        sh(*line.split(), "cache:*", status=USAGE, error="omit the '*'")


def test_call_rejects_names_outside_the_namespace(node: SharedNode, sh: Shell) -> None:
    sh.env["HOLDFAST_NAMESPACE"] = "app"
    for line in ("INCR n", "MSET app:a 1 b 2", "SET k app:v", "EVAL return 1 k", "GUARD l 1 SET app:k v",
                 "GUARD app:l 1 SET k v", "LOCK INFO l", "QUEUE PUT q x", "XREAD STREAMS s 0"):
        sh("call", *line.split(), status=USAGE, error="does not add the namespace")
    for line in ("INCR app:n", "--namespace= INCR n", "QUEUE PUT app:q x", "QUEUE LIST COUNT 1", "INFO holdfast"):
        sh("call", *line.split())
    node.call("ACL", "SETUSER", "plain", "on", ">hush", "~*", "+incr")
    sh.env.update(HOLDFAST_USER="plain", HOLDFAST_PASSWORD="hush")
    same(sh("call", "INCR", "app:n"), "2\n")
    sh("call", "INCR", "n", status=REFUSED, error="--namespace ''")


def test_commands_of_operators_cover_all_namespaces(node: SharedNode, sh: Shell) -> None:
    node.call("MSET", "app:k", 1, "other:k", 2)
    sh("queue", "put", "other:q", "x")
    sh("queue", "pause", "other:q")
    sh.env["HOLDFAST_NAMESPACE"] = "app"
    expect('"other:k"' in sh("export", "-"), "the export lacks a namespace")
    advice = sh("status").split("'holdfast queue ")[1].split("'")[0]
    same(sh("queue", *advice.split()), "OK\n")


def test_the_other_variables_of_the_libraries(node: SharedNode, sh: Shell) -> None:
    sh.env.update(HOLDFAST_NAME="web 1", HOLDFAST_SESSION_TTL=" 2m\r")
    sessions = sh("lock", "l", "--", HOLDFAST, "session", "list")
    expect("web 1" in sessions and "120000" in sessions, "the sessions are %s", sessions)
    with socket.create_server(("127.0.0.1", 0)) as silent:
        variables = dict(sh.env, HOLDFAST_NODES=f"127.0.0.1:{silent.getsockname()[1]}", HOLDFAST_TIMEOUT="50ms")
        done = subprocess.run([HOLDFAST, "get", "k"], env=variables, capture_output=True, text=True, check=False)
    expect(done.returncode == UNAVAILABLE and "within 50 ms" in done.stderr, "%s", done)
    sh.env["HOLDFAST_TIMEOUT"] = "soon"
    sh("get", "k", status=USAGE, error="HOLDFAST_TIMEOUT")
    sh("help")


def test_commands_without_names_reject_the_option(node, sh):
    for words in (["status"], ["session", "list"], ["export", "-"], ["schedule", "now"]):
        sh(*words, *INSIDE, status=USAGE, error="does not accept --namespace")
    sh("get", "k", "--namespace", "n" * 32769, status=USAGE, error="at most 32768 bytes")


def test_queues_and_schedules(node, sh):
    for name in (NAME, OTHER):
        for words in ("queue put a x", "queue put b x", "queue pause a", "queue pause b",
                      "schedule set s @yearly a"):
            sh(*words.split(), "--namespace", name)
    same(lua(node, "print(state.schedule('s').get().queue, state.due('d', 86400 * 365))"), "a\ttrue\n")
    sh("schedule", "due", "d", "365d", *INSIDE, status=NO)
    same([(row["name"], row["queue"]) for row in sh.json("schedule", "list", *INSIDE)], [("s", "a")])
    same([line.split()[0] for line in sh("queue", "list", "", *INSIDE).splitlines()], ["QUEUE", "a", "b"])
    same(sh.json("queue", "resume", "--all", "--except", "a", "b", *INSIDE), [{"resumed": 0}])
    same(sh.json("queue", "resume", "--all", *INSIDE), [{"resumed": 2}])
    same(sh("queue", "work", "a", "b", "--until-empty", *INSIDE, "--", "printenv", "HOLDFAST_JOB_QUEUE"),
         "%s:a\n%s:b\n" % (NAME, NAME))
    sh("queue", "put", "", "x", *INSIDE, status=REFUSED)


def test_workflows(node, sh):
    step = NAME + ":go"  # Only the names of runs and queues lose the namespace.
    for name in (NAME, OTHER):
        same(sh("workflow", "start", "w", "1", "--namespace", name), "w:1\n")
        end_job(node, name + ":w", "FAIL", "out of memory", "DEAD")
    for words in ([], ["w:"], ["--recent"]):
        runs = sh.json("workflow", "list", *words, *INSIDE)
        same([(run["name"], run["queue"]) for run in runs], [("w:1", "w")])
    same(sh("workflow", "retry", "--state", "stopped", *INSIDE), "1\n")
    token = node.call("WORKFLOW", "START", NAME + ":-run", node.call("SESSION", "OPEN", "TTL", 600000))[5]
    node.call("WORKFLOW", "AWAIT", NAME + ":-run", token, 1, step)
    same(sh.json("workflow", "show", *INSIDE, "--", "-run")[0]["steps"][0]["name"], step)
    hint = shlex.split(sh("workflow", "show", *INSIDE, "--", "-run").splitlines()[-1])
    expect(NAME in hint, "the hint is %s", hint)
    same(sh(*hint[1:]), "delivered\n")
