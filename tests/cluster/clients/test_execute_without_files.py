"""A supervised command needs no file name and no free space, in any client."""
import os
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor

import lua_programs
import python_programs as python
from cluster import HOLDFAST, PATIENCE, Unavailable, expect
from lua_runtimes import GOPHER, REFERENCE, Runtime
from shared_node import SharedNode

# Each program runs the command in COMMAND twice, with the arguments "fails" and "stops".
LUA = """
local state = require("holdfast").connect({ raise = false })
for _, how in ipairs({ "fails", "stops" }) do
  local lock = assert(state.hold(os.getenv("NAME") .. how))
  local command = { "sh", "-c", os.getenv("COMMAND"), how }
  local _, message, code, result = lock.execute(command, { input = "in", output = true })
  print(code .. "|" .. message .. "|" .. (result and result.output or ""))
end"""
PYTHON = python.PRELUDE + """
for how in "fails", "stops":
    try:
        with client.lock(os.environ["NAME"] + how) as lock:
            result = lock.execute(["sh", "-c", os.environ["COMMAND"], how], input="in", output=True, check=False)
            print(f"failed|the command exited with status {result.status}: why|{result.output}")
    except holdfast.Error as error:
        print(f"{error.code}|{error}")"""
# The first run outlasts the session's TTL, so it needs new deadlines.
COMMAND = """(%s) 2>/dev/null
if [ $0 = fails ]; then sleep 4; cat; echo why >&2; exit 3; fi
"$HOLDFAST_PROGRAM" lock break "$HOLDFAST_LOCK" >/dev/null; exec sleep 600"""
OWN_TMPFS = ["unshare", "--map-root-user", "--mount", "sh", "-c",
             'mount -t tmpfs -o size=256k,nr_inodes=64 tmpfs "$TMPDIR" && exec "$@"', "sh"]


def run_all_clients(node: SharedNode, damage: str, wrapper: list[str]) -> None:
    def run(argv: list[str], variables: dict[str, str]) -> None:
        directory = tempfile.mkdtemp(dir=node.dir)
        variables |= dict(TMPDIR=directory, NAME=os.path.basename(directory), COMMAND=COMMAND % damage,
                          HOLDFAST_SESSION_TTL="4", HOLDFAST_PROGRAM=HOLDFAST)
        said = subprocess.run(wrapper + argv, env=variables, stdin=subprocess.DEVNULL, capture_output=True, text=True,
                              timeout=60 * PATIENCE, check=False)
        expect(said.stdout.startswith("failed|the command exited with status 3: why|in\nlost|")
               and "is no longer held" in said.stdout and said.stderr.startswith("why\n"), "%s: %s%s",
               argv[0], said.stdout, said.stderr)

    hosts = [([runtime.interpreter(), "-e", LUA], runtime.environment(node.addresses()))
             for runtime in (REFERENCE, GOPHER, Runtime("luajit", "bridge"))]
    hosts.append(([sys.executable, "-c", PYTHON], python.environment(node)))
    with ThreadPoolExecutor(len(hosts)) as pool:
        for future in [pool.submit(run, *host) for host in hosts]:
            future.result()


def with_own_tmpfs(node: SharedNode, damage: str) -> None:
    if subprocess.run([*OWN_TMPFS, "true"], env=dict(os.environ, TMPDIR=node.dir), capture_output=True,
                      check=False).returncode != 0:
        raise Unavailable("this user cannot mount a tmpfs in a namespace")
    run_all_clients(node, damage, OWN_TMPFS)


def test_tmpdir_is_removed(node: SharedNode) -> None:
    run_all_clients(node, 'rm -r "$TMPDIR"', [])


def test_tmpdir_has_no_free_blocks(node: SharedNode) -> None:
    with_own_tmpfs(node, 'cat /dev/zero >>"$TMPDIR/full"')


def test_tmpdir_has_no_free_inodes(node: SharedNode) -> None:
    with_own_tmpfs(node, 'cd "$TMPDIR" && seq 100 | xargs touch')


def test_a_command_inherits_no_mailbox(node: SharedNode) -> None:
    command = "ls -l /proc/self/fd/"
    said = python.run(node, f"with client.lock('l') as lock: lock.execute('{command}')", HOLDFAST_PROGRAM=HOLDFAST)
    said += lua_programs.run(node, f"state.hold('l').execute('{command}')", HOLDFAST_PROGRAM=HOLDFAST)
    expect(said.count("memfd:") == said.count("0 -> /memfd:input") == 2, "%s", said)


def test_a_lack_of_resources_does_not_blame_the_release(node: SharedNode) -> None:
    """The limit on the size of files stands in for a lack of memory."""
    limit = "import resource; resource.setrlimit(resource.RLIMIT_FSIZE, (1000, 1000))\n"
    said = python.run(node, limit + """
with client.lock('l') as lock:
    try:
        lock.execute('true', input='x' * 2000)
    except holdfast.Failed as error:
        print(error)""", HOLDFAST_PROGRAM=HOLDFAST)
    program = "print(select(2, pcall(require('holdfast').hold('l').execute, 'true', { input = ('x'):rep(2000) })))"
    said += subprocess.check_output(["sh", "-c", 'trap "" XFSZ; ulimit -f 2; exec lua5.4 -e "$0"', program],
                                    env=REFERENCE.environment(node.addresses()), text=True, timeout=60 * PATIENCE)
    expect(said.count("File too large") == 2 and "release" not in said, "%s", said)
