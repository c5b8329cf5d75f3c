#!/usr/bin/python3
"""Take the screenshot docs/images/web-ui.png: a three-node cluster under light load, with a few locks held.

It takes two minutes, and needs the packages of `deploy/install screenshot`. It uses the default ports, so run it in a
private network namespace:

    unshare -n sh -c 'ip link set lo up && tests/docs/web_ui_image.py'
"""
import base64
import math
import subprocess
import sys
import threading
import time
from pathlib import Path

TOP = Path(__file__).resolve().parent.parent.parent
sys.path.append(str(TOP / "tests" / "cluster"))

from browser import Browser  # noqa: E402
from cluster import Cluster, Node  # noqa: E402
from wire import Wire  # noqa: E402

WIDTH = 1200
LOAD_S = 120
HOUR_MS = 3600000
# The holder of each lock, then its waiters.
LOCKS = {
    "deploy:production": ["ci-runner-1", "ci-runner-2", "ci-runner-3"],
    "migrate:orders": ["orders-api-1", "orders-api-2"],
    "report:daily": ["scheduler-1"],
}


def start_cluster(cluster: Cluster) -> Node:
    """Start the nodes on the default ports, and return the leader."""
    for node in cluster.nodes:
        node.port, node.peer_port = 7400 + node.id, 7500 + node.id
    for node in cluster.nodes:
        node.start(metrics_listen=f"127.0.0.1:{7600 + node.id}")
    leader: Node = cluster.wait_ready()
    return leader


def request_lock(node: Node, lock: str, client: str) -> Wire:
    wire: Wire = node.wire()
    wire.call("CLIENT", "SETNAME", client)
    wire.send("LOCK", "ACQUIRE", lock, wire.call("SESSION", "OPEN", "TTL", HOUR_MS, "NAME", client), "WAIT", HOUR_MS)
    return wire


def run_load(cluster: Cluster, stop: threading.Event) -> None:
    """Send each node a mix of writes and reads whose rate rises and falls."""
    wires = [node.wire() for node in cluster.nodes]
    began = time.monotonic()
    while not stop.wait(0.05 - time.monotonic() % 0.05):
        elapsed = time.monotonic() - began
        n = round(12 + 4 * math.sin(elapsed / 9))
        for wire in wires:
            wire.pipeline([("INCR", f"counter:{(int(elapsed) * n + i) % 500}") for i in range(n)])
            wire.pipeline([("GET", f"counter:{i}") for i in range(2 * n)])


def capture(node: Node) -> bytes:
    """Return the web UI from its top to the end of the table of locks, as a PNG."""
    with Browser() as browser:
        browser.open(f"http://127.0.0.1:{7600 + node.id}/")
        browser.become(WIDTH, "light")
        browser.wait_text("verdict", "Healthy")
        browser.wait_text("locks", *LOCKS)
        height = browser.value("document.getElementById('locks').parentNode.getBoundingClientRect().bottom + 12")
        clip = dict(x=0, y=0, width=WIDTH, height=round(height), scale=1)
        return base64.b64decode(browser.call("Page.captureScreenshot", captureBeyondViewport=True, clip=clip)["data"])


def save(png: bytes) -> None:
    """Store the image with a palette, which makes it much smaller."""
    path = TOP / "docs" / "images" / "web-ui.png"
    subprocess.run(["pngquant", "--nofs", "--strip", "--force", "--output", path, "-"], input=png, check=True)


def main() -> None:
    stop = threading.Event()
    cluster = Cluster(3, page_lock_names="yes")
    try:
        leader = start_cluster(cluster)
        wires = [request_lock(leader, lock, client) for lock, clients in LOCKS.items() for client in clients]
        load = threading.Thread(target=run_load, args=(cluster, stop))
        load.start()
        time.sleep(LOAD_S)
        save(capture(leader))
        stop.set()
        load.join()
        for wire in wires:
            wire.close()
    finally:
        stop.set()
        cluster.close()


if __name__ == "__main__":
    main()
