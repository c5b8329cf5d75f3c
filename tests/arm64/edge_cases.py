"""Commands whose results would depend on the processor if the server did not take care."""
import itertools
import random

from levels import NEWEST_LEVEL

SEED = 1
NUMERALS = """0 -0 1 -1 0.1 1.5 1e-17 5e-18 3.0000000000000000005 1e17 9007199254740993 9223372036854775807
    -9223372036854775809 18446744073709551617 1e30 0x1.0000000000000001p64 0x1p-18 1e308 -1e308 1e309 1e4932 1.2e4932
    5e-324 1e-400 1e-4950 1e-4960 2.2250738585072011e-308 2.2250738585072012e-308 2.2250738585072013e-308
    -2.2250738585072013e-308 2.2250738585072014e-308 inf -inf nan -nan 1e x""".split() + ["\xe9", " 1"]

# Every argument that a function of the Lua library gets, and every operand.
VALUES = r"""{0, -0 * 1, 1, -1, 0.5, -2.5, 3, #'', #'abc', -#'a', 34, 255, 1e-310, 0.7853981633974483, 709.9, 2 ^ 31, -2 ^ 31 - 1, 2 ^ 53 + 2,
    2 ^ 63, -2 ^ 63, 2 ^ 64, 1e300, 1 / 0, -1 / 0, 0 / 0, -(0 / 0), '', '\200\255', '0x10', 'nan', '%d', '%x', '%c', '%q',
    '%s', '%5.1f', '[\128-\255]', '%w', 'd', 'i8', 'I4', false, {1, 0 / 0, 2 ^ 63}}"""
FUNCTIONS = dict(
    math="abs acos asin atan atan2 ceil cos deg exp floor fmod frexp ldexp log log10 max min modf pow rad random sin sqrt tan",
    string="byte char find format gsub len lower match rep reverse sub upper",
    table="concat getn insert maxn remove sort",
    bit="arshift band bnot bswap lshift rol rshift tobit tohex",
    cjson="decode encode",
    cmsgpack="pack unpack unpack_one",
    struct="pack size unpack",
    redis="error_reply sha1hex status_reply",
    _G="assert error rawget select tonumber tostring unpack")
EXPRESSIONS = ["%s.%s(a, b)" % (library, name) for library, names in FUNCTIONS.items() for name in names.split()] + [
    "a + b", "a - b", "a * b + 0.1", "a / b", "a % b", "a ^ b", "a .. b", "a < b", "-a", "({[a] = 1})[b]",
    "loadstring(a, b)", "loadstring('(', a)", "string.gsub('x', 'x', a)", "string.sub('abc', a, b)",
    "math.randomseed(a), math.random()", "redis.pcall('ECHO', a)", "pcall(math.fmod, a, b)", "pcall(math.abs, a)"]

# Evaluates an expression for every pair of values. `show` also reveals the sign of a NaN.
SWEEP = """
local function show(v)
  if type(v) == 'table' then return '{' .. show(v.err or v.ok or v[1]) .. '}' end
  if v ~= v then return redis.sha1hex(v) end
  return type(v) == 'number' and string.format('%%.17g', v) or tostring(v)
end
local function f(a, b) return %s end
local values, lines = %s, {}
math.randomseed(1)
for _, a in ipairs(values) do
  for _, b in ipairs(values) do
    if not (%s) then
      local ok, x, y = pcall(f, a, b)
      lines[#lines + 1] = table.concat({show(a), show(b), tostring(ok), show(x), show(y)}, ' ')
    end
  end
end
redis.call('SET', KEYS[1], table.concat(lines, '\\n'))
return lines
"""
# These would exceed a limit, which stops the whole sweep.
TOO_LARGE = {"string.rep(a, b)": "(tonumber(b) or 0) > 1000",
             "table.insert(a, b)": "type(a) == 'table' and a == b"}

NAN_SOURCES = ["0 / 0", "-(0 / 0)", "1 / 0 - 1 / 0", "0 * (1 / 0)", "1 % 0", "(-1) ^ 0.5", "math.sqrt(-1)", "math.log(-1)",
               "math.log10(-1)", "math.acos(2)", "math.asin(2)", "math.sin(1 / 0)", "math.cos(1 / 0)", "math.tan(1 / 0)",
               "math.fmod(1, 0)", "math.exp(0 / 0)", "math.floor(0 / 0)", "math.abs(0 / 0)", "math.abs(-(0 / 0))"]
SCRIPTS = ["error({err = 0 / 0})", "error(0 / 0)", "return {0 / 0, 1 / 0, -1 / 0, 2 ^ 63, -2 ^ 63, 1e30, -0.5}",
           "redis.setresp(3) return {{double = 0 / 0}, {double = -(0 / 0)}, {double = 0.1}}",
           # The limits of depth and memory.
           "local n = 0 local function f() n = n + 1 pcall(f) end f() return n",
           "local n = 0 local function f() n = n + 1 return ('x'):gsub('x', f) end return {pcall(f), n}",
           "return {loadstring('return ' .. ('('):rep(300) .. 1 .. (')'):rep(300))}",
           "return #cjson.encode(cjson.decode(('['):rep(990) .. (']'):rep(990)))",
           "return type(cmsgpack.unpack(string.char(0x91):rep(990) .. '1'))",
           "return #('x'):rep(3e7):rep(3)"]
# From feature level 4, the speed of the one node that runs this script decides whether time or memory runs out first.
ENDLESS_RECURSION = "local n = 0 local function f() n = n + 1 return 1 + f() end return {pcall(f), n}"


def float_commands(rng: random.Random) -> list[tuple]:
    commands: list[tuple] = []
    for a, b in itertools.product(NUMERALS, repeat=2):
        commands += [("SET", "f", a), ("INCRBYFLOAT", "f", b), ("HSET", "h", a + b, a), ("HINCRBYFLOAT", "h", a + b, b)]
    for i in range(500):
        amount = "%de%d" % (rng.randrange(-10 ** 21, 10 ** 21), rng.randrange(-40, 0))
        commands += [("INCRBYFLOAT", "sum:%d" % (i % 20), amount), ("VINCR", "typed:%d" % (i % 20), amount)]
    for a in NUMERALS:
        commands += [("RPUSH", "list:" + a, a, a), ("SORT", "list:" + a, "STORE", "sorted:" + a), ("BLPOP", "list:" + a, a)]
    return commands


def sorted_set_commands() -> list[tuple]:
    commands: list[tuple] = [("ZADD", "z", a, a) for a in NUMERALS]
    for a in NUMERALS:
        commands += [("ZUNIONSTORE", "union:" + a, 2, "z", "z", "WEIGHTS", a, 0.1), ("ZINCRBY", "union:" + a, a, "inf"),
                     ("ZRANGE", "union:" + a, 0, -1, "WITHSCORES"), ("ZCOUNT", "z", "(" + a, "inf")]
    return commands


def hyperloglog_commands(rng: random.Random) -> list[tuple]:
    commands: list[tuple] = []
    for i in range(40):
        commands += [("PFADD", "hll", *(rng.randbytes(rng.randrange(20)) for _ in range(i * i))), ("PFCOUNT", "hll")]
    for rank in range(0, 64, 3):  # Dense values that no elements would produce, with counts up to 2^63.
        registers = sum(min(63, rank + rng.randrange(3)) << 6 * i for i in range(64)).to_bytes(48, "little")
        commands += [("SET", "dense", b"HYLL" + bytes(11) + b"\x80" + registers * 256), ("PFCOUNT", "dense"),
                     ("PFMERGE", "merged:%d" % rank, "dense", "hll")]
    return commands


def script_commands(level: int) -> list[tuple]:
    """Below feature level 3, a script can see which of two NaNs an operation returns. The C library decides that."""
    commands: list[tuple] = [("EVAL", script, 0) for script in SCRIPTS]
    if level < 4:
        commands.append(("EVAL", ENDLESS_RECURSION, 0))
    for e in EXPRESSIONS:
        left_out = TOO_LARGE.get(e, "false") + (" or a ~= a and b ~= b" if level < 3 else "")
        commands.append(("EVAL", SWEEP % (e, VALUES, left_out), 1, e))
    for nan in NAN_SOURCES:
        script = "local n = %s math.randomseed(n) return redis.call('SET', KEYS[1], redis.sha1hex(n) .. math.random())" % nan
        commands += [("EVAL", script, 1, nan), ("GET", nan)]
    return commands


def edge_cases() -> list[tuple]:
    """The same commands each time, for an empty database."""
    rng = random.Random(SEED)
    return float_commands(rng) + script_commands(NEWEST_LEVEL) + sorted_set_commands() + hyperloglog_commands(rng)
