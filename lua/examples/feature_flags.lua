-- Reads, changes and follows feature flags.
--
-- Usage: lua feature_flags.lua [show | enable | follow]
--   show     prints the current settings (default)
--   enable   turns on the new layout for all workers
--   follow   prints the settings after each change, until the new layout is on or a minute passes

local state = require("holdfast").connect({ timeout = 30 })

local commands = {}

function commands.show()
  local new_layout = state.flag("flags:new_layout", false)
  local page_size = state.flag("flags:page_size", 20)
  print(string.format("%s layout, %s rows per page", new_layout and "new" or "old", page_size))
  return new_layout
end

function commands.enable()
  state.transaction(function(tx)
    tx.set("flags:new_layout", true)
    tx.set("flags:page_size", 50)
  end)
  print("enabled the new layout")
end

function commands.follow()
  io.stdout:setvbuf("no")
  -- Read the revision before the flags, so that the watch cannot miss a change in between.
  local revision = state.stats().revision
  if not commands.show() then
    state.watch("flags:", function()
      return not commands.show() -- false ends the watch.
    end, { from = revision, wait = 60 })
  end
end

assert(commands[arg[1] or "show"], "the command must be show, enable or follow")()
