"""`holdfast lock`: grants that are learned late, and what happens to the command and its status when the lock is lost."""
import contextlib
import json
import os
import signal
import subprocess
import time

import cli
import recovery
from cluster import HOLDFAST, PATIENCE, Cluster, die_with_parent, expect, wait_for
from job_shell import losing_reply
from logins import LockedCluster, set_user
from lua_hosts import hold
from shared_node import SharedNode

LOST = 122
DAY_S = 86400


def holders_and_waiters(node):
    info = node.call("LOCK", "INFO", "l")
    return (len(info[-3]), len(info[-1])) if info else (0, 0)


@contextlib.contextmanager
def granted_while_paused(node, ttl):
    """Yields a `holdfast lock` that was granted the lock while it was stopped, and resumes it afterwards."""
    session = hold(node, "l")
    waiter = cli.begin(node, "--timeout", 60, "lock", "l", "--ttl", ttl, "--wait", "120s", "--", "echo", "ran", start_new_session=True)
    wait_for(lambda: holders_and_waiters(node) == (1, 1), 20, "the command to wait")
    since = time.monotonic()
    wait_for(lambda: time.monotonic() > since + 0.1, 20, "the wait to be long on the command's own clock")
    os.killpg(waiter.pid, signal.SIGSTOP)
    try:
        node.call("SESSION", "CLOSE", session)
        yield waiter
    finally:
        os.killpg(waiter.pid, signal.SIGCONT)


def expect_success(waiter):
    output = waiter.communicate(timeout=60 * PATIENCE)[0]
    expect((waiter.returncode, output) == (0, "ran\n"), "it exited with %d: %s", waiter.returncode, output)


def test_a_grant_that_was_taken_away_is_waited_for_again(node):
    other = node.call("SESSION", "OPEN", "TTL", 600000)
    with granted_while_paused(node, "60s") as waiter:
        node.call("LOCK", "BREAK", "l")
        expect(node.call("LOCK", "ACQUIRE", "l", other), "the lock is not free")
    wait_for(lambda: waiter.poll() is not None or holders_and_waiters(node) == (1, 1), 20, "the command to wait again")
    expect(waiter.poll() is None, "the command ran while another session held the lock")
    node.call("SESSION", "CLOSE", other)
    expect_success(waiter)


def test_a_grant_whose_session_has_expired_is_requested_again(node):
    with granted_while_paused(node, "60s") as waiter:
        node.advance(60)
        expect(holders_and_waiters(node) == (0, 0), "the session has not expired")
    expect_success(waiter)


def test_a_blocked_stderr_does_not_keep_the_command_alive():
    with Cluster(1) as c:
        reader, writer = os.pipe()
        os.set_blocking(writer, False)
        with contextlib.suppress(BlockingIOError):
            while True:
                os.write(writer, b"x" * 4096)
        os.set_blocking(writer, True)
        held = cli.begin(c, "lock", "l", "--ttl", "2s", "--", "sh", "-c", "trap '' TERM; echo $$; exec sleep 600", stderr=writer)
        with contextlib.ExitStack() as cleanup, open(reader, "rb") as pipe:
            cleanup.callback(held.kill)
            os.close(writer)
            pid = int(held.stdout.readline())
            c.nodes[0].pause()
            wait_for(lambda: not os.path.exists("/proc/%d" % pid), 5, "the command to be killed")
            expect(b"was lost" in pipe.read() and held.wait(60 * PATIENCE) == LOST, "the loss was not reported")


def is_dead_before_the_next_grant(c, ttl_ms):
    """The holder loses the permission to renew its session, so its deadline and the server's are as close as they can be."""
    node = c.nodes[0]
    set_user(c, "worker", "reset on >secret ~* +@all")
    session = node.call("SESSION", "OPEN", "TTL", 600000)
    held = cli.begin(c, "lock", "l", "--ttl", "%dms" % ttl_ms, "--", "sh", "-c", "trap '' TERM; echo $$; exec sleep 600",
                     env=dict(HOLDFAST_USER="worker", HOLDFAST_PASSWORD="secret"), stderr=subprocess.DEVNULL)
    pid = held.stdout.readline().strip()
    node.call("ACL", "SETUSER", "worker", "-session")
    node.call("LOCK", "ACQUIRE", "l", session, "WAIT", 60000, timeout=60)
    is_dead = pid != "" and not os.path.exists("/proc/%s/fd/1" % pid)
    node.call("SESSION", "CLOSE", session)
    held.communicate(timeout=60 * PATIENCE)
    return is_dead


def test_a_command_is_killed_before_its_session_expires():
    """A busy machine may delay any single kill, so three successes in a row are enough."""
    with LockedCluster(1) as c:
        results = []
        while results[-3:] != [True] * 3:
            expect(len(results) < 12, "the command was dead when the next session got the lock: %s", results)
            results.append(is_dead_before_the_next_grant(c, 800 + 17 * len(results)))


def test_a_lock_that_is_lost_just_before_the_command_ends_gives_122(node):
    """The command ends before the first check of the lock, so only the release can show the loss."""
    breaks = '"$0" lock break l && "$0" lock l --wait 0 -- true'
    closes = '"$0" session close $("$0" call LOCK LIST | sed -n "/^session/{n;p}")'
    for options, script in (([], breaks), (["--shared"], breaks + "; exit 3"), (["--permits", "1/2"], closes), ([], closes)):
        cli.holdfast(node, "lock", "l", "--ttl", "1h", *options, "--", "sh", "-c", script, HOLDFAST, status=LOST, says="was lost")
    expect(cli.holdfast(node, "lock", "l", "--", "sh", "-c", "exit 122", status=122) == "", "the command's own 122 was taken for a loss")


def test_a_loss_is_reported_after_a_signal(node):
    """The command breaks its lock in its handler, and then dies of the signal."""
    script = 'trap \'"$0" lock break l; trap - $1; kill -$1 $$\' $1; echo; sleep 600 & wait'
    for options in [], ["--owner", "o"]:
        for name in "TERM", "INT", "HUP":
            held = cli.begin(node, "lock", "l", "--ttl", "1h", *options, "--", "sh", "-c", script, HOLDFAST, name, start_new_session=True)
            held.stdout.readline()
            held.send_signal(signal.Signals["SIG" + name])
            said = held.communicate(timeout=60 * PATIENCE)[0]
            expect(held.returncode == LOST and "was lost" in said, "%s %s: %d: %s", options, name, held.returncode, said)


def test_a_release_without_a_reply(node):
    with losing_reply(node, b"RELEASE") as relay:
        expect(cli.holdfast(node, "--nodes", relay.nodes, "lock", "l", "--", "true") == "", "a retried release was taken for a loss")
    held = cli.begin(node, "--timeout", "%ds" % (3 * PATIENCE), "lock", "l", "--ttl", "1h", "--wait", "1m", "--", "sh", "-c", "echo; cat; exit 3",
                     stdin=subprocess.PIPE, stderr=subprocess.PIPE)
    held.stdout.readline()
    node.kill()
    said = held.communicate(timeout=60 * PATIENCE)[1]
    expect(held.returncode == 3 and "did not confirm" in said, "it exited with %d: %s", held.returncode, said)


def candidate(c: Cluster, *options: str) -> subprocess.Popen[str]:
    """Prints a line when it leads, and leads until it is stopped."""
    return cli.begin(c, "--timeout", "1s", "lock", "l", "--wait", "forever", *options, "--",
                     "sh", "-c", "echo leads; exec sleep 3600", stderr=subprocess.PIPE, preexec_fn=die_with_parent)


def test_a_wait_forever_outlasts_the_longest_request(node: SharedNode) -> None:
    node.call("LOCK", "REQUEST", "l", node.call("SESSION", "OPEN"), "TTL", 100 * DAY_S * 1000, "OWNER", "o")
    with candidate(node, "--ttl", "1d") as waiter, contextlib.ExitStack() as cleanup:
        cleanup.callback(waiter.terminate)
        for _ in range(60):
            wait_for(lambda: waiter.poll() is not None or holders_and_waiters(node) == (1, 1), 20, "the request")
            expect(waiter.poll() is None, "the wait has ended")
            for session in node.call("SESSION", "LIST"):
                node.call("SESSION", "KEEPALIVE", session[1])
            node.advance(DAY_S / 2)
        node.call("LOCK", "RELEASE", "l", "OWNER", "o")
        expect(waiter.stdout.readline() == "leads\n", "the command did not run")
    cli.holdfast(node, "ephemeral", "k", "v", "--wait", "forever", "--", "true")
    cli.holdfast(node, "lock", "l", "--wait", "100d", "--", "true")
    cli.holdfast(node, "lock", "l", "--wait", "always", "--", "true", status=2, says="'forever'")


def test_a_campaign_outlasts_outages() -> None:
    with contextlib.closing(Cluster(3)) as c, candidate(c, "--ttl", "1h") as waiter, contextlib.ExitStack() as cleanup:
        cleanup.callback(waiter.terminate)
        expect("the cluster is unavailable" in waiter.stderr.readline(), "the outage was not reported")
        c.start()
        expect(waiter.stdout.readline() == "leads\n", "the command did not run")
        successor = cleanup.enter_context(candidate(c, "--ttl", "1h"))
        cleanup.callback(successor.terminate)
        wait_for(lambda: holders_and_waiters(c.nodes[0]) == (1, 1), 20, "the successor to wait")
        recovery.kill_all(c)
        c.start()
        wait_for(lambda: any(int(n.info("clients")["blocked_clients"]) for n in c.nodes), 20, "the next request")
        silent = next(n for n in c.nodes if int(n.info("clients")["blocked_clients"]))
        silent.pause()
        cleanup.callback(silent.resume)
        c.wait_leader(not_node=silent).call("LOCK", "BREAK", "l")
        expect(waiter.wait(60 * PATIENCE) == LOST, "the leader exited with %d", waiter.returncode)
        expect(successor.stdout.readline() == "leads\n", "the successor did not lead")


def test_a_leader_learns_of_a_loss_long_before_its_ttl(node: SharedNode) -> None:
    session, owner = ([], ["--shared"], ["--permits", "1/2"]), (["--owner", "o"],)
    for kinds, revocation in ((session + owner, "lock break l"), (session, "session kill default"),
                              (owner, "lock release l --owner o")):
        for options in kinds:
            with candidate(node, "--ttl", "1d", *options) as leader, contextlib.ExitStack() as cleanup:
                cleanup.callback(leader.terminate)
                leader.stdout.readline()
                cli.holdfast(node, *revocation.split())
                said = leader.communicate(timeout=60 * PATIENCE)[1]
                expect(leader.returncode == LOST and "lock 'l' was lost" in said, "%s: %s", revocation, said)


def test_namespaces(node):
    script = 'echo $HOLDFAST_LOCK; for verb in list "info l" "break l"; do "$0" -o json lock $verb --namespace "a*"; done'
    session = node.call("SESSION", "OPEN", "TTL", 600000)
    for name in ("l", "ab:l"):
        node.call("LOCK", "ACQUIRE", name, session)
    full, listed, info, broken = cli.holdfast(node, "lock", "l", "--namespace", "a*", "--", "sh", "-c", "trap '' TERM; " + script, HOLDFAST,
                                              status=LOST, stderr=subprocess.DEVNULL).splitlines()
    shown = full, [lock["name"] for lock in json.loads(listed)], json.loads(info)["name"], json.loads(broken)
    expect(shown == ("a*:l", ["l"], "l", {"broken": 1}), "the command saw %s", shown)
