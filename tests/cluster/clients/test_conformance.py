"""Every client keeps the contract of tests/conformance/contract.txt, alone and together with the other clients."""
import os
import sys

from cluster import TOP, expect

sys.path.append(os.path.join(TOP, "tests", "conformance"))
import suite  # noqa: E402


def conforms(name, skips_max=0):
    report = suite.run(name)
    expect(report.is_success() and len(report.skips) <= skips_max, "%s", report)
    return str(report)


def test_lua():
    return conforms("lua")


def test_lua_with_an_event_loop():
    return conforms("lua-loop")


def test_lua_through_the_bridge():
    return conforms("lua-bridge")


def test_the_cli():
    return conforms("cli", skips_max=22)


def test_python_with_threads():
    return conforms("python-threads")


def test_python_with_asyncio():
    return conforms("python-asyncio", skips_max=1)


def test_mixed_clients():
    return conforms("mixed", skips_max=2)
