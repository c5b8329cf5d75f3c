"""Nodes and clients connect by name when name servers are slow or down, and when a name has dead addresses."""
import signal
import socket
import subprocess

import cli
import lua_programs as lua
from cluster import HOLDFAST, Cluster, Joiner, Node, expect, wait_for
from faults.name_server import LIVE, NameServer, with_name_server
from faults.network import run
from members import wait_voters

PORT, PEER_PORT = 7401, 7501
LOCKER = """local lock = assert(state.hold('l')) print('locked')
for _ in io.lines() do assert(state.set('k', 1, { lock = lock })) print('held') end"""
COROUTINES = """local loop = require('cqueues').new()
local client = state.connect({ event_loop = 'cqueues' })
for i = 1, 20 do loop:wrap(function() assert(client.set('k' .. i, i)) end) end
assert(loop:loop())"""


class NamedNode(Node):
    """Only the test itself uses the IP address."""

    def address(self) -> str:
        return f"{self.name}.test:{PORT}"

    def peer_address(self) -> str:
        return f"{self.name}.test:{PEER_PORT}"


class NamedJoiner(NamedNode, Joiner):
    pass


class NamedCluster(Cluster):
    def __init__(self, dns: NameServer, n: int = 3) -> None:
        dns.records = {f"n{i}.test": [f"127.0.1.{i}"] for i in range(1, 5)}
        super().__init__(n)

    def make_nodes(self, n: int) -> list[Node]:
        return [NamedNode(self, i, PORT, PEER_PORT, f"127.0.1.{i}") for i in range(1, n + 1)]


def expect_success(*processes: subprocess.Popen[str]) -> None:
    for process in processes:
        output = process.communicate(timeout=cli.WAIT_S)[0]
        expect(process.returncode == 0, "%s exited with %d: %s", process.args, process.returncode, output)


def expect_held(locker: subprocess.Popen[str]) -> None:
    print(file=locker.stdin, flush=True)
    lua.expect_line(locker, "held")


@with_name_server
def test_a_dead_name_server_keeps_nobody_out_slow(dns: NameServer) -> None:
    dns.put_behind_dead_server(5)
    with NamedCluster(dns) as c:
        c.nodes[0].call("SET", "k", "v")
        expect_success(cli.begin(c, "status"), cli.begin(c, "check"), cli.begin(c, "backup", "backup.db"),
                       cli.begin(c, "import", f"redis://n1.test:{PORT}", "--dry-run", "--accept-loss"))
        dns.put_behind_dead_server(10)
        commands = [cli.begin(c, "set", "k", "v"), cli.begin(c, "lock", "--ttl", 5, "m", "--", "sleep", 3),
                    lua.start(c, COROUTINES),
                    lua.start(c, LOCKER, HOLDFAST_TRANSPORT="bridge", HOLDFAST_PROGRAM=HOLDFAST)]
        c.nodes.append(NamedJoiner(c, 4, PORT, PEER_PORT, "127.0.1.4"))
        c.nodes[3].join(c.nodes[0], listen=f"127.0.1.4:{PORT}", peer_listen=f"127.0.1.4:{PEER_PORT}")
        expect_success(*commands)
        wait_voters(c, [1, 2, 3, 4])


@with_name_server
def test_the_last_good_address_is_used_until_it_changes(dns: NameServer) -> None:
    with NamedCluster(dns) as c:
        locker = lua.start(c, LOCKER)
        lua.expect_line(locker, "locked")
        for i, node in enumerate(c.nodes):
            node.kill(signal.SIGTERM)
            node.host = f"127.0.2.{i + 1}"
            dns.records[node.name + ".test"] = [node.host]
            node.start()
            c.wait_ready()
            expect_held(locker)
        lua.finish(locker)

        questions, dns.answered = dns.answered, set()
        locker = lua.start(c, LOCKER)
        lua.expect_line(locker, "locked")
        wait_for(lambda: dns.answered >= questions, 20, "the client to look up every node in the background")
        dns.is_silent = True
        c.wait_leader().kill()
        c.wait_ready()
        expect_held(locker)
        lua.finish(locker)
        gone = next(n for n in c.nodes if not n.alive())
        with socket.create_server((gone.host, PEER_PORT)) as listener:
            listener.settimeout(cli.WAIT_S)
            listener.accept()[0].close()  # The peers still dial the address.


@with_name_server
def test_dead_addresses_of_a_name_are_skipped(dns: NameServer) -> None:
    c = NamedCluster(dns, 2)
    run("nft", "-f", "-",
        text="table ip dead { chain in { type filter hook input priority 0; ip daddr 127.0.0.2 drop; }; }")
    try:
        for node in c.nodes:
            dns.records[node.name + ".test"][:0] = ["::1", "127.0.0.2"]
            node.start(listen=f"{node.host}:{PORT}", peer_listen=f"{node.host}:{PEER_PORT}")
        c.wait_ready()
        expect_success(cli.begin(c, "set", "k", "v"), cli.begin(c, "ping"))
    finally:
        c.close()


@with_name_server
def test_a_lookup_delays_neither_ctrl_c_nor_the_exit(dns: NameServer) -> None:
    dns.write("resolv.conf", f"options timeout:30 attempts:5\nnameserver {LIVE}\n")  # A lookup takes 150 s.
    dns.is_silent = True
    with Cluster(1) as c:
        program = lua.start(c, "state.get('k')", HOLDFAST_NODES="n1.test")
        wait_for(lambda: dns.n_queries, 10, "a query")
        program.send_signal(signal.SIGINT)
        expect(program.wait(60) == 1, "Ctrl-C did not raise an error")
        program = lua.start(c, "assert(state.set('k', 1))", HOLDFAST_NODES="n1.test," + c.addresses())
        expect(program.wait(60) == 0, "the client did not use the second node")
        dns.n_queries = 0
        c.nodes[0].call("MEMBER", "ADD", "n2.test:7501")
        wait_for(lambda: dns.n_queries, 10, "a query")
        expect(c.nodes[0].kill(signal.SIGTERM) == 0, "the node did not shut down cleanly")


@with_name_server
def test_a_lookup_does_not_extend_an_explicit_timeout(dns: NameServer) -> None:
    retrier = """state.configure({ timeout = 0.3, raise = false }) print((select(3, state.set('k', 1))))
    repeat until state.set('k', 1)"""
    with NamedCluster(dns, 1) as c:
        dns.put_behind_dead_server(5)
        programs = [lua.start(c, retrier),
                    lua.start(c, retrier, HOLDFAST_TRANSPORT="bridge", HOLDFAST_PROGRAM=HOLDFAST)]
        lines = "set k v", "ping", "status", "member list", "backup {}.db"
        hasty = [cli.begin(c, "--timeout", "300ms", *line.format("hasty").split()) for line in lines]
        expect_success(*(cli.begin(c, "--timeout", 30, *line.format("patient").split()) for line in lines))
        for process in hasty:
            output = process.communicate(timeout=cli.WAIT_S)[0]
            expect(process.returncode == 3 and "resolving" in output, "%s did not time out: %s", process.args, output)
        for program in programs:
            lua.expect_line(program, "unavailable")
            lua.finish(program)


@with_name_server
def test_only_a_prompt_answer_deletes_a_name(dns: NameServer) -> None:
    def reconnects() -> bool:
        c.nodes[0].call("CLIENT", "KILL", "TYPE", "normal")
        print(file=reader.stdin, flush=True)
        return reader.stdout.readline() == "true\n"

    with NamedCluster(dns, 1) as c:
        reader = lua.start(c, "for _ in io.lines() do print((pcall(state.set, 'k', 1))) os.execute('sleep 0.2') end")
        expect(reconnects(), "the first request failed")
        dns.write("resolv.conf", "nameserver 127.0.0.55\n")  # Nothing listens there.
        expect(all(reconnects() for _ in range(3)), "an unreachable name server deleted the name")
        dns.put_behind_dead_server(1)
        dns.records, dns.n_queries = {}, 0
        while dns.n_queries < 6:
            expect(reconnects(), "the fallback name server deleted the name")
        dns.put_behind_dead_server(0)
        wait_for(lambda: not reconnects(), 10, "the name to be deleted")
        lua.finish(reader)
