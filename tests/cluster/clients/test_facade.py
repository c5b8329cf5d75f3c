"""Clients that look for the leader by themselves: those of Redis Cluster and of Redis Sentinel, through its death."""
import contextlib
import logging
import os
import subprocess
from pathlib import Path

from redis.cluster import ClusterNode, RedisCluster
from redis.exceptions import RedisClusterException, RedisError
from redis.sentinel import Sentinel

from cluster import CLIENTS, IMPATIENT, PATIENCE, Cluster, Failed, expect, wait_for
from npm_packages import NODE_MODULES, need_npm_package


def addresses_known(c):
    """Every node can name every other's client address."""
    return all(len(n.call("SENTINEL", "REPLICAS", "mymaster")) == len(c.nodes) - 1 for n in c.nodes)


@contextlib.contextmanager
def facade():
    with Cluster(cluster_facade="yes", **IMPATIENT) as c:
        wait_for(lambda: addresses_known(c), 10, "all nodes know all addresses")
        yield c


def master_port(node):
    reply = node.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")
    return reply and int(reply[1])


def named(c):
    """The leader, once all who live name it. A busy machine may elect another at any time, so whoever compares asks again."""
    def agreed():
        leader = c.leader()
        return leader is not None and all(master_port(n) == leader.port for n in c.up()) and leader
    return wait_for(agreed, 15, "all name the leader")


def until(condition, what):
    """Until a leader is elected, redis-py raises errors."""
    def holds():
        with contextlib.suppress(RedisError, RedisClusterException):
            return condition()
    wait_for(holds, 20, what)


def test_python_sentinel():
    """redis-py's Sentinel finds the leader, and the next one when it dies."""
    with facade() as c:
        sentinel = Sentinel([("127.0.0.1", n.port) for n in c.nodes], socket_timeout=5 * PATIENCE)

        def finds(n_replicas):
            master = sentinel.discover_master("mymaster")[1]
            replicas = [port for _, port in sentinel.discover_slaves("mymaster")]
            return master == named(c).port and len(replicas) == n_replicas and master not in replicas

        until(lambda: finds(2), "it finds the leader")
        master, replica = sentinel.master_for("mymaster"), sentinel.slave_for("mymaster")
        expect(master.set("s", "1") is True and replica.get("s") == b"1", "through the master and a replica")
        named(c).kill()
        until(lambda: master.incr("s") > 1, "redis-py's Sentinel goes on with the next leader")
        until(lambda: finds(1), "it finds the next leader")


def test_python_cluster():
    """The cluster client of redis-py 4.3 cannot copy its settings to find the next leader, so programs make a new one."""
    logging.getLogger("redis").addHandler(logging.NullHandler())  # It logs each failure with a stack trace.
    with facade() as c:
        def connect():
            nodes = [ClusterNode("127.0.0.1", n.port) for n in c.nodes]
            return RedisCluster(startup_nodes=nodes, socket_timeout=5 * PATIENCE)

        def finds_leader():
            return connect().get_primaries()[0].port == named(c).port

        def goes_on():
            with contextlib.suppress(RedisError, RedisClusterException):
                return r.incr("a") > 1
            return connect().incr("a") > 1

        until(finds_leader, "its primary is the leader")
        r = connect()
        expect(r.set("a", 1) is True and r.mset({"{a}b": 2, "{a}c": 3}) is True, "set, mset")
        expect(r.mget("a", "{a}b", "{a}c") == [b"1", b"2", b"3"], "mget")
        named(c).kill()
        until(goes_on, "redis-py's cluster client goes on with the next leader")
        until(finds_leader, "its primary is the next leader")


def through_a_death(library, kind):
    """client_cluster.js increments a key, and prints each count."""
    def wait_beyond(n, what):
        try:
            wait_for(lambda: any(int(count) > n for count in counts.read_text().split()), 30, what)
        except Failed as e:
            raise Failed("%s; it said %s" % (e, errors.read_text()[-1000:])) from e

    need_npm_package(library)
    with facade() as c, contextlib.ExitStack() as stack:
        counts, errors = Path(c.dir, "counts"), Path(c.dir, "errors")
        line = ["node", os.path.join(CLIENTS, "client_cluster.js"), library, kind] + [str(n.port) for n in c.nodes]
        with counts.open("wb") as stdout, errors.open("wb") as stderr:
            counter = stack.enter_context(subprocess.Popen(line, stdin=subprocess.PIPE, stdout=stdout, stderr=stderr,
                                                           env=dict(os.environ, NODE_PATH=NODE_MODULES)))
        stack.callback(counter.kill)
        wait_beyond(10, "%s counts" % library)
        named(c).kill()
        count = wait_for(lambda: int(c.up()[0].call("GET", "key")), 15, "the count")
        wait_beyond(count + 10, "%s goes on with the next leader" % library)


def test_ioredis_cluster_slow():
    through_a_death("ioredis", "cluster")


def test_ioredis_sentinel_slow():
    through_a_death("ioredis", "sentinel")


def test_node_redis_cluster_slow():
    """The program creates a new client after an error, as the manual advises."""
    through_a_death("redis", "cluster")


def test_node_redis_sentinel():
    through_a_death("redis", "sentinel")
