"""The checks of load.py catch what they are for: planted breaches in made-up histories. And the runner counts skips."""
import os
import subprocess
import tempfile
from unittest import mock

from faults import network
import runner
from cluster import TOP, Failed, Unavailable, expect
from load import Op, check_linearizable


def op(kind, began, ended, value, fate="done"):
    return Op(kind, began, ended, value, 1, fate, None)


def refused(ops):
    try:
        check_linearizable(ops)
        return False
    except Failed:
        return True


def test_checker_catches_planted_breaches():
    good = [op("incr", 1, 2, 1), op("read", 1.5, 1.7, 0), op("read", 1.5, 1.8, 1), op("incr", 3, 5, 2), op("read", 4, 6, 1),
            op("read", 7, 8, 2)]
    expect(not refused(good), "a good history was refused")
    expect(not refused(good + [op("incr", 6, 9, None, "unknown"), op("read", 8.5, 8.7, 3)]), "an unknown increment may show")
    expect(refused(good + [op("read", 7, 8, 1)]), "a stale read was not caught")
    expect(refused(good + [op("read", 7, 8, 3)]), "a value from nowhere was not caught")
    expect(refused(good + [op("incr", 7, 8, 2)]), "a number given twice was not caught")
    expect(refused([op("incr", 1, 2, 2)]), "an increment applied twice was not caught")


def unavailable():
    raise Unavailable("this hiredis has no TLS")


def test_a_skip_is_counted_and_fails_ci_unless_expected():
    with mock.patch.dict(os.environ, CI="true"):
        expect(runner.run("tls.hiredis", unavailable)[0] == "skipped", "an expected skip")
        expect(runner.run("upgrade.anything", unavailable)[0] == "failed", "an unexpected skip in CI")
        del os.environ["CI"]
        result, output = runner.run("upgrade.anything", unavailable)
        expect(result == "skipped" and "has no TLS" in output, "a skip outside CI: %s", output)


def test_a_failing_network_command_is_a_failure():
    result, output = runner.run("any", lambda: network.run("false"))
    expect(result == "failed" and "skipped" not in output, "%s", output)


HIDDEN_LUA_TESTS = """
require("runtime").has.fork = false
return { { "expected", os.time, needs = "close" }, { "lost", os.time, needs = "fork" },
         { "impossible", os.time, needs = "native bridge" } }
"""


def test_lua_skips_are_counted_and_hidden_tests_fail_ci():
    with tempfile.NamedTemporaryFile("w", suffix=".lua") as file:
        print(HIDDEN_LUA_TESTS, file=file, flush=True)
        done = subprocess.run([TOP + "/tests/lua/run_all.py", file.name], env=dict(os.environ, CI="true"), capture_output=True, text=True)
    for part in ("impossible: no runtime ran", "lost: the feature 'fork' is missing", "\n2 passed, 6 failed, 16 skipped\n"):
        expect(done.returncode == 1 and part in done.stdout, "no %r in: %s%s", part, done.stdout, done.stderr)
