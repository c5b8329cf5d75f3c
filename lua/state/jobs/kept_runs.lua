--- state/jobs/kept_runs.lua - keeps the records of the runs that a client has left unfinished, so that a later start fetches only
--- the new ones.
--
-- The records are the cluster's replies, and each start decodes them anew, so the user's code cannot change them. The cluster
-- reports how many are still valid. A start takes its run out of the cache, and the run that was put back first is evicted first.
local _ENV = require "state.runtime.standard"()

local ipairs, type = ipairs, type

local VALUE_BYTES = 24 -- An estimate of the memory that a value needs besides its text.

---@class holdfast.KeptRun
---@field id string
---@field mark? string stands for `steps`; a cluster below feature level 7 returns none
---@field steps any[][] the replies, by position
---@field items table<integer, any[][]?> the items of the maps that are done, by position
---@field n_bytes integer
---@field number? integer its place in the order of eviction

---@class holdfast.RunCache
---@field by_id table<string, holdfast.KeptRun?>
---@field by_number table<integer, holdfast.KeptRun?>
---@field first integer no run has a smaller number
---@field last integer
---@field n_runs integer
---@field n_bytes integer

local kept_runs = { BYTES_MAX = 64 * 1024 * 1024, RUNS_MAX = 10000 }

---@param reply any
---@return integer
local function size_of(reply)
  if type(reply) ~= "table" then
    return VALUE_BYTES + (type(reply) == "string" and #reply or 0)
  end
  local n_bytes = VALUE_BYTES
  for i = 1, #reply do
    n_bytes = n_bytes + size_of(reply[i])
  end
  return n_bytes
end

---@param conn table
---@return holdfast.RunCache
local function cache_of(conn)
  if not conn.kept_runs then
    conn.kept_runs = { by_id = {}, by_number = {}, first = 1, last = 0, n_runs = 0, n_bytes = 0 }
  end
  return conn.kept_runs
end

---@param id string
---@return holdfast.KeptRun
function kept_runs.new(id)
  return { id = id, steps = {}, items = {}, n_bytes = 0 }
end

--- Removes a run from the cache.
---@param conn table
---@param id string
---@return holdfast.KeptRun kept empty if the cache lacks the run
function kept_runs.take(conn, id)
  local cache = cache_of(conn)
  local kept = cache.by_id[id]
  if kept then
    cache.by_id[id], cache.by_number[kept.number] = nil, nil
    cache.n_runs, cache.n_bytes = cache.n_runs - 1, cache.n_bytes - kept.n_bytes
  end
  return kept or kept_runs.new(id)
end

--- Puts a run into the cache, if it has all the steps that its mark stands for.
---@param conn table
---@param kept holdfast.KeptRun
function kept_runs.put(conn, kept)
  if not kept.mark or kept.n_bytes > kept_runs.BYTES_MAX then
    return
  end
  local cache = cache_of(conn)
  kept_runs.take(conn, kept.id) -- Another coroutine may have had the run meanwhile.
  cache.last, cache.n_runs, cache.n_bytes = cache.last + 1, cache.n_runs + 1, cache.n_bytes + kept.n_bytes
  kept.number, cache.by_id[kept.id], cache.by_number[cache.last] = cache.last, kept, kept
  while cache.first <= cache.last and (cache.n_runs > kept_runs.RUNS_MAX or cache.n_bytes > kept_runs.BYTES_MAX) do
    local oldest = cache.by_number[cache.first]
    cache.first = cache.first + 1
    if oldest then
      kept_runs.take(conn, oldest.id)
    end
  end
end

--- Appends the option SINCE of WORKFLOW START and WORKFLOW RESUME.
---@param kept holdfast.KeptRun
---@param words string[]
---@return string[] words
function kept_runs.add_since(kept, words)
  if kept.mark then
    words[#words + 1] = "SINCE"
    words[#words + 1] = kept.mark
  end
  return words
end

--- Drops the records that are no longer valid, and the mark.
---@param kept holdfast.KeptRun
---@param n_steps integer
function kept_runs.truncate(kept, n_steps)
  kept.mark = nil
  for position = #kept.steps, n_steps + 1, -1 do
    local items = kept.items[position]
    kept.n_bytes = kept.n_bytes - size_of(kept.steps[position]) - (items and size_of(items) or 0)
    kept.steps[position], kept.items[position] = nil, nil
  end
end

---@param kept holdfast.KeptRun
---@param replies any[][] the next steps
function kept_runs.add_steps(kept, replies)
  for _, reply in ipairs(replies) do
    kept.steps[#kept.steps + 1], kept.n_bytes = reply, kept.n_bytes + size_of(reply)
  end
end

--- Keeps the items of a map that is done, if they fit.
---@param kept holdfast.KeptRun
---@param position integer
---@param items any[][]
function kept_runs.add_items(kept, position, items)
  local n_bytes = kept.n_bytes + size_of(items)
  if kept.steps[position] and n_bytes <= kept_runs.BYTES_MAX then
    kept.items[position], kept.n_bytes = items, n_bytes
  end
end

return kept_runs
