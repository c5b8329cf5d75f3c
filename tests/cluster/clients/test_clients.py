"""The client libraries people use, unchanged, through a follower, or every node. A library that is not installed is skipped aloud."""
import os
import subprocess
import threading
import time

import redis

from cluster import CLIENTS, PATIENCE, Cluster, expect
from matrix import FULL, sample
from npm_packages import NODE_MODULES, need_npm_package
from python_programs import raises


def run(line, **options):
    """Run a program; its output. Fails with the output when the program does."""
    done = subprocess.run(line, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=120 * PATIENCE, **options)
    text = done.stdout.decode("utf-8", "replace")
    expect(done.returncode == 0, "%s ended with %d: %s", os.path.basename(line[0]), done.returncode, text[-600:])
    return text


def nodes_to_try(c):
    leader = c.wait_leader()
    return sample(sorted(c.nodes, key=lambda n: n is leader))


def python_redis(port, **options):
    r = redis.Redis(port=port, socket_timeout=10, **options)
    r.delete("py:s", "py:n", "py:f", "py:ttl")
    expect(r.ping() is True, "ping")
    expect(r.set("py:s", b"\x00\xff") is True and r.get("py:s") == b"\x00\xff", "binary")
    expect(r.get("py:none") is None, "a missing key")
    expect([r.incr("py:n") for _ in range(5)] == [1, 2, 3, 4, 5], "incr")
    expect(r.incrbyfloat("py:f", 10.5) == 10.5, "incrbyfloat")
    expect(r.set("py:ttl", "x", px=60000, nx=True) is True and r.set("py:ttl", "y", nx=True) is None, "set nx")
    expect(0 < r.pttl("py:ttl") <= 60000 and r.persist("py:ttl") and r.ttl("py:ttl") == -1, "ttl")
    expect(r.mget("py:s", "py:none", "py:n") == [b"\x00\xff", None, b"5"], "mget")
    expect(sorted(r.scan_iter("py:*")) == [b"py:f", b"py:n", b"py:s", b"py:ttl"], "scan")
    expect(r.info("server")["redis_version"].startswith("7.2"), "info")
    expect(r.exists("py:s", "py:n", "py:none") == 2 and r.type("py:s") == b"string", "exists, type")
    with raises(redis.ResponseError, "not an integer"):
        r.incr("py:s")
    p = r.pipeline(transaction=False)
    for _ in range(500):
        p.incr("py:n")
    expect(p.execute() == list(range(6, 506)), "pipeline")
    python_redis_transactions(r)
    r.close()


def python_redis_transactions(r):
    """Its own ways with WATCH, and its lock, which is made of scripts."""
    r.delete("py:t", "py:lock")

    def grow(pipe):
        n = int(pipe.get("py:t") or 0)
        pipe.multi()
        pipe.set("py:t", n + 1)

    for _ in range(3):
        r.transaction(grow, "py:t")
    expect(r.get("py:t") == b"3", "transaction")
    with r.pipeline() as p:
        p.watch("py:t")
        r.set("py:t", 9)
        p.multi()
        p.incr("py:t")
        with raises(redis.WatchError):
            p.execute()
    lock, other = r.lock("py:lock", timeout=20), r.lock("py:lock", timeout=20, blocking_timeout=0.01)
    expect(lock.acquire() and not other.acquire(), "lock")
    expect(lock.extend(10) and lock.reacquire() and lock.owned(), "lock is kept")
    other.local.token = b"not mine"
    with raises(redis.exceptions.LockNotOwnedError):
        other.release()
    lock.release()
    expect(other.acquire(), "lock is free")
    other.release()
    script = r.register_script("return {KEYS[1], ARGV[1], redis.call('GET', KEYS[1])}")
    expect(script(keys=["py:t"], args=[5]) == [b"py:t", b"5", b"9"], "script")
    r.delete("py:t", "py:lock")


def python_redis_variants():
    """Ways for redis-py to talk: its parsers in Python and in C while those could be chosen, RESP2 and RESP3 since then."""
    named = [getattr(redis.connection, name, None) for name in ("PythonParser", "HiredisParser")]
    if all(named):
        return [dict(parser_class=p) for p in named]
    return [dict(protocol=2), dict(protocol=3)]


def test_python_redis():
    with Cluster() as c:
        for n in nodes_to_try(c):
            for variant in python_redis_variants():
                python_redis(n.port, connection_pool=redis.ConnectionPool(port=n.port, socket_timeout=10, **variant))
    return "redis-py %s" % redis.__version__


def test_python_redis_pool_over_a_kill():
    """A program with a connection pool on two nodes, whose leader dies: the surviving node's connections all go on."""
    with Cluster() as c:
        leader = c.wait_leader()
        others = [n for n in c.nodes if n is not leader]
        counts, errors = [], []

        def work(port):
            r = redis.Redis(port=port, socket_timeout=10)
            try:
                for _ in range(300):
                    r.incr("pool")
                    time.sleep(0.001)
                    counts.append(1)
            except redis.RedisError as e:
                errors.append(repr(e))

        threads = [threading.Thread(target=work, args=(n.port,)) for n in others for _ in range(4)]
        for t in threads:
            t.start()
        leader.kill()
        for t in threads:
            t.join()
        expect(not errors, "redis-py saw %s", errors[:1])
        expect(int(others[0].call("GET", "pool")) == len(counts) == 300 * len(threads), "pool counts")


def test_redis_cli():
    with Cluster() as c:
        for n in nodes_to_try(c):
            cli = ["redis-cli", "-p", str(n.port)]
            expect(run(cli + ["SET", "cli", "hello"]).strip() == "OK", "SET")
            expect(run(cli + ["GET", "cli"]).strip() == "hello", "GET")
            expect(run(cli + ["-3", "GET", "cli"]).strip() == "hello", "GET over RESP3")
            expect("ERR unknown command" in run(cli + ["NOSUCH"]), "an unknown command")
            expect("redis_version:7.2" in run(cli + ["INFO"]), "INFO")
            pipe = b"".join(b"*3\r\n$3\r\nSET\r\n$%d\r\nm:%d\r\n$1\r\nv\r\n" % (len("m:%d" % i), i) for i in range(2000))
            expect("errors: 0, replies: 2000" in run(cli + ["--pipe"], input=pipe), "redis-cli --pipe")
            expect(len(run(cli + ["--scan", "--pattern", "m:*"]).split()) == 2000, "redis-cli --scan")
            expect("cli" in run(cli, input=b"EXISTS cli\nKEYS c?i\n"), "an interactive session")


def test_redis_benchmark():
    benchmark = ["redis-benchmark", "-q", "-n", "3000" if FULL else "480"]
    with Cluster() as c:
        for n in nodes_to_try(c):
            text = run(benchmark + ["-p", str(n.port), "-c", "20", "-t", "ping,set,get,incr,mset"])
            text += run(benchmark + ["-p", str(n.port), "-c", "10", "-P", "16", "-t", "set,get", "-r", "1000"])
            expect("rror" not in text, "redis-benchmark says: %s", text)
        c.wait_same_state()


def test_hiredis():
    with Cluster() as c:
        program = os.path.join(c.dir, "client_hiredis")
        run(["cc", "-std=c23", "-Wall", "-o", program, os.path.join(CLIENTS, "client_hiredis.c"), "-lhiredis"])
        for n in nodes_to_try(c):
            run([program, str(n.port)])


def test_node_redis():
    need_npm_package("redis")
    with Cluster() as c:
        for n in nodes_to_try(c):
            run(["node", os.path.join(CLIENTS, "client_node.js"), str(n.port)], env=dict(os.environ, NODE_PATH=NODE_MODULES))
