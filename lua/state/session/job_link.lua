--- state/session/job_link.lua - sends the commands of queues, workflows and schedules, and reads their replies.
local _ENV = require "state.runtime.standard"()
local core = require "state.transport"
local integers = require "state.runtime.integers"
local lines = require "state.session.lines"
local link = require "state.session.link"
local loop = require "state.session.loop"

local min, sub = math.min, string.sub

local WAIT_MS_MAX = 60000 -- Of one request. A longer wait takes several.
local READ_WAIT_MS_MAX = 10000 -- A node that is cut off cannot wake its readers.
local PAUSE_MS = 200 -- Upper bound of the random pause before a wait is repeated.

-- `holdfast test` sets the variable, so that it can crash a worker between any two writes.
local job_link = { WAIT_MS_MAX = WAIT_MS_MAX, COMBINES_WRITES = (os.getenv("HOLDFAST_SEPARATE_WRITES") or "") == "" }

--- Can the same request succeed once the cluster has recovered?
---@param code holdfast.Code?
---@return boolean
function job_link.is_temporary(code)
  return code == "unavailable" or code == "unknown" or code == "session_expired"
end

--- The transport leaves REFUSED without a code, because `state.command` reports it as `command_error`.
---@param ok boolean
---@param reply any
---@param code holdfast.Code?
---@return boolean ok
---@return any reply or message
---@return holdfast.Code? code
function job_link.translate(ok, reply, code)
  if code == "protocol" and sub(reply, 1, 8) == "REFUSED " then
    return false, reply, "refused"
  end
  return ok, reply, code
end

---@param conn table
---@param ... any
---@return boolean ok
---@return any reply or message
---@return holdfast.Code? code
function job_link.read(conn, ...)
  return job_link.translate(link.read(conn, ...))
end

---@param conn table
---@param ... any
---@return boolean ok
---@return any reply or message
---@return holdfast.Code? code
function job_link.write(conn, ...)
  return job_link.translate(link.write(conn, ...))
end

--- Sends a blocking command that changes nothing, until it has a reply or `ms` have passed. Outages do not end the wait.
---@param conn table
---@param ms integer
---@param words string[] the command without its last argument, which is the time to wait
---@param label string what the command waits for, such as "job '7'"
---@return any reply nil on failure
---@return string? message
---@return holdfast.Code? code
function job_link.wait(conn, ms, words, label)
  local deadline, at, line = core.now_ms() + ms, #words + 1, table.concat(words, " ")
  local function request(left_ms)
    words[at] = integers.text(min(left_ms, READ_WAIT_MS_MAX))
    return left_ms, job_link.translate(link.wait_read(conn, min(left_ms, READ_WAIT_MS_MAX), words))
  end
  while true do
    local wait_ms, ok, reply, code = lines.wait(conn, line, 1, deadline, request)
    if ok and reply then
      return reply, nil, nil
    elseif not ok and not job_link.is_temporary(code) then
      return nil, reply, code
    elseif core.now_ms() >= deadline or ok and wait_ms < READ_WAIT_MS_MAX then
      return nil, ok and "timeout waiting for " .. label or reply, ok and "timeout" or "unavailable"
    elseif not ok then
      loop.pause(conn, PAUSE_MS)
    end
  end
end

--- Converts a map, which arrives as alternating names and values. A nil value is left out.
---@param flat any[]
---@param into? table receives the fields (default: a new table)
---@return table<string, any>
function job_link.fields(flat, into)
  local fields = into or {}
  for i = 1, #flat, 2 do
    fields[flat[i]] = flat[i + 1] or nil
  end
  return fields
end

---@param ms? integer
---@return number? seconds
function job_link.seconds(ms)
  return ms and ms / 1000
end

--- Decodes a payload or a result for display. A value that this client cannot decode remains a string.
---@param bytes? string
---@param kind string
---@return any
function job_link.value(bytes, kind)
  if not bytes then
    return nil
  end
  local value = core.decode(bytes, kind)
  if value == nil then
    return bytes
  end
  return value
end

--- Sends the queue's options before its first write.
---@param queue holdfast.QueueState
---@return boolean ok
---@return string? message
---@return holdfast.Code? code
function job_link.configure(queue)
  if queue.is_configured or not queue.config[1] then
    return true, nil, nil
  end
  local ok, message, code = job_link.write(queue.conn, "QUEUE", "CONFIG", queue.full, queue.config)
  if not ok then
    return false, message, code == "unknown" and "unavailable" or code -- The caller's own write was not sent.
  end
  queue.is_configured = true
  return true, nil, nil
end

return job_link
