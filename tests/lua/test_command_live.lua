--- test_command_live.lua - state.command and state.key; against a cluster.
local context = ...
local check, runtime = context.check, context.runtime
local code_of = check.code_of
local round_robin = require "round_robin"
local tests, add = require("programs").tests(context, "command")

add("reads, writes, scripts and commands of one node", function(s)
  local key, list = s.key("k"), s.key("list")
  check.returns({ "OK" }, s.command("SET", key, "v"))
  check.returns({ "v" }, s.get("k"))
  check.returns({ { "v", false } }, s.command("mget", key, s.key("missing")))
  check.returns({ n = 1 }, s.command("GET", s.key("missing")))
  check.returns({ "v" }, s.command("GETEX", key))
  check.returns({ "v" }, s.command("GETEX", key, "EX", 600))
  check.returns({ {} }, s.command("SORT", list))
  check.returns({ "embstr" }, s.command("OBJECT", "ENCODING", key))
  check.returns({ 0 }, s.command("PUBLISH", "channel", "text"))
  local sha = assert(s.command("SCRIPT", "LOAD", "return redis.call('INCR', KEYS[1])"))
  check.returns({ 1 }, s.command("EVALSHA", sha, 1, s.key("n")))
  check.returns({ "1" }, s.command("EVAL_RO", "return redis.call('GET', KEYS[1])", 1, s.key("n")))
  check.returns({ "PONG" }, s.command("PING"))
  check.equal(s.command("CONFIG", "GET", "max_args")[1], "max_args")
  local session = assert(s.command("SESSION", "OPEN"))
  for _ = 1, 2 do
    check.returns({ 2 }, s.command("ONCE", session, 1, "INCR", s.key("n")))
  end
  check.truthy(s.command("LOCK", "ACQUIRE", s.key("l"), session))
  check.truthy(s.command("SESSION", "CLOSE", session))
end)

add("numbers keep all their digits", function(s)
  check.returns({ context.MAX_INTEGER }, s.command("INCRBY", s.key("n"), context.MAX_INTEGER))
  check.returns({ 1 }, s.command("EXPIRE", s.key("n"), 600 / 60))
  check.returns({ "9007199254740992" }, s.command("ECHO", 2 ^ 53))
  for _, number in ipairs({ 0.1 + 0.2, 1 / 3, -1.5e-300, 1.2345678901234567e+300 }) do
    check.equal(require("state.runtime.compat").number(s.command("ECHO", number)), number)
  end
  check.returns({ "-inf" }, s.command("ECHO", -runtime.INFINITY))
end)

add("sets, sorted sets and streams are arrays in replies, and no values", function(s)
  local set, zset, stream = s.key("t:set"), s.key("t:zset"), s.key("t:stream")
  check.returns({ 2 }, s.command("SADD", set, 2, 1))
  check.returns({ { "1", "2" } }, s.command("SMEMBERS", set))
  check.returns({ 2 }, s.command("ZADD", zset, 0.1 + 0.2, "a", runtime.INFINITY, "b"))
  check.returns({ { "a", "0.30000000000000004", "b", "inf" } }, s.command("ZRANGE", zset, 0, -1, "WITHSCORES"))
  check.returns({ { "inf", false } }, s.command("ZMSCORE", zset, "b", "c"))
  check.returns({ "1-1" }, s.command("XADD", stream, "1-1", "f", "\0\255"))
  check.returns({ { { stream, { { "1-1", { "f", "\0\255" } } } } } }, s.command("XREAD", "STREAMS", stream, 0))
  check.returns({ 2 }, s.command("SORT", set, "BY", "store", "LIMIT", 0, 9, "STORE", s.key("sorted")))
  assert(s.set("t:text", "v"))
  for _, key in ipairs({ "t:set", "t:zset", "t:stream" }) do
    check.equal(code_of(s.get(key)), "wrong_type", key)
    check.equal(code_of(s.increment(key)), "wrong_type", key)
    check.equal(code_of(s.append(key, "x")), "wrong_type", key)
    check.returns({ { ["t:text"] = "v" } }, s.get_many({ key, "t:text" }))
  end
  check.returns({ { ["t:text"] = "v" } }, s.list("t:"))
  check.equal(#s.keys("t:*"), 4)
  for key in s.scan("t:") do
    check.equal(key, "t:text")
  end
end)

add("mistakes raise an error and name the alternative", function(s)
  check.raises("#1 to 'command' (the name of a command expected, got nil)", s.command)
  check.raises("#2 to 'command' (string or number expected, got nil)", s.command, "ECHO", nil)
  check.raises("#2 to 'command' (string or number expected, got boolean)", s.command, "ECHO", true)
  check.raises("#2 to 'command' (string or number expected, got table)", s.command, "ECHO", { "a" })
  check.raises("#2 to 'command' (string or number expected, got NaN)", s.command, "ECHO", 0 / 0)
  check.raises("use a dot", s.command, s, "PING")
  check.raises("MULTI depends on the state of a connection, which the client manages; use state.transaction", s.command, "multi")
  check.raises("use state.watch", s.command, "SUBSCRIBE", "channel")
  check.raises("use the option database", s.command, "SELECT", 1)
  check.raises("use the options user and password", s.command, "HELLO", 3)
  check.raises("CLIENT REPLY depends", s.command, "CLIENT", "REPLY", "OFF")
  check.raises("use state.lock", s.command, "LOCK", "ACQUIRE", s.key("l"), "-")
  check.raises("use state.workflow", s.command, "WORKFLOW", "START", s.key("w"), "-")
  check.raises("the option ephemeral", s.command, "VSET", s.key("k"), "v", "SESSION", "-")
end)

add("error replies have codes", function(s, namespace)
  s.set("k", "text")
  check.returns({ nil, "ERR syntax error", "command_error", n = 3 }, s.command("SET", s.key("k"), "v", "NONSENSE"))
  for _, words in ipairs({ { "NONSENSE" }, { "LOCK", "NONSENSE" }, { "LOCK" }, { "GET" }, { "GUARD" }, { "ONCE", 1 }, { "BLPOP" },
    { "BLPOP", s.key("l"), "soon" }, { "EVAL", "error('no')", 0 }, { "EVAL", "", -1 }, { "EVALSHA", ("0"):rep(40), 0 } }) do
    check.equal(code_of(s.command(runtime.unpack(words))), "command_error", words[1])
  end
  check.equal(code_of(s.command("LPUSH", s.key("k"), "x")), "wrong_type")
  local raising = context.connect({ namespace = namespace, raise = true })
  check.raises("(command_error)", raising.command, "NONSENSE")
  check.returns({ n = 1 }, raising.command("GET", s.key("missing")))
end)

add("the error of a script is its result", function(s)
  local script = "redis.call('INCR', KEYS[1]) return { err = ARGV[1] }"
  local errors = { "TRYAGAIN later", "OVERLOADED", "UNKNOWN x", "MISCONF x", "SESSIONEXPIRED x", "NOAUTH x", "SCRIPTERROR x" }
  for _, text in ipairs(errors) do
    check.returns({ nil, text, "command_error", n = 3 }, s.command("EVAL", script, 1, s.key("n"), text))
  end
  check.equal(s.get("n"), #errors)
  check.returns({ nil, "LOADING x", "command_error", n = 3 }, s.command("EVAL_RO", "return { err = 'LOADING x' }", 0))
end)

add("a key outside the namespace raises an error", function(s, namespace)
  local inside = s.key("k")
  check.equal({ inside, s.key(""), s.key(7) }, { namespace .. ":k", namespace .. ":", namespace .. ":7" })
  for _, words in ipairs({ { "GET", "out" }, { "MSET", inside, 1, "out", 2 }, { "RENAME", inside, "out" }, { "BLPOP", inside, "out", 1 },
    { "EVAL", "return 1", 2, inside, "out" }, { "LMPOP", 1, "out", "LEFT" }, { "OBJECT", "ENCODING", "out" }, { "LOCK", "INFO", "out" },
    { "GUARD", "out", 1, "GET", inside }, { "GUARD", inside, 1, "DEL", "out" }, { "HISTORY", "out", "FROM", 0 },
    { "BZMPOP", 1, 1, "out", "MIN" }, { "XREAD", "STREAMS", inside, "out", 0, 0 },
    { "XREADGROUP", "GROUP", "streams", "c", "STREAMS", "out", ">" },
    { "ZUNIONSTORE", inside, 2, inside, "out" }, { "ZUNIONSTORE", "out", 1, inside }, { "XGROUP", "DESTROY", "out", "g" },
    { "SORT", inside, "STORE", "out" } }) do
    check.raises("a key in the namespace expected, got 'out'; pass state.key(name)", s.command, runtime.unpack(words))
  end
  check.returns({ "OK" }, s.command("MSET", inside, "out"))
  check.returns({ "out" }, s.command("EVAL", "return ARGV[1]", 1, inside, "out"))
  check.returns({ "out" }, context.connect({ namespace = "" }).command("GET", inside))
end)

add("a fence protects reads and writes", function(s)
  local lock = assert(s.hold("l"))
  check.returns({ 1 }, s.command("HSET", s.key("h"), "f", "first", { lock = lock }))
  check.returns({ "first" }, s.command("GUARD", s.key("l"), lock.token, "HGET", s.key("h"), "f"))
  check.raises("a read that waits cannot be fenced", s.command, "XREAD", "BLOCK", 1, "STREAMS", s.key("x"), "$", { lock = lock })
  lock.release()
  check.equal(code_of(s.command("HSET", s.key("h"), "f", "late", { lock = lock })), "lost")
  check.equal(code_of(s.command("HGET", s.key("h"), "f", { lock = lock })), "lost")
  check.returns({ "first" }, s.command("HGET", s.key("h"), "f"))
end)

add("a step of once cannot write its own key", function(s)
  check.contains(select(2, s.once("step", function()
    s.command("EVAL", "", "many")
    s.command("MSET", s.key("other"), 1, s.key("step"), "running")
  end)), "must not write its own key")
  check.equal(s.exists("step"), false)
end)

add("every blocking command of the server gets its wait", function(s)
  local routes, key = require "state.session.routes", s.key("k")
  local samples = {
    blpop = { key, "1.5" }, brpop = { key, key, "1.5" }, blmove = { key, key, "LEFT", "LEFT", "1.5" },
    brpoplpush = { key, key, "1.5" }, blmpop = { "1.5", "1", key, "LEFT" }, wait = { "1", "1500" },
    waitfor = { key, "EQ", "timeout", "TIMEOUT", "1500" }, history = { "block", "FROM", "1", "BLOCK", "1500", "COUNT", "9" },
    waitaof = { "1", "1", "1500" },
    bzpopmin = { key, "1.5" }, bzpopmax = { key, key, "1.5" }, bzmpop = { "1.5", "1", key, "MIN" },
    xread = { "BLOCK", "1500", "COUNT", "9", "STREAMS", "block", "7" },
    xreadgroup = { "GROUP", "block", "7", "NOACK", "BLOCK", "1500", "STREAMS", key, ">" },
    ["lock|acquire"] = { "ACQUIRE", "wait", "7", "WAIT", "1500", "TTL", "9" },
    ["lock|request"] = { "REQUEST", "wait", "7", "OWNER", "wait", "WAIT", "1500", "TTL", "9", "BLOCK" },
    ["queue|take"] = { "TAKE", "wait", "7", "WAIT", "1500", "UNTILEMPTY" },
    ["queue|wait"] = { "WAIT", key, "7", "1500", "TOKEN", "9" }, ["queue|waitbatch"] = { "WAITBATCH", key, "7", "1500" },
    ["workflow|start"] = { "START", "wait", "7", "WAIT", "1500", "KEEP", "9000" },
    ["workflow|step"] = { "STEP", key, "7", "1", "wait", "WAIT", "1500", "TIMEOUT", "9" },
    ["workflow|sleep"] = { "SLEEP", key, "7", "1", "wait", "9", "WAIT", "1500" },
    ["workflow|await"] = { "AWAIT", key, "7", "1", "wait", "WAIT", "1500", "TIMEOUT", "9" },
    ["workflow|lock"] = { "LOCK", key, "7", "wait", "WAIT", "1500", "TIMEOUT", "9" },
    ["queue|takeany"] = { "TAKEANY", "7", "WAIT", "1500", "QUEUES", "wait", "9" },
    ["workflow|map"] = { "MAP", key, "7", "wait", "wait", "1", "WAIT", "1500", "ITEMS", "raw", "wait", "9" },
    ["workflow|wait"] = { "WAIT", key, "1500", "TOKEN", "9" },
  }
  local names = assert(s.command("ACL", "CAT", "blocking"))
  check.truthy(#names >= 9, "the blocking commands")
  for _, name in ipairs(names) do
    local words = { name:match("%a+"), runtime.unpack(check.truthy(samples[name], "a sample of " .. name)) }
    check.equal(routes.wait_ms(routes.parse(words)), 1500, name)
    check.equal(routes.wait_ms(routes.parse({ "GUARD", key, "1", runtime.unpack(words) })), 1500, name)
  end
  check.returns({ n = 1 }, s.command("BLPOP", key, 0.01))
  check.returns({ n = 1 }, s.command("BZPOPMIN", key, 0.01))
  check.returns({ n = 1 }, s.command("XREAD", "BLOCK", 10, "STREAMS", key, "$"))
  check.returns({ n = 1 }, s.command("WAITFOR", key, "TIMEOUT", 0))
  check.raises("#3 to 'command' (a timeout of more than 0 and at most 86400 seconds expected, got 0", s.command, "BLPOP", key, 0)
  check.raises("at most 86400 seconds expected, got 86401", s.command, "BLPOP", key, 86401)
end, "real_clock")

add("a blocking command does not delay other coroutines", function(_, namespace)
  local s, got = context.connect({ namespace = namespace, event_loop = round_robin.wait }), {}
  round_robin.run(13, function(i)
    got[i] = i <= 12 and s.command("BLPOP", s.key("jobs"), 100)[2] or s.command("RPUSH", s.key("jobs"), ("x"):rep(12):byte(1, -1))
  end)
  check.equal({ got[1], got[12], got[13] }, { "120", "120", 12 })
end, "native")

return tests
