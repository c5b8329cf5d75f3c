--- state/transport/go_hosts.lua - the functions of c_hosts.lua for gopher-lua, which never forks and has no hooks.
--
-- After a canceled context, gopher-lua runs no more Lua code, and it has no finalizers. But when the host closes the
-- state, it closes the files of io.tmpfile. The bridge watches such a file, the sentinel, and then closes the sessions.
local _ENV = require "state.runtime.standard"()
local modules = require "state.runtime.modules"

local host = { READS_IN_PIECES = false }

---@param path string
---@param mode string
---@return holdfast.Descriptor? descriptor
---@return string? message
function host.open(path, mode)
  local file, message = io.open(path, mode)
  return file and { file = file }, message
end

---@param descriptor holdfast.Descriptor
function host.close(descriptor)
  descriptor.file:close()
end

function host.notice_fork() end

---@param p holdfast.Pipes
---@return boolean
function host.verify(p)
  return not p.is_lost
end

---@return boolean
function host.is_inside()
  return false
end

---@param p holdfast.Pipes
---@param body holdfast.PipesBody
---@param on_pause fun(): boolean?
---@param request? string
---@return string? body
---@return string? status
function host.atomically(p, body, on_pause, request)
  if p.is_lost then
    return nil, nil
  end
  local reply, line = body(p, on_pause, request)
  return reply, line
end

--- Sloth Runner closes the state of a workflow before it runs the tasks, which may rely on a lock of the workflow.
---@return boolean
local function is_sloth_workflow()
  local globals = modules.ARE_PER_STATE and modules.running_state() or _G
  return rawget(globals, "task") and rawget(globals, "workflow") and not rawget(globals, "__task_context")
end

---@return string? name of a deleted file, without its directory
local function open_sentinel()
  local file = io.tmpfile and os.remove and io.tmpfile()
  if not file then
    return nil
  end
  local _, message = file:seek("set", -1) -- Only an error message has the file's path.
  local path, name = (message or ""):match("^seek (.*/([^/]+)): [^:]*$")
  return path and os.remove(path) and name
end

local sentinel ---@type string?

---@return string? request
function host.prepare()
  if not sentinel and not is_sloth_workflow() then
    sentinel = open_sentinel()
  end
  return sentinel and "*2\r\n$8\r\nsentinel\r\n$" .. #sentinel .. "\r\n" .. sentinel .. "\r\n"
end

return host
