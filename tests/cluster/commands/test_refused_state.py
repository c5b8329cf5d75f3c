"""A client that ignores a refused SELECT, AUTH, MULTI or WATCH does no harm."""
import glob
import os

from cluster import Cluster, expect, wait_for
from logins import says, set_user, stranger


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


def test_programs_of_0_1_go_on_in_database_0():
    with Cluster(1, feature_level_max=1) as c, stranger(c.nodes[0]) as w:
        says(w, "SELECT 5", "ERR")
        says(w, "SET k 1", "OK")


def test_what_a_node_without_its_state_refuses():
    with Cluster() as c:
        node = c.nodes[0]
        set_user(c, "app", "on >hush ~app:* +@all")
        wait_for(lambda: os.path.exists(node.dir + "/has-users"), 10, "the mark")
        for n in c.nodes:
            n.kill()
        for path in glob.glob(node.dir + "/state.db*") + glob.glob(node.dir + "/run-*"):
            os.remove(path)
        node.start()
        wires = {}
        for command in ("SELECT 5", "AUTH app hush", "HELLO 2 AUTH app hush", "MULTI", "WATCH k"):
            wires[command] = wait_for(lambda: stranger(node), 10, "its port")
            says(wires[command], command, "LOADING")
        c.nodes[1].start()
        c.nodes[2].start()
        c.wait_ready()
        replies = wires.pop("WATCH k").pipeline([("MULTI",), ("SET", "k", 1), ("EXEC",)])
        expect(replies[-1].code == "EXECABORT", "a transaction without its WATCH: %s", replies)
        for command, w in wires.items():
            says(w, "SET k 1", "ERR an earlier")
            says(w, command, "")
            says(w, "SET app:k 1", "QUEUED" if command == "MULTI" else "OK")
        expect(node.call("EXISTS", "k") == 0, "a write went through")
