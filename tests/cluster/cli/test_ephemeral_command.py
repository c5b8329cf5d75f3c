"""`holdfast ephemeral`: the key exists exactly while the command runs, and a loss is never silent."""
import subprocess

import cli
from cluster import HOLDFAST, PATIENCE, expect, wait_for
from job_shell import same
from process_tree import TREE, read_tree, wait_ended

USAGE, TAKEN, LOST, FAILED = 2, 121, 122, 123


def run(node, script, *options, **how):
    """In the script, $0 is `holdfast`."""
    return cli.holdfast(node, "ephemeral", "k", "1", "--ttl", "1h", *options, "--", "sh", "-c", script, HOLDFAST, **how)


def test_the_key_disappears_with_the_command(node):
    same(run(node, '"$0" incr k; exit 7', status=7), "2\n")
    same(run(node, '"$0" call -d 2 VGET app:k | head -2', "--namespace", "app", "-d", 2, "--type", "int"), "1\nint\n")
    same(node.call("EXISTS", "k"), 0)
    cli.holdfast(node, "ephemeral", "k", "x", "--type", "int", "--", "true", status=FAILED, says="ERR")
    cli.holdfast(node, "ephemeral", "k", "--", "echo", "x", status=USAGE)

    held = cli.begin(node, "--timeout", 30, "ephemeral", "k", "v", "--ttl", "1h", "--", "sh", "-c", TREE)
    pids = read_tree(held)
    held.kill()
    wait_ended(pids)
    wait_for(lambda: node.call("EXISTS", "k") == 0, 20, "the key to disappear")
    held.communicate(timeout=60 * PATIENCE)


def test_an_existing_key_is_waited_for_or_replaced(node):
    node.call("SET", "k", "permanent")
    with node.ticking():
        cli.holdfast(node, "ephemeral", "k", "1", "--wait", "100ms", "--", "true", status=TAKEN, says="--replace")
    same(node.call("GET", "k"), b"permanent")
    first = cli.begin(node, "--timeout", 30, "ephemeral", "k", "first", "--ttl", "1d", "--wait", "1h",
                      "--", "sh", "-c", "echo; exec sleep 3600", stderr=subprocess.PIPE)
    wait_for(lambda: int(node.info("clients")["blocked_clients"]) > 0, 20, "the first holder to wait")
    node.call("DEL", "k")
    first.stdout.readline()
    same(run(node, '"$0" get k', "--replace"), "1\n")
    said = first.communicate(timeout=60 * PATIENCE)[1]
    expect(first.returncode == LOST and "key 'k' was lost" in said, "status %d: %s", first.returncode, said)


def test_a_loss_just_before_the_end_gives_122(node):
    closes = '"$0" session close $("$0" call SESSION LIST | sed -n 2p)'
    for script in ('"$0" del k', '"$0" call RENAME k other', closes, '"$0" set k 1'):
        run(node, script, status=LOST, says="was lost")
    same(node.call("GET", "k"), b"1")
