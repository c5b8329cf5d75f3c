--- state/data/listing.lua - reads the keys with a prefix in order, with VLIST.
local _ENV = require "state.runtime.standard"()
local link = require "state.session.link"
local restrictions = require "state.session.restrictions"

local ipairs = ipairs
local sub = string.sub

local PAGE_KEYS = "10000" -- The server also ends a page after about 4 MiB.

---@class holdfast.ListedKey
---@field key string without the namespace
---@field bytes? string nil unless the key holds a string or a typed value, or if values were not requested
---@field kind? string

--- Calls fn for each key until fn returns false.
---@param conn table
---@param prefix string with the namespace
---@param with_values boolean?
---@param fn fun(listed: holdfast.ListedKey, revision: integer): boolean? revision: that of the first page
---@return integer? revision of the first page; a watch that continues after it misses no change
---@return string? message
---@return holdfast.Code? code
local function each(conn, prefix, with_values, fn)
  local from, revision, options = prefix, nil, { not with_values and "KEYSONLY" or nil }
  repeat
    local ok, page, code = link.read(conn, "VLIST", prefix, "FROM", from, "COUNT", PAGE_KEYS, options)
    if not ok then
      return nil, page, code
    end
    ---@cast page table
    from, revision = page[2], revision or page[3]
    for _, entry in ipairs(page[1]) do
      local fields = with_values and entry or { entry }
      if next(conn.restrictions) then
        restrictions.note_reads(conn, { fields[1] })
      end
      local key = sub(fields[1], #conn.prefix + 1)
      if fn({ key = key, bytes = fields[2] or nil, kind = fields[3] }, revision) == false then
        return revision
      end
    end
  until not from
  return revision
end

return { each = each }
