--- test_requests_live.lua - the native transport's requests, which event loops wait for; against a cluster.
local context = ...
local check, core, runtime = context.check, context.transport, context.runtime
local programs = require "programs"

local FOREVER_MS = 3600 * 1000
local run = context.unique("requests")
local tests = {}

local function add(name, body, needs)
  tests[#tests + 1] = { name, body, needs = "native " .. (needs or "") }
end

local function open()
  return assert(core.open({ timeout_ms = 60000, session_ttl_ms = 60000 }))
end

local function start(handle, ...)
  local request = assert(core.request())
  check.returns({ true }, handle:start(request, ...))
  return request
end

local function is_readable(request)
  return context.fork_module().is_readable(request:fd())
end

local function has_waiter(lock)
  return #context.call("LOCK", "INFO", lock)[8] > 0
end

-- Starts a write that the cluster has received and does not answer. -> the request, the lock, and the lock's holder
local function start_wait(handle, name)
  local holder, lock = open(), run .. name
  assert(holder:write("LOCK", "ACQUIRE", lock, "-"))
  local request = start(handle, "wait", FOREVER_MS, "LOCK", "ACQUIRE", lock, "-", "WAIT", FOREVER_MS)
  context.until_true(function() return has_waiter(lock) end, "the waiter")
  return request, lock, holder
end

-- Runs a program in a new process, which must succeed. -> its output
local function output_of(limits, source)
  local path = os.tmpname()
  local file = assert(io.open(path, "w"))
  file:write('local core = require "state.core"\n', source)
  file:close()
  local output = programs.finish(programs.open(string.format("%s %s %s", limits, context.lua, path)))
  os.remove(path)
  return output
end

add("every method returns through a request what it returns directly", function()
  local handle, request, key = open(), assert(core.request()), run .. "methods"
  local function through(...)
    assert(handle:start(request, ...))
    return request:finish()
  end
  check.returns({ true, "OK" }, through("write", "SET", { key, "a\0b" }))
  check.returns({ true, "a\0b" }, through("read", "GET", key))
  check.returns({ true, 4 }, through("wait", 5, "APPEND", key, "c"))
  check.returns({ true, nil, n = 2 }, through("wait_read", 5, "GET", key .. "none"))
  check.returns({ true, { 4, 0 } }, through("lengths", { key, key .. "none" }))
  check.returns({ handle:write("LPOP", key) }, through("write", "LPOP", key))
  check.truthy(handle:alive(handle:session()), "the session")
  check.returns({ true }, through("end_session"))
  check.equal(handle:session(), 0)
  handle:close()
end)

add("the descriptor is readable from completion until finish or cancel", function()
  local handle, request = open(), assert(core.request())
  local fd = request:fd()
  for _, ending in ipairs({ "finish", "cancel", "finish" }) do
    check.equal({ request:is_done(), is_readable(request) }, { false, false })
    assert(handle:start(request, "read", "PING"))
    context.until_true(function() return is_readable(request) end, "the reply")
    check.truthy(request:is_done(), "done")
    request[ending](request)
  end
  request:cancel()
  check.equal(request:fd(), fd)
  handle:close()
end)

add("requests run in order, and a blocking call runs after them", function()
  local handle, requests, key = open(), {}, run .. "order"
  for i = 1, 50 do
    requests[i] = start(handle, "write", "INCR", key)
  end
  check.returns({ true, 51 }, handle:write("INCR", key))
  for i = 50, 1, -1 do
    check.returns({ true, i }, requests[i]:finish())
  end
  handle:close()
end)

add("the session can be inspected during a wait, and the wait ends with the grant", function()
  local handle = open()
  local request, _, holder = start_wait(handle, "grant")
  check.equal({ request:is_done(), handle:alive(handle:session()), handle:sessions_lost() }, { false, true, 0 })
  holder:close()
  local ok, token = request:finish()
  check.truthy(ok and runtime.is_integer(token), "the token")
  handle:close()
end)

add("a call behind a wait times out without being sent", function()
  local handle, key = open(), run .. "never"
  local wait, _, holder = start_wait(handle, "behind")
  local failure = {
    false, "the request was not executed within 20 ms: earlier requests had not finished", "unavailable",
  }
  handle:set_timeout(20)
  check.returns(failure, start(handle, "write", "SET", key, "1"):finish())
  check.returns(failure, handle:write("SET", key, "1"))
  wait:cancel()
  handle:set_timeout(60000)
  check.returns({ true, 0 }, handle:read("EXISTS", key))
  handle:close()
  holder:close()
end)

add("a collected request is cancelled", function()
  local handle = open()
  local holder = select(3, start_wait(handle, "collected"))
  collectgarbage()
  collectgarbage()
  check.returns({ true, "PONG" }, handle:read("PING"))
  handle:close()
  holder:close()
end)

add("close ends a sent write as unknown, and a queued one as unavailable", function()
  local handle = open()
  local wait, lock, holder = start_wait(handle, "close")
  local queued = start(handle, "write", "SET", lock, "1")
  handle:close()
  check.truthy(is_readable(wait) and is_readable(queued), "readable")
  check.returns({ false, "the outcome is unknown: the client was closed before the reply arrived", "unknown" }, wait:finish())
  check.returns({ false, "the request was not executed: the client was closed", "unavailable" }, queued:finish())
  check.equal(has_waiter(lock), false)
  check.raises("the client is closed", handle.start, handle, wait, "read", "PING")
  holder:close()
end)

add("misuse raises an error", function()
  local handle, request = open(), assert(core.request())
  check.raises("has not been started", request.finish, request)
  check.raises("invalid option 'close'", handle.start, handle, request, "close")
  check.raises("a command expected", handle.start, handle, request, "read", {})
  check.raises("holdfast.request expected", handle.start, handle, handle, "read", "PING")
  assert(handle:start(request, "read", "PING"))
  check.raises("the request is in use", handle.start, handle, request, "read", "PING")
  check.returns({ true, "PONG" }, request:finish())
  handle:close()
end)

add("a forked child uses the handle and the request without disturbing its parent", function()
  local fork, handle = context.fork_module(), open()
  local wait, _, holder = start_wait(handle, "fork")
  local fd, session = wait:fd(), handle:session()
  local pid = fork.fork()
  if pid == 0 then
    fork.leave(pcall(function()
      assert(wait:fd() == fd and is_readable(wait) and select(3, wait:finish()) == "unknown")
      assert(handle:start(wait, "write", "SET", run .. "child", "1") and wait:finish())
      assert(handle:session() ~= session and handle:start(wait, "read", "PING"))
      handle:close() -- Leaves the child's descriptor readable.
    end) and 0 or 1)
  end
  check.equal(fork.wait(pid), 0, "the child's status")
  check.equal({ is_readable(wait), handle:alive(session) }, { false, true })
  holder:close()
  check.truthy(wait:finish(), "the parent's wait")
  handle:close()
end, "fork")

add("a process that ends during a wait frees its locks", function()
  local holder, busy = open(), run .. "busy"
  assert(holder:write("LOCK", "ACQUIRE", busy, "-"))
  for i, ending in ipairs({ "", "os.exit(0)" }) do
    local own = run .. "own" .. i
    check.equal(output_of("", string.format([[
      local before, handle, after = core.request(), core.open({ timeout_ms = 60000, session_ttl_ms = 600000 }), core.request()
      assert(handle:write("LOCK", "ACQUIRE", %q, "-"))
      assert(handle:start(before, "wait", 600000, "LOCK", "ACQUIRE", %q, "-", "WAIT", 600000))
      assert(handle:start(after, "read", "PING"))
      %s]], own, busy, ending)), "")
    check.truthy(select(2, holder:write("LOCK", "ACQUIRE", own, "-")), "the lock of the process")
  end
  holder:close()
end)

for _, call in ipairs({ "request.finish, request", "handle.read, handle, 'PING'", "core.sleep, 600000" }) do
  add("Ctrl-C ends " .. call:match("[^,]+") .. " during a wait", function()
    check.equal(output_of("", string.format([[
      local handle, request = core.open({ timeout_ms = 600000 }), core.request()
      assert(handle:start(request, "wait_read", 600000, "BLPOP", %q, 0))
      local killer = io.popen("read go; until grep -q '(.*) S' /proc/$PPID/stat; do :; done; kill -INT $PPID", "w")
      print(select(2, pcall(function(call, ...)
        killer:write("\n")
        killer:flush()
        call(...)
      end, %s)):match("interrupted!"))]], run .. "empty", call)), "interrupted!\n")
  end, "signals")
end

add("a process without free descriptors gets 'unavailable', and recovers", function()
  check.equal(output_of("ulimit -n 32;", [[
    local handle, requests = core.open({ timeout_ms = 60000 }), {}
    for i = 1, 32 do
      requests[i] = core.request() or nil
    end
    print(core.request())
    print(handle:start(requests[1], "read", "PING") and select(3, requests[1]:finish()))
    requests = { requests[1] }
    collectgarbage()
    print(handle:start(requests[1], "read", "PING"), requests[1]:finish())]]),
    "false\tthe request was not executed: cannot open a file descriptor: Too many open files (see ulimit -n)\tunavailable\n"
    .. "unavailable\ntrue\ttrue\tPONG\n")
end)

-- A thread's stack has the size of the stack limit, and here that exceeds the limit of the address space.
add("a process that cannot start a thread gets 'unavailable'", function()
  check.equal(output_of("ulimit -s 4000000; ulimit -v 2000000;", [[
    local handle = core.open({ timeout_ms = 60000, session_ttl_ms = 60000, session_name = "threadless" })
    local request = core.request()
    assert(handle:start(request, "read", "PING"))
    for _, results in ipairs({ { request:finish() }, { handle:write("DEL", "none") } }) do
      print(results[2]:match("cannot start a thread"), results[3])
    end
    print(handle:read("PING"))]]),
    ("cannot start a thread\tunavailable\n"):rep(2) .. "true\tPONG\n")
  for _, session in ipairs(context.call("SESSION", "LIST")) do
    check.truthy(session[4] ~= "threadless", "no session is left")
  end
end)

return tests
