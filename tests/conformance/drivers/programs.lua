-- The workflows of the call `work`. programs.py has the same ones. Each step increments the key of its name.
local programs = {}

local function count(w, context, name, key)
  w.step(name, function()
    context.client.increment(name)
  end, { key = key })
end

local function order(w, context, name, key)
  count(w, context, name, key)
  w.wait("go")
  count(w, context, "ship")
end

function programs.order(w, context)
  order(w, context, "charge")
end

function programs.renamed(w, context)
  order(w, context, "bill")
end

function programs.patched(w, context)
  order(w, context, w.patched("billing") and "bill" or "charge")
end

function programs.keyed(w, context)
  order(w, context, "charge", "card")
end

function programs.keyed_and_renamed(w, context)
  order(w, context, "bill", "card")
end

function programs.with_undo(w, context)
  w.on_undo("refund", function() end)
  order(w, context, "charge")
end

function programs.rejected(w)
  w.fail("out of stock")
end

function programs.between_steps(w, context)
  context.between_steps()
  count(w, context, "ship")
end

function programs.rollout(w, context)
  local token = w.lock("fleet").token
  local items = {}
  for host = 1, 2 do
    items[host] = { counter = "installed", host = host, token = token }
  end
  w.map("install", context.hosts, items, {
    undo = function()
      return { counter = "reverted" }
    end,
  })
  w.on_undo("notify", function()
    context.client.increment("notified")
  end)
  w.wait("go")
end

function programs.endless(w)
  for i = 1, math.huge do
    w.step("poll", function() end, { key = ("%d"):format(i) })
  end
end

return programs
