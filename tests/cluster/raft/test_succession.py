"""A recovered cluster supersedes its predecessor, and a rehearsal does not."""
import os
import pathlib
import signal
import socket

import lua_programs
from certs import TlsCluster
from cli import answer, holdfast
from cluster import Cluster, Node, expect, wait_for
from recovery import kill_all

EXIT_EXPELLED = 6
NO, USAGE = 1, 2


def recover(c: Cluster, source: str, *options: str, at: Node | None = None, also: Node | None = None) -> Node:
    """Starts a recovered node 1 at the peer address of `at`, with the member `also`. Its key `owner` is its name."""
    node = c.newcomer(len(c.nodes) + 1)
    node.peer_port = (at or node).peer_port
    members = "1=" + node.peer_address() + (",%d=%s" % (also.id, also.peer_address()) if also else "")
    holdfast(c, "recover", "apply", source, "--into", node.dir, "--members", members, *options)
    node.start()
    wait_for(lambda: node.call("SET", "owner", node.name), 20, "the recovered node")
    return node


def backup(c: Cluster, node: Node) -> str:
    holdfast(c, "--nodes", node.address(), "backup", node.name + ".db")
    return node.name + ".db"


def expect_superseded(*nodes: Node) -> None:
    for n in nodes:
        expect(n.wait_exit() == EXIT_EXPELLED and "was superseded" in n.log_text().splitlines()[-1], "%s", n)


def listing(*nodes: Node) -> str:
    return ",".join(n.address() for n in nodes)


def owner(c: Cluster, *nodes: Node) -> str:
    return holdfast(c, "--nodes", listing(*nodes), "get", "owner").strip()


def test_the_old_majority_stays_down_until_the_recovery_is_undone() -> None:
    with Cluster() as c:
        first, *old = c.founders
        first.call("SET", "owner", "old")
        kill_all(c)
        new = recover(c, first.dir, at=first)
        expect_superseded(*[n.start() for n in old])
        new.kill()
        expect_superseded(*[n.start() for n in old])
        for n in old:
            os.remove(n.dir + "/superseded")
            n.start()
        wait_for(lambda: old[0].call("GET", "owner") == b"old", 20, "the old cluster")


def test_no_election_precedes_the_first_handshake() -> None:
    with Cluster() as c:
        first, *old = c.founders
        kill_all(c)
        with socket.create_server((first.peer_host, first.peer_port)):
            for n in old:
                n.start(election_timeout_ms=200, heartbeat_ms=20)
            c.wait_leader()
            expect(any(int(n.info("server")["uptime_in_seconds"]) >= 1 for n in old), "the election did not wait")


def test_a_running_majority_stops_after_two_recoveries_from_backups() -> None:
    with Cluster() as c:
        first, *old = c.founders
        second = recover(c, backup(c, first))
        first.kill()
        recover(c, backup(c, second), at=first)
        expect_superseded(*old)


def test_a_survivor_at_a_new_address_stops_the_members_that_it_lists() -> None:
    with Cluster() as c:
        c.nodes[0].kill()
        recover(c, c.nodes[0].dir, also=c.nodes[1])
        expect_superseded(c.nodes[1])


def test_supersede_reaches_old_nodes_from_new_addresses_over_tls() -> None:
    with TlsCluster(peer_tls="require") as c:
        c.holdfast("backup", c.dir + "/backup.db")
        kill_all(c)
        c.settings.update({k.replace("_", "-"): v for k, v in c.authority.settings(c.nodes[0].stem).items()})
        new = recover(c, "backup.db", "--supersede")
        expect_superseded(*[n.start() for n in c.founders])
        expect(new.kill(signal.SIGTERM) == 0, "the recovered node did not shut down cleanly")


def test_rehearsals_leave_the_original_running() -> None:
    with Cluster() as c:
        first, second, third = c.founders
        first.call("SET", "owner", "old")
        source = backup(c, first)
        holdfast(c, "recover", "apply", source, "--into", "x", "--clone", "--supersede", status=USAGE)
        drill = recover(c, source, also=second)
        wait_for(lambda: "another cluster" in drill.log_text(), 20, "a handshake of the rehearsal")
        third.kill()
        clone = recover(c, third.dir, "--clone", at=third, also=second)
        wait_for(lambda: all("another cluster" in n.info()["unlinked_3"] for n in (first, second)), 20,
                 "handshakes with the clone")
        expect(owner(c, first, clone) == "old", "the client chose the clone")


def test_an_earlier_state_leaves_the_original_running() -> None:
    with Cluster() as c:
        first, second, third = c.founders
        first.call("SET", "owner", "old")
        c.wait_same_state()
        third.kill()
        until = str(answer(c, "recover", "plan", third.dir)["index"])
        holdfast(c, "recover", "apply", third.dir, "--until", until, "--into", "before", "--accept-loss")
        third.start(data_dir=c.dir + "/before")
        wait_for(lambda: all("another cluster" in n.info()["unlinked_3"] for n in (first, second)), 20,
                 "handshakes with the earlier state at a member's address")
        third.kill()
        earlier = recover(c, third.dir, "--until", until, "--accept-loss", also=second)
        wait_for(lambda: "another cluster" in earlier.log_text(), 20, "a handshake with a listed member")
        expect(owner(c, first) == "old", "the original does not serve")


def test_a_successor_without_the_peer_secret_stops_nobody() -> None:
    with Cluster(1) as c:
        old, secret = c.nodes[0], pathlib.Path(c.dir, "secret")
        secret.write_text("the secret of the old cluster\n")
        source = backup(c, old)
        old.kill()
        recover(c, source, "--supersede")
        for use, logged in (("send", "another cluster"), ("require", "did not authenticate")):
            old.start(peer_secret_file=secret, peer_secret_use=use)
            wait_for(lambda: logged in old.log_text() and old.call("SET", "k", "v"), 20, "a rejected handshake")
            old.kill()


def test_new_clients_choose_the_latest_recovery() -> None:
    with Cluster(1) as c:
        old = c.nodes[0]
        source = backup(c, old)
        second, third = recover(c, source), recover(c, source)
        for nodes in ((old, second, third), (old, third, second), (third, old, second)):
            expect(owner(c, *nodes) == third.name, "a client of %s chose an earlier cluster", nodes)
        holdfast(c, "--nodes", listing(old, third), "status", status=NO,
                 says="%s supersedes that of %s" % (third.address(), old.address()))


def test_a_running_client_moves_on_and_never_goes_back() -> None:
    program = 'state.configure{timeout = 2, raise = false} for _ in io.lines() do print((state.get("owner"))) end'
    with Cluster(1) as c:
        old = c.nodes[0]
        old.call("SET", "owner", "old")
        new = recover(c, backup(c, old))
        new.kill()
        with lua_programs.start(c, program) as client:
            def read() -> str:
                assert client.stdin and client.stdout
                print(file=client.stdin, flush=True)
                return client.stdout.readline().strip()

            wait_for(lambda: read() == "old", 20, "the old cluster")
            new.start()
            wait_for(lambda: read() == new.name, 30, "the move to the successor")
            kill_all(c)
            old.start(listen=new.address())
            wait_for(lambda: new.call("GET", "owner") == b"old", 20, "the old node at the successor's address")
            expect(read() == "nil", "the client went back")
