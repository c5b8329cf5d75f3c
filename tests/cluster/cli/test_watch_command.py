"""`holdfast watch PREFIX -- COMMAND`: one run for each change, failures and signals."""
import contextlib
import re
import signal
import subprocess

import cli
from cluster import PATIENCE, Cluster, wait_for
from job_shell import same
from process_tree import TREE, read_tree, wait_ended

SHOW = 'printf "%s %s\\n" "$HOLDFAST_WATCH_EVENT" "${HOLDFAST_WATCH_KEY-unset}"'


@contextlib.contextmanager
def watching(c, script, *options):
    with cli.begin(c, "watch", "w:", "--initial", *options, "--", "sh", "-c", script,
                   stdin=subprocess.PIPE, stderr=subprocess.DEVNULL) as watch:
        try:
            yield watch
        finally:
            watch.kill()


def test_no_change_is_lost_while_the_command_runs_or_in_a_failover():
    """Each run waits for a line on standard input."""
    with Cluster() as c:
        cli.holdfast(c, "call", "MSET", "app:w:old", 1, "w:outside", 1)
        with watching(c, SHOW + "; read -r line", "--namespace", "app") as watch:
            same(watch.stdout.readline(), "existing w:old\n")
            c.wait_leader().call("MSET", "app:w:$(false); 'a'", 1, b"app:w:\0", 1)
            c.wait_leader().kill()
            cli.holdfast(c, "call", "DEL", "app:w:old")
            watch.stdin.write("\n" * 5)
            watch.stdin.flush()
            same([watch.stdout.readline() for _ in range(4)],
                 ["listed \n", "set w:$(false); 'a'\n", "set unset\n", "del w:old\n"])


def test_a_failed_command_ends_the_watch_and_can_be_retried(node):
    first, second, _ = [node.call("VSET", "w:" + name, 1) for name in "abc"]
    script = SHOW + '; [ "$HOLDFAST_WATCH_KEY" = w:a ]'
    said = cli.holdfast(node, "watch", "w:", "--from", first, "--", "sh", "-c", script, status=1)
    same((re.findall("^set .*", said, re.M), said.split()[-2:]), (["set w:a", "set w:b"], ["--from", str(second)]))
    cli.holdfast(node, "watch", "w:", "--initial", "--", "sh", "-c", "exit 9", status=9, says="again with --initial")
    cli.holdfast(node, "watch", "w:", "--", "/nowhere", status=127)
    cli.holdfast(node, "watch", "w:", "echo", status=2)


def test_signals_end_the_command_and_the_watch(node):
    with watching(node, "trap 'echo stopping; exit 0' TERM; echo; sleep 600 & wait") as watch:
        watch.stdout.readline()
        watch.terminate()
        same((watch.stdout.read(), watch.wait(60 * PATIENCE)), ("stopping\n", -signal.SIGTERM))
    with watching(node, TREE) as watch:
        pids = read_tree(watch)
        watch.kill()
        wait_ended(pids)
    with watching(node, "true") as watch:
        wait_for(lambda: int(node.info("clients")["blocked_clients"]) > 0, 20, "the watch to wait")
        watch.terminate()
        same(watch.wait(60 * PATIENCE), -signal.SIGTERM)
