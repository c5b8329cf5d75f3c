"""The first commands of client libraries that no test can install, as those libraries send them by default."""
from caching import TrackingWire
from cluster import Cluster, Node, expect

# StackExchange.Redis 3.1. It rejects a Sentinel unless the last redis_mode is "sentinel".
STACKEXCHANGE_SENTINEL = "SENTINEL MASTERS; INFO replication; INFO server"
STACKEXCHANGE_DATA = ("CLIENT SETNAME host; CLIENT SETINFO lib-name SE.Redis; CLIENT ID; CONFIG GET replica-read-only; "
                      "CONFIG GET databases; " + STACKEXCHANGE_SENTINEL)


def mode_in(info: bytes) -> str:
    return info.decode().split("redis_mode:")[1].split()[0]


def mode_after(node: Node, commands: str) -> str:
    with TrackingWire(node.port, None, ("default", "any")) as w:
        return mode_in(w.run(commands))


def test_only_a_sentinel_connection_gets_the_sentinel_mode() -> None:
    for facade, usual in (("no", "standalone"), ("yes", "cluster")):
        with Cluster(1, cluster_facade=facade) as c:
            cases = {
                STACKEXCHANGE_SENTINEL: "sentinel",
                f"PING; {STACKEXCHANGE_SENTINEL}; SENTINEL REPLICAS mymaster; ROLE; INFO": "sentinel",
                STACKEXCHANGE_DATA: usual,
                "INFO server": usual,
                "INFO; SENTINEL MASTERS; INFO": usual,
                "SENTINEL GET-MASTER-ADDR-BY-NAME mymaster; INFO": usual,
                "SENTINEL MASTERS; GET k; INFO": usual,
                "SENTINEL MASTERS; EVAL return(redis.call('INFO')) 0": usual,
            }
            for commands, expected in cases.items():
                actual = mode_after(c.nodes[0], commands)
                expect(actual == expected, "%s: redis_mode is %s, not %s", commands, actual, expected)


def test_a_subscribed_sentinel_connection_keeps_its_mode() -> None:
    """In RESP3, StackExchange.Redis subscribes on the same connection, and repeats INFO when it reconfigures."""
    with Cluster(1) as c, TrackingWire(c.nodes[0].port, None) as w:
        w.run(STACKEXCHANGE_SENTINEL)
        w.send("SUBSCRIBE", "+switch-master")
        w.next_message()
        expect(mode_in(w.run(STACKEXCHANGE_SENTINEL)) == "sentinel", "the mode has changed")


def test_rueidis_caches_a_read() -> None:
    with Cluster() as c, TrackingWire(c.followers()[0].port, "OPTIN") as w:
        w.run("CLIENT SETINFO LIB-NAME rueidis")
        cached = w.run("CLIENT CACHING YES; MULTI; PTTL k; GET k; EXEC")
        expect(cached == [-2, None], "EXEC returned %r", cached)
        c.followers()[1].call("SET", "k", "v")
        expect(w.wait() == ["k"], "the key is invalidated")
