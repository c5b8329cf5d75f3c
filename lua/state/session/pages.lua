--- state/session/pages.lua - the files that add functions to a client. A file is compiled when the program first calls one
--- of its functions. tests/lua/test_pages.lua checks the names.
local _ENV = require "state.runtime.standard"()
local modules = require "state.runtime.modules"
local sources = not modules.ARE_PER_STATE and require "state.runtime.sources"

local FUNCTIONS = {
  ["state.data.values"] = "delete exists flag get get_with_version has set set_with_ttl",
  ["state.data.changes"] = "atomic_update changed compare_and_swap compare_swap",
  ["state.data.counters"] = "append atomic_increment average decrement increment",
  ["state.data.lists"] = "array list_length list_pop list_push",
  ["state.data.ttl"] = "get_ttl set_ttl ttl",
  ["state.data.waiting"] = "sleep wait",
  ["state.data.watching"] = "watch",
  ["state.data.keys"] = "clear get_all keys list scan",
  ["state.data.batches"] = "get_many set_many",
  ["state.data.transaction"] = "transaction",
  ["state.data.versions"] = "erase_versions get_at keep_versions revert revert_prefix stop_versions version_rules versions",
  ["state.sync.locks"] = "hold is_locked lock lock_info try_lock unlock with_lock",
  ["state.sync.semaphores"] = "semaphore",
  ["state.sync.elections"] = "election",
  ["state.sync.gates"] = "barrier latch",
  ["state.sync.limits"] = "circuit rate_limit",
  ["state.cache.results"] = "cached once",
  ["state.jobs.queues"] = "queue",
  ["state.jobs.worker_calls"] = "stop_workers work",
  ["state.jobs.workflows"] = "workflow",
  ["state.jobs.workflow_definitions"] = "define_workflow",
  ["state.jobs.workflow_controls"] = "workflow_control workflows",
  ["state.jobs.schedules"] = "due now schedule schedules",
  ["state.session.command"] = "command key",
  ["state.session.client"] = "close configure integer stats",
}

-- The functions that `adopt` and `as_state` replace.
local SLOTH_FUNCTIONS = {
  ["state.sloth.calls"] = "changed clear compare_and_swap compare_swap delete exists get increment keys set set_with_ttl "
    .. "stats try_lock wait",
  ["state.sloth.manual"] = "compare_and_swap compare_swap get set try_lock",
}

local pages = { FUNCTIONS = FUNCTIONS, SLOTH_FUNCTIONS = SLOTH_FUNCTIONS }

local binds = {} -- Keeps the files, so that `connect` needs no `require`.

---@param state table
---@param conn table
---@param page string
local function bind_page(state, conn, page)
  binds[page] = binds[page] or require(page).bind
  binds[page](state, conn)
end

---@param state table
---@param conn table
---@param page string
---@param names string
local function bind_on_first_use(state, conn, page, names)
  for name in names:gmatch("%S+") do
    local function stub(...)
      if state[name] == stub then
        bind_page(state, conn, page)
      end
      return state[name](...)
    end
    state[name] = stub
  end
end

---@param conn table
---@param functions table<string, string>
---@return table state
local function bind_all(conn, functions)
  local state = {}
  for page, names in pairs(functions) do
    if not sources or sources.defer(page) then
      bind_on_first_use(state, conn, page, names)
    else
      bind_page(state, conn, page)
    end
  end
  return state
end

--- Creates the unwrapped functions of a client.
---@param conn table
---@return table state
function pages.bind(conn)
  conn.restrictions, conn.unreleased = setmetatable({}, { __mode = "k" }), {} -- See restrictions.lua and holds.lua.
  conn.named_leases, conn.named_watch = setmetatable({}, { __mode = "v" }), {} -- See named_locks.lua and holds.lua.
  conn.blocks, conn.watched, conn.collect_ms = setmetatable({}, { __mode = "k" }), {}, 0 -- See fences.lua and hold_news.lua.
  conn.unrecorded, conn.flights = {}, {} -- See results.lua and flights.lua.
  conn.functions = bind_all(conn, FUNCTIONS)
  return conn.functions
end

--- Creates the unwrapped functions for Sloth Runner: those of a file in SLOTH_FUNCTIONS, and the client's other ones.
---@param conn table
---@param functions table the client's unwrapped functions
---@param page string
---@return table sloth
function pages.bind_sloth(conn, functions, page)
  local sloth = bind_all(conn, { [page] = SLOTH_FUNCTIONS[page] })
  for name, fn in pairs(functions) do
    sloth[name] = sloth[name] or fn
  end
  return sloth
end

return pages
