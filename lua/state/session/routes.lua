--- state/session/routes.lua - decides how `state.command` sends a command: whether a retry is safe, and how long it may wait.
--
-- COMMAND INFO supplies the flags and the key positions, so commands of newer servers work too. The tables below have
-- only what COMMAND INFO does not report.
local _ENV = require "state.runtime.standard"()
local check = require "state.session.check"
local compat = require "state.runtime.compat"
local link = require "state.session.link"

local ipairs, tonumber = ipairs, tonumber
local format, lower, match, upper = string.format, string.lower, string.match, string.upper
local ceil, min = math.ceil, math.min

local WAIT_MS_MAX = 24 * 3600 * 1000

local set_of = check.set_of

-- The client shares its connections among calls and replaces them after a failure, so they must not have a state.
local ALTERNATIVES = {
  ["use state.transaction, state.set_many or EVAL"] = set_of "multi exec discard watch unwatch",
  ["use state.watch, or a Redis client"] = set_of [[subscribe psubscribe unsubscribe punsubscribe monitor client|tracking
    client|caching ssubscribe sunsubscribe]],
  ["use state.lock, or a Redis client"] = set_of "lock|watch client|lockgrace",
  ["use the option database of state.connect"] = set_of "select",
  ["use the options user and password of state.connect"] = set_of "auth hello",
  ["use the option name of state.connect"] = set_of "client|setname",
  ["use the option timeout of state.connect"] = set_of "client|deadline",
  ["use state.close"] = set_of "quit reset",
  ["use a Redis client"] = set_of [[readonly readwrite asking client|reply client|capa client|setinfo client|no-evict
    client|no-touch]],
}

local UNFLAGGED_WRITES = set_of "eval evalsha publish spublish script|load script|flush"
-- ONCE rejects these writes. A late copy of the first kind can harm nothing, because no session ID is used again.
local REPEATED_WRITES = set_of "once session|open session|keepalive session|close"
local UNREPEATED_WRITES = set_of "session|kill acl|installed script|kill"

-- For a user who may not run COMMAND INFO. Any other command is sent as a write, which never runs it twice.
local COMMON_READS = set_of [[get mget strlen getrange substr getbit bitcount bitpos lcs vget vmget exists touch type ttl
  pttl expiretime pexpiretime keys scan randomkey dbsize sort_ro object llen lindex lrange lpos hget hmget hgetall hkeys
  hvals hlen hexists hstrlen hscan hrandfield waitfor history wait eval_ro evalsha_ro script|exists lock|info lock|list
  ping echo time info pubsub memory acl|whoami scard smembers sismember smismember srandmember sscan zcard zcount zscore
  zmscore zrank zrevrank zrange zrangebyscore zrevrange zscan xlen xrange xrevrange xread xpending xinfo
  queue|get queue|batch queue|jobs queue|info queue|list queue|wait queue|waitbatch workflow|get workflow|list
  queue|errors queue|workers workflow|results workflow|counts workflow|wait schedule|get schedule|list schedule|now
  versions|rules versions|list versions|keys versions|get versions|diff session|info session|list]]

-- Where a blocking command has its timeout: at a position, which counts from the end if it is negative, or after a word
-- among the options, which begin at `from` and end at the word `before`, or after BLOCK among the options before STREAMS.
local POP = { at = -1, unit_ms = 1000 }
local STREAM_READ = { unit_ms = 1 }
local WAITS = {
  blpop = POP,
  brpop = POP,
  blmove = POP,
  brpoplpush = POP,
  blmpop = { at = 2, unit_ms = 1000 },
  bzpopmin = POP,
  bzpopmax = POP,
  bzmpop = { at = 2, unit_ms = 1000 },
  xread = STREAM_READ,
  xreadgroup = STREAM_READ,
  wait = { at = 3, unit_ms = 1 },
  waitaof = { at = 4, unit_ms = 1 },
  history = { after = "block", from = 3, unit_ms = 1 },
  waitfor = { after = "timeout", from = 3, unit_ms = 1, allows_zero = true },
  ["lock|acquire"] = { after = "wait", from = 5, unit_ms = 1, allows_zero = true },
  ["lock|request"] = { after = "wait", from = 5, unit_ms = 1, allows_zero = true },
  ["queue|take"] = { after = "wait", from = 5, unit_ms = 1, allows_zero = true },
  ["queue|takeany"] = { after = "wait", from = 4, before = "queues", unit_ms = 1, allows_zero = true },
  ["queue|wait"] = { at = 5, unit_ms = 1, allows_zero = true },
  ["queue|waitbatch"] = { at = 5, unit_ms = 1, allows_zero = true },
  ["workflow|start"] = { after = "wait", from = 5, unit_ms = 1, allows_zero = true },
  ["workflow|step"] = { after = "wait", from = 7, unit_ms = 1, allows_zero = true },
  ["workflow|sleep"] = { after = "wait", from = 8, unit_ms = 1, allows_zero = true },
  ["workflow|lock"] = { after = "wait", from = 6, unit_ms = 1, allows_zero = true },
  ["workflow|await"] = { after = "wait", from = 7, unit_ms = 1, allows_zero = true },
  ["workflow|map"] = { after = "wait", from = 8, before = "items", unit_ms = 1, allows_zero = true },
  ["workflow|wait"] = { at = 4, unit_ms = 1, allows_zero = true },
}

-- The number of words of each option of XREAD and XREADGROUP.
local STREAM_OPTION_WORDS = { count = 2, block = 2, group = 3, noack = 1 }
local SORT_OPTION_WORDS = { by = 2, get = 2, limit = 3, store = 2 }

-- Positions of lock names and key prefixes. The namespace applies to them as it does to keys.
local NAMES_AT = { history = 2, ["lock|acquire"] = 3, ["lock|release"] = 3, ["lock|extend"] = 3, ["lock|break"] = 3,
  ["lock|info"] = 3, ["lock|request"] = 3, ["lock|cancel"] = 3, ["versions|keep"] = 3, ["versions|stop"] = 3,
  ["versions|keys"] = 3, ["versions|diff"] = 3, ["versions|revertprefix"] = 3 }

---@class holdfast.Request
---@field words string[] all arguments, beginning with the command's name
---@field base integer the number of words that belong to ONCE and GUARD
---@field name string the name of the command inside them, in lower case
---@field full_name string `name|second word`, which is the name of a subcommand
---@field names string[] the locks of GUARD

---@class holdfast.Route
---@field kind "read"|"write"|"admin" a read is retried, a write is retried inside ONCE, and "admin" is never retried
---@field names string[] the keys and lock names among the arguments
---@field is_guess boolean the user may not run COMMAND INFO

local routes = {}

---@param words string[]
---@return holdfast.Request
function routes.parse(words)
  local base, names = 0, {}
  if lower(words[1]) == "once" and words[4] then
    base = lower(words[4]) == "ack" and words[6] and 5 or 3
  end
  if lower(words[base + 1]) == "guard" and words[base + 4] then
    names[1], base = words[base + 2], base + 3
  end
  local name = lower(words[base + 1])
  return { words = words, base = base, name = name, full_name = name .. "|" .. lower((words[base + 2] or ""):sub(1, 32)),
    names = names }
end

---@generic T
---@param by_name table<string, T>
---@param request holdfast.Request
---@return T?
local function look_up(by_name, request)
  return by_name[request.name] or by_name[request.full_name]
end

--- Rejects a command that would attach something to the client's own session, because the client would not know of it.
---@param request holdfast.Request
---@return string? fault
local function session_fault(request)
  local words, base = request.words, request.base
  if lower(words[1]) == "once" then
    return nil
  elseif request.name == "lock" and words[base + 4] == "-" and request.full_name ~= "lock|break" then
    return "the client manages the locks of its own session; use state.lock and the lock object"
  elseif request.full_name == "queue|take" and words[base + 4] == "-"
    or request.full_name == "queue|takeany" and words[base + 3] == "-" then
    return "the client manages the jobs of its own sessions; use state.queue"
  elseif request.full_name == "workflow|start" and words[base + 4] == "-" then
    return "the client manages the runs of its own sessions; use state.workflow"
  end
  for i = base + 4, request.name == "vset" and #words - 1 or 0 do
    if words[i + 1] == "-" and lower(words[i]) == "session" then
      return "the client manages the keys of its own session; use state.set with the option ephemeral"
    end
  end
end

---@param request holdfast.Request
---@return string? fault why `state.command` cannot send this command
function routes.fault(request)
  for alternative, names in pairs(ALTERNATIVES) do
    if look_up(names, request) then
      local shown = upper(names[request.name] and request.name or request.full_name):gsub("|", " ")
      return format("%s depends on the state of a connection, which the client manages; %s", shown, alternative)
    end
  end
  return session_fault(request)
end

--- A group, a consumer or a key may be named like an option, so the options are read in order.
---@param request holdfast.Request an XREAD or XREADGROUP
---@return integer streams the position of STREAMS, which follows the options
---@return integer? timeout the position of the value of BLOCK
local function stream_options(request)
  local words, at, timeout = request.words, request.base + 2, nil
  while STREAM_OPTION_WORDS[lower(words[at] or "")] do
    timeout = lower(words[at]) == "block" and at + 1 or timeout
    at = at + STREAM_OPTION_WORDS[lower(words[at])]
  end
  return at, timeout
end

---@param request holdfast.Request
---@param rule table a value of WAITS
---@return integer? position of the timeout among the words
local function timeout_position(request, rule)
  local words = request.words
  if rule == STREAM_READ then
    local _, position = stream_options(request)
    return position
  elseif rule.at then
    return rule.at < 0 and #words + 1 + rule.at or request.base + rule.at
  end
  local last = request.base + rule.from
  while last < #words and lower(words[last]) ~= rule.before do
    last = last + 1
  end
  for i = last - 1, request.base + rule.from, -1 do
    if lower(words[i]) == rule.after and tonumber(words[i + 1]) then
      return i + 1
    end
  end
end

--- Raises an error for a wait without an end. The server rejects a timeout that is not a number.
---@param request holdfast.Request
---@return integer? ms how long the server may delay its reply on purpose; nil if the command does not wait
function routes.wait_ms(request)
  local rule = look_up(WAITS, request)
  local position = rule and timeout_position(request, rule)
  local timeout = position and compat.number(request.words[position] or "")
  if not rule or not timeout or timeout ~= timeout or timeout < 0 or timeout == 0 and rule.allows_zero then
    return nil
  elseif timeout == 0 or timeout * rule.unit_ms > WAIT_MS_MAX then
    check.bad_argument(position, "command", check.invalid("a timeout of more than 0 and at most 86400 seconds",
      timeout * rule.unit_ms / 1000) .. "; to wait longer, repeat the call")
  end
  return ceil(timeout * rule.unit_ms)
end

--- Finds the entry of COMMAND INFO for a command or its subcommand. Only the entries of known commands are cached.
---@param conn table
---@param request holdfast.Request
---@return boolean ok
---@return any entry nil for an unknown command; or message
---@return holdfast.Code? code
local function entry_of(conn, request)
  local cache = conn.command_info
  if not cache.entries[request.name] and not cache.is_denied then
    local ok, reply, code = link.read(conn, "COMMAND", "INFO", request.name)
    -- A wrong password is `denied` too, but it says nothing about this permission.
    cache.is_denied = code == "denied" and match(reply --[[@as string]], "NOPERM ") ~= nil
    if not ok and not cache.is_denied then
      return false, reply, code
    end
    cache.entries[request.name] = ok and reply and reply[1] or nil
  end
  local entry = cache.entries[request.name]
  for _, subcommand in ipairs(entry and entry[10] or {}) do
    if subcommand[1] == request.full_name then
      return true, subcommand
    end
  end
  return true, entry
end

--- The value of BY or GET may be the word STORE, so the options are read in order. The last STORE counts.
---@param request holdfast.Request a SORT
---@return string? key
local function sort_destination(request)
  local words, at, key = request.words, request.base + 3, nil
  while words[at] do
    key = lower(words[at]) == "store" and words[at + 1] or key
    at = at + (SORT_OPTION_WORDS[lower(words[at])] or 1)
  end
  return key
end

---@param request holdfast.Request
---@param flags table<string, boolean>? nil if the command is unknown
---@return "read"|"write"|"admin"
local function kind_of(request, flags)
  local is_plain_getex = request.name == "getex" and #request.words == 2
  local is_plain_sort = request.name == "sort" and not sort_destination(request)
  local is_dry_run = request.full_name == "versions|revert" and lower(table.concat(request.words, " ", 4)):find("dryrun")
  if request.base > 0 then
    return lower(request.words[1]) == "once" and "read" or "write"
  elseif look_up(REPEATED_WRITES, request) or is_plain_getex or is_plain_sort or is_dry_run then
    return "read"
  elseif look_up(UNREPEATED_WRITES, request) then
    return "admin"
  elseif not flags then
    return look_up(COMMON_READS, request) and "read" or "write"
  elseif flags.write or look_up(UNFLAGGED_WRITES, request) then
    return "write"
  end
  return flags.admin and "admin" or "read"
end

---@param names string[]
---@param words string[]
---@param first integer
---@param last integer
---@param step integer
local function add_range(names, words, first, last, step)
  for i = first, min(last, #words), step do
    names[#names + 1] = words[i]
  end
end

--- A command such as ZUNIONSTORE has both a key at a fixed position and counted keys.
---@param names string[]
---@param entry table of COMMAND INFO
---@param request holdfast.Request
local function add_keys(names, entry, request)
  local words, base = request.words, request.base + 1
  if WAITS[request.name] == STREAM_READ then
    local streams = stream_options(request)
    add_range(names, words, streams + 1, streams + ceil((#words - streams) / 2), 1)
  elseif entry[4] ~= 0 then
    add_range(names, words, base + entry[4], entry[5] < 0 and #words + 1 + entry[5] or base + entry[5], entry[6])
  end
  for _, spec in ipairs(entry[9]) do
    if spec[6][2] == "keynum" then
      local at = base + spec[4][4][2]
      add_range(names, words, at + 1, at + tonumber(match(words[at] or "", "^%d+$") or 0), 1)
    end
  end
  names[#names + 1] = request.name == "sort" and sort_destination(request) or nil
end

---@param entry table? of COMMAND INFO
---@param request holdfast.Request
---@return string[]
local function names_of(entry, request)
  local words, names, at = request.words, { request.names[1] }, look_up(NAMES_AT, request)
  names[#names + 1] = at and words[request.base + at] or nil
  if entry then
    add_keys(names, entry, request)
  end
  return names
end

---@param conn table
---@param request holdfast.Request
---@return holdfast.Route? route
---@return string? message
---@return holdfast.Code? code
function routes.find(conn, request)
  if not conn.command_info or conn.command_info.options ~= conn.options then -- `configure` may change the user.
    conn.command_info = { entries = {}, options = conn.options }
  end
  local ok, entry, code = entry_of(conn, request)
  if not ok then
    return nil, entry, code
  end
  local flags = entry and set_of(table.concat(entry[3], " "))
  local is_guess = not entry and conn.command_info.is_denied
  return { kind = kind_of(request, flags), names = names_of(entry, request), is_guess = is_guess }
end

return routes
