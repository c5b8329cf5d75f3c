--- state/sync/self_wait.lua - detects a wait for a lock that only the waiting code itself could release.
local _ENV = require "state.runtime.standard"()
local core = require "state.transport"
local integers = require "state.runtime.integers"
local loop = require "state.session.loop"
local owners = require "state.session.owners"
local raising = require "state.runtime.raising"

local ipairs = ipairs

--- The holds of this lock that stay for the whole wait: the caller's own and, if the call blocks, those of all coroutines.
---@param owner holdfast.Owner
---@param full string
---@param ask table
---@return holdfast.Hold[]
local function lasting_holds(owner, full, ask)
  local lasting = {}
  for _, other in ipairs(loop.yields(owner.conn) and { owner } or owners.all(owner.conn)) do
    for _, hold in ipairs(other.held[full] or {}) do
      if not hold.releasing and (not hold.until_ms or hold.until_ms > core.now_ms() + ask.wait_ms) then
        lasting[#lasting + 1] = hold
      end
    end
  end
  return lasting
end

---@param owner holdfast.Owner
---@param lasting holdfast.Hold[]
---@param ask table
---@return boolean
local function excludes(owner, lasting, ask)
  local taken, is_excluded = 0, false
  for _, hold in ipairs(lasting) do
    if hold.ask.permits ~= ask.permits or ask.reentrant and hold.owner == owner then
      return false -- The cluster replies at once.
    end
    taken = taken + (hold.ask.count or 0)
    is_excluded = is_excluded or not (ask.shared and hold.ask.shared)
  end
  if ask.permits then
    return taken + ask.count > ask.permits
  end
  return is_excluded
end

--- Drops the holds that the cluster no longer has, for example after LOCK BREAK.
---@param owner holdfast.Owner
---@param full string
---@param lasting holdfast.Hold[]
---@return holdfast.Hold[]
local function confirmed(owner, full, lasting)
  local ok, info, code = owners.send(owner, "read", "LOCK", "INFO", full)
  if not ok then
    return code == "denied" and lasting or {}
  end
  local tokens, kept = {}, {}
  for _, holder in ipairs(info and info[6] or {}) do
    tokens[integers.text(holder[6])] = true
  end
  for _, hold in ipairs(lasting) do
    kept[#kept + 1] = tokens[integers.text(hold.token)] and hold or nil
  end
  return kept
end

---@param owner holdfast.Owner
---@param full string
---@param ask table
---@return string? message nil if the wait can succeed
local function explain(owner, full, ask)
  local lasting = ask.wait_ms > 0 and not ask.held and lasting_holds(owner, full, ask) or {}
  if not lasting[1] or not excludes(owner, lasting, ask) or not excludes(owner, confirmed(owner, full, lasting), ask) then
    return nil
  end
  local holder, advice = "this client", "release it first, or configure event_loop if another coroutine holds it"
  if loop.yields(owner.conn) then
    holder, advice = "this coroutine", "release it first"
  elseif owner.conn.event_loop then
    advice = "release it first, or wait in a coroutine that can yield"
  end
  return string.format("%s already holds the lock '%s', so waiting for it would deadlock; %s", holder,
    full:sub(#owner.conn.prefix + 1), advice)
end

--- Raises an error if the calling code belongs to a workflow's run that holds the lock.
---@param conn table
---@param full string
local function check_runs(conn, full)
  local run = conn.current_run and conn.current_run(conn)
  while run do
    if run.locks[full] or run.sections[full] then
      raising.mistake(string.format("this workflow holds the lock '%s' through w.lock, so acquiring it again would deadlock",
        full:sub(#conn.prefix + 1)))
    end
    run = run.outer
  end
end

return { explain = explain, check_runs = check_runs }
