"""The Lua client in interpreters, Neovim, HAProxy, and a host that has every name that the C module has."""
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
from http.client import HTTPConnection
from pathlib import Path

from certs import TlsCluster, run
from cluster import BUILD, PATIENCE, Cluster, Unavailable, die_with_parent, expect, free_ports, wait_for
from lua_hosts import await_lock, hold, holders, start
from lua_runtimes import USUAL, Runtime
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


# ---- Uncaught errors ----

FAILS = """
state = require "holdfast"
state.set("text", "x")
function fail() state.increment("text") end
function in_lock() state.with_lock("l", fail) end
"""
READABLE = "key 'text' does not contain a number (wrong_type)"
UNCAUGHT = ("%s()", "coroutine.wrap(%s)()", "coroutine.wrap(function() coroutine.wrap(%s)() end)()",
            "assert(coroutine.resume(coroutine.create(%s)))")
IN_LUV = 'local uv = require "luv" local timer = uv.new_timer() '
UNCAUGHT_IN_LOOPS = (
    IN_LUV + "timer:start(0, 0, %s) uv.run()",
    IN_LUV + "timer:start(0, 0, %s) pcall(uv.run)",
    IN_LUV + "timer:start(0, 0, coroutine.wrap(%s)) uv.run()",
    IN_LUV + 'state.configure({ event_loop = "luv" }) coroutine.wrap(%s)() uv.run()',
    'require("cqueues").new():wrap(%s):loop()',
    'state.configure({ event_loop = "cqueues" }) assert(require("cqueues").new():wrap(%s):loop())',
)


def output_of(c: Cluster, runtime: Runtime, program: str) -> str:
    script = Path(c.dir, "script.lua")
    script.write_text(FAILS + program)
    return start(c, str(script), runtime=runtime).communicate(timeout=WAIT_S)[0]


def test_every_interpreter_shows_an_uncaught_error(node: SharedNode) -> None:
    for runtime in USUAL:
        for shape in UNCAUGHT + (UNCAUGHT_IN_LOOPS if runtime.transport == "native" else ()):
            for function in ("fail", "in_lock"):
                said = output_of(node, runtime, shape % function)
                expect(READABLE in said, "%s: %s has printed: %s", runtime.name, shape % function, said)
                await_lock(node, "l", 0)


def test_every_interpreter_catches_an_error_object(node: SharedNode) -> None:
    """Only an error that ends a coroutine is logged too."""
    program = """
        for _, fn in ipairs({ fail, in_lock }) do
          print(select(2, pcall(fn)).code, select(2, xpcall(fn, function(err) return err.code end)))
          print(coroutine.wrap(function() return select(2, pcall(fn)).code end)())
          print(select(2, pcall(function() string.gsub("x", "x", fn) end)).code)
          print(select(2, coroutine.resume(coroutine.create(fn))).code)
        end"""
    for runtime in USUAL:
        said = output_of(node, runtime, program)
        expect(said.split().count("wrong_type") == 10 and said.count(READABLE) == 2, "%s: %s", runtime.name, said)


def test_coroutines_without_an_event_loop_never_share_a_block(node: SharedNode) -> None:
    program = """
        for name, block in pairs({
          with_lock = function(fn) state.with_lock("l", fn) end,
          once = function(fn) state.once("once", fn) end,
          cached = function(fn) state.cached("cached", 600, fn) end,
          workflow = function(fn) state.workflow("w", function(w) w.step("s", fn) end, { wait = 0 }) end,
        }) do
          local first = coroutine.create(function() block(function() coroutine.yield() return true end) end)
          assert(coroutine.resume(first))
          if pcall(block, function() print("entered", name) return true end) then print("passed", name) end
          assert(coroutine.resume(first))
        end
        print("done")"""
    for runtime in USUAL:
        said = output_of(node, runtime, 'state.configure({ namespace = "%s" })' % runtime.name + program)
        expect(said == "done\n", "%s: %s", runtime.name, said)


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


def test_neovim_shows_an_uncaught_error(node: SharedNode) -> None:
    shapes = [shape % "in_lock" for shape in UNCAUGHT] + [
        "vim.schedule(in_lock)", "vim.loop.new_timer():start(0, 0, in_lock)",
        "vim.loop.new_timer():start(0, 0, coroutine.wrap(in_lock))",
        'state.configure({ event_loop = "luv" }) coroutine.wrap(in_lock)()']
    for shape in shapes:
        program = FAILS + """
            local timer = vim.loop.new_timer()
            timer:start(10, 10, vim.schedule_wrap(function()
              if vim.fn.execute("messages"):find("%s", 1, true) then vim.cmd("quit") end
            end)) """ % READABLE
        with neovim(node, program + shape) as process:
            check_exit(process, 0, READABLE)


def test_neovim_releases_the_lock_of_a_coroutine_that_has_failed(node: SharedNode) -> None:
    program = FAILS + """
        state.configure({ event_loop = "luv", session_ttl = 600 })
        coroutine.wrap(function() state.lock("l") state.wait("go", "on", 600) fail() state.unlock("l") end)()"""
    with neovim(node, program):
        await_lock(node, "l", 1)
        node.call("SET", "go", "on")
        await_lock(node, "l", 0)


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
local paths = {
  ["/count"] = count,
  ["/set"] = function() return state.set("n", 0) end,
  ["/close"] = function()
    for _ = 1, 10 do
      local client = state.connect({ timeout = 60 })
      assert(client.lock("short"))
      client.close()
    end
    return "closed"
  end,
  ["/hold"] = function()
    core.register_task(function()
      state.connect({ timeout = 60, session_ttl = 600 }).with_lock("proxy", function() core.sleep(600) end)
    end)
    return "holding"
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
        shutil.copytree(BUILD + "/lua", c.dir + "/lua", dirs_exist_ok=True)  # Others may not reach the build.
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
        proxy.get("/hold", 1)
        await_lock(c, "proxy", 1)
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
        expect("insecure-fork-wanted" in said, "the reply is %r", said)
        expect(node.call("GET", "n") is None, "the write was executed")


PAYMENTS = """
local state = require "holdfast"
local clients = { ["/module"] = state, ["/connect"] = state.connect() }
core.register_service("run", "http", function(applet)
  local client = clients[applet.path]
  client.with_lock("account", function()
    local n = client.get("payments") or 0
    while not client.get("bank") do core.msleep(1) end
    client.set("payments", n + 1)
  end)
  applet:set_status(200)
  applet:start_response()
  applet:send("paid")
end)
"""


def test_haproxy_needs_no_option_for_two_requests_to_pay_in_turn(node: SharedNode) -> None:
    for directive in ("lua-load", "lua-load-per-thread"):
        with Haproxy(node, directive, "insecure-fork-wanted", source=PAYMENTS) as proxy, ThreadPoolExecutor(2) as pool:
            for path in ("/module", "/connect"):
                node.call("DEL", "bank", "payments")
                replies = pool.map(proxy.get, [path] * 2)
                try:
                    await_lock(node, "account", 1, 1)
                finally:
                    node.call("SET", "bank", "open")
                expect(list(replies) == ["paid"] * 2 and node.call("GET", "payments") == b"2", "two payments")


def test_haproxy_makes_calls_while_it_starts(node: SharedNode) -> None:
    source = COUNTER + "count() coroutine.wrap(count)() core.register_init(function() count() end)" + HAPROXY_SERVICE
    for directive, wanted in (("lua-load", "4"), ("lua-load-per-thread", "7")):
        node.call("DEL", "n")
        with Haproxy(node, directive, "insecure-fork-wanted", source=source) as proxy:
            expect(proxy.get("/count") == wanted, "the calls with %s", directive)


def test_haproxy_works_in_a_chroot(node: SharedNode) -> None:
    if os.geteuid() != 0:
        raise Unavailable("chroot needs root")
    os.mkdir(node.dir + "/empty")
    with Haproxy(node, "lua-load", "insecure-fork-wanted", "chroot %s/empty" % node.dir) as proxy:
        expect(proxy.get("/count") == "1", "the count")


def test_haproxy_does_not_start_with_a_client_that_would_block(node: SharedNode) -> None:
    for options, transport, advice in (("", "bridge", "needs its C module"), ("event_loop = false", "", "omit this")):
        source = 'require("holdfast").connect({ %s })' % options
        with Haproxy(node, "lua-load", source=source, rules="", HOLDFAST_TRANSPORT=transport) as proxy:
            expect(proxy.process.wait(WAIT_S) == 1 and advice in proxy.log.read_text(), "the refusal")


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


def start_runner(c: Cluster, directive: str, *settings: str, event_loop: str = "nil", option: str = "") -> Haproxy:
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
    with start_runner(node, "lua-load", *SHORT_TIMEOUTS) as proxy:
        check_locks_end(node, proxy)
        for kind in ("first", "service"):
            proxy.get(path_of(**{kind: 'assert(state.lock("l")) state.set("%s", 1)' % kind}))
            expect(node.call("GET", kind), "the lock was not acquired")
            await_lock(node, "l", 0)


def test_haproxy_ends_locks_with_a_wait_function(node: SharedNode) -> None:
    wait = "function() core.msleep(1) end"
    with start_runner(node, "lua-load-per-thread", *SHORT_TIMEOUTS, event_loop=wait) as proxy:
        check_locks_end(node, proxy)


DENY = "txn:done({ status = 403 })"
EXITS = ((DENY, b"403"), ("core.done()", b"200"), ("while true do end", b"200"))
BLOCKS = ('state.with_lock("l", %s)', 'state.with_lock("l", %s, { owner = "o", ttl = 600 })', 'state.once("step", %s)',
          'state.cached("report", 600, %s)', "state.transaction(%s)", 'state.circuit("c").call(%s)')


def check_status(proxy: Haproxy, status: bytes, action: str) -> None:
    with socket.create_connection(("127.0.0.1", proxy.ports[0]), WAIT_S) as client, client.makefile("rb") as reply:
        client.sendall(b"GET %s HTTP/1.1\r\nHost: test\r\n\r\n" % path_of(first=action).encode())
        line = reply.readline()
    expect(line.split()[1:2] == [status], "the reply to %s is %r", action, line)


def check_exits(c: Cluster, proxy: Haproxy) -> None:
    """No call returns after an exit, so none of them may count."""
    for block in BLOCKS:
        for body, status in EXITS:
            check_status(proxy, status, block % ("function() %s end" % body) + " n_returns = 1")
            await_lock(c, "l", 0)
    proxy.get(path_of(service="core.register_task(function() %s n_returns = 1 end)" % (BLOCKS[0] % "core.done")))
    check_status(proxy, b"403", 'state.with_lock("l", function() pcall(function() %s end) end) n_returns = 1' % DENY)
    said = proxy.get(path_of(service="""local function new() return "new" end
        return tostring(n_returns) .. state.once("step", new) .. state.cached("report", 600, new)"""))
    expect(said == "nilnewnew", "a call has returned, or has recorded a result: %s", said)
    check_status(proxy, b"200", 'pcall(state.with_lock, "l", txn.done) state.set("mistake", 1)')
    expect(c.nodes[0].call("GET", "mistake"), "an invalid call of txn:done has ended the action")


def test_haproxy_exits_pass_through_the_client(node: SharedNode) -> None:
    with start_runner(node, "lua-load", SHORT_TIMEOUTS[0]) as proxy:
        check_exits(node, proxy)


def test_haproxy_never_yields_after_an_exit(node: SharedNode) -> None:
    with start_runner(node, "lua-load", "tune.lua.forced-yield 7", option="option abortonclose") as proxy:
        for action in ('pcall(state.with_lock, "l", function() %s end)',
                       'state.lock("l") pcall(function() %s end) state.unlock("l")'):
            check_status(proxy, b"403", action % DENY + " n_returns = 1")
            await_lock(node, "l", 0)
            said = proxy.get(path_of(service="return n_returns"))
            expect(said == "nil", "%s has continued: %s", action, said)


def test_haproxy_takes_an_abandoned_request_out_of_the_queue(node: SharedNode) -> None:
    hold(node, "l")
    with start_runner(node, "lua-load") as proxy:
        with send(proxy, first='state.lock("l", 600)'):
            await_lock(node, "l", 1, 1)
        await_lock(node, "l", 1, 0)


def test_haproxy_keeps_a_lock_through_the_actions_of_its_request(node: SharedNode) -> None:
    with start_runner(node, "lua-load", event_loop='"haproxy"') as proxy:
        said = proxy.get(path_of(
            first='assert(state.lock("l"))',
            second='core.msleep(200) txn:set_var("txn.said", tostring(state.get("k") or state.unlock("l")))',
            service='return txn:get_var("txn.said")'))
        expect(said == "true", "the result of unlock is %s", said)


def test_haproxy_runs_on_lost_while_its_request_sleeps(node: SharedNode) -> None:
    service = """local is_lost = false
        state.hold("l").on_lost(function() is_lost = true end)
        state.increment("n")
        for _ = 1, 3000 do
          if is_lost then return "lost" end
          core.msleep(10)
        end"""
    for directive in ("lua-load", "lua-load-per-thread"):
        node.call("DEL", "n")
        with start_runner(node, directive) as proxy, ThreadPoolExecutor(1) as pool:
            for n, thread in enumerate((0, 0, 1), 1):  # The task in the background must serve later callbacks too.
                reply = pool.submit(proxy.get, path_of(service=service), thread)
                wait_for(lambda: node.call("GET", "n") == b"%d" % n, 20, "the callback to be registered")
                node.call("LOCK", "BREAK", "l")
                expect(reply.result() == "lost", "on_lost has not run with %s: %s", directive, reply.result())


def test_haproxy_fences_only_the_writes_of_the_request_in_the_block(node: SharedNode) -> None:
    service = """local code
        pcall(state.with_lock, "l", function()
          is_inside = true
          while not has_written do core.msleep(10) end
          code = select(2, pcall(state.set, "k", "stale")).code
        end)
        return code .. " " .. state.get("k")"""
    with ThreadPoolExecutor(1) as pool, start_runner(node, "lua-load") as proxy:
        holder = pool.submit(proxy.get, path_of(service=service))
        proxy.get(path_of(service="while not is_inside do core.msleep(10) end"))
        node.call("LOCK", "BREAK", "l")
        said = proxy.get(path_of(service='state.set("k", "new") has_written = true return "written"'))
        expect(said == "written", "the other request has replied %r", said)
        expect(holder.result() == "lost new", "the holder has replied %r", holder.result())


def test_haproxy_does_not_fence_later_actions_with_a_block_that_was_left(node: SharedNode) -> None:
    """After txn:done, only the next request on the connection has further actions."""
    count = 'state.increment("n")'
    with start_runner(node, "lua-load", SHORT_TIMEOUTS[0]) as proxy:
        for leave, status in EXITS:
            node.call("DEL", "n")
            first = 'state.with_lock("l", function() state.command("LOCK", "BREAK", "l") %s end)' % leave
            with contextlib.closing(HTTPConnection("127.0.0.1", proxy.ports[0], WAIT_S)) as client:
                for code, wanted in ((first, int(status)), (count, 200)):
                    client.request("GET", path_of(first=code, second=count, service="return " + count))
                    reply = client.getresponse()
                    said = reply.read()
                    expect(reply.status == wanted, "the reply after %s is %d %r", leave, reply.status, said)
            expect(said == (b"3" if leave == DENY else b"5"), "the count after %s is %r", leave, said)


def test_haproxy_rejects_a_call_in_a_fetch(node: SharedNode) -> None:
    with start_runner(node, "lua-load") as proxy:
        for call in ('state.set("k", 1)', 'state.lock("l")'):
            said = proxy.get(path_of(fetch=call, second='assert(state.increment("n"))',
                                     service='return txn:get_var("txn.fetched")'))
            expect("make the call in an action" in said, "the fetch has returned %r", said)
        expect(node.call("MGET", "k", "n") == [None, b"2"] and not holders(node, "l"), "only the actions have written")


def test_haproxy_rejects_a_call_in_a_coroutine_of_the_program(node: SharedNode) -> None:
    with start_runner(node, "lua-load") as proxy:
        said = proxy.get(path_of(service='coroutine.wrap(state.set)("k", 1)'))
        expect("outside the coroutine" in said and node.call("GET", "k") is None, "the reply is %r", said)


def test_haproxy_logs_an_uncaught_error_and_fails_its_request(node: SharedNode) -> None:
    source = FAILS + """
        core.register_action("pay", { "tcp-req", "http-req" }, function() in_lock() end)
        core.register_service("pay", "http", function() in_lock() end)
        core.register_task(function() in_lock() end)"""
    for rule in ("http-request lua.pay", "http-request use-service lua.pay",
                 "tcp-request inspect-delay 5m\ntcp-request content lua.pay"):
        rules = rule + "\nhttp-request return status 200"
        with Haproxy(node, "lua-load", "insecure-fork-wanted", source=source, rules=rules) as proxy:
            wait_for(lambda: READABLE in proxy.log.read_text(), 20, "the error of the task")
            check_status(proxy, b"500", "")
            wait_for(lambda: proxy.log.read_text().count(READABLE) == 2, 20, "the error of " + rule)
            await_lock(node, "l", 0)


def test_haproxy_fails_the_request_of_an_invalid_call(node: SharedNode) -> None:
    source = """local state = require "state"
        core.register_action("pay", { "http-req" }, function() state.set("paid", true, 60) end)
        core.register_task(function() core.Warning("started") end)"""
    rules = "http-request lua.pay\nhttp-request return status 200"
    with Haproxy(node, "lua-load", "insecure-fork-wanted", source=source, rules=rules) as proxy:
        wait_for(lambda: "started" in proxy.log.read_text(), 20, "HAProxy to start")
        check_status(proxy, b"500", "")


def test_haproxy_requests_exclude_each_other(node: SharedNode) -> None:
    """HAProxy switches coroutines inside the client too."""
    count = """return assert(state.with_lock("l", function()
      local n = (state.get("n") or 0) + 1
      return assert(state.set("n", n)) and n
    end, { wait = 60, reentrant = true }))"""
    with start_runner(node, "lua-load", "tune.lua.forced-yield 7") as proxy, ThreadPoolExecutor(8) as pool:
        counts = list(pool.map(lambda i: proxy.get(path_of(service=count), i % 2), range(60)))
        expect(set(counts) == {str(n + 1) for n in range(60)}, "the replies are %s", counts)


def test_haproxy_stops_while_its_tasks_wait(node: SharedNode) -> None:
    tasks = ('assert(state.lock("l")) state.watch("k", print)', 'state.lock("l", 600)', 'state.queue("q").work(print)')
    with start_runner(node, "lua-load") as proxy:
        for n, task in enumerate(tasks):
            proxy.get(path_of(service="core.register_task(function() %s end)" % task))
            await_lock(node, "l", 1, min(n, 1))
        proxy.process.send_signal(signal.SIGUSR1)
        expect(proxy.process.wait(WAIT_S) == 0, "a soft stop: %s", proxy.log.read_text())
        await_lock(node, "l", 0)
