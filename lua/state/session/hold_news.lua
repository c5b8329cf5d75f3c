--- state/session/hold_news.lua - collects what the cluster reports about the end of the client's holds.
--
-- The transport watches each token in the background (node/client/hold_watches.h). `conn.watched` has the set of holds for
-- the text of each such token. Reentrant holds share a token, and so do the entries of an owner.
local _ENV = require "state.runtime.standard"()
local core = require "state.transport"
local integers = require "state.runtime.integers"
local threads = require "state.runtime.threads"

local ipairs, next = ipairs, next

local COLLECT_EVERY_MS = 50 -- The cost of collecting grows with the number of holds.

local hold_news = {}

---@param hold holdfast.Hold
function hold_news.watch(hold)
  local conn, token = hold.owner.conn, integers.text(hold.token)
  if not conn.watched[token] and conn.main.handle then
    conn.watched[token] = { [hold] = true }
    conn.main.handle:watch_hold(hold.full, hold.token)
  elseif conn.watched[token] then
    conn.watched[token][hold] = true
  end
end

--- Call this function before a release, or the release itself would look like a loss.
---@param hold holdfast.Hold
function hold_news.unwatch(hold)
  local conn, token = hold.owner.conn, integers.text(hold.token)
  local sharers = conn.watched[token]
  if not sharers then
    return
  end
  sharers[hold] = nil
  if next(sharers) == nil then
    conn.watched[token] = nil
    conn.main.handle:unwatch_hold(hold.token)
  end
end

--- The cluster has said that this token no longer holds its lock.
---@param conn table
---@param token integer
function hold_news.note_ended(conn, token)
  for _, hold in ipairs(threads.members(conn.watched[integers.text(token)] or {})) do
    hold.is_revoked = true
    hold.owner.watch.until_ms = 0 -- The owner's next request then checks each of its holds.
    hold_news.unwatch(hold)
  end
end

--- Sets `is_revoked` in the holds that have ended. Sends no request to the cluster.
---@param conn table
function hold_news.collect(conn)
  if next(conn.watched) == nil or core.recent_ms() < conn.collect_ms then
    return
  end
  conn.collect_ms = core.recent_ms() + COLLECT_EVERY_MS
  for _, token in ipairs(conn.main.handle:ended_holds() or {}) do
    conn.collect_ms = 0 -- There may be more.
    hold_news.note_ended(conn, token)
  end
end

return hold_news
