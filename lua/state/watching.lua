--- state/watching.lua - every change of keys below a prefix, in order.
-- HISTORY answers from the node that is asked. One that is cut off from the others hears of nothing: so a question lasts
-- BLOCK_MS_MAX at most, and after an empty answer a read finds a node that hears.
local core = require "state.transport"
local check = require "state.check"
local integers = require "state.integers"
local link = require "state.link"
local owners = require "state.owners"

local ipairs, type = ipairs, type
local format, sub = string.format, string.sub
local bad_argument, expected, check_fields, check_string = check.bad_argument, check.expected, check.fields, check.string
local wait_milliseconds = check.wait_milliseconds
local read, wait_read = link.read, link.wait_read

local BLOCK_MS_MAX = 10000
local WATCH_OPTIONS = { from = true, timeout = true }

---@class holdfast.Change
---@field key? string the key, or nil for the event `"flushall"`
---@field event string the name of the Redis keyspace event, such as `"set"`, `"del"` or `"expired"`; or `"flushall"`
---@field version integer the version of the change

---@class holdfast.WatchOptions
---@field from? integer deliver the changes after this version (default: the changes from now on)
---@field timeout? number seconds until the watch ends (default: no limit)

-- The third argument of watch -> the version to go on after, milliseconds; each nil when not given. Or nil, nil, reason
local function watch_options(options)
  local from = options.from
  local ms, why
  if from ~= nil and not check.version(from) then
    return nil, nil, check.invalid("from: non-negative integer", from)
  end
  if options.timeout ~= nil then
    ms, why = wait_milliseconds(options.timeout)
    if not ms then
      return nil, nil, "timeout: " .. why
    end
  end
  return check.version(from), ms
end

-- The changes from version `next` on, waiting for them up to `ms`. -> true, changes, next; or false, message, code
local function changes_from(conn, prefix, next, ms)
  local ok, answer, code
  if ms > 0 then
    ms = ms < BLOCK_MS_MAX and ms or BLOCK_MS_MAX
    ok, answer, code = wait_read(conn, ms, "HISTORY", prefix, "FROM", integers.text(next), "BLOCK", format("%d", ms))
  else
    ok, answer, code = read(conn, "HISTORY", prefix, "FROM", integers.text(next))
  end
  if not ok then
    return false, answer, code
  end
  local before = conn.watched_replacements
  conn.watched_replacements = owners.count(conn, "replacements")
  if next ~= 0 and before and before ~= conn.watched_replacements then
    return false, format("version %s is from a cluster that was replaced; read the keys again", integers.text(next - 1)), "refused"
  end
  return true, answer[1], answer[2]
end

-- One after the other, until fn has enough. -> the version of the last one it had, or nil when it wants more
local function hand_out(conn, changes, fn)
  for _, change in ipairs(changes) do
    local version, event, key = change[1], change[2], change[3]
    local name = event ~= "flushall" and sub(key, #conn.prefix + 1) or nil
    if fn({ key = name, event = event, version = version }) == false then
      return version
    end
  end
end

local function bind_watching(state, conn)
  ---@class holdfast.State
  local s = state

  --- Calls a function for every change of the keys that start with a prefix. Each change is delivered once and in
  --- order, including expiry. The call blocks until `fn` returns `false` or the timeout expires. A change does not
  --- include the value, so read the key if you need it.
  ---
  --- Returns the version to pass as `from` to resume the watch. On failure, returns `nil, message, code`, followed by
  --- that version if it is known. The code `refused` means that the watch cannot resume, so you must read the keys
  --- again. This happens if the history since `from` has been discarded, if the cluster has not reached that version,
  --- or if the cluster has been replaced.
  ---
  --- ```lua
  --- local start = assert(state.stats()).revision
  --- assert(state.set("config:retries", 3))
  --- assert(state.delete("config:retries"))
  ---
  --- assert(state.watch("config:", function(change)
  ---   print(change.event, change.key)
  ---   return change.event ~= "del" -- false ends the watch.
  --- end, { from = start, timeout = 60 }))
  --- --> set config:retries
  --- --> del config:retries
  --- ```
  ---@param prefix string the start of the keys to watch, or `""` for all keys
  ---@param fn fun(change: holdfast.Change): boolean? called with a table that describes each change
  ---@param options? holdfast.WatchOptions
  ---@return integer? version
  ---@return string? message
  ---@return holdfast.Code? code
  ---@return integer? resume_version only on failure
  function s.watch(prefix, fn, options)
    local full = conn.prefix .. check_string("watch", prefix, 1)
    if type(fn) ~= "function" then
      bad_argument(2, "watch", expected("function", fn))
    elseif options ~= nil and type(options) ~= "table" then
      bad_argument(3, "watch", expected("options (table)", options))
    end
    check_fields("watch", options or {}, 3, WATCH_OPTIONS)
    local from, ms, why = watch_options(options or {})
    if why then
      bad_argument(3, "watch", why)
    end
    local deadline = ms and core.now_ms() + ms
    local next, left = from and from + 1 or 0, 0
    while true do
      local ok, changes, after = changes_from(conn, full, next, left)
      if ok and #changes == 0 and left > 0 then
        local there, message, code = read(conn, "EXISTS", full .. "x")
        if not there then
          ok, changes, after = false, message, code
        end
      end
      if not ok then
        return nil, changes, after, next ~= 0 and next - 1 or nil
      end
      local last = hand_out(conn, changes, fn)
      if last then
        return last
      end
      next = after
      left = deadline and deadline - core.now_ms() or BLOCK_MS_MAX
      if left <= 0 then
        return next - 1
      end
    end
  end
end

return { bind = bind_watching }
