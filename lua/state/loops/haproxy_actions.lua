--- state/loops/haproxy_actions.lua - knows which action of HAProxy a coroutine runs, and can fail its request.
local _ENV = require "state.runtime.standard"()
local hosts = require "state.runtime.hosts"

local haproxy, running = rawget(_G, "core"), coroutine.running
local register_action = haproxy.register_action

local actions = {}

local txn_of, is_tcp = setmetatable({}, { __mode = "k" }), setmetatable({}, { __mode = "k" }) -- By coroutine, during an action.

---@param ... any
---@return any ... the arguments
local function leave_action(...)
  txn_of[running()], is_tcp[running()] = nil, nil
  return ...
end

---@param name string
---@param kinds string[]
---@param fn function
---@param ... any
function haproxy.register_action(name, kinds, fn, ...)
  local has_tcp_kind = table.concat(kinds, " "):find("tcp") ~= nil
  register_action(name, kinds, type(fn) ~= "function" and fn or function(txn, ...)
    txn_of[running()], is_tcp[running()] = txn, has_tcp_kind
    return leave_action(fn(txn, ...))
  end, ...)
end

--- May the caller be an action of a `tcp-request` or `tcp-response` rule?
---@return boolean
function actions.is_in_tcp_rule()
  return is_tcp[running()] == true
end

--- In an action, logs the error and replies with the status 500, or closes a TCP connection. It then never returns. After an
--- error, HAProxy would continue with its next rule, and the request would succeed although its work was not done.
---@param err any
function actions.fail_request(err)
  local txn = txn_of[running()]
  if txn then
    hosts.log("holdfast: an action has failed its request: " .. tostring(err))
    txn:done({ status = 500 })
  end
end

return actions
