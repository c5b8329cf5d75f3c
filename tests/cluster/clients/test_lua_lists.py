"""Lua lists under contention and without permissions, and Lua watches through outages."""
import json
import os
import signal

import lua_programs as lua
from cluster import IMPATIENT, Cluster, expect, wait_for
from logins import LockedCluster, set_user
from matrix import FULL

WORKERS, ITEMS, ROUNDS = (16, 10000, 20) if FULL else (8, 1000, 20)

PUSHES_AND_POPS = """
local client = state.connect({ timeout = 60 })
for i = 1, ROUNDS do
  client.list_push("l", FIRST + i)
  print((assert(client.list_pop("l", "head"))))
end
"""


def test_workers_lose_and_double_no_item_when_the_leader_dies():
    with Cluster(**IMPATIENT) as c:
        leader = c.wait_leader()
        leader.call("VSET", "l", json.dumps(list(range(ITEMS)), separators=(",", ":")), "TYPE", "json")
        program = PUSHES_AND_POPS.replace("ROUNDS", str(ROUNDS))
        workers = [lua.start(c, program.replace("FIRST", str(ITEMS - 1 + i * ROUNDS))) for i in range(WORKERS)]
        output = workers[-1].stdout.readline()
        leader.kill()
        output += "".join(lua.finish(w) for w in workers)
        popped, left = sorted(map(int, output.split())), json.loads(c.wait_leader().call("GET", "l"))
        expect(popped == list(range(WORKERS * ROUNDS)), "the workers did not pop the first items once each")
        expect(sorted(popped + left) == list(range(ITEMS + WORKERS * ROUNDS)), "items were lost or doubled")


USES_A_LIST = """
state.delete("l")
print(state.list_push("l", "a"), state.list_push("l", false), state.list_push("l", { 2.0 }), state.list_length("l"))
print(state.list_pop("l", "head"), state.list_pop("l")[1], state.list_pop("l"), state.list_pop("l"))
"""
LIST_OUTPUT = "1\t2\t3\t3\na\t2.0\tfalse\tnil\n"


def test_lists_fall_back_without_permission():
    with LockedCluster(1) as c:
        for rules in ("-@list", "-vpush -vpop", "-vlen", "-vget -vset"):
            set_user(c, "worker", "reset on >secret ~* +@all " + rules)
            output = lua.run(c, USES_A_LIST, HOLDFAST_USER="worker", HOLDFAST_PASSWORD="secret")
            expect(output == LIST_OUTPUT, "with %s: %r", rules, output)


WATCHES = """
local client = state.connect({ timeout = 0.5, raise = false })
local start
repeat start = client.watch("k", print, { timeout = 0 }) until start
print("watching")
print(select("#", client.watch("k", function(change)
  print(change.value or change.omitted)
  return change.value ~= "end"
end, { from = start, values = true })))
"""


def test_a_watch_survives_a_killed_leader_and_a_lost_quorum():
    with Cluster(**IMPATIENT) as c:
        def put(value):
            wait_for(lambda: c.wait_leader().call("SET", "k:" + value, value, "NX") or True, 20, "a write")
            lua.expect_line(watcher, value)

        watcher = lua.start(c, WATCHES)
        lua.expect_line(watcher, "watching")
        put("first")
        c.wait_leader().kill()
        put("after the failover")
        c.wait_same_state()
        c.wait_leader().kill()
        wait_for(lambda: "unavailable" in lua.run(c, "print(pcall(state.connect({ timeout = 1 }).get, 'k'))"), 20, "the outage")
        for node in c.nodes:
            if node.process is None:
                node.start()
        put("end")
        expect(lua.finish(watcher) == "1\n", "the watch failed")


def test_a_watch_resumes_on_the_node_that_has_the_history():
    """Only a follower has the old changes."""
    with Cluster(**IMPATIENT) as c:
        start = c.wait_leader().call("VSET", "k", "old")
        c.wait_same_state()
        keeper = c.followers()[0]
        for node in c.nodes:
            if node is not keeper:
                node.kill(signal.SIGTERM)
                os.remove(os.path.join(node.dir, "history"))
                node.start()
                c.wait_ready()
        watch = """local ok, err = pcall(state.watch, "k", function(change) print(change.event) return false end, { from = %d })
                   print(ok or err.code)""" % (start - 1)
        if c.wait_leader() is keeper:
            keeper.call("MEMBER", "TRANSFER", c.followers()[0].id)
            c.wait_leader(not_node=keeper)
        output = lua.run(c, watch)
        expect(output == "set\ntrue\n", "with the history on a follower: %r", output)
        keeper.kill()
        output = lua.run(c, watch)
        expect(output == "refused\n", "with the history on no running node: %r", output)
