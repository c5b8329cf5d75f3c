"""Users have the same rights at every node, and no way around them."""
import json
import os
import shutil
import signal
import subprocess

from cli import begin, holdfast
from cluster import BUILD, Cluster, Unavailable, die_with_parent, expect, free_ports, wait_for
from logins import LockedCluster, new_user, says, set_user, stranger
from recovery import restart
from stock import read
from wire import Wire

CALL = "return redis.call(unpack(ARGV))"
# Refused here alone (False): they reach all keys, or have other categories. Allowed here alone: who the members are.
OTHER_THAN_REDIS = {("linsert", False), ("lrem", False),  # They compare elements, so they need the permission to read.
                    ("xclaim", False), ("xautoclaim", False),  # They return entries and change the group.
                    # With an invalid number of keys, Redis checks no key at all.
                    ("zdiffstore", False), ("zinterstore", False), ("zunionstore", False),
                    ("flushall", False), ("flushdb", False), ("swapdb", False), ("function|flush", False), ("wait", False),
                    ("cluster|replicas", True), ("cluster|slaves", True)}
LUA = {"worker": """assert(s.lock("jobs:l", 10) and s.transaction(function(tx) tx.set("jobs:k", tx.get("flags:f", 1)) end))
                    assert(#s.keys() == 1 and select(2, pcall(s.set, "flags:f", 1)).code == "denied")""",
       "viewer": "assert(select(2, s.transaction(function(tx) return tx.get('jobs:k') end)) == 1)"}
RULES = ("", "~* &* +@all", "~a* +@read", "%R~a* %W~b* &news.* +@all -@dangerous", "%W~* +@write -@list +lpush",
         "~a? ~b +@string +@hash -@fast +@pubsub &a", "~* +@keyspace +config|get +client -client|kill +@scripting +@transaction",
         "%R~* +@all -@admin -@blocking -get")


def test_rights_are_those_of_redis():
    """Every command that both have, on keys and channels that the rules tell apart."""
    if shutil.which("redis-server") is None:
        raise Unavailable("no redis-server")
    port, compared, differ = free_ports(1)[0], 0, set()
    with Cluster(1) as c, c.nodes[0].wire() as ours:
        server = subprocess.Popen(["redis-server", "--bind", "127.0.0.1", "--port", str(port), "--save", ""], cwd=c.dir,
                                  stdout=subprocess.DEVNULL, preexec_fn=die_with_parent)
        theirs = wait_for(lambda: Wire(port), 10, "Redis")
        rows = [{sub[0]: sub[1] for row in w.call("COMMAND") for sub in row[9] or [row]} for w in (ours, theirs)]
        asked = [(name.split(b"|") + args * 9)[:max(abs(arity), 4 * (arity < 0))] for name, arity in rows[0].items()
                 if rows[1].get(name) == arity for args in (["a1"], ["b"], ["a1", "b"], ["b", "a1"], ["news.x"], [1, 1, "c"])]
        for rules in RULES:
            commands = [["ACL", "SETUSER", "u", "reset"] + rules.split()] + [["ACL", "DRYRUN", "u"] + words for words in asked]
            for command, a, b in zip(commands, ours.pipeline(commands), theirs.pipeline(commands)):
                compared += 1
                if (a == "OK") != (b == "OK"):
                    differ.add((b"|".join(w for w in command[3:] if isinstance(w, bytes)).decode(), a == "OK"))
        is_reference = b"redis_version:7.0." in theirs.call("INFO", "server")
        server.kill()
        server.wait()
    if not is_reference:
        raise Unavailable("this redis-server is not of version 7.0")
    expect(differ <= OTHER_THAN_REDIS, "not as in Redis: %s", sorted(differ))
    return "%d verdicts" % compared


def test_frames_scripts_and_transactions_are_no_way_around():
    with LockedCluster(2) as c, new_user(c, c.followers()[0], "app", "~app:* %R~flag:* &app +@all -@admin -append") as w:
        session = w.call("SESSION", "OPEN", "TTL", 600000)
        guard = "GUARD app:lock %d " % w.call("LOCK", "ACQUIRE", "app:lock", session)
        for command in ("SET x 1", "SET flag:a 1", "APPEND app:a 1", "COPY app:a flag:a", "RENAME x app:a", "MSET app:a 1 x 1",
                        "LMPOP 2 app:a x LEFT", "PUBLISH x 1", "FLUSHALL", "LOCK BREAK app:lock", "LOCK ACQUIRE x %d" % session,
                        "ACL SETUSER app ~*", "CONFIG SET requirepass x", "MEMBER TOKEN", "SHUTDOWN", "HISTORY ap FROM 1"):
            for frame in ("", guard, "ONCE %d 9 " % session, "ONCE %d 9 ACK 1 %s" % (session, guard)):
                says(w, frame + command, "NOPERM")
            says(w, ["EVAL", CALL, 0] + command.split(), "ERR The user executing the script can't")
            replies = w.pipeline([("MULTI",), command.split(), ("EXEC",)])
            expect([r.code for r in replies[1:]] == ["NOPERM", "EXECABORT"], "%s in MULTI: %s", command, replies)
        says(w, ["EVAL_RO", CALL, 0, "GET", "x"], "ERR The user")
        says(w, ["ONCE", session, 1, "EVAL", CALL, 0, "GET", "x"], "ERR The user")
        expect("can't" in str(w.pipeline([("MULTI",), ("EVAL", CALL, 0, "GET", "x"), ("EXEC",)])), "a script in a transaction")
        says(w, ["EVAL", "return {redis.acl_check_cmd('get', 'flag:a'), redis.acl_check_cmd('get', 'x')}", 0], "[1, None]")
        says(w, "DBSIZE", "0")
        for command in (guard + "SET app:a 1", "COPY flag:a app:b", "HISTORY app:x FROM 0", ["EVAL", CALL, 0, "INCR", "app:a"]):
            says(w, command, "")
        with new_user(c, c.nodes[0], "other", "~* +@write +@read +@slow +@dangerous") as other:
            for command in ("ONCE %d 1 DEL k", "SESSION CLOSE %d", "LOCK RELEASE app:lock %d", "LOCK ACQUIRE l %d", "MEMBER REMOVE %d"):
                says(other, command % session, "NOPERM")
        c.nodes[0].call("SESSION", "CLOSE", session)
        c.wait_same_state()


def test_users_with_their_own_rules_can_work():
    with Cluster(1) as c, c.nodes[0].wire() as w:
        for line in ("worker on >PASSWORD ~jobs:* %R~flags:* &jobs:* +@all -@dangerous +info +keys",
                     "viewer on >PASSWORD %R~* +@read +@connection +info +eval_ro", "default off"):
            w.call("ACL", "SETUSER", *line.split())
        for user, program in LUA.items():
            env = dict(HOLDFAST_USER=user, HOLDFAST_PASSWORD="PASSWORD")
            subprocess.run(["lua5.4", "-e", "s = require 'state'.connect { timeout = 60 } " + program], check=True, env=dict(
                os.environ, HOLDFAST_NODES=c.addresses(), LUA_PATH=BUILD + "/lua/?.lua", LUA_CPATH=BUILD + "/lua/?.so", **env))
            for command in ("slow", "backup b.db", "set x 1", "member token"):
                holdfast(c, *command.split(), env=env, status=5, says="NOPERM")
            expect("test its disk" not in holdfast(c, "check", env=env, status=1, says="+scrub"), "a missing right is no damage")
            with begin(c, "watch", "jobs:", "--from", 1, env=env) as watch:
                line = watch.stdout.readline()
                watch.kill()
            expect("jobs:k" in line, "watch: %s", line)


def test_users_outlive_restarts_and_recovery():
    with Cluster(1) as c:
        node = c.nodes[0]
        new_user(c, node, "root", "~* &* +@all").call("SET", "k", "v")
        c.login = ("root", "hush-root")
        set_user(c, "default", "off -@all")
        users = node.call("ACL", "LIST")
        for how in (signal.SIGKILL, signal.SIGTERM):
            node.call("FLUSHALL")
            node.call("SET", "k", "v")
            restart(node, how)
            expect(node.call("ACL", "LIST") == users and node.call("DBSIZE") == 1, "users after %s", how)
        holdfast(c, "backup", "b.db", env={"HOLDFAST_USER": "root", "HOLDFAST_PASSWORD": "hush-root"})
        for more, reply in (([], "NOAUTH"), (["--forget-users"], "v")):
            node.kill()
            shutil.rmtree(node.dir)
            holdfast(c, "recover", "apply", "b.db", "--into", node.dir, "--members", c.members(), *more)
            c.login = () if more else (read(node.dir + "/default.password").decode().strip(),)
            node.start()
            c.wait_ready()
            says(stranger(node), "GET k", reply)
            holdfast(c, "check", env={"HOLDFAST_PASSWORD": "".join(c.login)})


def test_the_audit_file():
    with LockedCluster(1) as c:
        node, path = c.nodes[0], os.path.join(c.dir, "audit.jsonl")
        restart(node, audit_file=path)
        with new_user(c, node, "ops", "~* +flushall +acl") as w:
            os.rename(path, path + ".1")
            w.pipeline([("AUTH", b"\xff\n", "x"), ("AUTH", "ops", "hush-ops"), ("GET", "k"), ("FLUSHALL",), ("ACL", "SETUSER", "a", ">x")])
        seen = [(e["event"], e["user"], e.get("object") or e.get("words") or e.get("result")) for e in map(json.loads, read(path).splitlines())]
        expect(seen == [("refused", "(unknown)", "AUTH"), ("login", "ops", None), ("refused", "ops", "get"),
                        ("request", "ops", ["FLUSHALL"]), ("answer", "ops", "done"),
                        ("request", "ops", ["ACL", "SETUSER", "a", ">(secret)"]), ("answer", "ops", "done")], "%s", seen)
