"""Nodes for x86-64 and for arm64 give the same replies, and keep the same state in one cluster.

HOLDFAST_BUILD is the build for x86-64, and HOLDFAST_ARM64 the directory of build.sh. Run the tests with
tests/cluster/run.py -d tests/arm64."""
import os
import subprocess

from cli import holdfast
from cluster import PATIENCE, Cluster, Node, expect
from edge_cases import edge_cases
from emulated import ARM64, EMULATED
from job_stock import stock_jobs
from levels import wait_level
from lua_programs import environment
from members import lead
from releases import program_prefix
from short_log import SMALL, cut_log
from stock import holdings, stock

# The values of Node.prefix.
X86: list[str] = []
ARM = program_prefix(os.path.join(EMULATED, "holdfastd"))
WAIT_S = 120
BATCH = 50


def cluster_of(*prefixes: list[str], **settings: object) -> Cluster:
    c = Cluster(len(prefixes), request_timeout_ms=60000, **settings)
    for node, prefix in zip(c.nodes, prefixes):
        node.prefix = prefix
    return c


def replies_of(node: Node, commands: list[tuple]) -> list:
    """An error is returned as its text."""
    replies = []
    with node.wire(WAIT_S) as w:
        for first in range(0, len(commands), BATCH):
            replies += w.pipeline(commands[first:first + BATCH])
    return [str(r) if isinstance(r, Exception) else r for r in replies]


def expect_same(commands: list[tuple], expected: list, found: list) -> None:
    differences = []
    for command, x, y in zip(commands, expected, found, strict=True):
        if x != y:
            if isinstance(x, list) and isinstance(y, list):
                x, y = next((pair for pair in zip(x, y) if pair[0] != pair[1]), (x, y))
            differences.append("%.100r: %.150r, not %.150r" % (command[3:] if command[0] == "EVAL" and command[2] else command, y, x))
    expect(not differences, "%d replies differ:\n%s", len(differences), "\n".join(differences[:30]))


def replies_alone(prefix: list[str], commands: list[tuple]) -> list:
    with cluster_of(prefix) as c:
        replies = replies_of(wait_level(c), commands)
    failed = [(words[3], r) for words, r in zip(commands, replies) if words[0] == "EVAL" and words[2] == 1 and isinstance(r, str) and r != "OK"]
    expect(not failed, "these scripts have not finished: %s", failed)
    return replies


def arm_program(c: Cluster, name: str, *words: str) -> str:
    done = subprocess.run([os.path.join(EMULATED, name), *words], env=environment(c, ARM64), cwd=c.dir, text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=WAIT_S * PATIENCE)
    expect(done.returncode == 0, "%s %s exited with %d: %s", name, words, done.returncode, done.stdout)
    return done.stdout


def test_replies_are_the_same() -> str:
    commands = edge_cases()
    expect_same(commands, replies_alone(X86, commands), replies_alone(ARM, commands))
    return "%d commands" % len(commands)


def test_each_processor_leads_a_mixed_cluster() -> None:
    commands, replies = edge_cases(), []
    with cluster_of(X86, ARM, X86) as c:
        wait_level(c)
        for node in c.nodes[:2]:
            lead(c, node)
            node.call("FLUSHALL")
            replies.append(replies_of(node, commands))
            c.wait_same_state(WAIT_S)
            holdfast(c, "check")
        expect_same(commands, *replies)
        arm_program(c, "holdfast", "--timeout", "60", "check")
        expect(c.nodes[1].info("server")["os"].endswith("aarch64"), "the second node does not run on arm64")


def test_snapshots_cross_in_both_directions() -> None:
    for sender, receiver in ((X86, ARM), (ARM, X86)):
        with cluster_of(sender, sender, receiver, **SMALL) as c:
            wait_level(c)
            away = c.nodes[2]
            away.kill()
            leader = c.wait_leader()
            with leader.wire(WAIT_S) as w:
                stock(w)
            stock_jobs(leader)
            cut_log(leader)
            away.start()
            c.wait_ready(WAIT_S)
            c.wait_same_state(WAIT_S)
            expect(int(away.info()["snapshots_installed"]) >= 1, "the node has caught up without a snapshot")
            holdfast(c, "check")


def test_backups_cross_in_both_directions() -> None:
    with cluster_of(X86) as first, cluster_of(ARM) as second, cluster_of(X86) as third:
        for c in (first, second, third):
            wait_level(c)
        with first.nodes[0].wire(WAIT_S) as w:
            stock(w)
        holdfast(first, "backup", "x86.db")
        arm_program(second, "holdfast", "--timeout", "60", "restore", os.path.join(first.dir, "x86.db"))
        arm_program(second, "holdfast", "--timeout", "60", "backup", "arm.db")
        holdfast(third, "restore", os.path.join(second.dir, "arm.db"))
        expected = holdings(first.nodes[0])
        expect(expected and expected == holdings(second.nodes[0]) == holdings(third.nodes[0]), "the restored keys differ")


def test_the_lua_module_runs() -> None:
    program = """local state = require 'state'
        assert(state.set('k', {text = 'caf\\xc3\\xa9\\127', number = 0.1}))
        local v = assert(state.get('k'))
        print(#v.text, v.number, assert(state.increment('n', -3)))"""
    with cluster_of(X86) as c:
        printed = arm_program(c, "lua5.4", "-e", program)
    expect(printed == "6\t0.1\t-3\n", "the program printed %r", printed)
