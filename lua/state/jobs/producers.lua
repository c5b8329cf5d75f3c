--- state/jobs/producers.lua - `queue.put` and `queue.put_many`.
local _ENV = require "state.runtime.standard"()
local core = require "state.transport"
local check = require "state.session.check"
local compat = require "state.runtime.compat"
local job_link = require "state.session.job_link"
local job_options = require "state.session.job_options"

local format, move = string.format, compat.move

local CHUNK_JOBS_MAX = 1000
local CHUNK_BYTES_MAX = 1024 * 1024 -- Of the payloads.

local producers = {}

---@param queue holdfast.QueueState
---@param conn table the queue's, or a fenced view of it
---@param verb string
---@param words string[]
---@return boolean ok
---@return any reply or message
---@return holdfast.Code? code
local function send(queue, conn, verb, words)
  local ok, message, code = job_link.configure(queue)
  if not ok then
    return false, message, code
  end
  return job_link.write(conn, "QUEUE", verb, queue.full, words)
end

---@param queue holdfast.QueueState
---@param payload any
---@param options any
---@return string? id
---@return boolean|string is_new or message
---@return holdfast.Code? code
function producers.put(queue, payload, options)
  local bytes, kind = check.value("put", payload, 1)
  local words = job_options.add({ bytes, "TYPE", kind }, job_options.PUT, "put", options, 2)
  local conn = check.fenced(queue.conn, "put", options and options.lock, 2)
  local fault = job_options.size_fault("payload", bytes)
  if fault then
    return nil, fault, "too_large"
  end
  local ok, reply, code = send(queue, conn, "PUT", words)
  if not ok then
    return nil, reply, code
  end
  return reply[1], reply[2] == 1
end

--- Encodes all payloads before the first is sent.
---@param payloads any[]
---@param head string[] the words before the first job of each chunk
---@return string[][]? chunks
---@return string? message
local function chunks_of(payloads, head)
  local chunks, n_jobs, n_bytes = {}, CHUNK_JOBS_MAX, 0
  for i = 1, #payloads do
    local bytes, kind = core.encode(payloads[i])
    if not bytes then
      check.bad_argument(1, "put_many", format("item %d: %s", i, kind))
    end
    local fault = job_options.size_fault("payload", bytes)
    if fault then
      return nil, format("item %d: %s", i, fault)
    elseif n_jobs == CHUNK_JOBS_MAX or n_bytes + #bytes > CHUNK_BYTES_MAX then
      chunks[#chunks + 1] = move(head, 1, #head, 1, {})
      n_jobs, n_bytes = 0, 0
    end
    chunks[#chunks][#head + 2 * n_jobs + 1] = kind
    chunks[#chunks][#head + 2 * n_jobs + 2] = bytes
    n_jobs = n_jobs + 1
    n_bytes = n_bytes + #bytes
  end
  return chunks, nil
end

---@param queue holdfast.QueueState
---@param payloads any
---@param options any
---@return string[]? ids
---@return string? message
---@return holdfast.Code? code
---@return string[]? ids of the jobs that were put before a failure
function producers.put_many(queue, payloads, options)
  check.array("put_many", payloads, 1, "payloads")
  local head = job_options.add({}, job_options.PUT_MANY, "put_many", options, 2)
  local conn = check.fenced(queue.conn, "put_many", options and options.lock, 2)
  head[#head + 1] = "JOBS"
  local chunks, fault = chunks_of(payloads, head)
  if not chunks then
    return nil, fault, "too_large", {}
  elseif not chunks[1] and options and options.batch then
    local ok, message, code = send(queue, conn, "PUTMANY", head)
    if not ok then
      return nil, message, code, {}
    end
  end
  local ids = {}
  for _, chunk in ipairs(chunks) do
    local ok, reply, code = send(queue, conn, "PUTMANY", chunk)
    if not ok then
      return nil, format("%s (the first %d of %d jobs were put)", reply, #ids, #payloads), code, ids
    end
    move(reply, 1, #reply, #ids + 1, ids)
  end
  return ids
end

return producers
