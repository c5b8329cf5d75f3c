"""holdfast check: nodes that hold the same and files that are whole, and what it says when one of that is not so."""
import json
import os
import signal
import subprocess

from cli import name, wait_says, with_names
from cluster import HOLDFAST, PATIENCE, Cluster, expect, wait_for
from fakes import MIB, fakes
from load import Load
from recovery import restart
from short_log import SMALL, cut_log

WELL, WRONG, STOPPED = 0, 1, 3


def check(addresses, *args):
    """Exit status and output."""
    done = subprocess.run([HOLDFAST, "--nodes", addresses, "--timeout", "20s", "check"] + list(args), capture_output=True, text=True,
                          timeout=120 * PATIENCE, check=False)
    return done.returncode, done.stdout + done.stderr


def is_well(addresses, *words):
    """A node may be slow, or still have something to do."""
    wait_says(lambda: check(addresses), WELL, *words)


def flip_a_bit(node, needle):
    """In the state file of a node that is down."""
    path = os.path.join(node.dir, "state.db")
    with open(path, "r+b") as f:
        at = f.read().index(needle) + len(needle)
        f.seek(at)
        byte = f.read(1)[0]
        f.seek(at)
        f.write(bytes([byte ^ 4]))


def test_under_load_and_with_a_damaged_file():
    with Cluster(scrub_interval_s=0) as c:
        c.wait_leader().call("SET", "row", "needle" + "v" * 500)
        with Load(c.nodes) as load:
            load.wait_done(10)
            is_well(c.addresses(), "identical on 3 nodes", "3 of 3 state files are intact")
            got = json.loads(check(c.nodes[0].address(), "-o", "json", "--quick")[1])
            expect(got["well"] and got["compared_index"] > 0 and len(got["checks"]) == 6, "as JSON: %s", got)
            expect([n["file"]["state"] for n in got["nodes"]] == ["not asked"] * 3, "--quick: %s", got["nodes"])
            load.stop()
        sick = c.followers()[0]
        sick.kill(signal.SIGTERM)
        flip_a_bit(sick, b"needle" + b"v" * 400)
        sick.start()
        c.wait_ready()
        code, text = check(c.addresses())
        expect(code == WRONG and "2 of 3 state files are intact" in text and "! " + name(sick) in text, "a flipped bit: %s", text)
        # It gets another state by itself; for a day that is told.
        is_well(c.addresses(), "3 of 3 state files are intact", "- %s resynced its state" % name(sick))


def test_no_gap_in_the_log_of_a_node_that_was_killed():
    """Before it has synced its state file for the first time."""
    with Cluster(**SMALL) as c:
        node = c.followers()[0]
        wait_for(lambda: cut_log(c.wait_leader()) or int(node.info()["first_index"]) > 1, 20, "its log to be cut")
        restart(node, log_keep_entries=None, log_keep_bytes=None, checkpoint_bytes=None, flush_interval_ms=None)
        text = check(c.addresses(), "--quick")[1]
        expect("ok    logs" in text, "%s", text)


def test_what_nodes_say_is_judged():
    busy = {"applied_index": 90, "mark_64": "a" * 16}
    for given, code, words in (
            ((), WELL, ["identical on 3 nodes at index 100", "no gaps", "3 of 3 state files are intact: 21 rows", "no problems found"]),
            ((None, {"state_hash": "1" * 16}), WRONG, ["BAD   states", "the state of {2} differs from the state that 2 of 3 nodes share"]),
            ((None, busy, {"applied_index": 95, "mark_64": "a" * 16}), WRONG, ["could not be compared"]),
            (({"mark_64": "a" * 16}, busy, {"mark_64": "a" * 16}), WELL, ["identical on 3 nodes at index 64"]),
            (({"mark_64": "a" * 16}, busy, {"mark_64": "b" * 16}), WRONG, ["the state of {3} differs from"]),
            (({"role": "follower", "cluster_id": "d" * 32, "state_hash": "1" * 16}, {"role": "leader", "ready": 1}), WRONG,
             ["identical on 2 nodes", "belong to different clusters"]),
            ((None, {"peer": "y:1"}), WRONG, ["BAD   members", "the member list of {2} differs"]),
            (({"commit_index": 5000, "last_index": 5000}, {"peer": "y:1"}), WRONG, ["ok    members", "{2} is 4900 entries behind"]),
            ((None, None, {"first_index": 52}), WRONG, ["BAD   logs", "the log of {3} has a gap"]),
            ((None, None, {"first_index": 51}), WELL, ["ok    logs"]),
            ((None, {"scrub": None}), WRONG, ["{2} cannot verify its state file: ERR unknown command", "2 of 3 state files"]),
            ((None, {"scrub": {"state": "damaged", "error": "row 3"}}), WRONG, ["BAD   files", "! {2}: row 3"]),
            ((None, {"scrub": {"state": "never"}}), WRONG, ["BAD   files", "{2} exited or restarted"]),
            ((None, {"scrub": {"state": "failed", "error": "no disk"}}), WRONG, ["state file of {2} could not be verified: no disk"]),
            ((None, {"disk_free_bytes": 3 * MIB, "disk_reserve": 0}), WRONG, ["BAD   disks", "at least 3 MiB"]),
            ((None, {"ahead_s": 90, "holdfast_version": "2"}), WRONG, ["BAD   clocks", "BAD   versions", "2 problems found"]),
    ):
        with fakes(*(given + (None,) * 3)[:3]) as nodes:
            got, text = check(",".join(n.address() for n in nodes))
            expect(got == code and all(w in text for w in with_names(words, nodes)), "%s: status %d: %s", given, got, text)


def test_who_has_not_come_yet_is_no_trouble():
    with Cluster() as c:
        c.wait_leader().call("MEMBER", "ADD", "127.0.0.1:1")
        is_well(c.addresses(), "ok    members   4 listed, 3 voting, 3 responding", "has not connected yet", "no problems found")


def test_without_a_majority():
    with Cluster() as c:
        for n in c.followers():
            n.kill()
        code, text = check(c.addresses())
        expect(code == STOPPED and "reads and writes are unavailable" in text and "1 of 1 state files are intact" in text, "it says %s", text)
