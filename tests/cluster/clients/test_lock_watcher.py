"""The C module's `watch_lock`: one thread and one connection carry the watches of all handles, through faults."""
import contextlib
import os
import socket
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import lua_programs as lua
from cluster import Cluster, Node, expect, wait_for
from fakes import Fake
from levels import NEWEST_LEVEL, wait_level
from logins import LockedCluster, set_user
from lua_hosts import hold, proceed, start
from lua_runtimes import Runtime
from wire import encode_reply

PRELUDE = """
local core = require "state.core"
local main = assert(core.open({ timeout_ms = 60000, session_ttl_ms = 600000 }))
local function watch(name, token, handle, ms)
  local request = assert(core.request(false))
  assert((handle or main):start(request, "watch_lock", ms or 600000, name, token))
  return request
end
local function queue(name, handle)
  local _, reply = assert((handle or main):write("LOCK", "REQUEST", name, "-", "WAIT", 600000))
  assert(reply[1] == "queued")
  return reply[2]
end
local function outcome(request)
  local ok, message, code = request:finish()
  return ok and (message and message[4] or "nothing") or code
end
"""


class ScriptedNode(Fake):
    """Counts its connections and watches. It reports at once on the lock "free", and never on another."""

    def __init__(self, is_loading: bool = False) -> None:
        self.is_loading, self.n_watches, self.n_connections = is_loading, 0, 0
        super().__init__([], 2, leader_id=0)

    def verify_request(self, request: Any, client_address: Any) -> bool:
        request.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.n_connections += 1
        return True

    def answer(self, args: list[str]) -> bytes:
        if args[0] != "LOCK":
            return super().answer(args)
        self.n_watches += 1
        if self.is_loading:
            return b"-LOADING the node is loading its state\r\n"
        message = encode_reply([b"lock", b"free", int(args[3]), b"held", 1])
        return message * (args[2] == "free") + b"+OK\r\n"


@contextlib.contextmanager
def scripted(is_loading: bool = False) -> Iterator[ScriptedNode]:
    with ScriptedNode(is_loading) as fake:
        yield fake
        fake.shutdown()


def watchers(node: Node) -> list[str]:
    """The connections whose last command was a watch or a probe."""
    clients = node.call("CLIENT", "LIST").decode().splitlines()
    return [line for line in clients if " cmd=lock|watch " in line or " cmd=dbsize " in line]


def n_threads(process: "subprocess.Popen[str]") -> int:
    return len(os.listdir(f"/proc/{process.pid}/task"))


def test_a_node_that_cannot_serve_is_skipped(node: Cluster) -> None:
    with scripted(is_loading=True) as loading, scripted() as ready:
        output = lua.run(node, PRELUDE + 'print(outcome(watch("free", 7)))',
                         HOLDFAST_NODES=f"{loading.address()},{ready.address()}")
        expect((output, loading.n_watches) == ("held\n", 1), "%r after %d watches", output, loading.n_watches)


def test_canceled_watches_do_not_pile_up(node: Cluster) -> None:
    with scripted() as fake:
        output = lua.run(node, PRELUDE + """
            for round = 1, 30 do
              local requests = {}
              for i = 1, 100 do requests[i] = watch("busy", 100 * round + i) end
              assert(outcome(watch("free", round)) == "held")
              for i = 1, 100 do requests[i]:cancel() end
            end""", HOLDFAST_NODES=fake.address())
        expect(output == "" and 2 <= fake.n_connections <= 3, "%r, %d connections", output, fake.n_connections)


def test_a_watch_ends_with_its_time_or_its_handle(node: Cluster) -> None:
    with scripted() as fake:
        output = lua.run(node, PRELUDE + """
            local brief, closed = core.open({}, main), core.open({}, main)
            brief:set_timeout(1)
            local kept, ended = watch("busy", 1), watch("busy", 2, closed)
            closed:close()
            print(outcome(ended), outcome(watch("busy", 3, brief, 1)), kept:is_done(), main:pending())
            print(pcall(watch, "busy", { 1, 2 }))
            os.exit(0)""", HOLDFAST_NODES=fake.address())
        expect(output.startswith("unavailable\tnothing\tfalse\t0\n") and "a token expected" in output, "%r", output)


def test_each_watch_gets_its_own_outcome(node: Cluster) -> None:
    for name in "granted", "canceled", "late":
        hold(node, name)
    output = lua.run(node, PRELUDE + """
        local token = queue("canceled")
        local granted, canceled, late = watch("granted", queue("granted")), watch("canceled", token), queue("late")
        print(outcome(watch("granted", "no token")))
        assert(main:write("LOCK", "CANCEL", "canceled", "-", "TOKEN", token))
        print(outcome(canceled), granted:is_done())
        assert(main:write("LOCK", "BREAK", "granted") and main:write("LOCK", "BREAK", "late"))
        print(outcome(granted), outcome(watch("late", late)))""")
    expect(output == "protocol\ncanceled\tfalse\nheld\theld\n", "%r", output)


def test_watches_survive_a_frozen_and_a_killed_leader() -> None:
    with Cluster(3) as c:
        wait_level(c, NEWEST_LEVEL)
        holders = [hold(c, name) for name in "ab"]
        program = lua.start(c, PRELUDE + """
            local a, b = watch("a", queue("a")), watch("b", queue("b"))
            print(outcome(a))
            print(outcome(b))""")
        for holder, fault in zip(holders, (Node.pause, Node.kill)):
            leader = c.wait_leader()
            wait_for(lambda: watchers(leader), 20, "the watches to follow the leader")
            fault(leader)
            wait_for(lambda: c.wait_leader(not_node=leader).call("SESSION", "CLOSE", holder), 20, "the release")
            lua.expect_line(program, "held")
            if leader.paused:
                leader.resume()
                c.wait_ready()
        lua.finish(program)


def test_watches_follow_a_rotated_password_and_report_a_denial() -> None:
    with LockedCluster(1) as c:
        wait_level(c, NEWEST_LEVEL)
        set_user(c, "app", "on >first ~app:* +@all")
        password = Path(c.dir, "password")
        password.write_text("first")
        holder = hold(c, "app:a")
        hold(c, "app:b")
        program = lua.start(c, PRELUDE + """
            local a, b = watch("app:a", queue("app:a")), watch("app:b", queue("app:b"))
            print(outcome(watch("other", 1)))
            print(outcome(a))
            print(outcome(b))""", HOLDFAST_USER="app", HOLDFAST_PASSWORD_FILE=str(password))
        lua.expect_line(program, "denied")
        set_user(c, "app", ">second")
        password.write_text("second")
        set_user(c, "app", "<first")
        c.nodes[0].call("SESSION", "CLOSE", holder)
        lua.expect_line(program, "held")
        set_user(c, "app", ">third <second")
        lua.expect_line(program, "denied")
        lua.finish(program)


def test_watches_survive_a_fork_and_closed_descriptors(node: Cluster) -> None:
    hold(node, "a")
    program = start(node, "-e", PRELUDE + """
        local unistd, token = require "posix.unistd", queue("a")
        local pending = watch("a", token)
        assert(outcome(watch("none", token)) == "canceled")
        local child = unistd.fork()
        if child == 0 then
          print(outcome(pending), outcome(watch("none", token)))
          os.exit(0)
        end
        require("posix.sys.wait").wait(child)
        for fd = 3, 63 do unistd.close(fd) end
        assert(main:write("LOCK", "BREAK", "a"))
        print(outcome(pending))""", runtime=Runtime("lua5.3", "native"))  # Debian 12 has no luaposix for Lua 5.4.
    output = lua.finish(program)
    expect(output == "unknown\tcanceled\nheld\n", "%r", output)


def test_the_thread_exits_when_idle_and_starts_again_slow(node: Cluster) -> None:
    with scripted() as fake:
        program = lua.start(node, PRELUDE + 'repeat print(outcome(watch("free", 1))) until not io.read()',
                            HOLDFAST_NODES=fake.address())
        lua.expect_line(program, "held")
        n_busy = n_threads(program)
        wait_for(lambda: n_threads(program) < n_busy, 20, "the thread to exit")
        proceed(program)
        lua.expect_line(program, "held")
        lua.finish(program)
