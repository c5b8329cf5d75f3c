--- state/sync/limits.lua - rate limits and circuit breakers that all workers share; each call is one step of the cluster.
local _ENV = require "state.runtime.standard"()
local core = require "state.transport"
local api = require "state.session.api"
local check = require "state.session.check"
local compat = require "state.runtime.compat"
local errors = require "state.runtime.errors"
local integers = require "state.runtime.integers"
local fences = require "state.session.fences"
local link = require "state.session.link"
local loop = require "state.session.loop"
local shutdown = require "state.loops.shutdown"
local raising = require "state.runtime.raising"
local reasons = require "state.runtime.reasons"
local threads = require "state.runtime.threads"

local ipairs, type = ipairs, type
local min = math.min
local format = string.format
local unpack = compat.unpack
local bad_argument, expected, milliseconds = check.bad_argument, check.expected, check.milliseconds
local check_key, check_fields, check_fence = check.key, check.fields, check.fence
local write = link.write

local RATE_MAX = 1000000
local PERIOD_SECONDS_MAX = 366 * 86400
local REFILL_SECONDS_MAX = 10 * PERIOD_SECONDS_MAX
local LIMIT_OPTIONS = { cost = true, burst = true, algo = true, wait = true }
local CIRCUIT_OPTIONS = { failures = true, window = true, cooldown = true, probes = true }
local CIRCUIT_MAX = { failures = 1000, probes = 100 }

local function check_count(name, value, n, least, what, most)
  most = most or RATE_MAX
  if not integers.whole(value) or value < least or value > most then
    bad_argument(n, name, check.invalid(format("%sinteger from %d to %d", what or "", least, most), value))
  end
  return format("%d", value)
end

local function check_period(name, value, n, what)
  local ms, why = milliseconds(value)
  if ms and tonumber(ms) > PERIOD_SECONDS_MAX * 1000 then
    why = check.invalid(format("at most %d seconds (366 days)", PERIOD_SECONDS_MAX), value)
  end
  if why then
    bad_argument(n, name, (what or "") .. why)
  end
  return ms
end

---@param limit integer
---@param window number
---@param burst? integer
local function check_burst(limit, window, burst)
  local most = min(math.floor(REFILL_SECONDS_MAX * limit / window), RATE_MAX)
  if burst and burst > most then
    bad_argument(4, "rate_limit", check.invalid(format("burst: at most %d (a refill of 10 years)", most), burst))
  end
end

--- A cost often comes from the program's input, so one that can never be allowed is a failure and raises no error.
---@param limit integer
---@param options holdfast.RateLimitOptions
---@return string? message
local function cost_fault(limit, options)
  local most = options.burst or limit
  if options.cost and options.cost > most then
    local range = format("cost: at most %d (the %s)", most, options.burst and "burst" or "limit")
    return format("bad argument #4 to 'rate_limit' (%s)", check.invalid(range, options.cost))
  end
end

--- Reserves a slot, and sleeps until its time.
---@param conn table
---@param words string[] the arguments of LIMIT
---@param wait_ms integer
---@return boolean ok
---@return any reply or message
---@return holdfast.Code? code
local function take_within(conn, words, wait_ms)
  local deadline = core.now_ms() + wait_ms
  local ok, reply, code = link.patiently(conn, deadline, function()
    local left_ms = deadline - core.now_ms()
    local reserve = left_ms > 0 and { "RESERVE", format("%d", left_ms) } or {}
    return write(conn, "LIMIT", compat.move(reserve, 1, #reserve, #words + 1, { unpack(words) }))
  end)
  if not ok or reply[1] == 0 or reply[3] == 0 then
    return ok, reply, code
  end
  loop.sleep(conn, reply[3], shutdown.is_due)
  if shutdown.is_due() then
    return false, shutdown.interrupt()
  end
  return true, { 1, reply[2], 0 }
end

--- Reports the outcome of a probe that Ctrl-C or `coroutine.close` has ended. After Ctrl-C the report gets little time.
---@param conn table
---@param words string[] the arguments of BREAKER
---@param err any
local function report_abandoned(conn, words, err)
  local handle = conn.main.handle
  if handle and errors.is_interrupt(err) then
    errors.finally(function()
      handle:set_cleanup(true)
      handle:write("BREAKER", words)
    end, function()
      handle:set_cleanup(false)
    end)
  elseif handle then
    write(fences.without_blocks(conn), "BREAKER", words)
  end
end

---@param report { conn: table, failure: string[] }
local function report_failure(report)
  report_abandoned(report.conn, report.failure)
end

--- The function has run, so its caller gets its results even if the report fails.
---@param conn table
---@param words string[] the arguments of BREAKER
local function send_report(conn, words)
  local ok, message, code = write(fences.without_blocks(conn), "BREAKER", words)
  if not ok then
    raising.warn(format("cannot report a call to circuit breaker '%s': %s (%s)", words[1]:sub(#conn.prefix + 1), message, code))
  end
end

--- Calls a function that the breaker has allowed, and reports the outcome. A closed breaker needs no report of a
--- success. An abandoned call says nothing about the service, so it is reported only if it is a probe. The breaker can
--- end a probe only with a success or a failure.
---@param conn table
---@param words_for fun(verb: string): string[]
---@param is_probe boolean
---@param fn function
---@param arguments table packed
---@return holdfast.Outcome
local function call_and_report(conn, words_for, is_probe, fn, arguments)
  local report = { verb = "FAILURE", conn = conn, failure = is_probe and words_for("FAILURE") }
  local cleanups = is_probe and threads.on_end(report, report_failure, "call") or {}
  return errors.protect(function()
    local outcome = errors.try(fn, unpack(arguments, 1, arguments.n))
    report.verb = reasons.of(outcome) and "FAILURE" or "SUCCESS"
    if conn.main.handle and (is_probe or report.verb == "FAILURE") then
      send_report(conn, words_for(report.verb))
    end
    cleanups[report] = nil
    return outcome
  end, function(err)
    cleanups[report] = nil
    if is_probe then
      report_abandoned(conn, words_for(report.verb), err)
    end
  end)
end

-- The words of LIMIT after PER.
local function limit_words(options, n)
  options = options or {}
  if type(options) ~= "table" then
    bad_argument(n, "rate_limit", expected("options (table)", options))
  end
  check_fields("rate_limit", options, n, LIMIT_OPTIONS)
  local algo, words = options.algo or "window", {}
  if algo ~= "window" and algo ~= "gcra" then
    bad_argument(n, "rate_limit", check.invalid("algo: 'window' or 'gcra'", algo))
  elseif algo == "window" and options.burst ~= nil then
    bad_argument(n, "rate_limit", "the option burst requires algo = 'gcra'")
  end
  for _, word in ipairs({ "burst", "cost" }) do
    if options[word] ~= nil then
      words[#words + 1] = word
      words[#words + 1] = check_count("rate_limit", options[word], n, word == "cost" and 0 or 1, word .. ": ")
    end
  end
  return algo, words
end

local function circuit_words(options)
  options = options or {}
  if type(options) ~= "table" then
    bad_argument(2, "circuit", expected("options (table)", options))
  end
  check_fields("circuit", options, 2, CIRCUIT_OPTIONS)
  local words = {}
  for _, word in ipairs({ "failures", "window", "cooldown", "probes" }) do
    local value, count = options[word], word == "failures" or word == "probes"
    if value ~= nil then
      words[#words + 1] = word
      words[#words + 1] = count and check_count("circuit", value, 2, 1, word .. ": ", CIRCUIT_MAX[word])
        or check_period("circuit", value, 2, word .. ": ")
    end
  end
  return words
end

---@class holdfast.RateLimitOptions
---@field cost? integer how many calls this call counts as, up to `limit` or `burst`; 0 only checks (default: 1)
---@field algo? "window"|"gcra" the algorithm (default: `"window"`)
---@field burst? integer for `"gcra"` only: the number of calls allowed at once (default: `limit`)
---@field wait? number seconds to wait until the call is allowed (default: no wait)

---@class holdfast.CircuitOptions
---@field failures? integer the number of failures that opens the breaker, up to 1,000 (default: 5)
---@field window? number seconds for which a failure counts (default: 60)
---@field cooldown? number seconds for which the breaker stays open (default: 30)
---@field probes? integer the number of concurrent trial calls, up to 100 (default: 1)

local function bind_limits(state, conn)
  ---@class holdfast.State
  local s = state

  --- Atomically checks a rate limit that all clients share, and counts the call if it is allowed. A call that is not
  --- allowed does not count.
  ---
  --- The default algorithm, `"window"`, allows at most `limit` calls in any period of `window` seconds. It counts in
  --- steps of 1/32 of the window, so a call can count for up to one step longer. `"gcra"` spaces calls evenly and
  --- allows `burst` calls at once, so one period can contain up to `limit + burst` calls. All clients must use the same
  --- algorithm for a key.
  ---
  --- Returns whether the call is allowed, the number of calls that remain, and the seconds to wait before a retry (0 if the
  --- call is allowed). Fails with `too_large` if `cost` exceeds the limit, so that no wait could allow the call.
  ---
  --- With the option `wait`, the function reserves the next free slot and sleeps until its time. Waiters are served in
  --- arrival order, and no later call overtakes them. The slot of an interrupted waiter stays unused. If no slot is
  --- free in time, the function fails at once with `timeout`, and the error has `retry_after`.
  ---
  --- ```lua
  --- for _ = 1, 3 do
  ---   local allowed, remaining, retry_after = state.rate_limit("api", 2, 3600)
  ---   print(allowed, remaining, retry_after > 0)
  --- end
  --- --> true 1 false
  --- --> true 0 false
  --- --> false 0 true
  --- ```
  ---@param key holdfast.Key
  ---@param limit integer the number of calls per window, from 1 to 1,000,000
  ---@param window number the length of the window in seconds, up to 366 days
  ---@param options? holdfast.RateLimitOptions
  ---@return boolean? allowed
  ---@return integer|string remaining or message
  ---@return number|holdfast.Code|nil retry_after or code
  ---@return number? retry_after after the code `timeout`
  function s.rate_limit(key, limit, window, options)
    local full = check_key(conn, "rate_limit", key)
    local rate = check_count("rate_limit", limit, 2, 1)
    local per = check_period("rate_limit", window, 3)
    local algo, words = limit_words(options, 4)
    options = options or {}
    local wait_ms, why = check.wait_milliseconds(options.wait == nil and 0 or options.wait)
    if not wait_ms then
      bad_argument(4, "rate_limit", "wait: " .. why)
    end
    check_burst(limit, window, options.burst)
    local fault = cost_fault(limit, options)
    if fault then
      return nil, fault, "too_large"
    end
    local ok, answer, code = take_within(conn, { full, "ALGO", algo, "RATE", rate, "PER", per, unpack(words) }, wait_ms)
    if not ok then -- The arguments are valid, so ERR means that the key has a limit with the other algorithm.
      return nil, answer, code == "protocol" and answer:sub(1, 4) == "ERR " and "wrong_type" or code
    elseif answer[1] == 0 and options.wait then
      return false, format("rate limit '%s' allows no call within the wait of %d ms; retry in %d ms",
        full:sub(#conn.prefix + 1), wait_ms, answer[3]), "timeout", answer[3] / 1000
    end
    return answer[1] == 1, answer[2], answer[3] / 1000
  end

  --- Creates a handle for a circuit breaker that all clients share. The breaker is stored in the key `NAME`. All
  --- clients must give the same options. The breaker has three states:
  ---
  --- - `"closed"`: calls are allowed. `failures` failures within `window` seconds open the breaker. A success does not
  ---   reset the failure count.
  --- - `"open"`: no call is allowed for `cooldown` seconds.
  --- - `"half-open"`: up to `probes` trial calls are allowed at once. A success closes the breaker, and a failure opens
  ---   it again.
  ---
  --- Returns a circuit object. The call sends no request.
  ---
  --- ```lua
  --- local circuit = state.circuit("payments", { failures = 3, cooldown = 10 })
  --- print(circuit.call(function() return "paid" end)) --> paid
  --- ```
  ---@param name holdfast.Key
  ---@param options? holdfast.CircuitOptions
  ---@return holdfast.Circuit
  function s.circuit(name, options)
    local full, words = check_key(conn, "circuit", name), circuit_words(options)

    ---@param verb string
    ---@return string[] words the arguments of BREAKER
    local function words_for(verb)
      return { full, verb, unpack(words) }
    end

    -- -> state, reason, allowed, ms; or nil, message, code
    local function ask(verb, fence)
      local through = check_fence(conn, verb:lower(), fence, 1)
      local ok, answer, code = write(through, "BREAKER", words_for(verb))
      if not ok then
        return nil, answer, code
      end
      return answer[1], answer[2], answer[3] == 1, answer[4]
    end

    ---@param verb string
    ---@param fence? holdfast.Fence
    ---@return string? state
    ---@return string reason or message
    ---@return holdfast.Code? code
    local function state_after(verb, fence)
      local is, reason, code = ask(verb, fence)
      if not is then
        return nil, reason, code
      end
      return is, reason
    end

    ---@class holdfast.Circuit
    local circuit = {}

    --- Calls a function if the breaker allows it, and reports whether the function has
    --- [failed](#failures-of-your-functions).
    ---
    --- If Ctrl-C or `coroutine.close` ends `fn`, a probe is reported as failed, and any other call does not count. If
    --- the cluster cannot take the report, you still get the results of `fn`, and a probe expires after `cooldown`.
    ---
    --- Returns the results of `fn`. If the breaker denies the call, fails with `refused`, and the error has the seconds to
    --- wait in `retry_after`. If the breaker cannot be checked, the call fails without calling `fn`.
    ---
    --- ```text
    --- circuit.call(fn, ...)
    --- ```
    ---
    --- ```lua
    --- local function charge(amount)
    ---   return nil, "cannot charge " .. amount
    --- end
    --- local circuit = state.circuit("payments", { failures = 1 })
    --- print(circuit.call(charge, 25)) --> nil cannot charge 25
    --- local _, err = pcall(circuit.call, charge, 25)
    --- print(err.code, err.retry_after > 0) --> refused true
    --- ```
    ---@param fn function the call to protect
    ---@param ... any the arguments of `fn`
    ---@return any ... the results of fn; or nil, message, code
    function circuit.call(fn, ...)
      if type(fn) ~= "function" then
        bad_argument(1, "call", expected("function", fn))
      end
      local arguments = compat.pack(...)
      local is, reason, allowed, ms = ask("ALLOW")
      if not is then
        return nil, reason, allowed
      elseif not allowed then
        return nil, format("circuit breaker '%s' is %s", full:sub(#conn.prefix + 1), is), "refused", ms / 1000
      end
      local outcome = call_and_report(conn, words_for, is == "half-open", fn, arguments)
      if not outcome[1] then
        return errors.failure(conn, outcome)
      end
      return unpack(outcome, 2, outcome.n)
    end

    --- Checks whether a call is allowed. In the half-open state, an allowed call reserves a probe until you report its
    --- outcome or `cooldown` seconds pass.
    ---
    --- Returns whether the call is allowed, the state, and the seconds to wait before a retry.
    ---
    --- ```lua
    --- print(state.circuit("payments").allow()) --> true closed 0.0
    --- ```
    ---@param fence? holdfast.Fence
    ---@return boolean? allowed
    ---@return string state or message
    ---@return number|holdfast.Code|nil retry_after or code
    function circuit.allow(fence)
      local is, reason, allowed, ms = ask("ALLOW", fence)
      if not is then
        return nil, reason, allowed
      end
      return allowed, is, ms / 1000
    end

    --- Reports a successful call. A successful probe closes the breaker.
    ---
    --- Returns the new state and a reason, as `circuit.state` does.
    ---
    --- ```lua
    --- print(state.circuit("payments").success()) --> closed ok
    --- ```
    ---@param fence? holdfast.Fence
    ---@return string? state
    ---@return string reason or message
    ---@return holdfast.Code? code
    function circuit.success(fence)
      return state_after("SUCCESS", fence)
    end

    --- Reports a failed call, which may open the breaker.
    ---
    --- Returns the new state and a reason, as `circuit.state` does.
    ---
    --- ```lua
    --- local circuit = state.circuit("payments", { failures = 2, window = 600 })
    --- print(circuit.failure()) --> closed ok
    --- print(circuit.failure()) --> open failures
    --- ```
    ---@param fence? holdfast.Fence
    ---@return string? state
    ---@return string reason or message
    ---@return holdfast.Code? code
    function circuit.failure(fence)
      return state_after("FAILURE", fence)
    end

    --- Reads the state of the breaker without reserving a probe.
    ---
    --- Returns the state and a reason. The reason is `"ok"` (closed), `"cooldown"` (open), `"probe"` (a probe is available)
    --- or `"probes out"` (all probes are reserved). A call that changes the state returns the reason `"failures"`,
    --- `"probe failed"`, `"probe succeeded"` or `"reset"` instead.
    ---
    --- ```lua
    --- print(state.circuit("payments").state()) --> closed ok
    --- ```
    ---@param fence? holdfast.Fence
    ---@return string? state
    ---@return string reason or message
    ---@return holdfast.Code? code
    function circuit.state(fence)
      return state_after("STATE", fence)
    end

    --- Closes the breaker and clears its failure count.
    ---
    --- Returns `"closed", "reset"`.
    ---
    --- ```lua
    --- local circuit = state.circuit("payments", { failures = 1 })
    --- circuit.failure()
    --- print(circuit.reset()) --> closed reset
    --- ```
    ---@param fence? holdfast.Fence
    ---@return string? state
    ---@return string reason or message
    ---@return holdfast.Code? code
    function circuit.reset(fence)
      return state_after("RESET", fence)
    end

    return api.expose(conn, "circuit", circuit)
  end
end

return { bind = bind_limits }
