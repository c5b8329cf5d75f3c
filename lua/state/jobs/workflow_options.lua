--- state/jobs/workflow_options.lua - the options of workflows and their steps, as rules for `job_options.add`.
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

---@class holdfast.WorkflowOptions
---@field keep? number seconds to keep the run after it has finished (default: 30 days)
---@field wait? number seconds to wait while another worker runs the workflow, up to 86,400 (default: no limit)
---@field suspend? boolean in a job: free the worker during sleeps, waits and backoffs, and resume in a later attempt
---@field job? table|false a job from `queue.take` to tie the run to, or `false` for none (default: the job of `queue.work`)

workflow_options.WORKFLOW = { keep = duration("KEEP"), wait = no_words, job = no_words, suspend = flag(nil) }

---@class holdfast.StepOptions
---@field attempts? integer the step has failed after this many failures or timeouts (default: 1)
---@field backoff? number|number[] seconds before a retry: fixed, or `{ first, longest }` to double (default: `{ 1, 300 }`)
---@field timeout? number seconds that each attempt may take, after which the worker loses the run (default: no limit)
---@field if_interrupted? string `"stop"` leaves an attempt that was cut off or timed out to a person (default: `"retry"`)
---@field on_failure? string `"return"` returns the failure of the step (default: `"raise"`)

workflow_options.AWAIT = { on_failure = choice("raise", "return") }
workflow_options.STEP = { attempts = job_options.QUEUE.attempts, backoff = job_options.QUEUE.backoff, timeout = job_options.QUEUE.timeout,
  if_interrupted = choice("retry", "stop", "IFINTERRUPTED"), on_failure = workflow_options.AWAIT.on_failure }

---@class holdfast.StepFailOptions
---@field delay? number seconds until the next attempt (default: the step's backoff)
---@field final? boolean fail the step even if it has attempts left

workflow_options.STEP_FAIL = { delay = duration("DELAY"), final = flag("FINAL") }
workflow_options.SIGNAL = { keep = duration("KEEP") }
workflow_options.WORKFLOW_RETRY = { from_step = integer("FROMSTEP", 1, 10000) }

return workflow_options
