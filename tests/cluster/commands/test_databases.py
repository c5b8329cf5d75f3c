"""Sixteen databases with keys of their own, as Redis clients choose them: through every node, over restarts and upgrades."""
import os
import signal
import subprocess

from cluster import BUILD, HOLDFAST, Cluster, expect, wait_for
from wire import ReplyError, Wire


def refusal(node, *words):
    """What the node refuses it with, or None."""
    try:
        node.call(*words)
    except ReplyError as e:
        return str(e)
    return None


def chosen(node, database):
    wire = Wire(node.port)
    expect(wire.call("SELECT", database) == "OK", "SELECT %d", database)
    return wire


def test_keys_are_apart():
    with Cluster(3) as c:
        for i, node in enumerate(c.nodes):
            with chosen(node, i) as wire:
                wire.call("SET", "flag", "of %d" % i)
                wire.call("RPUSH", "jobs", i)
        for database in range(3):
            for node in c.nodes:
                with chosen(node, database) as wire:
                    expect(wire.call("GET", "flag") == b"of %d" % database, "%s has another flag in %d", node, database)
                    expect(wire.call("DBSIZE") == 2, "DBSIZE of %d", database)
                    expect(sorted(wire.call("SCAN", 0)[1]) == [b"flag", b"jobs"], "SCAN of %d", database)
        told = [line.split(",")[0] for line in c.nodes[0].call("INFO", "keyspace").decode().split()[2:]]
        expect(told == ["db%d:keys=2" % i for i in range(3)], "INFO says %s", told)
        for node in c.nodes:
            node.kill(signal.SIGKILL)
        for node in c.nodes:
            node.start()
        c.wait_ready()
        with chosen(c.nodes[2], 1) as wire:
            expect(wire.call("GET", "flag") == b"of 1", "after a restart")
            wire.call("FLUSHDB")
        expect(c.nodes[0].call("GET", "flag") == b"of 0", "FLUSHDB took the keys of another database")


def test_our_own_clients_choose():
    """By an option or the environment, and stay there at whatever node they sit."""
    with Cluster(3) as c:
        lua = dict(LUA_PATH=BUILD + "/lua/?.lua;;", LUA_CPATH=BUILD + "/lua/?.so;;")

        def run(*words, **environment):
            done = subprocess.run(words, env=dict(os.environ, HOLDFAST_NODES=c.addresses(), **environment), capture_output=True, text=True)
            return done.stdout.strip() or done.stderr.strip()

        expect(run(HOLDFAST, "set", "-d", "3", "k", "three") == "OK", "set -d 3")
        expect(run(HOLDFAST, "get", "k") != "three", "it went to database 0")
        expect(run(HOLDFAST, "get", "k", HOLDFAST_DATABASE="3") == "three", "the environment")
        expect("'16' is not an integer from 0 to 15" in run(HOLDFAST, "get", "-d", "16", "k"), "16 is taken")
        script = "local state = require 'state' local s = state.connect{database = 3} print(s.get 'k', s.set('k', 'lua'), (state.get 'k'))"
        expect(run("lua5.4", "-e", script, **lua).split() == ["three", "true", "nil"], "Lua's option")
        leader = c.wait_leader()
        leader.kill()
        expect(run("lua5.4", "-e", "print(require 'state'.get 'k')", HOLDFAST_DATABASE="3", **lua) == "lua", "at another node")


def test_transactions_and_events():
    with Cluster(1) as c:
        node = c.nodes[0]
        with Wire(node.port) as ear, chosen(node, 4) as wire, Wire(node.port) as other:
            ear.call("PSUBSCRIBE", "__key*__:*")
            wire.call("WATCH", "seen")
            other.call("SET", "seen", 1)
            got = wire.pipeline([("MULTI",), ("SET", "k", 1), ("SELECT", 5), ("SET", "k", 2), ("EXEC",), ("GET", "k")])
            expect(got[-2:] == [["OK", "OK", "OK"], b"2"], "a SELECT in a transaction: %s", got)
            expect(wire.call("MOVE", "k", 6) == 1, "MOVE")
            heard = [ear.reply() for _ in range(10)]
            names = [m[2].decode() for m in heard]
            expect(names[0::2] == ["__keyspace@0__:seen", "__keyspace@4__:k", "__keyspace@5__:k", "__keyspace@5__:k", "__keyspace@6__:k"],
                   "events: %s", heard)
            wire.call("SELECT", 0)
            wire.call("WATCH", "seen")
            wire.call("SELECT", 4)
            other.call("SET", "seen", 2)
            got = wire.pipeline([("MULTI",), ("SET", "k", 3), ("EXEC",)])
            expect(got[-1] is None, "a watched key of another database had changed: %s", got)


def test_flushdb_finds_large_values_that_are_not_cached():
    """The restarted node finds them in its state file, the others in memory. All must remove the same rows."""
    with Cluster() as c:
        leader, restarted = c.wait_leader(), c.followers()[0]
        wires = [chosen(leader, database) for database in range(3)]
        for wire in wires:
            wire.call("SET", "as long as a head", "x" * 56)
            for i in range(4):
                wire.call("RPUSH", "list%d" % i, *range(5000))
                wire.call("HSET", "hash%d" % i, *range(5000))
        c.wait_same_state()
        wait_for(lambda: restarted.info("everything")["dirty_bytes"] == "0", 30, "the state file to be written")
        restarted.kill(signal.SIGTERM)
        restarted.start()
        c.wait_ready()
        for wire in wires[:2]:
            wire.call("DEL", "list0")
            wire.call("RPUSH", "new", *range(5000))
            wire.call("FLUSHDB")
        c.wait_same_state()
        expect(wires[2].call("LINDEX", "list1", 4000) == b"4000", "FLUSHDB damaged another database")
