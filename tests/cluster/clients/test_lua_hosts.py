"""The C module in programs that embed Lua: Neovim, HAProxy, and a host that has every name that the module has."""
import contextlib
import glob
import os
import re
import shutil
import signal
import socket
import subprocess
import urllib.parse
import urllib.request
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from certs import TlsCluster, run
from cluster import BUILD, PATIENCE, Cluster, Unavailable, die_with_parent, expect, free_ports, wait_for
from lua_hosts import await_lock, hold, holders
from lua_runtimes import Runtime
from shared_node import SharedNode
from symbols import check_exports

WAIT_S = 120 * PATIENCE
NOBODY = 65534

# Defines `count()`, which loses updates unless its lock provides mutual exclusion.
COUNTER = """
local state = require "holdfast"
assert(state._TRANSPORT == "native")
state.configure({ timeout = 60 })
local function count()
  return assert(state.with_lock("counter", function()
    local n = (state.get("n") or 0) + 1
    assert(state.set("n", n))
    return n
  end, { wait = 60 }))
end
"""


def find_program(name: str) -> str:
    program = shutil.which(name, path=os.environ["PATH"] + ":/usr/sbin")
    if program is None:
        raise Unavailable(name + " is not installed")
    return program


# ---- Symbols ----

def test_the_module_exports_only_its_entry_point() -> None:
    modules = glob.glob(BUILD + "/lua/**/core.so", recursive=True)
    expect(len(modules) == 3, "the build has the modules %s", modules)
    for module in modules:
        check_exports(module)


def test_no_function_of_the_host_replaces_one_of_the_module(node: SharedNode) -> str:
    """A preloaded library comes before the module in the search order, as the host's program does."""
    symbols = [line.split() for line in run("nm", "--defined-only", BUILD + "/lua/state/core.so").splitlines()]
    names = {name for _, kind, name in symbols if kind in "Tt" and re.fullmatch(r"(?!_|luaopen_)\w+", name)}
    names -= {"atexit", "pthread_atfork"}  # Each program has its own copy of these parts of libc.
    expect({"channel_close", "thread_release"} <= names, "the module's functions are %s", names)
    source = Path(node.dir, "host.c")
    source.write_text("".join("void %s(void) { __builtin_trap(); }\n" % name for name in names))
    run("cc", "-w", "-shared", "-fPIC", "-o", node.dir + "/host.so", source)
    for language in ("lua5.1", "lua5.3", "lua5.4", "luajit"):
        variables = Runtime(language, "native").environment(node.addresses())
        run(language, "-e", COUNTER + "count()", **dict(variables, LD_PRELOAD=node.dir + "/host.so"))
    expect(node.call("GET", "n") == b"4", "each interpreter has counted")
    return "%d names" % len(names)


# ---- Neovim ----

@contextlib.contextmanager
def neovim(c: Cluster, program: str, **variables: str) -> Iterator[subprocess.Popen[str]]:
    script = Path(c.dir, "script.lua")
    script.write_text(program)
    variables = dict(Runtime("luajit", "native").environment(c.addresses()), HOME=c.dir, **variables)
    line = [find_program("nvim"), "--headless", "--clean", "-n", "-c", "luafile " + str(script)]
    with subprocess.Popen(line, env=variables, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, preexec_fn=die_with_parent) as process:
        try:
            yield process
        finally:
            process.kill()


def check_exit(process: subprocess.Popen[str], status: int, output: str) -> None:
    said = process.communicate(timeout=WAIT_S)[0]
    expect(process.returncode == status and output in said, "the host exited with %d: %s", process.returncode, said)


def test_neovim_releases_its_locks_when_it_quits(node: SharedNode) -> None:
    program = COUNTER + """
        held = assert(state.connect({ timeout = 60, session_ttl = 600 }).lock("editor"))
        io.write(count(), " ", count())
        vim.cmd("quit")"""
    with neovim(node, program) as process:
        check_exit(process, 0, "1 2")
        expect(not holders(node, "editor"), "the lock has outlived Neovim")


def test_neovim_runs_while_a_coroutine_waits(node: SharedNode) -> None:
    program = COUNTER + """
        state.configure({ event_loop = "luv" })
        coroutine.wrap(function()
          io.write("got ", assert(state.wait("release", "v2")))
          vim.schedule(function() vim.cmd("quit") end)
        end)()
        vim.defer_fn(coroutine.wrap(function() assert(state.set("release", "v2")) end), 1)"""
    with neovim(node, program) as process:
        check_exit(process, 0, "got v2")


def test_neovim_quits_while_its_coroutines_wait(node: SharedNode) -> None:
    program = COUNTER + """
        state.configure({ event_loop = "luv", session_ttl = 600 })
        coroutine.wrap(function() state.with_lock("l", function() state.watch("k", print) end) end)()
        coroutine.wrap(function() state.lock("l", 600) end)()
        coroutine.wrap(function() state.queue("q").work(print) end)()
        coroutine.wrap(function()
          assert(state.wait("quit", "now", 600))
          vim.schedule(function() vim.cmd("quit") end)
        end)()"""
    with neovim(node, program) as process:
        await_lock(node, "l", 1, 1)
        node.call("SET", "quit", "now")
        check_exit(process, 0, "")
        await_lock(node, "l", 0)


def test_neovim_closes_the_lua_states_of_its_threads(node: SharedNode) -> None:
    """Only the threads load the module. It must stay loaded, because a name lookup can outlive their Lua states."""
    program = """
        for _ = 1, 5 do
          local threads = {}
          for i = 1, 4 do
            threads[i] = vim.loop.new_thread(function(source) assert(loadstring(source))() end, [[%s count()]])
          end
          for _, thread in ipairs(threads) do thread:join() end
        end
        io.write(io.open("/proc/self/maps"):read("*a"):find("state/core.so") and "still loaded" or "unloaded")
        vim.cmd("quit")""" % COUNTER
    with neovim(node, program, HOLDFAST_NODES="localhost:%d" % node.port) as process:
        check_exit(process, 0, "still loaded")
        expect(node.call("GET", "n") == b"20", "each thread has counted")


# ---- HAProxy ----

HAPROXY_CONFIG = """
global
    nbthread 2
    {settings}
    {directive} {script}
defaults
    mode http
    timeout connect 5m
    timeout client 5m
    timeout server 5m
listen web
    bind 127.0.0.1:{port} thread 1
    bind 127.0.0.1:{second_port} thread 2
    {rules}
"""

HAPROXY_SERVICE = """
state.configure({ event_loop = function() core.msleep(1) end })
local paths = {
  ["/count"] = count,
  ["/set"] = function() return select(2, state.set("n", 0)) end,
  ["/close"] = function()
    for _ = 1, 10 do
      local client = state.connect({ timeout = 60 })
      assert(client.lock("short"))
      client.close()
    end
    return "closed"
  end,
  ["/hold"] = function()
    held = assert(state.connect({ timeout = 60, session_ttl = 600 }).lock("proxy"))
    return "held"
  end,
}
core.register_service("run", "http", function(applet)
  local body = tostring(select(2, pcall(paths[applet.path])))
  applet:set_status(200)
  applet:add_header("content-length", #body)
  applet:start_response()
  applet:send(body)
end)
"""


class Haproxy:
    """Each of its two threads has a port. It drops root, because its ban on new threads does not apply to root."""

    def __init__(self, c: Cluster, directive: str, *settings: str, source: str = COUNTER + HAPROXY_SERVICE,
                 rules: str = "http-request use-service lua.run", **variables: str) -> None:
        self.ports = free_ports(2)
        self.log = Path(c.dir, "haproxy.log")
        script, config = Path(c.dir, "script.lua"), Path(c.dir, "haproxy.cfg")
        script.write_text(source)
        if os.geteuid() == 0:
            settings += ("uid %d" % NOBODY, "gid %d" % NOBODY)
        config.write_text(HAPROXY_CONFIG.format(settings="\n    ".join(settings), directive=directive, script=script,
                                                rules=rules, port=self.ports[0], second_port=self.ports[1]))
        shutil.copytree(BUILD + "/lua", c.dir + "/lua")  # The build may be where only its owner can read it.
        run("chmod", "-R", "a+rX", c.dir)
        program = find_program("haproxy")
        version = re.findall(r"Built with Lua version : Lua (5\.\d)", run(program, "-vv"))[0]
        variables = dict(Runtime("lua" + version, "native").environment(c.addresses(), c.dir), **variables)
        with self.log.open("wb") as log:
            self.process = subprocess.Popen([program, "-db", "-f", config], env=variables, stdout=log, stderr=log,
                                            preexec_fn=die_with_parent)

    def __enter__(self) -> "Haproxy":
        return self

    def __exit__(self, failure: object, *_: object) -> None:
        if failure:
            print("    --- last lines of HAProxy\n" + self.log.read_text()[-2000:])
        self.process.kill()
        self.process.wait()

    def count_threads(self) -> int:
        return len(os.listdir("/proc/%d/task" % self.process.pid))

    def get(self, path: str, thread: int = 0) -> str:
        def ask() -> str:
            status = self.process.poll()
            expect(status is None, "HAProxy exited with %s: %s", status, self.log.read_text())
            opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
            try:
                with opener.open("http://127.0.0.1:%d%s" % (self.ports[thread], path), timeout=WAIT_S) as response:
                    return str(response.read().decode())
            except OSError:
                return ""

        return str(wait_for(ask, 20, "HAProxy to reply"))


def check_haproxy(c: Cluster, directive: str, **variables: str) -> None:
    with Haproxy(c, directive, "insecure-fork-wanted", **variables) as proxy, ThreadPoolExecutor(4) as pool:
        counts = list(pool.map(lambda i: proxy.get("/count", i % 2), range(20)))
        expect(set(counts) == {str(n + 1) for n in range(20)}, "the replies are %s", counts)
        n_threads = proxy.count_threads()
        expect(proxy.get("/close") == "closed", "clients can be closed")
        wait_for(lambda: proxy.count_threads() <= n_threads, 5, "the threads of the closed clients to end")
        expect(proxy.get("/hold", 1) == "held" and holders(c, "proxy"), "HAProxy holds a lock")
        proxy.process.send_signal(signal.SIGUSR1)
        expect(proxy.process.wait(WAIT_S) == 0, "a soft stop: %s", proxy.log.read_text())
        expect(not holders(c, "proxy"), "the lock has outlived HAProxy")


def test_haproxy_with_one_lua_state(node: SharedNode) -> None:
    check_haproxy(node, "lua-load")


def test_haproxy_with_a_lua_state_per_thread_and_tls() -> None:
    """HAProxy and the module share one OpenSSL."""
    with TlsCluster(1) as c:
        check_haproxy(c, "lua-load-per-thread", **c.client_environment())


def test_haproxy_that_forbids_threads_gets_an_error(node: SharedNode) -> None:
    with Haproxy(node, "lua-load") as proxy:
        said = proxy.get("/set")
        expect("cannot start a thread" in said, "the reply is %r", said)
        expect(node.call("GET", "n") is None, "the write was executed")


# Each kind of function runs the Lua code in the query argument of its name.
HAPROXY_RUNNER = """
state = require "holdfast"
state.configure({ timeout = 60, session_ttl = 600, event_loop = %s })
local function run(name, txn)
  local code = (txn.qs or txn.sf:query()):match(name .. "=([^&]*)") or ""
  return assert(load("local txn = ... " .. txn.sc:url_dec(code)))(txn)
end
core.register_action("first", { "http-req" }, function(txn) run("first", txn) end)
core.register_action("second", { "http-req" }, function(txn) run("second", txn) end)
core.register_fetches("fetch", function(txn) return tostring((select(2, pcall(run, "fetch", txn)))) end)
core.register_service("run", "http", function(applet)
  local body = tostring((select(2, pcall(run, "service", applet))))
  applet:set_status(200)
  applet:add_header("content-length", #body)
  applet:start_response()
  applet:send(body)
end)
"""
HAPROXY_RULES = """http-request lua.first
    http-request set-var(txn.fetched) lua.fetch
    http-request lua.second
    http-request use-service lua.run"""
NAMED_LOOP, OWN_LOOP = '"haproxy"', "function() core.msleep(1) end"


def start_runner(c: Cluster, directive: str, event_loop: str, *settings: str, option: str = "") -> Haproxy:
    proxy = Haproxy(c, directive, "insecure-fork-wanted", *settings, source=HAPROXY_RUNNER % event_loop,
                    rules=option + "\n" + HAPROXY_RULES)
    proxy.get(path_of(service="return 1"))
    return proxy


def path_of(**code: str) -> str:
    return "/?" + urllib.parse.urlencode(code, quote_via=urllib.parse.quote)


def send(proxy: Haproxy, **code: str) -> socket.socket:
    """Starts an upload that never ends."""
    client = socket.create_connection(("127.0.0.1", proxy.ports[0]), WAIT_S)
    client.sendall(b"POST %s HTTP/1.1\r\nHost: test\r\nContent-Length: 9\r\n\r\n" % path_of(**code).encode())
    return client


def check_client_leaves(c: Cluster, proxy: Haproxy) -> None:
    with send(proxy, service='state.with_lock("l", function() txn:receive() txn:send(("x"):rep(1e7)) end)'):
        await_lock(c, "l", 1)
    await_lock(c, "l", 0)


def check_locks_end(c: Cluster, proxy: Haproxy) -> None:
    """No later call of the client helps to release a lock."""
    check_client_leaves(c, proxy)
    spin = 'state.with_lock("l", function() state.increment("n") while true do end end)'
    for n, code in enumerate((
        {"service": spin},
        {"first": spin},
        {"service": "core.register_task(function() %s end)" % spin},
        {"first": 'state.with_lock("l", function() state.increment("n") txn:done() end)'},
    ), 1):
        with send(proxy, **code):
            wait_for(lambda: c.nodes[0].call("GET", "n") == b"%d" % n, 20, "the function of %s" % code)
            await_lock(c, "l", 0)


SHORT_TIMEOUTS = ["tune.lua.%s-timeout 300ms" % kind for kind in ("session", "service", "task")]


def test_haproxy_ends_the_locks_of_abandoned_requests(node: SharedNode) -> None:
    with start_runner(node, "lua-load", NAMED_LOOP, *SHORT_TIMEOUTS) as proxy:
        check_locks_end(node, proxy)
        for kind in ("first", "service"):
            proxy.get(path_of(**{kind: 'assert(state.lock("l")) state.set("%s", 1)' % kind}))
            expect(node.call("GET", kind), "the lock was not acquired")
            await_lock(node, "l", 0)


def test_haproxy_ends_locks_with_a_wait_function(node: SharedNode) -> None:
    with start_runner(node, "lua-load-per-thread", OWN_LOOP, *SHORT_TIMEOUTS) as proxy:
        check_locks_end(node, proxy)


def test_haproxy_ends_locks_without_an_event_loop(node: SharedNode) -> None:
    with start_runner(node, "lua-load-per-thread", "nil") as proxy:
        check_client_leaves(node, proxy)


DENY = "txn:done({ status = 403 })"
EXITS, TIMEOUT = ((DENY, b"403"), ("core.done()", b"200")), ("while true do end", b"200")
BLOCKS = ('state.with_lock("l", %s)', 'state.with_lock("l", %s, { owner = "o", ttl = 600 })', 'state.once("step", %s)',
          'state.cached("report", 600, %s)', "state.transaction(%s)", 'state.circuit("c").call(%s)')


def check_status(proxy: Haproxy, status: bytes, action: str) -> None:
    with socket.create_connection(("127.0.0.1", proxy.ports[0]), WAIT_S) as client, client.makefile("rb") as reply:
        client.sendall(b"GET %s HTTP/1.1\r\nHost: test\r\n\r\n" % path_of(first=action).encode())
        line = reply.readline()
    expect(line.split()[1:2] == [status], "the reply to %s is %r", action, line)


def check_exits(c: Cluster, proxy: Haproxy, *exits: tuple[str, bytes]) -> None:
    """No call returns after an exit, so none of them may count."""
    for block in BLOCKS:
        for body, status in exits:
            check_status(proxy, status, block % ("function() %s end" % body) + " n_returns = 1")
            await_lock(c, "l", 0)
    proxy.get(path_of(service="core.register_task(function() %s n_returns = 1 end)" % (BLOCKS[0] % "core.done")))
    check_status(proxy, b"403", 'state.with_lock("l", function() pcall(function() %s end) end) n_returns = 1' % DENY)
    said = proxy.get(path_of(service="""local function new() return "new" end
        return tostring(n_returns) .. state.once("step", new) .. state.cached("report", 600, new)"""))
    expect(said == "nilnewnew", "a call has returned, or has recorded a result: %s", said)
    check_status(proxy, b"200", 'state.with_lock("l", txn.done) state.set("mistake", 1)')
    expect(c.nodes[0].call("GET", "mistake"), "an invalid call of txn:done has ended the action")


def test_haproxy_exits_pass_through_the_client(node: SharedNode) -> None:
    with start_runner(node, "lua-load", NAMED_LOOP, SHORT_TIMEOUTS[0]) as proxy:
        check_exits(node, proxy, *EXITS, TIMEOUT)


def test_haproxy_exits_pass_through_a_client_that_blocks(node: SharedNode) -> None:
    with start_runner(node, "lua-load-per-thread", "nil", SHORT_TIMEOUTS[0]) as proxy:
        check_exits(node, proxy, *EXITS, TIMEOUT)


def test_haproxy_exits_end_locks_without_a_background_task(node: SharedNode) -> None:
    """A timeout is left out: HAProxy sometimes drops the coroutine without an error, and the client warns of that."""
    with start_runner(node, "lua-load", "nil") as proxy:
        check_exits(node, proxy, *EXITS)


def test_haproxy_never_yields_after_an_exit(node: SharedNode) -> None:
    with start_runner(node, "lua-load", NAMED_LOOP, "tune.lua.forced-yield 7", option="option abortonclose") as proxy:
        for action in ('pcall(state.with_lock, "l", function() %s end)',
                       'state.lock("l") pcall(function() %s end) state.unlock("l")'):
            check_status(proxy, b"403", action % DENY + " n_returns = 1")
            await_lock(node, "l", 0)
            said = proxy.get(path_of(service="return n_returns"))
            expect(said == "nil", "%s has continued: %s", action, said)


def test_haproxy_warns_if_it_cannot_end_locks(node: SharedNode) -> None:
    with start_runner(node, "lua-load", "nil") as proxy:
        expect(proxy.get(path_of(service='return (state.with_lock("l", state.array))')), "the call")
        expect(proxy.log.read_text().count("set the option event_loop") == 1, "the log: %s", proxy.log.read_text())


def test_haproxy_takes_an_abandoned_request_out_of_the_queue(node: SharedNode) -> None:
    hold(node, "l")
    with start_runner(node, "lua-load", NAMED_LOOP) as proxy:
        with send(proxy, first='state.lock("l", 600)'):
            await_lock(node, "l", 1, 1)
        await_lock(node, "l", 1, 0)


def test_haproxy_keeps_a_lock_through_the_actions_of_its_request(node: SharedNode) -> None:
    with start_runner(node, "lua-load", NAMED_LOOP) as proxy:
        said = proxy.get(path_of(
            first='assert(state.lock("l"))',
            second='core.msleep(200) txn:set_var("txn.said", tostring(state.get("k") or state.unlock("l")))',
            service='return txn:get_var("txn.said")'))
        expect(said == "true", "the result of unlock is %s", said)


def test_haproxy_rejects_a_call_in_a_fetch(node: SharedNode) -> None:
    with start_runner(node, "lua-load", NAMED_LOOP) as proxy:
        for call in ('state.set("k", 1)', 'state.lock("l")'):
            said = proxy.get(path_of(fetch=call, second='assert(state.increment("n"))',
                                     service='return txn:get_var("txn.fetched")'))
            expect("make the call in an action" in said, "the fetch has returned %r", said)
        expect(node.call("MGET", "k", "n") == [None, b"2"] and not holders(node, "l"), "only the actions have written")


def test_haproxy_requests_exclude_each_other(node: SharedNode) -> None:
    """HAProxy switches coroutines inside the client too."""
    count = """return assert(state.with_lock("l", function()
      local n = (state.get("n") or 0) + 1
      return assert(state.set("n", n)) and n
    end, { wait = 60, reentrant = true }))"""
    with start_runner(node, "lua-load", NAMED_LOOP, "tune.lua.forced-yield 7") as proxy, ThreadPoolExecutor(8) as pool:
        counts = list(pool.map(lambda i: proxy.get(path_of(service=count), i % 2), range(60)))
        expect(set(counts) == {str(n + 1) for n in range(60)}, "the replies are %s", counts)


def test_haproxy_stops_while_its_tasks_wait(node: SharedNode) -> None:
    tasks = ('assert(state.lock("l")) state.watch("k", print)', 'state.lock("l", 600)', 'state.queue("q").work(print)')
    with start_runner(node, "lua-load", NAMED_LOOP) as proxy:
        for n, task in enumerate(tasks):
            proxy.get(path_of(service="core.register_task(function() %s end)" % task))
            await_lock(node, "l", 1, min(n, 1))
        proxy.process.send_signal(signal.SIGUSR1)
        expect(proxy.process.wait(WAIT_S) == 0, "a soft stop: %s", proxy.log.read_text())
        await_lock(node, "l", 0)
