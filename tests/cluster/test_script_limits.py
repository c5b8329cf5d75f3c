"""All nodes stop a script at the same point."""
from cluster import Cluster, expect
from wire import ReplyError

# How often Lua resizes the table depends on its hashes. LTRIM then uses up most of the limit quickly.
NEAR_THE_LIMIT = """
local t = {}
for i = 1, 1020 do t['k' .. i] = 1 end
for i = 1021, 2000 do t['k' .. i] = 1 t['k' .. (i - 1020)] = nil end
for i = 1, 4500 do redis.call('LTRIM', 'list', 0, -1) end
for i = 1, tonumber(ARGV[1]) do end
return redis.call('INCR', 'done')
"""


def succeeds(node, *args):
    try:
        node.call("EVAL", *args)
    except ReplyError as e:
        expect("script stopped" in str(e), "%s", e)
        return False
    return True


def test_a_script_near_its_limit_ends_alike_on_all_nodes():
    with Cluster(request_timeout_ms=20000) as c:
        leader = c.wait_leader()
        leader.call("RPUSH", "list", *range(20000))
        steps, change, outcomes = 1 << 22, 1 << 21, []
        for _ in range(24):
            outcomes.append(succeeds(leader, NEAR_THE_LIMIT, 0, steps))
            steps += change if outcomes[-1] else -change
            change = max(1024, change // 2)
        expect(len(set(outcomes)) == 2, "the limit was not found")
        c.wait_same_state()


def test_pairs_over_a_table_with_holes():
    """For Lua, the length of this table is either small or 2^26, depending on when the table was resized."""
    fields = "".join("a%d = 1, " % i for i in range(20)) + "[5] = 1, " + "".join("[%d] = 1, " % (1 << i) for i in range(3, 27))
    with Cluster(1) as c:
        source = "local t, n = {1, 2, 3, 4, %s}, 0 for _ in pairs(t) do n = n + 1 end return n" % fields
        expect(c.nodes[0].call("EVAL", source, 0) == 49, "pairs missed a key")
