--- state/data/watching.lua - every change of keys below a prefix, in order.
-- A node serves HISTORY from its own memory, so a partitioned node reports no changes and no error. A request therefore
-- waits at most BLOCK_MS_MAX, and a linearizable read after an empty reply moves the client to a connected node.
local _ENV = require "state.runtime.standard"()
local core = require "state.transport"
local check = require "state.session.check"
local compat = require "state.runtime.compat"
local integers = require "state.runtime.integers"
local link = require "state.session.link"
local listing = require "state.data.listing"
local loop = require "state.session.loop"
local owners = require "state.session.owners"
local raising = require "state.runtime.raising"
local reasons = require "state.runtime.reasons"

local ipairs, type = ipairs, type
local insert, remove = table.insert, table.remove
local format, sub = string.format, string.sub
local bad_argument, expected = check.bad_argument, check.expected
local check_fields = check.fields
local wait_milliseconds = check.wait_milliseconds
local read, wait_read = link.read, link.wait_read

local BLOCK_MS_MAX = 10000
local RETRY_PAUSE_MS = 200
local PARTIAL_MAX = 64 -- A client remembers so many watches that ended between two changes of one version.
local WATCH_OPTIONS = { from = true, initial = "flag", timeout = true, wait = true, values = "flag" }
local OMITTED = { notstring = "wrong_type", toolarge = "too_large", compacted = "compacted" } -- By HISTORY's reason.

---@class holdfast.Change
---@field key? string the key, or nil for the events `"flushall"` and `"listed"`
---@field event string a Redis keyspace event, such as `"set"` or `"del"`; or `"flushall"`, `"existing"` or `"listed"`
---@field version integer the version of the change
---@field more? boolean true if the next change has the same version, as `"rename_to"` has after `"rename_from"`
---@field value? any with `values`: the key's value at that version; nil if the key was removed or the value is omitted
---@field omitted? "compacted"|"too_large"|"wrong_type" with `values`: why the value of an existing key is missing

---@class holdfast.WatchOptions
---@field from? integer deliver the changes after this version (default: the changes from now on)
---@field initial? boolean first deliver the existing keys; not with `from` (default: false)
---@field wait? number seconds until the watch ends (default: no limit)
---@field timeout? number another name for `wait`
---@field values? boolean include the value in each change (default: false)

-- The third argument of watch -> the version to go on after, milliseconds; each nil when not given. Or nil, nil, reason
local function watch_options(options)
  local from = options.from
  local ms, why
  if from ~= nil and not check.version(from) then
    return nil, nil, check.invalid("from: non-negative integer", from)
  elseif from ~= nil and options.initial then
    return nil, nil, "the options from and initial cannot be combined"
  end
  local name = options.wait ~= nil and "wait" or "timeout"
  if options[name] ~= nil then
    ms, why = wait_milliseconds(options[name])
    if not ms then
      return nil, nil, name .. ": " .. why
    end
  end
  return check.version(from), ms, nil
end

-- A watch is a table of:
--   conn, prefix, with_values
--   next          the version to continue with; 0 means "from now on"
--   delivered     how many changes of version `next` an earlier watch has delivered
--   partial       the note that the earlier watch left (remember_partial)
--   deadline      in the time of core.now_ms, or nil
--   has_started   a node has replied

--- Calls the user's function. A failure that it returns ends the watch as an error of the function does.
---@param fn function
---@param change table
---@return boolean ends_watch
local function is_last(fn, change)
  local results = compat.pack(fn(change)) -- In gopher-lua, an assignment can fill missing results with stale values.
  local reason = reasons.of_results(results[1], results[2], results[3])
  if reason then
    raising.failure("failed", "the function of the watch has failed: " .. reason)
  end
  return results[1] == false
end

---@param watch table
---@return number ms at most BLOCK_MS_MAX
local function time_left(watch)
  local left = watch.deadline and watch.deadline - core.now_ms() or BLOCK_MS_MAX
  return left < BLOCK_MS_MAX and left or BLOCK_MS_MAX
end

--- Sends HISTORY once. The first request of a watch does not wait.
---@param watch table
---@return boolean ok
---@return any page the changes and the next version; or a message
---@return holdfast.Code? code
local function request_page(watch)
  local conn, ms = watch.conn, watch.has_started and time_left(watch) or 0
  local from, words = integers.text(watch.next), { watch.with_values and "WITHVALUES" or nil }
  if ms <= 0 then
    return read(conn, "HISTORY", watch.prefix, "FROM", from, words)
  end
  local ok, page, code = wait_read(conn, ms, "HISTORY", watch.prefix, "FROM", from, "BLOCK", integers.text(ms), words)
  if ok and #page[1] == 0 then
    local is_connected, message, why = read(conn, "EXISTS", watch.prefix .. "x")
    if not is_connected then
      return false, message, why
    end
  end
  return ok, page, code
end

--- As request_page, but a watch that has started outlasts an outage until its deadline.
---@param watch table
---@return boolean ok
---@return any page or message
---@return holdfast.Code? code
local function next_page(watch)
  local conn = watch.conn
  local ok, page, code = request_page(watch)
  while code == "unavailable" and watch.has_started and time_left(watch) > 0 do
    loop.pause(conn, RETRY_PAUSE_MS)
    if time_left(watch) <= 0 then
      break -- A request that does not wait would succeed on a node without a quorum.
    end
    ok, page, code = request_page(watch)
  end
  if not ok then
    return false, page, code
  end
  watch.has_started = true
  local before = conn.watched_replacements
  conn.watched_replacements = owners.count(conn, "replacements")
  if watch.next ~= 0 and before and before ~= conn.watched_replacements then
    local version = integers.text(watch.next - 1)
    return false, format("version %s is from a cluster that was replaced; read the keys again", version), "refused"
  end
  return true, page
end

--- Fills in `value` or `omitted`. If the history lacks the value, the key may still have that version.
---@param conn table
---@param change holdfast.Change
---@param entry any[] the version, event, key, value, and type or reason
---@param may_read boolean
---@return boolean may_read false once a read has failed, so that an outage does not delay every change
local function add_value(conn, change, entry, may_read)
  local bytes, kind = entry[4], entry[5]
  if may_read and (kind == "compacted" or kind == "toolarge") then
    local ok, current, code = read(conn, "VGET", entry[3])
    may_read = ok or code == "wrong_type"
    if ok and current and current[3] == change.version then
      bytes, kind = current[1], current[2]
    end
  end
  if bytes then
    change.value = core.decode(bytes, kind)
    change.omitted = change.value == nil and "wrong_type" or nil
  else
    change.omitted = OMITTED[kind]
  end
  return may_read
end

--- Notes that a watch ended before the last change of a version, so that resuming it delivers the rest.
---@param watch table
---@param version holdfast.Integer
---@param delivered integer
local function remember_partial(watch, version, delivered)
  local partial = watch.conn.partial_watches or {}
  insert(partial, 1, { prefix = watch.prefix, version = version, delivered = delivered })
  partial[PARTIAL_MAX + 1] = nil
  watch.conn.partial_watches = partial
end

--- Starts a watch at the rest of version `from`, if an earlier watch of the prefix ended there.
---@param watch table
---@param from? holdfast.Integer
local function resume_partial(watch, from)
  for _, partial in ipairs(watch.conn.partial_watches or {}) do
    if partial.prefix == watch.prefix and partial.version == from then
      watch.next, watch.delivered, watch.partial = from, partial.delivered, partial
      return
    end
  end
end

--- Forgets the note that the watch resumed from, once the rest of that version is being delivered.
---@param watch table
local function forget_partial(watch)
  local all = watch.conn.partial_watches
  for i = watch.partial and #all or 0, 1, -1 do
    if all[i] == watch.partial then
      remove(all, i)
    end
  end
  watch.partial, watch.delivered = nil, 0
end

--- Calls fn for each entry of a page, until fn returns false.
---@param watch table
---@param entries any[][]
---@param fn fun(change: holdfast.Change): boolean?
---@return holdfast.Integer? version of the change that ended the watch
local function deliver(watch, entries, fn)
  local conn, skipped, may_read = watch.conn, watch.delivered, true
  local position = skipped -- Of a change within its version.
  forget_partial(watch)
  for i = skipped + 1, #entries do
    local version, event, key = entries[i][1], entries[i][2], entries[i][3]
    local more = entries[i + 1] and entries[i + 1][1] == version or nil
    local name = event ~= "flushall" and sub(key, #conn.prefix + 1) or nil
    local change = { key = name, event = event, version = version, more = more }
    if watch.with_values then
      may_read = add_value(conn, change, entries[i], may_read)
    end
    position = more and position + 1 or 0
    if is_last(fn, change) then
      if more then
        remember_partial(watch, version, position)
      end
      return version
    end
  end
end

---@param watch table
---@param fn fun(change: holdfast.Change): boolean?
---@return any version
---@return string? message
---@return holdfast.Code? code
---@return any resume_version
local function run(watch, fn)
  repeat
    local ok, page, code = next_page(watch)
    if not ok then
      return nil, page, code, watch.partial and watch.next or watch.next ~= 0 and watch.next - 1 or nil
    end
    local last = #page[1] > 0 and deliver(watch, page[1], fn)
    if last then
      return last
    end
    watch.next = page[2]
  until time_left(watch) <= 0
  return watch.partial and watch.next or watch.next - 1
end

--- Delivers the existing keys, and then the changes since they were listed.
---@param watch table
---@param fn fun(change: holdfast.Change): boolean?
---@return any version
---@return string? message
---@return holdfast.Code? code
---@return any resume_version
local function list_and_run(watch, fn)
  local conn = watch.conn
  local revision, message, code = listing.each(conn, watch.prefix, watch.with_values, function(listed, first_revision)
    watch.replacements = watch.replacements or owners.count(conn, "replacements")
    local change = { key = listed.key, event = "existing", version = first_revision }
    if watch.with_values then
      if listed.bytes then
        change.value = core.decode(listed.bytes, listed.kind)
      end
      change.omitted = change.value == nil and "wrong_type" or nil
    end
    watch.has_ended = is_last(fn, change)
    return not watch.has_ended
  end)
  if not revision then
    return nil, message, code
  end
  conn.watched_replacements = watch.replacements or owners.count(conn, "replacements")
  if watch.has_ended or is_last(fn, { event = "listed", version = revision }) then
    return revision
  end
  watch.next, watch.has_started = integers.add(revision, 1), true
  return run(watch, fn)
end

local function bind_watching(state, conn)
  ---@class holdfast.State
  local s = state

  --- Calls a function for every change of the keys that start with a prefix. Each change is delivered once and in
  --- order, including expiry. The call blocks until `fn` returns `false` or the timeout expires.
  ---
  --- With `values = true`, each change has the value that the key had at that version. If that value is no longer
  --- available, is too large, or is not one that `state.get` can read, the change has the field `omitted` instead.
  ---
  --- With `initial = true`, `fn` first receives the event `"existing"` for each key, in order, and then the event
  --- `"listed"`. These events have the version after which the changes begin, so no change is missed. A long listing
  --- takes several requests, and the first changes may then repeat what it has shown. Resume such a watch with `from`
  --- only if it has reached `"listed"`.
  ---
  --- If the cluster is unreachable when the call begins, the call fails. Later outages only delay the changes. The
  --- code is `unavailable` if the timeout expires during an outage.
  ---
  --- Returns the version to pass as `from` to resume the watch. An error has that version in `resume_version`, if it is
  --- known. The code `refused` means that the watch cannot resume, so you must read the keys again. This happens if the
  --- history since `from` has been discarded, if the cluster has not reached that version, or if the cluster has been
  --- replaced.
  ---
  --- ```lua
  --- local start = state.stats().revision
  --- state.set("config:retries", 3)
  --- state.delete("config:retries")
  ---
  --- state.watch("config:", function(change)
  ---   print(change.event, change.key, change.value)
  ---   return change.event ~= "del" -- false ends the watch.
  --- end, { from = start, wait = 60, values = true })
  --- --> set config:retries 3
  --- --> del config:retries nil
  --- ```
  ---@param prefix string the start of the keys to watch, or `""` for all keys
  ---@param fn fun(change: holdfast.Change): boolean? called with a table that describes each change
  ---@param options? holdfast.WatchOptions
  ---@return integer? version
  ---@return string? message
  ---@return holdfast.Code? code
  ---@return integer? resume_version only on failure
  function s.watch(prefix, fn, options)
    local full = conn.prefix .. check.prefix("watch", prefix)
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
    local watch = { conn = conn, prefix = full, with_values = options and options.values, delivered = 0 }
    watch.next = from and (integers.add(from, 1) or from) or 0
    watch.deadline = ms and core.now_ms() + ms
    if options and options.initial then
      return list_and_run(watch, fn)
    end
    resume_partial(watch, from)
    return run(watch, fn)
  end
end

return { bind = bind_watching }
