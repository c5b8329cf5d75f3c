"""What is slow is named: a disk or a script; at the node that was asked, by every means it
has. Each waits until a request is told to be slow for the reason there is; on a busy machine the first may have another."""
import json
import subprocess

import redis

from cluster import HOLDFAST, PATIENCE, Cluster, expect, wait_for
from faults.disks import DiskCluster

SLOW_MS = 150  # Of the disk: well above what a busy machine adds, well below an election timeout.
# The leader stays the same one, also on a machine that is slow itself.
NOTE_ALL = dict(slowlog_log_slower_than=0, latency_monitor_threshold="50ms", election_timeout_ms=3000)


def last_phases(node, *command):
    """Where the time of this command went, by SLOWLOG PHASES."""
    with node.wire(20) as w:
        reply = w.call(*command)
        flat = w.call("SLOWLOG", "PHASES", 1)[0]
    entry = {flat[i].decode(): flat[i + 1] for i in range(0, len(flat), 2)}
    words = [word.decode() for word in entry["command"]]
    expect(words == [str(word) for word in command], "the slow log has %s, not %s (answered %s)", words, command, reply)
    phases = {p: entry[p] for p in ("queue", "leader", "forward", "sync", "replication", "apply", "round", "read")}
    expect(sum(phases.values()) <= entry["us"] + 1, "%s are more than %d", phases, entry["us"])
    expect(sum(phases.values()) >= entry["us"] - 60, "%s are less than %d", phases, entry["us"])
    return entry["phase"].decode(), phases


def wait_named(node, phase, *command):
    """Until this command is slow for that reason; how long the phase took, in us."""
    def named():
        found, phases = last_phases(node, *command)
        return phases[phase] if found == phase else None

    return wait_for(named, 30, "%s at %s to be slow for its %s" % (command[0], node, phase))


def test_slow_disk_is_named():
    with DiskCluster(2, **NOTE_ALL) as c:  # With three nodes, the two fast disks would be a majority.
        leader, (one,) = c.wait_leader(), c.followers()
        c.disk(leader).slow(SLOW_MS)
        us = wait_named(leader, "sync", "SET", "k", "v")
        expect(us >= 900 * SLOW_MS, "a sync of %d ms counts for %d us", SLOW_MS, us)
        us = wait_named(one, "sync", "SET", "k", "v")  # As the leader told it.
        expect(us >= 900 * SLOW_MS, "at a follower a sync of %d ms counts for %d us", SLOW_MS, us)
        info = leader.info()
        expect(int(info["sync_us_p99"]) >= 900 * SLOW_MS, "INFO has syncs of %s us", info["sync_us_p99"])
        expect("disk" in leader.call("LATENCY", "DOCTOR").decode(), "LATENCY DOCTOR does not speak of the disk")
        check_everywhere(leader, one)
        c.disk(leader).heal()


def check_everywhere(leader, follower):
    """redis-py, redis-cli and the command line read what there is."""
    client = redis.Redis(port=leader.port)
    entry = client.slowlog_get(128)[-1]
    expect(set(entry) >= {"id", "start_time", "duration", "command"}, "redis-py makes %s of an entry", entry)
    expect(client.slowlog_len() > 0, "redis-py counts no entries")
    events = {e[0].decode(): e for e in client.execute_command("LATENCY LATEST")}
    expect(events["sync"][3] * 10 >= 9 * SLOW_MS, "LATENCY LATEST has %s", events)
    expect(any(ms * 10 >= 9 * SLOW_MS for _, ms in leader.call("LATENCY", "HISTORY", "sync")), "LATENCY HISTORY has no such spike")
    text = subprocess.run(["redis-cli", "-p", str(leader.port), "SLOWLOG", "GET", "1"], capture_output=True, text=True, check=True).stdout
    expect(len(text.splitlines()) >= 6, "redis-cli shows %r", text)
    line = [HOLDFAST, "--nodes", "%s,%s" % (leader.address(), follower.address()), "slow", "-o", "json", "100"]
    lines = [json.loads(l) for l in subprocess.run(line, capture_output=True, text=True, check=True, timeout=30 * PATIENCE).stdout.splitlines()]
    slow = [l for l in lines if l["command"] == ["SET", "k", "v"] and l["phase"] == "sync"]
    expect({l["node"] for l in slow} == {leader.address(), follower.address()}, "holdfast slow has %s", lines[:5])
    expect([l["time"] for l in lines] == sorted((l["time"] for l in lines), reverse=True), "holdfast slow is not in order")


def test_slow_scripts_are_named():
    with Cluster(1, **NOTE_ALL) as c:
        loop = "for i = 1, 2000000 do end return 1"
        wait_named(c.nodes[0], "apply", "EVAL", loop, 0)
        wait_named(c.nodes[0], "read", "EVAL_RO", loop, 0)
