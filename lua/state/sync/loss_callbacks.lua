--- state/sync/loss_callbacks.lua - runs the callbacks of `lock.on_lost` while their holder sends no request.
--
-- Only a Lua thread can run them. An event loop does so in a task of its own. Any client also runs them while it sleeps or
-- waits, through `conn.report_losses`.
local _ENV = require "state.runtime.standard"()
local core = require "state.transport"
local errors = require "state.runtime.errors"
local holds = require "state.session.holds"
local raising = require "state.runtime.raising"
local reasons = require "state.runtime.reasons"
local threads = require "state.runtime.threads"

local ipairs, next = ipairs, next

local MAIN_THREAD = {}
local CHECK_SECONDS = 0.2
local RESTART_MS = 2000 -- An event loop that has not run its task for so long may have dropped it.

local loss_callbacks = {}

local task_of = setmetatable({}, { __mode = "kv" }) -- By hold, for all clients: the task that has registered a callback.
local background = { checked_ms = -RESTART_MS } -- Stands for the one task in the background.

--- The error of a callback belongs to its own task, and must not end another one.
---@param hold holdfast.Hold
---@param is_own boolean
local function report(hold, is_own)
  if is_own then
    holds.lose(hold)
    return
  end
  local outcome = errors.try(holds.lose, hold)
  if not outcome[1] then
    raising.warn(("the on_lost function of lock '%s' has failed: %s"):format(hold.lock.name, reasons.of_error(outcome[2])))
  end
end

--- The end of a task or of its client releases the lock, which is no loss.
---@param conn? table only the holds of this client (default: all)
local function report_losses(conn)
  local running = threads.task(true) or MAIN_THREAD
  for _, hold in ipairs(threads.members(task_of)) do
    local task, owner = task_of[hold], hold.owner
    local has_left = task ~= MAIN_THREAD and owner.conn.event_loop and task and threads.has_ended(task)
    if hold.over or hold.has_ended or has_left or not owner.handle then
      task_of[hold] = nil
    elseif (not conn or owner.conn.main == conn.main) and not holds.is_alive(hold) then
      task_of[hold] = nil
      report(hold, task == running)
    end
  end
  if conn and next(task_of) == nil then
    conn.report_losses = nil
  end
end

---@param event_loop holdfast.Loop
local function start_in_background(event_loop)
  local own = { checked_ms = core.now_ms() }
  local is_started = event_loop.repeat_while(CHECK_SECONDS, function()
    own.checked_ms = core.now_ms()
    report_losses(nil)
    if next(task_of) == nil then
      own.checked_ms = -RESTART_MS
    end
    return background == own and next(task_of) ~= nil
  end)
  if is_started then
    background = own
  end
end

---@param hold holdfast.Hold
---@param fn fun(lock: holdfast.Lock)
function loss_callbacks.add(hold, fn)
  local conn = hold.owner.conn
  hold.on_lost[#hold.on_lost + 1] = fn
  holds.watch(hold)
  task_of[hold], conn.report_losses = threads.task() or MAIN_THREAD, report_losses
  if conn.event_loop and conn.event_loop.repeat_while and core.now_ms() - background.checked_ms >= RESTART_MS then
    start_in_background(conn.event_loop)
  end
end

--- gopher-lua has no weak tables.
---@param hold holdfast.Hold
function loss_callbacks.remove(hold)
  task_of[hold] = nil
end

return loss_callbacks
