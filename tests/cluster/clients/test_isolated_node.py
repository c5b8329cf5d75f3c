"""The clients of a node that is cut off from its peers move to the majority."""
import contextlib
import os
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path

import lua_programs
from cli import tool
from cluster import CLIENTS, HOLDFAST, IMPATIENT, Cluster, Node, die_with_parent, expect, wait_for
from faults.network import PEER_PORT, SplitCluster, play_with_packets, run
from faults.switch import SwitchedCluster
from matrix import sample
from members import lead
from npm_packages import NODE_MODULES, need_npm_package

LUA_WATCH = """io.stdout:setvbuf('no')
assert(require('state').watch('phase:', function(change) print(change.key) return true end))"""
PROGRAMS = {
    "redis-py Sentinel": [sys.executable, CLIENTS + "/client_isolated.py", "sentinel"],
    "ioredis Cluster": ["node", CLIENTS + "/client_isolated.js", "cluster"],
    "redis-py Cluster": [sys.executable, CLIENTS + "/client_isolated.py", "cluster"],
    "ioredis Sentinel": ["node", CLIENTS + "/client_isolated.js", "sentinel"],
}
WATCHERS = {"Lua": ["lua5.4", "-e", LUA_WATCH], "CLI": [HOLDFAST, "watch", "phase:"]}


def start_programs(stack: contextlib.ExitStack, c: Cluster, nodes: list[Node], names: list[str]) -> None:
    addresses = [n.address() for n in nodes]
    env = dict(lua_programs.environment(c), HOLDFAST_NODES=",".join(addresses), NODE_PATH=NODE_MODULES)
    for name in names:
        line = WATCHERS.get(name) or PROGRAMS[name] + addresses
        with open(os.path.join(c.dir, name), "wb") as output:
            process = stack.enter_context(subprocess.Popen(line, env=env, stdout=output, preexec_fn=die_with_parent))
        stack.callback(process.kill)


def wait_served(c: Cluster, writer: Node, phase: str, names: list[str]) -> str:
    """Waits until every program has seen the phase, and describes how long each took."""
    began = time.monotonic()
    seconds: dict[str, float] = {}

    def has_seen(name: str) -> bool:
        writer.call("MSET", "phase", phase, "phase:" + phase, "x")
        for each in names:
            if phase in Path(c.dir, each).read_text():
                seconds.setdefault(each, time.monotonic() - began)
        return name in seconds

    for name in names:
        wait_for(lambda: has_seen(name), 10, "%s is served %s the fault" % (name, phase))
    return ", ".join("%s %.1f s" % item for item in seconds.items())


def check_libraries(c: Cluster, cut: Callable[[Node], object], as_follower: bool,
                    names: list[str] | None = None) -> str:
    names = names or [*PROGRAMS, *WATCHERS]
    need_npm_package("ioredis")
    victim, others = c.wait_leader(), c.followers()
    victim.call("SET", "phase", "before")
    with contextlib.ExitStack() as stack:
        start_programs(stack, c, [victim, *others], names)
        wait_served(c, victim, "before", names)
        if as_follower:
            subprocess.run([HOLDFAST, "leader", "transfer", "--nodes", c.addresses()], check=True, capture_output=True)
            c.wait_leader(not_node=victim)
        cut(victim)
        return wait_served(c, others[0], "after", names)


def test_libraries_leave_an_isolated_leader() -> str:
    with SwitchedCluster(cluster_facade="yes", **IMPATIENT) as c:
        return check_libraries(c, lambda node: c.switch.cut(node.id), False, [*sample(PROGRAMS, 2), *WATCHERS])


def test_libraries_leave_a_follower_that_cannot_send_slow() -> str:
    with SwitchedCluster(cluster_facade="yes", **IMPATIENT) as c:
        return check_libraries(c, lambda n: [c.switch.link(n.id, o.id, hole=True) for o in c.nodes if o is not n], True)


def test_libraries_leave_a_follower_that_receives_no_large_packets_slow() -> str:
    def cut(node: Node) -> None:
        play_with_packets([("tcp dport %d meta length > 1400" % PEER_PORT, 999)], prefix=node.prefix)
        c.wait_leader().call("SET", "large", "x" * 10000)

    with SplitCluster(cluster_facade="yes", **IMPATIENT) as c:
        return check_libraries(c, cut, True)


def test_sentinel_clients_leave_a_machine_that_has_gone_silent_slow() -> str:
    def cut(node: Node) -> None:
        c.cut(node)
        run("ip", "link", "set", "c%d" % node.id, "nomaster")

    with SplitCluster(**IMPATIENT) as c:
        return check_libraries(c, cut, False, [name for name in PROGRAMS if "Sentinel" in name])


def test_an_isolated_node_can_be_removed_although_it_is_listed_first() -> None:
    with SwitchedCluster() as c:
        node = c.nodes[0]
        lead(c, c.nodes[1])
        c.switch.cut(node.id)
        wait_for(lambda: node.info()["leader_id"] == "0", 20, "the node to lose its leader")
        for command in (("leader", "transfer", "n3"), ("member", "remove", "n1")):
            status, _, said = tool(c, *command)
            expect(status == 0, "%s: %s", command, said)


def count_history_calls(node: Node) -> int:
    return int(node.info("commandstats")["cmdstat_history"].split(",")[0].removeprefix("calls="))


def test_an_idle_watch_survives_a_crash_of_the_majority() -> None:
    """The crashed nodes come back without the revision at which the watch began to wait."""
    with Cluster(flush_interval_ms=20, **IMPATIENT) as c:
        node, others = c.wait_leader(), c.followers()
        program = "assert(state.watch('w', function() return false end, { timeout = 600 }))"
        watcher = lua_programs.start(c, program, HOLDFAST_NODES=",".join(n.address() for n in (node, *others)))
        wait_for(lambda: node.info("clients")["blocked_clients"] == "1", 10, "the watch waits")
        node.call("SET", "a", 1)
        c.wait_same_state()
        wait_for(lambda: all(n.info()["dirty_bytes"] == "0" for n in others), 20, "the write is in the state files")
        for other in others:
            other.kill()
        wait_for(lambda: "is isolated" in node.log_text(), 20, "the node is isolated")
        expect(node.call("HISTORY", "w", "FROM", 1, "BLOCK", 0) == [[], 2], "a watch cannot advance")
        before = count_history_calls(node)
        wait_for(lambda: count_history_calls(node) > before + 1, 20, "the watch retries")
        node.kill()
        for other in others:
            other.start()
        c.wait_ready().call("SET", "w", 1)
        lua_programs.finish(watcher)
