-- Calls an API under a rate limit and a circuit breaker that all workers share. Together, the
-- workers make at most 10 calls an hour. After 3 failures, they make no calls for 5 minutes.
--
-- Usage: lua rate_limited_api_client.lua [CALLS]
-- Set API_FAILS=1 to simulate an outage of the API. The exit status is 1 if a call failed.

local state = require("holdfast").connect({ timeout = 30 })
local calls = tonumber((assert((arg[1] or "4"):match("^%d+$"), "CALLS must be an integer")))
local circuit = state.circuit("api:circuit", { failures = 3, window = 300, cooldown = 300 })

-- Replace this function with your request.
local function call_api()
  return os.getenv("API_FAILS") == nil
end

-- Returns true if a call is allowed now. Otherwise returns false, a reason and the seconds to wait.
local function may_call()
  local within_limit, _, next_slot = state.rate_limit("api:rate", 10, 3600)
  if not within_limit then
    return false, "rate limit reached", next_slot
  end

  -- Ask the breaker last, because it may reserve a trial call whose outcome must be reported.
  local allowed, circuit_state, retry_after = circuit.allow()
  return allowed, "circuit is " .. circuit_state, retry_after
end

local all_succeeded = true
for i = 1, calls do
  local allowed, reason, retry_after = may_call()
  if not allowed then
    print(string.format("call %d skipped: %s; retry in %.0f s", i, reason, retry_after))
  elseif call_api() then
    circuit.success()
    print(string.format("call %d succeeded", i))
  else
    circuit.failure()
    print(string.format("call %d failed", i))
    all_succeeded = false
  end
end
os.exit(all_succeeded and 0 or 1)
