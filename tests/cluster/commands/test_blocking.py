"""test_blocking.py - BZPOPMIN, BZPOPMAX, BZMPOP, XREAD BLOCK and XREADGROUP BLOCK on three nodes. The simulator's workloads
`zset` and `stream` cover them under faults."""
import contextlib
import signal

from cluster import Cluster, expect, wait_for
from wire import ReplyError

CROWD = 300


def blocked(cluster):
    return sum(int(n.info("clients")["blocked_clients"]) for n in cluster.up())


def revision(cluster):
    return int(cluster.wait_leader().info()["revision"])


class Clients(contextlib.ExitStack):
    """Connections that are closed together. `call` uses one to the leader."""

    def __init__(self, cluster):
        super().__init__()
        self.cluster = cluster
        self.turn = 0
        self.main = self.connect(cluster.wait_leader())
        self.call = self.main.call

    def connect(self, node=None):
        self.turn += 1
        return self.enter_context((node or self.cluster.nodes[self.turn % 3]).wire(20))

    def block(self, *command, node=None, wire=None):
        """Sends the command, by default to the next node in turn. Returns when the node has queued it."""
        before = blocked(self.cluster)
        wire = wire or self.connect(node)
        wire.send(*command)
        wait_for(lambda: blocked(self.cluster) > before, 20, "%s blocks" % (command,))
        node = next(n for n in self.cluster.nodes if n.port == wire.sock.getpeername()[1])
        node.call(*(["DBSIZE"] if command[0] == "XREAD" else ["PUBLISH", "barrier", ""]))  # It follows the command.
        return wire

    def expect_blocked(self, n):
        for node in self.cluster.up() * 2:  # A woken client would be served in the second round.
            node.call("PUBLISH", "barrier", "")
        expect(blocked(self.cluster) == n, "%d clients are blocked, not %d", blocked(self.cluster), n)


def expect_reply(wire, wanted):
    reply = wire.reply()
    expect((reply.code if isinstance(reply, ReplyError) else reply) == wanted, "got %r, not %r", reply, wanted)


def entries(key, *ids):
    return [[key.encode(), [[i.encode(), [b"f", b"v"]] for i in ids]]]


def check_arrival_order(t):
    wires = [t.block("BZPOPMIN", "never", "z", "z", 0) for _ in range(6)]
    for i, wire in enumerate(wires):
        t.call("ZADD", "z", i, i)
        expect_reply(wire, [b"z", b"%d" % i, b"%d" % i])
    one, many, last = t.block("BZPOPMAX", "z", 0), t.block("BZMPOP", 0, 1, "z", "MIN", "COUNT", 9), t.block("BZPOPMIN", "z", 0)
    t.call("ZADD", "z", 1, "a", 2, "b", 3, "c")
    expect_reply(one, [b"z", b"c", b"3"])
    expect_reply(many, [b"z", [[b"a", b"1"], [b"b", b"2"]]])
    t.main.pipeline([("ZADD", "z", 1, "stolen"), ("ZPOPMIN", "z")] * 3)  # The pops arrive before the woken client's.
    later = t.block("BZPOPMIN", "z", 0)
    for wire in last, later:
        t.call("ZADD", "z", 4, "d")
        expect_reply(wire, [b"z", b"d", b"4"])


def check_every_way_to_supply_a_key(t):
    for fill, command, reply in [
            (("ZADD", "from", 1, "m"), ("BZPOPMIN", "to", 0), [b"to", b"m", b"1"]),
            (("XADD", "from", "1-1", "f", "v"), ("XREAD", "BLOCK", 0, "STREAMS", "other", "to", "$", "$"), entries("to", "1-1"))]:
        ways = [[fill, ("RENAME", "from", "to")], [fill, ("COPY", "from", "to")],
                [("SELECT", 1), (fill[0], "to", *fill[2:]), ("MOVE", "to", 0), ("SELECT", 0)],
                [("SELECT", 1), (fill[0], "to", *fill[2:]), ("SWAPDB", 0, 1), ("SELECT", 0)],
                [("MULTI",), (fill[0], "to", *fill[2:]), ("EXEC",)],
                [("EVAL", "return redis.call(unpack(ARGV))", 0, fill[0], "to", *fill[2:])]]
        if fill[0] == "ZADD":
            ways += [[fill, ("ZUNIONSTORE", "to", 1, "from")], [fill, ("ZRANGESTORE", "to", "from", 0, -1)], [("ZINCRBY", "to", 1, "m")]]
        for way in ways:
            wire = t.block(*command)
            t.main.pipeline(way)
            expect_reply(wire, reply)
            t.call("FLUSHALL")


def check_changes_that_do_not_wake(t):
    t.call("XADD", "s", "5-0", "f", "v")
    pop, read = t.block("BZPOPMIN", "z", 0), t.block("XREAD", "BLOCK", 0, "STREAMS", "s", "$")
    t.main.pipeline([("MULTI",), ("ZADD", "z", 1, "gone"), ("DEL", "z"), ("EXEC",), ("RPUSH", "z", "list"), ("SET", "s", "text")])
    t.call("FLUSHDB")
    t.call("XADD", "s", "4-0", "f", "v")  # `$` still stands for 5-0.
    t.expect_blocked(2)
    t.call("ZADD", "z", 1, "m")
    t.call("XADD", "s", "6-0", "f", "v")
    expect_reply(pop, [b"z", b"m", b"1"])
    expect_reply(read, entries("s", "6-0"))


def check_a_woken_read_is_limited(t):
    for n, value, wanted in (1100, "v", 1000), (5, "v" * 400000, 3):
        t.main.pipeline([("XADD", "full", "*", "f", value)] * n)
        wire = t.block("XREAD", "BLOCK", 0, "STREAMS", "s", "$")
        t.call("RENAME", "full", "s")
        got = len(wire.reply()[0][1])
        expect(got == wanted, "the reply has %d entries, not %d", got, wanted)
        t.call("DEL", "s")


def read_group(group, consumer="c", timeout=0):
    return "XREADGROUP", "GROUP", group, consumer, "BLOCK", timeout, "STREAMS", "s", ">"


def check_groups(t):
    for group in "ab":
        t.call("XGROUP", "CREATE", "s", group, "$", "MKSTREAM")
    first, second, other = t.block(*read_group("a", "first")), t.block(*read_group("a", "second")), t.block(*read_group("b"))
    t.call("XADD", "s", "1-0", "f", "v")
    expect_reply(first, entries("s", "1-0"))
    expect_reply(other, entries("s", "1-0"))
    expect(t.call("XPENDING", "s", "a")[3] == [[b"first", b"1"]], "the entry is not pending for its consumer")
    t.call("XGROUP", "SETID", "s", "a", 0)
    expect_reply(second, entries("s", "1-0"))
    for command, code in [(("XGROUP", "DESTROY", "s", "a"), "NOGROUP"), (("DEL", "s"), "NOGROUP"), (("PEXPIRE", "s", 1), "NOGROUP"),
                          (("FLUSHALL",), "NOGROUP"), (("SWAPDB", 0, 2), "NOGROUP"), (("RENAME", "s", "t"), "NOGROUP"),
                          (("SET", "s", "text"), "WRONGTYPE")]:
        t.main.pipeline([("DEL", "s"), ("XGROUP", "CREATE", "s", "a", "$", "MKSTREAM")])
        wires = [t.block(*read_group("a")) for _ in range(2)]
        t.call(*command)
        for wire in wires:
            expect_reply(wire, code)


def commands_with_timeout(seconds, ms):
    return [("BZPOPMIN", "z", seconds), ("BZMPOP", seconds, 1, "z", "MAX"), ("XREAD", "BLOCK", ms, "STREAMS", "s", "$"),
            read_group("a", timeout=ms)]


def check_waits_that_end_without_a_result(t):
    t.call("XGROUP", "CREATE", "s", "a", "$", "MKSTREAM")
    node = t.cluster.followers()[0]
    wire = t.connect(node)
    for command in commands_with_timeout(0.001, 1):
        expect(wire.call(*command) is None, "%s did not time out", command)
    for command in commands_with_timeout(0, 0):
        expect(wire.pipeline([("MULTI",), command, ("EXEC",)])[2] == [None], "%s in a transaction", command)
        expect(wire.call("EVAL", "return redis.call(unpack(ARGV))", 0, *command) is None, "%s in a script", command)
        for how, reply in ("TIMEOUT", None), ("ERROR", "UNBLOCKED"):
            client = wire.call("CLIENT", "ID")
            t.block(*command, wire=wire)
            expect(node.call("CLIENT", "UNBLOCK", client, how) == 1, "%s was not unblocked", command)
            expect_reply(wire, reply)
        gone = t.block(*command)
        gone.close()
        wait_for(lambda: blocked(t.cluster) == 0, 20, "the node notices the closed connection")
    t.main.pipeline([("ZADD", "z", 1, "m"), ("XADD", "s", "*", "f", "v")])
    t.expect_blocked(0)
    expect(t.call("ZCARD", "z") == 1 and t.call("XPENDING", "s", "a")[0] == 0, "a client that had left took something")
    keys = range(1025)
    for command in ("BZPOPMIN", *keys, 0), ("XREAD", "BLOCK", 0, "STREAMS", *keys, *keys):
        wire.send(*command)
        expect_reply(wire, "OVERLOADED")


def check_once_and_guard(t):
    session = t.call("SESSION", "OPEN", "TTL", 60000)
    once = ("ONCE", session, 1, "BZPOPMIN", "z", 0)
    t.block(*once).close()
    wait_for(lambda: blocked(t.cluster) == 0, 20, "the node notices the closed connection")
    t.call("ZADD", "z", 1, "a", 2, "b")
    for _ in range(2):
        expect(t.connect().call(*once) == [b"z", b"a", b"1"], "the retry has another reply")
    expect(t.call("ZPOPMIN", "z") == [b"b", b"2"], "the retry has popped again")

    token = t.call("LOCK", "ACQUIRE", "lock", session)
    guarded, plain = t.block("GUARD", "lock", token, "BZPOPMIN", "z", 0), t.block("BZPOPMIN", "z", 0)
    t.call("SESSION", "CLOSE", session)
    t.call("ZADD", "z", 1, "a")
    expect_reply(guarded, "STALETOKEN")
    expect_reply(plain, [b"z", b"a", b"1"])


def check_a_crowd(t):
    wires = [t.connect() for _ in range(CROWD)]
    for wire in wires:
        wire.send("BZPOPMIN", "z", 0)
    wait_for(lambda: blocked(t.cluster) == CROWD, 60, "all are blocked")
    t.expect_blocked(CROWD)
    before = revision(t.cluster)
    t.call("ZADD", "z", 0, "first")
    t.expect_blocked(CROWD - 1)
    changes = revision(t.cluster) - before
    expect(changes < 20, "one member has caused %d changes of rows", changes)
    t.call("ZADD", "z", *(word for i in range(1, CROWD) for word in (i, i)))
    expect(len({wire.reply()[1] for wire in wires}) == CROWD, "a member was delivered twice")


def test_commands_block_and_wake_through_any_node():
    with Cluster() as c:
        for check in (check_arrival_order, check_every_way_to_supply_a_key, check_changes_that_do_not_wake, check_groups,
                      check_a_woken_read_is_limited, check_waits_that_end_without_a_result, check_once_and_guard, check_a_crowd):
            with Clients(c) as t:
                check(t)
                t.call("FLUSHALL")
        c.wait_same_state()


def test_waiters_survive_a_failover_and_dead_ones_take_nothing():
    with Cluster() as c, Clients(c) as t:
        leader, follower = c.wait_leader(), c.followers()[0]
        t.call("XGROUP", "CREATE", "s", "a", "$", "MKSTREAM")
        commands = [("BZPOPMIN", "z", 0), read_group("a"), ("XREAD", "BLOCK", 0, "STREAMS", "s", "$")]
        for command in commands:
            t.block(*command, node=leader)
        pop, group, read = (t.block(*command, node=follower) for command in commands)
        leader.kill()
        c.wait_leader(not_node=leader)
        follower.call("ZADD", "z", 1, "m")
        follower.call("XADD", "s", "1-0", "f", "v")
        expect_reply(read, entries("s", "1-0"))
        leader.start()  # Its first write drops its old waiters, sooner than their offers would lapse.
        c.wait_ready()
        leader.call("SET", "restarted", 1)
        expect_reply(pop, [b"z", b"m", b"1"])
        expect_reply(group, entries("s", "1-0"))

        wires = [t.block(*command, node=follower) for command in commands]
        follower.kill(signal.SIGTERM)
        for wire in wires:
            expect_reply(wire, "UNBLOCKED")
