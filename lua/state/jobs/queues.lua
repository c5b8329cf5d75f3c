--- state/jobs/queues.lua - `state.queue` and the queue object.
local _ENV = require "state.runtime.standard"()
local api = require "state.session.api"
local check = require "state.session.check"
local compat = require "state.runtime.compat"
local integers = require "state.runtime.integers"
local job_batches = require "state.jobs.job_batches"
local job_link = require "state.session.job_link"
local job_listing = require "state.jobs.job_listing"
local job_options = require "state.session.job_options"
local owners = require "state.session.owners"
local producers = require "state.jobs.producers"
local workers = require "state.jobs.workers"

local STATES = check.set_of "waiting delayed active done dead canceled"

---@class holdfast.QueueState
---@field conn table
---@field full string the name with the namespace
---@field config string[] the options of QUEUE CONFIG
---@field is_configured boolean?

--- Sends a command whose reply is OK, 1 or 0.
---@param q holdfast.QueueState
---@param verb string
---@param words string[]
---@return boolean has_changed
---@return string? message
---@return holdfast.Code? code
local function change(q, verb, words)
  local ok, reply, code = job_link.write(q.conn, "QUEUE", verb, q.full, words)
  if not ok then
    return false, reply, code
  end
  return reply ~= 0
end

--- As `change`, for a command that succeeds whether or not it changes anything.
---@param q holdfast.QueueState
---@param verb string
---@param words string[]
---@return boolean ok
---@return string? message
---@return holdfast.Code? code
local function ensure(q, verb, words)
  local ok, message, code = job_link.write(q.conn, "QUEUE", verb, q.full, words)
  if not ok then
    return false, message, code
  end
  return true
end

---@param call string
---@param value any
---@return string state
local function check_state(call, value)
  if not STATES[value] then
    check.bad_argument(1, call, check.invalid("waiting, delayed, active, done, dead or canceled", value))
  end
  return value
end

---@class holdfast.RetryCounts
---@field retried integer jobs that are waiting again
---@field skipped integer jobs that matched, but must not run now
---@field skip_reason? string why the last of those was skipped

---@param q holdfast.QueueState
---@param filter string[]
---@param limit number
---@return holdfast.RetryCounts? counts
---@return string? message
---@return holdfast.Code? code
local function retry_pages(q, filter, limit)
  local counts, cursor = { retried = 0, skipped = 0 }, "0"
  repeat
    local count = integers.text(math.min(limit - counts.retried, job_listing.PAGE_MAX))
    local ok, reply, code = job_link.write(q.conn, "QUEUE", "RETRYMANY", q.full, "CURSOR", cursor, "COUNT", count, filter)
    if not ok then
      return nil, string.format("%s (%d jobs were retried before that)", reply, counts.retried), code
    end
    local page = job_link.fields(reply)
    counts.retried = counts.retried + page.retried
    counts.skipped = counts.skipped + page.skipped
    counts.skip_reason = page["skip-reason"] or counts.skip_reason
    cursor = page.cursor
  until cursor == "0" or counts.retried >= limit
  return counts
end

---@param object table
---@param q holdfast.QueueState
local function add_producing(object, q)
  ---@class holdfast.Queue
  local queue = object

  --- Adds a job. With the option `id`, the call is idempotent until retention removes the finished job. The
  --- options `unique` and `replace` [debounce](../guides/job-flow-control.md#debounce) a job.
  ---
  --- Returns the job's ID, and whether the job is new. Fails with `queue_full` if the queue has `max_jobs` unfinished jobs.
  ---
  --- ```lua
  --- local deploys = state.queue("deploys")
  --- print(deploys.put({ version = "v2" }, { id = "v2@web1", group = "web1" })) --> v2@web1 true
  --- print(deploys.put({ version = "v2" }, { id = "v2@web1", group = "web1" })) --> v2@web1 false
  --- ```
  ---@param payload holdfast.Value up to 512 KiB when encoded
  ---@param options? holdfast.PutOptions
  ---@return string? id
  ---@return boolean|string is_new or message
  ---@return holdfast.Code? code
  function queue.put(payload, options)
    return producers.put(q, payload, options)
  end

  --- Adds one job for each payload. The client checks all payloads first, and then sends them in order, in chunks of up to
  --- 1,000 jobs and 1 MiB. Each chunk is atomic, but the whole list is not. For jobs with IDs or groups of their own, call
  --- `tx.put` in a transaction.
  ---
  --- Returns an array of the IDs. An error has the IDs of the jobs that were put in `ids`. After `unknown`, the next chunk
  --- may have been put too.
  ---
  --- ```lua
  --- local ids = state.queue("thumbnails").put_many({ "a.jpg", "b.jpg" }, { batch = "album-7" })
  --- print(#ids) --> 2
  --- ```
  ---@param payloads holdfast.Value[] an array of any length
  ---@param options? table the options of `queue.put` except `id`, `unique`, `replace` and `max_delay`, for all jobs
  ---@return string[]? ids
  ---@return string? message
  ---@return holdfast.Code? code
  ---@return string[]? ids_before_failure
  function queue.put_many(payloads, options)
    return producers.put_many(q, payloads, options)
  end

  --- Waits until a job is done, dead or canceled.
  ---
  --- Returns the job as `queue.get` does, without `history`, whatever its `state` is. Fails with `timeout` if the wait timed out,
  --- and `not_found` if there is no such job.
  ---
  --- ```lua
  --- local builds = state.queue("builds")
  --- local id = builds.put("main")
  --- builds.take().complete("passed")
  --- print(builds.wait(id, 60).result) --> passed
  --- ```
  ---@param id holdfast.Key
  ---@param timeout? number|{ wait: number? } seconds to wait; 0 checks once (default: 30)
  ---@return table? job
  ---@return string? message
  ---@return holdfast.Code? code
  function queue.wait(id, timeout)
    local words = { "QUEUE", "WAIT", q.full, job_options.id("wait", id, "job ID") }
    local reply, message, code = job_link.wait(q.conn, check.wait("wait", timeout, 2), words, "job '" .. words[4] .. "'")
    if not reply then
      return nil, message, code
    end
    return job_listing.describe(q.conn, reply)
  end

  --- Creates a handle for the jobs that were put with this `batch` option.
  ---
  --- Returns a batch object, which has the functions `wait` and `counts`. The call sends no request.
  ---
  --- ```lua
  --- local rollouts = state.queue("rollouts")
  --- rollouts.put("web1", { batch = "release-7" })
  --- print(rollouts.batch("release-7").counts().total) --> 1
  --- ```
  ---@param name holdfast.Key
  ---@return holdfast.Batch
  function queue.batch(name)
    return job_batches.new(q, job_options.id("batch", name, "batch name"))
  end
end

---@param object table
---@param q holdfast.QueueState
local function add_working(object, q)
  ---@class holdfast.Queue
  local queue = object

  --- Calls `fn` for one job after another. The call blocks on the server while there is no job. It continues through
  --- failovers, outages, expired sessions and lost jobs. Without options, it runs forever.
  ---
  --- The first result of `fn` completes the job. The attempt fails if `fn` [fails](#failures-of-your-functions), or
  --- returns a result that cannot be stored. `fn` can also end the attempt itself, with
  --- `job.complete`, `job.fail` or `job.release`. Ctrl-C releases the job and raises the interrupt again.
  ---
  --- Returns a table of counts. The call itself fails only for a permanent cause such as `denied`, or if `idle` ends during
  --- an outage. Fails with `refused` at the first job of a defined workflow's queue, which needs `state.work`.
  ---
  --- ```lua
  --- local greetings = state.queue("greetings")
  --- greetings.put("Ada")
  --- local counts = greetings.work(function(job)
  ---   print("hello " .. job.payload) --> hello Ada
  --- end, { until_empty = true })
  --- print(counts.done) --> 1
  --- ```
  ---@param fn fun(job: holdfast.Job): ... does the work; it may run more than once for a job
  ---@param options? holdfast.WorkOptions
  ---@return holdfast.WorkCounts? counts
  ---@return string? message
  ---@return holdfast.Code? code
  function queue.work(fn, options)
    if type(fn) ~= "function" then
      check.bad_argument(1, "work", check.expected("function", fn))
    end
    return workers.work(q, fn, workers.check_options(options))
  end

  --- Waits for a job and takes it. You must end the attempt with `job.complete`, `job.fail` or `job.release`. Otherwise
  --- the client holds the job until it closes or the attempt times out. Any coroutine may end the attempt.
  ---
  --- Returns a job object. Fails with `timeout` if there was no job in time, and `refused` if the job belongs to a defined
  --- workflow.
  ---
  --- ```lua
  --- local reports = state.queue("reports")
  --- reports.put("monthly")
  --- local job = reports.take(10)
  --- print(job.payload, job.complete()) --> monthly true
  --- local _, err = pcall(reports.take, 0)
  --- print(err.code) --> timeout
  --- ```
  ---@param timeout? number|{ wait: number? } seconds to wait; 0 does not wait (default: 30)
  ---@return table? job
  ---@return string? message
  ---@return holdfast.Code? code
  function queue.take(timeout)
    return workers.take(q, check.wait("take", timeout, 1))
  end
end

---@param object table
---@param q holdfast.QueueState
local function add_reading(object, q)
  ---@class holdfast.Queue
  local queue = object

  --- Counts the jobs in each state. All counts of a queue that does not exist are 0.
  ---
  --- Returns a table.
  ---
  --- ```lua
  --- local uploads = state.queue("uploads")
  --- uploads.put("a.zip")
  --- print(uploads.counts().waiting) --> 1
  --- ```
  ---@return holdfast.QueueCounts? counts
  ---@return string? message
  ---@return holdfast.Code? code
  function queue.counts()
    local ok, reply, code = job_link.read(q.conn, "QUEUE", "INFO", q.full)
    if not ok then
      return nil, reply, code
    end
    return job_listing.counts(reply)
  end

  --- Reads a job. Its `history` has the last ten failed attempts. An entry has `attempt`,
  --- `outcome` (`"failed"`, `"timeout"` or `"lost"`), `worker`, `started_at`, `ended_at` and `error`. The last three
  --- entries also have the `traceback`, if the worker sent one.
  ---
  --- Returns a table. For a missing job, returns `nil`.
  ---
  --- ```lua
  --- local reminders = state.queue("reminders")
  --- local id = reminders.put("call Ada", { delay = 3600 })
  --- print(reminders.get(id).state) --> delayed
  --- ```
  ---@param id holdfast.Key
  ---@return holdfast.JobInfo? job
  ---@return string? message
  ---@return holdfast.Code? code
  function queue.get(id)
    return job_listing.get(q, job_options.id("get", id, "job ID"))
  end

  --- Lists the jobs in one state, from the oldest or the next due. `queue.jobs("dead")` is the dead-letter list. The client
  --- reads up to 1,000 jobs at a time, so a longer list is not a snapshot.
  ---
  --- Returns an array of jobs as `queue.get` returns them, without `history`.
  ---
  --- ```lua
  --- local payments = state.queue("payments", { attempts = 1 })
  --- payments.put(1042)
  --- payments.take().fail("card declined")
  --- for _, job in ipairs(payments.jobs("dead")) do
  ---   print(job.payload, job.error) --> 1042 card declined
  --- end
  --- ```
  ---@param job_state string `"waiting"`, `"delayed"`, `"active"`, `"done"`, `"dead"` or `"canceled"`
  ---@param limit? integer the largest number of jobs to return (default: all)
  ---@return table[]? jobs
  ---@return string? message
  ---@return holdfast.Code? code
  function queue.jobs(job_state, limit)
    check_state("jobs", job_state)
    local jobs, most = {}, limit ~= nil and check.integer("jobs", limit, 2, 1, 1000000000) or nil
    local ok, message, code = job_listing.each(q, "STATE", job_state, most, function(job)
      jobs[#jobs + 1] = job
    end)
    if not ok then
      return nil, message, code
    end
    return jobs
  end

  --- Counts the last errors of the jobs in one state by their cause. Errors that differ only in IDs, addresses or quoted
  --- texts have the same cause.
  ---
  --- Returns an array of tables, from the most frequent cause.
  ---
  --- ```lua
  --- local hooks = state.queue("hooks", { attempts = 1 })
  --- hooks.put_many({ "web1", "web2" })
  --- hooks.work(function(job)
  ---   return nil, "HTTP 503 from " .. job.payload
  --- end, { until_empty = true })
  --- for _, entry in ipairs(hooks.errors()) do
  ---   print(entry.count, entry.cause) --> 2 HTTP 503 from *
  --- end
  --- ```
  ---@param job_state? string as for `queue.jobs`; `"delayed"` has the jobs that wait for a retry (default: `"dead"`)
  ---@return holdfast.ErrorCause[]? causes
  ---@return string? message
  ---@return holdfast.Code? code
  function queue.errors(job_state)
    return job_listing.errors(q, job_state == nil and "dead" or check_state("errors", job_state))
  end
end

---@param object table
---@param q holdfast.QueueState
local function add_managing(object, q)
  ---@class holdfast.Queue
  local queue = object

  --- Gives a dead or canceled job all its attempts again, or ends the delay of a delayed job.
  ---
  --- Returns `true`, or `false` if the job is waiting, active or done. Fails with `not_found` if there is no such job, and
  --- `refused` if `queue.retry_many` would skip the job.
  ---
  --- ```lua
  --- local imports = state.queue("imports")
  --- local id = imports.put("users.csv", { delay = 3600 })
  --- print(imports.retry(id), imports.get(id).state) --> true waiting
  --- ```
  ---@param id holdfast.Key
  ---@return boolean is_retried
  ---@return string? message
  ---@return holdfast.Code? code
  function queue.retry(id)
    return change(q, "RETRY", { job_options.id("retry", id, "job ID") })
  end

  --- Gives dead jobs all their attempts again, from the oldest. The call skips a job if another job with its `unique` key
  --- is waiting or delayed, or if the job would overlap another job of a schedule that forbids that. The call is not
  --- atomic.
  ---
  --- Returns a table. After a failure, some jobs may have been retried.
  ---
  --- ```lua
  --- local sms = state.queue("sms", { attempts = 1 })
  --- sms.put_many({ "HTTP 503", "HTTP 404" })
  --- sms.work(function(job) return nil, job.payload end, { until_empty = true })
  --- print(sms.retry_many({ error = "*503*", limit = 500 }).retried) --> 1
  --- ```
  ---@param options? holdfast.RetryManyOptions
  ---@return holdfast.RetryCounts? counts
  ---@return string? message
  ---@return holdfast.Code? code
  function queue.retry_many(options)
    local filter = job_options.add({}, job_options.RETRY_MANY, "retry_many", options, 1)
    return retry_pages(q, filter, options and options.limit or compat.INFINITY)
  end

  --- Cancels a job. The worker of an active job can no longer complete it, but its function keeps running until it
  --- returns. `job.alive` reports the cancellation.
  ---
  --- Returns `true`, or `false` if the job had finished. Fails as `queue.retry` does.
  ---
  --- ```lua
  --- local alarms = state.queue("alarms")
  --- local id = alarms.put("wake up", { delay = 3600 })
  --- print(alarms.cancel(id)) --> true
  --- ```
  ---@param id holdfast.Key
  ---@return boolean is_canceled
  ---@return string? message
  ---@return holdfast.Code? code
  function queue.cancel(id)
    return change(q, "CANCEL", { job_options.id("cancel", id, "job ID") })
  end

  --- Removes a finished job, so that its ID can be used again.
  ---
  --- Returns `true`. Fails with `not_found` if there is no such job, and `refused` if the job has not finished.
  ---
  --- ```lua
  --- local drafts = state.queue("drafts")
  --- local id = drafts.put("text")
  --- drafts.cancel(id)
  --- print(drafts.remove(id)) --> true
  --- ```
  ---@param id holdfast.Key
  ---@return boolean ok
  ---@return string? message
  ---@return holdfast.Code? code
  function queue.remove(id)
    return change(q, "REMOVE", { job_options.id("remove", id, "job ID") })
  end

  --- Stops handing out jobs, to all workers. Active jobs continue, and jobs can still be put.
  ---
  --- Returns `true`, also if the queue was paused already.
  ---
  --- ```lua
  --- local migrations = state.queue("migrations")
  --- migrations.pause()
  --- print(migrations.counts().paused) --> true
  --- ```
  ---@return boolean ok
  ---@return string? message
  ---@return holdfast.Code? code
  function queue.pause()
    return ensure(q, "PAUSE", {})
  end

  --- Resumes a paused queue.
  ---
  --- Returns `true`, also if the queue was not paused.
  ---
  --- ```lua
  --- print(state.queue("newsletters").resume()) --> true
  --- ```
  ---@return boolean ok
  ---@return string? message
  ---@return holdfast.Code? code
  function queue.resume()
    return ensure(q, "RESUME", {})
  end

  --- Deletes the queue with its jobs and settings. The next `put` creates the queue again. A queue
  --- that has workers keeps its settings. The call first closes this client's idle worker sessions, which would
  --- count as workers.
  ---
  --- Returns `true`, also if the queue did not exist. Fails with `refused` if the queue has unfinished jobs and `force` is
  --- not set.
  ---
  --- ```lua
  --- local scratch = state.queue("scratch")
  --- scratch.put("test")
  --- print(scratch.delete({ force = true })) --> true
  --- ```
  ---@param options? { force: boolean? } with `force = true`, unfinished jobs are deleted too
  ---@return boolean ok
  ---@return string? message
  ---@return holdfast.Code? code
  function queue.delete(options)
    local words = job_options.add({}, job_options.DELETE, "delete", options, 1)
    q.is_configured = false
    owners.close_idle_takers(q.conn)
    return ensure(q, "DELETE", words)
  end
end

---@param state table
---@param conn table
local function bind_queues(state, conn)
  ---@class holdfast.State
  local s = state

  --- Creates a handle for a job queue. The options are settings of the queue itself, which all clients share. The handle
  --- sends them once, before it first puts or takes a job. A setting that you omit keeps its value in the cluster.
  ---
  --- Returns a queue object. The call sends no request.
  ---
  --- ```lua
  --- local deploys = state.queue("deploys", { attempts = 5, backoff = { 1, 300 }, timeout = 600 })
  --- deploys.put({ version = "v1.2.3" })
  --- print(deploys.take().attempts) --> 5
  --- ```
  ---@param name holdfast.Key up to 512 bytes
  ---@param options? holdfast.QueueOptions
  ---@return holdfast.Queue
  function s.queue(name, options)
    local q = { conn = conn, full = job_options.name(conn, "queue", name, 1) }
    q.config = job_options.add({}, job_options.QUEUE, "queue", options, 2)
    local queue = {}
    add_producing(queue, q)
    add_working(queue, q)
    add_reading(queue, q)
    add_managing(queue, q)
    return setmetatable(api.expose(conn, "queue", queue), { __name = "holdfast.Queue", queue = q })
  end
end

return { bind = bind_queues }
