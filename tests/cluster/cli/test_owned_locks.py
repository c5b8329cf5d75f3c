"""`holdfast lock` with --owner, and the requests that it sends."""
import contextlib
import json
import os
import signal
import subprocess
from collections.abc import Iterator
from typing import Any

import cli
from cluster import HOLDFAST, PATIENCE, Cluster, expect, wait_for
from job_shell import losing_reply
from logins import LockedCluster, set_user
from lua_hosts import hold

NO, USAGE, REFUSED, TAKEN, LOST, FAILED = 1, 2, 5, 121, 122, 123
OWNER = "--owner", "run", "--ttl", "1h"


def lock_info(c: Cluster) -> Any:
    """The holders and waiters of the lock `l`."""
    process = cli.begin(c, "--timeout", 30, "-o", "json", "lock", "info", "l", stderr=subprocess.DEVNULL)
    return json.loads(process.communicate()[0] or '{"holders": [], "waiters": []}')


def depths(c: Cluster) -> list[int]:
    return [holder["depth"] for holder in lock_info(c)["holders"]]


@contextlib.contextmanager
def running(c: Cluster, *words: str, **how: Any) -> Iterator[subprocess.Popen[str]]:
    with cli.begin(c, *words, stdin=subprocess.PIPE, **how) as process:
        try:
            yield process
        finally:
            process.kill()


@contextlib.contextmanager
def holding(c: Cluster, *options: str) -> Iterator[subprocess.Popen[str]]:
    """Yields a `holdfast lock l` whose command has started, and runs until its input is closed."""
    with running(c, "lock", "l", *options, "--", "sh", "-c", "echo started; exec cat") as process:
        expect(process.stdout.readline() == "started\n", "the command did not start")
        yield process


def expect_exit(process: subprocess.Popen[str], status: int, says: str = "") -> None:
    output = process.communicate(timeout=60 * PATIENCE)[0]
    expect(process.returncode == status and says in output, "it exited with %d: %s", process.returncode, output)


def test_a_lock_outlives_its_process(node: Cluster) -> None:
    token = int(cli.holdfast(node, "lock", "acquire", "l", *OWNER))
    expect(cli.answer(node, "lock", "acquire", "l", *OWNER, "--held") == {"token": token}, "the owner did not enter")
    cli.holdfast(node, "lock", "l", "--wait", 0, "--", "true", status=TAKEN)
    cli.holdfast(node, "lock", "acquire", "l", "--owner", "other", "--ttl", "1h", "--wait", 0, status=TAKEN)
    cli.holdfast(node, "lock", "acquire", "l", *OWNER, "--shared", status=REFUSED, says="LOCKMODE")
    cli.holdfast(node, "lock", "info", "l", says="owner=run")
    expect(cli.answer(node, "lock", "list")[0]["token"] == token, "the lock is not listed")

    cli.holdfast(node, "lock", "extend", "l", "--owner", "other", "--ttl", "7d", status=NO, says="not held by owner")
    cli.holdfast(node, "lock", "release", "l", "--owner", "other", status=NO, says="not held by owner")
    expect(cli.answer(node, "lock", "extend", "l", "--owner", "run", "--ttl", "2h") == {"extended": 1}, "no extension")
    expect(lock_info(node)["holders"][0]["left"] > 3600 * 1000, "the lease was not extended")
    expect(cli.answer(node, "lock", "release", "l", "--owner", "run") == {"released": 1}, "no release")
    cli.holdfast(node, "lock", "acquire", "l", *OWNER, "--held", status=LOST, says="not held by owner")
    said = cli.holdfast(node, "lock", "l", *OWNER, "--held", "--", "echo", "ran", status=LOST)
    expect("ran" not in said and depths(node) == [], "--held acquired a free lock: %s", said)


def test_a_command_leaves_only_its_own_entry(node: Cluster) -> None:
    script = 'echo $HOLDFAST_LOCK $HOLDFAST_TOKEN; "$0" set k v --fenced; exit 3'
    token = int(cli.holdfast(node, "lock", "acquire", "l", *OWNER))
    said = cli.holdfast(node, "lock", "l", *OWNER, "--held", "--", "sh", "-c", script, HOLDFAST, status=3)
    expect(said == f"l {token}\nOK\n" and depths(node) == [1], "the command printed %s", said)
    cli.holdfast(node, "lock", "release", "l", "--owner", "run")
    with holding(node, *OWNER) as first, holding(node, *OWNER) as second:
        expect_exit(first, 0)
        expect(depths(node) == [1], "the first command took the lock from the second")
        second.terminate()
        second.wait(60 * PATIENCE)
        expect_exit(second, 128 + signal.SIGTERM)
    expect(depths(node) == [], "the last command did not release the lock")


def test_a_command_extends_its_lease_and_stops_without_it() -> None:
    with Cluster(1) as c:
        with holding(c, *OWNER) as held:
            cli.holdfast(c, "lock", "release", "l", "--owner", "run")
            held.wait(60 * PATIENCE)
            expect_exit(held, LOST, "was released")
        with holding(c, "--owner", "run", "--ttl", "2s") as held:
            wait_for(lambda: lock_info(c)["holders"][0]["held"] > 2500, 30, "the lock to outlast its first lease")
            c.nodes[0].pause()
            held.wait(60 * PATIENCE)
            expect_exit(held, LOST, "the lease could not be renewed")


def test_a_wait_may_be_longer_than_the_lease() -> None:
    with Cluster(1) as c:
        session = hold(c, "l")
        cli.holdfast(c, "lock", "acquire", "l", *OWNER, "--wait", "50ms", status=TAKEN)
        with running(c, "lock", "l", "--owner", "run", "--ttl", "1s", "--", "echo", "ran") as waiter:
            wait_for(lambda: any(w["waiting"] > 1200 for w in lock_info(c)["waiters"]), 30, "a wait beyond the lease")
            c.nodes[0].call("SESSION", "CLOSE", session)
            expect_exit(waiter, 0, "ran")
        expect(depths(c) == [], "the lock was not released")


def test_a_holder_and_a_waiter_survive_the_leader() -> None:
    with Cluster(3) as c, holding(c, "--owner", "first", "--ttl", "1m") as held:
        with running(c, "lock", "acquire", "l", *OWNER, "--wait", "5m") as waiter:
            token = wait_for(lambda: lock_info(c)["waiters"], 30, "the request to be queued")[0]["token"]
            c.leader().kill()
            wait_for(lambda: lock_info(c)["holders"], 30, "a new leader")
            expect_exit(held, 0)
            expect_exit(waiter, 0, f"{token}\n")
        expect(depths(c) == [1], "the entries are %s", depths(c))


def test_a_terminated_waiter_leaves_no_lock(node: Cluster) -> None:
    session = hold(node, "l")
    with running(node, "lock", "acquire", "l", *OWNER) as waiter:
        wait_for(lambda: lock_info(node)["waiters"], 30, "the request to be queued")
        waiter.terminate()
        expect_exit(waiter, -signal.SIGTERM)
    node.call("SESSION", "CLOSE", session)
    expect(depths(node) == [], "the lock was granted to a terminated waiter")
    with losing_reply(node, b"REQUEST", hangs=True) as relay:
        with running(node, "--nodes", relay.nodes, "lock", "acquire", "l", *OWNER, start_new_session=True) as waiter:
            wait_for(lambda: depths(node) == [1], 30, "the grant whose reply is lost")
            os.killpg(waiter.pid, signal.SIGTERM)
            expect_exit(waiter, -signal.SIGTERM)
    expect(depths(node) == [], "a grant that nobody saw was left behind")


def test_lost_replies_are_not_counted_twice(node: Cluster) -> None:
    with losing_reply(node, b"REQUEST") as relay:
        cli.holdfast(node, "--nodes", relay.nodes, "lock", "acquire", "l", *OWNER)
    with losing_reply(node, b"RELEASE") as relay:
        cli.holdfast(node, "--nodes", relay.nodes, "lock", "l", *OWNER, "--", "true")
    expect(depths(node) == [1], "the entries are %s", depths(node))
    with losing_reply(node, b"RELEASE") as relay:
        cli.holdfast(node, "--nodes", relay.nodes, "lock", "release", "l", "--owner", "run")


def test_command_lines(node: Cluster) -> None:
    for name in ("acquire", "extend", "release"):
        for options in ((), ("--ttl", "1m", "--wait", "1s"), OWNER):
            said = cli.holdfast(node, "lock", name, *options, "--", "printenv", "HOLDFAST_LOCK")
            expect(said == name + "\n", "the lock named %s gave %s", name, said)
        cli.holdfast(node, "lock", name, "--", "false", status=1)
    for line, says in (("acquire l --ttl 1", "needs --owner"), ("acquire l --owner o", "needs --ttl"),
                       ("extend l --owner o", "needs --owner and --ttl"), ("release l", "needs --owner"),
                       ("release l --owner o --ttl 1", "does not accept --ttl"), ("l --held -- true", "needs --owner"),
                       ("l --owner o -- true", "needs --ttl"), ("acquire l --owner= --ttl 1", "1 to 255 bytes"),
                       ("acquire l --owner o --ttl 1ms", "at least 100ms"), ("acquire", "Usage:")):
        cli.holdfast(node, "lock", *line.split(), status=USAGE, says=says)
    cli.holdfast(node, "lock", "acquire", "l", "--owner", "o", "--ttl", "90d", "--permits", "1/2", "--namespace", "n")
    cli.holdfast(node, "lock", "n:l", "--permits", "1/3", "--", "true", status=FAILED, says="LOCKPERMITS")
    cli.holdfast(node, "lock", *OWNER, "--", "acquire", "-x")
    cli.holdfast(node, "lock", "--owner", "run", "--", "release", "-x")
    cli.holdfast(node, "lock", "release", "l", "--owner", "o", "--namespace", "n")


def test_a_lock_that_had_to_wait_is_acquired_once() -> None:
    with Cluster(1) as c:
        session = hold(c, "l")
        with running(c, "lock", "l", "--", "sh", "-c", "echo; exec cat") as waiter:
            wait_for(lambda: any(w["waiting"] > 100 for w in lock_info(c)["waiters"]), 30, "a long wait")
            c.nodes[0].call("SESSION", "CLOSE", session)
            waiter.stdout.readline()
            expect(depths(c) == [1], "the entries are %s", depths(c))
            expect_exit(waiter, 0)


def test_a_user_may_be_limited_to_the_older_subcommands() -> None:
    with LockedCluster(1) as c:
        set_user(c, "worker", "reset on >secret ~* +@all -lock +lock|acquire +lock|release +lock|info")
        cli.holdfast(c, "lock", "l", "--", "true", env=dict(HOLDFAST_USER="worker", HOLDFAST_PASSWORD="secret"))
