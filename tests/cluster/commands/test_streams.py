"""Consumer groups on a cluster: failover, sessions, permissions, RESP3, and copying a stream through commands."""
from cluster import IMPATIENT, Cluster, expect, wait_for
from wire import ReplyError


def as_map(pairs):
    return dict(zip(pairs[::2], pairs[1::2]))


def error_of(wire, *words):
    try:
        wire.call(*words)
    except ReplyError as e:
        return str(e).split()[0]
    return None


def test_groups_survive_the_loss_of_the_leader():
    with Cluster(**IMPATIENT) as c:
        leader = c.wait_leader()
        session = leader.call("SESSION", "OPEN", "TTL", 600000)
        read = ("ONCE", session, 1, "XREADGROUP", "GROUP", "g", "alice", "COUNT", 3, "STREAMS", "s", ">")
        leader.call("XGROUP", "CREATE", "s", "g", 0, "MKSTREAM")
        ids = [c.nodes[i % 3].call("XADD", "s", "*", "n", i) for i in range(6)]
        delivered = leader.call(*read)
        expect([entry[0] for entry in delivered[0][1]] == ids[:3], "delivered: %s", delivered)
        leader.call("XACK", "s", "g", ids[0])
        leader.kill()
        node = c.wait_leader(not_node=leader)
        expect(wait_for(lambda: node.call(*read), 10, "the retry") == delivered, "the retry has another reply")
        claimed = node.call("XAUTOCLAIM", "s", "g", "bob", 0, 0, "JUSTID")
        expect(claimed == [b"0-0", ids[1:3], []], "claimed: %s", claimed)
        rest = node.call("XREADGROUP", "GROUP", "g", "bob", "STREAMS", "s", ">")
        expect([entry[0] for entry in rest[0][1]] == ids[3:], "delivered afterwards: %s", rest)
        c.wait_same_state()


def check_permissions(w):
    for key in ("own", "seen", "blind", "secret"):
        w.call("XGROUP", "CREATE", key, "streams", 0, "MKSTREAM")
    w.call("ACL", "SETUSER", "u", "on", ">password", "+@stream", "+eval", "~own", "%R~seen", "%W~blind")
    w.call("AUTH", "u", "password")
    group = "XREADGROUP GROUP streams streams STREAMS "  # Neither name is the keyword.
    allowed = ["XREAD COUNT 1 STREAMS own seen 0 0", group + "own >", "XADD blind * a 1", "XINFO GROUPS seen"]
    denied = ["XREAD STREAMS own secret 0 0", "XREAD STREAMS blind 0", group + "own secret > >", group + "seen >", group + "blind >",
              "XREADGROUP STREAMS secret own own > > >", "XCLAIM blind streams c 0 1", "XAUTOCLAIM blind streams c 0 0",
              "XGROUP DESTROY seen streams", "XINFO STREAM secret"]
    for line in allowed + denied:
        expect(error_of(w, *line.split()) == ("NOPERM" if line in denied else None), "wrong decision for %s", line)
        in_script = error_of(w, "EVAL", "return redis.call(unpack(ARGV))", 0, *line.split())
        expect((in_script is not None) == (line in denied), "wrong decision for %s in a script", line)


def check_resp3(w):
    w.call("XADD", "three", 1, "a", 1)
    w.send_raw(b"HELLO 3\r\nXREAD STREAMS three 0\r\nQUIT\r\n")
    expect(b"\r\n%1\r\n$5\r\nthree\r\n*1\r\n" in w.file.read(), "XREAD does not reply with a map")


def copy_stream(w, source, target):
    """Pending entries need their IDs in the stream, so deleted ones are added and removed again."""
    info = as_map(w.call("XINFO", "STREAM", source, "FULL", "COUNT", 0))
    groups = [as_map(group) for group in info[b"groups"]]
    entries = dict(map(tuple, info[b"entries"]))
    deleted = {pending[0] for group in groups for pending in group[b"pending"]} - set(entries)
    for entry_id in sorted([*entries, *deleted], key=lambda text: [int(n) for n in text.split(b"-")]):
        w.call("XADD", target, entry_id, *entries.get(entry_id, ["", ""]))
    for group in groups:
        name, read = group[b"name"], group[b"entries-read"]
        w.call("XGROUP", "CREATE", target, name, group[b"last-delivered-id"], "MKSTREAM", "ENTRIESREAD", -1 if read is None else read)
        for consumer in group[b"consumers"]:
            w.call("XGROUP", "CREATECONSUMER", target, name, as_map(consumer)[b"name"])
        for entry_id, consumer, time_ms, count in group[b"pending"]:
            w.call("XCLAIM", target, name, consumer, 0, entry_id, "FORCE", "JUSTID", "TIME", time_ms, "RETRYCOUNT", count)
    w.call("XDEL", target, *deleted)
    w.call("XSETID", target, info[b"last-generated-id"], "ENTRIESADDED", info[b"entries-added"], "MAXDELETEDID", info[b"max-deleted-entry-id"])


def without_consumer_times(value):
    if not isinstance(value, list):
        return value
    return [without_consumer_times(item) for before, item in zip([None] + value, value) if before not in (b"seen-time", b"active-time")]


def check_copy(w):
    for i in range(1, 10):
        w.call("XADD", "source", i, "n", i)
    for line in ("XGROUP CREATE source g 0", "XGROUP CREATE source h 4", "XGROUP CREATECONSUMER source h idle",
                 "XREADGROUP GROUP g a COUNT 5 STREAMS source >", "XCLAIM source g b 0 4 IDLE 60000", "XTRIM source MINID 2", "XDEL source 3 9"):
        w.call(*line.split())
    copy_stream(w, "source", "target")
    source, target = (without_consumer_times(w.call("XINFO", "STREAM", key, "FULL")) for key in ("source", "target"))
    expect(source == target, "the copy differs:\n%s\n%s", source, target)


def test_streams_on_one_node():
    with Cluster(1) as c:
        for check in (check_copy, check_resp3, check_permissions):
            with c.nodes[0].wire() as w:
                check(w)
