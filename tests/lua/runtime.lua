--- runtime.lua - the differences between Lua 5.1 to 5.5, LuaJIT and gopher-lua, for the tests.
local runtime = {}

local math_type, setfenv = rawget(math, "type"), rawget(_G, "setfenv")
local is_gopher = rawget(package, "loadlib") == nil or rawget(_G, "channel") ~= nil

runtime.VERSION = is_gopher and "5.1" or _VERSION:match("%d+%.%d+")
runtime.NAME = is_gopher and "gopher-lua" or rawget(_G, "jit") and "luajit" or "lua" .. runtime.VERSION

-- The transport that this run must use.
local wanted = os.getenv("HOLDFAST_TRANSPORT") or ""
runtime.TRANSPORT = wanted ~= "" and wanted or is_gopher and "bridge" or "native"

local COMMA_LOCALE = "de_DE" -- run_all.py compiles it.
local has_comma_locale = os.setlocale(COMMA_LOCALE, "numeric") == COMMA_LOCALE
os.setlocale("C", "numeric")

-- The features that a test can name in `needs`. skips.py lists the runtimes that may lack each.
runtime.has = {
  integers = math_type ~= nil, -- Integers and floats are different types.
  big_integers = math_type == nil,
  close = runtime.VERSION >= "5.4", -- `<close>` and coroutine.close
  collector = not is_gopher, -- Finalizers and weak tables
  signals = not is_gopher, -- Ctrl-C raises an error.
  sources = not is_gopher, -- `require` reads every file that the client will need.
  gopher = is_gopher,
  locale = has_comma_locale,
  native = runtime.TRANSPORT == "native",
  bridge = runtime.TRANSPORT == "bridge",
  event_loops = runtime.VERSION ~= "5.5", -- Debian has no cqueues or luv for Lua 5.5.
  fork = runtime.TRANSPORT == "native",
  slow = os.getenv("HOLDFAST_QUICK") == nil, -- run_all.py sets this variable for most runtimes.
  full = os.getenv("HOLDFAST_FULL") == "1", -- Sizes that only take time. run_all.py --full sets this variable.
  real_clock = false, -- run.lua sets this for --real-clock.
  reference = runtime.VERSION >= "5.4", -- The manual's examples are written for Lua 5.4 and 5.5.
}

runtime.INFINITY = 1 / 0 -- In gopher-lua, math.huge is finite.
runtime.NEGATIVE_ZERO = tonumber("-0.0") -- Lua 5.1 merges the constants 0 and -0.0 of a function.
runtime.STORED_ZERO = math_type and runtime.NEGATIVE_ZERO or 0 -- Without integers, -0.0 is stored as the integer 0.

function runtime.new_thread()
  return coroutine.create(function() end) -- Lua 5.1 accepts no C function.
end

runtime.unpack = rawget(table, "unpack") or rawget(_G, "unpack")

function runtime.pack(...)
  return { n = select("#", ...), ... }
end

-- pcall. In gopher-lua, an error under pcall detaches every closure from the local variables of the running functions.
-- An error under xpcall does not.
function runtime.pcall(fn, ...)
  if not is_gopher then
    return pcall(fn, ...)
  end
  local arguments = runtime.pack(...)
  return xpcall(function()
    return fn(runtime.unpack(arguments, 1, arguments.n))
  end, function(err)
    return err
  end)
end

-- Sets the garbage collector's pause and step multiplier, in percent.
function runtime.tune_collector(pause, step_multiplier)
  if runtime.VERSION >= "5.5" then
    collectgarbage("param", "pause", pause)
    collectgarbage("param", "stepmul", step_multiplier)
  else
    collectgarbage("setpause", pause)
    collectgarbage("setstepmul", step_multiplier)
  end
end

-- table.concat for any length: gopher-lua puts all items on its stack.
function runtime.concat(items, separator)
  local pieces = {}
  for first = 1, #items, 500 do
    pieces[#pieces + 1] = table.concat(items, separator, first, math.min(first + 499, #items))
  end
  return table.concat(pieces, separator)
end

-- The 64-bit integer with this decimal text. Where Lua has no integers, a large one is a big integer.
function runtime.integer(text)
  local n = math_type and math_type(tonumber(text)) == "integer" and tonumber(text) or require("state.runtime.integers").from_text(text)
  assert(n, text)
  return n
end

-- Is the value an integer? Where Lua has no integers, any whole number is one.
function runtime.is_integer(value)
  if math_type then
    return math_type(value) == "integer"
  end
  return type(value) == "number" and value == math.floor(value)
end

-- Compiles source text, with `globals` as its environment if given. -> the function
function runtime.load(source, name, globals)
  if not setfenv then
    return assert(load(source, name, "t", globals or _G))
  end
  local chunk = assert(rawget(_G, "loadstring")(source, name))
  setfenv(chunk, globals or _G)
  return chunk
end

local compiled = {}

-- The same for a file, which is compiled only once.
function runtime.loadfile(path, globals)
  if not setfenv then
    compiled[path] = compiled[path] or string.dump(assert(loadfile(path)))
    return assert(load(compiled[path], path, "b", globals or _G))
  end
  compiled[path] = compiled[path] or assert(loadfile(path))
  setfenv(compiled[path], globals or _G)
  return compiled[path]
end

-- The file that `require(name)` loads.
function runtime.searchpath(name)
  for template in package.path:gmatch("[^;]+") do
    local path = template:gsub("%?", (name:gsub("%.", "/")))
    local file = io.open(path)
    if file then
      file:close()
      return path
    end
  end
  error("module '" .. name .. "' is not in " .. package.path, 2)
end

-- Calls fn in the C locale and, with the feature "locale", in one that has a decimal comma.
function runtime.in_each_locale(fn)
  fn()
  if has_comma_locale then
    os.setlocale(COMMA_LOCALE, "numeric")
    local ok, err = xpcall(fn, debug.traceback)
    os.setlocale("C", "numeric")
    assert(ok, err)
  end
end

-- Runs a shell command. -> did it succeed?
function runtime.execute(command)
  local result = os.execute(command)
  return result == true or result == 0
end

function runtime.pid()
  local stat = assert(io.open("/proc/self/stat"))
  local pid = stat:read("*l"):match("^%d+")
  stat:close()
  return pid
end

return runtime
