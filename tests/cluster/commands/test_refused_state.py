"""A SELECT before the first election takes effect. A transcript cannot begin that early."""
from cluster import Cluster, expect, wait_for
from logins import says, stranger


def test_a_select_before_the_first_leader():
    c = Cluster()
    try:
        node = c.nodes[0].start()
        w = wait_for(lambda: stranger(node), 10, "the first node")
        says(w, "SELECT 5", "OK")
        w.send("SET", "k", 1)
        c.nodes[1].start()
        expect(w.reply() == "OK" and w.call("DBSIZE") == 1, "the write is not in database 5")
        expect(node.call("DBSIZE") == 0, "a write in database 0")
    finally:
        c.close()
