"""client_isolated.py MODE ADDRESS... - the counterpart of client_isolated.js for redis-py."""
import contextlib
import logging
import socket
import sys
import threading
import time
from typing import Any

from redis.backoff import NoBackoff
from redis.cluster import ClusterNode, RedisCluster
from redis.exceptions import RedisClusterException, RedisError
from redis.retry import Retry
from redis.sentinel import Sentinel


def publish(client: Any, channel: str) -> None:
    while True:
        with contextlib.suppress(RedisError, RedisClusterException):
            client.publish(channel, client.get("phase"))
        time.sleep(0.05)


def main(mode: str, *addresses: str) -> None:
    nodes = [(a.split(":")[0], int(a.split(":")[1])) for a in addresses]
    no_retries = Retry(NoBackoff(), 0)
    sentinel = Sentinel(nodes, sentinel_kwargs={"socket_timeout": 3, "retry": no_retries})
    client = sentinel.master_for("mymaster", socket_timeout=3, retry=no_retries, decode_responses=True)
    # The subscriber has its own pool, so that the publisher's errors do not close its connection.
    keepalive = {socket.TCP_KEEPIDLE: 1, socket.TCP_KEEPINTVL: 1, socket.TCP_KEEPCNT: 2}
    listener = sentinel.master_for("mymaster", socket_timeout=3, retry=no_retries, decode_responses=True,
                                   socket_keepalive=True, socket_keepalive_options=keepalive)
    subscriber = listener.pubsub(ignore_subscribe_messages=True)
    subscriber.subscribe("python-" + mode)
    if mode == "cluster":
        client = RedisCluster(startup_nodes=[ClusterNode(*node) for node in nodes], socket_timeout=3)
    threading.Thread(target=publish, args=(client, "python-" + mode), daemon=True).start()
    last = None
    while True:
        try:
            message = subscriber.get_message(timeout=1)
        except RedisError:
            time.sleep(0.05)
            continue
        if message is not None and message["data"] != last:
            last = message["data"]
            print(last, flush=True)


if __name__ == "__main__":
    logging.disable()  # RedisCluster logs every error that it retries.
    main(*sys.argv[1:])
