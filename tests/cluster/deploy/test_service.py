"""What a service manager sees of a node: notifications, reloads, the log. tests/package has the real systemd."""
import json
import os
import signal
import socket
import subprocess

from cluster import HOLDFASTD, Cluster, Node, expect, wait_for
from replies import refusal
from stock import write


class Unstarted(Cluster):
    def start(self) -> "Unstarted":
        return self


def hear_until(manager: socket.socket, wanted: str) -> list[str]:
    heard: list[str] = []
    manager.settimeout(120)
    wait_for(lambda: heard.append(manager.recv(4096).decode()) or heard[-1] == wanted, 30, wanted)
    return heard


def test_ready_is_said_when_it_serves() -> None:
    with Unstarted() as c, socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind("\0" + c.dir)
        node = c.nodes[0]
        node.environment = {"NOTIFY_SOCKET": "@" + c.dir, "WATCHDOG_USEC": "60000000"}
        node.start()
        alone = hear_until(manager, "WATCHDOG=1") + hear_until(manager, "WATCHDOG=1")
        expect("READY=1" not in alone and alone[0].startswith("STATUS=not ready: no leader"), "alone it said %s", alone)
        c.nodes[1].start()
        hear_until(manager, "READY=1")
        hear_until(manager, "WATCHDOG=1")
        node.process.terminate()
        expect("STOPPING=1" in hear_until(manager, "WATCHDOG_USEC=0") and node.wait_exit() == 0, "its end")


def reload(node: Node, text: str, says: str) -> str:
    before = len(node.log_text())
    write(node.dir + ".conf", text.encode())
    node.process.send_signal(signal.SIGHUP)
    wait_for(lambda: says in node.log_text()[before:], 20, says)
    return node.log_text()[before:]


def test_a_reload_takes_edits_whole_or_not_at_all() -> None:
    with Unstarted(1) as c:
        node = c.nodes[0]
        write(node.dir + ".conf", b"max_args = 100\ncache_bytes = 256m\n")
        node.start(config=node.dir + ".conf")
        c.wait_ready().call("CONFIG", "SET", "slowlog_max_len", 7)

        def values() -> bytes:
            return b" ".join(node.call("CONFIG", "GET", name)[1] for name in ("max_args", "cache_bytes", "slowlog_max_len", "request_timeout_ms"))

        expect(int(node.info()["cache_limit_bytes"]) == 256 << 20, "INFO does not show the cache's limit")
        good = "max_args = 200\ncache_bytes = 2m\njoin_token = sesame\nrequest_timeout_ms = 20\n"
        for says in ("read new values of max_args\n", "no setting has changed"):
            expect("a restart is required to change join_token, cache_bytes\n" in reload(node, good, says), "what is left is named")
        reload(node, "max_args = 300\nnonsense\n", ".conf:2: invalid line")
        reload(node, "max_args = 300\nmax_request_bytes = 512m\nmax_queue_bytes = 256m\n", "must be at least max_request_bytes")
        expect(values() == b"200 256m 7 8000" and "sesame" not in node.log_text(), "it runs with %s", values())
        reload(node, "log_level = error\n", "audit   reload: changed log_level")
        expect(values() == b"200 256m 7 8000", "the cluster has lost the value of a removed line: %s", values())
        reload(node, "requirepass = sesame\n", "setting requirepass changed")
        reload(node, "", "no longer have requirepass")
        expect("NOAUTH" in refusal(node, "GET", "k") and node.call("AUTH", "sesame") == "OK", "the password")


def test_the_log_suits_who_reads_it() -> None:
    with Unstarted(1) as c:
        node = c.nodes[0]
        odd = os.fsdecode(b'/"\\\n\xc3\xa4\xff\xed\xa0\x80')

        def last_line(is_journal: bool, **settings: str) -> str:
            with open(node.log, "w+b") as log:
                stat = os.fstat(log.fileno())
                stream = "%d:%d" % (stat.st_dev, stat.st_ino if is_journal else 1)
                subprocess.run(node.arguments(data_dir=HOLDFASTD + odd, **settings), stderr=log, env=dict(os.environ, JOURNAL_STREAM=stream), timeout=120)
            return node.log_text().splitlines()[-1]

        expect(last_line(True).startswith("<3>error   cannot start"), "the journal: %s", node.log_text())
        expect(last_line(False)[23:].startswith("Z error   cannot start"), "a file: %s", node.log_text())
        expect(last_line(True, log_json="yes").startswith('<3>{"time"'), "JSON in the journal: %s", node.log_text())
        line = json.loads(last_line(False, log_json="yes"))
        expect(line["level"] == "error" and '/"\\\\x0a\xe4\\xff\\xed\\xa0\\x80:' in line["message"], "JSON: %s", line)
