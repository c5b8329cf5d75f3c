"""Commands can copy a stream with its groups and pending entries."""
from cluster import expect


def as_map(pairs):
    return dict(zip(pairs[::2], pairs[1::2]))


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


def test_a_copy_equals_its_source(node):
    for i in range(1, 10):
        node.call("XADD", "source", i, "n", i)
    for line in ("XGROUP CREATE source g 0", "XGROUP CREATE source h 4", "XGROUP CREATECONSUMER source h idle",
                 "XREADGROUP GROUP g a COUNT 5 STREAMS source >", "XCLAIM source g b 0 4 IDLE 60000", "XTRIM source MINID 2", "XDEL source 3 9"):
        node.call(*line.split())
    copy_stream(node, "source", "target")
    source, target = (without_consumer_times(node.call("XINFO", "STREAM", key, "FULL")) for key in ("source", "target"))
    expect(source == target, "the copy differs:\n%s\n%s", source, target)
