--- state/session/version_link.lua - checks the arguments of the VERSIONS commands, sends them, and reads their replies.
local _ENV = require "state.runtime.standard"()
local check = require "state.session.check"
local integers = require "state.runtime.integers"
local job_link = require "state.session.job_link"
local job_options = require "state.session.job_options"
local link = require "state.session.link"

local rules, value_of = job_options.rules, job_link.value

local version_link = {}

---@param word string
---@return holdfast.OptionRule
function version_link.revision_rule(word)
  return rules.rule(word, function(value)
    local revision = check.version(value)
    return revision and integers.text(revision), check.invalid("non-negative integer", value)
  end)
end

---@class holdfast.Moment
---@field revision? integer a revision, as in `state.versions`
---@field time? number a Unix time in seconds
---@field ago? number seconds before now, by the cluster's clock

local MOMENT = { revision = version_link.revision_rule("REVISION"), time = rules.duration("TIME"), ago = rules.duration("AGO") }

--- Checks the second argument of a call: a moment, with the further options of `more`.
---@param call string
---@param options any
---@param more table<string, holdfast.OptionRule>
---@param is_required? boolean
---@return string[] words those of the moment come first
function version_link.options(call, options, more, is_required)
  local known = { revision = rules.none, time = rules.none, ago = rules.none }
  for name, rule in next, more, nil do
    known[name] = rule
  end
  job_options.add({}, known, call, options, 2)
  local words = job_options.add({}, MOMENT, call, options and { revision = options.revision, time = options.time, ago = options.ago }, 2)
  if #words > 2 or is_required and #words == 0 then
    check.bad_argument(2, call, "pass exactly one of the options revision, time and ago")
  end
  return job_options.add(words, known, call, options, 2)
end

---@param conn table
---@param method "read"|"write"
---@param ... any the words after VERSIONS
---@return any reply
---@return string? message
---@return holdfast.Code? code nil unless the request has failed
function version_link.send(conn, method, ...)
  local ok, reply, code = link[method](conn, "VERSIONS", ...)
  if not ok then
    return nil, select(2, job_link.translate(false, reply, code))
  end
  return reply, nil, nil
end

---@param conn table
---@param flat any[]
---@return holdfast.RevertChange
function version_link.change(conn, flat)
  local f = job_link.fields(flat)
  return { key = f.key:sub(#conn.prefix + 1), action = f.action, problem = f.problem, version = f["key-version"],
    old = value_of(f["from-value"], f["from-type"]), new = value_of(f["to-value"], f["to-type"]),
    old_ttl = job_link.seconds(f["from-ttl"]), new_ttl = job_link.seconds(f["to-ttl"]), warning = f.warning }
end

return version_link
