-- Deploys to 20 hosts under a lock: a canary, an approval, and five hosts at a time. A failure or a cancel rolls them back.
-- Usage: lua rollout.lua [VERSION PREVIOUS]; without arguments, it is one more worker.
-- Approve with: holdfast workflow signal deploy:VERSION approved
local state = require("holdfast").connect({ timeout = 30 })
local INSTALL = os.getenv("INSTALL") or "echo" -- Called with a host and a version. It can run twice.
local installs = state.queue("installs", { attempts = 5, timeout = 600 })

local function jobs(version, first, last)
  local list = {}
  for i = first, last do list[#list + 1] = { host = "web" .. i, version = version } end
  return list
end

local deploy = state.define_workflow("deploy", function(w, input)
  local function roll_back(job) return { host = job.host, version = input.previous } end
  w.lock("production")
  w.map("canary", installs, jobs(input.version, 1, 1), { on_failure = "undo", undo = roll_back })
  w.wait("approved", 86400, { on_failure = "undo" })
  w.map("rollout", installs, jobs(input.version, 2, 20), { parallel = 5, on_failure = "undo", undo = roll_back })
  return "deployed " .. input.version
end)

if arg[1] then deploy.start(arg[1], { version = arg[1], previous = arg[2] or "v1" }) end
state.work({ deploy, { installs, function(job)
  return job.execute({ INSTALL, job.payload.host, job.payload.version })
end } }, { until_empty = true })
