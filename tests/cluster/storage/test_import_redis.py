"""An import from Redis copies all of the data unaltered, or says what is missing."""
import binascii
import contextlib
import os
import re
import shutil
import socket
import subprocess
import time

from cli import answer, holdfast
from cluster import Cluster, expect, free_ports, wait_for
from redis_source import dump_of, left_out, proxy, server
from stock import holdings, read, write
from wire import ReplyError

KEYS = [b"key:%d" % i for i in range(90)]
RANGES = [(0, 5460), (5461, 10922), (10923, 16383)]


def keys_of(c):
    return sorted(c.nodes[0].call("KEYS", "*"))


def expect_loss(node, code, *words):
    """The import is refused before it writes, also in a dry run, and goes on with --accept-loss."""
    before = holdings(node)
    for options in ([], ["--dry-run"]):
        holdfast(node, "import", *words, *options, status=8, says="use --accept-loss")
    expect(holdings(node) == before, "a refused import has written")
    result = answer(node, "import", *words, "--accept-loss")
    expect(result[code], "%s", result)
    return result


def cluster_node(stack, c, program):
    bus, = free_ports(1)
    wire = stack.enter_context(server(c.dir, "--cluster-enabled", "yes", "--cluster-port", bus, "--cluster-replica-no-failover", "yes", "--masterauth", "pw",
                                      "--cluster-require-full-coverage", "no", program=program, password="pw"))
    wire.bus, wire.id = bus, wire.call("CLUSTER", "MYID")
    return wire


def redis_cluster(stack, c, program="redis-server"):
    """Three masters that hold KEYS."""
    masters = [cluster_node(stack, c, program) for _ in RANGES]
    for epoch, (master, slots) in enumerate(zip(masters, RANGES), 1):
        master.pipeline([("CLUSTER", "SET-CONFIG-EPOCH", epoch), ("CLUSTER", "ADDSLOTSRANGE", *slots)])
    for master in masters:
        master.pipeline([("CLUSTER", "MEET", "127.0.0.1", other.port, other.bus) for other in masters if other is not master])
    wait_for(lambda: all(b"cluster_state:ok" in m.call("CLUSTER", "INFO") and len(m.call("CLUSTER", "SLOTS")) == 3 for m in masters), 60, "the cluster")
    for master in masters:
        master.pipeline([("SET", key, key) for key in KEYS])
    return masters


def test_a_whole_cluster_from_one_address():
    login = dict(env=dict(REDISCLI_AUTH="pw"))
    with Cluster(1) as c, contextlib.ExitStack() as stack:
        first, second, third = masters = redis_cluster(stack, c)
        replica = cluster_node(stack, c, "redis-server")
        replica.pipeline([("CLUSTER", "MEET", "127.0.0.1", m.port, m.bus) for m in masters])
        wait_for(lambda: len(replica.call("CLUSTER", "SLOTS")) == 3 and replica.call("CLUSTER", "REPLICATE", first.id), 60, "a replica")
        for seed in (second, replica):
            holdfast(c, "import", seed.url, says="keys read: 90, written: 90", **login)
            expect(keys_of(c) == sorted(KEYS), "from port %d: %s", seed.port, keys_of(c))
            c.nodes[0].call("FLUSHALL")

        holdfast(c, "import", dump_of(first), status=8, says="has a nodes.conf")
        dumps = [shutil.copy(dump_of(m), os.path.join(c.dir, "%d.rdb" % m.port)) for m in masters]
        for dump in dumps:
            holdfast(c, "import", dump, status=8, says="narrow range of slots")
            holdfast(c, "import", dump, "--shard")
        expect(keys_of(c) == sorted(KEYS), "from the dumps: %s", keys_of(c))
        c.nodes[0].call("FLUSHALL")

        third.call("CLUSTER", "SETSLOT", 16000, "MIGRATING", second.id)
        holdfast(c, "import", first.url, "--skip", status=8, says="slot 16000 is being migrated", **login)
        third.call("CLUSTER", "SETSLOT", 16000, "STABLE")

        def announce(port):
            third.call("CONFIG", "SET", "cluster-announce-port", port)
            wait_for(lambda: third.call("CLUSTER", "SLOTS")[-1][2][1] == port, 20, "the new port")

        announce(*free_ports(1))
        holdfast(c, "import", third.url, status=8, says="the import needs all masters", **login)

        def move_a_slot(words):
            if words[0] == b"SCAN":
                for master in (second, first):
                    master.call("CLUSTER", "SETSLOT", 1, "NODE", second.id)

        with proxy(third.port, move_a_slot) as port:
            announce(port)
            holdfast(c, "import", third.url, status=8, says="its slots have changed", **login)
        third.call("CLUSTER", "DELSLOTS", 16382, 16383)
        holdfast(c, "import", third.url, status=8, says="2 of 16384 slots have no master", **login)
        expect(keys_of(c) == [], "a failed import wrote keys")


def aof_of(keys):
    return b"".join(b"*3\r\n$3\r\nSET\r\n$%d\r\n%s\r\n$1\r\nv\r\n" % (len(key), key) for key in keys)


def test_the_aof_of_a_master_with_few_keys(node):
    with server(node.dir, "--cluster-enabled", "yes", "--cluster-port", *free_ports(1), "--appendonly", "yes",
                "--appendfsync", "always", "--cluster-config-file", "nodes-6379.conf",
                "--cluster-require-full-coverage", "no") as r:
        r.call("CLUSTER", "ADDSLOTSRANGE", *RANGES[0])
        wait_for(lambda: r.call("SET", "key:0", 1), 20, "the slots")
        parts = os.path.join(r.dir, "appendonlydir")
        holdfast(node, "import", parts, status=8, says="has a nodes-6379.conf")
        single = shutil.copy(os.path.join(parts, "appendonly.aof.1.incr.aof"), os.path.join(r.dir, "appendonly.aof"))
        with open(single, "rb") as stdin:
            holdfast(node, "import", "-", stdin=stdin, status=8, says="has a nodes-6379.conf")
        r.pipeline([("SET", key, 1) for key in KEYS[:30]])
        copy = shutil.copytree(parts, os.path.join(node.dir, "appendonlydir"))
        holdfast(node, "import", copy, status=8, says="narrow range of slots")
    expect(node.call("DBSIZE") == 0, "a refused import has written")
    holdfast(node, "import", copy, "--shard")


def test_the_slots_of_the_keys_show_a_shard(node):
    def share(n, *ranges):
        keys = [b"user:%d" % i for i in range(n)]
        return [key for key in keys if any(a <= binascii.crc_hqx(key, 0) % 16384 <= b for a, b in ranges)]

    path = os.path.join(node.dir, "in.aof")
    for keys in (share(30, RANGES[1]), share(60, (0, 8191)), share(600, (0, 1364), (5461, 6826), (10923, 12287))):
        holdfast(node, "import", write(path, aof_of(keys)), status=8, says="narrow range of slots")
    for pattern, n in ((b"{app}:%d", 500), (b"{user%d}:name", 9), (b"user:%d", 10), (b"user:%d:name", 30),
                       (b"k%d", 300)):
        holdfast(node, "import", write(path, aof_of(pattern % i for i in range(n))), "--dry-run")


def test_a_cluster_whose_certificate_has_only_a_host_name():
    with Cluster(1) as c:
        key, certificate = os.path.join(c.dir, "redis.key"), os.path.join(c.dir, "redis.crt")
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-keyout", key, "-out", certificate, "-subj", "/CN=redis",
                        "-addext", "subjectAltName=DNS:localhost"], capture_output=True, check=True)
        port, bus = free_ports(2)
        with server(c.dir, "--cluster-enabled", "yes", "--cluster-port", bus, "--cluster-announce-ip", "127.0.0.1", "--tls-cluster", "yes", "--tls-port", port,
                    "--tls-cert-file", certificate, "--tls-key-file", key, "--tls-ca-cert-file", certificate) as r:
            r.call("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
            wait_for(lambda: r.call("SET", "k", "v"), 20, "the slots")
            files = dict(REDIS_CA=certificate, REDIS_CERT=certificate, REDIS_KEY=key)
            holdfast(c, "import", "rediss://127.0.0.1:%d" % port, env=files, status=8, says="certificate was rejected")
            holdfast(c, "import", "redis://localhost:%d" % port, status=8, says="use rediss://")
            holdfast(c, "import", "rediss://localhost:%d" % port, env=files, says="written: 1")


def test_servers_without_all_the_data(node):
    with server(node.dir) as r:
        r.call("SET", "k", "v")
        with proxy(r.port, lambda words: r.call("INFO").replace(b"\nloading:0", b"\nloading:1") if words[0] == b"INFO" else None) as port:
            holdfast(node, "import", "redis://127.0.0.1:%d" % port, status=8, says="still loading")
        with proxy(r.port, lambda words: [b"0", []] if words[0] == b"SCAN" else None) as port:
            holdfast(node, "import", "redis://127.0.0.1:%d" % port, status=8, says="has at least 1 key, but lists only 0")
        config = write(os.path.join(node.dir, "sentinel.conf"), b"sentinel monitor m 127.0.0.1 %d 1\n" % r.port)
        with server(node.dir, config, "--sentinel") as sentinel:
            holdfast(node, "import", sentinel.url, status=8, says="is a Sentinel, which has no keys: import from the master instead, such as 127.0.0.1:%d" % r.port)
        with socket.create_server(("127.0.0.1", 0)) as silent:
            r.call("REPLICAOF", *silent.getsockname())
            holdfast(node, "import", r.url, status=8, says="not in sync with its master")
            holdfast(node, "import", "rediss://%s:%d" % silent.getsockname(), "--timeout", "1s", status=8, says="use redis://")
        expect(keys_of(node) == [], "a failed import wrote keys")


def test_a_replica_that_lags(node):
    with server(node.dir, "--repl-diskless-sync-delay", 0) as master, contextlib.ExitStack() as stack:
        chain = [master]
        for _ in range(2):
            chain.append(stack.enter_context(server(node.dir, "--repl-diskless-sync", "no", "--replicaof", "127.0.0.1", chain[-1].port)))
            wait_for(lambda: b"master_link_status:up" in chain[-1].call("INFO"), 30, "the replica")
        _, replica, last = chain
        replica.call("CLIENT", "PAUSE", 600000, "WRITE")  # This also holds back the commands of the master.
        master.call("SET", "k", "v")
        for source in (replica, last):
            holdfast(node, "import", source.url, "--timeout", "0.3", "--dry-run", status=8, says="bytes behind its master")
        replica.call("CLIENT", "UNPAUSE")
        expect(answer(node, "import", last.url) == dict(read=1, written=1, kept=0, skipped=0), "a replica that catches up")

        def without_master(silence_s):
            return proxy(replica.port, lambda words: re.sub(rb"io_seconds_ago:\d+", b"io_seconds_ago:%d" % silence_s, replica.call("INFO"))
                         if words[0] == b"INFO" else None)

        master.call("CONFIG", "SET", "requirepass", "pw")
        with without_master(10) as port:
            expect_loss(node, "replica_unverified", "redis://127.0.0.1:%d" % port)
        with without_master(40) as port:
            holdfast(node, "import", "redis://127.0.0.1:%d" % port, status=8, says="nothing from its master for 40 s")


def test_what_is_left_out_is_named():
    with Cluster(1, max_value_bytes="4k") as c, server(c.dir) as r:
        r.pipeline([("MSET", "app:a", 1, "app:kept", 2, "app:big", "x" * 5000, "secret", 3), ("RPUSH", "app:list", *range(100)), ("SADD", "hidden", 1),
                    ("FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('f', function() end)"),
                    ("ACL", "SETUSER", "app", "on", ">pw", "~app:*", "+@read", "+@connection", "+info", "+function|list"),
                    ("SELECT", 3), ("MSET", "x", 1, "y", 2)])
        c.nodes[0].call("SET", "app:kept", "old")
        url = r.url.replace("//", "//app:pw@")
        said = holdfast(c, "import", url + "/0", status=8, says="use --skip")
        expect("keys that the source's user may not read: 2, such as '" in said and keys_of(c) == [b"app:kept"], "%s", said)
        result = answer(c, "import", url + "/0", "--skip")
        expect(left_out(result) == dict(no_permission=(2, ["hidden", "secret"]), over_limit=(1, ["app:big"]), exists=(1, ["app:kept"]),
                                        other_database=(2, ["db3"]), function=(1, ["lib"])), "%s", result)
        expect([result[field] for field in ("read", "written", "kept", "skipped")] == [3, 2, 1, 3] and "source_changed" not in result, "%s", result)
        expect(c.nodes[0].call("LLEN", "app:list") == 100, "a list was read without WATCH")

        lines = write(os.path.join(c.dir, "lines"), b'{"key":"a","value":1}')
        holdfast(c, "import", r.url + "/0", "--database", 3, status=2, says="--database 3 conflicts with database 0")
        holdfast(c, "import", r.url + "/3", "--database", 3, says="written: 2")
        for source, option in ((r.url, "--ttl=5"), (dump_of(r), "--ttl=5"), (lines, "--ttl=5"), (r.url, "--shard"), (lines, "--shard"), (lines, "--empty-values")):
            holdfast(c, "import", source, option, status=2, says=option.split("=")[0] + " applies only to")


def test_sources_that_may_lack_data_are_refused(node):
    with server(node.dir, "--appendonly", "yes", "--appendfsync", "always") as r:
        r.call("XADD", "k", "*", "a", 1)
        dump = dump_of(r)
        expect("newer_aof" not in answer(node, "import", dump), "a warning about a current dump")
        os.utime(dump, (1, 1))
        expect_loss(node, "newer_aof", dump)
        expect("newer_aof" not in answer(node, "import", os.path.join(r.dir, "appendonlydir")), "a warning about the AOF itself")
        expect_loss(node, "source_is_holdfast", "redis://" + node.addresses())

        def save_and_write(words):
            if words[:2] == [b"XINFO", b"STREAM"]:
                r.call("XADD", "k", "*", "a", 2)
                return r.call(*words) + [b"iids-tracked", 1]
            if words[0] == b"INFO":
                return r.call("INFO").replace(b"rdb_last_save_time:", b"rdb_last_save_time:%d" % r.call("XLEN", "k"))
            return None

        with proxy(r.port, save_and_write) as port:
            result = expect_loss(node, "source_changed", "redis://127.0.0.1:%d" % port, "--replace")
        expect(left_out(result) == dict(producer_ids=(1, ["k"])), "%s", result)


def test_a_user_with_only_the_commands_of_version_0_2(node):
    with server(node.dir) as r:
        r.pipeline([("SET", "k", "v"), ("ACL", "SETUSER", "app", "on", ">pw", "~*", "+info", "+scan", "+type", "+pttl", "+get")])
        holdfast(node, "import", r.url.replace("//", "//app:pw@"), says="written: 1")


def test_a_misplaced_url_does_not_show_its_password(node):
    for command, url in (("import", "redis:/:hunter2@old"), ("import", "app:hunter2@old"), ("restore", "redis://:hunter2@old")):
        said = holdfast(node, command, url, status=8, says="URL")
        expect("hunter2" not in said, "%s", said)


def test_a_page_of_more_than_64_mib(node):
    with server(node.dir) as r:
        r.call("EVAL", "local v = ('x'):rep(400000) for i = 1, 170 do redis.call('XADD', 'stream', '*', 'f', v) end", 0)
        holdfast(node, "import", r.url, "--dry-run", says="keys read: 1")


def test_features_of_newer_servers(node):
    """The proxy replies as Redis 8 does."""
    def newer(words):
        if words[0] == b"HPTTL":
            return [60000 if field == b"token" else -1 for field in words[4:]]
        if words[1:] == [b"vectors"]:
            return "vectorset" if words[0] == b"TYPE" else ReplyError("WRONGTYPE Operation against a key")
        return None

    with server(node.dir) as r, proxy(r.port, newer) as port:
        r.pipeline([("HSET", "session", *range(2400), "token", 1), ("HSET", "plain", "a", 1), ("SET", "vectors", 1)])
        url = "redis://127.0.0.1:%d" % port
        holdfast(node, "import", url, "--match", "session", status=8, says="'session' is a hash with TTLs on fields")
        result = answer(node, "import", url, "--skip")
        expect(left_out(result) == dict(field_ttl=(1, ["session"]), unsupported_type=(1, ["vectors"])) and keys_of(node) == [b"plain"], "%s", result)


def test_keys_that_change_during_the_scan(node):
    with server(node.dir) as r:
        r.pipeline([("MSET", "gone", 1, "becomes a set", 1), ("SADD", "becomes a string", 1), ("RPUSH", "queue", *range(100)), ("SET", "twice", 1),
                    ("XADD", "stream", "*", "a", 1), ("HSET", "emptied", "a", 1)])
        changes = {(b"GET", b"gone"): [("DEL", "gone")],
                   (b"GET", b"becomes a set"): [("DEL", "becomes a set"), ("SADD", "becomes a set", "m")],
                   (b"SSCAN", b"becomes a string"): [("SET", "becomes a string", "v", "EX", 1000)],
                   (b"LRANGE", b"queue", b"6"): [("LPOP", "queue"), ("RPUSH", "queue", 100)],
                   (b"XINFO", b"STREAM"): [("DEL", "stream")], (b"HSCAN", b"emptied"): [("DEL", "emptied")]}

        def change(words):
            for start in (tuple(words[:2]), tuple(words[:3])):
                r.pipeline(changes.pop(start, []))
            return [b"0", r.call("KEYS", "*") + [b"twice"]] if words[0] == b"SCAN" else None

        with proxy(r.port, change) as port:
            result = answer(node, "import", "redis://127.0.0.1:%d" % port, "--accept-loss")
        expect(not changes and left_out(result) == dict(deleted=(3, ["emptied", "gone", "stream"])) and result["source_changed"], "%s", result)
        with node.wire() as w:
            expect(w.call("LRANGE", "queue", 0, -1) == r.call("LRANGE", "queue", 0, -1), "the list has a value that it never had")
            expect(w.call("SMEMBERS", "becomes a set") == [b"m"] and w.call("TTL", "becomes a string") > 0, "a key that changed its type")


def test_ttls_keep_their_deadline():
    """The import is held, after it has read the keys, until the short TTL has run out."""
    with Cluster(1) as c, server(c.dir) as r:
        def hold(words):
            if words[0] == b"FUNCTION":
                r.call("SET", "timer", 1, "PX", 1510)
                wait_for(lambda: not r.call("EXISTS", "timer"), 20, "the expiry")
                marks.append(time.monotonic())
            return 1500 if words == [b"PTTL", b"short"] else None

        marks = []
        r.pipeline([("SET", "short", 1), ("SET", "long", 1, "EX", 1000), ("RPUSH", "list", 1), ("EXPIRE", "list", 1000)])
        with proxy(r.port, hold) as port:
            result = answer(c, "import", "redis://127.0.0.1:%d" % port)
        expect(keys_of(c) == [b"list", b"long"] and result["kept"] == 0 and [row["examples"] for row in result["left_out"]] == [["short"]], "%s", result)
        for key in ("long", "list"):
            ours, theirs = c.nodes[0].call("PTTL", key), r.call("PTTL", key)
            latency_ms = (time.monotonic() - marks[0]) * 1000
            expect(-50 <= ours - theirs <= latency_ms + 1000, "%s has %d ms left, and %d ms in Redis", key, ours, theirs)


def test_dumps_as_people_make_them():
    with Cluster(1) as c, server(c.dir, "--repl-diskless-sync-delay", 0, "--appendonly", "yes", "--appendfsync", "always", "--appendfilename", 'my "a".aof') as r:
        def imports(source, **how):
            holdfast(c, "import", source, "--replace", says="written: 1", **how)

        holdfast(c, "import", dump_of(r), status=1, says="no matching keys")
        r.call("SET", "k", "v")
        piped = subprocess.run(["redis-cli", "-p", str(r.port), "--rdb", "-"], capture_output=True, check=True).stdout
        expect(piped[-49] == 0xff, "redis-cli left no end mark")
        path = write(os.path.join(c.dir, "piped"), piped)
        imports(path)
        with subprocess.Popen(["cat", path], stdout=subprocess.PIPE) as cat:
            imports("-", stdin=cat.stdout)
        holdfast(c, "import", write(path, piped[:-45]), status=8, says="corrupt or truncated")

        directory = shutil.copytree(os.path.join(r.dir, "appendonlydir"), os.path.join(c.dir, "a [1] *'\n://"))
        imports(directory)
        manifest = os.path.join(directory, 'my "a".aof.manifest')
        imports(write(manifest, b"\xef\xbb\xbf" + read(manifest).replace(b"\n", b"\r\n").rstrip()))
        long_tmp = os.path.join(c.dir, "t" * 120)
        os.mkdir(long_tmp)
        imports(directory, env=dict(TMPDIR=long_tmp))
        expect(os.listdir(long_tmp) == [], "a copy was left")

        r.pipeline([("SET", "brief", 1, "PX", 500), ("SAVE",)])
        wait_for(lambda: not r.call("EXISTS", "brief"), 20, "the expiry")
        result = answer(c, "import", os.path.join(r.dir, "dump.rdb"), "--replace", "--accept-loss")  # The AOF has the expiry.
        expect(left_out(result)["expired"][0] == 1, "%s", result)


def test_dumps_of_other_versions():
    with Cluster(1) as c, server(c.dir, program="valkey-server") as valkey, server(c.dir) as r:
        valkey.call("SET", "k", "v")
        holdfast(c, "import", dump_of(valkey), says="written: 1")
        future = write(os.path.join(c.dir, "future"), b"REDIS0077" + read(dump_of(valkey))[9:])
        holdfast(c, "import", future, status=8, says="which is too new for the servers in PATH")
        for command in (b"*1\r\n$7\r\nHFUTURE\r\n", b"*4\r\n$3\r\nSET\r\n$1\r\na\r\n$1\r\n1\r\n$6\r\nFUTURE\r\n"):
            holdfast(c, "import", write(future, read(dump_of(r)) + command), status=8, says="has a command that is too new")
        broken = os.path.join(c.dir, "bin")
        os.mkdir(broken)
        os.symlink(shutil.which("false"), os.path.join(broken, "redis-server"))
        r.call("SET", "other", "v")
        holdfast(c, "import", dump_of(r), env=dict(PATH=broken + ":" + os.environ["PATH"]), says="written: 1")
        with server(c.dir, "--cluster-enabled", "yes", "--cluster-port", *free_ports(1), "--cluster-require-full-coverage", "no", program="valkey-server") as node:
            node.call("CLUSTER", "ADDSLOTSRANGE", 0, 8000)
            wait_for(lambda: node.call("SET", "b", 1), 20, "the slots")
            holdfast(c, "import", shutil.copy(dump_of(node), future), status=8, says="it lists the sizes of slots")
