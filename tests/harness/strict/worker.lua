-- Interprets the programs of programs.py, as worker.py does. trials.py describes its input and output.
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

local function run_step(w, op, step)
  local answer = ask("step", w.name, op.id)
  if answer == "w.fail" then
    w.fail("out of stock")
  elseif answer == "final" then
    step.fail("card declined", { final = true })
  elseif op.returns_false then
    return false
  end
end

local function call(w, op)
  local options = { on_failure = op.on_failure, attempts = op.attempts }
  local seconds = op.ms and op.ms / 1000
  if op.kind == "step" then
    options.backoff, options.if_interrupted = seconds, op.if_interrupted
    return w.step(op.id, function(step) return run_step(w, op, step) end, options)
  elseif op.kind == "undo" then
    return w.on_undo(op.id, function() ask("undo", w.name, op.id) end)
  elseif op.kind == "map" then
    local items = {}
    for i, item in ipairs(op.items) do items[i] = { "step", w.name, item.id } end
    options.parallel, options.undo = op.parallel, op.has_undo and function(item) return { "undo", item[2], item[3] } end
    return w.map(op.id, hosts, items, options)
  elseif op.kind == "children" then
    options.parallel = op.parallel
    return w.map(op.id, flow, op.items, options)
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

local function interpret(w, ops)
  for _, op in ipairs(ops) do
    local has_returned, value, _, code
    if op.kind == "check" then
      ask("check", w.name, op.id)
    elseif op.is_guarded then
      has_returned, value, _, code = pcall(call, w, op)
    else
      value, _, code = call(w, op)
      has_returned = true
    end
    if has_returned then
      local is_empty = not value or type(value) == "table" and next(value) == nil
      print("passed", w.name, op.id, code or is_empty and "empty" or "value")
    end
    if has_returned and op.kind == "lock" and not code then
      interpret(w, op.ops)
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
end, { strict = true })

local function run_job(job) ask(job.payload[1], job.payload[2], job.payload[3], job.id) end
assert(client.work({ flow, { hosts, run_job } }, { on_error = function() end }))
