"""All nodes stop a script at the same point."""
from cluster import Cluster, Node, expect
from wire import ReplyError

# How often Lua resizes the table depends on its hashes. tonumber then uses up most of the limit quickly.
NEAR_THE_LIMIT = """
local t = {}
for i = 1, 1020 do t['k' .. i] = 1 end
for i = 1021, 2000 do t['k' .. i] = 1 t['k' .. (i - 1020)] = nil end
local s = ('x'):rep(2e4)
for i = 1, 2250 do tonumber(s) end
for i = 1, tonumber(ARGV[1]) do end
return redis.call('INCR', 'done')
"""


def succeeds(node: Node, *args: object) -> bool:
    try:
        node.call("EVAL", *args)
    except ReplyError as e:
        expect("script stopped" in str(e), "%s", e)
        return False
    return True


def test_a_script_near_its_limit_ends_alike_on_all_nodes_slow():
    with Cluster(request_timeout_ms=20000) as c:
        leader = c.wait_leader()
        steps, change, outcomes = 1 << 22, 1 << 21, []
        for _ in range(24):
            outcomes.append(succeeds(leader, NEAR_THE_LIMIT, 0, steps))
            steps += change if outcomes[-1] else -change
            change = max(1024, change // 2)
        expect(len(set(outcomes)) == 2, "the limit was not found")
        c.wait_same_state()
