--- state/data/commit.lua - commits the run of a transaction, with one script on the cluster.
--
-- The script compares the versions of the keys that were read, and writes only if none has changed. It is sent with a
-- sequence number, so a retry after a lost connection is applied once.
--
-- Commands run first: the fenced command, the puts, and then the increments that the server applies. Each may fail. The
-- first is always a command of a queue or a workflow, after which the server rolls back a script that raises an error.
-- Without commands, nothing is rolled back. The writes of keys can fail only by their size, so the largest comes first.
local _ENV = require "state.runtime.standard"()
local compat = require "state.runtime.compat"
local integers = require "state.runtime.integers"
local job_link = require "state.session.job_link"
local link = require "state.session.link"

local ipairs, next = ipairs, next
local insert, move, sort = table.insert, compat.move, table.sort
local format, gsub = string.format, string.gsub

-- KEYS: the keys that are set or deleted. ARGV: the number of reads, and the key and version of each; the number of
-- commands, and for each the number of its words and those words; for each of KEYS the number of words after the key,
-- "VSET", "DEL" or "REVERT", and those words. A revert is tried first, because its version may have been deleted.
-- The script returns 0 if a key has changed, and otherwise the job that QUEUE COMPLETE has taken, or 1.
local SCRIPT = [[
local n = tonumber(ARGV[1])
for i = 1, n do
  local row = redis.pcall('VGET', ARGV[2 * i])
  if row and row.err or tostring(row and row[3] or 0) ~= ARGV[2 * i + 1] then
    return 0
  end
end
local at, taken = 2 * n + 3, nil
for _ = 1, tonumber(ARGV[at - 1]) do
  local last = at + tonumber(ARGV[at])
  local reply = redis.pcall(unpack(ARGV, at + 1, last))
  if type(reply) == 'table' and reply.err then
    error({ err = reply.err .. (ARGV[at + 1] == 'VINCR' and " (key '" .. ARGV[at + 2] .. "')" or '') })
  elseif ARGV[at + 1] == 'QUEUE' and ARGV[at + 2] == 'COMPLETE' and reply and reply[1] then
    taken = reply
  end
  at = last + 1
end
for i = 1, #KEYS do
  local words = tonumber(ARGV[at])
  if ARGV[at + 1] == 'REVERT' then
    redis.call('VERSIONS', 'REVERT', KEYS[i], 'REVISION', ARGV[at + 2])
  else
    redis.call(ARGV[at + 1], KEYS[i], unpack(ARGV, at + 2, at + 1 + words))
  end
  at = at + 2 + words
end
if taken then
  return taken
end
return 1]]

---@class holdfast.Run one run of a transaction's function
---@field seen table<string, { version: integer, value: any }> by the key with its namespace
---@field queued table<string, { full: string, value: any, bytes: string, kind: string?, options: string[], revision: integer? }> the writes
---@field commands holdfast.Command[]

---@class holdfast.Command
---@field [integer] string its words
---@field taken? any[] after the commit: the job that QUEUE COMPLETE has taken

---@generic T
---@param to T[]
---@param list T[]
---@return T[] to
local function append(to, list)
  return move(list, 1, #list, #to + 1, to)
end

---@param queued table
---@return string[]
local function write_words(queued)
  if queued.revision then
    return { "1", "REVERT", integers.text(queued.revision) }
  elseif not queued.kind then
    return { "0", "DEL" }
  end
  return append({ format("%d", 3 + #queued.options), "VSET", queued.bytes, "TYPE", queued.kind }, queued.options)
end

---@param t holdfast.Run
---@return string[] words those of EVAL after the script
local function script_words(t)
  local keys, args, writes, commands = {}, {}, {}, append({}, t.commands)
  for full, seen in next, t.seen, nil do
    args[#args + 1] = full -- Not among KEYS, which a user must be allowed to write.
    args[#args + 1] = integers.text(seen.version)
  end
  insert(args, 1, format("%d", #args / 2))
  for _, queued in next, t.queued, nil do
    writes[#writes + 1] = queued
    if queued.revision then
      commands[#commands + 1] = { "VERSIONS", "REVERT", queued.full, "REVISION", integers.text(queued.revision), "DRYRUN" }
    end
  end
  args[#args + 1] = format("%d", #commands)
  for _, command in ipairs(commands) do
    args[#args + 1] = format("%d", #command)
    append(args, command)
  end
  sort(writes, function(a, b)
    return #a.bytes > #b.bytes
  end)
  for _, queued in ipairs(writes) do
    keys[#keys + 1] = queued.full
    append(args, write_words(queued))
  end
  return append(append({ format("%d", #keys) }, keys), args)
end

---@param conn table
---@param t holdfast.Run
---@return boolean ok
---@return boolean|string is_committed false if a key that was read has changed; or message
---@return holdfast.Code? code
local function commit(conn, t)
  local ok, done, code
  if t.commands[1] then
    ok, done, code = job_link.write(conn, "EVAL", SCRIPT, script_words(t))
    if not ok then
      local message = gsub(done, " script: %x+, on @user_script:%d+%.", "")
      return false, message, code
    end
    t.commands[1].taken = type(done) == "table" and done or nil
  elseif next(t.queued) then
    ok, done, code = link.write(conn, "EVAL", SCRIPT, script_words(t))
  elseif next(t.seen) then
    ok, done, code = link.read(conn, "EVAL_RO", SCRIPT, script_words(t))
  else
    return true, true
  end
  if not ok then
    return false, done, code
  end
  return true, done ~= 0
end

return commit
