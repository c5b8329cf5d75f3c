--- outage.lua - makes every request of this process fail, as it does when the cluster has no leader.
-- Load it before the first call of a client. Pauses take no time during an outage, so a client reaches its deadlines at once.
local core = require "state.transport"

local REQUESTS = { read = true, write = true, start = true, wait = true, wait_read = true, wait_unless = true, lengths = true }
local REQUEST_MS = 1000 -- How long a failed request appears to take.

local outage = { n_left = 0, skipped_ms = 0 }

-- The next n requests fail.
function outage.begin(n)
  outage.n_left = n
end

function outage.finish()
  outage.n_left = 0
end

local function failing(handle)
  return setmetatable({ inner = handle }, { __index = function(_, name)
    return handle[name] and function(_, ...)
      if not REQUESTS[name] or outage.n_left == 0 then
        return handle[name](handle, ...)
      end
      outage.n_left, outage.skipped_ms = outage.n_left - 1, outage.skipped_ms + REQUEST_MS
      return false, "no leader", "unavailable"
    end
  end })
end

local open, now_ms = core.open, core.now_ms

function core.open(options, parent)
  local handle, message, code = open(options, type(parent) == "table" and parent.inner or parent)
  return handle and failing(handle), message, code
end

function core.now_ms()
  return now_ms() + outage.skipped_ms
end
core.recent_ms = core.now_ms

for _, name in ipairs({ "pause", "sleep" }) do
  local wait = core[name]
  core[name] = function(ms)
    if outage.skipped_ms == 0 then
      return wait(ms)
    end
    outage.skipped_ms = outage.skipped_ms + ms
  end
end

return outage
