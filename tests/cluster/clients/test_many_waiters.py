"""Many coroutines of one process wait for locks: in arrival order, with few threads and descriptors, through faults."""
import os
import resource
import socket
import time
from typing import Any

import lua_programs as lua
import nginx
from cluster import PATIENCE, Cluster, expect, wait_for
from job_shell import pairs
from levels import NEWEST_LEVEL, wait_level
from lua_hosts import hold, proceed, sessions, waiters
from matrix import FULL

PER_LOCK = 10
THREADS_MAX, DESCRIPTORS_MAX = 9, 29

# The waiters of a lock start one after another. Some get the idle session of an earlier call, and others open theirs.
CONTEND = """
local function contend(n_locks, spawn)
  local last, n_left = {}, 10 * n_locks
  for i = 1, n_left do
    spawn(function()
      local name = "lock" .. math.floor((i - 1) / 10)
      local ok, lock = state.lock(name, { wait = 600 })
      if not ok or (last[name] or 0) > i or not lock.alive() then
        report(i, ok and "follows" or lock, last[name])
      end
      last[name] = i
      if ok then assert(lock.release()) end
      n_left = n_left - 1
      if n_left == 0 then report("done") end
    end)
  end
end
"""
LOOPS = {
    "cqueues": """
        state.configure({ event_loop = "cqueues" })
        local controller = require("cqueues").new()
        controller:wrap(contend, N_LOCKS, function(body) controller:wrap(body) require("cqueues").sleep(0) end)
        assert(controller:loop())""",
    "luv": """
        state.configure({ event_loop = "luv" })
        contend(N_LOCKS, function(body) assert(coroutine.resume(coroutine.create(body))) end)
        require("luv").run()""",
}
HTTP = 'init_by_lua_block { state = require "holdfast" state.configure({ timeout = 60, name = "web" }) }'
SERVER = """
location /contend {
  content_by_lua_block {
    local function report(...) ngx.say(table.concat({ ... }, " ")) end
    %s
    contend(tonumber(ngx.var.arg_locks), ngx.thread.spawn)
  }
}
location /lock {
  content_by_lua_block {
    local _, lock = assert(state.lock(ngx.var.arg_name, { wait = 600 }))
    ngx.say((assert(state.increment("turn"))))
    assert(lock.release())
  }
}
""" % CONTEND


def hold_all(c: Cluster, n_locks: int) -> Any:
    """Returns the new session that holds the locks."""
    wait_level(c, NEWEST_LEVEL)
    holder = hold(c, "lock0")
    with c.wait_leader().wire() as wire:
        wire.pipeline([("LOCK", "ACQUIRE", f"lock{i}", holder) for i in range(1, n_locks)])
    return holder


def queued_tokens(c: Cluster, n_locks: int) -> list[int]:
    with c.wait_leader().wire() as wire:
        infos = wire.pipeline([("LOCK", "INFO", f"lock{i}") for i in range(n_locks)])
    lists = [pairs(info)[b"waiters"] for info in infos if isinstance(info, list)]
    return [pairs(waiter)[b"token"] for each in lists for waiter in each]


class Footprint:
    """The most threads and descriptors that a process was seen to have."""

    def __init__(self, pid: int) -> None:
        self.pid, self.n_threads, self.n_descriptors = pid, 0, 0

    def sample(self) -> bool:
        self.n_threads = max(self.n_threads, len(os.listdir(f"/proc/{self.pid}/task")))
        self.n_descriptors = max(self.n_descriptors, len(os.listdir(f"/proc/{self.pid}/fd")))
        return True

    def check(self) -> str:
        with open(f"/proc/{self.pid}/status", encoding="ascii") as status:
            kib = next(int(line.split()[1]) for line in status if line.startswith("VmHWM"))
        text = f"{self.n_threads} threads, {self.n_descriptors} descriptors, {kib // 1024} MiB"
        expect(self.n_threads <= THREADS_MAX and self.n_descriptors <= DESCRIPTORS_MAX, "%s", text)
        return text


def release_after_faults(c: Cluster, holder: Any, n_locks: int, footprint: Footprint, has_faults: bool) -> str:
    """Waits until all coroutines are queued. They must keep their places while one leader freezes and one is killed."""
    def all_have(n_waiters: int) -> bool:
        footprint.sample()
        last = pairs(c.wait_leader().call("LOCK", "INFO", f"lock{n_locks - 1}") or []).get(b"waiters", [])
        return len(last) == n_waiters and len(queued_tokens(c, n_locks)) == n_waiters * n_locks

    began = time.monotonic()
    wait_for(lambda: all_have(PER_LOCK), 60, "all waiters")
    note = f"queued in {time.monotonic() - began:.1f} s"
    if has_faults:
        tokens, frozen = queued_tokens(c, n_locks), c.wait_leader()
        frozen.pause()
        successor = c.wait_leader(not_node=frozen)
        wait_for(lambda: footprint.sample() and b"cmd=session|keepalive" in successor.call("CLIENT", "LIST"), 20,
                 "renewals at the new leader")
        frozen.resume()
        c.wait_ready().kill()
        wait_for(lambda: footprint.sample() and queued_tokens(c, n_locks) == tokens, 20, "the same queues")
    wait_for(lambda: c.wait_leader().call("SESSION", "CLOSE", holder) is not None, 20, "the release")
    began = time.monotonic()
    wait_for(lambda: all_have(0), 60, "all grants")
    return f"{note}, served in {time.monotonic() - began:.1f} s, {footprint.check()}"


def contend_in_lua(loop: str, n_locks: int, has_faults: bool = False) -> str:
    with Cluster(3 if has_faults else 1) as c:
        holder = hold_all(c, n_locks)
        program = lua.start(c, f"local report, N_LOCKS = print, {n_locks} {CONTEND} {LOOPS[loop]} io.read()")
        note = release_after_faults(c, holder, n_locks, Footprint(program.pid), has_faults)
        lua.expect_line(program, "done")
        lua.finish(program)
        return note


def request(server: nginx.Nginx, path: str) -> socket.socket:
    connection = socket.create_connection(("127.0.0.1", server.port), 120 * PATIENCE)
    connection.sendall(f"GET {path} HTTP/1.0\r\n\r\n".encode())
    return connection


def body(connection: socket.socket) -> str:
    with connection, connection.makefile("rb") as file:
        return file.read().decode().partition("\r\n\r\n")[2]


def contend_in_nginx(n_locks: int, has_faults: bool = False) -> str:
    with Cluster(3 if has_faults else 1) as c, nginx.running(c.dir, c.addresses(), SERVER, HTTP) as server:
        holder = hold_all(c, n_locks)
        connection = request(server, f"/contend?locks={n_locks}")
        note = release_after_faults(c, holder, n_locks, Footprint(server.workers()[0]), has_faults)
        output = body(connection)
        expect(output == "done\n", "%s", output[:500])
        return note


def test_10000_waiters_in_cqueues() -> str:
    return contend_in_lua("cqueues", 1000)


def test_waiters_in_luv_survive_faults() -> str:
    return contend_in_lua("luv", 1000 if FULL else 100, has_faults=True)


def test_waiters_in_nginx() -> str:
    return contend_in_nginx(1000 if FULL else 100)


def test_10000_waiters_in_cqueues_survive_faults_slow() -> str:
    return contend_in_lua("cqueues", 1000, has_faults=True)


def test_10000_waiters_in_nginx_survive_faults_slow() -> str:
    return contend_in_nginx(1000, has_faults=True)


def test_nginx_requests_and_processes_are_served_in_arrival_order(node: Cluster) -> None:
    holder = hold(node, "one")
    with nginx.running(node.dir, node.addresses(), SERVER, HTTP) as server:
        turns = []
        for i in range(58):
            if i % 7 == 3:
                process = lua.start(node, 'assert(state.lock("one", { wait = 600 })) print((state.increment("turn")))')
                turns.append(lambda process=process: lua.finish(process))
            else:
                connection = request(server, "/lock?name=one")
                turns.append(lambda connection=connection: body(connection))
            wait_for(lambda: len(waiters(node, "one")) == len(turns), 20, "the next waiter")
        node.nodes[0].call("SESSION", "CLOSE", holder)
        got = [read().strip() for read in turns]
        expect(got == [str(i + 1) for i in range(58)], "the turns: %s", got)


def test_300_contended_locks_in_nginx_with_1024_descriptors(node: Cluster) -> None:
    holder = hold_all(node, 300)
    with nginx.running(node.dir, node.addresses(), SERVER, HTTP) as server:
        expect(body(request(server, "/lock?name=free")) == "1\n", "the worker must have started")
        resource.prlimit(server.workers()[0], resource.RLIMIT_NOFILE, (1024, 1024))
        connections = [request(server, f"/lock?name=lock{i % 300}") for i in range(600)]
        wait_for(lambda: len(queued_tokens(node, 300)) == 600, 20, "all waiters")
        node.nodes[0].call("SESSION", "CLOSE", holder)
        got = {body(connection) for connection in connections}
        expect(got == {f"{i + 2}\n" for i in range(600)}, "%d different replies: %s", len(got), server.log()[-500:])


def test_a_process_closes_many_sessions_in_few_commits(node: Cluster) -> None:
    hold_all(node, 50)
    for ending in "os.exit(0)", "state.close() os.exit(0)":
        program = lua.start(node, f"""
            state.configure({{ event_loop = "luv", timeout = 60 }})
            for i = 1, 500 do coroutine.wrap(state.lock)("lock" .. i % 50, {{ wait = 600 }}) end
            require("luv").new_poll(0):start("r", function() {ending} end)
            require("luv").run()""")
        wait_for(lambda: len(queued_tokens(node, 50)) == 500, 20, "all waiters")
        before = int(node.nodes[0].info()["commit_index"])
        proceed(program)
        lua.finish(program)
        n_commits = int(node.nodes[0].info()["commit_index"]) - before
        expect(len(sessions(node)) == 1 and n_commits < 250, "%s: %d commits", ending, n_commits)
