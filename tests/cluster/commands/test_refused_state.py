"""A client that ignores a rejected SELECT does no harm. A transcript cannot begin before the first election."""
from cluster import Cluster, expect, wait_for
from logins import says, stranger


def test_a_select_that_was_refused_before_the_first_leader():
    c = Cluster(request_timeout_ms=None)
    try:
        node = c.nodes[0].start()
        plain, in_tx = (wait_for(lambda: stranger(node), 10, "the first node") for _ in range(2))
        for w in (plain, in_tx):
            w.call("CLIENT", "DEADLINE", 50)
        says(plain, "SELECT 5", "LOADING")
        replies = in_tx.pipeline([("MULTI",), ("SELECT", 5), ("SET", "k", 1), ("EXEC",)])
        expect(replies[-1].code == "EXECABORT", "the transaction: %s", replies)
        c.nodes[1].start()
        wait_for(lambda: node.call("SELECT", 5), 20, "the feature level")
        for w in (plain, in_tx):
            w.call("CLIENT", "DEADLINE", 20000)
            for command in ("SET k 1", "GET k", "WATCH k", "HISTORY k FROM 0"):
                says(w, command, "ERR an earlier SELECT")
            expect(w.pipeline([("PING",), ("SELECT", 5), ("SET", "k", 1)]) == ["PONG", "OK", "OK"], "after a new SELECT")
        expect(node.call("DBSIZE") == 0, "a write in database 0")
    finally:
        c.close()
