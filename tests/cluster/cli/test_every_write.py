"""Rules that hold for every command that writes. A new command fails these tests until it is in one of the lists."""
import shlex

import help_pages
from cluster import expect, wait_for
from job_shell import LOST, Shell, losing_reply, same, under_lock
from logins import LockedCluster, set_user
from shared_node import SharedNode

# A command line, a word of its write, and its output, which a repeated write would change in most cases.
WRITES = [
    ("versions keep k", "KEEP", None),
    ("set k 1 --nx", "SET", "OK"),
    ("incr k", "INCRBY", "2"),
    ("set k 3 --if-value 2", "VSET", "OK"),
    ("set k 4 --type int --if-value 3", "VSET", "OK"),
    ("revert k", "REVERT", None),
    ("del k --if-value 3 --if-type int", "EVAL", "1"),
    ("set k 5", "SET", "OK"),
    ("del k", "DEL", "1"),
    ("versions erase k --yes", "ERASE", None),
    ("versions stop k --yes", "STOP", None),
    ("limit rate --rate 1 --per 1d", "LIMIT", "allowed, 0 left"),
    ("del --prefix ra", "DEL", "1"),
    ("call INCR app:n", "ONCE", "1"),
    ("lock l -- echo ran", "REQUEST", "ran"),
    ("lock acquire l --owner o --ttl 1h", "REQUEST", None),
    ("lock extend l --owner o --ttl 2h", "EXTEND", "1"),
    ("lock release l --owner o", "RELEASE", "1"),
    ("lock acquire l --owner o --ttl 1h", "REQUEST", None),
    ("lock break l", "BREAK", "1"),
    ("ephemeral e 1 --wait 0 -- echo ran", "VSET", "ran"),
    ("queue put q a", "PUT", "auto-1"),
    ("queue cancel q auto-1", "CANCEL", "1"),
    ("queue retry q auto-1", "RETRY", "1"),
    ("queue pause q", "PAUSE", "OK"),
    ("queue resume q", "RESUME", "OK"),
    ("queue work q --until-empty -- cat", "COMPLETE", "a"),
    ("queue remove q auto-1", "REMOVE", "1"),
    ("queue config q attempts=2", "CONFIG", None),
    ("schedule set s @yearly q", "SET", "OK"),
    ("schedule run s", "RUN", None),
    ("schedule pause s", "PAUSE", "OK"),
    ("schedule resume s", "RESUME", "OK"),
    ("schedule delete s", "DELETE", None),
    ("schedule due d 36500d", "DUE", ""),
    ("queue delete q --force", "DELETE", None),
    ("workflow start w 1 --output json", "CREATE", '{"name":"w:1","id":"1","created":true}'),
    ("workflow signal w:1 go --id 1", "SIGNAL", "stored"),
    ("workflow cancel w:1", "CANCEL", "OK"),
    ("workflow delete w:1", "DELETE", None),
    ("workflow skip asleep --step 1", "SKIP", "OK"),
    ("workflow retry stopped", "RETRY", None),
]
READS = {"get", "keys", "wait", "watch", "list", "info", "show", "jobs", "errors", "now"}
WITHOUT_NAMES = {"session", "test"}
NEVER_FENCED = ("lock ", "queue work ")


def prepare_runs(node: SharedNode) -> None:
    session = node.call("SESSION", "OPEN", "TTL", 600000)
    token = node.call("WORKFLOW", "START", "app:asleep", session)[5]
    node.call("WORKFLOW", "SLEEP", "app:asleep", token, 1, "nap", 3600000)
    token = node.call("WORKFLOW", "START", "app:stopped", session)[5]
    node.call("WORKFLOW", "STEP", "app:stopped", token, 1, "pay", "IFINTERRUPTED", "STOP")
    node.call("SESSION", "CLOSE", session)
    node.call("WORKFLOW", "START", "app:stopped", node.call("SESSION", "OPEN", "TTL", 600000))


def test_every_command_is_listed() -> None:
    overview = help_pages.read_page()
    names = [name for group in help_pages.command_groups(overview)[:3] for name in overview.terms(group)]
    for page in (page for name in names if name not in WITHOUT_NAMES for page in help_pages.pages_of(name)):
        is_listed = any(tuple(line.split()[:len(page.words)]) == page.words for line, _, _ in WRITES)
        expect(is_listed or page.words[-1] in READS, "%s is not in WRITES", page.words)


def test_a_lost_reply_neither_fails_nor_repeats_a_write(node: SharedNode) -> None:
    prepare_runs(node)
    for line, word, output in WRITES:
        with losing_reply(node, word.encode()) as lossy:
            printed = lossy("--namespace=app", *shlex.split(line)).strip()
        expect(output in (None, printed), "%s printed %r", line, printed)


def test_the_variable_puts_every_write_into_its_namespace(node: SharedNode, sh: Shell) -> None:
    prepare_runs(node)
    sh.env["HOLDFAST_NAMESPACE"] = "app"
    node.call("ACL", "SETUSER", "app", "on", ">hush", "~app:*", "+@all")  # Any other name is denied.
    sh.env.update(HOLDFAST_USER="app", HOLDFAST_PASSWORD="hush")
    for line, _, output in WRITES:
        printed = sh(*shlex.split(line)).strip()
        expect(output in (None, printed), "%s printed %r", line, printed)


def test_a_held_lock_admits_every_write(node: SharedNode, sh: Shell) -> None:
    prepare_runs(node)
    with under_lock(sh, "outer") as outer, under_lock(outer, "inner") as inner:
        for line, _, output in WRITES:
            printed = inner("--namespace=app", *shlex.split(line)).strip()
            expect(output in (None, printed), "%s printed %r", line, printed)


def test_a_lost_lock_rejects_every_write(node: SharedNode, sh: Shell) -> None:
    """Many of the outputs would be different if the rejected write had taken effect."""
    prepare_runs(node)
    with under_lock(sh, "gone") as late:
        late.env["HOLDFAST_NAMESPACE"] = "app"
    for line, _, output in WRITES:
        words = shlex.split(line)
        if not line.startswith(NEVER_FENCED):
            late(*words, status=LOST, error="lock 'gone' is no longer held")
            words.insert(0, "--unfenced")
        printed = late(*words).strip()
        expect(output in (None, printed), "%s printed %r", line, printed)


def test_a_loop_leaves_no_sessions(node: SharedNode, sh: Shell) -> None:
    """The node's clock is stopped, so no session expires."""
    for n in range(1, 101):
        same(sh("incr", "n"), f"{n}\n")
    sh("del", "missing", status=1)
    wait_for(lambda: node.call("SESSION", "LIST") == [], 20, "the sessions to end")


def test_a_write_needs_no_permission_for_sessions() -> None:
    with LockedCluster(1) as c:
        sh = Shell(c.addresses())
        sh.env.update(HOLDFAST_USER="app", HOLDFAST_PASSWORD="hush")
        for n, rules in enumerate(("", "+session", "+once", "+session +once"), 1):
            set_user(c, "app", "reset on >hush ~* +incrby " + rules)
            same(sh("incr", "n"), f"{n}\n")
            sh("set", "k", "v", status=5, error="'set'")


def test_a_script_that_replies_noperm_runs_once(node: SharedNode, sh: Shell) -> None:
    sh("call", "EVAL", "redis.call('INCR', KEYS[1]) return redis.error_reply('NOPERM not yours')", 1, "n", status=5,
       error="not yours")
    same(node.call("GET", "n"), b"1")


def test_a_user_over_its_quota_can_delete() -> None:
    with LockedCluster(1) as c:
        sh = Shell(c.addresses())
        sh.env.update(HOLDFAST_USER="app", HOLDFAST_PASSWORD="hush")
        set_user(c, "app", "reset on >hush ~a:* +@all -@admin quota:1kb")
        c.nodes[0].call("SET", "a:big", "x" * 5000)

        def is_rejected() -> bool:
            process = sh.start("set", "a:more", "v")
            return b"quota" in process.communicate()[1]

        wait_for(is_rejected, 20, "the quota to apply")
        same(sh("del", "a:big"), "1\n")
