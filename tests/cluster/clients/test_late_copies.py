"""A copy of a request can run late, after later writes. No client may therefore send a write twice outside ONCE."""
import contextlib
import socket
import socketserver
import threading
from collections import Counter

import lua_programs as lua
from cluster import Cluster, expect, wait_for
from job_shell import Shell, losing_reply, same
from levels import wait_level
from logins import PASSWORD, LockedCluster, stranger
from python_programs import connect, holdfast, raises
from wire import encode

# The commands without the flag `readonly` that a client may repeat. Each changes nothing, or nothing that a later
# request can depend on. A new command fails the test until it is a read, is sent once, or is listed here.
HARMLESS = set("""
    session|open session|keepalive session|close once
    acl|cat acl|defaultenabled acl|genpass acl|quota acl|usage acl|whoami
    client|getname client|getredir client|id client|info client|trackinginfo
    cluster command echo function info member|discover member|list memory module ping pubsub scrub|status sentinel
    time script|exists wait waitaof getex sort
""".split())
# Only the Python client passes these on. They change the connection that a copy uses, and nothing else.
HARMLESS |= set("asking client|capa client|setinfo client|setname client|no-touch".split())

LUA = """
for line in io.lines() do
  local words = {}
  for word in line:gmatch("%S+") do words[#words + 1] = word end
  pcall(state.command, table.unpack(words))
end
"""


class Swallower(socketserver.StreamRequestHandler):
    """Counts the requests that end with `probe:NAME`, and passes on the others. The first copy gets no reply."""

    disable_nagle_algorithm = True

    def handle(self):
        with socket.create_connection(self.server.target) as node, contextlib.suppress(OSError):
            node.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            threading.Thread(target=self.pass_replies, args=[node], daemon=True).start()
            while head := self.rfile.readline():
                words = [self.rfile.read(int(self.rfile.readline()[1:]) + 2)[:-2] for _ in range(int(head[1:]))]
                if not words[-1].startswith(b"probe:"):
                    node.sendall(encode(words))
                    continue
                copies = self.server.wrapped if words[0] == b"ONCE" else self.server.bare
                copies[name := words[-1].decode().removeprefix("probe:")] += 1
                if copies[name] == 1:
                    break
                self.wfile.write(b"-ERR counted\r\n")
            self.request.shutdown(socket.SHUT_RDWR)
            node.shutdown(socket.SHUT_RDWR)

    def pass_replies(self, node):
        with contextlib.suppress(OSError):
            while data := node.recv(1 << 16):
                self.request.sendall(data)


def check_every_command(node, send):
    """`send` gets the address of the proxy, a user and the commands."""
    flags = {row[0].decode(): row[2] for command in node.call("COMMAND") for row in command[9] or [command]}
    commands = [[*name.split("|"), "1", "1", "x", "probe:" + name] for name in flags if not name.endswith("|help")]
    node.call("ACL", "SETUSER", "blind", "on", ">hush", "~*", "&*", "+@all", "-command")
    node.call("ACL", "SETUSER", "sighted", "on", ">hush", "~*", "&*", "+@all")
    for user in ("sighted", "blind"):
        with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Swallower) as proxy:
            proxy.daemon_threads, proxy.target = True, (node.host, node.port)
            proxy.bare, proxy.wrapped = Counter(), Counter()
            threading.Thread(target=proxy.serve_forever, args=[0.01], daemon=True).start()
            send("127.0.0.1:%d" % proxy.server_address[1], user, commands)
            proxy.shutdown()
        expect(len(proxy.bare | proxy.wrapped) > 0.8 * len(commands), "most commands were not sent")
        repeated = {name for name, n in proxy.bare.items() if n > 1 and "readonly" not in map(as_text, flags[name])}
        same(sorted(name for name in repeated if not HARMLESS & {name, name.split("|")[0]}), [])
        expect(user == "blind" or proxy.bare["get"] == proxy.wrapped["incr"] == 2, "a safe retry is missing")


def as_text(word):
    return word.decode() if isinstance(word, bytes) else word


def test_python_repeats_no_write_outside_once(node):
    def send(address, user, commands):
        with holdfast.Client(address, profile="none", user=user, password="hush", timeout=60) as client:
            for command in commands:
                with contextlib.suppress(holdfast.Error, ValueError):
                    try:
                        client.read(*command)
                    except ValueError:
                        client.write(*command)

    check_every_command(node, send)


def test_lua_repeats_no_write_outside_once(node):
    def send(address, user, commands):
        program = lua.start(node, LUA, HOLDFAST_NODES=address, HOLDFAST_USER=user, HOLDFAST_PASSWORD="hush",
                            HOLDFAST_TIMEOUT="60")
        program.stdin.writelines(" ".join(command) + "\n" for command in commands)
        same(lua.finish(program), "")

    check_every_command(node, send)


def test_the_shell_repeats_no_write_outside_once_slow(node):
    def send(address, user, commands):
        sh = Shell(address)
        sh.env.update(HOLDFAST_USER=user, HOLDFAST_PASSWORD="hush")
        for command in commands:
            sh.start("call", *command).communicate()

    check_every_command(node, send)


def test_a_frozen_leader_does_not_bring_back_a_deleted_user():
    with Cluster() as c, connect(c) as client:
        wait_level(c)
        client.read("ACL", "SETUSER", "first")  # The client now has a connection to the leader.
        leader = c.wait_leader()
        leader.pause()
        same(client.read("ACL", "SETUSER", "contractor", "on", ">hush", "~*", "+@all"), "OK")
        same(client.read("ACL", "DELUSER", "contractor"), 1)
        leader.resume()
        wait_for(lambda: leader.call("SET", "after", "the late copy"), 20, "the old leader to serve")
        c.wait_same_state()
        same(leader.call("ACL", "GETUSER", "contractor"), None)


def test_once_treats_passwords_as_acl_setuser_does():
    with LockedCluster(1) as c:
        node = wait_level(c)
        node.call("CONFIG", "SET", "slowlog-log-slower-than", 0)
        session = node.call("SESSION", "OPEN", "TTL", 600000)
        node.call("ONCE", session, 1, "ACL", "SETUSER", "default", ">unsaid")
        for password in (PASSWORD, "unsaid"):
            with stranger(node) as wire:
                wire.call("AUTH", password)
        expect("unsaid" not in repr(node.call("SLOWLOG", "GET")) + node.log_text(), "a log shows the password")


def test_at_level_6_a_change_of_a_user_is_sent_once():
    with Cluster(1, feature_level_max=6) as c:
        with connect(c) as client:
            same(client.read("ACL", "SETUSER", "app"), "OK")
        with losing_reply(c.nodes[0], b"default") as relay, holdfast.Client(relay.nodes, profile="none") as client:
            with raises(holdfast.Unknown):
                client.read("ACL", "SETUSER", "default", "on")
