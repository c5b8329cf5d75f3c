--- state/runtime/hosts.lua - recognizes the program that embeds Lua, and writes to its log.
local _ENV = require "state.runtime.standard"()

local hosts = {}

---@param value any
---@param name string
---@return table? value if it is a table that has this function
local function having(value, name)
  return type(value) == "table" and type(rawget(value, name)) == "function" and value or nil
end

local ngx = having(package and package.loaded.ngx, "log")
local haproxy = having(rawget(_G, "core"), "register_fetches")
local vim = having(rawget(_G, "vim"), "in_fast_event") -- The threads of Neovim lack this function.

--- The server whose requests share this Lua state, which is also the name of its event loop.
---@type "nginx"|"haproxy"|nil
hosts.server = haproxy and "haproxy" or ngx and ngx.config.subsystem == "http" and "nginx" or nil

--- Before version 0.11, Neovim crashes if a callback of luv ends with an error that is not a string.
---@return boolean
function hosts.crashes_on_object()
  return vim ~= nil and vim.in_fast_event() and vim.version().major == 0 and vim.version().minor < 11
end

--- Standard error is the last choice, because a daemon discards it and an editor draws over it.
---@param text string
function hosts.log(text)
  if ngx then
    ngx.log(ngx.ERR, text)
  elseif haproxy then
    haproxy.Warning(text)
  elseif vim and vim.in_fast_event() then
    vim.schedule(function() hosts.log(text) end)
  elseif vim then
    vim.notify(text, vim.log.levels.WARN)
  elseif io and io.stderr then
    io.stderr:write(text .. "\n")
  end
end

return hosts
