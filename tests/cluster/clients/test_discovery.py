"""Running clients learn of new members, and read their profile, password and certificates again."""
import contextlib
import select
import shutil
import signal
import socket
import subprocess
from functools import partial
from pathlib import Path

import cli
import lua_programs as lua
from certs import Authority, TlsCluster
from cluster import HOLDFAST, Cluster, Node, die_with_parent, expect, free_ports, wait_for
from faults.network import SplitCluster
from members import insist, lead, wait_voters
from releases import LAST, on_release

BRIDGE = dict(HOLDFAST_TRANSPORT="bridge", HOLDFAST_PROGRAM=HOLDFAST)
LIMITED = dict(HOLDFAST_USER="limited", HOLDFAST_PASSWORD="secret")
# Prints the value of each line of its input, or the error code.
EVALUATOR = """state.configure({ timeout = 20, raise = false })
for line in io.lines() do local value, _, code = load('return ' .. line)() print(code or value) end"""


class Client:
    def __init__(self, c: Cluster, **variables: str) -> None:
        self.process = lua.start(c, EVALUATOR, **variables)
        self.reads()

    def gives(self, expression: str, value: str) -> None:
        print(expression, file=self.process.stdin, flush=True)
        lua.expect_line(self.process, value)

    def evaluate(self, expression: str) -> str:
        print(expression, file=self.process.stdin, flush=True)
        return self.process.stdout.readline().strip()

    def reads(self) -> None:
        self.gives("state.exists('missing')", "false")

    def is_cut_off(self, expression: str = "state.exists('missing')") -> None:
        self.gives(f"(function() state.configure({{ timeout = 1 }}) return {expression} end)()", "unavailable")


def wait_for_polls(node: Node, n_clients: int) -> None:
    def count() -> int:
        stats = node.info("commandstats").get("cmdstat_member|discover", "0")
        return int(stats.split(",")[0].removeprefix("calls="))

    before = count()
    wait_for(lambda: count() >= before + 3 * n_clients, 15, "three polls per client")


def replace_all_but_first(c: Cluster) -> None:
    first = c.nodes[0]
    lead(c, first)
    for old in c.nodes[1:]:
        new = c.newcomer(old.id + 2)
        new.prefix = first.prefix
        new.join(first)
        wait_voters(c, [n.id for n in c.up()])
        old.kill()
        insist(c, "REMOVE", old.id)
    c.wait_ready()


def test_clients_outlive_all_their_configured_nodes() -> None:
    with Cluster() as c:
        first = c.nodes[0]
        first.call("ACL", "SETUSER", "limited", "on", ">secret", "~*", "+@read")
        lead(c, first)
        idle = [Client(c), Client(c, **BRIDGE), Client(c, **LIMITED),
                Client(c, HOLDFAST_NODES=f"localhost:{first.port}")]
        worker = lua.start(c, "state.queue('lua').work(function() print('done') end)")
        shell_worker, watch, lock = (
            cli.begin(c, *line.split(), stdin=subprocess.PIPE, stderr=subprocess.DEVNULL, preexec_fn=die_with_parent)
            for line in ("queue work shell -- touch done", "watch watched", "lock l -- cat"))
        wait_for_polls(first, 8)
        replace_all_but_first(c)
        wait_for_polls(first, 8)
        first.kill()
        leader = c.wait_ready()

        for client in idle:
            client.reads()
        idle[0].gives("state.connect({}).exists('missing')", "false")
        idle[3].is_cut_off("state.command('CONFIG', 'RESETSTAT')")  # This command means the one configured node.
        for queue in "lua", "shell":
            cli.holdfast(c, "queue", "put", queue, "payload")
        wait_for(Path(c.dir, "done").exists, 20, "the job of the shell worker")
        lua.expect_line(worker, "done")
        leader.call("SET", "watched", 1)
        expect("watched" in watch.stdout.readline(), "the watch missed a change")
        lua.finish(lock)
        for process in worker, shell_worker, watch, *(client.process for client in idle):
            process.kill()
            process.wait()


def test_a_new_member_ends_the_pause_between_polls() -> None:
    with Cluster(1) as c, c.nodes[0].wire() as poll:
        poll.call("MEMBER", "DISCOVER", "POLL")
        new = c.newcomer(2).join(c.nodes[0])
        wait_for(lambda: b"member|discover" not in c.nodes[0].call("CLIENT", "LIST"), 15, "the poll to be closed")
        expect(new.address().encode() in c.nodes[0].call("MEMBER", "DISCOVER"), "the next poll lacks the new member")


def test_polls_yield_to_clients_and_are_not_monitored() -> None:
    with Cluster(1, max_clients=20) as c, contextlib.ExitStack() as stack:
        node = c.nodes[0]
        clients = [Client(c) for _ in range(6)]
        wait_for(lambda: node.call("CLIENT", "LIST").count(b"cmd=member|discover") == 6, 15, "six poll connections")
        for client in clients:
            client.process.send_signal(signal.SIGSTOP)  # The node must make room without the help of its clients.
        wires = [stack.enter_context(node.wire()) for _ in range(10)]
        for wire in wires:
            wire.call("SET", "k", 1)
        cli.holdfast(c, "status")
        expect(int(node.info("stats")["rejected_connections"]) == 0, "a connection was rejected")

        wires[0].call("MONITOR")
        with node.wire() as poll:
            expect(b"keep_open:0" in poll.call("MEMBER", "DISCOVER", "POLL"), "a crowded node kept a poll connection")
        wires[1].call("ECHO", "next")
        expect("ECHO" in str(wires[0].reply()), "MONITOR reported a poll")
        stack.close()
        wait_for(lambda: b"cmd=set" not in node.call("CLIENT", "LIST"), 15, "the node to notice the closed connections")
        for client in clients:
            client.process.send_signal(signal.SIGCONT)
        wait_for_polls(node, 2)
        for client in clients:
            client.reads()
            lua.finish(client.process)


def test_clients_learn_from_nodes_of_the_last_release_slow() -> None:
    with on_release(LAST, Cluster()) as c:
        first = c.followers()[0]
        rules = "on >secret ~* +@all -@dangerous".split()
        wait_for(partial(first.call, "ACL", "SETUSER", "limited", *rules), 15, "a user")
        clients = [Client(c, HOLDFAST_NODES=first.address(), **login) for login in ({}, LIMITED)]
        first.kill()
        for client in clients:
            client.reads()
            lua.finish(client.process)


def test_a_client_behind_nat_ignores_advertised_addresses() -> None:
    with socket.create_server(("127.0.0.1", 0)) as other, Cluster(1, advertise="%s:%d" % other.getsockname()) as c:
        client = Client(c)
        c.nodes[0].kill()
        client.is_cut_off()
        lua.finish(client.process)
        expect(not select.select([other], [], [], 0)[0], "the client connected to the advertised address")


def test_another_cluster_at_a_learned_address_is_not_used() -> None:
    with Cluster(2) as c:
        client = Client(c, HOLDFAST_NODES=c.nodes[0].address())
        c.end_processes()
        other = Cluster(1)
        other.nodes[0].port = c.nodes[1].port
        with other:
            client.is_cut_off()
            client.is_cut_off("state.connect({ timeout = 1, raise = false }).exists('missing')")
        lua.finish(client.process)


def test_a_new_connection_stays_with_the_cluster_of_its_client() -> None:
    with Cluster() as c:
        lead(c, c.nodes[1])
        client = Client(c)
        c.nodes[1].call("QUEUE", "PUT", "q", "own")
        c.nodes[0].kill()
        other = Cluster(1)
        other.nodes[0].port = c.nodes[0].port
        with other:
            cli.holdfast(other, "queue", "put", "q", "foreign")
            client.gives("state.queue('q').take().payload", "own")
        lua.finish(client.process)


def test_a_running_client_finds_a_recovery_that_the_old_nodes_cannot_reach() -> None:
    with SplitCluster() as c:
        lead(c, c.nodes[0])
        client, node = Client(c), c.nodes[2]
        c.cut(node)
        wait_for(lambda: b"linked=0" in c.nodes[0].call("MEMBER", "DISCOVER"), 20, "the link to fail")
        node.kill()
        shutil.move(node.dir, node.dir + ".old")
        cli.holdfast(c, "recover", "apply", node.dir + ".old", "--into", node.dir,
                     "--members", "3=" + node.peer_address())
        node.start(members=None)
        wait_for(lambda: node.call("SET", "recovered", 1), 20, "the recovered node")
        wait_for(lambda: client.evaluate("state.exists('recovered')") == "true", 20, "the client to move")
        lua.finish(client.process)


def test_a_stale_connection_does_not_spread_a_half_written_password() -> None:
    with Cluster(1) as c:
        node, password = c.nodes[0], Path(c.dir, "password")
        password.write_text("old", "ascii")
        node.call("ACL", "SETUSER", "worker", "on", ">old", "~*", "+@all")
        client = Client(c, HOLDFAST_USER="worker", HOLDFAST_PASSWORD_FILE=str(password))
        client.gives("(function() second = state.connect({}) return second.exists('missing') end)()", "false")
        password.write_text("new secret", "ascii")
        node.call("ACL", "SETUSER", "worker", "<old", ">new secret")
        node.call("CLIENT", "KILL", "USER", "worker")
        client.reads()
        password.write_text("new", "ascii")
        client.gives("second.exists('missing')", "false")
        client.gives("state.queue('q').put(1) and state.queue('q').take() ~= nil", "true")
        lua.finish(client.process)


def test_files_are_read_again_and_broken_files_are_ignored() -> None:
    c = TlsCluster(1, tls_only="yes", tls_client_certs="yes")
    with c:
        node = c.nodes[0]
        profile, password, ca, cert = (Path(c.dir, name) for name in ("client.conf", "password", "ca", "cert"))

        def install(secret: str) -> None:
            node.call("ACL", "SETUSER", "worker", "on", "resetpass", ">" + secret, "~*", "+@all")
            password.write_text(secret, "ascii")
            shutil.copy(c.authority.ca, ca)
            cert.write_bytes(Path(c.user + ".crt").read_bytes() + Path(c.user + ".key").read_bytes())
            profile.write_text(f"nodes = {node.address()}\nca = {ca}\ncert = {cert}\n"
                               "user = worker\npassword_file = password\n", "ascii")

        def restart() -> None:
            node.kill()
            node.start()
            c.wait_ready()

        def all_write() -> None:
            for client in clients:
                client.gives("state.set('k', 1)", "true")
                # A job needs one more connection.
                client.gives("state.queue('q').put(1) and state.queue('q').take() ~= nil", "true")

        install("first secret")
        clients = [Client(c, HOLDFAST_NODES="", HOLDFAST_PROFILE=str(profile), **more) for more in ({}, BRIDGE)]
        install("second secret")
        restart()
        for client in clients:
            client.reads()

        profile.write_text(f"nodes = {node.address()}\n", "ascii")
        password.write_text("second", "ascii")
        cert.write_bytes(cert.read_bytes()[:100])
        ca.unlink()
        node.kill()
        for client in clients:
            client.is_cut_off()
            client.gives("state.configure({ timeout = 20 }) and nil", "nil")
        node.start()
        all_write()

        c.authority = Authority(c.dir + "/new")
        c.user, node.stem, node.port = c.authority.user("app"), c.authority.node(1), free_ports(1)[0]
        c.context = c.authority.context(c.user)
        ca = Path(c.dir, "new-ca.pem")
        restart()
        install("third secret")
        all_write()
        for client in clients:
            lua.finish(client.process)


def test_a_blocked_worker_survives_a_password_change() -> None:
    with Cluster(1) as c:
        node, password = c.nodes[0], Path(c.dir, "password")
        password.write_text("old", "ascii")
        node.call("ACL", "SETUSER", "worker", "on", ">old", "~*", "+@all")
        worker = cli.begin(c, "queue", "work", "q", "--", "touch", "done", preexec_fn=die_with_parent,
                           env=dict(HOLDFAST_USER="worker", HOLDFAST_PASSWORD_FILE=str(password)))
        wait_for_polls(node, 1)
        password.write_text("new", "ascii")
        node.call("ACL", "SETUSER", "worker", "<old", ">new")
        cli.holdfast(c, "queue", "put", "q", "payload")
        wait_for(Path(c.dir, "done").exists, 20, "the job")
        worker.kill()
        worker.wait()
