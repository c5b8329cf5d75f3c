"""`holdfast versions`, `holdfast get --at` and `holdfast revert`."""
import getpass
import os
import pty
import socket
from collections.abc import Callable
from typing import Any

from cli import begin, holdfast
from cluster import Cluster, expect
from fakes import fakes
from job_shell import ESCAPED, HOSTILE, NO, REFUSED, USAGE, Shell, losing_reply, same
from levels import wait_level
from logins import PASSWORD, LockedCluster
from recovery import kill_all
from shared_node import SharedNode

CONFLICT, LOST = 10, 122
OPERATOR = f"{os.environ.get('SUDO_USER') or getpass.getuser()}@{socket.gethostname()}"


def column(sh: Shell, field: str, *words: object) -> list[Any]:
    return [version[field] for version in sh.json("versions", "list", *words)]


def write(sh: Shell, key: str | bytes, value: str | bytes, *options: object) -> int:
    """Returns the revision."""
    sh("set", key, value, *options)
    return column(sh, "revision", key)[0]


def answer_question(node: SharedNode, typed: bytes, *words: object,
                    meanwhile: Callable[[], object] = lambda: None) -> tuple[int, str]:
    keyboard, terminal = pty.openpty()
    with begin(node, "--timeout", 30, *words, stdin=terminal) as process:
        said = ""
        while not said.endswith("[y/N] "):
            letter = process.stdout.read(1)
            expect(letter, "%s did not ask: %s", words, said)
            said += letter
        meanwhile()
        os.write(keyboard, typed)
        said += process.stdout.read()
    os.close(keyboard)
    os.close(terminal)
    return process.returncode, said


def test_find_and_undo_a_change_after_all_nodes_were_killed() -> None:
    with LockedCluster() as c:
        wait_level(c)

        def user(name: str, *words: object, **expected: Any) -> str:
            login = {"HOLDFAST_USER": name, "HOLDFAST_PASSWORD_FILE": f"{c.dir}/users/{name}.password"}
            return holdfast(c, *words, env=login if name else {"HOLDFAST_PASSWORD": PASSWORD}, **expected)

        for name, role in (("alice", "worker"), ("bob", "worker"), ("eve", "reader")):
            user("", "user", "add", name, "--role", role, "--prefix", "flags:", "--into", "users")
        for prefix in ("flags:", "secret:"):
            user("", "versions", "keep", prefix)
        user("", "set", "secret:token", "1")
        user("alice", "set", "flags:checkout", "on")
        user("bob", "set", "flags:checkout", "off")
        kill_all(c)
        c.start()

        latest = user("eve", "versions", "list", "--prefix", "flags:").splitlines()[1].split()
        same(latest[-4:], ["bob", OPERATOR, "set", "flags:checkout"])
        off, on = (line.split() for line in user("eve", "versions", "list", "flags:checkout").splitlines()[1:])
        same((off[-4], off[-1], on[-4], on[-1]), ("bob", "off", "alice", "on"))
        for moment in (on[0], " ".join(on[1:4])):
            same(user("eve", "get", "flags:checkout", "--at", moment), "on\n")
        user("eve", "revert", "--prefix", "flags:", "--to", on[0], "--dry-run", says="-off\n+on\n")
        expect("secret:" not in user("eve", "versions", "keep", says="flags:"), "a reader sees a foreign rule")
        for name, words in (("eve", "revert flags:checkout"), ("eve", f"revert --prefix flags: --to {on[0]}"),
                            ("alice", "versions keep flags:x"), ("alice", "versions stop flags:"),
                            ("alice", "versions erase flags:checkout"), ("alice", "versions list secret:token"),
                            ("alice", "versions list --prefix secret:"), ("alice", "revert secret:token"),
                            ("alice", f"get secret:token --at {off[0]}"), ("alice", f"revert --prefix s --to {on[0]}")):
            user(name, *words.split(), status=REFUSED, says="NOPERM")
        user("alice", "revert", "flags:checkout", says=f"reverted to revision {on[0]}")
        same(user("eve", "get", "flags:checkout"), "on\n")
        same(user("eve", "versions", "list", "flags:checkout").splitlines()[1].split()[-4:],
             ["alice", OPERATOR, "revert", "on"])
        user("bob", "revert", "--prefix", "flags:", "--to", off[0], says="reverted 1 key\n")


def test_rules_and_advice(node: SharedNode, sh: Shell) -> None:
    same(sh("versions", "keep", error="holdfast versions keep PREFIX"), "")
    sh("set", "a b", "old")
    for words in (["revert"], ["versions", "list"], ["get", "--at", "1h"]):
        sh(*words, "a b", "-d", 2, status=REFUSED, error="holdfast versions keep 'a b' --database 2\n")
    same(sh("versions", "keep", "a", "--last", 5, "--for", "2d").splitlines()[1].split()[:3], ["a*", "5", "2d"])
    sh("versions", "keep", "a", "--last", 7)
    same([(r["prefix"], r["last"], r["for"]) for r in sh.json("versions", "keep")], [("a", 7, 2 * 86400000)])
    sh("get", "a b", "--at", "1h", status=REFUSED, error="holdfast versions list 'a b'\n")
    sh("revert", "--prefix", "a", "--to", "1h", status=REFUSED, error="holdfast versions list --prefix a\n")
    sh("set", "a b", "leaked")
    expect(" before 2" in sh("versions", "list", "a b").splitlines()[2], "the older value has an exact time")
    for words in (("erase", "a b"), ("stop", "a")):
        same(answer_question(node, b"n\n", "versions", *words)[0], NO)
    same(sh.json("versions", "erase", "a b"), [{"erased": 2}])
    expect("no value is kept" in sh("versions", "list", "a b"), "an erased version has a value")
    same(answer_question(node, b"y\n", "versions", "stop", "a")[0], 0)
    sh("versions", "stop", "a", status=NO, error="no rule")
    for words in ("versions stop ", "versions keep --last 3", "versions keep a --last 10001", "versions list",
                  "versions list k --prefix k", "revert", "revert k --skip", "revert --prefix k",
                  "get --prefix k --at 1", "revert k --prefix k --to 1", "revert --prefix k --to 1 --if-absent",
                  "versions keep a --for 3651d", "revert --prefix  --to 1"):
        sh(*words.split(" "), status=USAGE)


def test_lower_limits_need_confirmation_on_a_terminal(node: SharedNode, sh: Shell) -> None:
    def keep_unasked(*words: object) -> None:
        keyboard, terminal = pty.openpty()
        os.write(keyboard, b"n\n")
        with begin(node, "versions", "keep", *words, stdin=terminal) as process:
            same((words, "[y/N]" in process.stdout.read(), process.wait()), (words, False, 0))
        os.close(keyboard)
        os.close(terminal)

    keep_unasked("f:", "--last", 500)
    for value in range(5):
        sh("set", "f:a:k", value)
    for words in ("f: --last 2", "f: --for 1d", "f:a: --last 0", "f:a:"):
        status, said = answer_question(node, b"n\n", "versions", "keep", *words.split())
        expect(status == NO and "instead of --last 500 --for 90d" in said, "%s: %s", words, said)
    for words in ("f:", "f: --last 600", "f:unused: --last 0", "f: --last 5 --yes"):
        keep_unasked(*words.split())
    same(len(column(sh, "value", "f:a:k")), 5)
    same(answer_question(node, b"y\n", "versions", "keep", "f:", "--last", 3)[0], 0)
    sh("versions", "keep", "f:", "--last", 2)
    same(column(sh, "value", "f:a:k"), ["4", "3"])
    with Cluster(1) as c:
        leader = wait_level(c)
        for words in ("VERSIONS KEEP f:", "SET f:k 1", "ACL SETUSER default -versions|rules"):
            leader.call(*words.split())
        same(answer_question(c, b"n\n", "versions", "keep", "f:", "--last", 1)[0], NO)


def test_a_plan_shows_lifetimes_and_what_it_leaves_alone(node: SharedNode, sh: Shell) -> None:
    sh("versions", "keep", "t:")
    sh("set", "t:ended", "on", "--ttl", "10m")
    good = write(sh, "t:loses", "on")
    node.advance(3600)
    sh("set", "t:loses", "off", "--ttl", "1h")
    sh("set", "t:ended", "off")
    node.call("VSET", "t:host", "up", "SESSION", node.call("SESSION", "OPEN", "TTL", 600000))
    revert = ("revert", "--prefix", "t:", "--to", good)
    plan = sh(*revert, "--dry-run", error="leaving alone 't:host': it is an ephemeral key")
    expect("-off\nthe TTL of that version has ended" in plan and " now, none afterward\n" in plan, "%s", plan)
    for start in ("deleted", "the key stays absent"):
        expect(sh("revert", "t:ended", "--to", good).startswith(start + ", because the TTL of revision"), start)
    same(sh(*revert, error="keys skipped: 1"), "reverted 1 key\n")
    same(node.call("MGET", "t:ended", "t:loses", "t:host"), [None, b"on", b"up"])


def test_a_revert_below_level_7_is_refused_where_it_would_be_wrong() -> None:
    with Cluster(1, feature_level_max=6, manual_clock="yes") as c:
        node = wait_level(c, 6)
        for words in ("VERSIONS KEEP t:", "VERSIONS KEEP one: LAST 1", "SET t:ended on EX 60"):
            node.call(*words.split())
        good = node.call("VSET", "t:plain", "on")
        node.call("MSET", "t:ended", "off", "t:plain", "off", "one:new", 1)
        node.call("CLOCK", "ADVANCE", 70000)
        for words in (["t:ended"], ["--prefix", "t:", "--to", good]):
            for options in ([], ["--dry-run"]):
                holdfast(c, "revert", *words, *options, status=REFUSED, says="whose TTL has ended would return")
        holdfast(c, "revert", "--prefix", "one:", "--to", good, status=REFUSED, says="use --skip")
        same(node.call("MGET", "t:ended", "t:plain"), [b"off", b"off"])
        holdfast(c, "revert", "t:ended", "--accept-loss")
        node.call("ACL", "SETUSER", "blind", "on", ">password", "~*", "+@all", "-versions|diff", "-info")
        holdfast(c, "revert", "--prefix", "t:p", "--to", good, says="reverted 1 key",
                 env=dict(HOLDFAST_USER="blind", HOLDFAST_PASSWORD="password"))


def test_a_prefix_without_a_rule_has_no_empty_list(node: SharedNode, sh: Shell) -> None:
    sh("versions", "keep", "t:a:")
    for prefix in ("t:", "t:a:b"):
        sh("versions", "list", "--prefix", prefix, error="no changes are recorded")
    sh("versions", "list", "--prefix", "typo:", status=REFUSED, error="no rule keeps versions")


def test_the_defaults_of_a_longer_rule_delete_no_versions_in_a_script(node: SharedNode, sh: Shell) -> None:
    sh("versions", "keep", "t:", "--last", 500)
    sh("set", "t:a:k", "on")
    sh("versions", "keep", "t:a:", status=REFUSED, error="the default limits would delete versions")
    sh("versions", "keep", "t:a:", "--last", 5)


def test_every_write_names_its_client(node: SharedNode, sh: Shell) -> None:
    sh("versions", "keep", "n:")
    for words in ("set n:k 1", "incr n:k", "set n:k 3 --if-value 2", "del n:k", "call SET n:k 4", "del --prefix n:",
                  "ephemeral n:k 5 -- true", "set n:k 6", "call FLUSHALL"):
        sh(*words.split())
    same({v["client"] for v in sh.json("versions", "list", "n:k") if v["event"] != "expired"}, {OPERATOR})
    sh.env["SUDO_USER"] = "Jo Doe"
    sh("set", "n:k", 7)
    same(column(sh, "client", "n:k")[0], f"Jo_Doe@{socket.gethostname()}")
    node.call("ACL", "SETUSER", "nameless", "on", ">hush", "~*", "+@all", "-client")
    holdfast(node, "set", "n:k", 8, env={"HOLDFAST_USER": "nameless", "HOLDFAST_PASSWORD": "hush"})
    same(sh("versions", "list", "n:k").splitlines()[1].split()[-3].split(":")[0], socket.gethostname())  # The session.


def test_revert_is_an_ordinary_write(node: SharedNode, sh: Shell) -> None:
    def scoped(words: str, **expected: Any) -> str:
        return sh(*words.split(), "--namespace", "app", "--database", 3, **expected)

    for words in ("versions keep c:", "set c:k 1 --type int", "set c:k 2 --type int"):
        scoped(words)
    same(sh("versions", "keep"), "")
    same(scoped("revert c:k --dry-run").splitlines()[::3], ["--- c:k (now)", "+1"])
    for condition in ("--if-absent", "--if-version 1", "--if-value 1", "--if-value 2 --if-type str"):
        scoped(f"revert c:k {condition}", status=CONFLICT, error="not changed")
    for condition, value in (("--if-value 2", 1), ("--if-present", 2), ("--if-value 2 --if-type int", 1)):
        scoped(f"revert c:k {condition}")
        version, now = scoped("get c:k --with-version").split()
        same(int(now), value)
    scoped(f"revert c:k --if-version {version}")
    scoped("del c:k")
    scoped("revert c:k --if-present", status=CONFLICT)
    scoped("revert c:k --if-absent")
    with losing_reply(node, b"REVERT") as lossy:
        same(lossy("revert", "app:c:k", "-d", 3), "deleted, because the key did not exist then\n")
    scoped("get c:k", status=NO)

    token = node.call("LOCK", "ACQUIRE", "deploy", node.call("SESSION", "OPEN", "TTL", 600000))
    sh.env.update(HOLDFAST_LOCK="deploy", HOLDFAST_TOKEN=str(token))
    writes = ("revert c:k --fenced", f"revert --prefix c: --to {version} --fenced")
    for words in writes:
        scoped(words + " --dry-run")
        scoped(words)
    sh("lock", "break", "deploy")
    for words in writes:
        scoped(words, status=LOST, error="no longer held")
    same(scoped("get c:k"), "1\n")


def test_a_prefix_of_several_pages(node: SharedNode, sh: Shell) -> None:
    def fill(value: str) -> None:
        node.call("MSET", *(word for i in range(1100) for word in (f"p:{i}", value)))

    sh("versions", "keep", "p:", "--last", 2000)
    fill("old")
    node.advance(3600)
    fill("new")
    sh("del", "p:5")
    node.call("RPUSH", "p:list", "x")
    sh("set", "p:added", "x")
    same(column(sh, "key", "--prefix", "p:")[:3], ["p:added", "p:list", "p:5"])
    sh("get", "p:list", "--at", "1ms", status=NO, error="did not exist then")
    sh("get", "p:list", "--at", column(sh, "revision", "p:list")[0], status=REFUSED, error="no value is kept")
    revert = ("revert", "--prefix", "p:", "--to", "30m")
    same(len(sh.json(*revert, "--dry-run", status=REFUSED, error="--skip")), 1102)
    sh(*revert, "--dry-run", "--skip", error="cannot revert 'p:list'")
    sh(*revert, status=REFUSED)
    same(answer_question(node, b"\n", *revert, "--skip")[0], NO)
    same(answer_question(node, b"y\n", *revert, "--skip", meanwhile=lambda: sh("set", "p:1", "late"))[0], CONFLICT)
    status, said = answer_question(node, b"y\n", *revert, "--skip", meanwhile=lambda: node.advance(3600))
    expect(status == 0 and "-late\n+old\n" in said and "reverted 1101 keys\n" in said, "%s", said[-500:])
    same(node.call("MGET", "p:1", "p:5", "p:added"), [b"old", b"old", None])
    with node.wire() as wire:
        wire.pipeline([("INCR", "p:n")] * 1100)
    same(column(sh, "value", "p:n"), [str(n) for n in range(1100, 0, -1)])


def test_differences_are_readable_and_stay_text(node: SharedNode, sh: Shell) -> None:
    def difference(then: str | bytes, now: str | bytes, *options: str) -> list[str]:
        sh("set", "d:k", then, *options)
        sh("set", "d:k", now, *options)
        return sh("revert", "d:k", "--dry-run").splitlines()[2:]

    sh("versions", "keep", "d:")
    same(difference("\n".join("abcdefghijk"), "\n".join("abcdeXghijk")),
         ["...", " c", " d", " e", "-X", "+f", " g", " h", " i", "..."])
    same(difference("a\n", "a"), [" a", "+"])
    same(difference(r'{"a":[0.1,2],"b":"\",{"}', r'{"a":[0.1,3],"b":"\",{"}', "--json"),
         [" {", '   "a":[', "     0.1,", "-    3", "+    2", "   ],", r'   "b":"\",{"', " }"])
    sh("set", "d:k", 5, "--type", "int")
    sh("set", "d:k", 5, "--type", "str")
    sh("revert", "d:k", "--dry-run", "--if-value", 5)
    expect("(now, str)" in sh("revert", "d:k", "--dry-run"), "a change of the type is not shown")
    key = b"d:" + HOSTILE
    revision = write(sh, key, HOSTILE)
    sh("del", key)
    for words in (("versions", "list", key), ("versions", "list", "--prefix", "d:"), ("revert", key, "--dry-run")):
        shown = sh(*words)
        expect(ESCAPED in shown and "\x1b" not in shown, "%s printed %r", words, shown)
    same(os.fsencode(sh("get", key, "--at", revision, "--raw")), HOSTILE)
    same(sh.json("get", key, "--at", revision)[0]["value"], {"hex": HOSTILE.hex()})


def test_moments() -> None:
    requests = []
    with fakes(None) as (fake,):
        usual = fake.answer
        fake.answer = lambda args: (requests.append(args) or b"$-1\r\n") if args[0] == "VERSIONS" else usual(args)
        sh = Shell(fake.address())
        sh.env["TZ"] = "CET-1CEST,M3.5.0,M10.5.0/3"
        for text, target in (("17", "REVISION 17"), ("1.5h", "AGO 5400000"), ("2020-01-01 +01", "TIME 1577833200000"),
                             ("2020-07-01 2:00 +0200", "TIME 1593561600000"),
                             ("2020-07-01T00:00:00.25Z", "TIME 1593561600250"),
                             ("2020-06-30 18:30-05:30", "TIME 1593561600000"), ("yesterday 14:00", "TIME "),
                             ("1h30m", "AGO 5400000"), ("1 hour ago", "AGO 3600000"), ("1w", "AGO 604800000"),
                             ("3\u00a0min\u00a0ago", "AGO 180000"), ("0s", "AGO 0")):
            sh("get", "k", "--at", text, status=NO)
            expect(" ".join(requests[-1][3:]).startswith(target), "%s was sent as %s", text, requests[-1])
        for text, error in (("2020-10-25 02:30", "'2020-10-25 02:30:00.000 +0200' or '2020-10-25 02:30:00.000 +0100'"),
                            ("2020-03-29 02:30", "does not exist"), ("2999-01-01 Z", "future"),
                            ("2020-02-30", "invalid"),
                            ("2020-01-01 24:00", "invalid"), ("1.5", "invalid"), ("", "invalid"),
                            ("1:00 CET", "invalid"), ("1M", "invalid"), ("5 ago", "invalid"), ("36501d", "36500d")):
            sh("get", "k", "--at", text, status=USAGE, error=error)
