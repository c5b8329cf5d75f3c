--- state/jobs/workflow_maps.lua - sends the list of `w.map`, and reads its results.
local _ENV = require "state.runtime.standard"()
local core = require "state.transport"
local check = require "state.session.check"
local compat = require "state.runtime.compat"
local integers = require "state.runtime.integers"
local job_link = require "state.session.job_link"
local job_options = require "state.session.job_options"
local sharing = require "state.runtime.sharing"
local workflow_link = require "state.jobs.workflow_link"
local workflow_replay = require "state.jobs.workflow_replay"
local workflow_values = require "state.jobs.workflow_values"

local getmetatable, ipairs, type = getmetatable, ipairs, type
local format = string.format

local ITEMS_MAX = 1000000
local CHUNK_ITEMS_MAX = 1000
local CHUNK_BYTES_MAX = 256 * 1024

---@class holdfast.Map
---@field name string
---@field queue holdfast.QueueState
---@field words string[] of WORKFLOW MAP, after the token
---@field items string[] the type, the group and the payload of each item
---@field size integer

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

---@param list any[]
---@param group any
---@return string[]
local function encode(list, group)
  local items = {}
  for i = 1, #list do
    local bytes, kind = core.encode(list[i])
    local fault = bytes and job_options.size_fault("payload", bytes)
    if not bytes or fault then
      check.bad_argument(3, "map", format("item %d: %s", i, fault or kind))
    end
    items[3 * i - 2], items[3 * i - 1], items[3 * i] = kind, group_of(group, list[i]), bytes
  end
  return items
end

--- Checks the arguments of `w.map`.
---@param conn table
---@param name string
---@param target any
---@param list any
---@param option_words string[]
---@param options holdfast.MapOptions
---@return holdfast.Map
function workflow_maps.new(conn, name, target, list, option_words, options)
  local meta = getmetatable(sharing.own(target))
  local kind = type(meta) == "table" and meta.__name
  if kind ~= "holdfast.Queue" and kind ~= "holdfast.Definition" or meta.queue.conn.main ~= conn.main then
    check.bad_argument(2, "map", check.expected("a queue or a defined workflow of this client", target))
  elseif kind == "holdfast.Definition" and (options.attempts or options.timeout) then
    check.bad_argument(4, "map", "attempts and timeout do not apply to child runs; set them on the child's steps")
  end
  check.array("map", list, 3, "items")
  if #list > ITEMS_MAX then
    check.bad_argument(3, "map", format("the list has %d items (limit: %d)", #list, ITEMS_MAX))
  end
  local words = compat.move(option_words, 1, #option_words, 4, { name, meta.queue.full, integers.text(#list) })
  words[#words + 1] = kind == "holdfast.Definition" and "CHILDREN" or nil
  return { name = name, queue = meta.queue, words = words, items = encode(list, options.group), size = #list }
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
---@param map holdfast.Map
---@param step table a finished step
---@return any[] results
---@return table<integer, string> errors
function workflow_maps.results(hold, map, step)
  local results, errors, place_of, n_read = {}, {}, placer(map), 0
  local size = job_link.fields(step.map).size
  for i = 1, map.size do
    results[i] = false
  end
  while n_read < size do
    local page = workflow_link.read(hold, "RESULTS", { integers.text(step.position), "INDEX", integers.text(n_read + 1) })
    if not page[1] then
      workflow_link.exit(hold, "the worker no longer holds the run", "lost")
    end
    for _, reply in ipairs(page) do
      local item = job_link.fields(reply)
      local i = place_of(item)
      if not i then
        workflow_replay.mismatch(hold, format("has a map '%s' whose item %d is not in the worker's list; compute the list in a "
          .. "step, or retry the workflow from step %d", map.name, item.index, step.position))
      elseif item.state == "done" then
        results[i] = not item.result or workflow_values.decode(item.result, item["result-type"])
      else
        errors[i] = item.error or "the item was not begun"
      end
    end
    n_read = n_read + #page
  end
  if size ~= map.size and step.state ~= "skipped" then
    workflow_replay.mismatch(hold, format("has a map '%s' of %d items, but the worker's list has %d; compute the list in a step, "
      .. "or retry the workflow from step %d", map.name, size, map.size, step.position))
  end
  return results, errors
end

return workflow_maps
