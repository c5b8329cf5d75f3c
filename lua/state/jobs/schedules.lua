--- state/jobs/schedules.lua - `state.due`, `state.now`, `state.schedule` and the schedule object.
local _ENV = require "state.runtime.standard"()
local api = require "state.session.api"
local check = require "state.session.check"
local job_link = require "state.session.job_link"
local job_options = require "state.session.job_options"

local ipairs, tonumber, type = ipairs, tonumber, type
local format, match, sub = string.format, string.match, string.sub
local bad_argument, seconds = check.bad_argument, job_link.seconds

local NAME_BYTES_MAX = 200
local CRON_BYTES_MAX = 255

---@class holdfast.ScheduleInfo
---@field name string the schedule's name
---@field cron string its cron expression
---@field queue string the name of its queue
---@field zone string its time zone
---@field missed string `"last"`, `"all"` or `"skip"`
---@field overlap boolean whether its jobs may overlap
---@field paused boolean whether it is paused
---@field payload any the payload of each job; `state.schedules` leaves it out
---@field next_at? number the next slot, in seconds since the Unix epoch; nil while paused
---@field last_at? number the latest slot that got a job
---@field last_job? string the ID of that job
---@field skipped_at? number the latest slot that got no job
---@field succeeded_at? number when a job of the schedule was last completed
---@field overdue_at? number when a whole period had passed without a success; nil unless the schedule is overdue
---@field total_put integer slots that got a job
---@field total_missed integer slots that the `missed` policy dropped
---@field total_overlapped integer slots that were skipped because of `overlap = false`
---@field error? string why it puts no job, such as a full queue or a removed user
---@field user? string the user on whose behalf it puts jobs, if the cluster has recorded one

---@param conn table
---@param full string
---@return string name without the namespace
local function local_name(conn, full)
  return sub(full, 1, #conn.prefix) == conn.prefix and sub(full, #conn.prefix + 1) or full
end

---@param conn table
---@param reply any[] of SCHEDULE GET
---@return holdfast.ScheduleInfo
local function describe(conn, reply)
  local fields = job_link.fields(reply)
  return {
    name = local_name(conn, fields.name),
    cron = fields.cron,
    queue = local_name(conn, fields.queue),
    zone = fields.zone,
    missed = fields.missed,
    overlap = fields.overlap == 1,
    paused = fields.paused == 1,
    payload = job_link.value(fields.payload, fields.type),
    next_at = seconds(fields["next-at"]),
    last_at = seconds(fields["last-at"]),
    last_job = fields["last-job"],
    skipped_at = seconds(fields["skipped-at"]),
    succeeded_at = seconds(fields["succeeded-at"]),
    overdue_at = seconds(fields["overdue-at"]),
    total_put = fields["total-put"],
    total_missed = fields["total-missed"],
    total_overlapped = fields["total-overlapped"],
    error = fields.error,
    user = fields.user,
  }
end

---@param conn table
---@param full string
---@return holdfast.Schedule
local function schedule_new(conn, full)
  ---@param verb string
  ---@return boolean ok
  ---@return string? message
  ---@return holdfast.Code? code
  local function change(verb)
    local ok, message, code = job_link.write(conn, "SCHEDULE", verb, full)
    if not ok then
      return false, message, code
    end
    return true
  end

  ---@class holdfast.Schedule
  local schedule = {}

  --- Reads the schedule's definition, its next and last slot, and its counts.
  ---
  --- Returns a table with the fields listed above, or `nil` if there is no such schedule.
  ---
  --- ```lua
  --- local weekly = state.schedule("weekly", "0 9 * * mon", { queue = "newsletters" })
  --- print(os.date("!%A %H:%M", weekly.get().next_at)) --> Monday 09:00
  --- ```
  ---@return table? info
  ---@return string? message
  ---@return holdfast.Code? code
  function schedule.get()
    local ok, reply, code = job_link.read(conn, "SCHEDULE", "GET", full)
    if not ok then
      return nil, reply, code
    elseif not reply then
      return nil
    end
    return describe(conn, reply)
  end

  --- Puts a job now, with the schedule's payload and options, but without its delay. The slots do not move, and a paused
  --- schedule stays paused.
  ---
  --- Returns the job's ID. Fails with `not_found` if there is no such schedule, and `refused` if the schedule has
  --- `overlap = false` and an unfinished job.
  ---
  --- ```lua
  --- local audit = state.schedule("audit", "@yearly", { queue = "audits", payload = "all" })
  --- print(state.queue("audits").get(audit.run()).payload) --> all
  --- ```
  ---@return string? id
  ---@return string? message
  ---@return holdfast.Code? code
  function schedule.run()
    local ok, reply, code = job_link.write(conn, "SCHEDULE", "RUN", full)
    if not ok then
      return nil, reply, code
    end
    return reply
  end

  --- Stops the schedule from putting jobs. It stays paused when a host defines it again.
  ---
  --- Returns `true`. Fails with `not_found` if there is no such schedule.
  ---
  --- ```lua
  --- local backup = state.schedule("backup", "@daily", { queue = "backups" })
  --- backup.pause()
  --- print(backup.get().paused) --> true
  --- ```
  ---@return boolean ok
  ---@return string? message
  ---@return holdfast.Code? code
  function schedule.pause()
    return change("PAUSE")
  end

  --- Continues with the next slot in the future. Slots that passed during the pause get no job.
  ---
  --- Returns `true`. Fails with `not_found` if there is no such schedule.
  ---
  --- ```lua
  --- local digest = state.schedule("digest", "@daily", { queue = "digests" })
  --- digest.pause()
  --- digest.resume()
  --- print(digest.get().paused) --> false
  --- ```
  ---@return boolean ok
  ---@return string? message
  ---@return holdfast.Code? code
  function schedule.resume()
    return change("RESUME")
  end

  --- Deletes the schedule. Jobs that it has put stay in their queue.
  ---
  --- Returns `true`, also if there is no such schedule.
  ---
  --- ```lua
  --- state.schedule("trial", "@monthly", { queue = "trials" })
  --- state.schedule("trial").delete()
  --- print(state.schedule("trial").get()) --> nil
  --- ```
  ---@return boolean ok
  ---@return string? message
  ---@return holdfast.Code? code
  function schedule.delete()
    return change("DELETE")
  end

  return api.expose(conn, "schedule", schedule)
end

--- Checks the arguments of `state.schedule`, and returns the words that follow the name.
---@param conn table
---@param cron any
---@param options any
---@return string[] words
---@return holdfast.QueueState? queue if the option is a queue object
local function definition_of(conn, cron, options)
  if type(cron) ~= "string" then
    bad_argument(2, "schedule", check.expected("cron expression (string)", cron))
  elseif cron == "" or #cron > CRON_BYTES_MAX then
    bad_argument(2, "schedule", format("cron expression of 1 to %d bytes expected, got %d bytes", CRON_BYTES_MAX, #cron))
  end
  local words = job_options.add({ cron, "" }, job_options.SCHEDULE, "schedule", options, 3)
  if options == nil or options.queue == nil then
    bad_argument(3, "schedule", "the option queue is required")
  end
  local target = type(options.queue) == "table" and (options.queue.queue or options.queue) -- A defined workflow has a queue.
  local queue = target and job_options.queue(conn, "schedule", target, 3) or nil
  words[2] = queue and queue.full or job_options.name(conn, "schedule", options.queue, 3)
  if options.payload ~= nil then
    local n, bytes, kind = #words, check.value("schedule", options.payload, 3)
    words[n + 1], words[n + 2], words[n + 3], words[n + 4] = "PAYLOAD", bytes, "TYPE", kind
  end
  return words, queue
end

---@param conn table
---@param full string
---@param cron any
---@param options any
---@return boolean ok
---@return any reply or message
---@return holdfast.Code? code
local function define(conn, full, cron, options)
  local words, queue = definition_of(conn, cron, options)
  local ok, reply, code = true, nil, nil
  if queue then
    ok, reply, code = job_link.configure(queue)
  end
  if ok then
    ok, reply, code = job_link.write(conn, "SCHEDULE", "SET", full, words)
  end
  -- Only the server can check the expression and the zone. It gives no other ERR for what this client sends.
  local why = code == "protocol" and match(reply, "^ERR (.*)")
  if why then
    check.raise(format("bad argument to 'schedule' (%s)", why))
  end
  return ok, reply, code
end

---@param state table
---@param conn table
local function bind_schedules(state, conn)
  ---@class holdfast.State
  local s = state

  --- Elects one caller per period, for a task that crontab starts on several hosts. The crontab line can have any
  --- time of day, and daylight saving time neither skips nor repeats the task. For a caller that polls, a period of 86400
  --- begins `early` seconds before midnight UTC. [`SCHEDULE DUE`](commands/schedules.md#schedule-due) has the exact rule.
  --- If the elected host crashes, no other host runs the task in that period; use `state.schedule` if that matters.
  ---
  --- Returns `true` for the first caller in each period, and `false` for the others. After `unknown`, this call may have
  --- claimed the period.
  ---
  --- ```lua
  --- print(state.due("annual-report", 365 * 86400)) --> true
  --- print(state.due("annual-report", 365 * 86400)) --> false
  --- ```
  ---@param name holdfast.Key up to 512 bytes
  ---@param period number seconds
  ---@param options? { early: number? } `early` must be less than the period (default: 30, or half the period if that is less)
  ---@return boolean is_due
  ---@return string? message
  ---@return holdfast.Code? code
  function s.due(name, period, options)
    local full = job_options.name(conn, "due", name, 1)
    local ms, why = check.milliseconds(period)
    if not ms then
      bad_argument(2, "due", why)
    end
    local words = job_options.add({ ms }, job_options.DUE, "due", options, 3)
    if words[3] and tonumber(words[3]) >= tonumber(ms) then
      bad_argument(3, "due", "early: " .. check.invalid("less than the period", options and options.early))
    end
    local ok, reply, code = job_link.write(conn, "SCHEDULE", "DUE", full, words)
    if not ok then
      return false, reply, code
    end
    return reply == 1
  end

  --- Reads the [cluster's Unix time](../concepts/time.md#the-clusters-unix-time), on which schedules run. It follows the
  --- wall clocks of a majority of the nodes, and can step back when they do.
  ---
  --- Returns seconds since the Unix epoch, with a fraction.
  ---
  --- ```lua
  --- print(math.abs(state.now() - os.time()) < 60) --> true
  --- ```
  ---@return number? seconds
  ---@return string? message
  ---@return holdfast.Code? code
  function s.now()
    local ok, reply, code = job_link.read(conn, "SCHEDULE", "NOW")
    if not ok then
      return nil, reply, code
    end
    return seconds(reply)
  end

  --- Creates a schedule or replaces its definition. The cluster then puts one job for each time that the
  --- [cron expression](../guides/schedules.md#cron-expressions) matches, whether or not this program still runs. An
  --- unchanged definition changes nothing, so every host can make the call at startup. With only a name, the call sends no
  --- request, and returns the object of a schedule that was defined elsewhere.
  ---
  --- Returns a schedule object. An invalid expression or zone raises an error.
  ---
  --- ```lua
  --- local options = { queue = "reports", payload = { kind = "sales" } }
  --- local nightly = state.schedule("nightly", "30 2 * * *", options)
  --- print(os.date("!%H:%M", nightly.get().next_at)) --> 02:30
  --- ```
  ---@param name holdfast.Key up to 200 bytes
  ---@param cron? string five fields, six with leading seconds, or a shorthand such as `@daily` or `@every 90s`
  ---@param options? holdfast.ScheduleOptions
  ---@return holdfast.Schedule? schedule
  ---@return string? message
  ---@return holdfast.Code? code
  function s.schedule(name, cron, options)
    local full = job_options.name(conn, "schedule", name, 1, NAME_BYTES_MAX)
    if cron ~= nil or options ~= nil then
      local ok, message, code = define(conn, full, cron, options)
      if not ok then
        return nil, message, code
      end
    end
    return schedule_new(conn, full)
  end

  --- Lists the schedules of this namespace in the order of their names.
  ---
  --- Returns an array of tables as `schedule.get` returns them, without payloads.
  ---
  --- ```lua
  --- state.schedule("billing:invoices", "@monthly", { queue = "invoices" })
  --- print(state.schedules("billing:")[1].cron) --> @monthly
  --- ```
  ---@param prefix? holdfast.Key list only the names that begin with it
  ---@return table[]? schedules
  ---@return string? message
  ---@return holdfast.Code? code
  function s.schedules(prefix)
    local full = (prefix == nil or prefix == "") and conn.prefix or job_options.name(conn, "schedules", check.prefix("schedules", prefix), 1)
    local list, from = {}, ""
    while from do
      local ok, page, code = job_link.read(conn, "SCHEDULE", "LIST", "PREFIX", full, "FROM", from)
      if not ok then
        return nil, page, code
      end
      for _, reply in ipairs(page[2]) do
        list[#list + 1] = describe(conn, reply)
      end
      from = page[1]
    end
    return list
  end
end

return { bind = bind_schedules }
