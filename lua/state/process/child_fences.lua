--- state/process/child_fences.lua - the variable HOLDFAST_FENCES, with which the CLI fences the writes of a command.
local _ENV = require "state.runtime.standard"()
local fences = require "state.session.fences"
local integers = require "state.runtime.integers"
local link = require "state.session.link"

local child_fences = {}

---@param text string
---@return string
local function hex(text)
  local digits = text:gsub(".", function(char)
    return ("%02x"):format(char:byte())
  end)
  return digits
end

---@param identity any the reply to MEMBER DISCOVER
---@param name string
---@return string
local function field(identity, name)
  return identity:match(name .. ":(%x*)") or ""
end

--- Adds the variable for the locks of the running task's blocks, after those that this process has inherited.
---@param conn table
---@param variables table<string, string|false>
---@param lock? holdfast.Fenced that the command runs under
---@return boolean ok
---@return string? message
---@return holdfast.Code? code
function child_fences.add(conn, variables, lock)
  local locks = fences.current(conn, lock)
  if not locks[1] then
    return true, nil, nil
  end
  local ok, identity, code = link.read(conn, "MEMBER", "DISCOVER")
  if not ok then
    return false, identity, code
  end
  local cluster = field(identity, "cluster_id") .. field(identity, "cluster_identity")
  local inherited = os.getenv("HOLDFAST_FENCES")
  local entries = { inherited ~= "" and inherited or nil }
  for _, each in ipairs(locks) do
    entries[#entries + 1] = ("%s:%s:%s"):format(cluster, integers.text(each.token), hex(each.full))
  end
  variables.HOLDFAST_FENCES = table.concat(entries, " ")
  return true, nil, nil
end

return child_fences
