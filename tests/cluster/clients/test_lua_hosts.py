"""The C module in programs that embed Lua: Neovim, HAProxy, and a host that has every name that the module has."""
import contextlib
import glob
import os
import re
import shutil
import signal
import subprocess
import urllib.request
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from certs import TlsCluster, run
from cluster import BUILD, PATIENCE, Cluster, Unavailable, die_with_parent, expect, free_ports, wait_for
from lua_hosts import holders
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
frontend web
    bind 127.0.0.1:{port} thread 1
    bind 127.0.0.1:{second_port} thread 2
    http-request use-service lua.run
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

    def __init__(self, c: Cluster, directive: str, *settings: str, **variables: str) -> None:
        self.ports = free_ports(2)
        self.log = Path(c.dir, "haproxy.log")
        script, config = Path(c.dir, "script.lua"), Path(c.dir, "haproxy.cfg")
        script.write_text(COUNTER + HAPROXY_SERVICE)
        if os.geteuid() == 0:
            settings += ("uid %d" % NOBODY, "gid %d" % NOBODY)
        config.write_text(HAPROXY_CONFIG.format(settings="\n    ".join(settings), directive=directive, script=script,
                                                port=self.ports[0], second_port=self.ports[1]))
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

    def __exit__(self, *_: object) -> None:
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
