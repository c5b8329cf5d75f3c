"""Commands under `holdfast lock` fence their writes. test_every_write.py applies that rule to each command."""
import os
import signal
import subprocess

import cli
import recovery
from cluster import HOLDFAST, PATIENCE, Cluster, expect, wait_for, wait_stopped
from job_shell import LOST, REFUSED, USAGE, Shell, same, under_lock
from logins import LockedCluster, set_user
from shared_node import SharedNode

ADVICE = "--unfenced"


def after_lock(sh: Shell, *words: object) -> Shell:
    """The shell of a background process whose lock has been released."""
    with under_lock(sh, *words) as inner:
        return inner


def test_a_paused_holder_cannot_overwrite_its_successor(node: SharedNode, sh: Shell) -> None:
    """The command ignores SIGTERM and resumes before its supervisor, so only the fence can stop the write."""
    script = 'trap "" TERM; "$0" set k v1; echo $$; read go; "$0" set k v2; echo "status $?"'
    with cli.begin(node, "lock", "l", "--ttl", "1h", "--", "sh", "-c", script, HOLDFAST, stdin=subprocess.PIPE,
                   start_new_session=True) as holder:
        same(holder.stdout.readline(), "OK\n")
        holder.stdout.readline()
        os.killpg(holder.pid, signal.SIGSTOP)
        try:
            wait_stopped(lambda pid, group: group == holder.pid)
            node.advance(3601)
            sh("lock", "l", "--wait", 0, "--", HOLDFAST, "set", "k", "v3")
            print("go", file=holder.stdin, flush=True)
            last = next(line for line in holder.stdout if line.startswith("status"))
        finally:
            os.killpg(holder.pid, signal.SIGCONT)
        same((node.call("GET", "k"), last), (b"v3", f"status {LOST}\n"))
        same(holder.wait(60 * PATIENCE), LOST)


def test_each_enclosing_lock_is_checked(node: SharedNode, sh: Shell) -> None:
    """A name can contain anything, and can begin like the error about another name."""
    names = ("a", "a 1", "b:\n\r é")
    for lost in names:
        with under_lock(sh, names[0]) as a, under_lock(a, names[1], "--shared") as b, \
                under_lock(b, names[2], "--owner", "o") as c:
            c("set", "k", lost)
            node.call("LOCK", "BREAK", lost)
            c("set", "k", "late", status=LOST, error="lock '" + (lost + "'" if lost.isascii() else "b:"))
            same(c("get", "k", "--raw"), lost)


def test_a_cluster_of_the_last_level_checks_the_innermost_lock() -> None:
    with Cluster(1, feature_level_max=6) as c, under_lock(Shell(c.addresses()), "a") as a, under_lock(a, "b") as b:
        with under_lock(b, "c") as inner:
            same(inner("incr", "n"), "1\n")
            same(inner("incr", "n", "--fenced"), "2\n")
            same(inner("call", "GUARD", "b", b.env["HOLDFAST_TOKEN"], "INCR", "n"), "3\n")
        inner("incr", "n", status=LOST, error="lock 'c'")


def test_a_child_needs_none_of_the_options_of_its_lock(node: SharedNode, sh: Shell) -> None:
    with under_lock(sh, "a", "--namespace", "app") as inner:
        for options in (), ("--namespace", "other"), ("--database", 3):
            inner("set", "k", "v", *options)
    same(sorted(node.call("KEYS", "*")), [b"k", b"other:k"])
    inner("set", "k", "late", status=LOST, error="lock 'app:a'")


def test_a_lock_of_another_cluster_fences_nothing(node: SharedNode, sh: Shell) -> None:
    with LockedCluster(1) as other:
        set_user(other, "all", "reset on >hush ~* +@all")
        set_user(other, "few", "reset on >hush ~n +incrby")
        there = Shell(other.addresses())
        there.env.update(HOLDFAST_USER="all", HOLDFAST_PASSWORD="hush",
                         HOLDFAST_FENCES=after_lock(sh, "l").env["HOLDFAST_FENCES"])
        same(there("incr", "n"), "1\n")
        same(there("incr", "n", "--user", "few"), "2\n")
        with under_lock(there, "l") as both:
            same(both("incr", "n"), "3\n")
        both("incr", "n", status=LOST)


def test_a_recovery_is_the_same_cluster() -> None:
    with Cluster(1) as c:
        late = after_lock(Shell(c.addresses()), "l")
        backup = os.path.join(c.dir, "backup.db")
        late("backup", backup)
        recovery.kill_all(c)
        (successor,), _ = recovery.recovered(c, backup)
        wait_for(lambda: successor.call("SET", "k", "new"), 20, "the recovered cluster to accept writes")
        late("set", "k", "late", "--nodes", successor.address(), status=LOST)


def test_unfenced_also_applies_to_the_programs_of_a_command(node: SharedNode, sh: Shell) -> None:
    late = after_lock(sh, "gone")
    late("lock", "l", "--", HOLDFAST, "set", "k", "v", status=LOST, error=ADVICE)
    after_lock(late, "l", "--unfenced")("set", "k", "v", status=LOST, error="lock 'l'")
    late("lock", "l", "--unfenced", "--", HOLDFAST, "set", "k", "v")
    late("set", "k", "v", "--fenced", "--unfenced", status=USAGE, error="together")


def test_call_fences_only_writes(node: SharedNode, sh: Shell) -> None:
    late = after_lock(sh, "gone")
    session = node.call("SESSION", "OPEN", "TTL", 600000)
    token = late("call", "LOCK", "ACQUIRE", "l", session).strip()
    for words in ("SET k v", f"ONCE {session} 1 SET k v", f"ONCE {session} 3 ACK 2 GUARD l {token} SET k v",
                  f"GUARD l {token} SET k v", "BLPOP list 0", "PUBLISH channel m", "EVAL return 0"):
        late("call", *words.split(), status=LOST)
    for words in ("EXISTS k", "PING", "CONFIG RESETSTAT", f"SESSION KEEPALIVE {session}",
                  f"GUARD l {token} LOCK BREAK l"):
        late("call", *words.split())
    same(node.call("KEYS", "*"), [])
    with under_lock(sh, "held") as inner:
        inner("call", "GUARD", "l", token, "SET", "k", "v", status=REFUSED, error="STALETOKEN l")
        inner("call", "--namespace", "app", "GUARD", "app:l", 1, "GUARD", "l", 1, "SET", "app:k", "v", status=USAGE)


def test_bulk_writes_and_imports_are_fenced(node: SharedNode, sh: Shell) -> None:
    export, backup = os.path.join(node.dir, "keys.jsonl"), os.path.join(node.dir, "backup.db")
    late = after_lock(sh, "gone")
    sh("set", "k", "v")
    late("export", export)
    late("backup", backup)
    late("del", "--prefix", "k", status=LOST)
    late("queue", "put", "q", "--lines", stdin=b"a\nb\n", status=LOST)
    late("limit", "rate", "--rate", 1, "--wait", "1m", status=LOST)
    for words in ("import", export), ("restore", backup), ("restore", backup, "--prefix", "k"):
        sh("del", "k")
        late(*words, status=LOST, error=ADVICE)
        same(node.call("KEYS", "*"), [])
        with under_lock(sh, "held") as inner:
            inner(*words)
        same(node.call("GET", "k"), b"v")


def test_permissions() -> None:
    with LockedCluster(1) as c:
        sh = Shell(c.addresses())
        sh.env.update(HOLDFAST_USER="app", HOLDFAST_PASSWORD="hush")
        set_user(c, "app", "reset on >hush ~* +session +once +lock +set +del +info")
        set_user(c, "stranger", "reset on >hush ~k +set")
        with under_lock(sh, "l") as inner:
            inner("set", "k", "v")
            inner("call", "SET", "k", "v")  # Without COMMAND INFO, any command may be a write.
            inner("call", "INFO", "server")
            inner("set", "k", "v", "--user", "stranger", status=REFUSED, error=ADVICE)
            inner("set", "k", "v", "--user", "stranger", "--unfenced")
        inner("call", "SET", "k", "v", status=LOST)


def test_a_user_over_its_quota_can_delete_under_a_lock() -> None:
    with LockedCluster(1) as c:
        sh = Shell(c.addresses())
        sh.env.update(HOLDFAST_USER="app", HOLDFAST_PASSWORD="hush")
        set_user(c, "app", "reset on >hush ~a:* +@all -@admin quota:1kb")
        with under_lock(sh, "a:lock") as inner:
            c.nodes[0].call("SET", "a:big", "x" * 5000)
            wait_for(lambda: b"quota" in sh.start("set", "a:more", "v").communicate()[1], 20, "the quota to apply")
            same(inner("del", "a:big"), "1\n")


def test_a_malformed_variable_is_rejected(node: SharedNode, sh: Shell) -> None:
    too_many = " ".join(f"ab:{token}:6c" for token in range(1, 1026))
    for value in ("l", "ab:1", "ab:1:", "ab:0:6c", "ab::6c", "ab:-1:6c", "ab:1:6", "ab:1:6x", "xy:1:6c", "ab:1:6c:",
                  "ab:1:6c l", "a" * 99 + ":1:6c", "ab:" + "9" * 30 + ":6c", "ab:1:" + "6c" * 513, too_many):
        sh.env["HOLDFAST_FENCES"] = value
        sh("incr", "n", status=USAGE, error="HOLDFAST_FENCES")
    expect(node.call("GET", "n") is None, "a write was executed")
    sh("lock", "l", "--", "true", status=USAGE, error=ADVICE)
    sh("ping")
    sh("incr", "n", "--unfenced")
    sh.env["HOLDFAST_FENCES"] = ""
    sh("incr", "n")
