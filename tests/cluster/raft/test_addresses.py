"""Nodes move, one or all at once; only where each listens is changed in its settings."""
from cli import answer, holdfast
from cluster import Cluster, expect, free_ports, wait_for
from members import members, wait_voters


def move(c, ports):
    """ports: by node."""
    c.wait_same_state()
    founded = c.members()
    for n in ports:
        n.kill()
    for n, port in ports.items():
        n.peer_port = port
        n.start(members=founded if n in c.founders else None)
    wait_for(lambda: all(n.info() for n in c.nodes), 10, "all to answer")


def advised(c, command):
    wait_for(lambda: any(step.endswith("holdfast " + command) for step in answer(c, "status", status=None)["next"]), 15, command)
    holdfast(c, *command.split())
    places = {n.id: n.peer_address().encode() for n in c.nodes}
    wait_for(lambda: {i: m["peer_address"] for i, m in members(c.wait_ready()).items()} == places, 15, "the new addresses")
    wait_for(lambda: answer(c, "status", status=None)["well"], 15, "all to be well")


def grown():
    """Two of three have joined, and know of no setting `members`."""
    c = Cluster(1).start()
    for i in (2, 3):
        c.newcomer(i).join(c.nodes[0])
        wait_voters(c, range(1, i + 1))
    c.start = lambda: c
    return c


def test_one_moves():
    with grown() as c:
        move(c, {c.nodes[2]: free_ports(1)[0]})
        advised(c, "member update-address 3 " + c.nodes[2].peer_address())


def test_all_move_at_once():
    with grown() as c:
        c.nodes[0].call("SET", "k", "v")
        move(c, dict(zip(c.nodes, free_ports(3))))
        expect(len(answer(c, "member", "relocate", "--dry-run")) == 3 and c.leader() is None, "a dry run")
        advised(c, "member relocate")
        expect(c.nodes[1].call("GET", "k") == b"v" and answer(c, "member", "relocate") == [], "afterwards")


def test_all_change_places():
    with Cluster() as c:
        move(c, {n: c.nodes[n.id % 3].peer_port for n in c.nodes})
        advised(c, "member relocate")
