--- state/limits.lua - rate limits and circuit breakers that all workers share; each call is one step of the cluster.
local api = require "state.api"
local check = require "state.check"
local compat = require "state.compat"
local integers = require "state.integers"
local link = require "state.link"

local ipairs, type = ipairs, type
local format = string.format
local unpack = compat.unpack
local bad_argument, expected, milliseconds = check.bad_argument, check.expected, check.milliseconds
local check_key, check_fields, check_fence = check.key, check.fields, check.fence
local write = link.write

local RATE_MAX = 1000000
local LIMIT_OPTIONS = { cost = true, burst = true, algo = true }
local CIRCUIT_OPTIONS = { failures = true, window = true, cooldown = true, probes = true }

-- The server has tighter limits for two options. A value between such a limit and RATE_MAX is rejected by the server.
local CIRCUIT_MAX = { failures = 1000, probes = 100 }

local function check_count(name, value, n, least, what, most)
  if not integers.whole(value) or value < least or value > RATE_MAX then
    bad_argument(n, name, check.invalid(format("%sinteger from %d to %d", what or "", least, most or RATE_MAX), value))
  end
  return format("%d", value)
end

local function check_seconds(name, value, n, what)
  local ms, why = milliseconds(value)
  if not ms then
    bad_argument(n, name, (what or "") .. why)
  end
  return ms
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
        or check_seconds("circuit", value, 2, word .. ": ")
    end
  end
  return words
end

---@class holdfast.RateLimitOptions
---@field cost? integer how many calls this call counts as, up to `limit` or `burst`; 0 only checks (default: 1)
---@field algo? "window"|"gcra" the algorithm (default: `"window"`)
---@field burst? integer for `"gcra"` only: the number of calls allowed at once (default: `limit`)

---@class holdfast.CircuitOptions
---@field failures? integer the number of failures that opens the breaker, up to 1,000 (default: 5)
---@field window? number seconds for which a failure counts (default: 60)
---@field cooldown? number seconds for which the breaker stays open (default: 30)
---@field probes? integer the number of concurrent trial calls, up to 100 (default: 1)

local function bind_limits(state, conn)
  ---@class holdfast.State
  local s = state

  --- Atomically checks a rate limit that all clients share, and counts the call if it is allowed. A call that is not
  --- allowed does not count. The function never waits.
  ---
  --- The default algorithm, `"window"`, allows at most `limit` calls in any period of `window` seconds. It counts in
  --- steps of 1/32 of the window, so a call can count for up to one step longer. `"gcra"` spaces calls evenly and allows
  --- `burst` calls at once, so one period can contain up to `limit + burst` calls. All clients must use the same
  --- algorithm for a key.
  ---
  --- Returns whether the call is allowed, the number of calls that remain, and the seconds to wait before a retry (0 if
  --- the call is allowed). On failure, returns `nil, message, code`.
  ---
  --- ```lua
  --- for _ = 1, 3 do
  ---   local allowed, remaining, retry_after = state.rate_limit("api", 2, 3600)
  ---   if allowed == nil then
  ---     error(remaining) -- On failure, the second result is the message.
  ---   end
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
  function s.rate_limit(key, limit, window, options)
    local full = check_key(conn, "rate_limit", key)
    local rate = check_count("rate_limit", limit, 2, 1)
    local per = check_seconds("rate_limit", window, 3)
    local algo, words = limit_words(options, 4)
    local ok, answer, code = write(conn, "LIMIT", full, "ALGO", algo, "RATE", rate, "PER", per, unpack(words))
    if not ok then
      return nil, answer, code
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
  --- local function call_api() return true end
  --- local circuit = state.circuit("payments", { failures = 3, cooldown = 10 })
  ---
  --- local allowed, message = circuit.allow()
  --- assert(allowed ~= nil, message)
  --- if allowed then
  ---   local report = call_api() and circuit.success or circuit.failure
  ---   print(assert(report())) --> closed ok
  --- end
  --- ```
  ---@param name holdfast.Key
  ---@param options? holdfast.CircuitOptions
  ---@return holdfast.Circuit
  function s.circuit(name, options)
    local full, words = check_key(conn, "circuit", name), circuit_words(options)

    -- -> state, reason, allowed, ms; or nil, message, code
    local function ask(verb, fence)
      local through = check_fence(conn, verb:lower(), fence, 1)
      local ok, answer, code = write(through, "BREAKER", full, verb, unpack(words))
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

    --- Checks whether a call is allowed. In the half-open state, an allowed call reserves a probe until you report its
    --- outcome or `cooldown` seconds pass.
    ---
    --- Returns whether the call is allowed, the state, and the seconds to wait before a retry. On failure, returns
    --- `nil, message, code`.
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
    --- Returns the new state and a reason, as `circuit.state` does. On failure, returns `nil, message, code`.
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
    --- Returns the new state and a reason, as `circuit.state` does. On failure, returns `nil, message, code`.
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
    --- Returns the state and a reason. The reason is `"ok"` (closed), `"cooldown"` (open), `"probe"` (a probe is
    --- available) or `"probes out"` (all probes are reserved). A call that changes the state returns the reason
    --- `"failures"`, `"probe failed"`, `"probe succeeded"` or `"reset"` instead. On failure, returns
    --- `nil, message, code`.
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
    --- Returns `"closed", "reset"`. On failure, returns `nil, message, code`.
    ---
    --- ```lua
    --- local circuit = state.circuit("payments", { failures = 1 })
    --- assert(circuit.failure())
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
