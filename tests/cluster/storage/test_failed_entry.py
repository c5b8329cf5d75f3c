"""A log entry in which nodes crash or hang is reported, and a recovery gets past it.

tests/support/buggy_ops.c has the bugs."""
import os
import signal
import subprocess
from typing import Any

from buggy import BuggyCluster
from cli import WAIT_S, holdfast
from cluster import BUILD, Cluster, die_with_parent, expect, wait_for
from levels import wait_level
from recovery import kill_all, recovered
from wire import Wire


def send_bug(w: Wire, key: str) -> None:
    """Between two other writes, in one entry."""
    w.sock.sendall(b"INCR before\r\nAPPEND %s x\r\nINCR after\r\n" % key.encode())


def buggy_recovery(c: Cluster) -> str:
    """Returns the commands that it advises to omit."""
    command = [BUILD + "/buggy_holdfast", "recover", "apply", *(n.dir for n in c.nodes), "--into", c.dir + "/attempt"]
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True,
                          preexec_fn=die_with_parent,
                          env=dict(os.environ, **c.environment)) as process:
        advice = next(line for line in process.stderr or () if "--omit-command" in line)
        if "keep waiting" in advice:
            process.kill()
        else:
            expect(process.wait() == 8, "the exit status")
    return advice.split()[-1]


def get_past(n_nodes: int, key: str, verb: str, **settings: Any) -> None:
    with BuggyCluster(n_nodes, **settings) as c:
        node = wait_level(c)
        node.call("ACL", "SETUSER", "app", "on", ">secret", "~*", "+@all")
        node.call("SET", "acknowledged", 1)
        with node.wire() as w:
            w.call("AUTH", "app", "secret")
            send_bug(w, key)
            found = c.wait_status(verb + r" while applying log entry (\d+), command 2 \(APPEND by user 'app'\)")
        c.end_processes()
        expect(any(found[0] in n.log_text() for n in c.nodes), "no log names the entry")
        dirs = [n.dir for n in c.nodes]
        holdfast(c, "recover", "plan", *dirs, says=found[0])
        expect(buggy_recovery(c) == found[1] + ":2", "the advice names another command")
        subprocess.run([BUILD + "/buggy_holdfast", "recover", "apply", *dirs, "--omit-command", found[1] + ":2",
                        "--into", c.dir + "/omitted"], capture_output=True, timeout=WAIT_S, check=True)
        (new,), said = recovered(c, *dirs, "--omit-command", found[1] + ":2")
        expect(said["complete"] and new.call("MGET", "acknowledged", "before", key, "after") == [b"1", b"1", None,
                                                                                                 b"1"], "%s", said)


def test_a_failed_assertion_on_three_nodes() -> None:
    get_past(3, "bug:abort", "crashed")


def test_a_segmentation_fault() -> None:
    get_past(1, "bug:fault", "crashed")


def test_the_oom_killer() -> None:
    get_past(1, "bug:kill", "was killed")


def test_a_failed_allocation() -> None:
    get_past(1, "bug:memory", "ran out of memory")


def test_a_hang() -> None:
    get_past(1, "bug:hang", "hung", apply_timeout_ms=1000)


def test_a_minority_applies_the_entry_and_continues() -> None:
    c = BuggyCluster(3)
    healthy, *others = c.nodes
    healthy.has_bug = False
    with c:
        holdfast(c, "leader", "transfer", "n1")
        with healthy.wire() as w:
            send_bug(w, "bug:kill")
            index = c.wait_status(r"node 2 \S+ was killed while applying log entry (\d+).* node 3 \S+ was killed")[1]
        wait_for(lambda: healthy.call("SET", "later", 1), 20, "a later write")
        healthy.kill(signal.SIGTERM)
        c.end_processes()
        for new_id, sources, value in ((7, c.nodes, b"x"), (8, others, None)):
            words = *(n.dir for n in sources), "--omit-command", index + ":2"
            holdfast(c, "recover", "plan", *words, status=5 if value else 0, says="keeps that command" if value else "")
            (new,), _ = recovered(c, *words, "--accept-loss", ids=(new_id,))
            expect(new.call("MGET", "before", "bug:kill", "after", "later") == [b"1", value, b"1", b"1"],
                   "a write is lost")
            new.kill()


def test_a_corrected_version_needs_no_recovery() -> None:
    with BuggyCluster(1) as c:
        node = c.nodes[0]
        with node.wire() as w:
            send_bug(w, "bug:kill")
            c.wait_status("was killed while applying")
        c.end_processes()
        node.has_bug = False
        node.start()
        holdfast(c, "status", "--wait", "2m")
        expect(node.call("GET", "bug:kill") == b"x" and node.info()["failed_entry_index"] == "0",
               "the entry was not applied")


def test_omissions_that_are_rejected() -> None:
    with Cluster(1, segment_bytes="64k") as c:
        node = wait_level(c)
        holdfast(c, "backup", "b.db")
        node.call("EVAL", "for i = 1, 100000 do redis.call('INCR', 'heavy') end", 0)  # Its batch is cut short.
        index = node.info()["applied_index"]
        node.call("SET", "later", 1)
        kill_all(c)
        os.remove(node.dir + "/state.db")
        for value, status, message in ((index, 2, "expected up to"), ("1:1,", 2, "expected up to"),
                                       ("999:1", 2, "the copies end"),
                                       (index + ":2", 2, "has no command 2"),
                                       (index + ":1", 2, "would lose log entry")):
            holdfast(c, "recover", "apply", node.dir, "b.db", "--into", "new", "--omit-command", value, status=status,
                     says=message)


def test_scripts_after_an_omitted_command_keep_their_writes() -> None:
    with Cluster(1) as c:
        node = wait_level(c)
        holdfast(c, "backup", "b.db")
        node.call("SET", "omitted", 1)
        index = node.info()["applied_index"]
        for _ in range(2):
            node.call("EVAL", "return redis.call('INCR', 'scripted')", 0)
        node.call("SET", "later", 1)
        kill_all(c)
        os.remove(node.dir + "/state.db")
        (new,), _ = recovered(c, node.dir, "b.db", "--omit-command", index + ":1")
        found = new.call("MGET", "omitted", "scripted", "later")
        expect(found == [None, b"2", b"1"], "%s", found)
