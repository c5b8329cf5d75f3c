"""The audit log names the user and the host that ran the CLI."""
import re
import socket

from cli import holdfast
from cluster import Cluster, expect, free_ports


def audited(node):
    """(name, request, answer) of each."""
    asked = r"audit   client (127.0.0.1:\d+) \((.*)\) requested after index \d+: (.*)\n(?:.*\n)*?.* client \1 .* received: (.*)"
    return [found[1:] for found in re.findall(asked, node.log_text())]


def test_the_command_line_says_who_it_is():
    with Cluster(1) as c:
        node = c.nodes[0]
        session = node.call("SESSION", "OPEN", "TTL", 600000)
        node.call("LOCK", "ACQUIRE", "deploy", session)
        holdfast(c, "member", "add", "127.0.0.1:%d" % free_ports(1)[0])
        holdfast(c, "member", "remove", 2)
        holdfast(c, "lock", "break", "deploy")
        holdfast(c, "session", "close", session)
        noted = audited(node)
        expect(len(noted) == 3 and "AUDIT session close" in node.log_text() and all(who.endswith("@" + socket.gethostname()) for who, _, _ in noted), "noted: %s", noted)
