"""The CLI and the Lua client select a database."""
import os
import subprocess

from cluster import BUILD, HOLDFAST, Cluster, expect


def test_our_own_clients_choose():
    """By an option or the environment, and stay there at whatever node they sit."""
    with Cluster(3) as c:
        lua = dict(LUA_PATH=BUILD + "/lua/?.lua;;", LUA_CPATH=BUILD + "/lua/?.so;;")

        def run(*words, **environment):
            done = subprocess.run(words, env=dict(os.environ, HOLDFAST_NODES=c.addresses(), **environment), capture_output=True, text=True)
            return done.stdout.strip() or done.stderr.strip()

        expect(run(HOLDFAST, "set", "-d", "3", "k", "three") == "OK", "set -d 3")
        expect(run(HOLDFAST, "get", "k") != "three", "it went to database 0")
        expect(run(HOLDFAST, "get", "k", HOLDFAST_DATABASE="3") == "three", "the environment")
        expect("'16' is not an integer from 0 to 15" in run(HOLDFAST, "get", "-d", "16", "k"), "16 is taken")
        script = "local state = require 'state' local s = state.connect{database = 3} print(s.get 'k', s.set('k', 'lua'), (state.get 'k'))"
        expect(run("lua5.4", "-e", script, **lua).split() == ["three", "true", "nil"], "Lua's option")
        leader = c.wait_leader()
        leader.kill()
        expect(run("lua5.4", "-e", "print(require 'state'.get 'k')", HOLDFAST_DATABASE="3", **lua) == "lua", "at another node")
