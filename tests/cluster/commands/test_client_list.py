"""Client IDs and CLIENT LIST with unusual nodes. The other cases are transcripts."""
from contextlib import ExitStack

from cluster import Cluster, expect, wait_for
from releases import on_release


def parse(text):
    """As redis-py, Bull and BullMQ read it. Returns the named connections."""
    clients = [dict(field.split("=", 1) for field in line.split(" ")) for line in text.decode().splitlines()]
    expect(len({client["id"] for client in clients}) == len(clients), "an ID appears twice: %s", text)
    return {client["name"]: client for client in clients if client["name"]}


def names(source):
    return sorted(parse(source.call("CLIENT", "LIST")))


def connect_workers(c, stack):
    """One connection to each node, named after the node."""
    workers = [stack.enter_context(node.wire()) for node in c.nodes]
    for node, w in zip(c.nodes, workers):
        w.call("CLIENT", "SETNAME", "w%d" % node.id)
    for node in c.nodes:
        wait_for(lambda: node.peers_linked() == 2, 10, "%s is linked" % node)
    return workers


def test_a_connection_id_fits_a_double_whatever_the_node_id():
    c = Cluster(1)
    c.nodes[0].id = 2**32 - 1
    with c:
        expect(10**12 < (given := c.nodes[0].call("CLIENT", "ID")) < 2**53, "the ID is %d", given)


def test_a_node_of_an_older_version_is_not_waited_for_slow():
    with on_release("0.2", Cluster(3, request_timeout_ms=60000, feature_level_max=2), 2) as c, ExitStack() as stack:
        first, _, old = connect_workers(c, stack)
        expect(names(first) == ["w1", "w2"] and names(old) == ["w3"], "each version lists what it can")
        expect(first.call("CLIENT", "KILL", "ID", old.call("CLIENT", "ID")) == 0, "an ID of the old node matched")
