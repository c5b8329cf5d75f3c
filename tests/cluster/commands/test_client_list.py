"""CLIENT LIST, KILL and UNBLOCK across nodes."""
import socket
from contextlib import ExitStack

from cluster import Cluster, expect, wait_for
from logins import says
from releases import release_prefix


def parse(text):
    """As redis-py, Bull and BullMQ read it. Returns the named connections."""
    clients = [dict(field.split("=", 1) for field in line.split(" ")) for line in text.decode().splitlines()]
    expect(len({client["id"] for client in clients}) == len(clients), "an ID appears twice: %s", text)
    return {client["name"]: client for client in clients if client["name"]}


def names(source, *options):
    return sorted(parse(source.call("CLIENT", "LIST", *options)))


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


def test_every_node_lists_all_clients():
    with Cluster(3, request_timeout_ms=20000) as c, ExitStack() as stack:
        first, second, third = connect_workers(c, stack)
        second_id = second.call("CLIENT", "ID")
        third.call("SUBSCRIBE", "news")
        for node in c.nodes:
            listed = parse(node.call("CLIENT", "LIST"))
            expect({name: client["node"] for name, client in listed.items()} == {"w1": "1", "w2": "2", "w3": "3"}, "%s", listed)
            expect(listed["w2"]["id"] == str(second_id) and listed["w2"]["addr"] == "%s:%d" % second.sock.getsockname(), "%s", listed)
            expect(names(node, "LOCAL") == ["w%d" % node.id], "LOCAL at %s", node)
            expect(names(node, "TYPE", "pubsub") == ["w3"] and names(node, "TYPE", "normal") == ["w1", "w2"], "TYPE at %s", node)
            expect(names(node, "ID", 7, second_id) == ["w2"], "ID at %s", node)
        expect(names(first, "LOCAL", "ID", second_id) == [], "LOCAL with a filter")
        says(first, "CLIENT LIST LOCAL LOCAL", "ERR syntax")
        expect(list(parse(first.pipeline([("MULTI",), ("CLIENT", "LIST"), ("EXEC",)])[2][0])) == ["w1"], "in a transaction")
        first.send("CLIENT", "LIST")
        first.sock.shutdown(socket.SHUT_WR)
        expect(len(parse(first.reply())) == 3, "a client that has finished sending still gets the list")


def test_a_shared_listing_is_never_older_than_the_command():
    with Cluster(3, request_timeout_ms=20000) as c, ExitStack() as stack:
        early, worker, _ = connect_workers(c, stack)
        asking, answering, _ = c.nodes
        late = stack.enter_context(asking.wire())
        answering.pause()
        early.send("CLIENT", "LIST")
        wait_for(lambda: parse(late.call("CLIENT", "LIST", "LOCAL"))["w1"]["cmd"] == "client|list", 10, "the first query is sent")
        asking.pause()
        late.send_raw(b"CLIENT ")  # The node will read this connection before the answer to the first query.
        answering.resume()
        worker.call("PING")
        worker.call("CLIENT", "SETNAME", "renamed")
        late.send_raw(b"LIST\r\n")
        asking.resume()
        expect(len(parse(early.reply())) == 3, "the first list")
        expect(sorted(parse(late.reply())) == ["renamed", "w1", "w3"], "the second command got the first command's list")


def test_kill_and_unblock_find_a_client_on_any_node():
    with Cluster(3, request_timeout_ms=20000) as c, ExitStack() as stack:
        first, second, third = connect_workers(c, stack)
        listed = parse(first.call("CLIENT", "LIST"))
        second.send("BLPOP", "jobs", 0)
        wait_for(lambda: first.call("CLIENT", "UNBLOCK", listed["w2"]["id"], "ERROR") == 1, 10, "the waiter is unblocked")
        expect(str(second.reply()).startswith("UNBLOCKED"), "its reply")
        for filters in (("ID", listed["w2"]["id"], "TYPE", "pubsub"), ("ID", listed["w2"]["id"], "MAXAGE", 3600), ("ADDR", ""),
                        ("ID", listed["w2"]["id"], "LADDR", listed["w3"]["laddr"]), ("ADDR", "x" * 1000), ("LADDR", listed["w2"]["laddr"])):
            expect(first.call("CLIENT", "KILL", *filters) == 0, "%s matched", filters)
        expect(first.call("CLIENT", "UNBLOCK", 0) == 0 and names(first) == ["w1", "w2", "w3"], "all are still there")
        expect(first.call("CLIENT", "KILL", "ID", listed["w2"]["id"], "USER", "default") == 1 and second.at_eof(10), "by ID")
        expect(first.call("CLIENT", "KILL", listed["w3"]["addr"]) == "OK" and third.at_eof(10), "by address")
        says(first, "CLIENT KILL " + listed["w3"]["addr"], "ERR No such client")


def test_a_node_that_is_down_is_left_out():
    with Cluster(3, request_timeout_ms=60000) as c, ExitStack() as stack:
        first, *_ = connect_workers(c, stack)
        c.nodes[2].pause()
        with c.nodes[0].wire() as hurried:
            hurried.call("CLIENT", "DEADLINE", 200)
            wait_for(lambda: names(hurried) == ["w1", "w2"], 10, "a list without the paused node")
        with c.nodes[0].wire() as leaves:
            leaves.send("CLIENT", "LIST")
        first.send("CLIENT", "LIST")
        c.nodes[2].process.kill()  # Node.kill() would resume it first.
        c.nodes[2].wait_exit()
        listed = sorted(parse(first.reply()))
        expect(listed == ["w1", "w2"], "the wait ends when the link is lost: %s", listed)
        c.nodes[1].kill()
        expect(names(first) == ["w1"], "without a quorum")


def test_a_node_of_an_older_version_is_not_waited_for():
    c = Cluster(3, request_timeout_ms=60000, feature_level_max=2)
    c.nodes[2].prefix = release_prefix("0.2")
    with c, ExitStack() as stack:
        first, _, old = connect_workers(c, stack)
        expect(names(first) == ["w1", "w2"] and names(old) == ["w3"], "each version lists what it can")
        expect(first.call("CLIENT", "KILL", "ID", old.call("CLIENT", "ID")) == 0, "an ID of the old node matched")
