-- Interprets the programs of programs.py, as worker.py does. workers.py describes its input and output.
local state = require "state"
local client = state.connect { name = arg[1], session_ttl = 86400, timeout = 60 }
local hosts = client.queue("hosts")
local flow
io.stdout:setvbuf("line")

local function ask(kind, run, id, job)
  print(kind, run, id, job or "-")
  local answer = io.read() or os.exit(1)
  assert(answer ~= "raise", "the host is down")
  return answer == "typo" and state.no_such_function() or answer
end

local function run_effect(...)
  if ask(...) == "return" then
    return nil, "the host has refused"
  end
end

local function run_check(w, op)
  if ask("check", w.name, op.id) ~= "write" then
    return
  elseif op.is_guarded then
    pcall(client.increment, "written")
  else
    client.increment("written")
  end
end

local function choose_branch(w, op)
  local code = ask("change", w.name, op.id)
  if code == "new" and op.is_patched then
    code = w.patched(op.id) and "new" or "old"
    print("passed", w.name, op.id, code)
  end
  return op[code]
end

local function run_step(w, op, step)
  local answer = ask("step", w.name, op.id)
  if answer == "w.fail" then
    w.fail("out of stock")
  elseif answer == "final" then
    step.fail("card declined", { final = true })
  elseif answer == "return" then
    return nil, "card declined"
  elseif op.returns_false then
    return false
  end
end

local function call(w, op, token)
  local options = { on_failure = op.on_failure, attempts = op.attempts }
  options.timeout = op.timeout_ms and op.timeout_ms / 1000
  local items = {}
  token = op.has_token and token or 0
  local seconds = op.ms and op.ms / 1000
  if op.kind == "step" then
    options.backoff, options.if_interrupted = seconds, op.if_interrupted
    return w.step(op.id, function(step) return run_step(w, op, step) end, options)
  elseif op.kind == "undo" then
    return w.on_undo(op.id, function() return run_effect("undo", w.name, op.id) end, options)
  elseif op.kind == "map" then
    for i, item in ipairs(op.items) do items[i] = { "step", w.name, item.id, token } end
    options.parallel = op.parallel
    options.undo = op.has_undo and function(item) return { "undo", item[2], item[3], item[4] } end
    return w.map(op.id, hosts, items, options)
  elseif op.kind == "children" then
    for i, item in ipairs(op.items) do items[i] = { id = item.id, ops = item.ops, token = token } end
    options.parallel = op.parallel
    return w.map(op.id, flow, items, options)
  elseif op.kind == "lock" then
    options.wait, options.key = seconds, op.id
    return w.lock(op.lock, options)
  elseif op.kind == "sleep" then
    return w.sleep(op.id, seconds)
  elseif op.kind == "wait" then
    return w.wait(op.id, seconds, options)
  end
  return w.fail("the program says so")
end

local function interpret(w, ops, token)
  for _, op in ipairs(ops) do
    local has_returned, value, _, code
    if op.kind == "check" then
      run_check(w, op)
    elseif op.kind == "change" then
      interpret(w, choose_branch(w, op), token)
    elseif op.is_guarded then
      has_returned, value, _, code = pcall(call, w, op, token)
    else
      value, _, code = call(w, op, token)
      has_returned = true
    end
    if has_returned then
      local is_empty = not value or type(value) == "table" and next(value) == nil
      print("passed", w.name, op.id, code or is_empty and "empty" or "value")
    end
    if has_returned and op.kind == "lock" and not code then
      interpret(w, op.ops, value and value.token)
      if op.unlock then
        w.unlock(op.lock)
        print("passed", w.name, op.id .. "-end", "empty")
      end
    end
  end
end

flow = client.define_workflow("flow", function(w, program)
  ask("start", w.name, program.id)
  interpret(w, program.ops)
end)

local function run_job(job) return run_effect(job.payload[1], job.payload[2], job.payload[3], job.id) end
assert(client.work({ flow, { hosts, run_job } }, { on_error = function() end }))
