--- results.lua - returns a function that calls all of Sloth Runner's `state` module and returns the results as text.
-- results.txt has the results after `adopt`. They are those of Sloth Runner 7abd878, except where that loses data.
local function show(value)
  if type(value) ~= "table" then
    return type(value) == "string" and '"' .. value .. '"' or tostring(value)
  end
  local parts = {}
  for key, item in pairs(value) do
    parts[#parts + 1] = key .. "=" .. show(item)
  end
  table.sort(parts)
  return "{" .. table.concat(parts, ", ") .. "}"
end

return function(state)
  local lines = {}
  local function note(label, ...)
    local words = { label .. ":" }
    for i = 1, select("#", ...) do
      words[i + 1] = show((select(i, ...)))
    end
    lines[#lines + 1] = table.concat(words, " ")
  end

  note("missing", state.get("k"))
  note("default", state.get("k", "default"))
  note("exists", state.exists("k"))
  note("delete missing", state.delete("k"))
  note("set", state.set("k", "text"))
  note("exists", state.exists("k"))
  note("delete", state.delete("k"))
  note("number as key", state.set(7, "seven"), state.get("7"))
  note("empty key", state.set("", "empty"), state.exists(""), state.get(""))
  note("nil", state.set("k", nil), state.get("k"))
  note("table", state.set("k", {}), (state.get("k")))
  local values = { true, false, "", "007", "line\tÄ", 0, 5, -5, 1.5, 0.1, 1 / 3, 100, 999999, 1000000, 1234567, 1798596000,
    123456.789, 0.0001, 0.00001234, 2 ^ 53, 1e300, 1 / 0, -1 / 0 }
  for i, value in ipairs(values) do
    note("value " .. i, state.set("k", value), state.get("k"), state.set_with_ttl("k", value, 60), state.get("k"))
  end
  note("set_with_ttl nil", state.set_with_ttl("k", nil, 60), state.get("k"))
  note("set_with_ttl table", state.set_with_ttl("k", { b = { c = true }, a = 2.5, ab = "x" }, 60), state.get("k"))
  note("no duration is no TTL", state.set_with_ttl("t1", 1, 0), state.set("t2", 2, -1), state.get("t1"), state.get("t2"))

  note("increment", state.increment("n"))
  note("deltas", state.increment("n", 5), state.increment("n", 2.9), state.increment("n", -1.9), state.increment("n", "3"))
  note("counter", state.get("n"))
  for i, old in ipairs({ 41, "41", "+41", "041", "-041", " 41", 1.5, "text", "", true, 1000000, "99999999999999999999" }) do
    note("increment " .. i, state.set("n", old), state.increment("n"), state.get("n"))
  end

  note("clear", state.clear())
  note("no keys", state.keys())
  for i, key in ipairs({ "w_1", "w_2", "W_3", "worker", "wÄ", "w", "x_w_", "a*b", "a.b", "a[b", "a\\b", "a-b", "Äb" }) do
    state.set(key, i)
  end
  for _, prefix in ipairs({ "", "w_", "w__", "w_1", "WORK", "%w_", "w*", "a*", "a.", "a[", "a\\", "a-", "Ä", "ä", "_b" }) do
    note("keys " .. prefix, state.keys(prefix))
  end
  local stats = state.stats()
  note("stats", stats.total_keys, type(stats.total_size), type(stats.last_modified), type(stats.backend))
  return table.concat(lines, "\n") .. "\n"
end
