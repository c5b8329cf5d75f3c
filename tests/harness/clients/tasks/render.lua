-- Chooses a layout by a flag that an operator sets from the shell.
local state = require "state"

local has_grid = state.get("flags:grid") == "true"
print("rendering a " .. (has_grid and "grid" or "list"))
