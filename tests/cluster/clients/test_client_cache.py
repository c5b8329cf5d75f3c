"""The client-side cache of node-redis."""
import os
import subprocess

from cluster import CLIENTS, PATIENCE, Cluster, expect
from matrix import sample
from npm_packages import NODE_MODULES, need_npm_package


def test_node_redis_sees_writes_through_any_node() -> None:
    need_npm_package("redis")
    with Cluster() as c:
        leader, (first, second) = c.wait_leader(), c.followers()
        for reader, writer in sample([(first, second), (leader, first)]):
            command = ["node", os.path.join(CLIENTS, "client_cache.js"), str(reader.port), str(writer.port)]
            done = subprocess.run(command, env=dict(os.environ, NODE_PATH=NODE_MODULES), timeout=120 * PATIENCE,
                                  text=True, capture_output=True)
            expect(done.returncode == 0, "the reader on %s failed: %s", reader, done.stderr)
