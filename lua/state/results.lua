--- state/results.lua - `once` and `cached`: one worker computes a result, and the others wait for it.
--
-- A caller that finds no record takes the lock of the key's name. The first holder runs the function, and later holders
-- find its record. If the first holder dies, its session expires and the next holder runs the function. The record is
-- written under the lock's fencing token, so a worker that lost the lock cannot overwrite a newer record. For `once`
-- the first record wins: a worker that lost the lock still writes its record, but no worker replaces one.
local core = require "state.transport"
local check = require "state.check"
local compat = require "state.compat"
local errors = require "state.errors"
local link = require "state.link"
local locks = require "state.locks"
local loop = require "state.loop"
local owners = require "state.owners"
local records = require "state.records"

local tonumber, tostring, type = tonumber, tostring, type
local pack, unpack = compat.pack, compat.unpack
local format = string.format
local max = math.max
local bad_argument, expected, check_key, check_ttl = check.bad_argument, check.expected, check.key, check.ttl
local check_lock_name = check.lock_name
local fenced = check.fenced
local check_fields, wait_milliseconds = check.fields, check.wait_milliseconds

local RESULT_OPTIONS = { timeout = true, record_timeout = true }
local RECORD_TIMEOUT_DEFAULT = { once = 300, cached = 30 } -- Seconds.
local RETRY_PAUSE_MS = 200 -- Upper bound of the random pause between two attempts to write a record.
local OUTAGE_MS_MIN = 1000 -- A call that got its lock sooner has met a dead node at most, not an outage.
local GRACE_MS = 3000 -- After an outage, how long a former holder gets to record its step.
local DONE = records.encode(pack(true))

local function check_seconds(name, seconds, n)
  local ms, why = wait_milliseconds(seconds)
  if not ms then
    bad_argument(n, name, why)
  end
  return ms
end

-- Checks the arguments that once and cached share, and describes the call. fn is argument number `fn_n`.
local function job_new(conn, name, key, fn, fn_n, options)
  local full = check_key(conn, name, key)
  check_lock_name(conn, name, key)
  if type(fn) ~= "function" then
    bad_argument(fn_n, name, expected("function", fn))
  elseif options ~= nil and type(options) ~= "table" then
    bad_argument(4, name, expected("options (table)", options))
  end
  options = options or {}
  check_fields(name, options, 4, RESULT_OPTIONS)
  return {
    full = full,
    fn = fn,
    is_once = name == "once",
    wait_ms = check_seconds(name, options.timeout or locks.LOCK_TIMEOUT_DEFAULT, 4),
    record_ms = check_seconds(name, options.record_timeout or RECORD_TIMEOUT_DEFAULT[name], 4),
  }
end

-- Calls the function. An error, or a first result of nil or false, is a failure.
-- -> packed results; or nil, reason, code
local function run(conn, job, lock)
  local got = errors.try(job.fn, lock)
  if not got[1] then
    return nil, errors.failed(conn, got)
  elseif got.n == 1 and job.is_once then
    return pack(true)
  elseif got[2] then
    return pack(unpack(got, 2, got.n))
  end
  local what = got.n == 1 and "nothing" or tostring(got[2])
  return nil, got[3] == nil and "the function returned " .. what or got[3], "refused"
end

-- Is there another way to write the record after this refusal? Changes `how` if so. A step of `once` is recorded even
-- without the lock, without its further results, or without any result. Further results need permission to run scripts.
local function fall_back(job, how, code)
  local record = how.record
  if code == "lost" and job.is_once and not how.unfenced then
    how.unfenced, how.if_absent = true, true
  elseif (record.rest or how.replaces_rest) and (job.is_once or code == "denied") then
    how.record, how.replaces_rest = { bytes = record.bytes, kind = record.kind }, false
  elseif code == "too_large" and job.is_once and record ~= DONE then
    how.record = DONE
  else
    return false
  end
  return true
end

-- The key already had a record. `may_be_ours`: an earlier attempt has an unknown outcome, and the record equals ours.
-- That attempt wrote the record if this worker still holds the lock. Otherwise another worker may have run the step
-- with the same result. -> true; or false, message, code
local function judge_existing(lock, how, may_be_ours)
  if not may_be_ours then
    return false, format("the function ran, but another worker recorded a result for key '%s' first", lock.name), "lost"
  elseif how.unfenced then
    return false, format("the function ran and key '%s' contains an equal result, but the lock was lost, so another "
      .. "worker may also have run the function", lock.name), "unknown"
  end
  return true
end

-- Writes the record, and retries through an outage. -> true; or false, message, code
local function store(conn, job, lock, how)
  local deadline, maybe_written = core.now_ms() + job.record_ms, false
  while true do
    local through = how.unfenced and conn or fenced(conn, "once", lock)
    local ok, written, code = records.store(through, job.full, how.record, job.ttl_ms, how)
    if ok and written then
      return true
    elseif ok and maybe_written then
      ok, written, code = records.matches(conn, job.full, how.record)
    end
    if ok then
      return judge_existing(lock, how, written)
    elseif code == "unavailable" or code == "unknown" then
      maybe_written = maybe_written or code == "unknown"
      if core.now_ms() >= deadline then
        local message = format("the function ran, but its result was not recorded within %d ms (record_timeout): %s",
          job.record_ms, written)
        return false, message, maybe_written and "unknown" or code
      end
      loop.pause(conn, RETRY_PAUSE_MS)
    elseif not fall_back(job, how, code) then
      return false, written, code
    end
  end
end

-- The results of a step that this client has run but could not record, unless their TTL is over.
local function unrecorded_results(conn, job)
  local step = job.is_once and conn.unrecorded[job.full]
  return step and (not job.ttl_ms or core.now_ms() - step.ended_ms < tonumber(job.ttl_ms)) and step.results or nil
end

-- Runs the function and records its results. -> packed results; or nil, message, code
local function compute(conn, job, lock, replaces_rest)
  local results = unrecorded_results(conn, job)
  local ok, message, code
  if not results then
    conn.running[job.full] = job.is_once and job or nil
    results, message, code = errors.finally(function()
      return run(conn, job, lock)
    end, function()
      conn.running[job.full] = nil
    end)
    if not results then
      return nil, message, code
    elseif job.is_once then
      conn.unrecorded[job.full] = { results = results, ended_ms = core.now_ms() }
    end
  end
  local record = records.encode(results)
  if record.left_out and not job.is_once then
    return nil, format("the function returned %s, which cannot be stored", record.left_out), "refused"
  end
  local if_absent = job.is_once and not job.wrote_own_key -- What the step wrote itself is not another worker's record.
  ok, message, code = store(conn, job, lock, { record = record, replaces_rest = replaces_rest, if_absent = if_absent })
  if ok or code == "lost" then
    conn.unrecorded[job.full] = nil
  end
  return ok and results or nil, message, code
end

local function failures_of(conn)
  return owners.count(conn, "failures")
end

-- As records.load, for the holder of the lock. An outage may have cost the former holder its lock while its step went
-- on, so a call that has seen an outage waits for that holder's record.
local function load_after_grace(conn, job)
  local now = core.now_ms()
  local saw_outage = failures_of(conn) > job.failures and now - job.started_ms >= OUTAGE_MS_MIN
  local deadline = job.is_once and saw_outage and not unrecorded_results(conn, job) and now + GRACE_MS or now
  while true do
    local ok, results, detail = records.load(conn, job.full)
    if not ok or results or core.now_ms() >= deadline then
      return ok, results, detail
    end
    loop.pause(conn, RETRY_PAUSE_MS)
  end
end

-- -> packed results, whether the function ran; or nil, message, code; nothing if the lock was lost before the function
-- could start
local function load_or_compute(conn, job, lock)
  local ok, results, detail = load_after_grace(conn, job)
  if not ok then
    return nil, results, detail
  elseif results then
    return results, false
  end
  local message, code
  ok, message, code = link.read_version(conn, job.full) -- Reports a list or a hash, which must not be overwritten.
  if not ok then
    return nil, message, code
  elseif not lock.alive() then
    return
  end
  results, message, code = compute(conn, job, lock, detail)
  return results, results and true or message, code
end

-- -> packed results, whether the function ran; or nil, message, code
local function results_of(conn, job)
  job.started_ms, job.failures = core.now_ms(), failures_of(conn)
  local ok, results, code = records.load(conn, job.full)
  if not ok then
    return nil, results, code
  end
  local deadline, wait_ms, ran = core.now_ms() + job.wait_ms, job.wait_ms, false
  while not results do
    results, ran, code = locks.while_held(conn, job.full, { wait_ms = wait_ms, words = {} }, function(lock)
      local got = pack(load_or_compute(conn, job, lock))
      locks.release(lock)
      return unpack(got, 1, 3)
    end)
    wait_ms = max(deadline - core.now_ms(), 0)
    if not results and ran ~= nil then
      return nil, ran, code
    elseif not results and wait_ms == 0 then
      return nil, locks.EXPIRED .. job.full:sub(#conn.prefix + 1), "lost"
    end
  end
  conn.unrecorded[job.full] = nil
  return results, ran
end

---@class holdfast.ResultOptions
---@field timeout? number seconds to wait while another client runs the function (default: 30)
---@field record_timeout? number seconds to retry storing the result in an outage (default: `once` 300, `cached` 30)

local function bind_results(state, conn)
  ---@class holdfast.State
  local s = state
  conn.unrecorded, conn.running = {}, {}

  --- Returns a cached result, and computes it first if the key is missing. Only one client runs `fn`, under a lock with
  --- the key's name. Other clients wait for its result. Delete the key to invalidate the result.
  ---
  --- Nothing is stored if `fn` raises an error, if its first result is nil or false, if a result contains a function,
  --- a thread or a userdata, or if the lock is lost.
  ---
  --- Returns all results of `fn`. On failure, returns `nil, message, code`. If `fn` returns `nil, reason` or
  --- `false, reason`, the message is that reason and the code is `refused`. If `fn` raises an error, returns
  --- `nil, "Function execution failed: ..."` without a code.
  ---
  --- ```lua
  --- local function build_report()
  ---   print("computing")
  ---   return { rows = 3 }
  --- end
  --- print(assert(state.cached("report", 3600, build_report)).rows)
  --- print(assert(state.cached("report", 3600, build_report)).rows)
  --- --> computing
  --- --> 3
  --- --> 3
  --- ```
  ---@param key holdfast.Key also the name of the lock, so at most 512 bytes including the namespace
  ---@param ttl number seconds to keep the result
  ---@param fn fun(lock: holdfast.Lock): ... computes the result; receives the lock object for fenced writes
  ---@param options? holdfast.ResultOptions
  ---@return any ... the results of fn; or nil, message, code
  function s.cached(key, ttl, fn, options)
    check_key(conn, "cached", key)
    local ttl_ms = check_ttl("cached", ttl, 2)
    local job = job_new(conn, "cached", key, fn, 3, options)
    job.ttl_ms = ttl_ms
    local results, message, code = results_of(conn, job)
    if not results then
      return nil, message, code
    end
    return unpack(results, 1, results.n)
  end

  --- Runs a step unless it has already succeeded, and records its results under a key. Only one client runs `fn`, under
  --- a lock with the key's name. Other clients wait and receive the recorded results. Delete the key to run the step
  --- again.
  ---
  --- If `fn` raises an error, or its first result is nil or false, nothing is recorded and the next caller runs the
  --- step. A step also runs again if its worker dies or loses its session before the record is written, so make steps
  --- idempotent. A function that returns nothing counts as returning `true`. Functions, threads and userdata are
  --- recorded as nil. A first result that cannot be stored is recorded as `true`.
  ---
  --- Returns the first result of `fn`, whether this call ran the step, and any further results. On failure, returns
  --- `nil, message, code`. If `fn` returns `nil, reason` or `false, reason`, the message is that reason and the code is
  --- `refused`. If `fn` raises an error, returns `nil, "Function execution failed: ..."` without a code.
  ---
  --- ```lua
  --- local function migrate()
  ---   return "schema 42"
  --- end
  --- print(state.once("migration:42", migrate)) --> schema 42 true
  --- print(state.once("migration:42", migrate)) --> schema 42 false
  --- ```
  ---@param key holdfast.Key also the name of the lock, so at most 512 bytes including the namespace
  ---@param fn fun(lock: holdfast.Lock): ... the step; receives the lock object for fenced writes
  ---@param ttl? number seconds to keep the record (default: forever)
  ---@param options? holdfast.ResultOptions
  ---@return any value
  ---@return boolean|string|nil ran or message
  ---@return any ... the further results of fn; or code
  function s.once(key, fn, ttl, options)
    local job = job_new(conn, "once", key, fn, 2, options)
    job.ttl_ms = ttl ~= nil and check_ttl("once", ttl, 3) or nil
    local results, ran, code = results_of(conn, job)
    if not results then
      return nil, ran, code
    end
    return results[1], ran, unpack(results, 2, results.n)
  end
end

return { bind = bind_results }
