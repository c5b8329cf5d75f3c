"""stock.py - keys of every kind and size, and all that a node holds, for comparing."""
import contextlib
import os
import subprocess

from cluster import Unavailable, expect
from job_shell import pairs

BINARY = b"\x00\xff\r\n"


def stock_streams(wire):
    """The pending entries of `events` include trimmed and deleted ones. The stream needs several requests to be loaded."""
    commands = [("DEL", "events", "drained", "unused")]
    commands += [("XADD", "events", "%d-1" % i, "n", i) for i in range(1, 901)]
    commands += [("XADD", "events", "901-18446744073709551615", BINARY, BINARY, "twice", 1, "twice", ""),
                 ("XADD", "events", "902-0", "gone", 1), ("XGROUP", "CREATE", "events", "workers", 0),
                 ("XGROUP", "CREATE", "events", BINARY, 0), ("XGROUP", "CREATE", "events", "late", "$", "ENTRIESREAD", 902),
                 ("XREADGROUP", "GROUP", "workers", "ann", "COUNT", 600, "STREAMS", "events", ">"),
                 ("XREADGROUP", "GROUP", BINARY, BINARY, "COUNT", 7, "STREAMS", "events", ">"),
                 ("XCLAIM", "events", "workers", "bob", 0, "9-1", "IDLE", 5500000, "RETRYCOUNT", 7),
                 ("XGROUP", "CREATECONSUMER", "events", "workers", ""), ("XACK", "events", "workers", "8-1"),
                 ("XTRIM", "events", "MINID", 3), ("XDEL", "events", "5-1", "902-0"), ("EXPIRE", "events", 100000),
                 ("XADD", "drained", "MAXLEN", 0, "7-7", "a", "b"), ("XGROUP", "CREATE", "unused", "g", "$", "MKSTREAM")]
    # These change nothing, but the AOF of Redis 7.0 does not record entries-read otherwise.
    commands += [("XGROUP", "SETID", "events", group, "%d-1" % n, "ENTRIESREAD", n) for group, n in (("workers", 600), (BINARY, 7))]
    errors = [reply for reply in wire.pipeline(commands) if isinstance(reply, Exception)]
    expect(not errors, "streams: %s", errors)


def stock_trees(wire):
    """Small and large sets, sorted sets and streams."""
    wire.call("SADD", "tags", "a", "", BINARY)
    wire.call("SADD", "crowd", "x" * 5000, *range(4500))
    wire.call("ZADD", "scores", "-inf", "low", "inf", "high", 0.1, "hex", "5e-324", "", 1798248000000001, "stamp")
    wire.call("ZADD", "ranks", -1, BINARY, 2, "x" * 5000, *(w for i in range(2500) for w in (i / 3, i)))
    stock_streams(wire)


def stock(wire, typed=True):
    """typed: also what Redis does not have."""
    wire.call("MSET", "text", "caf\u00e9", "", "", BINARY, BINARY, "large", "x" * 400000, *(w for i in range(900) for w in ("job:%d" % i, i)))
    wire.call("SET", "ends", 1, "EX", 100000)
    wire.call("RPUSH", "list", "a", "", BINARY)
    wire.call("HSET", "hash", "hex", "00")
    wire.call("HSET", "odd", BINARY, 1, b"a\0b", BINARY)
    wire.call("RPUSH", "long", *range(9000))
    wire.call("HSET", "wide", *range(9000))
    wire.call("EXPIRE", "wide", 100000)
    wire.call("SETBIT", "bits", 1001, 1)
    stock_trees(wire)
    if typed:
        wire.call("PFADD", "visitors", *range(50))
        wire.call("INCRBY", "count", 9007199254740993)
        wire.call("VSET", "config", '{"a":[1,2.5]}', "TYPE", "json")
    wire.pipeline([("SELECT", 15), ("SET", "text", "other"), ("RPUSH", "long", *range(3000)), ("SELECT", 0)])


def stream_of(wire, key):
    """Idle times are in thousands of seconds."""
    info, groups = pairs(wire.call("XINFO", "STREAM", key)), wire.call("XINFO", "GROUPS", key)
    for group in groups:
        name = pairs(group)[b"name"]
        group.append([pairs(consumer)[b"name"] for consumer in wire.call("XINFO", "CONSUMERS", key, name)])
        group.append([(i, owner, idle // 1000000, n) for i, owner, idle, n in wire.call("XPENDING", key, name, "-", "+", 9999)])
    return wire.call("XRANGE", key, "-", "+"), groups, [info[f] for f in (b"last-generated-id", b"entries-added", b"max-deleted-entry-id")]


def value_of(wire, key, kind):
    if kind == "list":
        return wire.call("LRANGE", key, 0, -1)
    if kind == "set":
        return set(wire.call("SMEMBERS", key))
    if kind == "zset":
        return kind, wire.call("ZRANGE", key, 0, -1, "WITHSCORES")
    return stream_of(wire, key) if kind == "stream" else pairs(wire.call("HGETALL", key))


def trees_of(node):
    """The values that stock_trees() wrote, from the node's own state."""
    with node.wire(30) as w:
        w.call("READONLY")
        return [value_of(w, key, w.call("TYPE", key)) for key in ("tags", "crowd", "scores", "ranks", "events", "drained", "unused")]


def holdings(node):
    """By database and key: the value with its type, and the time to live in thousands of seconds."""
    found = {}
    with node.wire(30) as w:
        for database in range(16):
            w.call("SELECT", database)
            keys = w.call("KEYS", "*")
            for key, kind, ttl, value in zip(keys, *(w.pipeline([(verb, k) for k in keys]) for verb in ("TYPE", "TTL", "VGET"))):
                found[database, key] = (value[:2] if kind == "string" else value_of(w, key, kind), (ttl - 1) // 1000)
    return found


def read(path):
    with open(path, "rb") as f:
        return f.read()


def write(path, content):
    with open(path, "wb") as f:
        f.write(content)
    return path


@contextlib.contextmanager
def small_disk(path, kib):
    os.mkdir(path)
    if subprocess.call(["mount", "-t", "tmpfs", "-o", "size=%dk" % kib, "holdfast-test", path], stderr=subprocess.DEVNULL) != 0:
        raise Unavailable("a tmpfs cannot be mounted")
    try:
        yield path
    finally:
        subprocess.call(["umount", path])
