--- state/data/versions.lua - the earlier values of keys, and reverts to them.
local _ENV = require "state.runtime.standard"()
local check = require "state.session.check"
local integers = require "state.runtime.integers"
local job_link = require "state.session.job_link"
local job_options = require "state.session.job_options"
local link = require "state.session.link"
local version_link = require "state.session.version_link"

local format = string.format
local fields, seconds, rules, send = job_link.fields, job_link.seconds, job_options.rules, version_link.send

local LAST_MAX = 10000

---@class holdfast.KeepOptions
---@field last? integer versions to keep for each key, up to 10,000; 0 excludes the prefix from a shorter rule (default: 100)
---@field max_age? number seconds to keep a version after it was replaced (default: 90 days)

local KEEP = { last = rules.integer("LAST", 0, LAST_MAX), max_age = rules.rule("FOR", check.milliseconds) }

---@class holdfast.RevertOptions: holdfast.Moment
---@field if_version? integer write only if the key has this version; 0 means that the key must not exist
---@field dry_run? boolean only report the change
---@field lock? holdfast.Lock|false write only while this lock is held

local REVERT = { if_version = version_link.revision_rule("IFVER"), dry_run = rules.flag("DRYRUN"), lock = rules.none }

---@class holdfast.RevertPrefixOptions: holdfast.Moment
---@field if_unchanged? integer write only if no key with the prefix has changed after this `revision` of a dry run
---@field skip? boolean leave out the keys that have a `problem`, instead of failing
---@field dry_run? boolean only report the changes
---@field lock? holdfast.Lock|false write only while this lock is held

local REVERT_PREFIX = { if_unchanged = version_link.revision_rule("UNCHANGED"), skip = rules.flag("SKIP"),
  dry_run = rules.flag(nil), lock = rules.none }

---@class holdfast.VersionRule
---@field prefix string the prefix, without the namespace
---@field last integer as in `state.keep_versions`
---@field max_age number as in `state.keep_versions`
---@field since_revision integer the revision at which the rule began
---@field since_time number the Unix time at which the rule began

---@class holdfast.Version
---@field revision integer the revision of the write
---@field time number the Unix time of the write; for the event `existed`, the start of the rule
---@field user? string the user, which the server has verified
---@field address? string the address of the connection
---@field client? string the name that the connection gave itself
---@field event string such as `"set"`, `"del"`, `"expired"` or `"revert"`; `"existed"` is the value from before the rule
---@field type? string such as `"str"`, `"json"` or `"hash"`; nil if the key did not exist
---@field has_value boolean false if the key did not exist, was a collection, or was erased
---@field value? any the value, as `state.get` returns it
---@field ttl? number the seconds that the key had left
---@field ephemeral boolean the key belonged to a session
---@field imported boolean the version comes from an import, so this cluster has not verified its user

---@class holdfast.RevertChange
---@field key string the key
---@field action string `"set"`, `"delete"` or `"none"`
---@field problem? string in a dry run: why the key cannot be reverted
---@field version integer the key's version before the revert, for `if_version`
---@field old? any the value before the revert; without a `problem`, nil means that the key did not exist
---@field new? any the value after the revert, likewise
---@field old_ttl? number the seconds that a changed key had left before the revert; nil if it had no TTL
---@field new_ttl? number the same after the revert
---@field warning? string set if the key lives longer than expected, or if no second revert can undo this one

---@class holdfast.PrefixRevert
---@field changed integer the number of reverted keys
---@field skipped integer the number of keys with a `problem`
---@field changes? holdfast.RevertChange[] in a dry run: the changes, as from `state.revert`
---@field revision? integer in a dry run: the revision for `if_unchanged`

--- Further pages use the time of the first page, because AGO would name a later moment each time.
---@param conn table
---@param full string
---@param moment string[]
---@return holdfast.PrefixRevert? result
---@return string? message
---@return holdfast.Code? code
local function preview(conn, full, moment)
  local result, from = { changed = 0, skipped = 0, changes = {} }, ""
  local word, number = moment[1], moment[2]
  repeat
    local page, message, code = send(conn, "read", "DIFF", full, word, number, "FROM", from)
    if code then
      return nil, message, code
    end
    from = page[1]
    result.revision = result.revision or page[2]
    if page[3] then
      word, number = "TIME", integers.text(page[3])
    end
    for _, flat in ipairs(page[4]) do
      local change = version_link.change(conn, flat)
      local count = change.problem and "skipped" or "changed"
      result[count] = result[count] + 1
      result.changes[#result.changes + 1] = change
    end
  until not from
  return result
end

local function bind_versions(state, conn)
  ---@class holdfast.State
  local s = state

  --- Keeps versions of the keys with a prefix from now on. If the prefix has a rule, an omitted option keeps its value.
  ---
  --- Returns `true`.
  ---
  --- ```lua
  --- print(state.keep_versions("config:", { last = 50, max_age = 30 * 86400 })) --> true
  --- ```
  ---@param prefix string the start of the keys; `""` is the whole namespace
  ---@param options? holdfast.KeepOptions
  ---@return boolean ok
  ---@return string? message
  ---@return holdfast.Code? code
  function s.keep_versions(prefix, options)
    local full = conn.prefix .. check.prefix("keep_versions", prefix)
    local _, message, code = send(conn, "write", "KEEP", full, job_options.add({}, KEEP, "keep_versions", options, 2))
    if code then
      return false, message, code
    end
    return true
  end

  --- Removes a rule, and deletes the versions that no other rule covers.
  ---
  --- Returns `true` and whether the rule existed.
  ---
  --- ```lua
  --- print(state.stop_versions("config:")) --> true false
  --- ```
  ---@param prefix string the prefix of the rule
  ---@return boolean ok
  ---@return boolean|string|nil existed or message
  ---@return holdfast.Code? code
  function s.stop_versions(prefix)
    local count, message, code = send(conn, "write", "STOP", conn.prefix .. check.string("stop_versions", prefix, 1))
    if code then
      return false, message, code
    end
    return true, count > 0
  end

  --- Lists the rules whose prefix is inside the client's namespace.
  ---
  --- Returns an array with a table for each rule.
  ---
  --- ```lua
  --- state.keep_versions("config:")
  --- print(state.version_rules()[1].last) --> 100
  --- ```
  ---@return holdfast.VersionRule[]? rules
  ---@return string? message
  ---@return holdfast.Code? code
  function s.version_rules()
    local reply, message, code = send(conn, "read", "RULES", "PREFIX", conn.prefix)
    if code then
      return nil, message, code
    end
    local found = {}
    for _, flat in ipairs(reply) do
      local f = fields(flat)
      found[#found + 1] = { prefix = f.prefix:sub(#conn.prefix + 1), last = f.last, max_age = seconds(f["for"]),
        since_revision = f["since-revision"], since_time = seconds(f["since-time"]) }
    end
    return found
  end

  --- Lists the versions of a key, newest first. A version is the state of the key after one write.
  ---
  --- Returns an array with a table for each version.
  ---
  --- ```lua
  --- state.keep_versions("color")
  --- state.set("color", "red")
  --- state.delete("color")
  --- local versions = state.versions("color")
  --- print(versions[1].event, versions[2].value) --> del red
  --- ```
  ---@param key holdfast.Key
  ---@param limit? integer the largest number of versions (default: all)
  ---@return holdfast.Version[]? versions
  ---@return string? message
  ---@return holdfast.Code? code
  function s.versions(key, limit)
    local full, versions, before = check.key(conn, "versions", key), {}, {}
    local most = limit == nil and LAST_MAX or check.integer("versions", limit, 2, 1, LAST_MAX)
    repeat
      local page, message, code = send(conn, "read", "LIST", full, "COUNT", integers.text(most - #versions), before)
      if code then
        return nil, message, code
      end
      for _, flat in ipairs(page[2]) do
        local v = fields(flat)
        v.has_value, v.value = v.value ~= nil, job_link.value(v.value, v.type)
        v.time, v.ttl, v.ephemeral, v.imported = seconds(v.time), seconds(v.ttl), v.ephemeral == 1, v.imported == 1
        versions[#versions + 1] = v
      end
      before = page[1] and { "BEFORE", integers.text(page[1]) }
    until not before or #versions == most
    return versions
  end

  --- Reads the value that a key had at a moment.
  ---
  --- Returns the value, or `nil` if the key did not exist then. Fails with `no_version` if the value is not kept.
  ---
  --- ```lua
  --- state.keep_versions("color")
  --- state.set("color", "red")
  --- state.set("color", "blue")
  --- print(state.get_at("color", { revision = state.versions("color")[2].revision })) --> red
  --- local _, err = pcall(state.get_at, "color", { ago = 3600 })
  --- print(err.code) --> no_version
  --- ```
  ---@param key holdfast.Key
  ---@param moment holdfast.Moment a table with one of these fields
  ---@return any value
  ---@return string? message
  ---@return holdfast.Code? code
  function s.get_at(key, moment)
    local full = check.key(conn, "get_at", key)
    local reply, message, code = send(conn, "read", "GET", full, version_link.options("get_at", moment, {}, true))
    local name, version = full:sub(#conn.prefix + 1), fields(reply or {})
    if code then
      return nil, message, code
    elseif not version.type then
      return nil
    elseif not version.value then
      return nil, format("key '%s' existed at that moment, but its value is not kept (type: %s)", name, version.type), "no_version"
    end
    return link.decode({ version.value, version.type }, name)
  end

  --- Gives a key the state that it had at a moment, which may delete the key. Without a moment, the key gets its last
  --- state that differs from the current one, so a second revert undoes the first.
  ---
  --- Returns the change. Fails with `no_version` if that state is not known. Fails with `refused` if `if_version` does not hold,
  --- the value is not kept or was ephemeral, or the key is a collection.
  ---
  --- ```lua
  --- state.keep_versions("color")
  --- state.set("color", "red")
  --- state.set("color", "blue")
  --- print(state.revert("color").old, state.get("color")) --> blue red
  --- ```
  ---@param key holdfast.Key
  ---@param options? holdfast.RevertOptions `revision`, `time` or `ago` as in `state.get_at`, and these options
  ---@return holdfast.RevertChange? change
  ---@return string? message
  ---@return holdfast.Code? code
  function s.revert(key, options)
    local full, words = check.key(conn, "revert", key), version_link.options("revert", options, REVERT)
    options = options or {}
    local through = check.fenced(conn, "revert", options.lock, 2)
    local reply, message, code = send(through, options.dry_run and "read" or "write", "REVERT", full, words)
    if not reply then
      return nil, message or format("key '%s' does not have version %s (if_version)", full:sub(#conn.prefix + 1),
        integers.text(options.if_version)), code or "refused"
    end
    return version_link.change(conn, reply)
  end

  --- Atomically gives all keys with a prefix the state that they had at a moment. Keys that were created since are deleted.
  --- An empty prefix needs `dry_run` or `if_unchanged`.
  ---
  --- Returns a table. Fails with `refused` if `if_unchanged` does not hold, or if a key has a `problem`. A dry run ignores
  --- `if_unchanged` and `skip`. Ephemeral keys have a `problem`, but are always skipped. A key whose earlier TTL has
  --- ended is absent afterward.
  ---
  --- ```lua
  --- state.keep_versions("config:")
  --- state.set("config:a", 1)
  --- local good = state.versions("config:a")[1].revision
  --- state.set_many({ ["config:a"] = 2, ["config:b"] = 3 })
  --- local plan = state.revert_prefix("config:", { revision = good, dry_run = true })
  --- print(plan.changes[2].key, plan.changes[2].action) --> config:b delete
  --- state.revert_prefix("config:", { revision = good, if_unchanged = plan.revision })
  --- ```
  ---@param prefix string the start of the keys; `""` is the whole namespace
  ---@param options holdfast.RevertPrefixOptions one of `revision`, `time` and `ago` as in `state.get_at`, and these options
  ---@return holdfast.PrefixRevert? result
  ---@return string? message
  ---@return holdfast.Code? code
  function s.revert_prefix(prefix, options)
    local full = conn.prefix .. check.prefix("revert_prefix", prefix)
    local words = version_link.options("revert_prefix", options, REVERT_PREFIX, true)
    local through = check.fenced(conn, "revert_prefix", options.lock, 2)
    if options.dry_run then
      return preview(conn, full, words)
    elseif prefix == "" and options.if_unchanged == nil then
      check.bad_argument(1, "revert_prefix", "an empty prefix covers all keys; pass the revision of a dry run as if_unchanged")
    end
    local reply, message, code = send(through, "write", "REVERTPREFIX", full, words)
    if not reply then
      return nil, message or format("a key with the prefix '%s' has changed after revision %s (if_unchanged)",
        full:sub(#conn.prefix + 1), integers.text(options.if_unchanged)), code or "refused"
    end
    return { changed = reply[1], skipped = reply[2] }
  end

  --- Deletes the versions of a key, for example after a secret has leaked. The key keeps its current value.
  ---
  --- Returns the number of deleted versions.
  ---
  --- ```lua
  --- state.keep_versions("token")
  --- state.set("token", "leaked")
  --- state.set("token", "new")
  --- print(state.erase_versions("token")) --> 2
  --- ```
  ---@param key holdfast.Key
  ---@return integer? count
  ---@return string? message
  ---@return holdfast.Code? code
  function s.erase_versions(key)
    local count, message, code = send(conn, "write", "ERASE", check.key(conn, "erase_versions", key))
    if code then
      return nil, message, code
    end
    return count
  end
end

return { bind = bind_versions }
