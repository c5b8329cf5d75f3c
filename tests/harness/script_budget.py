"""Scripts that reach the limit of a script's work."""
from cluster import Node, expect
from wire import ReplyError

# Each byte of ARGV[1] costs one instruction, so the script finds the exact cost of everything else. It walks no
# table, because at level 3 the log entry's random seed decides whether a walk also pays for a resize.
EXACT_COST = """
local function name(i) return 'key:' .. i end
redis.call('RPUSH', 'list', 1, 2, 3, cjson.encode(1 / 3), cjson.encode(name(2 ^ 55)))
redis.call('LINDEX', 'list', 0)
redis.call('DEL', 'list', 2 ^ 55)
local s = ('x'):rep(2e4)
for i = 1, 2490 do tonumber(s) end
tonumber(ARGV[1])
"""


def succeeds(node: Node, *args: object) -> bool:
    try:
        node.call("EVAL", *args)
    except ReplyError as e:
        expect("script stopped" in str(e), "%s", e)
        return False
    return True


def longest_argument(node: Node) -> int:
    """The longest argument with which EXACT_COST stays within the limit."""
    passes, fails = 0, 1 << 19
    while fails - passes > 1:
        middle = (passes + fails) // 2
        passes, fails = (middle, fails) if succeeds(node, EXACT_COST, 0, "x" * middle) else (passes, middle)
    expect(0 < passes < (1 << 19) - 1, "the limit was not found")
    return passes
