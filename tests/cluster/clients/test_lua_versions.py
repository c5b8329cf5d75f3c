"""A Lua that finds the C module of another version uses the bridge."""
import re
from pathlib import Path

from certs import run
from cluster import BUILD, expect
from lua_runtimes import Runtime
from shared_node import SharedNode

BUILT_FOR = {"5.1": "/lua/5.1/", "5.3": "/lua/5.3/", "5.4": "/lua/"}
PROGRAM = """local state = require "holdfast"
    print(state._TRANSPORT, assert(state.connect({ timeout = 60 }).set("k", { 1 })))"""


def check_bridge(node: SharedNode, language: str, version: str, **more: str) -> None:
    """The interpreter finds only the module of this version."""
    runtime = Runtime(language, "native")
    variables = dict(runtime.environment(node.addresses()), LUA_CPATH=BUILD + BUILT_FOR[version] + "?.so", **more)
    said = run(runtime.interpreter(), "-e", PROGRAM, **variables)
    expect(said.split() == ["bridge", "true"], "%s with the module for %s printed %r", language, version, said)
    run(runtime.interpreter(), "-e", PROGRAM, status=1, says="set LUA_CPATH to a build for this version of Lua",
        **dict(variables, HOLDFAST_TRANSPORT="native"))


def test_each_lua_rejects_the_modules_of_other_versions(node: SharedNode) -> None:
    for language, own in {"lua5.1": "5.1", "luajit": "5.1", "lua5.3": "5.3", "lua5.4": "5.4"}.items():
        for version in BUILT_FOR.keys() - {own}:
            check_bridge(node, language, version)


def lua_functions(path: str, which: str) -> set[str]:
    return set(re.findall(r"\bluaL?_\w+", run("nm", "--dynamic", which, path)))


def test_a_lua_that_has_every_function_of_another_version_rejects_its_module(node: SharedNode) -> None:
    """Lua 5.5 has every function of 5.4, so the dynamic linker accepts that module. Stubs imitate this."""
    for language, version in ("lua5.3", "5.4"), ("lua5.4", "5.3"):
        missing = lua_functions(BUILD + BUILT_FOR[version] + "state/core.so", "--undefined-only")
        missing -= lua_functions("/usr/bin/" + language, "--defined-only")
        source = Path(node.dir, "stubs.c")
        source.write_text("".join("void %s(void) { __builtin_trap(); }\n" % name for name in missing))
        run("cc", "-shared", "-fPIC", "-o", node.dir + "/stubs.so", source)
        check_bridge(node, language, version, LD_PRELOAD=node.dir + "/stubs.so")


def test_lua_5_5_rejects_the_modules_of_older_versions_slow(node: SharedNode) -> None:
    for version in BUILT_FOR:
        check_bridge(node, "lua5.5", version)
