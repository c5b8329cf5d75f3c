--- state/jobs/workflow_maps.lua - sends the list of `w.map`, and reads its results.
local _ENV = require "state.runtime.standard"()
local core = require "state.transport"
local check = require "state.session.check"
local compat = require "state.runtime.compat"
local integers = require "state.runtime.integers"
local job_link = require "state.session.job_link"
local job_options = require "state.session.job_options"
local kept_runs = require "state.jobs.kept_runs"
local raising = require "state.runtime.raising"
local sharing = require "state.runtime.sharing"
local workflow_link = require "state.jobs.workflow_link"
local workflow_options = require "state.jobs.workflow_options"
local workflow_replay = require "state.jobs.workflow_replay"
local workflow_values = require "state.jobs.workflow_values"

local getmetatable, ipairs, type = getmetatable, ipairs, type
local format = string.format

local ITEMS_MAX = 1000000
local CHUNK_ITEMS_MAX = 1000
local CHUNK_BYTES_MAX = 256 * 1024
local REMEDY = "run code that passes the recorded list, or cancel the run; compute a list that can vary in a step"

---@class holdfast.Map
---@field name string
---@field queue holdfast.QueueState
---@field words string[] of WORKFLOW MAP, after the token
---@field items string[] the type, the group and the payload of each item
---@field size integer
---@field options holdfast.MapOptions
---@field undo_target? table the metatable of the queue or workflow that gets the undo jobs

local workflow_maps = {}

---@param group any
---@param item any
---@return string
local function group_of(group, item)
  if type(group) == "function" then
    group = group(item)
  end
  return group == nil and "" or job_options.add({}, job_options.PUT, "map", { group = group }, 4)[2]
end

---@param map holdfast.Map
---@param i integer
---@param payload any
---@param item any decides the group
---@return string? fault
local function add_item(map, i, payload, item)
  local bytes, kind = core.encode(payload)
  if not bytes then
    return kind
  end
  map.items[3 * i - 2], map.items[3 * i - 1], map.items[3 * i] = kind, group_of(map.options.group, item), bytes
  return job_options.size_fault("payload", bytes)
end

---@param conn table
---@param target any
---@param n integer the argument's position
---@param what string begins the message
---@return table meta
local function check_target(conn, target, n, what)
  local meta = getmetatable(sharing.own(target))
  local kind = type(meta) == "table" and meta.__name
  if kind ~= "holdfast.Queue" and kind ~= "holdfast.Definition" or meta.queue.conn.main ~= conn.main then
    check.bad_argument(n, "map", what .. check.expected("a queue or a defined workflow of this client", target))
  end
  return meta
end

---@param name string
---@param target table
---@param size integer
---@param options holdfast.MapOptions
---@return holdfast.Map map without its items
local function map_new(name, target, size, options)
  local words = job_options.add({ name, target.queue.full, integers.text(size) }, workflow_options.MAP, "map", options, 4)
  words[#words + 1] = target.__name == "holdfast.Definition" and "CHILDREN" or nil
  return { name = name, queue = target.queue, words = words, items = {}, size = size, options = options }
end

--- Checks the arguments of `w.map`.
---@param conn table
---@param name string
---@param target any
---@param list any
---@param options any
---@return holdfast.Map
function workflow_maps.new(conn, name, target, list, options)
  local meta = check_target(conn, target, 2, "")
  check.array("map", list, 3, "items")
  if #list > ITEMS_MAX then
    check.bad_argument(3, "map", format("the list has %d items (limit: %d)", #list, ITEMS_MAX))
  end
  local map = map_new(name, meta, #list, options == nil and {} or options)
  options = map.options
  if meta.__name == "holdfast.Definition" and (options.attempts or options.timeout) then
    check.bad_argument(4, "map", "attempts and timeout do not apply to child runs; set them on the child's steps")
  elseif options.undo_queue ~= nil and not options.undo then
    check.bad_argument(4, "map", "undo_queue needs the option undo")
  end
  map.undo_target = options.undo_queue ~= nil and check_target(conn, options.undo_queue, 4, "undo_queue: ") or meta
  for i = 1, #list do
    local fault = add_item(map, i, list[i], list[i])
    if fault then
      check.bad_argument(3, "map", format("item %d: %s", i, fault))
    end
  end
  return map
end

--- Sends the list, unless an earlier start has, and waits until the map has finished.
---@param hold holdfast.WorkflowHold
---@param map holdfast.Map
---@param record table?
---@return table step
function workflow_maps.run(hold, map, record)
  local ok, message, code = workflow_link.persist(hold, function()
    return job_link.configure(map.queue)
  end)
  if not ok then
    workflow_link.exit(hold, message, code --[[@as holdfast.Code]])
  elseif map.size == 0 or record and record.state ~= "loading" then
    return workflow_link.reach(hold, "MAP", map.words)
  end
  local index, step = 1, { state = "loading" }
  while step.state == "loading" do
    local chunk, first, n_bytes = { "INDEX", integers.text(index), "ITEMS" }, index, 0
    repeat
      compat.move(map.items, 3 * index - 2, 3 * index, #chunk + 1, chunk)
      n_bytes = n_bytes + #map.items[3 * index - 1] + #map.items[3 * index]
      index = index + 1
    until index > map.size or index - first == CHUNK_ITEMS_MAX or n_bytes >= CHUNK_BYTES_MAX
    step = workflow_link.reach(hold, "MAP", map.words, chunk)
  end
  return step
end

--- An earlier start may have built the same list in another order, as from a hash table. So a result belongs to its payload.
---@param map holdfast.Map
---@return fun(item: table): integer? the place of a recorded item in the list; nil if the list lacks it
local function placer(map)
  local places = {}
  for i = map.size, 1, -1 do
    local text = map.items[3 * i - 2] .. " " .. map.items[3 * i]
    places[text] = { i, places[text] }
  end
  return function(item)
    local text = item.type .. " " .. item.payload
    local first = places[text]
    places[text] = first and first[2]
    return first and first[1]
  end
end

---@param hold holdfast.WorkflowHold
---@param step table a recorded map
---@return any[][] items the replies
local function fetch_items(hold, step)
  local size, items = job_link.fields(step.map).size, {}
  while #items < size do
    local page = workflow_link.read(hold, "RESULTS", { integers.text(step.position), "INDEX", integers.text(#items + 1) })
    if not page[1] then
      workflow_link.exit(hold, "the worker no longer holds the run", "lost")
    end
    compat.move(page, 1, #page, #items + 1, items)
  end
  if step.state == "done" then
    kept_runs.add_items(hold.kept, step.position, items)
  end
  return items
end

--- Reads the items of a recorded map.
---@param hold holdfast.WorkflowHold
---@param step table
---@param visit fun(item: table, result: any) the result is `false` unless the item is done
---@return integer size
local function read_items(hold, step, visit)
  local items = hold.kept.items[step.position] or fetch_items(hold, step)
  for _, reply in ipairs(items) do
    local item = job_link.fields(reply)
    visit(item, item.state == "done" and workflow_values.outcome(hold, item))
  end
  return #items
end

--- Creates the map that reverses the items that have begun.
---@param hold holdfast.WorkflowHold
---@param map holdfast.Map
---@param step table? the record of `map`
---@return holdfast.Map
function workflow_maps.reverse(hold, map, step)
  local given, target, draft, size = map.options, map.undo_target --[[@as table]], { items = {}, options = map.options }, 0
  if step and step.state ~= "loading" then
    read_items(hold, step, function(recorded, result)
      local payload = recorded.began == 1 and given.undo(workflow_values.decode(recorded.payload, recorded.type), result)
      if payload == nil then
        raising.mistake(format("the undo function of map '%s' returned nil; it must return the payload of the job that reverses "
          .. "the item, or false", map.name))
      elseif payload then -- The function may return the same table each time, so it is encoded at once.
        size = size + 1
        local fault = add_item(draft --[[@as holdfast.Map]], size, payload, workflow_values.decode(recorded.payload, recorded.type))
        if fault then
          raising.mistake(format("the undo function of map '%s' returned an invalid payload: %s", map.name, fault))
        end
      end
    end)
  end
  local has_jobs = target.__name == "holdfast.Queue"
  local reverse = map_new(map.name, target, size, { key = given.key, parallel = given.parallel, priority = given.priority,
    attempts = has_jobs and given.attempts or nil, timeout = has_jobs and given.timeout or nil })
  reverse.items, reverse.words[#reverse.words + 1] = draft.items, "UNDO"
  return reverse
end

--- A lock that was granted again, as after an import, has a new token. A recorded item may still hold the earlier one.
---@param hold holdfast.WorkflowHold
---@param recorded string
---@param payload string?
---@return boolean
local function differs_only_in_tokens(hold, recorded, payload)
  local next_number = recorded:gmatch("%d+")
  return recorded == (payload or ""):gsub("%d+", function(number)
    local earlier = next_number()
    return hold.replay.new_tokens[number] and earlier or number
  end)
end

--- An ending run may compute another list. The results without a matching item then fill the remaining places in order.
---@param hold holdfast.WorkflowHold
---@param map holdfast.Map
---@param step table a finished step
---@return any[] results
---@return table<integer, string> errors
function workflow_maps.results(hold, map, step)
  local place_of, results, errors, is_filled, unplaced = placer(map), {}, {}, {}, {}
  local function fill(i, item, result)
    results[i], errors[i], is_filled[i] = result, item.state ~= "done" and (item.error or "the item was not begun") or nil, true
  end
  for i = 1, map.size do
    results[i] = false
  end
  local size = read_items(hold, step, function(item, result)
    local i = place_of(item)
    if i then
      fill(i, item, result)
    else
      unplaced[#unplaced + 1] = { item = item, result = result }
    end
  end)
  local free = 1
  for _, each in ipairs(unplaced) do
    while is_filled[free] do
      free = free + 1
    end
    if not hold.is_ending and not differs_only_in_tokens(hold, each.item.payload, map.items[3 * free]) then
      workflow_replay.mismatch(hold, format("has a map '%s' whose item %d is not in the worker's list; %s", map.name, each.item.index, REMEDY))
    end
    fill(free, each.item, each.result)
  end
  if size ~= map.size and step.state ~= "skipped" and not hold.is_ending then
    workflow_replay.mismatch(hold, format("has a map '%s' of %d items, but the worker's list has %d; %s", map.name, size, map.size, REMEDY))
  end
  return results, errors
end

return workflow_maps
