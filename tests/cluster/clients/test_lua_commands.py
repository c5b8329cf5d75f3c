"""state.command, state.scan, state.cached and circuit.call with lost replies, failovers, Ctrl-C and restricted users."""
import signal

import lua_programs as lua
from cluster import IMPATIENT, Cluster, expect
from job_shell import losing_reply, same
from logins import LockedCluster, set_user


def test_a_lost_reply_never_runs_a_command_twice(node):
    node.call("RPUSH", "numbers", 1, 2, 3)
    for marker, arguments, wanted in (
            (b"counter", '"INCR", "counter"', "1"),
            (b"scripted", '"EVAL", "return redis.call(\'INCR\', KEYS[1])", 1, "scripted"', "1"),
            (b"counter", '"STRLEN", "counter"', "1"),
            (b"STORE", '"SORT", "numbers", "LIMIT", 1, 9, "STORE", "numbers"', "2"),
            (b"max_args", '"CONFIG", "SET", "max_args", 5000', "unknown")):
        program = "local reply, _, code = state.command(%s) print(code or reply)" % arguments
        with losing_reply(node, marker) as relay:
            same(lua.run(node, program, HOLDFAST_NODES=relay.nodes, HOLDFAST_TIMEOUT="60", HOLDFAST_RAISE="0"), wanted + "\n")


SCANS = """
local map = {}
for i = 1, 1000 do map["k" .. i] = i end
state.configure({ timeout = 60 })
assert(state.set_many(map))
local next_pair = state.scan("k")
map[next_pair()] = nil
print("scanning")
io.read()
state.configure({ timeout = 0.2 })
print(select(2, pcall(function()
  for key in next_pair do map[key] = nil end
end)).code)
io.read()
state.configure({ timeout = 60 })
for key, value in next_pair do
  assert(map[key] == value, key)
  map[key] = nil
end
print(next(map))
"""


def test_a_scan_reports_an_outage_and_continues_on_another_node():
    with Cluster(**IMPATIENT) as c:
        worker = lua.start(c, SCANS)
        lua.expect_line(worker, "scanning")
        followers = c.followers()
        for node in c.nodes:
            node.kill()
        print(file=worker.stdin, flush=True)
        lua.expect_line(worker, "unavailable")
        for node in followers:
            node.start()
        expect(lua.finish(worker) == "nil\n", "the scan missed a key")


RESTRICTED = """
state.configure({ timeout = 60, raise = false })
print(state.command("HSET", "h", "f", "v"), state.command("HGET", "h", "f"), state.command("BLPOP", "list", 0.01))
print((select(2, state.command("LOLWUT")):match("grant [^)]*")), (select(3, state.command("GET", "secret"))))
print(select(3, state.set_many({ n = 7, secret = 1, h = 2, list = 3 })), state.exists("n"), state.exists("list"))
print(state.cached("k", 600, function() return nil, "down" end, { stale = 60 }))
for _ = 1, 2 do
  print(state.cached("k", 600, function() return 1, state.increment("n") end, { stale = 60 }))
end
"""


def test_a_user_without_command_info_or_the_key_of_failures():
    with LockedCluster(1) as c:
        set_user(c, "worker", "reset on >secret ~h ~list ~n ~k ~k:holdfast.results +@all -command")
        output = lua.run(c, RESTRICTED, HOLDFAST_USER="worker", HOLDFAST_PASSWORD="secret")
        expect(output == "1\tv\tnil\ngrant +command|info\tdenied\ndenied\tfalse\tfalse\nnil\tdown\trefused\n1\t1\n1\t1\n", "printed %r", output)


PROBES = """
state.configure({ timeout = 60 })
assert(state.circuit("c", { failures = 1, cooldown = 0.001, window = 600 }).failure())
local circuit = state.circuit("c", { cooldown = 600 })
assert(state.command("CLOCK", "ADVANCE", 1))
print((pcall(circuit.call, function() print("probing") while true do end end)), circuit.state())
"""


def test_ctrl_c_ends_a_probe(node):
    worker = lua.start(node, PROBES)
    lua.expect_line(worker, "probing")
    worker.send_signal(signal.SIGINT)
    lua.expect_line(worker, "false\topen\tcooldown")
    lua.finish(worker)
