--- state/data/transaction.lua - several keys at one instant: all of it, or nothing.
-- Reads remember the version they saw, and writes are kept here until commit.lua sends them. When a key that was read has
-- changed, everything runs again.
--
-- The reads of one run happen at different times, so together they may show a state that never existed. No outcome of a
-- run reaches the caller before its reads are validated: not a result, not an abort and not an error.
local _ENV = require "state.runtime.standard"()
local core = require "state.transport"
local api = require "state.session.api"
local check = require "state.session.check"
local commit = require "state.data.commit"
local compat = require "state.runtime.compat"
local errors = require "state.runtime.errors"
local integers = require "state.runtime.integers"
local job_link = require "state.session.job_link"
local job_options = require "state.session.job_options"
local link = require "state.session.link"
local raising = require "state.runtime.raising"
local reasons = require "state.runtime.reasons"
local restrictions = require "state.session.restrictions"
local sharing = require "state.runtime.sharing"
local version_link = require "state.session.version_link"

local error, next, tostring, type = error, next, tostring, type
local unpack = compat.unpack
local find, format = string.find, string.format
local bad_argument, expected, check_key, check_value = check.bad_argument, check.expected, check.key, check.value
local check_ttl, check_delta = check.ttl, check.delta
local read_version = link.read_version

local KEYS_MAX = 1000 -- In one transaction, read or written.
local PUTS_MAX = 1000
local NO_WRITES = "the function of a transaction may run several times, and must write through tx instead of the client"

---@param key string
local function raise_stale_read(key)
  raising.mistake(format("key '%s' was read outside the transaction, which would miss a later change; use tx.get", key))
end

local function refuse_unknown_sum()
  raising.mistake("the server adds to this key at the commit, so tx.increment has no result; call tx.get first")
end

-- In place of nil, which would vanish from a payload. No value can contain a function.
local UNKNOWN_SUM = setmetatable({ call_tx_get_before_tx_increment = refuse_unknown_sum }, { __tostring = refuse_unknown_sum,
  __concat = refuse_unknown_sum, __add = refuse_unknown_sum, __sub = refuse_unknown_sum, __lt = refuse_unknown_sum,
  __le = refuse_unknown_sum })

-- What VINCR takes a value for: decimal text counts, as an integer only where it is written as one. nil: no number
local function number_of(value)
  if type(value) ~= "string" then
    return value == nil and 0 or (type(value) == "number" or integers.is_big(value)) and value
  end
  local integer = integers.from_text(value)
  if integer and integers.text(integer) == value then
    return integer
  end
  local number = find(value, "^[%d.eE+-]+$") and compat.number(value)
  return number and number + 0.0
end

---@param n number|holdfast.BigInteger
---@return number
local function to_float(n)
  return type(n) == "table" and compat.number(n.text) or n --[[@as number]]
end

---@param a number|holdfast.BigInteger
---@param b number|holdfast.BigInteger
---@return number|holdfast.BigInteger|nil sum nil on overflow
local function sum_of(a, b)
  if integers.is_integer(a) and integers.is_integer(b) then
    return integers.add(a, b)
  end
  local sum = to_float(a) + to_float(b)
  return sum - sum == 0 and sum or nil
end

--- The sender of a fenced command would take a text that begins with COMPLETED for the server's error, which means success.
---@param reason string
---@param command? string[]
---@return string
local function abort_text(reason, command)
  return command and find(reason, "^COMPLETED ") and "the transaction was aborted: " .. reason or reason
end

-- A holdfast.Run. With a fenced command, `deltas` maps each key that was only incremented to the sum of its increments.
local function tx_new(conn, command)
  local t = { seen = {}, queued = {}, commands = { command }, deltas = {}, n = 0, n_puts = 0, client_reads = {} }

  -- The function must not go on with what it has not got.
  local function give_up(message, code)
    t.failure = t.failure or { message, code }
    error(t.failure, 0)
  end

  local function count(full)
    if not t.seen[full] and not t.queued[full] and not t.deltas[full] then
      if t.client_reads[full] then
        raise_stale_read(full:sub(#conn.prefix + 1))
      end
      t.n = t.n + 1
      if t.n > KEYS_MAX then
        give_up(format("the transaction uses too many keys (limit: %d)", KEYS_MAX), "too_large")
      end
    end
  end

  local function stored_value(full)
    if t.queued[full] then
      return t.queued[full].value
    elseif not t.seen[full] then
      count(full)
      local ok, value, version = read_version(conn, full)
      if not ok then
        t.unreachable = t.unreachable or version == "unavailable" and { value, version }
        give_up(value, version)
      end
      t.seen[full] = { value = value, version = version }
    end
    return t.seen[full].value
  end

  -- The key's write, in place of an earlier one. kind nil: delete; the rest are the words of VSET after the type.
  local function queue(full, value, bytes, kind, ...)
    count(full)
    t.deltas[full] = nil
    t.queued[full] = { full = full, value = value, bytes = bytes, kind = kind, options = { ... } }
  end

  ---@param full string
  ---@param by number|holdfast.BigInteger
  ---@return any new
  local function add(full, by)
    local key, value = full:sub(#conn.prefix + 1), stored_value(full)
    local old = number_of(value)
    if not old then
      give_up(format("key '%s' does not contain a number", key), "wrong_type")
    elseif type(value) == "string" and find(value, "^-?%d+$") and not integers.from_text(value) then
      give_up(format("the integer in key '%s' does not fit in 64 bits", key), "refused")
    end
    local new = sum_of(old, by)
    if not new then
      give_up(format("adding %s to key '%s' would overflow", tostring(by), key), "refused")
    end
    local bytes, kind = core.encode(new)
    local before = t.queued[full]
    queue(full, new, bytes, kind, unpack(before and before.options or { "KEEPTTL" }))
    return new
  end

  --- Reading a key turns its pending increments into an ordinary read and write.
  ---@param full string
  ---@return any
  local function value_of(full)
    if t.deltas[full] then
      add(full, t.deltas[full])
    end
    return stored_value(full)
  end

  ---@class holdfast.Transaction
  local tx = {}

  --- Reads a key. The result reflects the earlier writes of this transaction.
  ---
  --- Returns the value, or `default` if the key is missing.
  ---
  --- ```lua
  --- print(state.transaction(function(tx)
  ---   return tx.get("balance", 0)
  --- end)) --> true 0
  --- ```
  ---@param key holdfast.Key
  ---@param default? any the result for a missing key
  ---@return any value
  function tx.get(key, default)
    local value = value_of(check_key(conn, "get", key))
    if value == nil then
      return default
    end
    return value
  end

  --- Checks whether a key exists. The result reflects the earlier writes of this transaction.
  ---
  --- Returns `true` or `false`.
  ---
  --- ```lua
  --- print(state.transaction(function(tx)
  ---   tx.set("owner", "ada")
  ---   return tx.exists("owner")
  --- end)) --> true true
  --- ```
  ---@param key holdfast.Key
  ---@return boolean exists
  function tx.exists(key)
    return value_of(check_key(conn, "exists", key)) ~= nil
  end

  --- Stores a value when the transaction commits. The key loses its previous TTL unless you give a new one.
  ---
  --- Returns nothing.
  ---
  --- ```lua
  --- state.transaction(function(tx)
  ---   tx.set("release", "v2")
  ---   tx.set("release_banner", "v2 is out", { ttl = 3600 })
  --- end)
  --- ```
  ---@param key holdfast.Key
  ---@param value holdfast.Value
  ---@param options? { ttl: number? } `ttl` is the seconds until the key expires (default: no TTL)
  function tx.set(key, value, options)
    local full = check_key(conn, "set", key)
    local bytes, kind = check_value("set", value, 2)
    local seconds = check.option_or_value("set", check.named_ttl("set", options, 3), 3, "ttl")
    if seconds == nil then
      queue(full, value, bytes, kind)
    else
      queue(full, value, bytes, kind, "PX", check_ttl("set", seconds, 3))
    end
  end

  --- Deletes a key when the transaction commits.
  ---
  --- Returns nothing.
  ---
  --- ```lua
  --- state.transaction(function(tx)
  ---   tx.set("published", tx.get("draft", ""))
  ---   tx.delete("draft")
  --- end)
  --- ```
  ---@param key holdfast.Key
  function tx.delete(key)
    queue(check_key(conn, "delete", key), nil, "")
  end

  --- Gives a key an earlier state when the transaction commits, by the rules of `state.revert`. The revert replaces the
  --- transaction's earlier writes of the key.
  ---
  --- Returns nothing.
  ---
  --- ```lua
  --- state.keep_versions("release")
  --- state.set("release", "v1")
  --- state.set("release", "v2")
  --- print(state.transaction(function(tx)
  ---   tx.revert("release")
  ---   return tx.get("release")
  --- end)) --> true v1
  --- ```
  ---@param key holdfast.Key
  ---@param moment? table as for `state.get_at` (default: the last committed state that differs from the current one)
  function tx.revert(key, moment)
    local full, words = check_key(conn, "revert", key), version_link.options("revert", moment, {})
    words[#words + 1] = "DRYRUN"
    local reply, message, code = version_link.send(conn, "read", "REVERT", full, words)
    local change = job_link.fields(reply or {})
    if code or change.problem then
      t.unreachable = t.unreachable or code == "unavailable" and { message, code }
      give_up(message or change.problem, code or "refused")
    end
    count(full)
    t.seen[full] = t.seen[full] or { version = change["key-version"], value = job_link.value(change["from-value"], change["from-type"]) }
    t.queued[full], t.deltas[full] = nil, nil
    if change.action ~= "none" then
      queue(full, job_link.value(change["to-value"], change["to-type"]), change["to-value"] or "", change["to-type"], "KEEPTTL")
      t.queued[full].revision = change["to-revision"]
    end
  end

  --- Reads a number, and stores the sum when the transaction commits. The rules of `state.increment` apply.
  ---
  --- Returns the new number. In [`job.complete`](#jobcomplete), the server adds to a key that the transaction has not read
  --- or set, and using the result then raises an error.
  ---
  --- ```lua
  --- print(state.transaction(function(tx)
  ---   return tx.increment("orders", 2)
  --- end)) --> true 2
  --- ```
  ---@param key holdfast.Key
  ---@param delta? number the amount to add (default: 1)
  ---@param options? nil unlike `state.increment`, this function has none
  ---@return any new
  function tx.increment(key, delta, options)
    local full = check_key(conn, "increment", key)
    if type(options) == "table" and next(options) then
      bad_argument(3, "increment", "a transaction's increment has no options; use tx.set to give the key a TTL")
    end
    local by = check_delta("increment", delta, 2)
    local pending = command and not t.seen[full] and not t.queued[full] and sum_of(t.deltas[full] or 0, by)
    if pending then
      count(full)
      t.deltas[full] = pending
      return UNKNOWN_SUM
    end
    value_of(full)
    return add(full, by)
  end

  ---@param q holdfast.QueueState
  ---@param words string[]
  ---@param fault string? why the payload is too large
  local function add_job(q, words, fault)
    t.commands[#t.commands + 1] = words
    t.n_puts = t.n_puts + 1
    if fault or t.n_puts > PUTS_MAX then
      give_up(fault or format("the transaction puts too many jobs (limit: %d)", PUTS_MAX), "too_large")
    end
    local ok, message, code = job_link.configure(q)
    if not ok then
      t.unreachable = t.unreachable or code == "unavailable" and { message, code }
      give_up(message, code)
    end
  end

  --- Adds a job to a [queue](#statequeue) when the transaction commits. A transaction can put up to 1,000 jobs. If the
  --- queue is full, nothing is written and the transaction fails with `queue_full`.
  ---
  --- Returns nothing. Pass the option `id` if you need the job's ID.
  ---
  --- ```lua
  --- local deploys = state.queue("deploys")
  --- state.transaction(function(tx)
  ---   tx.set("version", "v2")
  ---   tx.put(deploys, { version = "v2" })
  --- end)
  --- print(deploys.counts().waiting) --> 1
  --- ```
  ---@param target holdfast.Queue a queue object of the same client
  ---@param payload holdfast.Value
  ---@param options? table the options of `queue.put` except `lock`
  function tx.put(target, payload, options)
    local q = job_options.queue(conn, "put", target)
    local bytes, kind = check_value("put", payload, 2)
    local words = { "QUEUE", "PUT", q.full, bytes, "TYPE", kind }
    add_job(q, job_options.add(words, job_options.PUT_IN_TRANSACTION, "put", options, 3), job_options.size_fault("payload", bytes))
  end

  --- Starts a run of a [defined workflow](#statedefine_workflow) when the transaction commits. The run counts as one of the
  --- transaction's jobs.
  ---
  --- Returns nothing.
  ---
  --- ```lua
  --- local fulfill = state.define_workflow("fulfill")
  --- state.transaction(function(tx)
  ---   tx.set("order:8", "paid")
  ---   tx.start(fulfill, 8, { items = 2 })
  --- end)
  --- print(fulfill.run(8).get().state) --> idle
  --- ```
  ---@param workflow holdfast.Definition a defined workflow of the same client
  ---@param id? holdfast.Key as for `workflow.start`
  ---@param input? holdfast.Value as for `workflow.start`
  ---@param options? table as for `workflow.start`
  function tx.start(workflow, id, input, options)
    local meta = getmetatable(sharing.own(workflow))
    if type(meta) ~= "table" or meta.__name ~= "holdfast.Definition" or meta.queue.conn.main ~= conn.main then
      check.bad_argument(1, "start", check.expected("a defined workflow of this client", workflow))
    elseif type(options) == "table" and options.lock ~= nil then
      check.bad_argument(4, "start", "the option lock applies to the whole transaction; pass it to state.transaction")
    end
    add_job(meta.queue, meta.create_command(meta, 2, id, input, options))
  end

  --- Ends the transaction without writing anything. `state.transaction` then fails with `refused`.
  ---
  --- Returns no result, because the call exits your function.
  ---
  --- ```lua
  --- local _, err = pcall(state.transaction, function(tx)
  ---   tx.abort("out of stock")
  --- end)
  --- print(err.code, err.message) --> refused out of stock
  --- ```
  ---@param message? string the message of that failure
  function tx.abort(message)
    give_up(abort_text(message == nil and "the transaction was aborted" or tostring(message), command), "refused")
  end

  t.tx = api.expose(conn, "tx", tx)
  return t
end

-- Runs fn once, then commits its writes. If fn failed, only its reads are validated, and an error that it raised goes on.
-- -> the packed return values of transaction; nil and a key that it has read, if a read has changed
local function run(conn, through, fn, command)
  local t = tx_new(conn, command)
  local results = restrictions.restrict(conn, { refusal = NO_WRITES, reads = t.client_reads }, function()
    return errors.try(fn, t.tx)
  end)
  local reason = results[1] and reasons.of(results, true)
  t.failure = t.failure or reason and { abort_text(reason, command), "refused" }
  if t.unreachable then
    return { false, t.unreachable[1], t.unreachable[2], n = 3 }
  elseif t.failure or not results[1] then
    t.queued, t.commands, t.deltas = {}, {}, {}
  end
  for full, delta in next, t.deltas, nil do
    local text, kind = core.encode(delta)
    t.commands[#t.commands + 1] = { "VINCR", full, text, "TYPE", kind }
  end
  local ok, valid, code = commit(through, t)
  if not ok then
    return { false, valid, code, n = 3 }
  elseif not valid then
    return nil, (next(t.seen))
  elseif t.failure then
    return { false, t.failure[1], t.failure[2], n = 3 }
  elseif not results[1] and conn.raises then
    errors.failure(conn, results)
  elseif not results[1] then
    raising.throw(results[2])
  end
  return results
end

---@param conn table
---@param through table conn, or a fenced view of it
---@param fn fun(tx: holdfast.Transaction): ...
---@param command? string[]
---@return boolean ok
---@return any ... the results of fn; or message, code
local function run_until_valid(conn, through, fn, command)
  local results = link.retry_conflicts(conn, nil, function()
    return run(conn, through, fn, command)
  end)
  if results then
    return unpack(results, 1, results.n)
  end
  return false, "transaction timed out: other clients kept changing the keys that it read", "timeout"
end

--- As `state.transaction`, but the writes commit together with a fenced command of a queue or a workflow, or not at all.
--- The command's error is the transaction's failure. Increments of unread keys are left to the server.
---@param conn table
---@param command string[] such as { "QUEUE", "COMPLETE", name, id, token }
---@param fn fun(tx: holdfast.Transaction): ...
---@return boolean ok
---@return any ... the results of fn; or message, code
local function run_with(conn, command, fn)
  return run_until_valid(conn, conn, fn, command)
end

local function bind_transaction(state, conn)
  ---@class holdfast.State
  local s = state

  --- Reads and writes several keys atomically. `fn` reads through `tx`, and its writes are committed together when it
  --- returns. A transaction can use up to 1,000 keys.
  ---
  --- Transactions are optimistic. If another client has changed a key that `fn` read, `fn` runs again, until the
  --- client's `timeout` expires. `fn` must therefore have no side effects, and a write that bypasses
  --- `tx` raises an error. The reads of one run may come from
  --- different moments, so the client validates them before it passes on a result, an abort or an error. If `fn`
  --- [fails](#failures-of-your-functions), nothing is written and the transaction fails.
  ---
  --- Returns `true` and the results of `fn`.
  ---
  --- ```lua
  --- state.set("account:a", 100)
  --- local ok, balance = state.transaction(function(tx)
  ---   if tx.get("account:a", 0) < 10 then
  ---     tx.abort("insufficient funds")
  ---   end
  ---   tx.increment("account:b", 10)
  ---   return tx.increment("account:a", -10)
  --- end)
  --- print(ok, balance) --> true 90
  --- ```
  ---@param fn fun(tx: holdfast.Transaction): ... the body of the transaction
  ---@param fence? holdfast.Fence
  ---@return boolean ok
  ---@return any ... the results of fn; or message, code
  function s.transaction(fn, fence)
    if type(fn) ~= "function" then
      bad_argument(1, "transaction", expected("function", fn))
    end
    return run_until_valid(conn, check.fence(conn, "transaction", fence, 2), fn)
  end
end

return { bind = bind_transaction, run_with = run_with }
