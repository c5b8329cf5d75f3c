"""With --namespace, `holdfast` uses the same names as a Lua client, and sees no others."""
import shlex

import lua_programs
from cluster import expect
from job_shell import NO, REFUSED, USAGE, same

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


def test_the_variable_is_ignored_with_a_warning(node, sh):
    def warnings(*words):
        process = sh.start(*words)
        errors = process.communicate()[1]
        same(process.returncode, 0)
        return errors.count(b"warning: HOLDFAST_NAMESPACE")

    sh.env["HOLDFAST_NAMESPACE"] = "app"
    same(warnings("set", "k", "v"), 1)
    same(warnings("queue", "work", "q", "--parallel", 2, "--until-empty", "--", "true"), 1)
    for words in (["get", "k", "--namespace", ""], ["keys", *INSIDE], ["ping"], ["schedule", "now"]):
        same(warnings(*words), 0)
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
        sh("workflow", "cancel", "w:1", "--namespace", name)
    for words in ([], ["w:"], ["--recent"]):
        runs = sh.json("workflow", "list", *words, *INSIDE)
        same([(run["name"], run["queue"]) for run in runs], [("w:1", "w")])
    same(sh("workflow", "retry", "--state", "canceled", *INSIDE), "1\n")
    token = node.call("WORKFLOW", "START", NAME + ":-run", node.call("SESSION", "OPEN", "TTL", 600000))[5]
    node.call("WORKFLOW", "AWAIT", NAME + ":-run", token, 1, step)
    same(sh.json("workflow", "show", *INSIDE, "--", "-run")[0]["steps"][0]["name"], step)
    hint = shlex.split(sh("workflow", "show", *INSIDE, "--", "-run").splitlines()[-1])
    expect(NAME in hint, "the hint is %s", hint)
    same(sh(*hint[1:]), "delivered\n")
