-- Tests rollout.lua on mock hosts, with a crash before and after each write of its worker. Usage:
--   holdfast test --skip-time --crash --worker 'lua rollout_test.lua rollout.lua' -- lua rollout_test.lua
local directory = assert(os.getenv("HOLDFAST_TEST_DIR"), "run this program with `holdfast test`") .. "/"
local holdfast = require "holdfast"
local state = holdfast.connect()

--- A mock host is a file with its version.
---@param host string
---@return string
local function version_of(host)
  local file = io.open(directory .. host)
  return file and file:read("*l") or "v1"
end

--- Replaces the install command, and records each change in the file "log". web3 rejects v3.
---@param job table
---@param command string[]
local function install(job, command)
  local host, version = command[2], command[3]
  if host == "web3" and version == "v3" then
    job.fail("rejected", { dead = true })
  elseif version_of(host) ~= version then
    assert(io.open(directory .. host, "w")):write(version):close()
    assert(io.open(directory .. "log", "a")):write(host, " ", version, "\n"):close()
  end
end

-- With an argument, this is the worker. It runs that program with the mock, which is much faster than a command.
if arg[1] then
  local function work(entries)
    local handler = entries[2][2]
    entries[2][2] = function(job)
      return handler(setmetatable({ execute = function(command) install(job, command) end }, { __index = job }))
    end
    state.work(entries)
  end
  holdfast.connect = function() return setmetatable({ work = work }, { __index = state }) end
  return dofile(table.remove(arg, 1))
end

--- Checks that just the first `n` hosts have the version, and that nothing has happened twice since the last check.
---@param n integer
---@param version string
local function expect_hosts(n, version)
  for i = 1, 20 do
    local found = version_of("web" .. i)
    assert((found == version) == (i <= n), "web" .. i .. " runs " .. found)
  end
  local seen = {}
  for line in io.lines(directory .. "log") do
    assert(not seen[line], "this happened twice: " .. line)
    seen[line] = true
  end
  os.remove(directory .. "log")
end

-- Only the canary gets v2 until the approval, which comes in the last hour of the day.
local deploy = state.define_workflow("deploy")
local run = deploy.start("v2", { version = "v2", previous = "v1" })
assert(os.execute("holdfast test advance 23h"))
expect_hosts(1, "v2")
run.signal("approved")
assert(run.wait().state == "done")
expect_hosts(20, "v2")

-- One host rejects v3, so all hosts return to v2.
run = deploy.start("v3", { version = "v3", previous = "v2" })
run.signal("approved")
assert(run.wait().state == "failed")
expect_hosts(20, "v2")
print("ok")
