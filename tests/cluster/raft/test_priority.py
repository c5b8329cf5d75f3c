"""leader_priority with real processes. tests/transcripts/cluster/priorities.txt has the rules and their timing."""
from cli import answer, holdfast
from cluster import Cluster, Node, expect, wait_for

QUICK = dict(election_timeout_ms=200, heartbeat_ms=20)  # The shortest probation is 3.2 s.


def wait_until_leads(node: Node) -> None:
    wait_for(lambda: node.info()["ready"] == "1", 90, "%s to lead" % node.name)


def test_the_preferred_node_leads_unless_an_operator_objects() -> None:
    with Cluster(**QUICK) as c:
        preferred, other = c.followers()
        preferred.call("CONFIG", "SET", "leader_priority", 7)
        wait_until_leads(preferred)
        expect(any("has a higher leader_priority (7)" in n.log_text() for n in c.nodes), "no log gives the reason")

        holdfast(c, "leader", "transfer", str(other.id))
        wait_for(lambda: "transferred manually" in holdfast(c, "status", status=None), 20, "a note in the status")
        shown = {n["id"]: n["leader_priority"] for n in answer(c, "status", "--wait", "20s")["nodes"]}
        expect(shown == {n.id: 7 if n is preferred else 0 for n in c.nodes}, "the status has the priorities %s", shown)

        holdfast(c, "drain", str(preferred.id))
        preferred.wait_exit()
        preferred.start(leader_priority=7)
        wait_until_leads(preferred)
