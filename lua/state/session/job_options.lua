--- state/session/job_options.lua - checks the arguments of queues and schedules, and converts them to the words of their commands.
local _ENV = require "state.runtime.standard"()
local check = require "state.session.check"
local integers = require "state.runtime.integers"
local sharing = require "state.runtime.sharing"

local getmetatable, next, type = getmetatable, next, type
local format = string.format
local bad_argument = check.bad_argument

local NAME_BYTES_MAX = 512
local ID_BYTES_MAX = 255 -- Also of a group and a batch.
local BYTES_MAX = { payload = 512 * 1024, result = 256 * 1024 }

---@alias holdfast.OptionRule fun(words: string[], value: any, options?: table): string? adds words, or returns why not

local job_options = {}

---@param value any
---@param what string
---@param limit integer
---@return string? text
---@return string? why
local function text_of(value, what, limit)
  if type(value) ~= "string" and type(value) ~= "number" and not integers.is_big(value) then
    return nil, check.expected(what .. " (string or number)", value)
  end
  local text = check.string("", value, 0)
  if text == "" or #text > limit then
    return nil, format("%s of 1 to %d bytes expected, got %d bytes", what, limit, #text)
  end
  return text, nil
end

--- Checks the name of a queue, a workflow or a schedule.
---@param conn table
---@param call string
---@param value any
---@param n integer the argument's position
---@param limit? integer in bytes, with the namespace
---@return string full the name with the namespace
function job_options.name(conn, call, value, n, limit)
  local text, why = text_of(value, "name", (limit or NAME_BYTES_MAX) - #conn.prefix)
  if not text then
    bad_argument(n, call, why)
  end
  return conn.prefix .. text
end

--- Checks the first argument, which is the ID of a job or the name of a batch.
---@param call string
---@param value any
---@param what string
---@return string
function job_options.id(call, value, what)
  local text, why = text_of(value, what, ID_BYTES_MAX)
  if not text then
    bad_argument(1, call, why)
  end
  return text --[[@as string]]
end

---@param what "payload"|"result"
---@param bytes string
---@return string? message nil if the server accepts this size
function job_options.size_fault(what, bytes)
  return #bytes > BYTES_MAX[what] and format("the %s has %d bytes (limit: %d)", what, #bytes, BYTES_MAX[what]) or nil
end

---@param word string
---@param convert fun(value: any): string?, string?
---@return holdfast.OptionRule
local function rule(word, convert)
  return function(words, value)
    local text, why = convert(value)
    words[#words + 1] = word
    words[#words + 1] = text
    return not text and why or nil
  end
end

---@param word string
---@return holdfast.OptionRule
local function duration(word)
  return rule(word, function(seconds)
    if seconds == 0 then
      return "0", nil
    elseif type(seconds) == "number" and seconds < 0 then
      return nil, check.invalid("0 or more seconds", seconds)
    end
    return check.milliseconds(seconds)
  end)
end

---@param word string
---@param least integer
---@param most integer
---@return holdfast.OptionRule
local function integer(word, least, most)
  return rule(word, function(value)
    local n = integers.whole(value)
    if not n or n < least or n > most then
      return nil, check.invalid(format("integer from %d to %d", least, most), value)
    end
    return integers.text(n), nil
  end)
end

---@param word string
---@return holdfast.OptionRule
local function text(word)
  return rule(word, function(value)
    return text_of(value, "name", ID_BYTES_MAX)
  end)
end

---@param word string? nil if the caller reads the option itself
---@return holdfast.OptionRule
local function flag(word)
  return function(words, value)
    words[#words + 1] = value == true and word or nil
    return type(value) ~= "boolean" and check.expected("boolean", value) or nil
  end
end

local first_backoff, longest_backoff = duration("BACKOFF"), duration("MAXBACKOFF")

---@param words string[]
---@param value any
---@return string? why
local function backoff(words, value)
  if type(value) ~= "table" then
    return first_backoff(words, value) or longest_backoff(words, value)
  elseif #value ~= 2 then
    return "seconds or { first, longest } expected"
  end
  return first_backoff(words, value[1]) or longest_backoff(words, value[2])
    or value[1] > value[2] and "the first delay must not exceed the longest" or nil
end

local rate_count, rate_period = integer("RATE", 1, 1000000), rule("PER", check.milliseconds)
local no_rate = integer("RATE", 0, 0)

---@param words string[]
---@param value any
---@return string? why
local function rate(words, value)
  if value == false then
    return no_rate(words, 0)
  elseif type(value) ~= "table" or #value ~= 2 then
    return "{ count, seconds } or false expected"
  end
  return rate_count(words, value[1]) or rate_period(words, value[2])
end

--- A setting that `false` turns off.
---@param word string
---@return holdfast.OptionRule
local function switch(word)
  return rule(word, function(value)
    if type(value) ~= "boolean" then
      return nil, check.expected("boolean", value)
    end
    return value and "1" or "0", nil
  end)
end

local jitter = rule("JITTER", function(value)
  if type(value) ~= "number" or value ~= value or value < 0 or value > 1 then
    return nil, check.invalid("number from 0 to 1", value)
  end
  return integers.text(math.floor(value * 100 + 0.5)), nil
end)

local unique_key, replace_flag = text("UNIQUE"), flag("REPLACE")

---@param words string[]
---@param value any
---@param options table
---@return string? why
local function unique(words, value, options)
  if options.id ~= nil or options.batch ~= nil then
    return "cannot be combined with id or batch"
  end
  return unique_key(words, value)
end

---@param words string[]
---@param value any
---@param options table
---@return string? why
local function replace(words, value, options)
  return replace_flag(words, value) or value and options.unique == nil and "needs the option unique" or nil
end

local longest_delay = duration("MAXDELAY")

---@param words string[]
---@param value any
---@param options table
---@return string? why
local function max_delay(words, value, options)
  return longest_delay(words, value) or not options.replace and "needs the options unique and replace" or nil
end

local any_id = text("ID")

---@param words string[]
---@param value any
---@return string? why
local function own_id(words, value)
  if type(value) == "string" and value:sub(1, 5) == "auto-" then
    return format("'%s' begins with 'auto-', which is reserved for generated IDs; add a prefix", value)
  end
  return any_id(words, value)
end

--- The caller checks this option itself.
local function no_words()
end

---@class holdfast.QueueOptions
---@field attempts? integer attempts before a job is dead (default: 3)
---@field backoff? number|number[] seconds before a retry: fixed, or `{ first, longest }` to double (default: `{ 1, 300 }`)
---@field timeout? number seconds that each attempt may take; 0 is no limit (default: no limit)
---@field start_timeout? number seconds that a new job may wait for a worker before it is dead; 0 is no limit (default: no limit)
---@field per_group? integer active jobs in each group (default: 1)
---@field concurrency? integer active jobs in the queue (default: 20,000)
---@field max_jobs? integer unfinished jobs in the queue (default: 1,000,000)
---@field keep? number seconds to keep a done or canceled job (default: 1 day)
---@field keep_count? integer done jobs to keep, and separately canceled jobs (default: 100,000)
---@field keep_dead? number seconds to keep a dead job (default: 30 days)
---@field keep_dead_count? integer dead jobs to keep (default: 100,000)
---@field rate? number[]|false `{ count, seconds }`: at most `count` attempts begin in any such period (default: no limit)
---@field fair? boolean serve the groups in rotation (default: `false`)
---@field ordered? boolean keep the later jobs of a group waiting while a job waits for its retry (default: `false`)
---@field jitter? number from 0 to 1: shorten each backoff by a random part up to this fraction (default: 0)

job_options.QUEUE = {
  attempts = integer("ATTEMPTS", 1, 1000000),
  backoff = backoff,
  timeout = duration("TIMEOUT"),
  start_timeout = duration("STARTTIMEOUT"),
  per_group = integer("PERGROUP", 1, 20000),
  concurrency = integer("CONCURRENCY", 1, 20000),
  max_jobs = integer("MAXJOBS", 1, 100000000),
  keep = duration("KEEP"),
  keep_count = integer("KEEPCOUNT", 0, 100000000),
  keep_dead = duration("KEEPDEAD"),
  keep_dead_count = integer("KEEPDEADCOUNT", 0, 100000000),
  rate = rate,
  fair = switch("FAIR"),
  ordered = switch("ORDERED"),
  jitter = jitter,
}

---@param more table<string, holdfast.OptionRule>
---@return table<string, holdfast.OptionRule>
local function put_rules(more)
  more.delay, more.priority = duration("DELAY"), integer("PRIORITY", -1000000, 1000000)
  more.group, more.batch = text("GROUP"), text("BATCH")
  more.attempts, more.timeout = job_options.QUEUE.attempts, job_options.QUEUE.timeout
  more.start_timeout = job_options.QUEUE.start_timeout
  return more
end

---@class holdfast.PutOptions
---@field id? holdfast.Key add nothing while the queue has a job with this ID (default: a generated ID)
---@field delay? number seconds until a worker can take the job (default: 0)
---@field priority? integer from -1,000,000 to 1,000,000; a higher priority goes first (default: 0)
---@field group? holdfast.Key at most `per_group` jobs of this group are active at a time
---@field batch? holdfast.Key the name for `queue.batch`
---@field attempts? integer overrides the queue's option
---@field timeout? number overrides the queue's option
---@field start_timeout? number overrides the queue's option
---@field unique? holdfast.Key add nothing while a job with this key is waiting or delayed; also the default of `group`
---@field replace? boolean with `unique`: give that job this payload and this delay
---@field max_delay? number with `replace`: the delay ends at most so many seconds after the first put (default: no limit)
---@field lock? holdfast.Lock|false put only while this lock is held; `false` ignores the locks of enclosing blocks

job_options.PUT = put_rules({ id = own_id, unique = unique, replace = replace, max_delay = max_delay, lock = no_words })
job_options.PUT_MANY = put_rules({ lock = no_words })
job_options.PUT_IN_TRANSACTION = put_rules({ id = own_id, unique = unique, replace = replace, max_delay = max_delay })

---@class holdfast.RetryManyOptions
---@field error? string retry only the jobs whose last error matches this glob pattern (default: all)
---@field limit? integer the largest number of jobs to retry (default: all)

job_options.RETRY_MANY = {
  error = rule("MATCH", function(value)
    return type(value) == "string" and value or nil, check.expected("pattern (string)", value)
  end),
  limit = function(_, value)
    return integer("COUNT", 1, 1000000000)({}, value) -- The caller sends a count for each page.
  end,
}

---@class holdfast.FailOptions
---@field delay? number seconds until the next attempt (default: the queue's backoff)
---@field dead? boolean make the job dead even if it has attempts left

job_options.FAIL = { delay = duration("DELAY"), dead = flag("DEAD") }
job_options.COMPLETE = { take_next = flag("NEXT") }
job_options.RELEASE = { delay = duration("DELAY") }
job_options.DELETE = { force = flag("FORCE") }

local MISSED = check.set_of "last all skip"

---@class holdfast.ScheduleOptions
---@field queue holdfast.Key|holdfast.Queue the queue that gets the jobs, by name or as an object; required
---@field payload? holdfast.Value the payload of each job (default: an empty string)
---@field zone? string a time zone such as `"Europe/Berlin"` (default: `"UTC"`)
---@field missed? string which slots get a job when over 60 s late: `"last"`, `"all"` (up to 100) or `"skip"` (default: `"last"`)
---@field overlap? boolean with `false`, skip a slot while the previous job has not finished (default: `true`)
---@field delay? number as for `queue.put`
---@field priority? integer as for `queue.put`
---@field group? holdfast.Key as for `queue.put`
---@field batch? holdfast.Key as for `queue.put`
---@field attempts? integer as for `queue.put`
---@field timeout? number as for `queue.put`
job_options.SCHEDULE = put_rules({
  queue = no_words,
  payload = no_words,
  zone = text("ZONE"),
  missed = rule("MISSED", function(value)
    return MISSED[value] and value or nil, '"last", "all" or "skip" expected'
  end),
  overlap = function(words, value)
    words[#words + 1] = value == false and "NOOVERLAP" or nil
    return type(value) ~= "boolean" and check.expected("boolean", value) or nil
  end,
})
job_options.DUE = { early = duration("EARLY") }

job_options.rules = { rule = rule, duration = duration, integer = integer, text = text, flag = flag, none = no_words }

--- Appends the words for a table of options.
---@param words string[]
---@param rules table<string, holdfast.OptionRule>
---@param call string
---@param options any
---@param n integer the argument's position
---@return string[] words
function job_options.add(words, rules, call, options, n)
  if options == nil then
    return words
  elseif type(options) ~= "table" then
    bad_argument(n, call, check.expected("options (table)", options))
  end
  check.fields(call, options, n, rules)
  for name, value in next, options, nil do
    local why = rules[name](words, value, options)
    if why then
      bad_argument(n, call, name .. ": " .. why)
    end
  end
  return words
end

--- Checks an argument that is a queue object of this client.
---@param conn table
---@param call string
---@param value any
---@param n? integer the argument's position (default: 1)
---@return holdfast.QueueState
function job_options.queue(conn, call, value, n)
  local meta = getmetatable(sharing.own(value))
  local queue = type(meta) == "table" and meta.__name == "holdfast.Queue" and meta.queue
  if not queue or queue.conn.main ~= conn.main then
    bad_argument(n or 1, call, check.expected("a queue object of this client", value))
  end
  return queue --[[@as holdfast.QueueState]]
end

return job_options
