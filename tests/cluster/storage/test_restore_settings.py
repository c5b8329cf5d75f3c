"""A full restore brings the settings of its backup, and no other way out of a cluster shows them."""
import hashlib
from pathlib import Path

from cli import answer, holdfast
from cluster import Cluster, Node, expect
from levels import NEWEST_LEVEL, wait_level
from logins import PASSWORD, LockedCluster, new_user

EXIT_REFUSED = 5
ADMIN = {"HOLDFAST_PASSWORD": PASSWORD}
LARGE = b"x" * (9 << 20)


def setting(node: Node, name: str) -> str:
    return str(node.call("CONFIG", "GET", name)[1].decode())


def backup_of(c: Cluster, value: bytes, *settings: str) -> str:
    node = wait_level(c)
    node.call("SET", "k", value)
    node.call("CONFIG", "SET", *settings)
    holdfast(c, "backup", "b.db", env=ADMIN if c.login else {})
    return c.dir + "/b.db"


def test_higher_limits_precede_the_data_and_the_quota_follows_it() -> None:
    with LockedCluster(1, max_value_bytes="10m", audit_file="-") as old, Cluster(1, sentinel_name="own") as c:
        backup = backup_of(old, LARGE, "history_value_bytes", "0", "data_quota_bytes", "1k", "sentinel_name", "old",
                           "web_login_without_password", "yes")
        node = wait_level(c)
        holdfast(c, "restore", backup, "--dry-run", says="max_value_bytes = 10m")
        expect(setting(node, "max_value_bytes") == "8m", "the dry run has written")
        results = {s["name"]: s["result"] for s in answer(c, "restore", backup)["settings"]}
        wanted = dict.fromkeys(("max_value_bytes", "history_value_bytes", "data_quota_bytes"), "written")
        wanted |= dict.fromkeys(("requirepass", "audit_file", "web_login_without_password"), "security")
        expect(results == dict(wanted, sentinel_name="kept"), "%s", results)
        found = [setting(node, name) for name in (*wanted, "sentinel_name")]
        expect(found == ["10m", "0", "1k", "", "", "no", "own"] and node.call("GET", "k") == LARGE, "%s", found)


def test_the_request_limit_grows_with_the_value_limit_slow() -> None:
    with Cluster(1, max_value_bytes="32m") as old, Cluster(1) as c:
        wait_level(old).call("HSET", "h", "field", LARGE * 2)
        holdfast(old, "backup", "b.db")
        node = wait_level(c)
        holdfast(c, "restore", old.dir + "/b.db")
        expect(node.call("HSTRLEN", "h", "field") == 2 * len(LARGE), "the value")


def test_only_a_full_restore_writes_settings() -> None:
    with Cluster(1) as old, Cluster(1) as c:
        backup = backup_of(old, b"v" * 5000, "sentinel_name", "old", "max_value_bytes", "4k")
        node = wait_level(c)
        holdfast(c, "restore", backup, "--prefix", "")
        holdfast(c, "restore", backup, status=EXIT_REFUSED, says="requires an empty cluster")
        expect(setting(node, "sentinel_name") == "mymaster", "the setting was written")
        node.call("DEL", "k")
        holdfast(c, "restore", backup, says="max_value_bytes = 4k")
        expect(node.call("STRLEN", "k") == 5000 and setting(node, "max_value_bytes") == "4k", "the lower limit")


def test_a_cluster_below_level_7_cannot_take_them() -> None:
    with Cluster(1) as old, Cluster(1, feature_level_max=NEWEST_LEVEL - 1) as c:
        backup = backup_of(old, b"v", "data_quota_bytes", "1g")
        node = wait_level(c, NEWEST_LEVEL - 1)
        holdfast(c, "restore", backup, status=EXIT_REFUSED, says="such as data_quota_bytes")
        expect(node.call("DBSIZE") == 0, "a key was written")
        node.call("CONFIG", "SET", "data_quota_bytes", "1g")
        holdfast(c, "restore", backup)

        holdfast(c, "backup", "six.db")
        node.call("DEL", "k")
        node.call("CONFIG", "SET", "data_quota_bytes", "0")
        holdfast(c, "restore", "six.db", says="below feature level 7:\n  data_quota_bytes = 1g")
        with Cluster(1) as new:
            wait_level(new)
            holdfast(new, "restore", c.dir + "/six.db", says="settings written:\n  data_quota_bytes = 1g")


def test_exports_and_queries_have_no_settings() -> None:
    with LockedCluster(1) as c:
        backup = backup_of(c, b"v", "sentinel_name", "private-name")
        secrets = "private-name", hashlib.sha256(PASSWORD.encode()).hexdigest()
        expect(all(s.encode() in Path(backup).read_bytes() for s in secrets), "the backup lacks them")
        new_user(c, c.nodes[0], "app", "~k* +@all -@admin").close()
        for login in ADMIN, {"HOLDFAST_USER": "app", "HOLDFAST_PASSWORD": "hush-app"}:
            said = holdfast(c, "export", env=login, says='"k"')
            said += holdfast(c, "sql", "SELECT * FROM keys", env=login)
            expect(not any(s in said for s in secrets), "%s", said)
