"""`holdfast test --crash` kills a worker however the worker has found the node, or else fails."""
import shlex

from npm_packages import NODE_MODULES, need_npm_package
from test_test_command import ONE_EFFECT, python, run, says, shell

# Each worker first writes at HOLDFAST_NODES. That write alone has crash points at which the test passes. The worker
# then charges the order on the client of the case, and charges again after a crash before LMOVE.
NODE_WORKER = """
const [host, port] = process.env.HOLDFAST_NODES.split(":"), node = { host, port: Number(port) };
const ioredis = require("ioredis");
(async () => {
  await new ioredis.Redis(node).set("up", 1);
  const client = await %s;
  const move = client.blmove ? ["blmove", "lmove"] : ["blMove", "lMove"];
  for (;;) {
    await client[move[0]]("{o}new", "{o}new", "LEFT", "LEFT", 0);
    require("fs").appendFileSync(process.env.HOLDFAST_TEST_DIR + "/log", "x\\n");
    await client[move[1]]("{o}new", "{o}paid", "LEFT", "LEFT");
  }
})();
"""

PYTHON_CLIENT = """
import os, redis, redis.sentinel
host, port = os.environ["HOLDFAST_NODES"].split(":")
directory = os.environ["HOLDFAST_TEST_DIR"]
given = redis.Redis(host, int(port), decode_responses=True)
sentinel = redis.sentinel.Sentinel([(host, int(port))])
def at(address):
    host, port = address.split(":")
    return redis.Redis(host, int(port))
"""

PYTHON_WORKER = PYTHON_CLIENT + """
given.set("up", 1)
given.blmove("{o}new", "{o}new", 0)
client = %s
while client.blmove("{o}new", "{o}new", 0):
    with open(directory + "/log", "a") as log:
        print("x", file=log)
    client.lmove("{o}new", "{o}paid")
"""

PAY = "holdfast call RPUSH {o}new 7; holdfast --timeout 10m call BLPOP {o}paid 0"
ORDER = shell(f'printf %s "$HOLDFAST_NODES" >"$HOLDFAST_TEST_DIR/address"; {PAY}; {ONE_EFFECT}')
SENTINEL_WORKER = python(PYTHON_WORKER % 'sentinel.master_for("mymaster")')


def charges_twice(worker: str, *words: str, number: int = 1) -> str:
    output = run(1, *words, "--worker", worker, *ORDER, NODE_PATH=NODE_MODULES)
    says(output, f"worker {number} was killed just before it sent ", " {o}new {o}paid")
    return output


def node(client: str) -> str:
    need_npm_package("ioredis")
    need_npm_package("redis")
    return shlex.join(["node", "-e", NODE_WORKER % client])


def test_ioredis_sentinel() -> None:
    charges_twice(node('new ioredis.Redis({ sentinels: [node], name: "mymaster" })'), "--crash")


def test_ioredis_cluster() -> None:
    output = charges_twice(node("new ioredis.Cluster([node])"), "--crash", "--cluster-facade")
    says(output, "--crash-at before:lmove:1 --cluster-facade ")


def test_node_redis_sentinel() -> None:
    client = 'require("redis").createSentinel({ name: "mymaster", sentinelRootNodes: [node] }).connect()'
    charges_twice(node(client), "--crash-at", "before:lmove:1")


def test_node_redis_cluster() -> None:
    client = 'require("redis").createCluster({ rootNodes: [{ socket: node }] }).connect()'
    charges_twice(node(client), "--crash-at", "before:lmove:1", "--cluster-facade")


def test_every_address_that_a_worker_can_learn() -> None:
    for client in ('sentinel.master_for("mymaster")',
                   'at(given.info()["leader_client_address"])',
                   'redis.Redis("::ffff:127.0.0.1", sentinel.discover_master("mymaster")[1])',
                   'redis.Redis(host, given.info()["tcp_port"])',
                   'redis.Redis(host, int(given.config_get("port")["port"]))',
                   'at(open(directory + "/address").read())'):
        charges_twice(python(PYTHON_WORKER % client), "--crash-at", "before:lmove:1")


def test_the_crash_hits_the_worker_that_has_connected() -> None:
    idle = python(PYTHON_CLIENT + 'sentinel.master_for("mymaster").blpop("other")')
    charges_twice(SENTINEL_WORKER + " & wait", "--crash-at", "before:lmove:1", "--worker", idle, number=2)


def test_the_writes_of_the_test_are_no_crash_points() -> None:
    test = python(PYTHON_CLIENT + 'sentinel.master_for("mymaster").rpush("{o}new", 7); given.blpop("{o}paid")')
    worker = python(PYTHON_CLIENT + 'given.blmove("{o}new", "{o}paid", 0); given.blpop("other")')
    says(run(0, "--crash", "--worker", worker, *shell(test)), "passed at all 1 crash points")


def test_a_connection_past_the_proxy_fails_the_test() -> None:
    worker = python(PYTHON_WORKER % 'at(given.client_info()["laddr"])')
    for words in ["--crash"], ["--crash-at", "after:set:1"], ["--cancel"]:
        says(run(1, *words, "--worker", worker, *ORDER), "a process has connected directly to the node")


def test_a_write_of_an_unknown_process_fails_the_test() -> None:
    """The worker closes its socket while `holdfast test` is stopped, so the socket has no owner when it is accepted."""
    worker = python(PYTHON_CLIENT + r"""
import signal, socket
def stat(pid):
    return open(f"/proc/{pid}/stat").read().split()
address = sentinel.discover_master("mymaster")
given.blmove("{o}new", "{o}new", 0)
runner = int(stat(os.getsid(0))[3])
os.kill(runner, signal.SIGSTOP)
while stat(runner)[2] != "T":
    pass
with socket.create_connection(address) as connection:
    connection.sendall(b"LMOVE {o}new {o}paid LEFT LEFT\r\n")
os.kill(runner, signal.SIGCONT)
given.blpop("other")
""")
    says(run(1, "--crash", "--worker", worker, *shell(PAY)), "an unknown process sent LMOVE")


def test_a_write_without_a_reply_fails_the_test() -> None:
    worker = python(PYTHON_CLIENT + """
import socket
given.set("up", 1)
given.blmove("{o}new", "{o}new", 0)
connection = socket.create_connection((host, int(port)))
connection.sendall(b"CLIENT REPLY OFF\\r\\nLMOVE {o}new {o}paid LEFT LEFT\\r\\n")
given.blpop("other")
""")
    says(run(1, "--crash", "--worker", worker, *shell(PAY)), "worker 1 sent LMOVE", "after CLIENT REPLY")


def test_a_worker_that_never_connects_fails_the_test() -> None:
    says(run(1, "--crash", "--worker", SENTINEL_WORKER, "--worker", "sleep 600", *ORDER),
         "worker 2 never connected")
