--- state/session/fences.lua - makes a write depend on locks: those of the blocks that the running task is in, and the option `lock`.
--
-- A view of a client (check.fenced) adds a lock in `fence`, or leaves out the blocks with `ignores_blocks`.
local _ENV = require "state.runtime.standard"()
local compat = require "state.runtime.compat"
local errors = require "state.runtime.errors"
local hold_news = require "state.session.hold_news"
local integers = require "state.runtime.integers"
local threads = require "state.runtime.threads"

local ipairs, next, set_of = ipairs, next, compat.set_of
local format, match, sub, upper = string.format, string.match, string.sub, string.upper

local MAIN_THREAD, NONE = {}, {}
local ONE_GUARD_ONLY = "ERR 'guard' cannot be used inside 'guard'" -- Below feature level 7. The text is frozen.
local REJECTED = "' is no longer held, so the write was rejected"

-- Acquisitions, releases and records of finished work. They have tokens of their own, and must succeed after a loss.
local NEVER_FENCED = {
  LOCK = true,
  SESSION = true,
  QUEUE = set_of "TAKE TAKEANY COMPLETE FAIL RELEASE PROGRESS",
  WORKFLOW = set_of "RESUME STEP CHECKPOINT COMPLETE FAIL SLEEP AWAIT MAP ONUNDO PATCH LOCK UNLOCK FINISH ABORT RELEASE",
}

---@class holdfast.Fenced a holdfast.Hold, or anything else that has a token
---@field full string the lock's name with the namespace
---@field token integer
---@field is_released? boolean the program has released the lock, which lifts the fence of its block

local fences = {}

--- The locks of the running task's blocks, outermost first.
---@param conn table
---@return holdfast.Fenced[]
local function of_task(conn)
  return next(conn.blocks) and conn.blocks[threads.task(true) or MAIN_THREAD] or NONE
end

---@param conn table
---@param locks holdfast.Fenced[]? replace those of the running task
---@param body fun(): ...
---@return any ... the results of body
local function call_under(conn, locks, body)
  local blocks, task = conn.blocks, threads.task() or MAIN_THREAD
  local outer = blocks[task]
  blocks[task] = locks
  return errors.finally(body, function()
    blocks[task] = outer
  end)
end

--- Calls `body` as a block: the task's writes through this client need these locks too.
---@param conn table
---@param locks holdfast.Fenced[]
---@param body fun(): ...
---@return any ... the results of body
function fences.within(conn, locks, body)
  if not locks[1] then
    return body()
  end
  local outer = of_task(conn)
  return call_under(conn, compat.move(locks, 1, #locks, #outer + 1, compat.move(outer, 1, #outer, 1, {})), body)
end

--- Calls `body` as if the running task were in no block.
---@param conn table
---@param body fun(): ...
---@return any ... the results of body
function fences.outside(conn, body)
  return call_under(conn, nil, body)
end

--- A view for the library's records of finished work, which the loss of another lock must not reject.
---@param conn table
---@return table conn
function fences.without_blocks(conn)
  return setmetatable({ ignores_blocks = true }, { __index = conn, __newindex = conn })
end

--- The locks that a write must hold, each once. The explicit one comes last.
---@param blocks holdfast.Fenced[]
---@param explicit? holdfast.Fenced
---@return holdfast.Fenced[]
local function combine(blocks, explicit)
  local locks, has_token = {}, explicit and { [integers.text(explicit.token)] = true } or {}
  for _, lock in ipairs(blocks) do
    local token = integers.text(lock.token)
    if not lock.is_released and not has_token[token] then
      locks[#locks + 1], has_token[token] = lock, true
    end
  end
  locks[#locks + 1] = explicit
  return locks
end

---@param words string[]
---@return boolean
local function is_never_fenced(words)
  local rule = NEVER_FENCED[upper(words[1])]
  return rule == true or rule ~= nil and rule[upper(words[2] or "")] == true
end

--- Could a write of the running task need a lock? Most programs are in no block, and save the work of `send`.
---@param conn table
---@return boolean
function fences.may_apply(conn)
  return conn.fence ~= nil or next(conn.blocks) ~= nil
end

---@param locks holdfast.Fenced[]
---@param first integer
---@param words string[]
---@return string[]
local function guarded(locks, first, words)
  local all = {}
  for i = first, #locks do
    local n = #all
    all[n + 1], all[n + 2], all[n + 3] = "GUARD", locks[i].full, integers.text(locks[i].token)
  end
  return compat.move(words, 1, #words, #all + 1, all)
end

--- Replaces the server's error for one of the locks, and notes that loss. Other errors may be about a job or a run.
---@param conn table
---@param locks holdfast.Fenced[]
---@param message string
---@return string
local function explain(conn, locks, message)
  local full, named = match(message, "^STALETOKEN (.*) %d+$"), {}
  for _, lock in ipairs(locks) do
    named[#named + 1] = lock.full == full and lock or nil
  end
  if #named == 1 then -- The error does not say which of several shared holds has ended.
    hold_news.note_ended(conn, named[1].token)
  end
  return named[1] and format("lock '%s%s", sub(full, #conn.prefix + 1), REJECTED) or message
end

--- Sends a write inside GUARD for each of its locks. A cluster in mid-upgrade checks only the last one.
---@param conn table
---@param words string[]
---@param request fun(words: string[]): boolean, any, holdfast.Code?
---@return boolean ok
---@return any reply or message
---@return holdfast.Code? code
function fences.send(conn, words, request)
  local locks = combine((conn.ignores_blocks or is_never_fenced(words)) and NONE or of_task(conn), conn.fence)
  local first = 0
  local ok, reply, code
  repeat
    first = first + 1
    ok, reply, code = request(guarded(locks, first, words))
  until code ~= "protocol" or first > #locks or sub(reply, 1, #ONE_GUARD_ONLY) ~= ONE_GUARD_ONLY
  if code == "lost" and upper(words[1]) ~= "GUARD" then -- The program's own token may be the stale one.
    return false, explain(conn, compat.move(locks, first, #locks, 1, {}), reply), code
  end
  return ok, reply, code
end

--- Does this message of `send` mean that a lock was lost, rather than the job that the write has named?
---@param message string
---@return boolean
function fences.has_rejected(message)
  return sub(message, -#REJECTED) == REJECTED
end

--- The locks that the running task's writes need.
---@param conn table
---@param lock? holdfast.Fenced a further one
---@return holdfast.Fenced[]
function fences.current(conn, lock)
  return combine(of_task(conn), lock)
end

return fences
