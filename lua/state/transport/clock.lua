--- state/transport/clock.lua - time and random numbers without the C module. Plain Lua has no clock finer than a second
--- and cannot sleep, so the bridge does both. The fallbacks keep deadlines working while no bridge can be started.
local _ENV = require "state.runtime.standard"()
local pipes = require "state.transport.pipes"

local ceil, floor, format, max = math.ceil, math.floor, string.format, math.max

local SLEEP_MS_MAX, PAUSE_MS_MAX = 24 * 3600 * 1000, 60000
local MODULUS, MULTIPLIER = 2147483647, 48271 -- Park and Miller's generator. Its products are exact in a float.

local last = pipes.clock
local has_no_program = false -- Only a request to the cluster tries to start the bridge again.
local wall_offset_ms ---@type number?
local seed ---@type number?
local seeded_for ---@type holdfast.Pipes? a forked child has other pipes, and must not repeat its parent's numbers

local clock = {}

---@param path string
---@param what string|integer a format of file:read
---@return string?
local function read_file(path, what)
  local file = io and io.open and io.open(path, "rb")
  if not file then
    return nil
  end
  local text = file:read(what)
  file:close()
  return text
end

--- /proc/uptime has the bridge's clock, in steps of 10 ms.
---@return number
local function own_now_ms()
  local seconds, hundredths = (read_file("/proc/uptime", "*l") or ""):match("^(%d+)%.(%d%d)")
  if seconds then
    return tonumber(seconds) * 1000 + tonumber(hundredths) * 10
  end
  wall_offset_ms = wall_offset_ms or last.recent_ms - os.time() * 1000
  return os.time() * 1000 + wall_offset_ms
end

---@param ms integer
---@param send fun(p: holdfast.Pipes, request: string): string?
---@return boolean has_slept
local function sleep_in_bridge(ms, send)
  local p = pipes.get(has_no_program)
  has_no_program = not p
  return p ~= nil and send(p, "*2\r\n$5\r\nsleep\r\n" .. pipes.bulk(format("%d", ms))) ~= nil
end

--- Milliseconds on a clock that nobody sets.
---@return integer
function clock.now_ms()
  if not sleep_in_bridge(0, pipes.exchange) then
    last.recent_ms = max(last.recent_ms, own_now_ms())
  end
  return last.recent_ms
end

---@return integer ms the value of `now_ms` at the last reply
function clock.recent_ms()
  return last.recent_ms
end

---@param ms number
function clock.sleep(ms)
  if not (ms >= 0 and ms <= SLEEP_MS_MAX) then
    error("bad argument #1 to 'sleep' (out of range)", 2)
  end
  local until_ms = clock.now_ms() + ms
  if sleep_in_bridge(ceil(ms), pipes.wait) then
    return
  end
  local left_ms = ceil(until_ms - clock.now_ms())
  local process = left_ms > 0 and io and io.popen and io.popen(format("exec sleep %de-3 2>/dev/null", left_ms))
  if process then
    process:close()
  end
end

--- Leaves math.random alone, because a program may depend on its sequence.
---@return number x from 0 to below 1
function clock.random()
  local p = pipes.get(true)
  if not seed or p ~= seeded_for then
    seeded_for = p
    local bytes, mixed = read_file("/dev/urandom", 8) or tostring({}) .. os.time(), 0
    for i = 1, #bytes do
      mixed = (mixed * 256 + bytes:byte(i)) % (MODULUS - 1)
    end
    seed = mixed + 1
  end
  seed = seed * MULTIPLIER % MODULUS
  return (seed - 1) / (MODULUS - 1)
end

--- Sleeps for a random part of `ms`.
---@param ms number
function clock.pause(ms)
  if not (ms >= 0 and ms <= PAUSE_MS_MAX) then
    error("bad argument #1 to 'pause' (out of range)", 2)
  end
  clock.sleep(floor(ms * clock.random() + 0.5))
end

return clock
