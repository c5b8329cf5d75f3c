"""Today's Lua client finishes the runs in the recorded data of every release. job_stock.py and level_N_stock.py have
written those runs with commands, and the programs here have the same steps."""
from functools import partial

import lua_programs
from cluster import expect, wait_for
from level_4_stock import DAY_MS
from levels import wait_level
from recordings import releases_from, unpack
from released import alone
from releases import LEVELS
from replies import fields
from stock import BINARY

HOUR_MS = 3600 * 1000

PRELUDE = """
state.configure({ session_ttl = 86400 })
local function note(run, name) state.command("RPUSH", "executed", run .. "/" .. name) end
local function step(w, name, options)
  return w.step(name, function(each)
    note(w.name, name)
    return each.checkpoint()
  end, options)
end
"""

POSITIONAL = PRELUDE + """
print(state.workflow("sleeping", function(w) w.sleep("nap", 12600) return "awake" end))
print(state.workflow("waiting", function(w) return tostring(w.wait("go")) end))
print(state.workflow("backoff", function(w) step(w, "build", { attempts = 2 }) return "built" end))
print(state.workflow("held", function(w) return step(w, "build")[1] + step(w, "copy") end))
print(state.workflow("careful", function(w) return step(w, "migrate", { if_interrupted = "stop" }) end))
print(state.workflow("%s", function(w) return w.wait("go") end))
""" % "".join("\\%03d" % byte for byte in BINARY)

DEFINED = PRELUDE + """
local host = state.define_workflow("host", function(w, name)
  w.step("install", function() note(name, "install") end)
  return name
end)
local runs = {
  ["release:new"] = function(w, input) step(w, "build") return input.v end,
  ["release:asleep"] = function(w)
    local image = step(w, "build", { key = "web" })
    return w.patched("smoke") and w.wait("go") and image
  end,
  ["release:mapping"] = function(w)
    return table.concat(w.map("install", host, { "a", "b", "c" }, { parallel = 1, group = "g" }), " ")
  end,
  ["release:undoing"] = function(w)
    w.on_undo("rollback", function() note(w.name, "rollback") end)
    error("broken")
  end,
  ["patch:locked"] = function(w) w.lock("fleet") w.wait("go") step(w, "patch") end,
  ["patch:queued"] = function(w) w.lock("fleet") step(w, "patch") end,
  ["patch:buggy"] = function(w)
    w.map("install", state.queue("patches"), {}, { undo = function() return false end })
    step(w, "report")
  end,
  ["pay:kept"] = function(w)
    local quote = step(w, "quote")
    w.lock("ledger")
    w.on_undo("refund", function() note(w.name, "refund") end)
    w.unlock("ledger")
    w.wait("go")
    return quote
  end,
  ["pay:stopped"] = function(w) step(w, "charge") end,
}
local function run(w, input) return runs[w.name](w, input) end
state.work({
  host, state.define_workflow("release", run), state.define_workflow("patch", run), state.define_workflow("pay", run),
})
"""


def expect_outcome(node, name, state=b"done", result=None):
    def get():
        return fields(node.call("WORKFLOW", "GET", name))

    wait_for(lambda: get()["state"] == state, 20, "%s to be %s" % (name, state))
    expect(result in (None, get()["result"]), "%s has the result %r", name, get()["result"])


def expect_executed(node, *steps):
    """These steps have run once each since the last call, and no others have."""
    executed = sorted(step.decode() for step in node.call("LRANGE", "executed", 0, -1))
    expect(executed == sorted(steps), "the steps %s have run", executed)
    node.call("DEL", "executed")


def finish_positional_runs(c, node):
    node.call("WORKFLOW", "SIGNAL", "waiting", "go")
    expect_outcome(node, "careful", b"stopped")
    node.call("WORKFLOW", "SKIP", "careful", "RESULT", "migrated")
    output = lua_programs.run(c, POSITIONAL)
    expect(output.split() == ["awake", "true", "built", "501", "migrated", "2"], "the program printed %r", output)
    expect_executed(node, "backoff/build", "held/copy")


def finish_defined_runs(node):
    node.call("WORKFLOW", "SIGNAL", "release:asleep", "go")
    expect_outcome(node, "release:asleep", result=b"7")
    expect_outcome(node, "release:mapping", result=b"installed b c")
    expect_outcome(node, "release:undoing", b"failed")
    return ["b/install", "c/install", "release:undoing/rollback"]


def finish_runs_with_locks(node):
    node.call("WORKFLOW", "SIGNAL", "patch:locked", "go")
    for name in ("patch:locked", "patch:queued", "patch:buggy"):
        expect_outcome(node, name)
    return ["patch:locked/patch", "patch:queued/patch", "patch:buggy/report"]


def finish_strict_runs(node):
    node.call("WORKFLOW", "SIGNAL", "pay:kept", "go")
    node.call("WORKFLOW", "RETRY", "pay:stopped")
    node.call("WORKFLOW", "CANCEL", "pay:broken")
    expect_outcome(node, "pay:kept", result=b"7")
    expect_outcome(node, "pay:stopped")
    expect_outcome(node, "pay:broken", b"canceled")
    return ["pay:stopped/charge"]


FINISHERS = {4: finish_defined_runs, 5: finish_runs_with_locks, 6: finish_strict_runs}  # By the level that added them.


def finish_runs(version):
    c = alone(manual_clock="yes")
    unpack(version, "stopped", c.nodes[0].dir)
    with c:
        node = wait_level(c)
        node.call("CLOCK", "ADVANCE", 4 * HOUR_MS)
        finish_positional_runs(c, node)
        if LEVELS[version] >= 4:
            with lua_programs.start(c, DEFINED) as worker:
                try:
                    steps = [step for level, finish in FINISHERS.items() if level <= LEVELS[version]
                             for step in finish(node)]
                    node.call("CLOCK", "ADVANCE", DAY_MS - 3 * HOUR_MS)
                    expect_outcome(node, "release:new", result=b"1")
                    expect_executed(node, *steps, "release:new/build")
                finally:
                    worker.kill()
        runs = list(map(fields, node.call("WORKFLOW", "LIST")[1]))
        unfinished = [run["name"] for run in runs if run["state"] not in (b"done", b"failed", b"canceled")]
        expect(not unfinished, "the runs %s have not finished", unfinished)


for release in releases_from(3):
    globals()["test_the_runs_of_%s_finish" % release.replace(".", "_")] = partial(finish_runs, release)
