#!/usr/bin/python3
"""Take the screenshots docs/images/web-ui.png, web-ui-run.png and web-ui-versions.png: a three-node cluster under light
load with a few locks, a deploy that has failed, and the versions of a key.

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
sys.path.append(str(TOP / "tests" / "harness"))

from browser import Browser  # noqa: E402
from cluster import Cluster, Node, wait_for  # noqa: E402
from replies import fields  # noqa: E402
from sessions import open_session  # noqa: E402
from web_pages import click  # noqa: E402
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


def run_deploy(node: Node) -> None:
    """Two steps succeed, and then the rollout fails on one of twelve hosts."""
    wire = node.wire()
    session = open_session(wire, "ci-runner-1")
    wire.call("WORKFLOW", "CREATE", "deploy", "ID", "v2.8.1", "INPUT", '{"version":"v2.8.1"}', "TYPE", "json")
    job = fields(wire.call("QUEUE", "TAKE", "deploy", session))
    run = ("deploy:v2.8.1", fields(wire.call("WORKFLOW", "RESUME", "deploy", job["id"], job["token"]))["token"])
    for position, (step, seconds, result) in enumerate([("build", 24, "app:v2.8.1"), ("test", 31, "412 passed")], 1):
        wire.call("WORKFLOW", "STEP", *run, "*", step)
        time.sleep(seconds)
        wire.call("WORKFLOW", "COMPLETE", *run, position, "RESULT", result)
    hosts = [word for i in range(1, 13) for word in ("str", "", f"web{i}")]
    rollout = ("WORKFLOW", "MAP", *run, "rollout", "installs", 12, "PARALLEL", 1, "ATTEMPTS", 1)
    wire.call(*rollout, "ITEMS", *hosts)
    for i in range(1, 10):
        job = fields(wire.call("QUEUE", "TAKE", "installs", session, "WAIT", 5000))
        time.sleep(3)
        outcome = ["COMPLETE"] if i < 9 else ["FAIL", "no space left on device"]
        wire.call("QUEUE", outcome[0], "installs", job["id"], job["token"], *outcome[1:])
    wire.call("WORKFLOW", "ABORT", *run, b"map 'rollout' failed: " + fields(wire.call(*rollout, "WAIT", 5000))["error"],
              "POSITION", 3)


def wait_for_next_second(node: Node) -> None:
    """The web UI shows times in whole seconds, and each version should have its own."""
    second = node.call("TIME")[0]
    wait_for(lambda: node.call("TIME")[0] != second, 10, "the next second")


def change_config(node: Node) -> None:
    """Two users change a key that keeps versions."""
    config = '{"enabled":%s,"provider":"acme","timeout_ms":800}'
    with node.wire() as wire:
        wire.call("VERSIONS", "KEEP", "config:")
        wire.call("MSET", "config:banner", "Welcome", "config:color", "blue", "config:workers", 8)
        for user in ("alice", "bob"):
            wire.call("ACL", "SETUSER", user, "on", ">password", "~config:*", "+@all")
    for user, client, enabled in [("alice", "deploy", "true"), ("bob", "admin-tool", "false")]:
        with node.wire() as wire:
            wire.call("HELLO", 2, "AUTH", user, "password", "SETNAME", client)
            wire.call("VSET", "config:checkout", config % enabled, "TYPE", "json")
        wait_for_next_second(node)


def capture(node: Node, view: str, last_panel: str, *texts: str) -> bytes:
    """Return a view from its top to the end of a panel that shows these texts, as a PNG."""
    with Browser() as browser:
        browser.open(f"http://127.0.0.1:{7600 + node.id}/")
        browser.become(WIDTH, "light")
        browser.value(f"location.hash = '{view}'")
        click(browser, "Log in", "#account a")
        browser.wait_text("account", "Log out")
        browser.wait_text("verdict", "Healthy")
        browser.wait_text(last_panel, *texts)
        browser.wait("!document.querySelector('main:not([hidden])').textContent.includes('Loading')")
        height = browser.value(f"document.getElementById('{last_panel}').getBoundingClientRect().bottom")
        clip = dict(x=0, y=0, width=WIDTH, height=round(height) + 13, scale=1)
        return base64.b64decode(browser.call("Page.captureScreenshot", captureBeyondViewport=True, clip=clip)["data"])


def save(name: str, png: bytes) -> None:
    """Store the image with a palette, which makes it much smaller."""
    path = TOP / "docs" / "images" / name
    subprocess.run(["pngquant", "--nofs", "--strip", "--force", "--output", path, "-"], input=png, check=True)


def main() -> None:
    stop = threading.Event()
    cluster = Cluster(3, web_login_without_password="yes")
    try:
        leader = start_cluster(cluster)
        wires = [request_lock(leader, lock, client) for lock, clients in LOCKS.items() for client in clients]
        threads = [threading.Thread(target=run_load, args=(cluster, stop))]
        threads += [threading.Thread(target=run_deploy, args=(leader,))]
        for thread in threads:
            thread.start()
        time.sleep(LOAD_S / 2)
        leader.call("SAVE")
        time.sleep(LOAD_S / 2)
        save("web-ui.png", capture(leader, "cluster", "locks", *LOCKS))
        save("web-ui-run.png", capture(leader, "run?name=deploy:v2.8.1", "browse-page", "no space left"))
        change_config(leader)
        view = "keys?prefix=config:&key=config:checkout"
        save("web-ui-versions.png", capture(leader, view, "browse-versions-section", "bob", "Revert"))
        stop.set()
        for thread in threads:
            thread.join()
        for wire in wires:
            wire.close()
    finally:
        stop.set()
        cluster.close()


if __name__ == "__main__":
    main()
