"""Nobody gets in without the password, and nobody gets to see it."""
import json
import os
import socket
import subprocess
import tempfile
import time

from cli import holdfast
from cluster import HOLDFAST, HOLDFASTD, expect, wait_for
from logins import PASSWORD, LockedCluster, new_user, says, stranger
from faults.network import own_network
from recovery import restart
from stock import read, write
from web import Scraped, get

DENIED = 5


def test_a_stranger_can_only_log_in():
    with LockedCluster(1) as c, stranger(c.nodes[0]) as w:
        rows = [sub for row in c.nodes[0].call("COMMAND") for sub in row[9] or [row]]
        free = {row[0] for row in rows if "no_auth" in row[2]}
        expect(free == {b"auth", b"hello", b"quit", b"reset", b"member|join", b"acl|defaultenabled"}, "without a password: %s", free)
        for name, arity in (row[:2] for row in rows if row[0] not in free):
            says(w, (name.split(b"|") + [1] * 9)[:abs(arity)], "EXECABORT" if name == b"exec" else "NOAUTH")
        for command, reply in (("HELLO 2", "NOAUTH"), ("AUTH default anything", "WRONGPASS"), ("HELLO 2 AUTH default x", "WRONGPASS"),
                               ("MEMBER JOIN guess 127.0.0.1:1", "NOPERM"), ("HELLO 2 AUTH default " + PASSWORD, ""),
                               ("AUTH x", "WRONGPASS"), ("DEL" + " k" * 20, "0"), ("RESET", "RESET"), ("GET k", "NOAUTH"),
                               ("DEL" + " k" * 20, "ERR Protocol error: unauthenticated")):
            says(w, command, reply)


def test_a_thousand_wrong_passwords_beside_a_right_one():
    with LockedCluster(1, audit_file="-") as c, c.nodes[0].wire() as right:
        node = c.nodes[0]
        guessers = [stranger(node) for _ in range(100)]
        began = time.monotonic()
        for turn in range(10):
            for w in guessers:
                w.send("AUTH", "guess-%d" % turn)
        for i, w in enumerate(guessers * 10):
            expect(w.reply().code == "WRONGPASS" and right.call("INCR" if i % 20 == 0 else "EXISTS", "n"), "try %d", i)
        expect(time.monotonic() - began > 0.9, "ten tries of a connection cost no time")
        expect(node.info("stats")["acl_access_denied_auth"] == "1000" and right.call("ACL", "LOG")[0][1] == 1000, "counted")

        def audited():
            events = [json.loads(line) for line in node.log_text().splitlines() if line.startswith("{")]
            return sum(e.get("count", 1) for e in events if e["event"].endswith("refused"))
        wait_for(lambda: audited() == 1000, 10, "all of them in the audit log")
        replies = right.pipeline([("MULTI",), ("AUTH", "guess"), ("AUTH", PASSWORD), ("EXEC",)])[-1]
        expect([r.code for r in replies] == ["WRONGPASS"] * 2, "a transaction has many tries: %s", replies)


def test_secrets_are_shown_nowhere():
    with LockedCluster(1, join_token="hush-token", slowlog_log_slower_than=0, log_level="debug", audit_file="-") as c:
        node = c.nodes[0]
        with new_user(c, node, "ops", "~* &* +@all") as w:
            w.pipeline([words.split() for words in (
                "ACL SETUSER a hush", "ACL SETUSER a <hush", "ACL SETUSER a #hush", "GUARD l 1 ACL SETUSER a >hush", "AUTH ops hush",
                "CONFIG SET requirepas hush", "AUTH hush ops", "ACL SETUSER >hush on",
                "MULTI", "ACL SETUSER a >hush", "EXEC", "CONFIG SET requirepass hush-2", "SET k v")])
            shown = w.pipeline([("SLOWLOG", "GET", 128), ("CONFIG", "GET", "*"), ("INFO", "everything"), ("ACL", "LIST"), ("ACL", "LOG")])
        expect("SET" in str(shown[0]), "the slow log is empty")
        for text in shown + [node.log_text(), read("/proc/%d/cmdline" % node.process.pid)]:
            expect("hush" not in str(text), "a secret in %s", text)
        node.kill()  # Else files come and go under grep.
        expect(subprocess.run(["grep", "-r", "hush", node.dir]).returncode == 1, "a secret on the disk")


def test_no_secret_stays_in_the_process_list():
    """Each command waits for a server that never replies, so it has started when it connects."""
    for words, shown in (("import redis://u:hush@{0}", "import"), ("call ACL SETUSER u >hush", "call ACL"),
                         ("call -- CONFIG SET requirepass hush", "call CONFIG"), ("set db/password hush", "set db/password"),
                         ("queue put q hush", "queue put q"), ("lock l -- mysql -phush", "lock l")):
        with socket.create_server(("127.0.0.1", 0)) as server:
            address = "127.0.0.1:%d" % server.getsockname()[1]
            server.settimeout(30)
            with subprocess.Popen([HOLDFAST, "--nodes", address, *words.format(address).split()],
                                  stderr=subprocess.DEVNULL) as process, server.accept()[0]:
                listed = read("/proc/%d/cmdline" % process.pid).rstrip(b"\0").split(b"\0")[1:]
                process.kill()
        expect(listed == shown.encode().split(), "%s is listed as %s", words, listed)


def test_no_error_shows_the_password_in_a_url():
    url = "redis://u:hush,hush@127.0.0.1:1"
    with LockedCluster(1) as c:
        for words in (("--nodes", url, "get", "k"), ("import", url), ("import", url + "/x"), ("export", url), ("restore", url),
                      ("backup", url), (url,), ("-u", url, "ping"), ("member", "add", url), ("member", "remove", url)):
            said = holdfast(c, *words, status=None, env={"HOLDFAST_PASSWORD": PASSWORD})
            expect("hush" not in said + c.nodes[0].log_text(), "%s shows the password: %s", words, said)
    for flag in "--join", "--members":
        said = subprocess.run([HOLDFASTD, "--check", flag, url.replace(",", "")], capture_output=True, text=True).stderr
        expect(flag in said and "hush" not in said, "%s shows the password: %s", flag, said)


def test_passwords_from_files():
    with LockedCluster(1) as c:
        node, path = c.nodes[0], os.path.join(c.dir, "requirepass")
        c.login = ("a #b \u00e9",)
        for encoding, end, named in (("utf-8", "", path), ("utf-8-sig", "\r\n", path), ("utf-16", "\r\n", path), ("utf-8", "\n", None)):
            node.kill()
            write(path, (c.login[0] + end).encode(encoding))
            node.environment = {} if named else {"CREDENTIALS_DIRECTORY": c.dir}
            node.start(requirepass=None, requirepass_file=named)
            c.wait_ready()
            holdfast(c, "set", "k", "v", env={"HOLDFAST_PASSWORD_FILE": path})
        for command in (["get", "k"], ["status"], ["ping"], ["slow"], ["member", "list"], ["backup", "b.db"]):
            holdfast(c, *command, status=DENIED, says="NOAUTH")
            holdfast(c, *command, status=DENIED, says="WRONGPASS", env={"HOLDFAST_PASSWORD": "guess"})
        for content in (b"", b"\n", b" \n", b"one\ntwo\n", b"x" * 1025):
            done = subprocess.run([HOLDFASTD, "--check", "--requirepass-file", write(path, content)], capture_output=True, text=True)
            expect(done.returncode == 1 and "one line of 1 to 1024 bytes" in done.stderr, "%r: %s", content, done.stderr)
        node.kill()
        node.environment = {"CREDENTIALS_DIRECTORY": path}  # No folder: permissions would not keep root out.
        expect(node.start(requirepass=None).wait_exit() == 1 and "cannot access the systemd credentials" in node.log_text(), "it started open")


def test_an_open_node_says_so():
    with own_network(), Scraped(1) as c:
        node = c.nodes[0]

        def warnings():
            ready = get(node.http, "/readyz")[1]
            status = holdfast(c, "status", env={"HOLDFAST_USER": "default", "HOLDFAST_PASSWORD": PASSWORD})
            return ["without a password" in text for text in (node.log_text(), ready, status)]
        expect(warnings() == [False] * 3, "on loopback")
        restart(node, listen="0.0.0.0:%d" % node.port, advertise=node.address(), protected_mode="no")
        expect(warnings() == [True] * 3, "open: %s", warnings())
        node.call("CONFIG", "SET", "requirepass", PASSWORD)
        expect(warnings() == [True, False, False], "with a password")


def test_a_password_file_in_utf_16_needs_a_byte_order_mark():
    with tempfile.TemporaryDirectory() as top:
        for content, status in ((b"\0abc", 1), ("abc".encode("utf-16-le"), 1), ("\ufeffabc".encode("utf-16-be"), 0)):
            done = subprocess.run([HOLDFASTD, "--check", "--requirepass-file", write(top + "/password", content)], capture_output=True)
            expect(done.returncode == status, "%r: status %d", content, done.returncode)
