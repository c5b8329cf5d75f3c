#!/usr/bin/python3
"""Take the screenshots docs/images/web-ui.png and web-ui-jobs.png: a three-node cluster under light load, with a few
locks, queues, workflows and schedules.

It takes two minutes, and needs the packages of `deploy/install screenshot`. It uses the default ports, so run it in a
private network namespace:

    unshare -n sh -c 'ip link set lo up && tests/docs/web_ui_image.py'
"""
import base64
import itertools
import math
import subprocess
import sys
import threading
import time
from pathlib import Path

TOP = Path(__file__).resolve().parent.parent.parent
sys.path.append(str(TOP / "tests" / "harness"))

from browser import Browser  # noqa: E402
from cluster import Cluster, Node  # noqa: E402
from job_states import EXPOSED  # noqa: E402
from replies import fields  # noqa: E402
from sessions import open_session  # noqa: E402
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
# The arguments of run_workflow().
WORKFLOWS = [
    ("deploy:api:v1.4.0", dict(build=24, test=41, backup=17), "STEP", "migrate", "IFINTERRUPTED", "STOP"),
    ("deploy:web:v2.8.1", dict(build=31, test=22, canary=38), "AWAIT", "approved", "TIMEOUT", str(24 * HOUR_MS)),
    ("invoices:2026-12", dict(collect=12, render=47, send=19, archive=4)),
]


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


def work(wire: Wire, session: int, queue: str, n: int, *outcome: str) -> None:
    """Take up to n jobs, and end each with a subcommand and its arguments."""
    jobs = [fields(job) for job in wire.pipeline([("QUEUE", "TAKE", queue, session)] * n) if job]
    wire.pipeline([("QUEUE", outcome[0], queue, job["id"], job["token"], *outcome[1:]) for job in jobs])


def run_queues(node: Node, stop: threading.Event) -> None:
    """The workers of "mail" keep up, those of "thumbnails" fall behind, and some webhooks fail."""
    wire = node.wire()
    session, began = open_session(wire), time.monotonic()
    wire.pipeline([("QUEUE", "PUT", "deploys", host) for host in ("web1", "web2", "web3")])
    wire.call("QUEUE", "PAUSE", "deploys")
    wire.pipeline([("QUEUE", "PUT", "thumbnails", "a.jpg")] * 8 + [("QUEUE", "TAKE", "thumbnails", session)] * 8)
    wire.call("SCHEDULE", "SET", "nightly-report", "30 2 * * *", "reports", "ZONE", "Europe/Berlin")
    wire.call("SCHEDULE", "SET", "digest", "*/30 * * * * *", "mail", "NOOVERLAP")
    fatal = {100: "HTTP 410 Gone", 250: "connection refused", 400: "HTTP 500 Internal Server Error"}
    for turn in itertools.count():
        if stop.wait(0.2):
            return
        n = round(8 + 4 * math.sin((time.monotonic() - began) / 12))
        wire.pipeline([("QUEUE", "PUT", queue, "x") for queue in ["mail"] * n + ["thumbnails"] * 4 + ["webhooks"]])
        work(wire, session, "mail", n + 1, "COMPLETE")
        work(wire, session, "thumbnails", 3, "COMPLETE")
        outcome = ["FAIL", fatal[turn], "DEAD"] if turn in fatal else ["COMPLETE"] if turn % 7 else ["FAIL", "timeout"]
        work(wire, session, "webhooks", 2, *outcome)


def run_workflow(node: Node, name: str, steps: dict[str, int], *last: str) -> None:
    """Run steps of so many seconds. Then finish, or begin a last step, whose worker is lost if it is a STEP."""
    wire = node.wire()
    session = open_session(wire, "ci-runner-1")
    run = (name, fields(wire.call("WORKFLOW", "START", name, session))["token"])
    for position, (step, seconds) in enumerate(steps.items(), 1):
        wire.call("WORKFLOW", "STEP", *run, position, step)
        time.sleep(seconds)
        wire.call("WORKFLOW", "COMPLETE", *run, position)
    if not last:
        wire.call("WORKFLOW", "FINISH", *run, len(steps))
        return
    wire.call("WORKFLOW", last[0], *run, len(steps) + 1, *last[1:])
    if last[0] == "STEP":
        time.sleep(15)
        wire.call("SESSION", "CLOSE", session)


def capture(node: Node, view: str, last_panel: str, *texts: str) -> bytes:
    """Return a view from its top to the end of a panel that shows these texts, as a PNG."""
    with Browser() as browser:
        browser.open(f"http://127.0.0.1:{7600 + node.id}/")
        browser.become(WIDTH, "light")
        browser.value(f"location.hash = '{view}'")
        browser.wait_text("verdict", "Healthy")
        browser.wait_text(last_panel, *texts)
        height = browser.value(f"document.getElementById('{last_panel}').parentNode.getBoundingClientRect().bottom")
        clip = dict(x=0, y=0, width=WIDTH, height=round(height) + 12, scale=1)
        return base64.b64decode(browser.call("Page.captureScreenshot", captureBeyondViewport=True, clip=clip)["data"])


def save(name: str, png: bytes) -> None:
    """Store the image with a palette, which makes it much smaller."""
    path = TOP / "docs" / "images" / name
    subprocess.run(["pngquant", "--nofs", "--strip", "--force", "--output", path, "-"], input=png, check=True)


def main() -> None:
    stop = threading.Event()
    cluster = Cluster(3, page_lock_names="yes", **EXPOSED)
    try:
        leader = start_cluster(cluster)
        wires = [request_lock(leader, lock, client) for lock, clients in LOCKS.items() for client in clients]
        threads = [threading.Thread(target=run_load, args=(cluster, stop))]
        threads += [threading.Thread(target=run_queues, args=(leader, stop))]
        threads += [threading.Thread(target=run_workflow, args=(leader, *workflow)) for workflow in WORKFLOWS]
        for thread in threads:
            thread.start()
        time.sleep(LOAD_S / 2)
        leader.call("SAVE")
        time.sleep(LOAD_S / 2)
        save("web-ui.png", capture(leader, "cluster", "locks", *LOCKS))
        save("web-ui-jobs.png", capture(leader, "jobs", "schedules", "nightly-report"))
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
