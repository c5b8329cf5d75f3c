--- run.lua - runs the Lua client's tests in one runtime: lua5.4 tests/lua/run.lua [--build DIR] [--real-clock] [test files]
-- --build DIR: the build directory, whose lua/ has the module (default: Lua's own path).
-- --real-clock: runs only the tests that need "real_clock", which are otherwise left out.
-- Without file names, every test_*.lua runs. The files named *_live.lua need a cluster in HOLDFAST_NODES, and are
-- skipped without one. It must have a manual clock, unless --real-clock is given.
-- HOLDFAST_TRANSPORT=bridge tests the bridge. The bridge and `execute` need HOLDFAST_PROGRAM=DIR/holdfast.
--
-- A test file gets `context` as its argument, and returns a list of tests: { name, function, needs = "fork integers" }.
-- A test is skipped unless the runtime has every feature in `needs`. runtime.lua lists the features.
local here = (arg[0]:match("^(.*/)") or "./")
package.path = here .. "?.lua;" .. package.path
local runtime = require "runtime"

local files, build = {}, nil
do
  local i = 1
  while arg[i] do
    if arg[i] == "--build" then
      build, i = arg[i + 1], i + 1
    elseif arg[i] == "--real-clock" then
      runtime.has.real_clock = true
    else
      files[#files + 1] = arg[i]
    end
    i = i + 1
  end
end
if build then
  package.path = build .. "/lua/?.lua;" .. package.path
  package.cpath = build .. "/lua/" .. (runtime.VERSION == "5.4" and "" or runtime.VERSION .. "/") .. "?.so;" .. (package.cpath or "")
end

if #files == 0 then
  local listing = assert(io.popen("ls '" .. here .. "'"))
  for name in listing:lines() do
    if name:find("^test_.*%.lua$") then
      files[#files + 1] = here .. name
    end
  end
  listing:close()
end

local context = require("context").new(here, arg[-1])
local transport = context.transport.name or "native"
assert(transport == runtime.TRANSPORT, "the module uses the transport '" .. transport .. "', not '" .. runtime.TRANSPORT .. "'")

local function missing_features(test)
  local missing = {}
  for feature in (test.needs or ""):gmatch("%S+") do
    assert(runtime.has[feature] ~= nil, "runtime.lua has no feature '" .. feature .. "'")
    if not runtime.has[feature] then
      missing[#missing + 1] = feature
    end
  end
  return table.concat(missing, " ")
end

local function with_traceback(err)
  return debug.traceback(tostring(err))
end

local count = { found = 0, passed = 0, failed = 0, skipped = 0 }

local function report(name, ok, message)
  print((ok and "ok   " or "FAIL ") .. name)
  if ok then
    count.passed = count.passed + 1
  else
    count.failed = count.failed + 1
    print("     " .. tostring(message):gsub("\n", "\n     "))
  end
  io.stdout:flush()
end

local function skip(name, missing)
  print("skip " .. name .. " (needs: " .. missing .. ")")
  count.skipped = count.skipped + 1
end

local function run_test(name, test)
  local missing = missing_features(test)
  if missing ~= "" then
    skip(name, missing)
    return
  end
  local outcome = {}
  local printed = context.stderr_of(function() -- Workers print each failed job, which helps only if the test fails.
    outcome.ok, outcome.message = context.closing_clients(xpcall, test[2], with_traceback)
  end)
  report(name, outcome.ok, not outcome.ok and outcome.message .. "\n" .. printed)
end

local function run_file(file, name)
  local is_loaded, tests = xpcall(function()
    return assert(loadfile(file))(context)
  end, with_traceback)
  if not is_loaded then
    report(name, false, tests)
  end
  for _, test in ipairs(is_loaded and tests or {}) do
    count.found = count.found + 1
    if ((test.needs or ""):find("real_clock") ~= nil) == runtime.has.real_clock then
      run_test(name .. ": " .. test[1], test)
    end
  end
end

for _, file in ipairs(files) do
  local name = file:match("([^/]*)%.lua$")
  if name:find("_live$") and not os.getenv("HOLDFAST_NODES") then
    skip(name, "HOLDFAST_NODES")
  else
    run_file(file, name)
  end
end
print(string.format("%d passed, %d failed, %d skipped", count.passed, count.failed, count.skipped))
os.exit(count.failed == 0 and count.found + count.skipped > 0 and 0 or 1, true)
