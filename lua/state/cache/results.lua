--- state/cache/results.lua - `once` and `cached`: one worker computes a result, and the others wait for it.
--
-- A caller that finds no record takes the lock of the key's name. The first holder runs the function, and later holders
-- find its record. If the first holder dies, its session expires and the next holder runs the function. The record is
-- written under the lock's fencing token, so a worker that lost the lock cannot overwrite a newer record. For `once`
-- the first record wins: a worker that lost the lock still writes its record, but no worker replaces one.
--
-- With the option `stale`, the key's TTL is `ttl + stale`, and the value is stale once no more than `stale` is left.
-- The stored data therefore has no new format, and only the cluster's clock decides.
local _ENV = require "state.runtime.standard"()
local core = require "state.transport"
local acquisition = require "state.sync.acquisition"
local check = require "state.session.check"
local compat = require "state.runtime.compat"
local errors = require "state.runtime.errors"
local fences = require "state.session.fences"
local flights = require "state.cache.flights"
local link = require "state.session.link"
local lock_objects = require "state.sync.lock_objects"
local loop = require "state.session.loop"
local owners = require "state.session.owners"
local raising = require "state.runtime.raising"
local reasons = require "state.runtime.reasons"
local records = require "state.cache.records"
local restrictions = require "state.session.restrictions"
local shared_failures = require "state.cache.shared_failures"
local write_guards = require "state.session.write_guards"

local tonumber, type = tonumber, type
local pack, unpack = compat.pack, compat.unpack
local format = string.format
local max = math.max
local bad_argument, expected, check_key, check_ttl = check.bad_argument, check.expected, check.key, check.ttl
local check_lock_name = check.lock_name
local fenced = check.fenced
local check_fields, wait_milliseconds = check.fields, check.wait_milliseconds

local OPTIONS = {
  once = { ttl = true, wait = true, timeout = true, record_timeout = true },
  cached = { ttl = true, wait = true, timeout = true, record_timeout = true, stale = true, share_failure = true, on_refresh_error = true },
}
local RECORD_TIMEOUT_DEFAULT = { once = 300, cached = 30 } -- Seconds.
local RETRY_PAUSE_MS = 200 -- Upper bound of the random pause between two attempts to write a record.
local OUTAGE_MS_MIN = 1000 -- A call that got its lock sooner has met a dead node at most, not an outage.
local GRACE_MS = 3000 -- After an outage, how long a former holder gets to record its step.

local function check_seconds(name, seconds, n)
  local ms, why = wait_milliseconds(seconds)
  if not ms then
    bad_argument(n, name, why)
  end
  return ms
end

-- Checks the arguments that once and cached share, and describes the call. fn and options are the arguments
-- number `fn_n` and `options_n`.
local function job_new(conn, name, key, fn, fn_n, options, options_n)
  local full = check_key(conn, name, key)
  check_lock_name(conn, name, key)
  if type(fn) ~= "function" then
    bad_argument(fn_n, name, expected("function", fn))
  elseif options ~= nil and type(options) ~= "table" then
    bad_argument(options_n, name, expected("options (table)", options))
  end
  options = options or {}
  check_fields(name, options, options_n, OPTIONS[name])
  return {
    full = full,
    fn = fn,
    is_once = name == "once",
    wait_ms = check_seconds(name, options.wait or options.timeout or check.WAIT_DEFAULT, options_n),
    record_ms = check_seconds(name, options.record_timeout or RECORD_TIMEOUT_DEFAULT[name], options_n),
  }
end

--- The TTL of a call in which it may be an argument or an option.
---@param name string
---@param ttl any
---@param options any
---@return any seconds not checked yet
local function ttl_of(name, ttl, options)
  if type(options) ~= "table" or options.ttl == nil then
    return ttl
  elseif ttl ~= nil then
    bad_argument(4, name, "the TTL is given twice, as an argument and as the option ttl")
  end
  return options.ttl
end

--- Adds the TTL and the options that only `cached` has.
---@param job table
---@param ttl number
---@param options holdfast.CachedOptions
---@param n integer the position of the options
local function add_cached_options(job, ttl, options, n)
  local stale, shares, callback = options.stale, options.share_failure, options.on_refresh_error
  if shares ~= nil and type(shares) ~= "boolean" then
    bad_argument(n, "cached", "share_failure: " .. expected("boolean", shares))
  elseif callback ~= nil and type(callback) ~= "function" then
    bad_argument(n, "cached", "on_refresh_error: " .. expected("function", callback))
  elseif stale ~= nil and not (type(stale) == "number" and stale >= 0) then
    bad_argument(n, "cached", check.invalid("stale: 0 or more seconds", stale))
  end
  job.ttl_ms = check_ttl("cached", ttl + (stale or 0), n)
  job.stale_ms = stale and stale > 0 and tonumber(job.ttl_ms) - tonumber(check_ttl("cached", ttl, 2))
  job.on_refresh_error = callback
  if shares or shares == nil and stale then
    job.failure_key = job.full .. shared_failures.SUFFIX
  end
end

-- Calls the function. -> packed results; or nil, reason, code
local function run(conn, job, lock)
  local refusal = format("the function must not write its own key '%s', because other callers would take that value for its "
    .. "result; return the value, or use another key", lock.name)
  local got = restrictions.restrict(conn, { refusal = refusal, key = job.full }, function()
    return errors.try(job.fn, lock)
  end)
  if not got[1] then
    job.raised = got -- `fail` raises it once the failure is shared and the lock is released.
    return nil, errors.describe(got), "failed"
  end
  local reason = reasons.of(got, not job.is_once)
  if reason then
    return nil, not got[2] and type(got[3]) == "table" and got[3] or reason, "refused"
  elseif job.is_once and got.n == 1 then
    return pack(true)
  elseif job.is_once and got[2] == nil then -- Ambiguous: `return response and response.id` means a failure.
    return nil, "the function returned nil, which cannot be recorded; return true or nothing for a success", "refused"
  end
  return pack(unpack(got, 2, got.n))
end

-- Is there another way to write the record after this refusal? Changes `how` if so. A step of `once` is recorded even
-- without the lock, or without its results. Further results need permission to run scripts.
local function fall_back(job, how, code)
  local record = how.record
  if code == "lost" and job.is_once and not how.unfenced then
    how.unfenced, how.if_absent = true, true
  elseif code == "denied" and how.replaces_rest and not record.rest then
    how.replaces_rest = false
  elseif job.is_once and not record.is_unstored and (code == "too_large" or record.rest or how.replaces_rest) then
    local reason = code == "too_large" and "it is too large" or format("writing its further results has failed with %s", code)
    how.record, how.replaces_rest = records.unstored(reason), false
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
    local through = fenced(job.is_once and fences.without_blocks(conn) or conn, "once", not how.unfenced and lock or nil)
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
    results, message, code = run(conn, job, lock)
    if not results or not results[1] then -- `cached` stores neither nil nor false.
      return results, message, code
    elseif job.is_once then
      conn.unrecorded[job.full] = { results = results, ended_ms = core.now_ms() }
    end
  end
  local record = records.encode(results)
  if record.left_out and not job.is_once then
    return nil, format("the function returned %s, which cannot be stored", record.left_out), "refused"
  elseif record.left_out then
    record = records.unstored("it contains " .. record.left_out)
  end
  ok, message, code = store(conn, job, lock, { record = record, replaces_rest = replaces_rest, if_absent = job.is_once })
  if ok or code == "lost" then
    conn.unrecorded[job.full] = nil
  end
  return ok and results or nil, message, code
end

--- Reads the record for the holder of the lock. An outage may have cost the former holder its lock while its step went
--- on, so a call of `once` that has seen an outage waits for that holder's record.
---@param conn table
---@param job table
---@return holdfast.Entry? entry
---@return string? message
---@return holdfast.Code? code
local function load_after_grace(conn, job)
  local now = core.now_ms()
  local saw_outage = job.is_once and now - job.started_ms >= OUTAGE_MS_MIN
    and owners.count(conn, "failures") > job.failures
  local deadline = saw_outage and not unrecorded_results(conn, job) and now + GRACE_MS or now
  while true do
    local entry, message, code = records.load(conn, job.full, job.failure_key)
    if not entry or entry.results or core.now_ms() >= deadline then
      return entry, message, code
    end
    loop.pause(conn, RETRY_PAUSE_MS)
  end
end

---@param job table
---@param entry holdfast.Entry with results
---@return boolean
local function is_stale(job, entry)
  return job.stale_ms and entry.ttl_ms >= 0 and entry.ttl_ms <= job.stale_ms
end

-- The following functions return one of these:
--   packed results, whether the function ran
--   nil, message, code
--   nil, nil             there is no outcome yet, so the caller may try again

--- The outcome that another caller has produced since this call began.
---@param job table
---@param entry holdfast.Entry
---@return table? results
---@return any ran or message
---@return holdfast.Code? code
local function outcome_of(job, entry)
  if entry.results and not (job.is_refresh and is_stale(job, entry)) then
    return entry.results, false
  end
  return nil, shared_failures.between(job.first_failure, entry.extra)
end

--- Reports a list or a hash in the key, which must not be overwritten. Inside another block the read is fenced, because
--- a step of `once` is recorded even after a loss, and so must not begin then.
---@param conn table
---@param job table
---@return boolean ok
---@return any message
---@return any code
local function check_before_run(conn, job)
  if fences.current(conn)[2] then
    return link.write(conn, "vget", job.full)
  end
  return link.read_version(conn, job.full)
end

---@param conn table
---@param job table
---@param lock holdfast.Lock
---@param flight holdfast.Flight
---@return table? results
---@return any ran or message
---@return holdfast.Code? code
local function load_or_compute(conn, job, lock, flight)
  local entry, message, code = load_after_grace(conn, job)
  if not entry then
    return nil, message, code
  end
  job.is_gone = not entry.results
  local results, detail, why = outcome_of(job, entry)
  if results or detail ~= nil then
    return results, detail, why
  end
  local ok, problem, cause = check_before_run(conn, job)
  if (ok or cause == "lost") and not lock.alive() then
    return nil, nil
  elseif not ok then
    return nil, problem, cause
  end
  results, message, code = compute(conn, job, lock, entry.has_rest)
  flight.function_failed = not results and (code == "failed" or code == "refused" or code == "too_large")
  if flight.function_failed and job.failure_key then
    shared_failures.publish(conn, job.full, lock, message, code)
  end
  return results, results and true or message, code
end

--- Waits for the lock, and runs the function unless a former holder has produced an outcome.
---@param conn table
---@param job table
---@param wait_ms integer
---@return table? results
---@return any ran or message
---@return holdfast.Code? code
local function attempt(conn, job, wait_ms)
  write_guards.check("write", job.is_once and "once" or "cached") -- The function must not run if its result cannot be recorded.
  return flights.lead(conn, job.full, function(flight)
    return acquisition.while_held(conn, job.full, { wait_ms = wait_ms, words = {} }, function(lock)
      job.had_lock = true
      local results, detail, code = load_or_compute(conn, job, lock, flight)
      lock_objects.release(lock)
      return results, detail, code
    end)
  end)
end

--- Waits for the attempt of another coroutine, and reads its outcome. Timeouts look like those of the lock.
---@param conn table
---@param job table
---@param flight holdfast.Flight
---@param deadline integer
---@return table? results
---@return any ran or message
---@return holdfast.Code? code
local function follow(conn, job, flight, deadline)
  if job.wait_ms == 0 then
    return nil, format("lock '%s' is not free", job.full:sub(#conn.prefix + 1)), "refused"
  end
  local has_ended, why, cause = flights.await(conn, flight, job.started_ms, deadline)
  if not has_ended then
    return nil, why or acquisition.describe_timeout(conn, job.full), cause or "timeout"
  elseif flight.function_failed and not job.failure_key then
    job.needs_turn = true -- Each waiter may have to run the function now, so each takes its place in the lock's queue.
    return nil, nil
  end
  local entry, message, code = records.load(conn, job.full, job.failure_key)
  if not entry then
    return nil, message, code
  end
  return outcome_of(job, entry)
end

--- Handles a missing key. Always has an outcome.
---@param conn table
---@param job table
---@return table? results
---@return any ran or message
---@return holdfast.Code? code
local function await_outcome(conn, job)
  local deadline, wait_ms = core.now_ms() + job.wait_ms, job.wait_ms
  while true do
    local flight = not job.needs_turn and flights.ahead(conn, job.full)
    local results, detail, code
    if flight then
      results, detail, code = follow(conn, job, flight, deadline)
    else
      results, detail, code = attempt(conn, job, wait_ms)
    end
    wait_ms = max(deadline - core.now_ms(), 0)
    if results or detail ~= nil then
      return results, detail, code
    elseif wait_ms == 0 and flight then
      return nil, acquisition.describe_timeout(conn, job.full), "timeout"
    elseif wait_ms == 0 then
      return nil, acquisition.EXPIRED .. job.full:sub(#conn.prefix + 1), "lost"
    end
  end
end

--- Handles a stale value: recomputes it unless another caller is doing so. Always has an outcome.
---@param conn table
---@param job table
---@param stale holdfast.Entry
---@return table? results
---@return any ran or message
---@return holdfast.Code? code
local function refresh(conn, job, stale)
  if flights.ahead(conn, job.full) then
    return stale.results, false
  end
  job.is_refresh = true
  local results, detail, code = attempt(conn, job, 0)
  if results and (results[1] or job.is_gone) then
    return results, detail
  elseif results or detail == nil or code == "refused" and not job.had_lock then
    return stale.results, false
  elseif job.is_gone or core.now_ms() >= job.started_ms + stale.ttl_ms then
    return nil, detail, code
  elseif job.on_refresh_error then
    job.on_refresh_error(detail, code)
  else
    raising.warn(format("cannot refresh key '%s', so its stale value is used: %s (%s)", job.full:sub(#conn.prefix + 1),
      reasons.text(detail), code))
  end
  return stale.results, false
end

---@param conn table
---@param job table
---@return table? results
---@return any ran or message
---@return holdfast.Code? code
local function results_of(conn, job)
  job.started_ms, job.failures = core.now_ms(), job.is_once and owners.count(conn, "failures")
  local entry, message, code = records.load(conn, job.full, job.failure_key)
  if not entry then
    return nil, message, code
  end
  job.first_failure = entry.extra
  local results, ran = entry.results, false
  if not results then
    results, ran, code = await_outcome(conn, job)
  elseif is_stale(job, entry) then
    results, ran, code = refresh(conn, job, entry)
  end
  if results then
    conn.unrecorded[job.full] = nil
  end
  return results, ran, code
end

---@param conn table
---@param job table
---@param message any
---@param code? holdfast.Code
---@return nil
---@return any message
---@return holdfast.Code? code
---@return any cause
local function fail(conn, job, message, code)
  if job.raised then
    return errors.failure(conn, job.raised)
  end
  return nil, message, code
end

---@class holdfast.OnceOptions
---@field ttl? number seconds to keep the record (default: forever)
---@field wait? number seconds to wait while another client runs the step (default: 30)
---@field timeout? number another name for `wait`
---@field record_timeout? number seconds to retry storing the result in an outage (default: 300)

---@class holdfast.CachedOptions
---@field ttl? number seconds to keep the result; required unless it is an argument
---@field wait? number seconds to wait while another client runs the function (default: 30)
---@field timeout? number another name for `wait`
---@field record_timeout? number seconds to retry storing the result in an outage (default: 30)
---@field stale? number seconds after `ttl` for which the old result is served while one caller refreshes it (default: 0)
---@field share_failure? boolean waiters return the failure of the caller that ran the function (default: true if `stale` is given)
---@field on_refresh_error? fun(message: any, code: holdfast.Code?) called when a refresh fails and the stale result is returned (default: a line on standard error)

local function bind_results(state, conn)
  ---@class holdfast.State
  local s = state

  --- Returns a cached result, and computes it first if the key is missing. Only one client runs `fn`, under a lock with
  --- the key's name. Other clients wait for its result. Delete the key to invalidate the result.
  ---
  --- Nothing is stored if `fn` [fails](#failures-of-your-functions), if its first result is nil or false, or if the lock is
  --- lost. The next waiter then runs `fn`, unless the waiters use `share_failure`.
  ---
  --- With the option `stale`, the key lives for `ttl + stale` seconds. After `ttl`, one caller runs `fn` again while
  --- the other callers get the old result at once. If that refresh fails, its caller gets the old result too. See
  --- [Caching](../guides/caching.md).
  ---
  --- Returns all results of `fn`. Fails with `failed` if `fn` raises an error. Fails with `refused` if `fn` returns a
  --- failure, or a result that contains a function, a thread or a userdata.
  ---
  --- ```text
  --- state.cached(key, fn, options)
  --- state.cached(key, ttl, fn [, options])
  --- ```
  ---
  --- ```lua
  --- local function build_report()
  ---   print("computing")
  ---   return { rows = 3 }
  --- end
  --- print(state.cached("report", build_report, { ttl = 3600 }).rows)
  --- print(state.cached("report", build_report, { ttl = 3600 }).rows)
  --- --> computing
  --- --> 3
  --- --> 3
  --- ```
  ---@param key holdfast.Key also the name of the lock, so at most 512 bytes including the namespace
  ---@param ttl number|holdfast.CachedOptions seconds to keep the result, or the options
  ---@param fn fun(lock: holdfast.Lock): ... computes the result; receives the lock object for fenced writes
  ---@param options? holdfast.CachedOptions
  ---@return any ... the results of fn; or nil, message, code
  ---@overload fun(key: holdfast.Key, fn: function, options: holdfast.CachedOptions): ...
  function s.cached(key, ttl, fn, options)
    check_key(conn, "cached", key)
    local call = { ttl = ttl, ttl_n = 2, fn = fn, fn_n = 3, options = options, options_n = 4 }
    if type(ttl) == "function" and type(fn) == "table" then
      call = { ttl = fn.ttl, ttl_n = 3, fn = ttl, fn_n = 2, options = fn, options_n = 3 }
    elseif type(ttl) == "table" and options == nil then
      call = { ttl = ttl.ttl, ttl_n = 2, fn = fn, fn_n = 3, options = ttl, options_n = 2 }
    else
      call.ttl = ttl_of("cached", ttl, options)
    end
    check_ttl("cached", call.ttl, call.ttl_n)
    local job = job_new(conn, "cached", key, call.fn, call.fn_n, call.options, call.options_n)
    add_cached_options(job, call.ttl, call.options or {}, call.options_n)
    local results, message, code = results_of(conn, job)
    if not results then
      return fail(conn, job, message, code)
    end
    return unpack(results, 1, max(results.n, 1))
  end

  --- Runs a step unless it has already succeeded, and records its results under a key. Only one client runs `fn`, under
  --- a lock with the key's name. Other clients wait and receive the recorded results. Delete the key to run the step
  --- again.
  ---
  --- If `fn` [fails](#failures-of-your-functions), nothing is recorded and the next caller runs the step. A step also runs
  --- again if its worker dies or loses its session before the record is written, so make steps idempotent. A function that
  --- returns nothing counts as returning `true`. If the results [cannot be stored](#what-is-recorded), the step is recorded
  --- without them.
  ---
  --- Returns the first result of `fn`, whether this call ran the step, and any further results. Fails with `failed` if `fn`
  --- raises an error, and with `refused` if it returns a failure or an explicit `nil`. Fails with `wrong_type` if the step
  --- was recorded without its results.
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
  ---@param ttl? number|holdfast.OnceOptions the options, or just `ttl`
  ---@param options? holdfast.OnceOptions
  ---@return any value
  ---@return boolean|string|nil ran or message
  ---@return any ... the further results of fn; or code
  function s.once(key, fn, ttl, options)
    local has_options_only = type(ttl) == "table" and options == nil
    local job = job_new(conn, "once", key, fn, 2, has_options_only and ttl or options, has_options_only and 3 or 4)
    local seconds
    if has_options_only then
      seconds = ttl.ttl
    else
      seconds = ttl_of("once", ttl, options)
    end
    job.ttl_ms = seconds ~= nil and check_ttl("once", seconds, 3) or nil
    local results, ran, code = results_of(conn, job)
    if not results then
      return fail(conn, job, ran, code)
    end
    return results[1], ran, unpack(results, 2, results.n)
  end
end

return { bind = bind_results }
