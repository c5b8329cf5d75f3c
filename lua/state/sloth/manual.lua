--- state/sloth/manual.lua - the functions in which `as_state` differs from the default client.
local _ENV = require "state.runtime.standard"()
local check = require "state.session.check"
local compat = require "state.runtime.compat"
local integers = require "state.runtime.integers"
local link = require "state.session.link"
local ttls = require "state.sloth.ttls"

--- Sloth Runner stores a number from a million up, such as a Unix time, as text like "1e+06". Imported keys have that
--- text, and so have those that `adopt` of version 0.4 has written.
---@param answer any the reply of VGET
---@return number? number nil for any other value
local function number_with_exponent(answer)
  local text = answer and answer[2] == "raw" and answer[1]
  local number = text and text:find("^%-?%d%.?%d*e%+%d%d$") and compat.number(text) or nil
  return integers.whole(number) or number
end

---@param sloth table receives the functions
---@param conn table
local function bind(sloth, conn)
  local state = conn.functions

  function sloth.get(key, default)
    local ok, answer, code = link.read(conn, "VGET", check.key(conn, "get", key))
    if not ok then
      return nil, answer, code
    elseif not answer then
      return default
    end
    local number = number_with_exponent(answer)
    if number then
      return number
    end
    return link.decode(answer, key)
  end

  function sloth.compare_swap(key, old, ...)
    local expected = old
    if type(old) == "number" then
      local ok, answer, code = link.read(conn, "VGET", check.key(conn, "compare_swap", key))
      if not ok then
        return false, answer, code
      end
      expected = answer and number_with_exponent(answer) == old and answer[1] or old
    end
    return state.compare_swap(key, expected, ...)
  end

  sloth.compare_and_swap = sloth.compare_swap

  function sloth.set(key, value, ttl)
    return state.set(key, value, ttls.as_options(ttl))
  end

  ttls.bind_try_lock(sloth, conn)
end

return { bind = bind }
