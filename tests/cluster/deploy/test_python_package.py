"""The Python package installs with pip, without a network, and has the version of the Lua module."""
import importlib.util
import os
import shutil
import subprocess
import sys

import lua_programs as lua
import python_programs as python
from cluster import TOP, Cluster, Unavailable, expect
from job_shell import same

PIP = ("-m", "pip", "--isolated", "--disable-pip-version-check", "--no-cache-dir")
OFFLINE = ("--no-index", "--no-build-isolation", "--no-deps")
PROGRAM = """
import holdfast, importlib.metadata, os, sys
assert holdfast.__file__.startswith(sys.prefix) and os.path.exists(holdfast.__path__[0] + "/py.typed")
print(importlib.metadata.version("holdfast"), holdfast.__version__, holdfast.Client().increment("n"))
"""


def test_the_version_is_that_of_the_lua_module(node):
    same(python.run(node, "import holdfast; print(holdfast.__version__)"),
         lua.run(node, "print((require 'state.version'))"))


def test_pip_installs_a_wheel_and_a_git_url_slow():
    if not shutil.which("git") or not all(map(importlib.util.find_spec, ("pip", "setuptools"))):
        raise Unavailable("git, python3-pip or python3-setuptools is not installed")
    with Cluster(1) as c:
        def run(*words):
            done = subprocess.run(words, cwd=c.dir, env=lua.environment(c), text=True, capture_output=True)
            expect(done.returncode == 0, "%s: %s%s", words, done.stdout, done.stderr)
            return done.stdout

        # The copy has the files as they are now, and keeps pip's build directories out of the source tree.
        source = c.dir + "/source"
        shutil.copytree(python.PACKAGE, source + "/deploy/python", symlinks=True)
        shutil.copy(TOP + "/LICENSE", source)
        run("git", "init", source)
        run("git", "-C", source, "add", ".")
        run("git", "-C", source, "-c", "user.name=test", "-c", "user.email=test@example.org", "commit", "-m", "test")
        run(sys.executable, *PIP, "wheel", *OFFLINE, "--wheel-dir", "wheels", source + "/deploy/python")
        version = lua.run(c, "io.write((require 'state.version'))")
        same(os.listdir(c.dir + "/wheels"), [f"holdfast-{version}-py3-none-any.whl"])
        for n, target in enumerate((f"wheels/holdfast-{version}-py3-none-any.whl",
                                    f"git+file://{source}#subdirectory=deploy/python"), 1):
            run(sys.executable, "-m", "venv", "--without-pip", "--system-site-packages", f"venv{n}")
            run(f"venv{n}/bin/python", *PIP, "install", *OFFLINE, "--ignore-installed", target)
            same(run(f"venv{n}/bin/python", "-c", PROGRAM), f"{version} {version} {n}\n")
