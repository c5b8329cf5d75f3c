--- state/jobs/workflow_options.lua - the options of workflows and their steps, as rules for `job_options.add`.
local _ENV = require "state.runtime.standard"()
local check = require "state.session.check"
local job_options = require "state.session.job_options"

local format = string.format
local rules = job_options.rules
local duration, flag, integer, no_words = rules.duration, rules.flag, rules.integer, rules.none

local workflow_options = {}

---@param first string
---@param second string
---@param word? string sent with the value; without it, the caller reads the option itself
---@return holdfast.OptionRule
local function choice(first, second, word)
  return function(words, value)
    if value ~= first and value ~= second then
      return check.invalid(format('"%s" or "%s"', first, second), value)
    elseif word then
      words[#words + 1] = word
      words[#words + 1] = value
    end
    return nil
  end
end

--- Adds an option of earlier releases, which the list of valid options does not show.
---@param valid table<string, holdfast.OptionRule>
---@param name string
---@param rule holdfast.OptionRule
---@return table<string, holdfast.OptionRule> valid
local function with_former(valid, name, rule)
  return setmetatable(valid, { __index = { [name] = rule } })
end

---@type holdfast.OptionRule
local function strict(_, value)
  return value ~= true and 'every run follows the same rules; remove the option, and undo a run with w.fail or on_failure = "undo"' or nil
end

---@class holdfast.WorkflowOptions
---@field keep? number seconds to keep the run after it has finished (default: 30 days)
---@field wait? number seconds to wait while another worker runs the workflow, up to 86,400 (default: no limit)
---@field deadline? number seconds from the run's creation, after which it fails and is undone (default: none)
---@field suspend? boolean in a job: free the worker during sleeps, waits and backoffs, and resume in a later attempt
---@field job? table|false a job from `queue.take` to tie the run to, or `false` for none (default: the job of `queue.work`)

local deadline = duration("DEADLINE")

workflow_options.WORKFLOW = with_former({ keep = duration("KEEP"), deadline = deadline, wait = no_words, job = no_words,
  suspend = flag(nil) }, "strict", strict)

---@class holdfast.StepOptions
---@field attempts? integer the step has failed after this many failures or timeouts (default: 1)
---@field backoff? number|number[] seconds before a retry: fixed, or `{ first, longest }` to double (default: `{ 1, 300 }`)
---@field timeout? number seconds that each attempt may take, after which the worker loses the run (default: no limit)
---@field if_interrupted? string `"stop"` leaves an attempt that was cut off or timed out to a person (default: `"retry"`)
---@field on_failure? string `"undo"` fails and undoes the run; `"return"` returns the failure (default: the run stops)
---@field key? holdfast.Key tells steps of the same name apart, as in a loop; such a step is found by its name and key

local key = rules.text("KEY")

workflow_options.SLEEP = { key = key }
workflow_options.PATCH = { optional = flag(nil) }
workflow_options.AWAIT = { key = key, on_failure = choice("undo", "return") }
workflow_options.STEP = { attempts = job_options.QUEUE.attempts, backoff = job_options.QUEUE.backoff, timeout = job_options.QUEUE.timeout,
  if_interrupted = choice("retry", "stop", "IFINTERRUPTED"), on_failure = workflow_options.AWAIT.on_failure, key = key }
workflow_options.UNDO = { attempts = job_options.QUEUE.attempts, backoff = job_options.QUEUE.backoff,
  timeout = job_options.QUEUE.timeout, if_interrupted = workflow_options.STEP.if_interrupted,
  key = function(_, value) return key({}, value) end }

---@class holdfast.RunLockOptions
---@field wait? number seconds to wait for the lock; 0 only tries (default: no limit)
---@field on_failure? string as for `w.step`
---@field key? holdfast.Key as for `w.step`

workflow_options.LOCK = { wait = duration("TIMEOUT"), on_failure = workflow_options.AWAIT.on_failure, key = key }

---@class holdfast.MapOptions
---@field parallel? integer items whose jobs exist at a time, up to 1,000 (default: 1,000)
---@field max_failures? integer items that may fail before the map fails (default: 0)
---@field group? holdfast.Key|function the group of all jobs, or a function that returns the group of an item
---@field priority? integer as for `queue.put`
---@field attempts? integer as for `queue.put`; not for child runs
---@field timeout? number as for `queue.put`; not for child runs
---@field undo? fun(item: any, result: any): any returns the payload of the job that reverses an item, or `false`
---@field undo_queue? table the queue or defined workflow of those jobs (default: the map's own)
---@field on_failure? string as for `w.step`
---@field key? holdfast.Key as for `w.step`

workflow_options.MAP = { parallel = integer("PARALLEL", 1, 1000), max_failures = integer("MAXFAILURES", 0, 1000000),
  group = no_words, priority = job_options.PUT.priority, attempts = job_options.PUT.attempts, timeout = job_options.PUT.timeout,
  on_failure = workflow_options.AWAIT.on_failure, key = key, undo_queue = no_words,
  undo = function(_, value) return type(value) ~= "function" and check.expected("function", value) or nil end }

---@class holdfast.DefinitionOptions
---@field keep? number seconds to keep a run after it has finished (default: 30 days)
---@field deadline? number as for `state.workflow`; a run's `delay` is added
---@field concurrency? integer as for `state.queue`; a run counts only while a worker executes it
---@field per_group? integer as for `state.queue`
---@field ordered? boolean a run keeps its place in its group while it sleeps or waits, so the runs of a group do not overlap
---@field fair? boolean as for `state.queue`
---@field start_timeout? number seconds that a new run may wait for a worker before it fails (default: no limit)
---@field max_jobs? integer unfinished runs (default: 1,000,000)

workflow_options.DEFINITION = with_former({ keep = no_words, deadline = no_words, concurrency = no_words, per_group = no_words,
  ordered = no_words, fair = no_words, start_timeout = no_words, max_jobs = no_words }, "strict", strict)

---@class holdfast.StartOptions
---@field delay? number as for `queue.put`
---@field priority? integer as for `queue.put`
---@field group? holdfast.Key as for `queue.put`
---@field deadline? number overrides that of the definition
---@field lock? holdfast.Lock|false as for `queue.put`

workflow_options.START = { delay = job_options.PUT.delay, priority = job_options.PUT.priority, group = job_options.PUT.group,
  deadline = deadline, lock = no_words }
workflow_options.RESUME = { keep = duration("KEEP"), deadline = deadline }

---@class holdfast.StepFailOptions
---@field delay? number seconds until the next attempt (default: the step's backoff)
---@field final? boolean fail the step even if it has attempts left, and undo the run

workflow_options.STEP_FAIL = { delay = duration("DELAY"), final = flag("FINAL") }
workflow_options.SIGNAL = { keep = duration("KEEP"), id = rules.text("ID") }
workflow_options.WORKFLOW_SKIP = { step = integer("POSITION", 1, 10000) }
workflow_options.WORKFLOW_RETRY = with_former({ step = workflow_options.WORKFLOW_SKIP.step }, "from_step", function()
  return "a run only moves forward; retry it without this option, or start a new ID"
end)

return workflow_options
