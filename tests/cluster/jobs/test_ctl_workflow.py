"""`holdfast workflow`. The tests play the worker with the server's commands."""
import os
import subprocess

from cluster import HOLDFAST, expect
from job_shell import ESCAPED, HOSTILE, NO, REFUSED, TIMED_OUT, USAGE, job_cluster, losing_reply, pairs, same


class Worker:
    def __init__(self, node, name):
        self.node, self.name, self.session = node, name, node.call("SESSION", "OPEN", "TTL", 600000)
        self.token = pairs(node.call("WORKFLOW", "START", name, self.session))[b"token"]

    def __call__(self, subcommand, *words):
        return self.node.call("WORKFLOW", subcommand, self.name, self.token, *words)

    def die(self):
        self.node.call("SESSION", "CLOSE", self.session)


def follow_advice(sh, name, verb):
    """Pastes the command that `workflow show` suggests into bash. Returns its output."""
    line, = [line for line in sh("workflow", "show", "--", name).splitlines() if "holdfast workflow " + verb in line]
    env = dict(sh.env, PATH=os.path.dirname(os.path.abspath(HOLDFAST)))
    return subprocess.run(["/bin/bash", "-c", line.replace("holdfast", "holdfast -t 60", 1)], env=env, check=True,
                          capture_output=True, text=True).stdout


def test_a_stopped_run_says_what_it_needs() -> None:
    with job_cluster() as (c, sh):
        w = Worker(c.nodes[0], "deploy")
        w("STEP", 1, "build")
        w("COMPLETE", 1, "RESULT", "image-7")
        w("STEP", 2, "migrate", "IFINTERRUPTED", "STOP")
        w("CHECKPOINT", 2, "row 500")
        sh("workflow", "skip", "deploy", status=REFUSED)
        sh("workflow", "wait", "deploy", "--timeout", "20ms", status=TIMED_OUT)
        w.die()
        sh("workflow", "wait", "deploy", status=NO, error="stopped")
        _, timeline, advice = sh("workflow", "show", "deploy").split("\n\n")
        _, build, migrate = timeline.splitlines()
        expect(build.split()[:5] == ["1", "build", "step", "done", "1"] and build.endswith("result: image-7"), build)
        expect("interrupted" in migrate and migrate.endswith("checkpoint: row 500"), migrate)
        expect("'migrate' was interrupted" in advice and "workflow cancel deploy" in advice, advice)
        expect("migrate (interrupted)" in sh("workflow", "list", "--state", "stopped"), "the run is not listed")
        same(sh.json("workflow", "list", "--state", "done"), [])

        follow_advice(sh, "deploy", "retry")
        w = Worker(c.nodes[0], "deploy")
        same(pairs(w("STEP", 2, "migrate", "IFINTERRUPTED", "STOP"))[b"attempt"], 2)
        w.die()
        sh("workflow", "skip", "deploy", "-", "--type", "int", stdin=b"42", error="when a program starts it again")
        w = Worker(c.nodes[0], "deploy")
        step = pairs(w("STEP", 2, "migrate"))
        same((step[b"state"], step[b"result"], step[b"result-type"]), (b"skipped", b"42", b"int"))
        w("FINISH", 2, "RESULT", "deployed")
        same(sh("workflow", "wait", "deploy"), "deployed\n")
        for verb in ("retry", "skip", "cancel"):
            sh("workflow", verb, "deploy", status=NO, error="'deploy' has")


def test_signals() -> None:
    with job_cluster() as (c, sh):
        with losing_reply(c.nodes[0], b"SIGNAL") as lossy:
            same(lossy("workflow", "signal", "w", "sized", '{"n": 3}', "--json", error="has not started"), "stored\n")
        same(sh.json("workflow", "show", "w")[0]["signals"], ["sized"])
        expect("consumed: sized" in sh("workflow", "show", "w"), "the stored signal is not shown")
        w = Worker(c.nodes[0], "w")
        step = pairs(w("AWAIT", 1, "sized"))
        same((step[b"result"], step[b"result-type"]), (b'{"n": 3}', b"json"))
        same(w("AWAIT", 2, "go ahead", "TIMEOUT", 7200000), None)
        expect("times out in " in sh("workflow", "show", "w"), "the deadline is not shown")
        same(follow_advice(sh, "w", "signal"), "delivered\n")
        sh("workflow", "signal", "w", "s", "--json", status=USAGE, error="need a PAYLOAD")
        sh("workflow", "signal", "w", "s", "-", stdin=b"x" * 262145, status=REFUSED, error="limit: 262144")

        sh("workflow", "delete", "w", status=REFUSED, error="--force")
        sh("workflow", "cancel", "w")
        sh("workflow", "signal", "w", "late", status=REFUSED)
        sh("workflow", "delete", "w")
        for verb in ("show", "wait", "retry", "skip", "cancel", "delete"):
            sh("workflow", verb, "w", status=NO, error="'w'")


def test_a_long_timeline_is_complete() -> None:
    with job_cluster() as (c, sh):
        w = Worker(c.nodes[0], "long")
        for position in range(1, 21):  # More than one reply can hold.
            w("STEP", position, "s%d" % position)
            w("COMPLETE", position, "RESULT", "x" * 262144)
        same([step["position"] for step in sh.json("workflow", "show", "long")[0]["steps"]], list(range(1, 21)))
        same(sh("workflow", "show", "long").count("result: x"), 20)
        sh("workflow", "retry", "long", "--from-step", 3)
        sh("workflow", "signal", "newer", "s")
        same([(run["name"], run["step_count"]) for run in sh.json("workflow", "list", "--recent")],
             [("newer", 0), ("long", 2)])
        same(len(sh.json("workflow", "list", "lo")), 1)


def test_users_text_is_escaped_and_quoted() -> None:
    with job_cluster() as (c, sh):
        name = b"-it's \\ $(false) " + HOSTILE
        w = Worker(c.nodes[0], name)
        w("STEP", 1, HOSTILE)
        w("ABORT", HOSTILE)
        same(sh("workflow", "list").count(ESCAPED), 3)
        same(sh("workflow", "show", "--", name).count(ESCAPED), 5)
        follow_advice(sh, name, "retry")
        same(sh.json("workflow", "list")[0]["state"], "idle")
