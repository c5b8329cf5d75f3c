"""Clusters that serve metrics and the web UI, and HTTP requests to them."""
import http.client
import re
from typing import Any

from cluster import PATIENCE, Cluster, Node, expect, free_ports

MARKUP = "<img/src=x/onerror=alert(1)>"
PASSWORD = "the-password"
SAMPLE = re.compile(r'^[a-z_]+(\{[a-z]+="([^"\\]|\\["\\n])*"(,[a-z]+="([^"\\]|\\["\\n])*")*\})? [0-9.]+$')


def get(port: int, path: str, method: str = "GET", body: str | None = None) -> tuple[int, str]:
    conn = http.client.HTTPConnection("127.0.0.1", port, timeout=10 * PATIENCE)
    try:
        conn.request(method, path, body)
        reply = conn.getresponse()
        return reply.status, reply.read().decode()
    finally:
        conn.close()


def samples(port: int) -> dict[str, float]:
    """Checks the syntax of /metrics. Returns the values by name and labels."""
    status, text = get(port, "/metrics")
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
