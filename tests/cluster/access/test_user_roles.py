"""`holdfast user` on a cluster without a directory: the roles work with every client, and confine their users."""
import json
import os
import subprocess
import sys
from pathlib import Path

import python_programs
import redis
from cli import begin, holdfast
from cluster import HOLDFAST, expect, wait_for
from levels import NEWEST_LEVEL, wait_level
from logins import PASSWORD, LockedCluster, says, stranger
from recovery import restart
from wire import ReplyError, Wire

ADMIN = {"HOLDFAST_PASSWORD": PASSWORD}
USAGE, REFUSED, INPUT = 2, 5, 8
SHELL = """
holdfast set a:k 1; holdfast incr a:k; holdfast get a:k; holdfast wait a:k 2; holdfast keys; holdfast keys 'a:*'
holdfast lock a:l -- holdfast lock list; holdfast session list; holdfast limit a:rate --rate 5 --per 1
holdfast queue put a:q x; holdfast queue work a:q --until-empty -- true; holdfast queue list; holdfast queue jobs a:q
holdfast workflow start a:w r1; holdfast workflow list; holdfast workflow show a:w:r1; holdfast workflow cancel a:w:r1
holdfast schedule set a:s @daily a:q; holdfast schedule run a:s; holdfast schedule list
holdfast status; holdfast member list; holdfast ping; holdfast set a:gone:1 x; holdfast del --prefix a:gone:
"""
LUA = """
local s = require("state").connect({ namespace = "a" })
s.set("lua", { 1 }); s.set_many({ x = 1 }); s.increment("n"); s.list_push("list", 1); s.list_pop("list")
s.transaction(function(tx) tx.set("y", tx.get("x")) end)
s.with_lock("l", function() end)
s.cached("cached", 60, function() return 1 end)
s.queue("lq").put(1); s.queue("lq").work(function() end, { until_empty = true })
local flow = s.define_workflow("flow", function(w) return w.step("one", function() return 1 end) end)
flow.start(arg[1]); s.work({ flow }, { until_empty = true })
local all = require("state").connect()
print(table.concat(all.keys(), " "))
for key in pairs(all.list()) do print(key) end
"""
PYTHON = """
import holdfast
client = holdfast.Client(namespace="a")
with client.lock("l") as lock:
    client.set("python", 1, lock=lock)
queue = client.queue("pq")
flow = client.define_workflow("pflow", lambda w, _: w.map("each", queue, [1, 2]))
run = flow.start("r1", None)
client.work(flow, (queue, lambda job: job.payload), until_empty=True)
assert run.result() == [1, 2]
"""
LISTINGS = ("KEYS *", "KEYS [ab]*", "SCAN 0 COUNT 1000", "SCAN 0 MATCH ?:* COUNT 1000", "RANDOMKEY", "LOCK LIST",
            "SESSION LIST", "QUEUE LIST", "WORKFLOW LIST", "SCHEDULE LIST", "PUBSUB CHANNELS", "PUBSUB NUMPAT",
            "INFO everything", "DBSIZE")
DENIED = ("GET b:secret", "VLIST b:", "CLIENT LIST", "SLOWLOG GET", "MONITOR", "ACL LIST", "ACL LOG", "CONFIG GET *",
          "SCRIPT FLUSH", "FLUSHDB", "SUBSCRIBE b:secret", "PSUBSCRIBE *", "QUEUE INFO b:secret", "LOCK BREAK b:secret")

FOREIGN = ("keys b:*", "keys --namespace b", "get --prefix b:", "del --prefix b:", "del --match [b]*", "lock list b:*",
           "queue list b:", "queue resume --all --namespace b", "queue retry b:q --dead", "workflow list b:",
           "workflow list --recent --namespace b", "workflow retry --state stopped b:", "schedule list b:",
           "schedule resume --all --namespace b", "versions list --prefix b:", "revert --prefix b: --to 0s", "watch b:",
           "export --prefix b:", "export --match b:*", "export --sqlite out.db --prefix b:")
FOREIGN_LUA = """
local s = require("state").connect({ namespace = "b" })
for _, name in ipairs({ "keys", "list", "clear", "workflows", "schedules", "version_rules" }) do
  local ok, err = pcall(s[name])
  assert(not ok and err.message:find("NOPERM"), name)
end
"""
FOREIGN_PYTHON = """
import holdfast
try:
    print("listed", holdfast.Client(namespace="b").version_rules())
except holdfast.Error as error:
    print(error)
"""


def add(c: LockedCluster, name: str, *options: str) -> Wire:
    holdfast(c, "user", "add", name, "--into", "users", *options, env=ADMIN)
    w = stranger(c.nodes[0])
    w.call("AUTH", name, Path(c.dir, "users", name + ".password").read_text(encoding="utf-8").strip())
    return w


def run_as(c: LockedCluster, name: str, *argv: str, **variables: str) -> str:
    env = dict(python_programs.environment(c), HOLDFAST_PROFILE=f"{c.dir}/{name}/client.conf", **variables)
    env["PATH"] = os.path.dirname(os.path.abspath(HOLDFAST)) + os.pathsep + env["PATH"]
    done = subprocess.run(argv, env=env, cwd=c.dir, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          timeout=120, check=False)
    expect(done.returncode == 0, "%s failed: %s", argv, done.stdout)
    return done.stdout


def fill_other_team(c: LockedCluster) -> Wire:
    other = add(c, "other", "--prefix", "b:")
    for i in range(10):  # KEYS needs several slices for these.
        other.call("MSET", *(word for k in range(5000) for word in (f"b:secret:{i}:{k}", 1)))
    session = other.call("SESSION", "OPEN", "TTL", 600000, "NAME", "secret")
    for command in ("SET b:secret 1", f"LOCK ACQUIRE b:secret {session}", "QUEUE PUT b:secret x",
                    "WORKFLOW CREATE b:secret", "SCHEDULE SET b:secret @daily b:secret", "SUBSCRIBE b:secret"):
        says(other, command, "")
    return other


def test_roles_work_and_confine() -> None:
    with LockedCluster(1, expose_job_names="yes") as c:
        node = wait_level(c)
        other = fill_other_team(c)
        wait_for(lambda: b"b:secret" in node.call("INFO", "jobs"), 20, "the census of queues")
        roles = "worker", "reader", "admin"
        worker, reader, lead = (add(c, role, "--role", role, "--prefix", "a:,c:") for role in roles)
        holdfast(c, "setup", "install", "users/worker.bundle", "--into", "worker", says="accepts the login")
        Path(c.dir, "worker.lua").write_text(LUA, encoding="utf-8")
        said = run_as(c, "worker", "bash", "-exc", SHELL) + run_as(c, "worker", sys.executable, "-c", PYTHON)
        for transport in "native", "bridge":
            said += run_as(c, "worker", "lua5.4", "worker.lua", transport, HOLDFAST_TRANSPORT=transport)
        expect("secret" not in said and "a:python" in said, "the worker's listings are wrong: %s", said)

        for w in worker, reader, lead:
            for command in (*map(str.split, LISTINGS), ["EVAL_RO", "return redis.call('keys', '*')", 0]):
                reply = w.pipeline([command])[0]
                expect(not isinstance(reply, ReplyError) and "secret" not in str(reply), "%s: %s", command, reply)
            for line in DENIED:
                says(w, line, "NOPERM")
            expect(w.call("PUBSUB", "NUMSUB", "b:secret")[1] == 0, "the subscribers of another team are counted")
        for line in "ACL WHOAMI", "HISTORY a: FROM 1", "QUEUE INFO a:q", "WORKFLOW GET a:w:r1", "SCHEDULE GET a:s":
            says(reader, line, "")
        for line in "SET a:k 1", "QUEUE PUT a:q x", "PUBLISH a:news x", "SESSION OPEN":
            says(reader, line, "NOPERM")
        says(worker, ["GET", "k\r\n"],
             r"NOPERM the user worker lacks a permission for 'k\x0d\x0a'; allowed names: a:*, c:*")
        says(reader, "GET k", "NOPERM the user reader lacks a permission for 'k'; allowed names: a:* (read only), c:*")
        for line, text in ("queue put a:q x", "may not run"), ("queue work a:q -- true", "this user may not write"):
            holdfast(c, *line.split(), status=REFUSED, says=text,
                     env={"HOLDFAST_USER": "reader", "HOLDFAST_PASSWORD_FILE": c.dir + "/users/reader.password"})
        says(worker, "LOCK BREAK a:l", "NOPERM")
        says(lead, "LOCK BREAK a:l", "")
        says(reader, "PSUBSCRIBE c:news.*", "")
        expect(worker.call("PUBLISH", "c:news.today", "x") == 1, "the reader does not get the message")
        other.close()


def test_clients_report_a_foreign_prefix() -> None:
    with LockedCluster(1) as c:
        wait_level(c)
        add(c, "team", "--prefix", "a:")
        holdfast(c, "setup", "install", "users/team.bundle", "--into", "team")
        env = {"HOLDFAST_USER": "team", "HOLDFAST_PASSWORD_FILE": c.dir + "/users/team.password"}
        for line in FOREIGN:
            holdfast(c, *line.split(), env=env, status=REFUSED, says="allowed names: a:*")
        for line in "export --prefix a", "export --match *:k", "workflow list --recent --namespace a":
            holdfast(c, *line.split(), env=env)
        run_as(c, "team", "lua5.4", "-e", FOREIGN_LUA)
        said = run_as(c, "team", sys.executable, "-c", FOREIGN_PYTHON)
        expect("NOPERM" in said, "Python has not failed: %s", said)


def test_roles_allow_what_redis_clients_send() -> None:
    with LockedCluster(1) as c:
        wait_level(c)
        for role in "worker", "reader":
            for scope in "--all-keys", "--prefix=a:":
                w = add(c, role + scope[2], "--role", role, scope)
                for line in ("CLIENT SETINFO LIB-NAME x", "CLIENT SETNAME x", "CLIENT ID", "SELECT 0", "ECHO x", "PING",
                             "INFO replication", "ROLE", "COMMAND", "READONLY", "READWRITE", "SENTINEL MASTERS",
                             "SENTINEL GET-MASTER-ADDR-BY-NAME mymaster", "SENTINEL SENTINELS mymaster",
                             "SENTINEL REPLICAS mymaster", "HELLO 2", "SUBSCRIBE +switch-master"):
                    says(w, line, "")


def test_users_are_described_and_mistakes_change_nothing() -> None:
    with LockedCluster(1) as c:
        node = wait_level(c)
        node.call("SET", "b:key", 1)
        node.call("ACL", "SETUSER", "by-hand", "on", ">one", ">two", "~a:*", "+@all")
        w = stranger(node)
        w.call("AUTH", "by-hand", "one")
        expect(w.call("KEYS", "*") == [b"b:key"], "a user without hide-names no longer sees all names")
        says(w, "GET b:key", "NOPERM this user has no permissions to access one of the keys used as arguments")
        add(c, "team", "--prefix", "a:,c:")
        add(c, "almost", "--prefix", "a:", "--rules=-publish")
        for rule, status in ("%wr~a:*", 0), ("%wrx~a:*", REFUSED):
            holdfast(c, "user", "add", "almost", "--into", "users", "--prefix", "a:", "--if-not-exists",
                     f"--rules={rule} -publish", env=ADMIN, status=status)
        for words, status in (("team --prefix x:", REFUSED), ("new", USAGE), ("new --prefix a:*", USAGE),
                              ("../new --all-keys", USAGE), ("new --prefix a: --prefix b:", USAGE),
                              ("new --rules +nonsense", REFUSED), ("new --rules nopass", USAGE),
                              ("new --all-keys --password-file missing", INPUT)):
            holdfast(c, "user", "add", *words.split(), "--into", "users", env=ADMIN, status=status)
        for verb in "disable", "remove":
            holdfast(c, "user", verb, "default", env=ADMIN, status=REFUSED)
        holdfast(c, "user", "change", "team", "--role", "reader", "--prefix", "a:,d:", env=ADMIN)
        users = map(json.loads, holdfast(c, "user", "list", "--json", env=ADMIN).splitlines())
        found = [(u["name"], u["role"], u["prefixes"], u["passwords"]) for u in users]
        expect(found == [("almost", "custom", None, 1), ("by-hand", "custom", None, 2), ("default", "admin", [], 1),
                         ("team", "reader", ["a:", "d:"], 1)], "the users are %s", found)
        expect(not list(Path(c.dir, "users").glob("new*")), "a failed command has left files")
        holdfast(c, "user", "show", "by-hand", env=ADMIN, says="~a:* resetchannels +@all")
        holdfast(c, "user", "remove", "team", env=ADMIN)
        holdfast(c, "setup", "install", "users/team.bundle", "--into", "team", status=REFUSED, says="WRONGPASS")
        expect(not list(Path(c.dir, "team").iterdir()), "a rejected bundle has left files")


def accepts(c: LockedCluster, user: str, password: str) -> list[bool]:
    return [stranger(node).pipeline([["AUTH", user, password]])[0] == "OK" for node in c.up()]


def test_a_rotation_ends_at_its_deadline_after_a_restart() -> None:
    with LockedCluster(1, manual_clock="yes") as c:
        node = wait_level(c)
        add(c, "team", "--prefix", "a:")
        old = Path(c.dir, "users/team.password").read_text(encoding="utf-8").strip()
        for host in "one", "two":
            holdfast(c, "setup", "install", "users/team.bundle", "--into", host)
        holdfast(c, "user", "rotate", "team", "--into", "users", "--grace", "4s", env=ADMIN)
        holdfast(c, "setup", "install", "users/team.bundle", "--into", "one")
        restart(node)
        expect(all(accepts(c, "team", old)), "the old password has ended early")
        node.call("CLOCK", "ADVANCE", 5000)
        wait_for(lambda: not any(accepts(c, "team", old)), 30, "the end of the old password")
        shown = json.loads(holdfast(c, "user", "show", "team", "--json", env=ADMIN))
        states = {Path(h["host"]).name: h["state"] for h in shown["hosts"]}
        expect(states == {"one": "current", "two": "rejected"} and shown["passwords"] == 1, "the user is %s", shown)

        holdfast(c, "user", "rotate", "default", "--into", "users", "--now", env=ADMIN)
        expect(not any(accepts(c, "default", PASSWORD)), "the nodes' requirepass is still accepted")
        holdfast(c, "user", "list", env={"HOLDFAST_PASSWORD_FILE": c.dir + "/users/default.password"})


def rotate_under_redis_clients(c: LockedCluster) -> list[redis.Redis]:
    """Follows the manual while each node has a Redis client with the old password. Returns these clients."""
    add(c, "team", "--prefix", "a:")
    old = Path(c.dir, "users/team.password").read_text(encoding="utf-8").strip()
    holdfast(c, "setup", "install", "users/team.bundle", "--into", "host")
    clients = [redis.Redis.from_url(f"redis://team:{old}@{node.address()}") for node in c.nodes]
    wait_for(lambda: all(accepts(c, "team", old)), 30, "the user on all nodes")
    expect(all(client.set("a:k", 1) for client in clients), "a client cannot write")
    holdfast(c, "user", "rotate", "team", "--into", "users", env=ADMIN, says="--finish")
    holdfast(c, "setup", "install", "users/team.bundle", "--into", "host")
    expect(all(client.set("a:k", 2) for client in clients), "the last installation has cut off a client")
    return clients


def test_a_rotation_waits_for_redis_clients() -> None:
    with LockedCluster(3) as c:
        wait_level(c, NEWEST_LEVEL)
        clients = rotate_under_redis_clients(c)
        for client in clients[:2]:
            client.connection_pool.disconnect()
        holdfast(c, "user", "show", "team", env=ADMIN, says="last used")
        for words in ("--finish",), ("--into", "users"):
            holdfast(c, "user", "rotate", "team", *words, env=ADMIN, status=REFUSED, says="in use by 1 connection")
        clients[2].connection_pool.disconnect()
        holdfast(c, "user", "rotate", "team", "--finish", env=ADMIN, says="now rejects")


def test_a_rotation_does_not_wait_for_workers_that_have_the_new_file() -> None:
    with LockedCluster(1) as c:
        wait_level(c, NEWEST_LEVEL)
        add(c, "team", "--prefix", "a:")
        holdfast(c, "setup", "install", "users/team.bundle", "--into", "host")
        profile = {"HOLDFAST_PROFILE": c.dir + "/host/client.conf"}
        worker = begin(c, "queue", "work", "a:q", "--", "touch", "done", env=profile)
        try:
            wait_for(lambda: "user=team" in str(c.nodes[0].call("CLIENT", "LIST")), 30, "the worker")
            holdfast(c, "user", "rotate", "team", "--into", "users", env=ADMIN)
            holdfast(c, "user", "show", "team", env=ADMIN, says="in use by")
            holdfast(c, "setup", "install", "users/team.bundle", "--into", "host")
            holdfast(c, "user", "rotate", "team", "--finish", env=ADMIN, says="now rejects")
            holdfast(c, "queue", "put", "a:q", "x", env=profile)
            wait_for(Path(c.dir, "done").exists, 30, "the job")
        finally:
            worker.terminate()
            worker.communicate()


def test_no_installation_ends_a_rotation_at_level_6() -> None:
    with LockedCluster(1, feature_level_max=6) as c:
        wait_level(c, 6)
        rotate_under_redis_clients(c)
        holdfast(c, "user", "rotate", "team", "--into", "users", env=ADMIN)
        holdfast(c, "setup", "install", "users/team.bundle", "--into", "host")
        holdfast(c, "user", "rotate", "team", "--finish", env=ADMIN, says="now rejects")


def test_a_change_keeps_what_is_not_given() -> None:
    with LockedCluster(1) as c:
        wait_level(c)
        add(c, "ann", "--prefix", "a:,b:")
        for words, role, prefixes in (("--role reader", "reader", ["a:", "b:"]), ("--prefix c:", "reader", ["c:"]),
                                      ("--all-keys", "reader", []), ("--role worker", "worker", [])):
            holdfast(c, "user", "change", "ann", *words.split(), env=ADMIN)
            shown = json.loads(holdfast(c, "user", "show", "ann", "--json", env=ADMIN))
            expect((shown["role"], shown["prefixes"]) == (role, prefixes), "after %s, the user is %s", words, shown)
        holdfast(c, "user", "change", "ann", env=ADMIN, status=USAGE)
        holdfast(c, "user", "change", "ann", "--rules", "~a:* +get", env=ADMIN)
        for words, missing in ("--role reader", "--all-keys"), ("--prefix c:", "--role"):
            holdfast(c, "user", "change", "ann", *words.split(), env=ADMIN, status=USAGE, says=missing)


def test_a_rotation_rejects_another_form_of_the_password() -> None:
    with LockedCluster(1, requirepass=PASSWORD + "\n") as c:
        wait_level(c).call("ACL", "SETUSER", "u", "on", ">\ufeff" + PASSWORD + "\r\n")
        Path(c.dir, "same").write_text(PASSWORD, encoding="utf-8")
        for user in "default", "u":
            holdfast(c, "user", "rotate", user, "--now", "--password-file", "same", "--into", "users", env=ADMIN,
                     status=REFUSED, says="already has the password")
