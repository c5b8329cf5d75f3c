"""holdfast status: what is wrong, in words, and as an exit status; with real nodes, and with such as say what we like."""
import fcntl
import json
import os
import pty
import shutil
import signal
import struct
import subprocess
import termios
import time

import cli
from cluster import HOLDFAST, PATIENCE, Cluster, expect, free_ports, wait_for
from fakes import MIB, fakes
from faults.network import own_network
from faults.switch import SwitchedCluster

WELL, WRONG, STOPPED = 0, 1, 3


def status(addresses, *args):
    """Exit status and output."""
    done = subprocess.run([HOLDFAST, "--nodes", addresses, "status"] + list(args), capture_output=True, text=True,
                          timeout=60 * PATIENCE, check=False, env=dict(os.environ, TERM="xterm"))
    return done.returncode, done.stdout


def says(addresses, code, *words):
    """Until it has this exit status and these words: what a node notices takes a moment."""
    return cli.wait_says(lambda: status(addresses, "--timeout", "1s"), code, *words)


def report(addresses, timeout="1s"):
    return json.loads(status(addresses, "-o", "json", "--timeout", timeout)[1])


# ---- Real nodes ----

def test_from_all_is_well_to_nothing():
    with Cluster() as c:
        for nodes in (c.addresses(), *(node.address() for node in c.nodes)):
            expect("!" not in says(nodes, WELL, "3 of 3 nodes up, leader n", ": healthy"), "a problem through %s", nodes)
        c.newcomer(4).join(c.nodes[0], learner="yes")
        says(c.nodes[0].address(), WELL, "4 of 4 nodes up", "learner")
        expect([n["voter"] for n in report(c.addresses(), "20s")["nodes"]] == [True, True, True, False], "who votes")
        one, two = [n for n in c.founders if n is not c.wait_leader()]
        one.pause()
        text = says(c.addresses(), WRONG, cli.name(one), "its last contact with")
        expect("\033" not in text, "colours in a pipe: %r", text)
        two.kill()
        says(c.addresses(), STOPPED, "reads and writes are unavailable")
        got = report(c.addresses())
        expect(not got["well"] and not got["serves"] and len(got["problems"]) >= 3, "as JSON: %s", got)


def test_who_cannot_hear_whom_and_who_was_turned_away():
    with SwitchedCluster() as c:
        a, b = c.followers()
        c.switch.both_ways(a.id, b.id, hole=True)
        c.switch.reset(a.id, b.id)
        says(c.addresses(), WRONG, "%s and %s cannot reach each other" % tuple(sorted(map(cli.name, (a, b)))))
        a.kill()
        shutil.rmtree(a.dir)
        a.start()
        a.wait_exit()
        says(c.addresses(), WRONG, cli.name(a) + " was rejected by node ", "data directory is not the one")


# ---- Nodes that say what we like ----

def said(*given):
    """What `holdfast status` makes of three nodes: exit status, words, JSON, and the nodes."""
    with fakes(*given) as nodes:
        code, text = status(",".join(n.address() for n in nodes), "--timeout", "20s")
        return code, text, report(nodes[0].address(), "20s"), nodes


def test_what_nodes_say_is_judged():
    no_leader = {"role": "follower", "leader_id": 0, "leaderless_ms": 4000}
    for given, code, words in (
            ({}, WELL, [": healthy", "leader {1}"]),
            ({"two": {"holdfast_version": "1.1.0"}}, WRONG, ["different versions: {1} runs 1.0.0, {2} runs 1.1.0, {3} runs 1.0.0"]),
            ({"two": {"holdfast_version": "0.5.0"}}, WRONG, ["{2} runs 0.5.0, but the nodes and clients", "upgrade all nodes to 0."]),
            ({"one": {"feature_level": 3, "feature_level_held_by": 2}}, WRONG, ["feature level stays at 3", "let the level rise"]),
            ({"two": {"disk_free_bytes": 90 * MIB}}, WRONG, ["disk of {2} is nearly full: 90 MiB are free"]),
            ({"one": {"disk_reserve": 0}}, WRONG, ["{1} is low on disk space: writes are rejected"]),
            ({"three": {"ahead_s": 3630}}, WRONG, ["clock of {3} is 60 min ahead of"]),
            ({"two": {"ahead_s": -30}}, WRONG, ["clock of {2} is ", " s behind the other nodes"]),
            ({"two": {"applied_index": 100, "state_hash": "1" * 16}}, WRONG, ["states of {1} and {2} differ at index 100"]),
            ({"three": {"applied_index": 1, "commit_index": 5000}}, WRONG, ["{3} is 4999 entries behind"]),
            ({"one": {"snapshot_failed_for": 3, "snapshot_error": "no space", "first_index": 50},
              "three": {"applied_index": 1, "last_index": 1}}, WRONG,
             ["{1}, the leader, cannot create the snapshot that {3} needs: no space"]),
            ({"two": {"conflicts_with": 3}}, WRONG, ["{2} and {3} have committed different histories"]),
            ({"two": {"heard_ms": 12000}}, WRONG, ["{1}, the leader, has received nothing from {2} for 12 s", "one more failure"]),
            ({"two": {"cut": [3], "unlinked_3": "refused: no wire version in common: node 3 speaks 2 to 2"}}, WRONG,
             ["{2} and {3} cannot reach each other: refused: no wire version in common: node 3 speaks 2 to 2"]),
            ({"one": {"cut": [2]}}, WRONG, ["{1}, the leader, and {2} cannot reach each other", "one more failure"]),
            ({"two": {"cut": [3], "uptime_in_seconds": 1}}, WELL, ["- {2} and {3} are not connected yet: {2} has just started"]),
            ({"one": {"turned_away_3": "2000,another disk"}}, WRONG, ["{3} was rejected by {1} 2 s ago: another disk"]),
            ({"one": {"turned_away_3": "200000,another disk"}}, WELL, []),
            ({"three": {"voter": 0, "wants_vote": 1, "applied_index": 40}}, WELL, ["- {3} is a learner that is catching up", "40 of 100"]),
            ({"three": {"installing": 1, "applied_index": 0}}, WRONG, ["{3} is 100 entries behind and is installing a snapshot"]),
            ({"one": {"change_index": 7}}, WELL, ["- a membership change is in progress"]),
            ({"two": {"healing": 2, "damage_why": "row 5"}}, WRONG, ["state of {2} is corrupt, and the node is about to resync: row 5"]),
            ({"two": {"healing": 1, "healing_from": 3, "healing_bytes": 5 * MIB, "healing_of_bytes": 9 * MIB}}, WRONG,
             ["{2} has no state and is resyncing from {3}: 5 of 9 MiB"]),
            ({"two": {"healing": 1, "healing_waits_for": "nobody has one"}}, WRONG, ["is waiting to resync from another node: nobody has one"]),
            ({"two": {"damage_healed_ms": int(time.time() * 1000) - 12000000, "damage_why": "row 5", "damage_kept": "state.db.damaged-7"}},
             WELL, ["- {2} resynced its state 3 h ago (row 5); the old state file is kept as state.db.damaged-7"]),
            ({"two": {"damage_healed_ms": 1}}, WELL, []),
            ({"two": {"files_restored": "meta and 3 more"}}, WELL, ["- {2} has restored files", "meta and 3 more"]),
            ({"two": {"state_file_lost": 1}}, WRONG, ["state file of {2} was deleted while the node was running: restart the node"]),
            ({"two": {"states_split": 1}, "three": {"states_split": 1}}, WRONG, ["! the nodes have different states, and no majority"]),
            ({"one": {"last_backup_time": 0}}, WELL, ["- the cluster has never been backed up; ", "'holdfast backup FILE'"]),
            ({"one": {"last_backup_time": 0}, "two": {"last_backup_time": int(time.time()) - 3 * 86400}}, WELL, ["- the last backup is 3 days old"]),
            ({"two": {"tls_expires": int(time.time()) + 20 * 86400}}, WELL, ["- the certificate of {2} expires", "holdfast help setup renew"]),
            ({"two": {"draining": 1}}, WELL, ["- {2} is draining"]),
            ({"two": {"voter": 0}, "three": {"voter": 0}}, WELL, ["- the cluster has only 1 voter: if it fails, reads and writes stop"]),
            ({"one": {"draining": 1}, "two": {"draining": 1}, "three": {"disk_free_bytes": 90 * MIB}}, WRONG,
             ["\n  ! the disk of {3} is nearly full: 90 MiB are free, and a leader rejects writes below 64 MiB\n  - {1} is draining"]),
            ({"one": {"ready": 0, "role": "leader"}}, STOPPED, ["{1} was just elected leader"]),
            ({"two": {"role": "leader", "term": 4}}, WRONG, ["{1} and {2} both report that they are the leader; the node in the lower term (4)"]),
            ({"two": {"cluster_id": "d" * 32}}, WRONG, ["belong to different clusters"]),
            ({"two": {"node_id": 3}}, WRONG, ["both run as node 3"]),
            ({"one": no_leader, "two": no_leader, "three": no_leader}, STOPPED, ["! no leader for 4 s"]),
    ):
        got, text, as_json, nodes = said(*[given.get(who) for who in ("one", "two", "three")])
        expect(got == code and all(w in text for w in cli.with_names(words, nodes)), "%s: status %d: %s", given, got, text)
        if "node_id" not in str(given):
            expect(as_json["well"] == (code == WELL) and as_json["serves"] == (code != STOPPED), "%s: %s", given, as_json)


def test_all_tell_of_the_same_moment():
    """While a silent node has its time another is elected, and much is written: nobody is judged by what was before."""
    began = time.monotonic()

    def since(before, after):
        return lambda: after if time.monotonic() > began + 0.5 else before

    grows = since(100, 9000)
    with fakes({"role": since("follower", "leader"), "ready": since(0, 1), "leader_id": since(2, 1), "commit_index": grows, "applied_index": grows},
               {"silent_s": 3, "heard_ms": 1500}, {"leader_id": since(2, 1), "commit_index": grows, "applied_index": grows}) as nodes:
        got = report("%s,%s" % (nodes[0].address(), nodes[1].address()))
        expect([n["up"] for n in got["nodes"]] == [True, False, True], "who answers: %s", got)
        expect(got["leader_id"] == 1 and not any("behind" in p or "leader, is unreachable" in p for p in got["problems"]), "it says %s", got)
        expect(any("one more failure" in p for p in got["problems"]), "two miss a node, and it counts as there: %s", got)


def unused_address():
    return "127.0.0.1:%d" % free_ports(1)[0]


def test_an_address_left_over_in_the_list():
    stray = unused_address()
    with fakes(None, None, None) as nodes:
        code, text = status(stray + "," + nodes[0].address(), "--timeout", "20s")
        expect(code == WELL and "3 of 3 nodes up" in text and "- %s does not respond" % stray in text, "status %d: %s", code, text)
        gone = nodes.pop()
        for n in nodes:
            n.others = nodes + [gone]
        gone.shutdown()
        gone.server_close()
        code, text = status(stray + "," + nodes[0].address(), "--timeout", "20s")
        expect(code == WRONG and "! %s does not respond" % stray in text, "a member is missing: status %d: %s", code, text)


def test_an_address_left_over_in_the_built_in_list():
    """Of 7401 to 7403 the last is nobody's any more; the cluster itself names its fourth node."""
    def says_of_itself():
        environment = {k: v for k, v in os.environ.items() if k != "HOLDFAST_NODES"}
        done = subprocess.run([HOLDFAST, "status", "--timeout", "20s"], capture_output=True, text=True, check=False, env=environment)
        expect("127.0.0.1:7403" not in done.stdout, "it speaks of an address that nobody named: %s", done.stdout)
        return done.returncode, done.stdout

    with own_network(), fakes({"port": 7401}, {"port": 7402}, {"port": 7404}) as nodes:
        code, text = says_of_itself()
        expect(code == WELL and "3 of 3 nodes up" in text, "status %d: %s", code, text)
        nodes[2].shutdown()
        nodes[2].server_close()
        code, text = says_of_itself()
        expect(code == WRONG and "2 of 3 nodes up" in text, "one is down: status %d: %s", code, text)


def test_a_node_that_was_removed_and_has_not_ended():
    with fakes(None, None, None, {"cut": [1, 2, 3], "applied_index": 1}) as nodes:
        for n in nodes[:3]:
            n.others = nodes[:3]
        code, text = status(",".join(n.address() for n in nodes), "--timeout", "20s")
        expect(code == WELL and "- %s is no longer a member" % cli.name(nodes[3]) in text, "status %d: %s", code, text)


def test_nobody_answers():
    port = int(unused_address().split(":")[1])
    says("127.0.0.1:%d" % port, STOPPED, "0 of 1 nodes up", "Connection refused",
         "'sudo holdfast setup start'; for a node that was installed with --into")
    done = subprocess.run([HOLDFAST, "status"], capture_output=True, text=True, check=False, timeout=60 * PATIENCE,
                          env=dict(os.environ, HOLDFAST_NODES="127.0.0.1:%d" % port))
    expect(done.returncode == STOPPED and "127.0.0.1:%d" % port in done.stdout, "HOLDFAST_NODES is not heard: %s", done.stdout)


# ---- Again and again ----

def read_until(fd, word, got=b""):
    """What comes from a terminal, up to a word."""
    while word not in got:
        try:
            more = os.read(fd, 4096)
        except OSError:
            more = b""
        expect(more, "it ended before %s: %s", word, got)
        got += more
    return got


def test_watch_in_a_pipe(node):
    line = [HOLDFAST, "--nodes", node.addresses(), "status", "--watch", "50ms"]
    watch = subprocess.Popen(line, stdout=subprocess.PIPE, text=True)
    seen = [l for l in iter(watch.stdout.readline, "") if "nodes up" in l and watch.send_signal(signal.SIGINT) is None]
    expect(watch.wait(60 * PATIENCE) == WELL and seen and ": healthy" in seen[0], "it showed %s", seen)
    watch = subprocess.Popen(line + ["-o", "json"], stdout=subprocess.PIPE, text=True)
    lines = [json.loads(watch.stdout.readline())["well"] for _ in range(3)]
    watch.send_signal(signal.SIGTERM)
    watch.communicate(timeout=60 * PATIENCE)
    expect(lines == [True] * 3 and watch.returncode == WELL, "as JSON, one a line: %s", lines)


def test_watch_on_a_terminal(node):
    ours, theirs = pty.openpty()
    line = [HOLDFAST, "--nodes", node.addresses(), "status", "--watch=50ms"]
    watch = subprocess.Popen(line, stdout=theirs, env=dict(os.environ, TERM="xterm"))
    os.close(theirs)
    got = read_until(ours, b"UPTIME", read_until(ours, b"nodes up"))
    expect(got.startswith(b"\033[?1049h") and b"\033[32m" in got, "no screen of its own, or no colours: %r", got)
    watch.send_signal(signal.SIGINT)
    read_until(ours, b"\033[?1049l")
    expect(watch.wait(60 * PATIENCE) == WELL, "its exit status")
    os.close(ours)


def test_a_terminal_shows_what_is_waited_for():
    """After a second, and not a trace of it in the end; a log hears nothing of it."""
    with fakes(None, {"silent_s": 9}) as nodes:
        line = [HOLDFAST, "--nodes", ",".join(n.address() for n in nodes), "status", "--timeout", "2500ms"]
        ours, theirs = pty.openpty()
        tool = subprocess.Popen(line, stdout=subprocess.PIPE, stderr=theirs)
        os.close(theirs)
        read_until(ours, b"waiting for a reply: 1 of 3 s")
        read_until(ours, b"\r\033[K")
        expect(b"nodes up" in tool.communicate(timeout=60 * PATIENCE)[0], "the report")
        os.close(ours)
        done = subprocess.run(line, capture_output=True, timeout=60 * PATIENCE, check=False)
        expect(done.stderr == b"", "without a terminal it says %s", done.stderr)


def test_watch_on_a_small_terminal():
    """What does not fit is cut at the end: the first lines say what is wrong, and none may scroll away."""
    with fakes({"holdfast_version": "2"}, None, None) as nodes:
        ours, theirs = pty.openpty()
        fcntl.ioctl(theirs, termios.TIOCSWINSZ, struct.pack("HHHH", 8, 40, 0, 0))
        line = [HOLDFAST, "--nodes", nodes[0].address(), "status", "--watch=50ms"]
        watch = subprocess.Popen(line, stdout=theirs, env=dict(os.environ, TERM="xterm"))
        os.close(theirs)
        first = b"".join(read_until(ours, b"\033[H") for _ in range(3)).split(b"\033[H")[1]
        watch.send_signal(signal.SIGINT)
        read_until(ours, b"\033[?1049l")
        watch.wait(60 * PATIENCE)
        os.close(ours)
        # Of 40 columns, the time takes two lines, the summary two, and the finding four.
        expect(b"different versions" in first and b"ROLE" not in first, "it shows %r", first)
        expect(first.count(b"\n") == 2, "the last line has an end: %r", first)


def test_errors_are_classified_by_code():
    """The advice follows an error's leading code, even when its text contains other codes or mentions TLS."""
    for error, code, advice in (
            (b"NOAUTH x", 5, "log in as"), (b"NOPERM LOADING TLS only", 5, "log in as"), (b"WRONGPASS", 5, "log in as"),
            (b"NOAUTH this port takes TLS only", 5, "set HOLDFAST_CA"), (b"ERR AUTH x", 5, "has no password"),
            (b"LOADING NOAUTH x", STOPPED, "has caught up"), (b"ERR TLS: NOAUTH LOADING x", STOPPED, "start the node")):
        with fakes(None) as (node,):
            node.answer = lambda args, error=error: b"-%s\r\n" % error
            for login in ({}, {"HOLDFAST_PASSWORD": "secret"}):
                done = subprocess.run([HOLDFAST, "--nodes", node.address(), "status", "-o", "json", "--timeout", "20s"],
                                      capture_output=True, check=False, env=dict(os.environ, **login))
                expect(done.returncode == code and any(advice in step for step in json.loads(done.stdout)["next"]),
                       "%s with %s: status %d: %s", error, login, done.returncode, done.stdout)
                expect(("status unknown" in json.loads(done.stdout)["summary"]) == (advice != "start the node"), "the summary: %s", done.stdout)


def test_wait_is_bounded():
    with Cluster() as c:
        c.nodes[2].kill()
        c.wait_ready()  # If that node was the leader, the election may take longer than the wait below.
        cli.holdfast(c, "status", "--wait", "300ms", status=1, says="2 of 3 nodes up")
        cli.holdfast(c, "status", "--wait", "1s", "--watch", status=2, says="cannot be used together")
        waiting = cli.begin(c, "status", "--wait", "3m")
        c.nodes[2].start()
        said = waiting.communicate()[0]
        expect(waiting.returncode == 0 and "3 of 3 nodes up" in said, "%s", said)
        wait_for(c.newcomer(4).join(c.wait_ready()).info, 20, "the new node to start")
        cli.holdfast(c, "status", "--wait", "3m", says="4 of 4 nodes up")
        expect(cli.answer(c, "status", status=None)["voters"] == 4, "the wait ended before the promotion")
        cli.holdfast(c, "member", "add", address := c.newcomer(5).peer_address())
        cli.holdfast(c, "status", "--wait", "300ms", status=1, says="timed out waiting for node 5 (%s) to become a voter" % address)
