"""Keys as lines of JSON, and from Redis and etcd."""
import base64
import json
import os
import shutil
import subprocess

from cli import answer, begin, holdfast
from cluster import Cluster, expect, free_ports
from redis_source import left_out, server
from stock import holdings, read, stock, write


def test_there_and_back(node):
    with node.wire(30) as w:
        stock(w)
    before = holdings(node)
    node.call("LIMIT", "api", "ALGO", "window", "RATE", 5, "PER", 10000000)
    holdfast(node, "export", "all.jsonl", says="rate limits and circuit breakers: 1, such as 'api'")
    line = holdfast(node, "export", "--prefix", "text", "-d", 15, stderr=subprocess.DEVNULL)
    expect(json.loads(line) == dict(key="text", type="string", value="other", database=15), "%s", line)
    for key, kind, value in (("scores", "zset", {"low": "-inf", "": "5e-324", "hex": "0.1", "stamp": "1798248000000001", "high": "inf"}),
                             ("drained", "stream", dict(entries=[], last_id="7-7", entries_added=1, max_deleted_id="0-0"))):
        line = holdfast(node, "export", "--match", key)
        expect(json.loads(line) == dict(key=key, type=kind, value=value), "%s", line)
    node.call("FLUSHALL")
    with open(os.path.join(node.dir, "all.jsonl")) as lines:
        holdfast(node, "import", "-", stdin=lines)
    expect(holdings(node) == before, "it differs")
    node.call("XADD", "events", "*", "new", 1)
    expect(answer(node, "import", "all.jsonl", "--match", "events")["kept"] == 1, "an existing stream was overwritten")
    holdfast(node, "import", "all.jsonl", "--replace")
    expect(holdings(node) == before, "it differs after --replace")


def test_an_export_from_a_backup_needs_no_connection(node):
    node.call("SET", "k", "v")
    holdfast(node, "backup", "b.db")
    said = holdfast(node, "export", "--backup", "b.db", "--nodes", node.addresses())
    expect('"key":"k"' in said, "%s", said)
    process = begin(node, "export", "--backup", "b.db", env=dict(HOLDFAST_CA="missing", HOLDFAST_PROFILE="missing"))
    said = process.communicate(timeout=60)[0]
    expect(process.returncode == 0 and json.loads(said)["key"] == "k", "%s", said)


def test_get_prints_every_type(node):
    for command, kind, text, value in (
            (("RPUSH", "k", "a", "b\tc\n"), "list", "a\nb\\x09c\\x0a\n", ["a", "b\tc\n"]),
            (("HSET", "k", "f", "v"), "hash", "f\tv\n", dict(f="v")),
            (("SADD", "k", 2, 1), "set", "1\n2\n", ["1", "2"]),
            (("ZADD", "k", "inf", "a", 0.5, "b"), "zset", "b\t0.5\na\tinf\n", dict(a="inf", b="0.5")),
            (("XADD", "k", "1-2", "f", "\0"), "stream", "1-2\tf\t\\x00\n", dict(entries=[dict(id="1-2", fields=["f", "\0"])])),
            (("XGROUP", "CREATE", "k", "g", 0, "MKSTREAM"), "stream", "", dict(entries=[]))):
        node.call(*command)
        expect(holdfast(node, "get", "k") == text and answer(node, "get", "k") == dict(key="k", type=kind, value=value), "after %s", command)
        holdfast(node, "get", "k", "--raw", status=5, says="WRONGTYPE --raw requires a string, but key 'k'")
        node.call("DEL", "k")
    node.call("LIMIT", "k", "ALGO", "window", "RATE", 5, "PER", 10000000)
    holdfast(node, "get", "k", status=5, says="WRONGTYPE")


def test_files_as_people_save_them(node):
    rows = [dict(key="n", value=5), dict(key="f", value=0.1), dict(key="\u00e9", value=True), dict(key="l", value=["a", 1]),
            dict(key="h", value=dict(a="b")), dict(key="j", type="json", value=dict(a=[1])),
            dict(key="s", type="set", value=[1, 1]), dict(key="z", type="zset", value=dict(a=1.5)),
            dict(key="x", type="stream", value=dict(entries=[dict(id="5", fields=dict(a=1))]))]
    held = [[b"5", "int"], [b"0.1", "float"], [b"true", "bool"], [b"a", b"1"], {b"a": b"b"}, [b'{"a":[1]}', "json"],
            {b"1"}, ("zset", [b"a", b"1.5"]), ([[b"5-0", [b"a", b"1"]]], [], [b"5-0", 1, b"0-0"])]
    lines = [json.dumps(row, ensure_ascii=False) for row in rows]
    for content in ("\n".join(lines).encode(), "\r\n\r\n".join(lines + [""]).encode("utf-8-sig"),
                    "\r\n".join(lines).encode("utf-16"), json.dumps(rows, indent=2).encode()):
        holdfast(node, "import", write(os.path.join(node.dir, "in"), content))
        expect(holdings(node) == {(0, r["key"].encode()): (h, -1) for r, h in zip(rows, held)}, "of %s", content)
        node.call("FLUSHALL")


def test_files_of_other_formats_are_named(node):
    line = b'{"key":"a","value":1}'
    path = write(os.path.join(node.dir, "in"), line)
    holdfast(node, "restore", path, status=8, says="use 'holdfast import'")
    holdfast(node, "restore", "-", status=8, says="save it to a file")
    archives = [(read(shutil.make_archive(path, kind, node.dir, "in")), says) for kind, says in (
        ("tar", "tar archive"), ("gztar", "with gzip"), ("xztar", "with xz"), ("bztar", "with bzip2"), ("zip", "with zip"))]
    for content, says in archives + [(b"\x28\xb5\x2f\xfd", "with zstd")]:
        for words in (["import"], ["restore"], ["export", "--backup"]):
            holdfast(node, *words, write(path, content), status=8, says=says)
    holdfast(node, "import", write(path, b"/key\nvalue\n"), status=8, says="etcdctl get -w json")
    holdfast(node, "import", write(path, line))
    holdfast(node, "export", "/dev/stdout", says='"key":"a"')
    holdfast(node, "export", "/dev/fd/1", status=7, says="is a pipe")


def test_a_bad_line_writes_nothing():
    bad = {'{"key":"b","val': "line 2", '{"key":"b"}': "line 2: Object item not found: value", '{"key":"b","value":1,"ttl":5}': "ttl",
           '{"key":"b","value":"x","type":"int"}': "not valid for its type", '{"key":"b","value":{"hex":"0"}}': "hex",
           '{"key":"b","value":{"hex":"61\\u000062"}}': "hex",
           '{"key":"b","value":1,"database":16}': "0 to 15", '{"key":"b","value":1,"ttl_ms":0}': "ttl_ms",
           '{"key":"b","value":["f"],"type":"hash"}': "alternating", '{"key":"b","value":%s}' % ("9" * 30): "too big",
           '{"key":"b","value":"%s"}' % ("x" * 5000): "max_value_bytes", '{"key":"b","value":1,"header":{}}': "header",
           '{"header":{},"kvs":{"key":"YQ=="}}': "line 2"}
    entry, group = dict(id="2-0", fields=["a", "b"]), dict(name="g", last_id="0")
    for kind, value, says in [("zset", dict(a="nan"), "invalid score 'nan' of member 'a'"), ("set", dict(a=1), "must be an array")] + [
            ("stream", dict(dict(entries=[entry]), **fields), says) for fields, says in (
                (dict(entries=[entry, entry]), "ascending"), (dict(entries=[dict(entry, id="*")]), "invalid stream ID '*'"),
                (dict(entries=[dict(entry, fields=[])]), "not empty"), (dict(entries=[dict(entry, fields=["a"] * 70000)]), "raise max_args"),
                (dict(last_id="1"), "last_id"), (dict(max_deleted_id="3"), "last_id"), (dict(entries_added=0), "entries_added"),
                (dict(length=1), "length"), (dict(groups=[group, group]), "same name"),
                (dict(groups=[dict(group, consumers=["c" * 1025])]), "name of length 1025"),
                (dict(groups=[dict(group, pending=[dict(id="0", consumer="c")])]), "above 0-0"))]:
        bad[json.dumps(dict(key="b", type=kind, value=value))] = says
    with Cluster(1, max_value_bytes="4k") as c:
        for line, says in bad.items():
            holdfast(c, "import", write(os.path.join(c.dir, "in"), b'{"key":"a","value":1}\n' + line.encode()), status=8, says=says)
        expect(c.nodes[0].call("DBSIZE") == 0, "the line before it was written")


def test_from_etcd(node):
    """As etcdctl prints it: an empty value is left out, and ids need all of 64 bits."""
    printed = (b'{"header":{"cluster_id":14841639068965178418,"member_id":10276657743932975437,"revision":4,"raft_term":2},"kvs":['
               b'{"key":"L2E=","create_revision":2,"mod_revision":2,"version":1,"value":"AA=="},{"key":"L2Vy","version":1},'
               b'{"key":"L2w=","version":1,"value":"eHl6","lease":7587869753216489000}],"count":3}\n')
    path = write(os.path.join(node.dir, "etcd.json"), printed)
    holdfast(node, "import", path, status=8, says="'/l' has an etcd lease")
    holdfast(node, "import", "-", status=1, says="no matching keys")  # etcdctl has failed.
    for part, says in ((printed.replace(b'"count":3', b'"more":true,"count":5'), "only 3 of 5 keys"), (b'{"header":{},"count":3}', "only 0 of 3 keys"),
                       (printed[:-30], "truncated")):
        holdfast(node, "import", write(path + ".part", part), status=8, says=says)
    holdfast(node, "import", path, "--ttl", 5000)
    expect(holdings(node) == {(0, b"/a"): ([b"\0", "raw"], -1), (0, b"/er"): ([b"", "raw"], -1), (0, b"/l"): ([b"xyz", "raw"], 4)}, "it differs")


def test_etcd_keys_whose_values_are_all_empty(node):
    path = write(os.path.join(node.dir, "etcd.json"), b'{"header":{},"kvs":[{"key":"L2E=","version":1}],"count":1}')
    holdfast(node, "import", path, status=8, says="all values in the etcd output are empty")
    holdfast(node, "import", path, "--empty-values")
    expect(node.call("GETSET", "/a", "precious") == b"", "the value")
    holdfast(node, "import", path, "--replace", status=8, says="use --empty-values")
    expect(node.call("GET", "/a") == b"precious", "the output of --keys-only erased a value")
    said = holdfast(node, "import", path, "--replace", "--empty-values")
    expect(node.call("GET", "/a") == b"" and "warning" not in said, "the confirmed import: %s", said)


def test_from_consul(node):
    rows = [dict(key="a/", flags=0, value=""), dict(key="a/b", flags=0, value="eHl6"), dict(key="lock", flags=2 ** 64 - 1, value="")]
    path = write(os.path.join(node.dir, "kv.json"), json.dumps(rows, indent="\t").encode())
    holdfast(node, "import", path, status=8, says="'lock' has Consul flags")
    expect(left_out(answer(node, "import", path, "--skip")) == dict(consul_flags=(1, ["lock"])), "the report")
    expect(node.call("MGET", "a/", "a/b", "lock") == [b"", b"xyz", None], "the values")


def test_consul_namespaces_stay_apart(node):
    scopes = {"k": ("default", "default"), "a:k": ("", "a"), "b:k": ("default", "b"), "a:default:k": ("a", ""), "a:b:k": ("a", "b")}
    rows = [dict(key="k", flags=0, value=base64.b64encode(name.encode()).decode(), partition=partition, namespace=namespace)
            for name, (partition, namespace) in scopes.items()]
    path = write(os.path.join(node.dir, "kv.json"), json.dumps(rows).encode())
    holdfast(node, "import", path, "--prefix", "b:", says="get a prefix")
    expect(node.call("KEYS", "*") == [b"b:k"], "--prefix does not select a namespace")
    holdfast(node, "import", path, "--replace")
    expect(node.call("MGET", *scopes) == [name.encode() for name in scopes], "the values")


def test_duplicates_and_empty_collections(node):
    rows = [dict(key="a", value=1), dict(key="a", value=2, database=1), dict(key="a", value=1), dict(key="e", value=[])]
    rows += [dict(key="k%d" % i, value=i) for i in range(2000)] + [dict(key="a", value=3)]
    path = write(os.path.join(node.dir, "in"), json.dumps(rows).encode())
    result = answer(node, "import", path)
    expect(left_out(result) == dict(duplicate=(1, ["a"]), exists=(2, ["a"]), empty=(1, ["e"])), "%s", result)
    expect(result["written"] == 2002 and node.call("GET", "a") == b"1", "without --replace, the first value is kept: %s", result)
    result = answer(node, "import", path, "--replace")
    expect(left_out(result) == dict(duplicate=(1, ["a"]), empty=(1, ["e"])), "%s", result)
    expect(result["written"] == 2004 and node.call("GET", "a") == b"3", "with --replace, the last value is kept: %s", result)
    jobs = write(path, b'{"key":"a","value":1} {"record":"queue","name":"q"} {"record":"job","queue":"q","id":"1","state":"waiting","payload":""}')
    expect(left_out(answer(node, "import", jobs, "--database", 0, "--dry-run"))["jobs"] == (1, ["q"]), "the queue")


def test_from_redis(node):
    options = ("--appendonly", "yes", "--appendfsync", "always", "--databases", 17)
    with server(node.dir, *options, "--dir", node.dir, password="p@ss") as wire, node.wire(30) as ours:
        port = wire.port
        for w in (wire, ours):
            stock(w, typed=False)
        want = holdings(node)
        wire.pipeline([("PFADD", "sparse", *range(50)), ("PFADD", "dense", *range(9000))])
        counts = [wire.call("PFCOUNT", key) for key in ("sparse", "dense")]
        wire.pipeline([("SELECT", 16), ("SET", "far", "a")])
        wire.call("SAVE")  # Within the pipeline, the AOF would be written after the dump.
        holdfast(node, "import", "redis://127.0.0.1:%d" % port, status=8, says="NOAUTH")
        holdfast(node, "import", "dump.rdb", status=8, says="'far' is in database 16")
        aof = "appendonlydir/appendonly.aof.1.incr.aof"
        holdfast(node, "import", aof, status=8, says="import its directory")
        aof = shutil.copy(os.path.join(node.dir, aof), os.path.join(node.dir, "whole.aof"))
        for source in ("redis://:p%%40ss@127.0.0.1:%d" % port, "dump.rdb", "appendonlydir", aof):
            ours.call("FLUSHALL")
            expect(answer(node, "import", source, "--skip")["skipped"] == 1, "from %s", source)
            expect([ours.call("PFCOUNT", key) for key in ("sparse", "dense")] == counts, "HyperLogLogs from %s", source)
            ours.call("DEL", "sparse", "dense")
            got = holdings(node)
            expect(got == want, "from %s, these differ: %s", source, [key for key in want if got.get(key) != want[key]])
        expect("40ss" not in node.log_text(), "the password is in the log")
        for name in ("dump.rdb", aof):
            holdfast(node, "import", write(os.path.join(node.dir, "cut"), read(os.path.join(node.dir, name))[:-20]), status=8, says="Redis cannot read")


def test_a_value_that_is_invalid_for_its_type_survives_an_export(node):
    node.call("INCRBYFLOAT", "huge", "1e400")
    for kind in ("int", "float", "bool", "json"):
        node.call("EVAL", "return redis.call('VSET', KEYS[1], 'x', 'TYPE', KEYS[1])", 1, kind)
    keys = node.call("KEYS", "*")
    before = node.call("MGET", *keys)
    holdfast(node, "export", "all.jsonl")
    node.call("FLUSHALL")
    holdfast(node, "import", "all.jsonl")
    expect(len(keys) == 5 and node.call("MGET", *keys) == before, "the values differ")


def test_allow_empty(node):
    holdfast(node, "export", "none.jsonl")
    holdfast(node, "backup", "none.db")
    for words in ("import", "none.jsonl"), ("restore", "none.db"), ("restore", "none.db", "--only-users"):
        holdfast(node, *words, status=1, says="--allow-empty")
        holdfast(node, *words, "--allow-empty")
    leased = b'{"header":{},"kvs":[{"key":"L2w=","version":1,"value":"eHl6","lease":7}],"count":1}'
    path = write(os.path.join(node.dir, "leased.json"), leased)
    holdfast(node, "import", path, "--skip", "--allow-empty", status=1, says="all matching keys were left out")


def test_a_dry_run_shows_what_the_import_does(node):
    rows = [dict(key="k%d" % i, value=i) for i in range(600)]
    rows += [dict(key="k1", value=1, database=2), dict(key="k2", value=2)]
    path = write(os.path.join(node.dir, "in"), json.dumps(rows).encode())
    for options, written, says in (([], 599, "would leave out:\n  keys that already exist"),
                                   (["--replace"], 602, "existing keys that would be replaced: 3, such as 'k1'")):
        node.call("FLUSHALL")
        node.call("MSET", "k1", "old", "k500", "old")
        said = holdfast(node, "import", path, "--dry-run", *options, says=says)
        plan = answer(node, "import", path, "--dry-run", *options)["dry_run"]
        expect("would write: %d" % written in said and node.call("DBSIZE") == 2, "%s", said)
        result = answer(node, "import", path, *options)
        expect((plan["write"]["keys"], plan["keep"]["keys"]) == (result["written"], result["kept"]), "%s", plan)


def test_names_that_suggest_another_command(node):
    for words, says in ((("backup", "list"), "'./list'"), (("export", "all.db"), "holdfast backup FILE")):
        holdfast(node, *words, status=2, says=says)
        expect(not os.path.exists(os.path.join(node.dir, words[1])), "%s wrote a file", words)
    holdfast(node, "backup", "./list")


def test_a_copy_of_a_state_file_is_not_a_backup(node):
    node.call("SET", "k", "v")
    holdfast(node, "backup", "b.db")
    holdfast(node, "recover", "apply", "b.db", "--into", "recovered", "--members", "1=127.0.0.1:%d" % free_ports(1)[0])
    shutil.copy(os.path.join(node.dir, "recovered", "state.db"), os.path.join(node.dir, "copy.db"))
    for words in (["restore", "--prefix", ""], ["restore", "--dry-run", "--prefix", ""], ["export", "--backup"],
                  ["backup", "verify"]):
        holdfast(node, *words, "copy.db", status=8, says="may lack recent writes")
        holdfast(node, *words, "copy.db", "--accept-loss")
        said = holdfast(node, *words, "recovered/state.db")
        expect("may lack" not in said and "locks" not in said, "%s", said)
