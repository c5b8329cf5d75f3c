"""Clusters that serve metrics and the web UI, and HTTP requests to them."""
import hashlib
import http.client
import json
import re
from typing import Any

from cluster import PATIENCE, Cluster, Node, expect, free_ports
from wire import encode

MARKUP = "<img/src=x/onerror=alert(1)>"
PASSWORD = "the-password"
TOKEN = "the-token"
TOKEN_HASH = hashlib.sha256(TOKEN.encode()).hexdigest()
SAMPLE = re.compile(r'^[a-z_]+(\{[a-z]+="([^"\\]|\\["\\n])*"(,[a-z]+="([^"\\]|\\["\\n])*")*\})? [0-9.]+$')


def get(port: int, path: str, method: str = "GET", body: str | bytes | None = None,
        headers: dict[str, str] | None = None) -> tuple[int, str]:
    conn = http.client.HTTPConnection("127.0.0.1", port, timeout=10 * PATIENCE)
    try:
        conn.request(method, path, body, headers or {})
        reply = conn.getresponse()
        return reply.status, reply.read().decode()
    finally:
        conn.close()


def post(port: int, name: str, body: bytes = b"", token: str = "") -> tuple[int, str]:
    """A request of the web UI, as from a browser on this machine."""
    headers = {"Origin": "http://127.0.0.1:%d" % port, "Content-Type": "application/x-resp", "X-Holdfast-Token": token}
    return get(port, "/page/api/" + name, "POST", body, headers)


def now_as(port: int, password: str = "", user: str = "default") -> Any:
    """The data of the Cluster tab after a login. None if the node accepts no login now."""
    status, reply = post(port, "login", encode([user, password]))
    if status != 200:
        return None
    token = reply.split()[1]
    status, reply = post(port, "now", token=token)
    post(port, "logout", token=token)
    return json.loads(reply.split("\r\n", 1)[1]) if status == 200 else None


def bearer(token: str | None) -> dict[str, str]:
    return {"Authorization": "Bearer " + token} if token else {}


def samples(port: int, token: str | None = None) -> dict[str, float]:
    """Checks the syntax of /metrics. Returns the values by name and labels."""
    status, text = get(port, "/metrics", headers=bearer(token))
    expect(status == 200, "/metrics: %d", status)
    typed, found = set(), {}
    for line in text.splitlines():
        if line.startswith("# TYPE "):
            name = line.split()[2]
            expect(name not in typed, "%s is declared twice", name)
            typed.add(name)
        elif not line.startswith("# HELP "):
            expect(SAMPLE.match(line), "no sample: %s", line)
            key, value = line.rsplit(" ", 1)
            name = key.split("{")[0]
            expect(name in typed or re.sub("_(bucket|sum|count)$", "", name) in typed, "%s has no type", name)
            found[key] = float(value)
    return found


class Scraped(Cluster):
    """A cluster whose nodes listen for scrapers."""

    def make_nodes(self, n: int) -> Any:
        nodes = super().make_nodes(n)
        for node, port in zip(nodes, free_ports(n)):
            node.http = port
            arguments = node.arguments
            node.arguments = lambda arguments=arguments, port=port, **settings: arguments(
                metrics_listen="127.0.0.1:%d" % port, **settings)
        return nodes


class Protected(Scraped):
    login = (PASSWORD,)

    def __init__(self, n: int = 1, **settings: object) -> None:
        super().__init__(n, requirepass=PASSWORD, **settings)


def n_logins(node: Node) -> Any:
    return node.call("CLIENT", "LIST").count(b" name=web-ui ")
