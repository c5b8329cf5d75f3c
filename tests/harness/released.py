"""Writes every kind of data that a release can store, and checks it later. Also lists the public names of a build.

tests/released/record.py runs the writers with a release, and the tests run the checks on its recordings."""
import hashlib
import json
import os
import re
import subprocess
import sys
import typing
import urllib.request

import cluster
from cluster import Cluster, Node, expect, free_ports, wait_for
from job_stock import job_holdings, stock_jobs, without
from level_4_stock import continue_level_4, level_4_values, write_level_4
from level_5_stock import continue_level_5, level_5_values, write_level_5
from level_6_stock import continue_level_6, level_6_values, write_level_6
from recordings import DIRECTORY
from replies import fields
from stock import stock_trees
from wire import Wire

HERE = str(DIRECTORY)
DIGESTS = "digests.json"  # In the archives of 0.3 and later: digests() as the release computed them.
DAY_MS = 24 * 3600 * 1000
YEAR_MS = 365 * DAY_MS
MEMBERS = "1=127.0.0.1:7501"  # A cluster is known by these; where its node listens is another matter.
POLICY = dict(data_quota_bytes="1g", web_actions="no", web_login_max_s="600")

# What is written, what asks for it afterwards, and its answer.
ROWS = [
    (("SET", "text", b"caf\xc3\xa9 \x00\xff v1.10"), ("GET", "text"), b"caf\xc3\xa9 \x00\xff v1.10"),
    (("SET", "large", b"0123456789" * 20000), ("GET", "large"), b"0123456789" * 20000),
    (("SET", "", "an empty key"), ("GET", ""), b"an empty key"),
    (("INCRBY", "count", 9007199254740993), ("GET", "count"), b"9007199254740993"),
    (("VSET", "typed", '{"a":[1,2.5]}', "TYPE", "json"), ("VGET", "typed"), [b'{"a":[1,2.5]}', "json", None, -1]),
    (("VSET", "yes", "true", "TYPE", "bool"), ("VGET", "yes"), [b"true", "bool", None, -1]),
    (("HSET", "hash", "f", "1", "g", ""), ("HGETALL", "hash"), [b"f", b"1", b"g", b""]),
    (("RPUSH", "list", "a", "b", "c"), ("LRANGE", "list", 0, -1), [b"a", b"b", b"c"]),
    (("EVAL", "return redis.call('SET', KEYS[1], ARGV[1])", 1, "scripted", "x"), ("GET", "scripted"), b"x"),
    (("SCRIPT", "LOAD", "return 'kept'"), ("EVALSHA", "831718c21eb8cace8e6f31e7782a9d8e38ed5600", 0), b"kept"),
    (("LIMIT", "limit", "ALGO", "window", "RATE", 5, "PER", DAY_MS), ("LIMIT", "limit", "ALGO", "window", "RATE", 5, "PER", DAY_MS), [1, 3]),
    (("BREAKER", "breaker", "FAILURE", "FAILURES", 1, "COOLDOWN", DAY_MS), ("BREAKER", "breaker", "STATE"), [b"open"]),
]
LEVEL_3_READS = ["SORT_RO tags ALPHA", "SORT_RO crowd ALPHA", "ZRANGE ranks 0 -1 WITHSCORES", "XINFO STREAM events FULL COUNT 0",
                 "XINFO STREAM drained FULL", "XINFO STREAM unused FULL", "BITPOS bits 1", "PFCOUNT visitors", "VGET ephemeral",
                 "ACL GETUSER reader", "SELECT 15", "ZRANGE scores 0 -1 WITHSCORES"]
SCHEDULE_PROGRESS = ("next-at", "last-at", "last-job", "total-put", "total-missed", "total-overlapped", "skipped-at")
# The reply fields that version 0.4 added, by the kind of object. The digests of 0.3 do not cover them.
FIELDS_OF_LEVEL_4 = {"queue": ("rate", "rate-period", "fair", "ordered", "jitter", "workflow", "parent"),
                     "workflow": ("defined", "ending", "job-state", "parent"), "schedule": ("succeeded-at", "overdue-at")}
FIELDS_OF_LEVEL_5 = ("start-timeout", "bug", "deadline-in", "locks", "awaited-lock", "events", "sender", "user")


def write_rows(node: Node) -> None:
    for write, _, _ in ROWS:
        node.call(*write)
    node.call("SET", "long", "x", "PX", YEAR_MS)
    node.call("SET", "short", "x", "PX", 5000)
    holder, waiter = (node.call("SESSION", "OPEN", "TTL", DAY_MS, "NAME", name) for name in ("holder", "waiter"))
    expect(node.call("ONCE", holder, 1, "INCR", "once") == 1, "a first write of a session")
    token = node.call("LOCK", "ACQUIRE", "deploy", holder)
    with node.wire() as w:
        w.send("ONCE", waiter, 1, "LOCK", "ACQUIRE", "deploy", "-", "WAIT", DAY_MS)
        wait_for(lambda: lock_of(node)["waiters"], 10, "the lock's queue")
    # From feature level 2, a disconnected waiter leaves the queue after two seconds unless its session is renewed.
    wait_for(lambda: node.info("clients")["blocked_clients"] == "0", 10, "the node to notice the disconnection")
    node.call("SESSION", "KEEPALIVE", waiter)
    node.call("HSET", "sessions", "holder", holder, "waiter", waiter, "token", token)


def lock_of(node: Node) -> dict:
    return fields(node.call("LOCK", "INFO", "deploy"))


def alike(answer: typing.Any, expected: typing.Any) -> bool:
    """None in a list stands for anything, and a list may go on."""
    if isinstance(expected, list):
        return len(answer) >= len(expected) and all(e is None or a == e for a, e in zip(answer, expected))
    return answer == expected


def check_rows(node: Node) -> None:
    """All that write_rows wrote is there, and goes on: expiry, a repeated write, a lock and who waits for it."""
    for _, ask, expected in ROWS:
        answer = node.call(*ask)
        expect(alike(answer, expected), "%s answers %.200s", ask, answer)
    expect(YEAR_MS - DAY_MS < node.call("PTTL", "long") <= YEAR_MS, "a year's time to live: %d", node.call("PTTL", "long"))
    wait_for(lambda: node.call("EXISTS", "short") == 0, 10, "the end of a key that had five seconds")
    known = {name: int(value) for name, value in fields(node.call("HGETALL", "sessions")).items()}
    expect(node.call("ONCE", known["holder"], 1, "INCR", "once") == 1, "a write that is repeated")
    expect(node.call("GET", "once") == b"1", "it was done once")
    expect(node.call("GUARD", "deploy", known["token"], "SET", "guarded", 1) == "OK", "the lock's token")
    expect(node.call("LOCK", "RELEASE", "deploy", known["holder"]) == 1, "the lock is released")
    holder = fields(lock_of(node)["holders"][0])
    expect(holder["session"] == known["waiter"] and holder["token"] > known["token"], "who waited has it: %s", holder)
    expect(node.call("ONCE", known["waiter"], 1, "LOCK", "ACQUIRE", "deploy", "-") == holder["token"], "and is told so")


def small_trees(w: Wire) -> None:
    """The keys of stock_trees() with a few members each, for recordings that must stay small."""
    for command in ("SADD tags a b", "SADD crowd 1 2", "ZADD scores -inf low 0.1 high", "ZADD ranks 1 a", "XADD events 1-1 n 1",
                    "XGROUP CREATE events workers 0", "XREADGROUP GROUP workers ann STREAMS events >",
                    "XADD drained MAXLEN 0 7-7 a b", "XGROUP CREATE unused g $ MKSTREAM"):
        w.call(*command.split())


def write_level_3(node: Node, write_trees: typing.Callable[[Wire], None]) -> None:
    """Writes the kinds of data that version 0.3 added."""
    wait_for(lambda: int(node.info()["feature_level"]) >= 3, 20, "feature level 3")
    with node.wire(30) as w:
        write_trees(w)
        w.call("SETBIT", "bits", 1001, 1)
        w.call("PFADD", "visitors", *range(50))
        w.call("VSET", "ephemeral", 1, "SESSION", w.call("SESSION", "OPEN", "TTL", DAY_MS))
        w.call("COPY", "scores", "scores", "DB", 15)
        w.call("ACL", "SETUSER", "reader", "on", "nopass", "~tags", "+@read")
    stock_jobs(node)


def canonical(value: typing.Any) -> str:
    """A text that does not depend on the order of dictionaries."""
    if isinstance(value, dict):
        return "{%s}" % ",".join(sorted(map(canonical, value.items())))
    return "[%s]" % ",".join(map(canonical, value)) if isinstance(value, (list, tuple)) else repr(value)


def drop_fields(value: typing.Any, names: tuple[str, ...]) -> typing.Any:
    """Removes the fields from every dictionary within the value."""
    if isinstance(value, dict):
        return {name: drop_fields(part, names) for name, part in value.items() if name not in names}
    return [drop_fields(part, names) for part in value] if isinstance(value, (list, tuple)) else value


def level_3_digests(node: Node) -> dict[str, str]:
    """A digest of each thing that write_level_3() wrote, without the parts that depend on today's date."""
    found = {}
    for (kind, name), value in job_holdings(node).items():
        kept = without(value, *SCHEDULE_PROGRESS) if kind == "schedule" else value
        found["%s %r" % (kind, name)] = drop_fields(kept, FIELDS_OF_LEVEL_4[kind] + FIELDS_OF_LEVEL_5)
    with node.wire(30) as w:
        for command in LEVEL_3_READS:
            found[command] = w.call(*command.split())
    return {name: hashlib.sha256(canonical(value).encode()).hexdigest() for name, value in found.items()}


def write_levels(node: Node, level: int, write_trees: typing.Callable[[Wire], None] = stock_trees) -> None:
    """Writes the kinds of data that levels 3 and later added, up to this level."""
    if level >= 3:
        write_level_3(node, write_trees)
    if level >= 4:
        write_level_4(node)
    if level >= 5:
        write_level_5(node)
    if level >= 6:
        write_level_6(node)


def continue_levels(node: Node, level: int) -> None:
    """Continues the work that write_levels() began. This changes the data."""
    if level >= 4:
        continue_level_4(node)
    if level >= 5:
        continue_level_5(node)
    if level >= 6:
        continue_level_6(node)


def digests(node: Node, level: int) -> dict[str, str]:
    """Describes what write_levels() wrote. A later version may return more entries, but must not change any."""
    readers = {3: level_3_digests, 4: level_4_values, 5: level_5_values, 6: level_6_values}
    return {name: value for since, read in readers.items() if level >= since for name, value in read(node).items()}


def expect_digests(node: Node, level: int, expected: dict[str, str]) -> None:
    changed = expected.items() - digests(node, level).items()
    expect(not changed, "%s returns something else for: %s", node, sorted(name for name, _ in changed))


def paths_of(value: typing.Any, path: str) -> typing.Iterator[str]:
    """The places of a JSON document; members of a list are one."""
    yield path
    parts = value.items() if isinstance(value, dict) else (("[]", v) for v in value) if isinstance(value, list) else ()
    for name, part in parts:
        yield from paths_of(part, "%s.%s" % (path, name))


def documents(text: str) -> typing.Iterator[typing.Any]:
    """One JSON document after another."""
    at = 0
    while text[at:].strip():
        document, end = json.JSONDecoder().raw_decode(text[at:].lstrip())
        at += len(text[at:]) - len(text[at:].lstrip()) + end
        yield document


def output_of(*line: str, environment: typing.Optional[dict] = None) -> str:
    done = subprocess.run(line, env=dict(os.environ, **environment or {}), stdout=subprocess.PIPE, check=False, timeout=60)
    return done.stdout.decode()


PYTHON_NAMES = """
import holdfast, inspect
for name in holdfast.__all__:
    value = getattr(holdfast, name)
    members = {name + "." + m: getattr(value, m) for m in dir(value) if m[0] != "_"} if inspect.isclass(value) else {}
    for path, member in {name: value, **members}.items():
        function = member.__init__ if member is holdfast.Client else member  # Programs construct no other class.
        if inspect.isfunction(function):
            print(*(path + "(" + p + ")" for p in inspect.signature(function).parameters if p != "self"))
        if not hasattr(Exception, path.split(".")[-1]):
            print(path)
"""


def client_words() -> typing.Set[str]:
    """The functions of the Lua client, and the classes, members and parameters of the Python client."""
    source = os.path.join(cluster.BUILD, "source")  # Only the build of a release has this directory.
    top = source if os.path.isdir(source) else cluster.TOP
    lua = output_of("lua5.4", top + "/tests/docs/lua_exports.lua", environment={
        "LUA_PATH": "%s/lua/?.lua;%s/tests/lua/?.lua" % (top, top), "LUA_CPATH": cluster.BUILD + "/lua/?.so"})
    python = output_of(sys.executable, "-B", "-c", PYTHON_NAMES, environment={"PYTHONPATH": top + "/deploy/python"})
    return {"lua " + name for name in lua.split()} | {"python " + name for name in python.split()}


def words_of(node: Node, metrics_port: int) -> typing.Set[str]:
    """What a program can name of the version that this build is; the node has the data of write_levels and write_rows."""
    words = {"command " + c.decode().upper() for c in node.call("COMMAND", "LIST")}
    words |= {"setting " + name for name in re.findall(r"^  (?:-h, )?--([a-z-]+)", output_of(cluster.HOLDFASTD, "--help"), re.M)}
    for name, options, verbs in re.findall(r"^    ([a-z][a-z-]*)\) words='([^']*)'(?:;.*words\+=' ([^']*)')?",
                                           output_of(cluster.HOLDFAST, "completion", "bash"), re.M):
        words |= {"holdfast %s %s" % (name, word) for word in options.split() + verbs.split()}
    for line in node.call("INFO", "everything").decode().splitlines():
        if ":" in line and not re.match(r"cmdstat_|latency_percentiles|errorstat_|members_|member_\d", line):
            words.add("INFO " + line.split(":")[0])
    with urllib.request.urlopen("http://127.0.0.1:%d/metrics" % metrics_port, timeout=30) as page:
        words |= {"metric " + name for name in re.findall(r"^# TYPE (\w+)", page.read().decode(), re.M)}
    session = int(node.call("HGET", "sessions", "holder"))
    for command in ("status", "check", "ping", "slow", "get text", "keys", "member list", "lock list", "lock info deploy",
                    "session list", "session info %d" % session, "limit other --rate 5 --per 1s", "queue list",
                    "queue show mail", "queue show mail dead", "queue jobs mail", "workflow list", "workflow show held",
                    "schedule list", "schedule show zoned", "queue show paced", "queue show paced flaky", "queue config paced",
                    "queue errors paced", "workflow show release:asleep", "workflow show release:mapping",
                    "workflow show release:undoing", "schedule show month-end", "user list", "user show shop",
                    "versions list flag:beta", "versions keep", "lock info owned", "workflow show patch:locked",
                    "workflow show patch:queued", "workflow show patch:buggy", "queue config urgent",
                    "workflow show pay:kept", "workflow show pay:broken", "user show team"):
        for document in documents(output_of(cluster.HOLDFAST, "--nodes", node.address(), *command.split(), "-o", "json")):
            words |= {"json " + path for path in paths_of(document, command.split(" %d" % session)[0])}
    return words | client_words()


def alone(**settings: typing.Any) -> Cluster:
    return Cluster(1, members=MEMBERS, slowlog_log_slower_than=0, **settings)


def public_names(level: int) -> typing.Set[str]:
    """A line for each command, option, setting, field, metric and function that this build shows with the data of a level."""
    port, = free_ports(1)
    with alone(metrics_listen="127.0.0.1:%d" % port) as c:
        write_levels(c.nodes[0], level)
        write_rows(c.nodes[0])
        return words_of(c.nodes[0], port)
