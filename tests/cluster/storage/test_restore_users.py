"""`restore` reports the users that it leaves out, and restores them on request without locking anybody out."""
import json
import os
import pathlib
import re
import sqlite3

from cli import answer, holdfast
from cluster import Cluster, expect
from levels import wait_level
from redis_source import left_out
from replies import fields
from wire import ReplyError

USERS = {"ops": "on >old ~* &* +@all",
         "shop": "on >s1 >s2 ~shop:* %R~shop:flags* &shop:* +@all -@dangerous +info -config|set hide-names",
         "both": "off >b ~shop:* ~ci:* +get", "open": "on nopass +ping"}


def logs_in(node, user, password):
    with node.wire() as w:
        try:
            return w.call("AUTH", user, password) == "OK"
        except ReplyError:
            return False


def backup_with_users(c):
    with wait_level(c).wire() as w:
        w.call("MSET", "shop:a", 1, "ci:a", 1)
        w.call("SCRIPT", "LOAD", "return 1")
        w.call("LOCK", "ACQUIRE", "shop:lock", w.call("SESSION", "OPEN", "TTL", 600000))
        for name, rules in USERS.items():
            w.call("ACL", "SETUSER", name, *rules.split())
        rules = {name: w.call("ACL", "GETUSER", name) for name in USERS}
        w.call("ACL", "SETUSER", "default", "off")
    path = os.path.join(c.dir, "backup.db")
    holdfast(c, "backup", path, env=dict(HOLDFAST_USER="ops", HOLDFAST_PASSWORD="old"), says="2 keys and 4 users")
    return path, rules


def reasons(result):
    return {reason: count for reason, (count, _) in left_out(result).items()}


def test_users_are_reported_and_restored():
    with Cluster(1) as source, Cluster(1) as c:
        (path, rules), node = backup_with_users(source), wait_level(c)
        holdfast(c, "export", "--backup", path, "all.jsonl", says="restore FILE --only-users'): 4")
        expect(reasons(answer(c, "restore", path, "--prefix", "ci:",
                              "--dry-run")) == dict(user=4, default_user=1, script=1), "a partial restore")
        holdfast(c, "restore", path, "--users", "--dry-run", says="users read: 4, would write: 4")
        holdfast(c, "restore", path, "--users", "--match", "*", status=2)
        expect(reasons(answer(c, "restore", path)) == dict(user=4, default_user=1, lock=1), "a full restore")
        holdfast(c, "restore", path, "--users", status=5, says="--only-users")
        expect(node.call("ACL", "USERS") == [b"default"], "users were written")

        holdfast(c, "restore", path, "--only-users", "--prefix", "nobody:", status=1)
        result = answer(c, "restore", path, "--only-users", "--prefix", "shop:")
        expect(node.call("ACL", "USERS") == [b"default", b"shop"] and reasons(result)["user_outside_prefix"] == 3, "%s",
               result)
        node.call("FLUSHALL")
        result = answer(c, "restore", path, "--users")
        expect(result["counts"]["written"]["users"] == 3 and left_out(result)["user_exists"] == (1, ["shop"]), "%s",
               result)
        expect(sorted(result["disabled_users"]) == ["open", "ops"], "%s", result)
        expect(not logs_in(node, "shop", "s2") and not logs_in(node, "ops", "old"), "a restored user is enabled")
        for name in ("open", "ops", "shop"):
            holdfast(c, "user", "enable", name)
        expect({name: node.call("ACL", "GETUSER", name) for name in USERS} == rules and node.call("DBSIZE") == 2,
               "the rules differ")
        expect(logs_in(node, "shop", "s2") and not logs_in(node, "both", "b"), "the logins")


def test_replacing_users_locks_no_operator_out():
    with Cluster(1) as source, Cluster(1) as c:
        (path, rules), node = backup_with_users(source), wait_level(c)
        node.call("ACL", "SETUSER", "ops", "on", ">new", "~*", "&*", "+@all")
        node.call("ACL", "SETUSER", "shop", "on", ">other", "~*", "+@all", "-@admin", "+config|get")
        holdfast(c, "restore", path, "--prefix", "", "--users",
                 env=dict(HOLDFAST_USER="shop", HOLDFAST_PASSWORD="other"),
                 status=5, says="only an administrator can restore users")
        expect(node.call("DBSIZE") == 0, "the rejected restore has written keys")
        holdfast(c, "restore", path, "--only-users", "--replace",
                 env=dict(HOLDFAST_USER="ops", HOLDFAST_PASSWORD="new"),
                 says="the user that runs this command, which stays unchanged: 1, such as 'ops'")
        expect(logs_in(node, "ops", "new") and not logs_in(node, "ops", "old"), "the operator's password has changed")
        expect(not logs_in(node, "shop", "s1"), "--replace has revived a password")
        node.call("ACL", "SETUSER", "shop", "on")
        expect(node.call("ACL", "GETUSER", "shop") == rules["shop"] and node.call("DBSIZE") == 0, "--replace")

        said = holdfast(c, "restore", path, "--only-users", "--replace", says="holdfast user enable ops\n")
        expect(logs_in(node, "shop", "s1") and "enable shop" not in said, "an identical user was disabled: %s", said)


def test_the_directory_confirms_users():
    with Cluster(1) as c:
        node = wait_level(c)
        names = ["same", "rotated", "narrowed", "disabled", "removed", "edited", "unknown"]
        for name in names:
            node.call("ACL", "SETUSER", name, "on", ">pw", "~app:*", "&app", "+get", "+set", "quota:1mb", "hide-names")
        rules = node.call("ACL", "LIST")[-1].decode().split(" ", 2)[2]
        holdfast(c, "backup", "b.db")
        node.call("ACL", "DELUSER", *names)
        users = dict(same=rules, rotated=re.sub("#[0-9a-f]+", "#" + "0" * 64, rules), removed=None, edited=rules,
                     narrowed=rules.replace(" +set", ""), disabled=rules.replace("on ", "off "))
        directory = pathlib.Path(c.dir, "cluster")
        (directory / "users").mkdir(parents=True)
        (directory / "users.json").write_text(json.dumps(dict(
            holdfast_users=1, users={name: dict(rules=text, revision=1) for name, text in users.items()})))
        (directory / "users/same.password").write_text("pw")
        (directory / "users/edited.password").write_text("newer")

        (directory / "cluster.json").write_text(json.dumps(dict(cluster="another")))
        result = answer(c, "restore", "b.db", "--only-users", "--dry-run")
        expect(sorted(result["disabled_users"]) == sorted(names), "the directory of another cluster counts: %s", result)
        (directory / "cluster.json").write_text(json.dumps(dict(cluster="holdfast")))
        holdfast(c, "restore", "b.db", "--only-users", says="holdfast user enable removed")
        enabled = [name for name in names if logs_in(node, name, "pw")]
        expect(enabled == ["same"], "these are enabled: %s", enabled)


def test_a_password_rotation_keeps_its_deadline():
    with Cluster(1) as c:
        node = wait_level(c)
        node.call("ACL", "SETUSER", "app", "on", ">old", "~app:*", "+get")
        with node.wire() as w:
            w.call("AUTH", "app", "old")
            w.call("ACL", "INSTALLED", "w1", "10.0.0.1")
        node.call("ACL", "ROTATE", "app", ">new", 3600000, "w2")
        node.call("ACL", "SETUSER", "app", ">extra")
        rules = node.call("ACL", "GETUSER", "app")
        holdfast(c, "backup", "b.db")
        node.call("ACL", "DELUSER", "app")

        expect(reasons(answer(c, "restore", "b.db", "--only-users")) == dict(user_hosts=1), "the report")
        expect(not logs_in(node, "app", "new"), "the user is enabled")
        node.call("ACL", "SETUSER", "app", "on")
        rotation = fields(node.call("ACL", "HOSTS", "app"))
        expect(node.call("ACL", "GETUSER", "app") == rules and 0 < rotation["rotation-left-ms"] < 3600000, "%s",
               rotation)
        expect([fields(host)["host"] for host in rotation["hosts"]] == [b"w1", b"w2"], "%s", rotation)
        node.call("ACL", "RETIRE", "app")
        expect([logs_in(node, "app", p) for p in ("old", "new", "extra")] == [False, True, True], "after the rotation")

        with sqlite3.connect(os.path.join(c.dir, "b.db")) as backup:
            backup.execute("UPDATE meta SET value = value - 3600 WHERE name = 'backup_time'")
        expect(reasons(answer(c, "restore", "b.db", "--only-users", "--replace")) == dict(user_unchanged=1), "the same")
        node.call("ACL", "DELUSER", "app")
        expect(reasons(answer(c, "restore", "b.db", "--only-users"))["old_password"] == 1, "the report")
        node.call("ACL", "SETUSER", "app", "on")
        expect([logs_in(node, "app", p) for p in ("old", "new", "extra")] == [False, True, True], "from an old backup")
