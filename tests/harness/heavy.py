#!/usr/bin/python3
"""heavy.py [--flood] [COMMAND...] - run every command at its limits on three nodes with a million keys and default timeouts.

One client sends each command twice in a pipeline to the leader, while bystanders write and read at every node. The term
must not change, and every bystander request must succeed within its deadline. With commands as arguments, only their
cases run. The run takes a few minutes; test_heavy.py runs the same cases at small sizes.

With --flood, two clients at every node do the same. Each node then needs a core of its own to meet the deadline. With
fewer, HOLDFAST_PATIENCE stretches the deadline, but not the election timeout."""
import collections
import hashlib
import re
import resource
import selectors
import socket
import sys
import threading
import time

from cluster import PATIENCE, Cluster, Failed, expect, wait_for
from replies import fields as pairs_of
from wire import Lost, ReplyError, encode

# n: keys, and elements of the list and of the hash. value, key: bytes. args: of one command. loop: in scripts.
# connections: to each node; 0: only one, to the leader. depth: how often each connection sends the case.
# crowd: blocked clients at each node. Together they nearly fill a queue of 20,000.
Size = collections.namedtuple("Size", "n value key args loop connections depth crowd")
FULL = Size(n=1000000, value=8 << 20, key=64 << 10, args=65000, loop="while true do", connections=2, depth=2, crowd=6600)
SMALL = Size(n=20000, value=64 << 10, key=1 << 10, args=200, loop="for i = 1, 3 do", connections=1, depth=1, crowd=30)

DEADLINE_MS = 1500  # The default of request_timeout_ms.
END = b"end of the pipeline"
# Errors that say that a request was too heavy. Any other error means that a case does not test what it is meant to.
LIMIT_ERRORS = re.compile(rb"-(TOOLARGE|OVERLOADED|UNKNOWN|INPROGRESS|TRYAGAIN the last change of a rule|"
                          rb"REFUSED workflow 'undone' has the state 'canceled'|"  # By another connection's FORCE.
                          rb"REFUSED queue .* too many active|ERR (script stopped|the command was applied|string exceeds|Background save already))")

# Commands without a case, and why.
EXEMPT = {
    "shutdown": "ends the node",
    "clock": "only for a single node, which has no elections",
    "member": "its expensive forms change the members or the leader on purpose",
    "quit": "closes the connection", "auth": "fails without users; failed logins are delayed",
    "debug": "always an error", "function": "stores nothing", "module": "stores nothing", "asking": "does nothing",
}


class Flood:
    """Sends a pipeline on each of many connections at once, and reads the replies without parsing them."""

    def __init__(self, nodes, commands):
        self.selector = selectors.DefaultSelector()
        self.errors = collections.Counter()  # First lines of replies that are errors.
        self.finished = 0
        request = memoryview(b"".join(encode(c) for c in commands) + encode(("ECHO", END)))
        for node in nodes:
            sock = socket.create_connection((node.host, node.port))
            sock.setblocking(False)
            self.selector.register(sock, selectors.EVENT_READ | selectors.EVENT_WRITE, {"unsent": request, "tail": b"\r\n"})

    def send(self, sock, state):
        state["unsent"] = state["unsent"][sock.send(state["unsent"]):]
        if not state["unsent"]:
            self.selector.modify(sock, selectors.EVENT_READ, state)

    def receive(self, sock, state):
        received = sock.recv(1 << 20)
        expect(received, "a node closed a connection of the flood")
        text = state["tail"][-2:] + received
        if b"\r\n-" in text:
            self.errors.update(line[:100] for line in re.findall(rb"\r\n(-[A-Z]+ [^\r]*)", text))
        state["tail"] = (state["tail"] + received[-64:])[-64:]
        if state["tail"].endswith(END + b"\r\n"):
            self.selector.unregister(sock)
            sock.close()
            self.finished += 1

    def step(self, timeout=120):
        """False when all connections have had their replies."""
        events = self.selector.select(timeout)
        expect(events or timeout == 0, "the flood has had no reply for %d s", timeout)
        for key, mask in events:
            if mask & selectors.EVENT_WRITE:
                self.send(key.fileobj, key.data)
            if mask & selectors.EVENT_READ:
                self.receive(key.fileobj, key.data)
        return bool(self.selector.get_map())

    def run(self):
        while self.step():
            pass
        self.selector.close()
        return self.errors


class Bystanders:
    """One client at each node that keeps writing and reading a small key."""

    def __init__(self, nodes):
        self.failures, self.slowest, self.rounds, self.ending = [], 0.0, 0, threading.Event()
        self.threads = [threading.Thread(target=self.work, args=(node.wire(60), "bystander%d" % node.id)) for node in nodes]

    def work(self, wire, key):
        with wire:
            while True:
                for command in (("SET", key, 1), ("GET", key)):
                    began = time.monotonic()
                    try:
                        wire.call(*command)
                    except (Lost, ReplyError) as e:
                        self.failures.append("%s %s: %s" % (command[0], key, e))
                    self.slowest = max(self.slowest, time.monotonic() - began)
                self.rounds += 1
                if self.ending.wait(0.01):
                    return

    def __enter__(self):
        for t in self.threads:
            t.start()
        return self

    def __exit__(self, *unused):
        self.ending.set()
        for t in self.threads:
            t.join()


def terms(c):
    return [n.call("INFO", "holdfast", timeout=60).split(b"\r\nterm:")[1].split()[0] for n in c.nodes]


def block(c, nodes, command):
    """Returns a flood of one blocking command, once all its clients are blocked."""
    crowd = Flood(nodes, [command])

    def all_blocked():
        crowd.step(0)
        return sum(int(n.info("clients")["blocked_clients"]) for n in c.nodes) == len(nodes)

    wait_for(all_blocked, 120, "%d blocked clients" % len(nodes))
    for node in c.nodes:
        node.call("PUBLISH", "barrier", "", timeout=60)  # It follows the node's blocking commands in the log.
    return crowd


def undisturbed(c, nodes, commands, crowd=None):
    """Runs a flood beside bystanders, and then reads the replies of the crowd of blocked clients that it wakes.
    Returns the errors of both and the slowest bystander request in seconds."""
    before = terms(c)
    deadline_s = c.settings["request-timeout-ms"] / 1000
    flood = Flood(nodes, commands)
    with Bystanders(c.nodes) as bystanders:
        errors = flood.run() + (crowd.run() if crowd else collections.Counter())
    expect(terms(c) == before, "there was an election: terms %s became %s", before, terms(c))
    expect(not bystanders.failures, "bystanders got errors: %s", bystanders.failures[:3])
    expect(bystanders.slowest < deadline_s, "a bystander waited %.2f s", bystanders.slowest)
    return errors, bystanders.slowest


def load(node, commands):
    errors = Flood([node], commands).run()
    expect(not errors, "loading data failed: %s", errors)


def chunks(n):
    return (range(at, min(n, at + 1000)) for at in range(0, n, 1000))


def keys(n):
    return [["MSET"] + [word for i in chunk for word in ("key:%d" % i, i)] for chunk in chunks(n)]


def elements(name, n):
    return [["RPUSH", name] + list(chunk) for chunk in chunks(n)]


def fields(name, n):
    return [["HSET", name] + [word for i in chunk for word in (i, i)] for chunk in chunks(n)]


def members(name, n):
    return [["SADD", name] + list(chunk) for chunk in chunks(n)]


def scored(name, n):
    return [["ZADD", name] + [word for i in chunk for word in (i, i)] for chunk in chunks(n)]


def sorted_set_cases(size):
    n, big = size.n, "v" * size.value
    many = [i * 7919 % n for i in range(size.args // 2)]
    copy = ("COPY", "zset", "stored", "REPLACE")
    alone = [
        ("ZCARD", "zset"), ("ZCOUNT", "zset", 1, n), ("ZLEXCOUNT", "zset", "[1", "[9"), ("ZMSCORE", "zset", *many), ("ZSCAN", "zset", 0, "COUNT", n),
        ("ZRANGE", "zset", 0, -1, "WITHSCORES"), ("ZREVRANGE", "zset", 0, -1), ("ZRANGEBYSCORE", "zset", 0, n), ("ZREVRANGEBYSCORE", "zset", n, 0),
        ("ZRANGEBYLEX", "zset", "-", "+"), ("ZREVRANGEBYLEX", "zset", "+", "-"), ("ZRANDMEMBER", "zset", n // 2), ("ZRANDMEMBER", "zset", -min(n, 262144)),
        ("ZINCRBY", "long", 1, big), ("ZSCORE", "long", big), ("ZRANK", "long", big), ("ZREVRANK", "long", big),
        ("ZRANGESTORE", "stored", "zset", 0, n // 3), ("ZINTERCARD", 2, "zset", "set"), ("ZUNION", 1, "zset"), ("ZINTER", 2, "zset", "part"),
        ("ZDIFF", size.args // 100, *["zset"] * (size.args // 100)), ("ZUNIONSTORE", "stored", 1, "part"), ("ZINTERSTORE", "stored", 2, "zset", "zset"),
        ("ZDIFFSTORE", "stored", 2, "part", "none")]
    on_a_copy = [
        ("ZADD", "stored", "CH", *(word for i in many for word in (i * 31 % n + 0.5, i))), ("ZREM", "stored", *many),
        ("ZPOPMIN", "stored", n // 70), ("ZPOPMAX", "stored", n), ("ZMPOP", 1, "stored", "MIN", "COUNT", n // 2),
        ("BZPOPMIN", "stored", 0.01), ("BZPOPMAX", "stored", 0.01), ("BZMPOP", 0.01, 1, "stored", "MAX", "COUNT", n),
        ("ZREMRANGEBYRANK", "stored", 1, -2), ("ZREMRANGEBYSCORE", "stored", 0, n // 2), ("ZREMRANGEBYLEX", "stored", "-", "+")]
    yield from ((words[0].lower(), [words]) for words in alone)
    yield from ((words[0].lower(), [copy, words]) for words in on_a_copy)


def entries(name, n):
    """A stream with the IDs 1 to n. The consumer "half" of the group "g" owns the first half, and "rest" the others."""
    add = "for i = ARGV[1], ARGV[2] do redis.call('XADD', KEYS[1], i, 'n', i) end"
    commands = [("EVAL", add, 1, name, chunk[0] + 1, chunk[-1] + 1) for chunk in chunks(n)] + [("XGROUP", "CREATE", name, "g", 0)]
    return commands + [("XREADGROUP", "GROUP", "g", "half" if chunk[0] < n // 2 else "rest", "COUNT", 1000, "STREAMS", name, ">") for chunk in chunks(n)]


def stream_cases(size):
    def one(*words):
        return words[0].lower(), [words]

    big, n = "v" * size.value, size.n
    scattered = [1 + i * 7919 % n for i in range(min(size.args, 50000))]
    yield from (one("XLEN", "stream"), one("XRANGE", "stream", "-", "+"), one("XREVRANGE", "stream", "+", "-", "COUNT", n // 2))
    yield one("XREAD", "STREAMS", *["stream"] * (size.args // 2), *[0] * (size.args // 2))
    yield from (one("XPENDING", "stream", "g", *words) for words in ((), ("-", "+", n), ("IDLE", 10 ** 9, "-", "+", 1, "half")))
    yield from (one("XINFO", *words) for words in (("STREAM", "stream", "FULL", "COUNT", 0), ("GROUPS", "stream"), ("CONSUMERS", "stream", "g")))
    yield from (one("XADD", "wide", "*", "f", big), one("XADD", "wide", "*", *range(size.args // 2 * 2)), one("XSETID", "stream", n))
    yield one("XREADGROUP", "GROUP", "g", "half", "STREAMS", "stream", 0)
    yield one("XREADGROUP", "GROUP", "g", "half", "STREAMS", *["stream"] * min(size.args, 10000), *[">"] * min(size.args, 10000))
    for key in ("wide", "stream"):  # A transaction, because several clients may run the case at once.
        read = ("XREADGROUP", "GROUP", "new", "c", "STREAMS", key, ">")
        yield "xreadgroup", [("MULTI",), ("XGROUP", "CREATE", key, "new", 0), read, ("XGROUP", "DESTROY", key, "new"), ("EXEC",)]
    yield from (one("XCLAIM", "stream", "g", "rest", 0, *scattered[:10000]), one("XAUTOCLAIM", "stream", "g", "c", 0, n // 2, "COUNT", n))
    yield from (one("COPY", "stream", "copy", "REPLACE"), one("XACK", "stream", "g", *scattered), one("XDEL", "stream", *scattered))
    yield from (one("XGROUP", "DELCONSUMER", "stream", "g", "half"), one("XGROUP", "DESTROY", "stream", "g"), one("XTRIM", "stream", "MAXLEN", 1))


def jobs(name, n, *options):
    return [("QUEUE", "PUTMANY", name, *options, "JOBS", *["raw", "x"] * len(chunk)) for chunk in chunks(n)]


def load_jobs(leader, size):
    """The queue "busy" has as many active jobs as a queue may, each in a group of its own."""
    active = min(size.n // 20, 20000)
    load(leader, [("QUEUE", "CONFIG", "queue", "MAXJOBS", 10 ** 8)] + jobs("queue", size.n, "BATCH", "all"))
    load(leader, [("QUEUE", "PUTMANY", "busy", "GROUP", "%0255d" % i, "JOBS", "raw", "x", "raw", "x") for i in range(active)])
    for chunk in chunks(active):
        load(leader, [("QUEUE", "TAKE", "busy", leader.call("SESSION", "OPEN", "TTL", 3600000))] * len(chunk))
    load_failed_jobs(leader, "dead", active // 4, "DEAD")
    load_failed_jobs(leader, "held", 2 * active, "DELAY", 3600000)


def load_failed_jobs(leader, name, n, *how):
    """Each job has a group and a cause of its own, and the dead ones have the longest error. The queue's rate remembers
    every attempt."""
    def cause(i):
        return "".join(chr(ord("b") + int(digit)) for digit in str(i))

    padding = "a" * (4096 if "DEAD" in how else 0)
    leader.call("QUEUE", "CONFIG", name, "ORDERED", 1, "FAIR", 1, "RATE", 10 ** 6, "PER", 3600000)
    with leader.wire(60) as wire:
        session = wire.call("SESSION", "OPEN", "TTL", 3600000)
        for chunk in chunks(n):
            load(leader, [("QUEUE", "PUTMANY", name, "GROUP", "%0255d" % i, "JOBS", "raw", "x") for i in chunk])
            taken = map(pairs_of, wire.pipeline([("QUEUE", "TAKE", name, session)] * len(chunk)))
            load(leader, [("QUEUE", "FAIL", name, job["id"], job["token"], cause(i) + padding, "TRACE", padding, *how)
                          for i, job in zip(chunk, taken)])


def job_cases(size, session):
    payload, n = "v" * min(size.value, 512 << 10), min(size.args // 2, 10000)
    long_names = ("GROUP", "g" * 255, "BATCH", "b" * 255)
    pipelines = [
        [("QUEUE", "PUTMANY", "queue", *long_names, "JOBS", *["raw", "x" * 600] * (n // 10))] * 10,
        [("MULTI",), *[("QUEUE", "PUTMANY", "queue", *long_names, "JOBS", *["raw", "x"] * (n // 10))] * 20, ("EXEC",)],
        [("QUEUE", "PUTMANY", "queue", "DELAY", 1, "JOBS", *["raw", "x"] * (n // 10))] * 10,
        [("QUEUE", "PUTMANY", "large", "JOBS", *["raw", payload] * 15)],
        [("QUEUE", "JOBS", "large", "STATE", "waiting", "COUNT", 1000)] * 10,
        [("QUEUE", "JOBS", "queue", "BATCH", "all", "COUNT", 1000)] * 100,
        [("MULTI",), *(("QUEUE", "PUT", "name:%d" % (i % 5000), "x") for i in range(n)), ("EXEC",)],
        [("QUEUE", "LIST", "COUNT", 1000)] * 20,
        [("QUEUE", "CONFIG", "busy", "PERGROUP", 2), ("QUEUE", "CONFIG", "busy", "PERGROUP", 1)],
        [("QUEUE", "CONFIG", "held", "PERGROUP", 2), ("QUEUE", "CONFIG", "held", "PERGROUP", 1)],
        [("QUEUE", "CONFIG", "held", "RATE", 0)],
        [("MULTI",), *(("QUEUE", "PUT", "unique", "x" * 600, "UNIQUE", "%0255d" % (i // 2), "REPLACE", "DELAY", 1) for i in range(n // 2)),
         ("EXEC",)],
        [("QUEUE", "TAKEANY", session, "WAIT", 1, "QUEUES", *("%0512d" % i for i in range(64)))] * (n // 100),
        [("QUEUE", "GET", "dead", "auto-1", "HISTORY")] * n,
        [("QUEUE", "ERRORS", "dead")] * 20,
        [("QUEUE", "RETRYMANY", "dead", "MATCH", "*" + "a" * 510 + "b")] * 10,
        [("MULTI",), *[("QUEUE", "RETRYMANY", "dead", "MATCH", "*" + "a" * 510 + "b")] * min(100, size.args // 20), ("EXEC",)],
        [("QUEUE", "JOBS", "dead", "STATE", "dead", "REVERSE", "SEARCH", "a" * 99 + "b")] * 10,
        [("QUEUE", "RETRYMANY", "dead")] * 5,
        [("QUEUE", "WORKERS", "busy")] * 10,
        [("QUEUE", "CANCELMANY", "queue", "waiting", "SEARCH", "x" * 99 + "b"), ("QUEUE", "CANCELMANY", "queue", "waiting")] * 2,
        [("QUEUE", "DELETE", "busy", "FORCE")],
        [("QUEUE", "DELETE", "queue", "FORCE")]]
    yield from (("queue", pipeline) for pipeline in pipelines)
    records = [("job", i, 5, "queue", "copy", "id", "%0255d" % i, "payload", "x" * 600, "group", "%0255d" % i, "batch", "b" * 255)
               for i in range(min(size.args // 14, 999))]
    words = [word for record in records for word in record]
    yield "importjobs", [("IMPORTJOBS", "REPLACE", *words, "queue", len(records), 1, "name", "copy")]


def load_workflows(leader, size):
    """The jobs of the queues "tied" and "few" run nearly as many workflows as may be running, and as may be ended at
    once. The run "long" has as many steps and
    signals as a run may."""
    n, steps, result = min(size.n // 800, 1248), [], "v" * min(size.value, 256 << 10)
    load(leader, jobs("tied", n) + jobs("few", 100))
    with leader.wire(60) as wire:
        for at in range(0, n, 50):
            queue = "few" if at < 100 else "tied"
            session = wire.call("SESSION", "OPEN", "TTL", 3600000)
            taken = map(pairs_of, wire.pipeline([("QUEUE", "TAKE", queue, session)] * min(50, n - at)))
            runs = wire.pipeline([("WORKFLOW", "START", "%0512d" % (job["token"] * 16 + i), session, "QUEUE", queue, "ID", job["id"],
                                   "TOKEN", job["token"]) for job in taken for i in range(16)])
            load(leader, [("WORKFLOW", "STEP", run["name"], run["token"], 1, "s" * 255) for run in map(pairs_of, runs)])
        token = pairs_of(wire.call("WORKFLOW", "START", "long", wire.call("SESSION", "OPEN", "TTL", 3600000)))["token"]
    for i in range(1, min(size.args, 10000) + 1):
        steps.append(("WORKFLOW", "STEP", "long", token, i, "s" * 255))
        steps.append(("WORKFLOW", "COMPLETE", "long", token, i, "RESULT", result if i <= 40 else "x" * 600))
    load(leader, steps + [("WORKFLOW", "SIGNAL", "long", "%0255d" % i, "PAYLOAD", "x" * 600) for i in range(min(size.args, 1000))])


def load_maps(leader, size):
    """The run "wide" has a map with as many items as a map may have, and "family" one of child runs. Both have as many
    open items as a map may have. The run "undone" has as many undo steps as a run may have. Returns the token of
    the run "loading"."""
    with leader.wire(60) as wire:
        session = wire.call("SESSION", "OPEN", "TTL", 3600000)
        tokens = {name: pairs_of(wire.call("WORKFLOW", "START", name, session))["token"] for name in ("wide", "family", "undone", "loading")}
    for name, queue, n, options in (("wide", "i" * 512, size.n, ()), ("family", "c" * 480, min(size.n // 100, 2000), ("CHILDREN",))):
        load(leader, [("WORKFLOW", "MAP", name, tokens[name], "m", queue, n, *options, "INDEX", at + 1,
                       "ITEMS", *(word for i in range(at, min(at + 1000, n)) for word in ("int", "", i))) for at in range(0, n, 1000)])
    load(leader, [("WORKFLOW", "ONUNDO", "undone", tokens["undone"], "u" * 255, "KEY", "%0255d" % i) for i in range(min(size.args, 10000))])
    return tokens["loading"]


def map_cases(size, token):
    n = min(size.args // 2, 10000)
    pipelines = [
        [("WORKFLOW", "MAP", "loading", token, "m", "q", 1000000, "ITEMS", *("raw", "", "v" * (size.value // 2000)) * min(size.args, 1000))],
        [("WORKFLOW", "RESULTS", "wide", 1)] * 20,
        [("WORKFLOW", "CANCEL", "wide")],
        [("WORKFLOW", "CANCEL", "family")],
        [("WORKFLOW", "CANCEL", "undone"), *(("WORKFLOW", "SKIP", "undone", "POSITION", i + 1) for i in range(20)),
         ("WORKFLOW", "CANCEL", "undone", "FORCE")],
        [("WORKFLOW", "DELETE", name, "FORCE") for name in ("wide", "family", "undone")],
        [("MULTI",), *(("WORKFLOW", "CREATE", "created", "ID", "%0255d" % i, "INPUT", "x" * 600) for i in range(n // 2)), ("EXEC",)]]
    yield from (("workflow", pipeline) for pipeline in pipelines)


def workflow_cases(size):
    n = min(size.args // 2, 10000)
    pipelines = [
        [("WORKFLOW", "GET", "long")] * 10,
        [("WORKFLOW", "GET", "long", "BRIEF")] * 100,
        [("WORKFLOW", "LIST", "COUNT", 1000)] * 20,
        [("WORKFLOW", "LIST", "COUNT", 1000, "RECENT")] * 20,
        [("WORKFLOW", "COUNTS")] * n,
        [("MULTI",), *(("WORKFLOW", "SIGNAL", "p%0511d" % i, "go") for i in range(n // 2)), ("EXEC",)],
        [("MULTI",), *(("WORKFLOW", "DELETE", "p%0511d" % i) for i in range(n // 2)), ("EXEC",)],
        [("QUEUE", "DELETE", "tied", "FORCE")],
        [("QUEUE", "DELETE", "few", "FORCE")],
        [("WORKFLOW", "DELETE", "long", "FORCE")]]
    yield from (("workflow", pipeline) for pipeline in pipelines)


def schedule_cases(size):
    """A leap day on a Sunday is the slot that takes longest to find. The schedules of each second fire at once."""
    n, payload = min(size.args // 2, 10000), "v" * min(size.value, 512 << 10)
    names = ["%0200d" % i for i in range(n)]
    pipelines = [
        [("MULTI",), *(("SCHEDULE", "SET", name, "0 0 29 2 */7", "slots") for name in names), ("EXEC",)],
        [("SCHEDULE", "SET", name, "0 0 29 2 */7", "slots", "PRIORITY", 1) for name in names],
        [("SCHEDULE", "LIST", "COUNT", 1000)] * 20,
        [("MULTI",), *(("SCHEDULE", "RUN", name) for name in names), ("EXEC",)],
        [("SCHEDULE", "SET", names[0], "* * * * * *", "slots", "PAYLOAD", payload), ("SCHEDULE", "GET", names[0])] * 10,
        [("SCHEDULE", "SET", name, "* * * * * *", "slots", "GROUP", name) for name in names],
        [("MULTI",), *(("SCHEDULE", "DUE", "%0512d" % i, 1000) for i in range(n)), ("EXEC",)],
        [("SCHEDULE", "DELETE", name) for name in names]]
    yield from (("schedule", pipeline) for pipeline in pipelines)


def version_cases(many, pairs):
    """The prefix has a ninth of the keys."""
    yield "versions", [("VERSIONS", "KEEP", prefix, "SINCE", 0, 0) for prefix in ("key:1", "big")]
    yield "versions", [("MSET", *pairs), ("VERSIONS", "DIFF", "key:1", "REVISION", 1, "COUNT", 10000)]
    yield "versions", [("MSET", *pairs), ("VERSIONS", "KEYS", "key:1", "COUNT", 10000)]
    yield "versions", [("DEL", *many), ("VERSIONS", "REVERTPREFIX", "key:1", "REVISION", 1)]
    yield "versions", [("SETRANGE", "big", 0, i) for i in range(20)] + [("VERSIONS", "LIST", "big"), ("VERSIONS", "ERASE", "big")]
    yield "versions", [("VERSIONS", "STOP", "big"), ("VERSIONS", "STOP", "key:1")]


def cases(size, session, token):
    """(command, pipeline) pairs, in the order in which they run. Destructive cases come after the others of their data."""
    big, n = "v" * size.value, size.n
    many = ["key:%d" % i for i in range(size.args)]
    pairs = [word for key in many[:size.args // 2] for word in (key, 1)]
    long_key, slow_glob = "a" * size.key, "*" + "a" * (size.key // 2) + "b"
    transaction = 10000 if size is FULL else 5
    endless = size.loop + " end"
    sha = hashlib.sha1(endless.encode()).hexdigest()
    copy = ("COPY", "list", "copy", "REPLACE")
    reset = ("SET", "big", big[:-1000])

    def one(*words):
        return words[0].lower(), [words]

    def multi(*commands):
        return "exec", [("MULTI",), *commands, ("EXEC",)]

    def script(source, *arguments):
        return one("EVAL", source, 0, *arguments)

    yield from (one(name, "big") for name in "GET VGET STRLEN TYPE TTL PTTL EXPIRETIME PEXPIRETIME PERSIST".split())
    yield from (one(name, "big", 0, -1) for name in ("GETRANGE", "SUBSTR"))
    yield from (one(name, "big", 10 ** 9) for name in ("EXPIRE", "PEXPIRE"))
    yield from (one("EXPIREAT", "big", 2 ** 33), one("PEXPIREAT", "big", 2 ** 43), one("GETEX", "big", "PERSIST"))
    yield from (one("GETBIT", "big", size.value), one("OBJECT", "ENCODING", "hash"), one("MEMORY", "USAGE", "hash"))
    yield from (one(name, *many) for name in "MGET VMGET EXISTS TOUCH".split())
    yield one("MGET", *["big"] * size.args)
    yield from (one(name, *pairs) for name in ("MSET", "MSETNX"))
    yield from (one(name, "new", big) for name in "SET SETNX GETSET VSET".split())
    yield from (one(name, "new", 10 ** 9, big) for name in ("SETEX", "PSETEX"))
    yield from (one("CAS", "new", big[:-100], big[:-100]), one("DELIFEQ", "big", big), one("DELEX", "big", "IFEQ", big))
    yield "getdel", [("COPY", "big", "new"), ("GETDEL", "new")]
    yield from ((name.lower(), [reset] + [(name, "big", "x")] * 40) for name in ("APPEND", "VAPPEND"))
    array = ("VSET", "new", "[" + "1," * (size.value // 2 - 500) + "1]", "TYPE", "json")
    yield "vpush", [array] + [("VPUSH", "new", "x")] * 40
    yield from ((name.lower(), [array] + [(name, "new")] * 40) for name in ("VPOP", "VLEN"))
    yield "setrange", [("SETRANGE", "big", size.value - 1, "x")] * 40
    yield "setbit", [("SETBIT", "big", 8 * size.value - 1, i % 2) for i in range(40)]
    yield "bitcount", [("BITCOUNT", "big")] * 40
    yield "bitpos", [("SETBIT", "zeros", 8 * size.value - 1, 0)] + [("BITPOS", "zeros", 1)] * 40
    yield from (one("BITOP", "XOR", "new", *["big"] * k) for k in (50, size.args))
    yield one("BITFIELD", "big", *["INCRBY", "i64", 1, 1] * (size.args // 4))
    yield one("BITFIELD_RO", "big", *["GET", "i64", 1] * (size.args // 3))
    yield from (one("PFADD", "sketch", *many), one("PFADD", "sketch", big))
    yield from ((name.lower(), [("PFADD", "sketch", *many), (name, *["sketch"] * size.args)]) for name in ("PFCOUNT", "PFMERGE"))
    yield "expire", [("EXPIRE", "big", 10 ** 6)] * 200
    yield "lcs", [("MSET", "a", "a" * min(4000, size.key), "b", "ab" * min(2000, size.key)), ("LCS", "a", "b")]
    yield from ((name.lower(), [(name, "count")] * size.args) for name in ("INCR", "DECR"))
    yield from ((name.lower(), [(name, "count", 1)] * size.args) for name in ("INCRBY", "DECRBY", "VINCR"))
    yield "incrbyfloat", [("INCRBYFLOAT", "float", 0.1)] * size.args
    yield from ((name.lower(), [("MULTI",), ("COPY", "big", "new"), (name, "new", "renamed"), ("EXEC",)]) for name in ("RENAME", "RENAMENX"))
    yield "move", [("COPY", "big", "new"), ("MOVE", "new", 1)]

    yield from (one("KEYS", "*"), one("KEYS", "key:1*"), one("SCAN", 0, "COUNT", 10 * n), one("RANDOMKEY"), one("DBSIZE"))
    yield "keys", [("KEYS", "*nothing")] * 5
    yield from (one("VLIST", "", "COUNT", 10000), one("VLIST", "big"), one("SCAN", 0, "MATCH", "key:1*", "COUNT", 10 * n))
    yield multi(("SET", "new", 1), *[("VLIST", "key:", "COUNT", 10000)] * 5)
    yield "keys", [("SET", "new", 1), ("KEYS", "*nothing")]
    yield "readonly", [("READONLY",), ("KEYS", "*nothing"), ("HGETALL", "hash"), ("READWRITE",)]
    yield "readwrite", [("READONLY",)] + [("LPOS", "list", "none")] * 20 + [("READWRITE",)]
    yield "keys", [("SET", long_key, 1), ("KEYS", slow_glob)]
    yield "scan", [("SCAN", 0, "MATCH", slow_glob, "COUNT", 10 * n), ("DEL", long_key)]

    yield from (one("LRANGE", "list", 0, -1), one("LLEN", "list"), one("LPOS", "list", "none"))
    yield from (one("SORT_RO", "list"), one("SORT_RO", "set", "ALPHA", "BY", "key:*"), one("SORT", "part", "DESC", "STORE", "stored"))
    yield one("SORT", "list", "BY", "nosort", *["GET", "key:*"] * (size.args // 20))
    yield "lindex", [("LINDEX", "list", n // 2)] * 500
    yield "lset", [("LSET", "list", n // 2, "x")] * 500
    yield "lrem", [("LREM", "list", 0, "none")] * 20
    yield "linsert", [("LINSERT", "list", "BEFORE", n - 1, "x")] * 20
    yield "lrange", [("SET", "new", 1), ("LRANGE", "list", 0, -1)]
    yield "copy", [copy, ("COPY", "hash", "copy2", "REPLACE")]
    yield "ltrim", [copy, ("LTRIM", "copy", n // 2, n // 2)]
    yield from ((name.lower(), [copy, (name, "copy", n)]) for name in ("LPOP", "RPOP"))
    yield "lmpop", [copy, ("LMPOP", 1, "copy", "LEFT", "COUNT", n)]
    yield "blmpop", [copy, ("BLMPOP", 0.01, 1, "copy", "LEFT", "COUNT", n)]
    yield from (one(name, "pushed", *many) for name in "LPUSH RPUSH LPUSHX RPUSHX".split())
    yield from ((name.lower(), [("RPUSH", "large", big), (name, "large", 0.01)]) for name in ("BLPOP", "BRPOP"))
    yield "rpoplpush", [("RPUSH", "large", big), ("RPOPLPUSH", "large", "large")]
    yield from (one("LMOVE", "large", "large", "LEFT", "RIGHT"), one("BRPOPLPUSH", "large", "large", 0.01))
    yield one("BLMOVE", "large", "large", "LEFT", "RIGHT", 0.01)

    yield from (one(name, "hash") for name in "HGETALL HKEYS HVALS HLEN".split())
    yield from (one("HSCAN", "hash", 0, "COUNT", n), one("HRANDFIELD", "hash", n), one("HRANDFIELD", "hash", -min(n, 262144)))
    yield from (one("HMGET", "hash", *range(size.args)), one("HSET", "hash", *pairs), one("HMSET", "hash", *pairs), one("HDEL", "hash", *many))
    yield one("HSETNX", "hash", "big", big)
    yield from (one(name, "hash", "big") for name in "HGET HSTRLEN HEXISTS".split())
    yield from ((name.lower(), [(name, "hash", "count", 1)] * 1000) for name in ("HINCRBY", "HINCRBYFLOAT"))
    yield "hscan", [("HSET", "odd", long_key, 1), ("HSCAN", "odd", 0, "MATCH", slow_glob)]

    yield from (one(name, "set") for name in "SMEMBERS SCARD SPOP".split())
    yield from (one("SSCAN", "set", 0, "COUNT", n), one("SRANDMEMBER", "set", n // 2), one("SRANDMEMBER", "set", -min(n, 262144)))
    yield from (one(name, "set", *many) for name in "SADD SMISMEMBER SREM".split())
    yield from (one("SADD", "set", big), one("SISMEMBER", "set", big), one("SMOVE", "set", "moved", big))
    yield from (one(name, *["set"] * k) for name in "SINTER SUNION SDIFF".split() for k in (2, size.args // 100))
    yield from (one("SINTERCARD", 2, "set", "set"), one("SINTERSTORE", "stored", "set", "set"), one("SUNIONSTORE", "stored", "part", "part"))
    yield one("SDIFFSTORE", "stored", "part", "none")
    yield from (("spop", [("COPY", "set", "stored", "REPLACE"), ("SPOP", "stored", count)]) for count in (n // 5, n - 10, n))

    yield from sorted_set_cases(size)

    yield from stream_cases(size)

    yield from job_cases(size, session)

    yield from workflow_cases(size)

    yield from schedule_cases(size)

    yield from (script(endless), one("EVAL_RO", endless, 0), one("EVALSHA", sha, 0), one("EVALSHA_RO", sha, 0))
    yield one("SCRIPT", "LOAD", "local x " + "x=1 " * min(size.value // 5, 250000))
    yield script("local x " + "x=1 " * (size.value // 5))
    yield from (script(size.loop + " redis.call(unpack(ARGV)) end", *words) for words in (
        ("KEYS", "*nothing"), ("HGETALL", "hash"), ("LPOS", "list", "none"), ("APPEND", "big", ""), ("EXPIRE", "big", 10 ** 6)))
    strings = "local a = string.rep('1', %d) local b = a:sub(2) .. '1' local t = {[a] = 1}" % size.value
    yield from (script("%s %s %s end" % (strings, size.loop, step)) for step in (
        "local x = a < b", "local x = a == b", "local x = t[b]", "rawequal(a, b)", "table.sort({a, b, a})", "tonumber(a)", "math.abs(a)"))
    yield script("local a = 1 return " + "a or " * (size.value // 64) + "a")
    yield multi(*[("KEYS", "*nothing")] * transaction)
    yield multi(("SET", "new", 1), *[("HGETALL", "hash")] * (transaction - 1))
    yield multi(*[("EXPIRE", "big", 10 ** 6)] * transaction)
    yield multi(*[("EVAL", endless, 0)] * transaction)
    yield "multi", [("MULTI",)] + [("SET", "new", 1)] * transaction + [("EXEC",)]
    yield "discard", [("MULTI",)] + [("SET", "new", 1)] * transaction + [("DISCARD",)]
    yield from ((name, [("WATCH", *many[:transaction]), ("UNWATCH",)]) for name in ("watch", "unwatch"))

    yield from (one("ONCE", session, 1, "EVAL", endless, 0), one("GUARD", "a" * 512, token, "LREM", "list", 0, "none"))
    owned = ["%04d%s" % (i, long_key[4:]) for i in range(min(size.args, 1024))]
    yield "vset", [("VSET", key, 1, "SESSION", session) for key in owned] + [("SESSION", "INFO", session)] * 5 + [("DEL", key) for key in owned]
    yield from (one("LOCK", "LIST", "MATCH", slow_glob), one("SESSION", "LIST"))
    yield "limit", [("LIMIT", "limit", "ALGO", "window", "RATE", 1000000, "PER", 1000)] * size.args
    yield "breaker", [("BREAKER", "breaker", "FAILURE", "FAILURES", 1000)] * 2000
    yield from (one("PUBLISH", long_key, big), one("PUBSUB", "NUMSUB", *many), one("WAITFOR", "big", "EQ", big, "TIMEOUT", 1))
    yield from ((name, [("SUBSCRIBE", *many[:1000]), ("UNSUBSCRIBE",)]) for name in ("subscribe", "unsubscribe"))
    yield from ((name, [("PSUBSCRIBE", *many[:1000]), ("PUNSUBSCRIBE",)]) for name in ("psubscribe", "punsubscribe"))
    yield "publish", [("HELLO", 3), ("PSUBSCRIBE", *(slow_glob + str(i) for i in range(10))), ("PUBLISH", long_key, 1), ("RESET",)]
    yield "pubsub", [("HELLO", 3), ("SUBSCRIBE", long_key), ("PUBSUB", "CHANNELS", slow_glob), ("RESET",)]
    yield from (one("SPUBLISH", long_key, big), one("PUBSUB", "SHARDNUMSUB", *many))
    yield from ((name, [("SSUBSCRIBE", *many[:1000]), ("SUNSUBSCRIBE",)]) for name in ("ssubscribe", "sunsubscribe"))
    yield "history", [("HISTORY", "nothing", "FROM", 0)] * 1000

    yield from (one("ECHO", big), one("PING", big), one("SCRUB", "START"), one("BACKUP", "START"), one("BGSAVE"), one("SAVE"))
    yield from (one("EXPORT", "START"), one("AUDIT", *many[:100]))
    yield "monitor", [("MONITOR",), ("RESET",)] * 100
    local = ("ACL LIST", "ACL USAGE", "CLIENT LIST", "CLUSTER KEYSLOT x", "COMMAND DOCS", "CONFIG GET *", "HELLO", "INFO everything", "LASTSAVE", "LOLWUT",
             "LATENCY HISTOGRAM", "RESET", "ROLE", "SELECT 0", "SENTINEL MASTERS", "SLOWLOG GET 128", "TIME", "WAIT 1 1", "WAITAOF 1 1 1",
             "STAGED RESET", "SWAPDB 2 3")
    yield from ((words.split()[0].lower(), [words.split()] * (size.args // 100)) for words in local)

    yield from version_cases(many, pairs)
    yield from (one(name, "copy", "copy2", "pushed", *many) for name in ("DEL", "UNLINK"))
    yield "flushdb", [("COPY", "list", "list", "DB", 1), ("FLUSHDB",)]
    yield one("FLUSHALL")


def crowd_cases(size):
    """(clients at each node, their blocking command, the pipeline that wakes them all)."""
    n = 3 * size.crowd
    fill = ("EVAL", "for i = 1, ARGV[1] do redis.call('XADD', KEYS[1], '*', 'n', i) end", 1, "crowd:stream", n)
    yield size.crowd, ("BZPOPMIN", "crowd:zset", 0), [("ZADD", "crowd:zset", *(word for i in range(n) for word in (i, i)))]
    yield size.crowd, ("XREADGROUP", "GROUP", "g", "c", "COUNT", 1, "BLOCK", 0, "STREAMS", "crowd:stream", ">"), [fill]
    yield size.crowd, ("XREAD", "BLOCK", 0, "STREAMS", "crowd:new", 0), [("XADD", "crowd:new", "*", "n", 1)]
    long_keys = ["%04d%s" % (i, "a" * (size.key // 16)) for i in range(1024)]
    yield 1, ("BZPOPMIN", *long_keys, 0), [("ZADD", long_keys[0], 1, "a", 2, "b", 3, "c")]


def check_all_commands_have_a_case(node, covered):
    names = {name.decode().split("|")[0] for name in node.call("COMMAND", "LIST")}
    expect(not names - covered - set(EXEMPT), "commands without a case in heavy.py: %s", sorted(names - covered - set(EXEMPT)))
    expect(not (covered | set(EXEMPT)) - names, "heavy.py names unknown commands: %s", sorted((covered | set(EXEMPT)) - names))


def run_cases(c, size, wanted, report):
    """Calls report(text, failure) after each case that is wanted(command, pipeline); failure is None if it passed."""
    leader = c.wait_leader()
    load(leader, keys(size.n) + elements("list", size.n) + fields("hash", size.n) + [("SET", "big", "v" * (size.value - 1000))])
    load(leader, members("set", size.n) + members("part", size.n // 3) + scored("zset", size.n))
    load(leader, entries("stream", size.n))
    load_jobs(leader, size)
    load_workflows(leader, size)
    run_token = load_maps(leader, size)
    leader.call("SCRIPT", "LOAD", size.loop + " end")
    session = leader.call("SESSION", "OPEN", "TTL", 3600000)
    token = leader.call("LOCK", "ACQUIRE", "a" * 512, session)
    all_cases = [*map_cases(size, run_token), *cases(size, session, token)]
    check_all_commands_have_a_case(leader, {name for name, _ in all_cases})
    leader.call("XGROUP", "CREATE", "crowd:stream", "g", "$", "MKSTREAM")
    crowds = [(command[0].lower(), pipeline, (c.nodes * n, command)) for n, command, pipeline in crowd_cases(size)]
    for name, pipeline, waiters in crowds + [(name, pipeline, None) for name, pipeline in all_cases]:
        if not wanted(name, pipeline):
            continue
        shown = pipeline[-2] if pipeline[-1] == ("EXEC",) else pipeline[-1]
        text, began = "%-12s %-40s" % (name, " ".join(str(word)[-28:] for word in shown[:5])[:40]), time.monotonic()
        try:
            if waiters:
                errors, slowest = undisturbed(c, [leader], pipeline, block(c, *waiters))
            else:
                errors, slowest = undisturbed(c, c.nodes * size.connections or [leader], pipeline * size.depth)
            odd = [e for e in errors if not LIMIT_ERRORS.match(e)]
            expect(not odd, "unexpected replies: %s", odd)
            codes = " ".join(sorted({e.split()[0].decode() for e in errors}))
            report("%s %5.1f s, slowest bystander %4d ms %s" % (text, time.monotonic() - began, 1000 * slowest, codes), None)
        except Failed as e:
            report(text, e)


def main():
    failures = []
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)  # For the crowds.
    names = [word for word in sys.argv[1:] if word != "--flood"]
    size = FULL if "--flood" in sys.argv else FULL._replace(connections=0)

    def report(text, failure):
        print("ok  " if failure is None else "FAIL", text, failure or "", flush=True)
        failures.append(failure is not None)

    # Two replies to XRANGE take 82 MB. The second can be ready before the client has read much of the first.
    with Cluster(request_timeout_ms=int(DEADLINE_MS * PATIENCE), max_output_bytes="128m") as c:
        run_cases(c, size, lambda name, _: not names or name in names, report)
    print("%d passed, %d failed" % (failures.count(False), failures.count(True)))
    return 0 if failures and not any(failures) else 1


if __name__ == "__main__":
    sys.exit(main())
