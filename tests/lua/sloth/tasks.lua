--- tasks.lua - the usual uses of Sloth Runner's `state` module. Like most real tasks, these never check for a failure.
-- AGENT names the worker. If GATEWAY_IS_DOWN is set, the task `notify` fails.
require("holdfast").as_state()
dofile((arg[0]:match("^.*/") or "") .. "prelude.lua")

local AGENT = os.getenv("AGENT") or "1"

task("release"):command(function()
  local state = require "state"
  if (state.get("shop:release") or "none") == "2.4.0" then
    return true, "up to date"
  end
  perform("rollout")
  state.set("shop:release", "2.4.0")
  state.set("shop:released_at", os.date())
  return true, "released"
end)

task("install"):command(function()
  if not state.exists("installed") then
    perform("installation")
    state.set("installed", true)
  end
  return true, "installed"
end)

task("shard"):command(function()
  local state = require "state"
  local rank = state.increment("shards:finished") or 1
  state.set("shards:" .. AGENT, "finished")
  return true, "rank " .. rank
end)

task("merge"):command(function()
  local state = require "state"
  local finished = state.get("shards:finished") or 0
  if finished >= 5 then
    state.set("merge", "begun")
    return true, "merging"
  end
  return false, finished .. " of 5"
end)

task("notify"):command(function()
  local state = require "state"
  local n_errors, broken_at = state.get("gateway:errors") or 0, state.get("gateway:broken_at")
  if n_errors >= 5 and broken_at and os.time() - tonumber(broken_at) < 3600 then
    return false, "backing off"
  elseif (state.get("gateway:sent") or 0) >= 6 then
    return false, "over quota"
  end
  perform("notification")
  if os.getenv("GATEWAY_IS_DOWN") then
    state.increment("gateway:errors")
    state.set("gateway:broken_at", os.time())
    return false, "not sent"
  end
  state.set("gateway:errors", 0)
  state.increment("gateway:sent")
  return true, "sent"
end)

task("measure"):command(function()
  local state = require "state"
  state.increment("builds")
  local begun_at = state.get("build:begun_at")
  if begun_at then
    local seconds = os.time() - tonumber(begun_at)
    state.set("build:mean", ((state.get("build:mean") or seconds) + seconds) / 2)
  end
  return true, "measured"
end)

task("vacuum"):command(function()
  local state = require "state"
  local owner = state.get("vacuum:owner")
  if owner and owner ~= "agent " .. AGENT then
    return false, "busy"
  end
  state.set("vacuum:owner", "agent " .. AGENT)
  state.set("vacuum:begun_at", os.time())
  perform("vacuum")
  state.delete("vacuum:owner")
  return true, "vacuumed"
end)

task("summarize"):command(function()
  local state = require "state"
  local summary = state.get("summary")
  if not summary then
    perform("summary")
    summary = { mean = 2.5, columns = { "name", "size" } }
    state.set_with_ttl("summary", summary, 24 * 3600)
  end
  return true, summary.columns[2] .. " " .. summary.mean
end)

task("render"):command(function()
  local state = require "state"
  local layout = state.get("flags:grid") == "true" and "grid" or "list"
  perform("rendering")
  return true, layout
end)
