"""Whatever a cluster can hold, `import` and `restore` accept and reproduce."""
import json
import os
import subprocess

from cli import answer, holdfast
from cluster import SEED, Cluster, expect
from levels import wait_level
from random_stock import RandomStock
from stock import holdings, stock

# These change with time.
CHANGING = {"ttl_ms", "age_ms", "due_in_ms", "removed_in_ms", "handled_at", "watched_at"}


def round_idle_times(value):
    for group in value.get("groups", []):
        for pending in group["pending"]:
            pending["idle_ms"] = round(pending["idle_ms"], -6)


def comparable(line):
    found = {field: value for field, value in line.items() if field not in CHANGING}
    found["paused"] = found.get("paused", False) and not found.pop("paused_by_recovery", False)
    if line.get("record") == "schedule":
        found.pop("next_at", None)  # A paused schedule has none.
    elif line.get("record") == "due":
        del found["keep_ms"]
    elif line.get("type") == "set":
        found["value"] = sorted(map(json.dumps, line["value"]))
    elif line.get("type") == "hash" and isinstance(line["value"], list):
        found["value"] = sorted(map(json.dumps, zip(line["value"][::2], line["value"][1::2])))
    elif line.get("type") == "stream":
        round_idle_times(found["value"])
    if line.get("state") in ("delayed", "backoff"):
        found["state"] = "waiting" if line["record"] == "job" else "ready"
    found["hours"] = [round(line.get(field, 0) / 3600000) for field in ("due_in_ms", "removed_in_ms")]
    return json.dumps(dict(found, expires="ttl_ms" in line), sort_keys=True)


def exported(c, *options):
    text = holdfast(c, "export", *options, stderr=subprocess.DEVNULL)
    return sorted(comparable(json.loads(line)) for line in text.split("\n")[:-1])


def shortened(lines):
    return [{field: str(value)[:300] for field, value in json.loads(line).items()} for line in sorted(lines)[:3]]


def copy_both_ways(source, compares=True, **settings):
    backup, export = os.path.join(source.dir, "backup.db"), os.path.join(source.dir, "export")
    counts = answer(source, "backup", backup)["counts"]
    holdfast(source, "export", "--backup", backup, export)
    wanted = exported(source, "--backup", backup)
    for command in (("import", export), ("restore", backup)):
        with Cluster(1, **settings) as target:
            wait_level(target)
            result = json.loads(holdfast(target, "-o", "json", *command, stderr=subprocess.DEVNULL))
            both = dict(read=counts, written=counts)
            expect(result["written"] == counts["keys"] and result.get("counts", both) == both, "%s: %s", counts, result)
            found = exported(target) if compares else wanted
            expect(found == wanted, "%s lost %s and made %s", command, shortened({*wanted} - {*found}),
                   shortened({*found} - {*wanted}))


def check_seed(seed):
    with Cluster(1) as source, wait_level(source).wire(30) as w:
        filler = RandomStock(w, seed)
        filler.run(800)
        has_workers = seed % 3 == 0  # An import interrupts their runs, so the copy differs.
        if not has_workers:
            w.call("SESSION", "CLOSE", filler.session)
        copy_both_ways(source, compares=not has_workers)


def test_a_random_state():
    check_seed(1)


def test_many_random_states_slow():
    for seed in range(SEED, SEED + 30):
        check_seed(seed)


def test_keys_at_the_limits_of_a_request_slow():
    settings = dict(max_key_bytes="1m", max_value_bytes="1m", max_request_bytes="2m")
    with Cluster(1, **settings) as source, wait_level(source).wire(30) as w:
        w.call("SELECT", 2)
        w.call("VSET", "s" * (1 << 20), 7, "TYPE", "int", "EX", 100000)
        w.call("SET", "t" * (1 << 20), "a", "EX", 100000)
        w.call("APPEND", "t" * (1 << 20), "b" * ((1 << 20) - 100))
        w.call("APPEND", "t" * (1 << 20), "c" * 99)
        w.call("ZADD", "z" * 70000, 1.5, "a", 2, "b")
        w.call("HSET", "h", "f" * ((1 << 20) - 64), "v" * (1 << 20))
        w.call("XADD", "wide", "1-1", *range(65532))
        w.call("EXPIRE", "wide", 100000)
        w.call("QUEUE", "PUT", "q", "p" * (512 << 10))
        copy_both_ways(source, **settings)
        w.call("SET", "s" * (1 << 20), "own")
        w.call("ZADD", "z" * 70000, 9, "a")
        before = holdings(source.nodes[0])
        expect(answer(source, "import", "export")["kept"] == 5 and holdings(source.nodes[0]) == before,
               "existing keys were changed")
        expect(answer(source, "import", "export", "--replace")["written"] == 5, "--replace")
        expect(w.call("ZSCORE", "z" * 70000, "a") == b"1.5", "--replace has kept a key")


def test_limits_that_are_too_low_for_a_script():
    for settings in (dict(max_value_bytes=1024), dict(max_args=16)):
        with Cluster(1, **settings) as source, wait_level(source).wire(30) as w:
            for command in ("MSET a 1 b 2", "RPUSH l a b", "SADD s a b", "HSET h a b", "XADD x 1-1 a b",
                            "XADD x 2-1 a b", "XGROUP CREATE x g 0",
                            "XREADGROUP GROUP g c STREAMS x >", "XDEL x 1-1", "XGROUP CREATE empty g 0 MKSTREAM"):
                w.call(*command.split())
            copy_both_ways(source, **settings)


def test_a_delayed_workflow_does_not_start_early():
    with Cluster(1) as source:
        wait_level(source).call("WORKFLOW", "CREATE", "deploy", "DELAY", 86400000)
        copy_both_ways(source)


def test_replacing_more_than_a_script_may_overwrite_slow():
    with Cluster(1) as c, wait_level(c).wire(60) as w:
        w.call("MSET", *(word for i in range(20) for word in (i, "small")))
        holdfast(c, "export", "small.jsonl")
        for i in range(20):
            w.call("SETRANGE", i, (8 << 20) - 1, "x")
        holdfast(c, "import", "small.jsonl", "--replace", says="keys read: 20, written: 20")
        expect(set(w.call("MGET", *range(20))) == {b"small"}, "the values")


def test_a_lower_limit_is_named_before_any_write():
    with Cluster(1) as source, Cluster(1, max_value_bytes="100k") as target, source.nodes[0].wire(30) as w:
        stock(w)
        holdfast(source, "export", "all.jsonl")
        path = os.path.join(source.dir, "all.jsonl")
        holdfast(target, "import", path, status=8,
                 says="'large' has a value of length 400000, which exceeds 102400 (raise max_value_bytes)")
        expect(holdings(target.nodes[0]) == {}, "something was written")
