"""Version rules and versions in exports, restores and recoveries."""
import json
from pathlib import Path
from typing import Any

from cli import answer, begin, holdfast
from cluster import Cluster, expect
from levels import wait_level
from logins import says
from recovery import kill_all, recovered
from redis_source import left_out
from replies import fields

BINARY = b"cfg:\xff\x00"
KEYS = [(0, b"cfg:color"), (0, b"cfg:gone"), (0, b"cfg:hash"), (0, b"cfg:n"), (0, b"cfg:old"), (0, BINARY),
        (3, b"other")]
RULE = dict(record="version_rule", prefix="cfg:")


def call(node: Any, database: int, *words: object) -> Any:
    with node.wire() as w:
        w.call("SELECT", database)
        return w.call(*words)


def versions(node: Any, key: object, database: int = 0) -> list[dict[str, Any]]:
    """Newest first."""
    return [fields(version) for version in call(node, database, "VERSIONS", "LIST", key, "COUNT", 1000)[1]]


def values(node: Any, key: object) -> list[Any]:
    return [version["value"] for version in versions(node, key) if version["imported"]]


def rules(node: Any, database: int = 0) -> dict[bytes, int]:
    return {rule["prefix"]: rule["last"] for rule in map(fields, call(node, database, "VERSIONS", "RULES"))}


def reasons(result: Any) -> dict[str, int]:
    return {row["reason"]: row["count"] for row in result.get("left_out", []) if "version" in row["reason"]}


def stock(c: Cluster) -> dict[str, Any]:
    """Returns the version of cfg:color after which the other changes were made."""
    with wait_level(c).wire() as w:
        w.call("ACL", "SETUSER", "ann", "on", ">pw", "~*", "+@all")
        w.call("MSET", "cfg:old", "before", "cfg:still", "same", "plain", 1)
        w.call("VERSIONS", "KEEP", "cfg:", "LAST", 50)
        w.call("VERSIONS", "KEEP", "cfg:secret:", "LAST", 0)
        w.call("AUTH", "ann", "pw")
        w.call("CLIENT", "SETNAME", "laptop")
        w.call("SET", "cfg:gone", "soon")
        w.call("SET", "cfg:color", "red")
        moment = versions(c.nodes[0], "cfg:color")[0]
        for command in (["SET", "cfg:color", "green", "PX", 3600000], ["SET", "cfg:color", "blue"], ["DEL", "cfg:gone"],
                        ["SET", "cfg:old", "after"], ["VSET", "cfg:n", 7, "TYPE", "int"], ["SET", BINARY, b"\xfe\x00"],
                        ["SET", BINARY, ""], ["HSET", "cfg:hash", "f", "v"], ["SET", "cfg:secret:a", "s"],
                        ["SELECT", 3], ["VERSIONS", "KEEP", ""], ["MULTI"], ["SET", "other", 1], ["INCR", "other"],
                        ["EXEC"]):
            w.call(*command)
    return moment


def history(node: Any) -> Any:
    return ({key: [dict(version, imported=None) for version in versions(node, key[1], key[0])] for key in KEYS},
            [call(node, database, "VERSIONS", "RULES") for database in (0, 3)])


def check_copy(node: Any, before: Any, moment: dict[str, Any]) -> None:
    expect(history(node) == before, "%s\nis not\n%s", history(node), before)
    old = fields(node.call("VERSIONS", "GET", "cfg:gone", "REVISION", moment["revision"]))
    expect((old["value"], old["user"], old["client"]) == (b"soon", b"ann", b"laptop"), "%s", old)
    expect(node.call("VERSIONS", "GET", "cfg:color", "TIME", moment["time"]), "no version at its own time")
    node.call("VERSIONS", "REVERT", "cfg:color")
    expect(node.call("GET", "cfg:color") == b"green", "the revert of one key")
    node.call("VERSIONS", "REVERTPREFIX", "cfg:", "REVISION", moment["revision"], "SKIP")
    found = node.call("MGET", "cfg:color", "cfg:gone", "cfg:old", "cfg:still", "cfg:n", BINARY)
    expect(found == [b"red", b"soon", b"before", b"same", None, None], "the revert of the prefix: %s", found)


def write_lines(c: Cluster, *lines: dict[str, Any]) -> str:
    Path(c.dir, "in.jsonl").write_text("".join(json.dumps(line) + "\n" for line in lines), encoding="utf-8")
    return "in.jsonl"


def version(key: str, revision: int, value: str, **more: object) -> dict[str, Any]:
    return dict(dict(record="version", key=key, revision=revision, changed_at=4000000000000, event="set", type="string",
                     value=value), **more)


def test_versions_survive_restore_import_and_recover() -> None:
    with Cluster(1) as source:
        moment, backup, export = stock(source), source.dir + "/b.db", source.dir + "/e.jsonl"
        before = history(source.nodes[0])
        n = sum(map(len, before[0].values()))
        counts = answer(source, "backup", backup)["counts"]
        expect(counts == dict(keys=9, queues=0, jobs=0, workflows=0, schedules=0, users=1), "%s", counts)
        holdfast(source, "export", export, says="9 keys, 3 version rules and %d versions" % n)
        for command in (["restore", backup], ["restore", backup, "--prefix", ""], ["import", export]):
            with Cluster(1) as c:
                node, result = wait_level(c), answer(c, *command)
                expect(result["versions"] == dict(read=n, written=n) and result["version_rules"]["written"] == 3
                       and not reasons(result), "%s", result)
                again = answer(c, "import", export)
                expect(reasons(again) == dict(version_rule_exists=3, versions_not_kept=n), "%s", again)
                check_copy(node, before, moment)
        kill_all(source)
        (new,), _ = recovered(source, backup)
        check_copy(new, before, moment)


def test_a_full_restore_after_flushall_keeps_the_own_versions() -> None:
    with Cluster(1) as c:
        node = c.nodes[0]
        stock(c)
        node.call("QUEUE", "PUT", "q", "x")
        holdfast(c, "backup", "b.db")
        node.call("QUEUE", "DELETE", "q", "FORCE")
        node.call("SET", "cfg:color", "late")
        node.call("VERSIONS", "ERASE", "cfg:old")
        node.call("FLUSHALL")
        result = answer(c, "restore", "b.db")
        expect(result["written"] == 9 and result["jobs"]["written"] == 1 and result["versions"]["written"] == 0, "%s",
               result)
        found = [(version["event"], version["value"]) for version in versions(node, "cfg:color")]
        expect(found[:4] == [(b"swapdb", b"blue"), (b"flushall", None), (b"set", b"late"), (b"set", b"blue")], "%s",
               found)
        expect(not values(node, "cfg:old"), "erased versions are back")


def test_a_full_restore_of_more_keys_than_one_command_can_record_slow() -> None:
    n = 50500
    with Cluster(1, feature_level_max=6) as c:
        node = wait_level(c, 6)
        for start in range(0, n, 10100):
            node.call("MSET", *(word for i in range(start, start + 10100) for word in (f"cfg:{i}", i)))
        call(node, 3, "SET", "other", 1)
        node.call("QUEUE", "PUT", "q", "x")
        holdfast(c, "backup", "b.db")
        node.call("QUEUE", "DELETE", "q", "FORCE")
        node.call("FLUSHALL")
        node.call("VERSIONS", "KEEP", "cfg:")
        call(node, 15, "VERSIONS", "KEEP", "")
        own = node.call("VSET", "cfg:4711", "own")
        node.call("DEL", "cfg:4711")
        for options in ([], ["--dry-run"]):
            holdfast(c, "restore", "b.db", *options, status=5, says="restore key by key with --prefix ''")
        node.call("CONFIG", "SET", "feature_level_max", 0)
        wait_level(c)
        sizes = set()
        with begin(c, "restore", "b.db") as restore, node.wire() as w:
            while restore.poll() is None:
                sizes.add(w.call("DBSIZE"))
        expect(restore.returncode == 0 and sizes <= {0, n}, "a reader saw %s keys", sizes)
        expect([call(node, database, "DBSIZE") for database in (0, 3, 13, 14, 15)] == [n, 1, 0, 0, 0], "the keys")
        expect([v["value"] for v in versions(node, "cfg:4711")] == [b"4711", None, b"own"], "the own versions")
        lines = holdfast(c, "export", "--prefix", "cfg:4711").splitlines()
        expect(sum('"swapdb"' in line for line in lines) == 11, "the export has %s", lines)
        holdfast(c, "revert", "--prefix", "cfg:4711", "--to", own, says="reverted 11 keys")
        expect(node.call("MGET", "cfg:4711", "cfg:47110") == [b"own", None], "the revert")


def test_a_merge_is_refused_if_tokens_could_repeat() -> None:
    with Cluster(1) as source, Cluster(1) as c:
        backup, export, node = source.dir + "/b.db", source.dir + "/e.jsonl", wait_level(c)
        wait_level(source).call("SET", "k", "v")
        holdfast(source, "backup", backup)
        holdfast(source, "export", export)
        node.call("ACL", "SETUSER", "app", "on", ">pw", "~*", "&*", "+@all", "-staged")
        login = dict(HOLDFAST_USER="app", HOLDFAST_PASSWORD="pw")
        call(node, 15, "SET", "holdfast:staged", 0)
        for options in ([], ["--dry-run"]):
            holdfast(c, "restore", backup, "--prefix", "k", *options, env=login, status=5, says="only an administrator")
            holdfast(c, "import", export, *options, status=5, says="keys of an interrupted restore")
        expect(node.call("DBSIZE") == 0, "a key was written")
        holdfast(c, "import", export, env=login, says="which the keys do not need")
        holdfast(c, "restore", backup, "--prefix", "k", "--replace", "--accept-loss", env=login)


def test_an_export_claims_no_past_that_a_stopped_rule_did_not_keep() -> None:
    with Cluster(1) as source, Cluster(1) as c:
        moment, export = stock(source), source.dir + "/e.jsonl"
        source.nodes[0].call("VERSIONS", "STOP", "cfg:secret:")
        holdfast(source, "export", export)
        node = wait_level(c)
        holdfast(c, "import", export)
        expect(rules(node) == {b"cfg:": 50}, "%s", rules(node))
        with node.wire() as w:
            says(w, "VERSIONS GET cfg:secret:a REVISION %d" % moment["revision"], "NOVERSION")


def test_a_selection_narrows_the_rules() -> None:
    with Cluster(1) as source, Cluster(1) as c:
        moment, backup, node = stock(source), source.dir + "/b.db", wait_level(c)
        holdfast(source, "backup", backup)

        def exported(*options: object) -> list[Any]:
            lines = [json.loads(line) for line in holdfast(source, "export", *options).splitlines() if line[0] == "{"]
            return [line.get("prefix", line.get("key")) for line in lines if "record" in line]

        expect(exported("--prefix", "cfg:go") == ["cfg:gone", "cfg:gone", "cfg:go"], "a deleted key")
        expect(exported("--match", "cfg:secret*") == ["cfg:secret:", "cfg:secret"], "a pattern")
        expect(exported("--database", 3) == ["", "other", "other"], "a database")
        expect(exported("--no-versions") == exported("--prefix", "plain", "-d", 0) == [], "nothing of versions")

        holdfast(c, "restore", backup, "--prefix", "cfg:typo", status=1)
        holdfast(c, "restore", backup, "--prefix", "cfg:", "--dry-run", says="version rules read: 2\n")
        holdfast(c, "restore", backup, "--prefix", "cfg:n", "--no-versions", says="(--no-versions): 2")
        expect(rules(node) == {}, "%s", rules(node))
        holdfast(c, "restore", backup, "--prefix", "cfg:go", says="versions read: 2, written: 2")
        holdfast(c, "restore", backup, "--match", "cfg:c*r", says="also cover keys that --match does not select")
        expect(rules(node) == {b"cfg:go": 50, b"cfg:c": 50} and rules(node, 3) == {}, "%s", rules(node))
        expect(node.call("VERSIONS", "REVERTPREFIX", "cfg:go", "REVISION", moment["revision"]) == [1, 0], "the revert")


def test_the_rules_and_keys_of_the_target_stay() -> None:
    with Cluster(1) as source, Cluster(1) as c:
        moment, export, node = stock(source), source.dir + "/e.jsonl", wait_level(c)
        holdfast(source, "export", export, "--database", 0)
        node.call("MSET", "cfg:color", "own", "cfg:gone", "own", "cfg:old", "after")
        result = answer(c, "import", export)
        expect(left_out(result)["versions_key_differs"] == (5, ["cfg:color", "cfg:gone"]), "%s", result)
        expect(values(node, "cfg:old") == [b"after", b"before"], "an equal key gets its versions")
        with node.wire() as w:
            says(w, "VERSIONS GET cfg:color TIME %d" % moment["time"], "NOVERSION")

        node.call("VERSIONS", "KEEP", "app:", "LAST", 20)
        node.call("MSET", "app:a:k", 1)
        node.call("MSET", "app:a:k", 2)
        path = write_lines(c, dict(RULE, prefix="app:", last=1), dict(RULE, prefix="app:a:", last=0))
        result = answer(c, "import", path)
        expect(reasons(result) == dict(version_rule_exists=2) and len(versions(node, "app:a:k")) == 2, "%s", result)
        expect(rules(node) == {b"app:": 20, b"cfg:": 50, b"cfg:secret:": 0}, "%s", rules(node))


def test_keys_are_loaded_where_versions_cannot_be() -> None:
    lines = [dict(key="cfg:a", value="2"), RULE, version("cfg:a", 1, "1"), version("cfg:a", 2, "2")]
    with Cluster(1) as c:
        node, path = wait_level(c), write_lines(c, *lines)
        node.call("ACL", "SETUSER", "app", "on", ">pw", "~*", "&*", "+@all", "-@dangerous", "+config|get")
        login, denied = dict(HOLDFAST_USER="app", HOLDFAST_PASSWORD="pw"), "which need an administrator: 3"
        holdfast(c, "import", path, env=login, says=denied)
        node.call("ACL", "SETUSER", "app", "-versions")
        holdfast(c, "import", path, "--dry-run", env=login, says=denied)
        expect(node.call("GET", "cfg:a") == b"2" and rules(node) == {}, "the key")
        holdfast(c, "import", path, says="versions read: 2, written: 2")


def test_the_newest_versions_that_fit_are_loaded() -> None:
    many = [str(i) for i in range(30)]
    large = [letter * 20000 for letter in "abcdef"]
    with Cluster(1, max_request_bytes="80k", max_value_bytes="30k", max_key_bytes=100, max_args=120) as c:
        node = wait_level(c)
        histories = {"cfg:many": many, "cfg:large": large, "cfg:huge": ["a", "x" * 40000, "c"],
                     "cfg:skipped": ["a", "x" * 40000]}
        path = write_lines(c, dict(RULE, since_revision=1, since_at=1000),
                           *(dict(key=key, value=texts[-1]) for key, texts in histories.items()),
                           *(version(key, i + 1, text, first=i == 0) for key, texts in histories.items()
                             for i, text in enumerate(texts)))
        holdfast(c, "import", path, "--prefix", "cfg:many", status=5, says="would be lost, or lose their values: 20")
        result = answer(c, "import", path, "--skip")
        expect(reasons(result) == dict(versions_over_limit=23, version_value_over_limit=2, versions_key_differs=2)
               and result["versions"] == dict(read=41, written=16), "%s", result)
        expect(values(node, "cfg:many") == [text.encode() for text in many[:-11:-1]], "by arguments")
        expect(values(node, "cfg:large") == [text.encode() for text in large[:-4:-1]], "by bytes")
        expect(values(node, "cfg:huge") == [b"c", None, b"a"] and not values(node, "cfg:skipped"), "large values")
        with node.wire() as w:
            says(w, "VERSIONS GET cfg:many REVISION 5", "NOVERSION")


def test_many_keys_and_a_rejected_one() -> None:
    keys = ["cfg:%d" % i for i in range(600)]
    with Cluster(1) as c:
        node = wait_level(c)
        node.call("SET", "cfg:300", "own")
        path = write_lines(c, RULE, *(dict(key=key, value=key) for key in keys),
                           *(version(key, 2**52 if key == "cfg:400" else 1, key) for key in keys))
        result = answer(c, "import", path, status=5)
        expect(left_out(result)["versions_key_differs"] == (1, ["cfg:300"]) and result["versions"]["written"] == 598
               and left_out(result)["versions_rejected"] == (1, ["cfg:400"]) and result["versions_rejected"], "%s",
               result)
        expect(values(node, "cfg:599") == [b"cfg:599"], "the last key")


def test_a_bad_line_stops_the_import_before_any_write() -> None:
    good = version("cfg:a", 5, "1")
    cases = [([dict(record="version_rule")], "line 2: a version_rule record requires the field prefix"),
             ([dict(RULE, last=10001)], "last must be an integer from 0 to 10000"),
             ([dict(RULE, prefix="p" * 256)], "prefix has 256 bytes (limit: 255)"),
             ([dict(RULE, database=16)], "database must be an integer from 0 to 15"),
             ([dict(RULE, lats=1)], "unknown field 'lats'"),
             ([dict(good, revision="5")], "revision must be an integer"),
             ([dict(good, value=dict(hex="0"))], "value must be a string or"),
             ([dict(good, type="int", value="x")], "not valid for its type"),
             ([dict(good, type="hash")], "a version with a value requires the type"),
             ([dict(good, type="text")], "type must be string,"),
             ([dict(good, event="")], "event must not be empty"),
             ([dict(good, first=1)], "first must be true or false"),
             ([good, good], "the versions of 'cfg:a' must be on consecutive lines"),
             ([good, dict(good, key="cfg:b"), dict(good, revision=6)], "the versions of 'cfg:a' must be")]
    with Cluster(1) as c:
        node = wait_level(c)
        for lines, message in cases:
            holdfast(c, "import", write_lines(c, dict(key="k", value="v"), *lines), status=8, says=message)
        expect(node.call("DBSIZE") == 0, "a key was written")
