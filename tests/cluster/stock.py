"""stock.py - keys of every kind and size, and all that a node holds, for comparing."""
import contextlib
import os
import subprocess

from cluster import Unavailable

BINARY = b"\x00\xff\r\n"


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
    if typed:
        wire.call("INCRBY", "count", 9007199254740993)
        wire.call("VSET", "config", '{"a":[1,2.5]}', "TYPE", "json")
    wire.pipeline([("SELECT", 15), ("SET", "text", "other"), ("RPUSH", "long", *range(3000)), ("SELECT", 0)])


def value_of(wire, key, kind):
    if kind == "list":
        return wire.call("LRANGE", key, 0, -1)
    flat = wire.call("HGETALL", key)
    return dict(zip(flat[::2], flat[1::2]))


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
