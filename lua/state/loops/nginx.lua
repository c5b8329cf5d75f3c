--- state/loops/nginx.lua - `event_loop = "nginx"`, which is the default inside nginx.
--
-- A waiting coroutine sleeps on a semaphore. ngx_lua can watch only its own sockets, so while calls wait, a timer listens
-- to the bell through a UDP socket on 127.0.0.1. Without that listener, calls check their requests every few milliseconds.
local _ENV = require "state.runtime.standard"()
local core = require "state.transport"
local ngx = require "ngx"
local raising = require "state.runtime.raising"
local requests = require "state.loops.nginx_requests"
local semaphore = require "ngx.semaphore"
local shutdown = require "state.loops.shutdown"
local threads = require "state.runtime.threads"
local waiters = require "state.loops.waiters"

local format, max, min = string.format, math.max, math.min

local RESTART_MS = 1000 -- A timer that has not started the listener by then has been dropped, or has failed.
local LISTEN_SECONDS_MIN = 0.25 -- Saves the calls of a quiet worker from starting a listener each.
local POLL_SECONDS = 0.01
local SLEEP_SECONDS_MAX = 0.25 -- nginx does not wake a sleeper when its worker begins to exit.
local RECEIVE_MS = 2147483647 -- nginx logs each timeout as an error.

local all = waiters.new()
local start_ms ---@type number? when a timer was last asked to start the listener

---@param waiter table a waiter, or a request of nginx_requests.lua
local function wake(waiter)
  if waiter.semaphore then
    waiter.semaphore:post(1)
  else
    requests.on_ring(waiter)
  end
end

--- Counts as a waiter for a while.
local function linger()
  local placeholder = { id = assert(waiters.new_id(all)), all = all }
  waiters.expect(placeholder)
  ngx.sleep(LISTEN_SECONDS_MIN)
  waiters.forget(placeholder)
end

---@param socket table
local function receive_rings(socket)
  local port, secret = assert(all.bell:listen()), format("%.17f%.17f", core.random(), core.random())
  assert(socket:setpeername("127.0.0.1", port))
  assert(socket:send(secret))
  assert(all.bell:accept(secret), "the datagram did not arrive")
  socket:settimeout(RECEIVE_MS)
  start_ms = nil
  ngx.thread.spawn(linger)
  waiters.deliver(all, wake)
  while all.n_expected > 0 do
    assert(socket:receive(1))
    waiters.deliver(all, wake)
  end
end

local function listen()
  if all.is_listening then
    return
  end
  local socket = ngx.socket.udp()
  all.is_listening = true
  local ok, err = pcall(receive_rings, socket)
  all.is_listening = false
  socket:close()
  if not ok then
    ngx.log(ngx.WARN, "holdfast: cannot listen on 127.0.0.1, so calls are slower: ", err)
  end
end

---@param waiter table
local function expect(waiter)
  waiters.expect(waiter)
  if not all.is_listening and not (start_ms and core.now_ms() - start_ms < RESTART_MS) then
    start_ms = core.now_ms()
    ngx.timer.at(0, listen)
  end
end

local loop = { can_yield = requests.can_yield, recycle = waiters.recycle, never_raises = true }

---@param seconds number
function loop.sleep(seconds)
  ngx.sleep(min(max(seconds, 0.001), SLEEP_SECONDS_MAX))
end

---@param seconds number
---@param fn fun(): boolean
---@return boolean
function loop.repeat_while(seconds, fn)
  return ngx.get_phase() ~= "init" and ngx.timer.at(0, function()
    repeat
      ngx.sleep(seconds)
    until not fn()
  end) ~= nil
end

---@return holdfast.Waiter|false waiter
---@return string? message
---@return holdfast.Code? code
function loop.take()
  return waiters.take(all)
end

---@param waiter holdfast.Waiter
---@param seconds number
function loop.wait(waiter, seconds)
  waiter.semaphore = waiter.semaphore or semaphore.new()
  expect(waiter)
  waiter.semaphore:wait(max(all.is_listening and seconds or min(seconds, POLL_SECONDS), 0.001))
  if not all.is_listening then
    waiters.deliver(all, wake)
  end
end

threads.use_host(requests.host(all, expect), core.nginx_is_yieldable)

---@return boolean
local function is_background()
  return requests.can_yield() and ngx.get_phase() == "timer" and threads.can_yield()
end

raising.use_scheduler({
  runs = requests.is_entry_thread,
  on_uncaught = function(err)
    if raising.is_error(err) and err.code == "stopped" and ngx.worker.exiting() and is_background() then
      ngx.log(ngx.NOTICE, "holdfast: ending a timer: ", tostring(err))
      ngx.exit(ngx.OK)
    end
  end,
})

shutdown.use_host({
  is_exiting = ngx.worker.exiting,
  is_background = is_background,
  end_task = function()
    ngx.log(ngx.WARN, "holdfast: ending a timer that keeps waiting although its worker is exiting")
    ngx.exit(ngx.ERROR)
  end,
})

return loop
