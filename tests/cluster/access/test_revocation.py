"""Each kind of standing access ends with each kind of revocation, and outlives every other change of users."""
import itertools
import json
import shutil

from cli import holdfast
from cluster import expect, wait_for
from levels import wait_level
from logins import PASSWORD, LockedCluster, new_user
from wire import Lost, ReplyError

ADMIN = {"HOLDFAST_PASSWORD": PASSWORD}
RULES = "reset on >pw ~{u}:* &{u}:* +@all"
# What the user sends before the change, what an administrator sends after it, and what the user then sends.
ACCESS = {
    "connection": ([], [], "SET {u}:k 1"),
    "own rights": (["ACL SETUSER {u} +get"], [], "SET {u}:k 1"),
    "own password": (["ACL SETUSER {u} resetpass >own"], [], "SET {u}:k 1"),
    "stale read": (["READONLY"], [], "GET {u}:k"),
    "script": ([], [], "EVAL return\tredis.call('INCR',KEYS[1]) 1 {u}:k"),
    "transaction": (["MULTI", "SET {u}:k 1"], [], "EXEC"),
    "session": ([], [], "LOCK ACQUIRE {u}:free {session}"),
    "list": (["BLPOP {u}:k 0 &"], ["RPUSH {u}:k secret"], None),
    "stream": (["XREAD BLOCK 0 STREAMS {u}:k 0 &"], ["XADD {u}:k * f secret"], None),
    "key": (["WAITFOR {u}:k EXISTS TIMEOUT 600000 &"], ["SET {u}:k secret"], None),
    "history": (["HISTORY {u}:k FROM 0 BLOCK 0 &"], ["SET {u}:k secret"], None),
    "lock": (["LOCK ACQUIRE {u}:held {session} WAIT 600000 &"], ["LOCK BREAK {u}:held"], None),
    "job": (["QUEUE TAKE {u}:q {session} WAIT 600000 &"], ["QUEUE PUT {u}:q secret"], None),
    "channel": (["SUBSCRIBE {u}:c"], ["PUBLISH {u}:c secret"], None),
}
REVOCATIONS = (["ACL SETUSER {u} off"], ["ACL DELUSER {u}"], ["ACL DELUSER {u}", "ACL SETUSER {u} " + RULES],
               ["ACL ROTATE {u} >new 0"], ["ACL SETUSER {u} reset"], ["ACL SETUSER {u} resetkeys resetchannels"],
               ["ACL SETUSER {u} -@all"])
HARMLESS = (["ACL SETUSER {u} resetkeys resetchannels -@all ~more:* ~{u}* &{u}* +@all"], ["ACL SETUSER {u} >more"],
            ["ACL SETUSER {u} quota:100000000"], ["ACL SETUSER {u}2 on", "ACL SETUSER {u}2 reset", "ACL DELUSER {u}2"])


class Case:
    """A user with one kind of access at a follower."""

    def __init__(self, admin, holder, node, user, access, change):
        self.admin, self.user, self.access, self.change = admin, user, access, change
        self.session = None
        admin.call(*self.words("ACL SETUSER {u} " + RULES))
        admin.call(*self.words(f"LOCK ACQUIRE {{u}}:held {holder}"))
        self.wire = node.wire()
        self.wire.call("AUTH", user, "pw")
        self.session = self.wire.call("SESSION", "OPEN", "TTL", 600000)
        for line in ACCESS[access][0]:
            (self.wire.send if line.endswith("&") else self.wire.call)(*self.words(line.removesuffix(" &")))

    def words(self, line):
        return line.format(u=self.user, session=self.session).split(" ")

    def is_served(self):
        _, events, request = ACCESS[self.access]
        for line in self.change + events:
            self.admin.call(*self.words(line))
        try:
            with self.wire:
                if request is not None:
                    self.wire.send(*self.words(request))
                return not isinstance(self.wire.reply(), ReplyError)
        except Lost:
            return False


def test_each_access_and_each_change():
    with LockedCluster(2, heartbeat_ms=10) as c:
        leader = c.wait_leader()
        wait_level(c)
        follower = next(node for node in c.nodes if node is not leader)
        with leader.wire() as admin:
            holder = admin.call("SESSION", "OPEN", "TTL", 600000)
            cases = [Case(admin, holder, follower, f"u{i}x", *pair)
                     for i, pair in enumerate(itertools.product(ACCESS, REVOCATIONS + HARMLESS))]
            wrong = [(case.access, case.change) for case in cases if case.is_served() != (case.change in HARMLESS)]
            expect(not wrong, "served after a revocation, or harmed by another change: %s", wrong)


def test_a_schedule_stops_exactly_if_its_user_could_not_set_it():
    with LockedCluster(1, heartbeat_ms=10) as c, c.nodes[0].wire() as admin, c.nodes[0].wire() as user:
        wait_level(c)
        admin.call("ACL", "SETUSER", "u", "on", ">pw", "~*", "+@all")
        user.call("AUTH", "u", "pw")
        command = ("SCHEDULE", "SET", "s", "@yearly", "q")
        user.call(*command)
        categories = ["@" + name.decode() for name in admin.call("ACL", "CAT")]
        names = categories + ["schedule", "schedule|set", "schedule|get"]
        rules = [f"~* {every}@all {sign}{name}" for name in names for every, sign in ("+-", "-+")]
        for rule in rules + [f"{keys} +@all" for keys in ("~s", "~q", "~s %W~q", "~s %R~q", "%W~*", "%R~*")]:
            admin.call("ACL", "SETUSER", "u", "resetkeys", *rule.split())
            is_allowed = admin.call("ACL", "DRYRUN", "u", *command) == "OK"
            expect((b"stopped" in admin.call("SCHEDULE", "GET", "s")) != is_allowed, "%s", rule)


def test_the_cli_names_a_stopped_schedule_and_takes_it_over():
    with LockedCluster(1) as c, c.nodes[0].wire() as admin, c.nodes[0].wire() as user:
        def run(*words, **how):
            return holdfast(c, *words, env=ADMIN, **how)

        wait_level(c)
        admin.call("ACL", "SETUSER", "gone", "on", ">pw", "~*", "+@all")
        user.call("AUTH", "gone", "pw")
        user.call("SCHEDULE", "SET", "a:nightly", "@yearly", "a:q")
        advice = "holdfast schedule resume a:nightly"
        run("user", "change", "gone", "--role", "worker", "--prefix", "b:", says=advice)
        expect(advice not in run("user", "change", "gone", "--prefix", "b:,a:"), "the schedule has stayed stopped")
        run("user", "disable", "gone", says=advice)
        run("user", "remove", "gone", says=advice)
        run("schedule", "list", says="its user was removed")
        wait_for(lambda: "schedule show a:nightly" in run("status"), 20, "a note in the status")
        exported = [json.loads(line) for line in run("export").splitlines() if line.startswith("{")]
        expect([item["user_state"] for item in exported if "cron" in item] == ["removed"], "%s", exported)
        run("schedule", "pause", "a:nightly")
        run("schedule", "resume", "--all", status=1, says="stays paused")
        run("schedule", "resume", "a:nightly")
        shown = run("schedule", "list")
        expect("removed" not in shown and "paused" not in shown, "%s", shown)


def test_a_recovery_that_forgets_the_users_stops_no_schedule_and_starts_none():
    with LockedCluster(1) as c:
        node = wait_level(c)
        for name in ("kept", "gone"):
            with new_user(c, node, name, "~* +@all") as user:
                user.call("SCHEDULE", "SET", name, "@yearly", "q")
        node.call("ACL", "DELUSER", "gone")
        holdfast(c, "backup", "b.db", env=ADMIN)
        node.kill()
        shutil.rmtree(node.dir)
        holdfast(c, "recover", "apply", "b.db", "--into", node.dir, "--members", c.members(), "--forget-users")
        node.start()
        c.wait_ready()
        stopped = [name for name in ("kept", "gone") if b"stopped" in node.call("SCHEDULE", "GET", name)]
        expect(stopped == ["gone"], "%s", stopped)


def test_a_wider_role_or_prefix_disturbs_no_waiter():
    with LockedCluster(1) as c, wait_level(c).wire() as waiter:
        c.nodes[0].call("ACL", "SETUSER", "team", "on", ">pw")
        holdfast(c, "user", "change", "team", "--role", "worker", "--prefix", "a:x:", env=ADMIN)
        waiter.call("AUTH", "team", "pw")
        waiter.send("BLPOP", "a:x:list", 0)
        for wider in ("--prefix b:,a:x:", "--prefix a:,b:", "--role admin", "--all-keys"):
            holdfast(c, "user", "change", "team", *wider.split(), env=ADMIN)
        c.nodes[0].call("RPUSH", "a:x:list", "v")
        expect(waiter.reply() == [b"a:x:list", b"v"], "the waiter was not served")
