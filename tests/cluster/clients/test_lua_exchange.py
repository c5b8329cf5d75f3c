"""Every Lua runtime, and the last release, read the values and the records of `once` that the others and old releases wrote."""
import os
import subprocess

import lua_runtimes
from cluster import BUILD, PATIENCE, TOP, expect
from matrix import FULL, sample
from releases import LAST, release_build

PROGRAM = os.path.join(TOP, "tests", "lua", "exchange.lua")
RELEASED, RECORDED = "lua5.4/" + LAST, "lua5.4/recorded"


def run(c, runtime, name, *arguments):
    build = release_build(LAST) if name == RELEASED else BUILD
    done = subprocess.run([runtime.interpreter(), PROGRAM, name, *arguments], env=runtime.environment(c.addresses(), build),
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace", timeout=120 * PATIENCE, check=False)
    expect(done.returncode == 0 and done.stdout == "ok\n", "%s, %s: %s", name, arguments[0], done.stdout)


def test_all_runtimes_read_each_other(node):
    clients = {runtime.name: runtime for runtime in sample(lua_runtimes.USUAL, 2)}
    if FULL:
        clients[RELEASED] = lua_runtimes.REFERENCE
    run(node, lua_runtimes.REFERENCE, RECORDED, "restore")
    for name, runtime in clients.items():
        run(node, runtime, name, "write")
    for name, runtime in clients.items():
        run(node, runtime, name, "read", RECORDED, *clients)
