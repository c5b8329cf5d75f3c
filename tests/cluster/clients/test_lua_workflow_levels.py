"""The Lua client's workflows on a cluster below feature level 5."""
import lua_programs
from cli import holdfast
from cluster import Cluster, expect
from levels import wait_level

PROGRAM = """
local function attempt(name, body, options)
  local _, message, code = state.workflow(name, body, options)
  print(name, code, message:find("level 5") ~= nil)
end
local function with_undo(body)
  return function(w)
    w.on_undo("refund", function() print("refunded") end)
    body(w)
  end
end
local function large(w) w.step("large", function() return ("x"):rep(300000) end) end
attempt("typo", with_undo(function(w) w.stpe() end))
attempt("large", with_undo(large))
attempt("large without undo", large)
attempt("lock", with_undo(function(w) w.lock("production") end))
attempt("map", function(w) w.map("install", state.queue("installs"), {}, { undo = print }) end)
attempt("deadline", print, { deadline = 60 })
print(state.workflow("typo", with_undo(function() end)))
"""

EXPECTED = """typo\tsteps_changed\tfalse
large\tsteps_changed\tfalse
large without undo\tfailed\tfalse
lock\tsteps_changed\ttrue
map\tsteps_changed\ttrue
deadline\tprotocol\ttrue
true
"""


def test_below_level_5_a_lua_bug_undoes_nothing_and_new_features_name_the_level() -> None:
    with Cluster(1, feature_level_max=4) as c:
        wait_level(c, 4)
        output = lua_programs.run(c, PROGRAM)
        expect(output == EXPECTED, "the program printed %s", output)


def test_show_advises_an_upgrade_to_a_run_that_needs_level_5() -> None:
    with Cluster(1, feature_level_max=4) as c:
        wait_level(c, 4)
        lua_programs.run(c, 'state.workflow("ship", function(w) w.step("build", print) w.sender("ok") end)')
        shown = holdfast(c, "workflow", "show", "ship", says="Finish upgrading")
        expect("--from-step" not in shown, "%s", shown)
        holdfast(c, "workflow", "list", says="an upgrade")
