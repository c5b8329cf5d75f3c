"""Ephemeral keys in the CLI's reports, backups and exports, and their mass expiry."""
import json

from cli import answer, holdfast
from cluster import Cluster, expect, wait_for
from recovery import recovered
from sessions import open_session


def keys(node):
    return sorted(key.decode() for key in node.call("KEYS", "*"))


def test_no_copy_of_a_cluster_has_its_ephemeral_keys():
    with Cluster(1) as c:
        node = c.nodes[0]
        node.call("SET", "plain", 1)
        session = open_session(node)
        node.call("VSET", "worker", 1, "SESSION", session)
        expect(answer(c, "session", "info", session)["keys"] == 1, "the session does not count its key")
        holdfast(c, "check")
        holdfast(c, "backup", "b.db")
        holdfast(c, "backup", "verify", "b.db", says="intact")
        holdfast(c, "export", "keys.jsonl", says="end with their sessions: 1, such as 'worker'")
        with open(c.dir + "/keys.jsonl") as lines:
            expect([json.loads(line)["key"] for line in lines] == ["plain"], "the export has an ephemeral key")
        node.call("FLUSHALL")
        holdfast(c, "restore", "b.db")
        expect(keys(node) == ["plain"], "restored: %s", keys(node))
        (first,), _ = recovered(c, "b.db")
        expect(keys(first) == ["plain"], "recovered: %s", keys(first))


def test_full_sessions_that_expire_together_cause_no_election_slow():
    fill = "for i = 1, ARGV[2] do redis.call('VSET', ARGV[1] .. ':' .. i, i, 'SESSION', ARGV[1]) end"
    with Cluster() as c:
        leader = c.wait_leader()
        term = leader.info()["term"]
        sessions = [leader.call("SESSION", "OPEN", "TTL", 3000) for _ in range(20)]
        with leader.wire() as wire:
            for session in sessions:
                replies = wire.pipeline([("EVAL", fill, 0, session, 1024), *(("SESSION", "KEEPALIVE", s) for s in sessions)])
                expect(replies[0] is None, "the session was not filled: %s", replies[0])
        wait_for(lambda: leader.call("DBSIZE") == 0, 60, "all sessions to expire")
        expect(leader.info()["term"] == term, "there was an election")
        c.wait_same_state()
