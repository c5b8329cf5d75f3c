--- state/transport/c_hosts.lua - protects the pipes in a host that is written in C, which may fork, close descriptors, and
--- run Lua signal handlers between any two instructions. go_hosts.lua has the same functions for gopher-lua.
local _ENV = require "state.runtime.standard"()
local compat = require "state.runtime.compat"
local descriptors = require "state.transport.descriptors"

local coroutine = coroutine or {} -- A host may lack this library.
local create, resume, status = coroutine.create, coroutine.resume, coroutine.status

local OUT_OF_DESCRIPTORS = { [23] = true, [24] = true } -- ENFILE and EMFILE.

local host = { open = descriptors.open, close = descriptors.close, READS_IN_PIECES = true }

--- Marks the pipes as lost in a forked child. The parent goes on using them.
---@param p holdfast.Pipes
function host.notice_fork(p)
  if not p.is_lost and p.process and not descriptors.is_same_process(p.process) then
    p.is_lost, p.is_inherited = true, true
    descriptors.close(p.requests)
    descriptors.close(p.replies)
  end
end

---@param p holdfast.Pipes
---@param name "requests"|"replies"
---@param mode string
---@return boolean is_open
local function reopen(p, name, mode)
  descriptors.close(p[name])
  local descriptor, _, errno = descriptors.open(p.paths[name], mode, p[name])
  if descriptor then
    descriptor.file:setvbuf(name == "requests" and "no" or "full")
    p[name] = descriptor
  elseif not OUT_OF_DESCRIPTORS[errno or 0] then
    p.is_lost = true
    descriptors.close(p.requests)
    descriptors.close(p.replies)
  end
  return descriptor ~= nil
end

--- Opens the pipes again if the host has closed them.
---@param p holdfast.Pipes
---@return boolean are_usable
function host.verify(p)
  host.notice_fork(p)
  return not p.is_lost and (descriptors.is_intact(p.replies) or reopen(p, "replies", "r"))
    and (descriptors.is_intact(p.requests) or reopen(p, "requests", "r+"))
end

--- Is the caller a finalizer, or a hook of LuaJIT, that runs inside `atomically`?
---@param p holdfast.Pipes
---@return boolean
function host.is_inside(p)
  local state = p.thread and status(p.thread)
  return state == "running" or state == "normal"
end

---@param p holdfast.Pipes
---@param body holdfast.PipesBody
---@param pause fun(): boolean?
---@param request? string
---@return string? body
---@return string? status
local function run(p, body, pause, request)
  p.thread = create and coroutine.running()
  if not host.verify(p) then
    return nil, nil
  end
  local reply, line = body(p, pause, request)
  return reply, line
end

--- Calls `body(p, pause, request)` in a coroutine. A signal handler is a hook of the main thread, so it runs only while
--- `body` pauses, and never between a request and its reply.
---@param p holdfast.Pipes
---@param body holdfast.PipesBody
---@param on_pause fun(): boolean? its result is that of `pause`
---@param request? string
---@return string? body
---@return string? status
function host.atomically(p, body, on_pause, request)
  if host.is_inside(p) then
    return nil, nil
  elseif not create then
    return run(p, body, on_pause, request)
  end
  local thread = create(run)
  local ok, reply, line = resume(thread, p, body, coroutine.yield, request)
  while status(thread) == "suspended" do
    ok, reply, line = resume(thread, on_pause())
  end
  if not ok then
    error(reply, 0)
  end
  return reply, line
end

---@param p holdfast.Pipes
local function finalize(p)
  if host.verify(p) then
    p.is_lost = true
    p.requests.file:write("*1\r\n$3\r\nend\r\n")
    descriptors.close(p.requests)
    descriptors.close(p.replies)
  end
end

--- Asks the bridge to keep the sessions when the host closes its descriptors. A finalizer ends them with the Lua state.
---@param p holdfast.Pipes new pipes
---@return string? request
function host.prepare(p)
  p.process = descriptors.process_mark()
  p.guard = compat.finalizer(function()
    finalize(p)
  end)
  return p.requests.info and p.replies.info and "*1\r\n$4\r\nkeep\r\n"
end

return host
