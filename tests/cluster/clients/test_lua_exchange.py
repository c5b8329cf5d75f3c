"""Every Lua runtime, and the clients of 0.2 and later, read the values and the records of `once` that the others wrote."""
import os
import subprocess

import lua_runtimes
from cluster import BUILD, PATIENCE, TOP, expect
from matrix import FULL, sample
from releases import LEVELS, release_build

PROGRAM = os.path.join(TOP, "tests", "lua", "exchange.lua")
RELEASED = {"lua5.4/" + version: version for version in LEVELS if version != "0.1"}  # exchange.lua knows "lua5.4/0.2".


def run(c, runtime, name, *arguments):
    build = release_build(RELEASED[name]) if name in RELEASED else BUILD
    done = subprocess.run([runtime.interpreter(), PROGRAM, name, *arguments], env=runtime.environment(c.addresses(), build),
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace", timeout=120 * PATIENCE, check=False)
    expect(done.returncode == 0 and done.stdout == "ok\n", "%s, %s: %s", name, arguments[0], done.stdout)


def test_all_runtimes_read_each_other(node):
    clients = {runtime.name: runtime for runtime in sample(lua_runtimes.USUAL, 2)}
    clients |= dict.fromkeys(RELEASED if FULL else (), lua_runtimes.REFERENCE)
    for name, runtime in clients.items():
        run(node, runtime, name, "write")
    for name, runtime in clients.items():
        run(node, runtime, name, "read", *clients)
