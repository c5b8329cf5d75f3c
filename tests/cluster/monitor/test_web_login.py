"""The requests behind the web UI's login: who may log in, over which route, what they may read, and for how long."""
import concurrent.futures
import contextlib
import http.client
import json
import os
import select
import signal
import subprocess
import sys

from certs import Authority, TlsCluster
from cluster import HARNESS, PATIENCE, Cluster, Unavailable, expect, free_ports, wait_for
from job_shell import same
from recovery import restart
from web import PASSWORD, Protected, Scraped, n_logins
from wire import encode


class Tab:
    """Sends what the page sends. A header whose value is None is left out."""

    def __init__(self, port, context=None, host="127.0.0.1", **headers):
        self.host, self.port, self.context = host, port, context
        self.headers = dict({"Origin": "%s://%s:%d" % ("https" if context else "http", host, port), "Content-Type": "application/x-resp"},
                            **{name.replace("_", "-"): value for name, value in headers.items()})

    def send(self, method, path, body=None, source=None):
        """Returns the connection, for the caller to close."""
        options = dict(timeout=60 * PATIENCE, source_address=source and (source, 0))
        conn = (http.client.HTTPSConnection(self.host, self.port, context=self.context, **options) if self.context
                else http.client.HTTPConnection(self.host, self.port, **options))
        conn.request(method, path, body, {name: value for name, value in self.headers.items() if value is not None})
        return conn

    def request(self, method, path, body=None):
        with contextlib.closing(self.send(method, path, body)) as conn:
            self.response = conn.getresponse()
            return self.response.read()

    def post(self, name, body=b""):
        return self.request("POST", "/page/api/" + name, body)

    def try_login(self, user="default", password=PASSWORD):
        """The error code, or None."""
        reply = self.post("login", encode([user, password]))
        if self.response.status != 200:
            return reply[1:].split()[0].decode()
        self.headers["X-Holdfast-Token"] = reply.split()[1].decode()
        return None

    def login(self, *credentials):
        same(self.try_login(*credentials), None)
        return self

    def read(self, *commands, db=0):
        return self.post("read/%s" % db, b"".join(encode(c) for c in commands))

    def act(self, *commands, name="act"):
        return self.post(name, b"".join(encode(c) for c in commands))

    def has_ended(self):
        return self.read(["DBSIZE"]).startswith(b"-NOAUTH") and self.response.status == 403


def expect_error(reply, code):
    expect(reply.startswith(b"-%s " % code.encode()), "expected %s: %r", code, reply[:300])


def test_a_login_reads_with_the_permissions_of_its_user():
    with Protected() as c:
        node = c.nodes[0]
        restart(node, audit_file=c.dir + "/audit")
        with node.wire() as w:
            w.pipeline([("MSET", "app:1", "one", "canary", "canary"), ("ACL", "SETUSER", "app", "on", ">pw", "%R~app:*", "+@read"),
                        ("LOCK", "ACQUIRE", "canary", session := w.call("SESSION", "OPEN", "TTL", 3600000, "NAME", "canary")),
                        ("SELECT", 3), ("SET", "app:1", "three")])
        expect(Tab(node.http).has_ended() and Tab(node.http, X_Holdfast_Token="0" * 64).has_ended(), "no login is needed")
        same(Tab(node.http).try_login("app", "wrong"), "WRONGPASS")
        admin, app = Tab(node.http).login(), Tab(node.http).login("app", "pw")
        same([admin.read(["GET", "app:1"], db=db) for db in (3, 0)], [b"$5\r\nthree\r\n", b"$3\r\none\r\n"])
        expect(admin.read(["HISTORY", "", "FROM", 0, "COUNT", 9], db=1).startswith(b"*2"), "a local command after SELECT has no reply")
        same(admin.response.getheader("Cache-Control"), "no-store")
        for command in (["SCAN", 0, "MATCH", "*", "COUNT", 100], ["LOCK", "LIST", "MATCH", "*"], ["SESSION", "LIST"],
                        ["SESSION", "INFO", session], ["VLIST", "", "FROM", "", "COUNT", 9, "KEYSONLY"], ["HISTORY", "", "FROM", 1, "COUNT", 9]):
            expect(b"canary" not in app.read(command), "%s shows a name to a user who may not read it", command)
            expect(b"canary" in admin.read(command) or command[0] == "HISTORY", "%s shows nothing", command)
        expect(b"app:1" in app.read(["SCAN", 0, "MATCH", "*", "COUNT", 100]), "SCAN omits a readable key")
        expect_error(app.read(["GET", "canary"]), "NOPERM")
        expect_error(app.read(["GET", "app:1"], db=3), "NOPERM")  # It lacks SELECT.
        with open(c.dir + "/audit", encoding="utf-8") as f:
            events = {(e["event"], e.get("reason")) for e in map(json.loads, f) if e.get("user") == "app" and e["client"].startswith("127.0.0.1:")}
        expect({("login", None), ("refused", "auth"), ("refused", "key")} <= events, "the audit log has %s", events)


def test_no_request_writes_or_exceeds_a_limit():
    with Protected() as c:
        node = c.nodes[0]
        tab = Tab(node.http).login()
        node.call("RPUSH", "large", "x" * 6000000)
        for command in (["SET", "k", "v"], ["DEL", "large"], ["EVAL_RO", "return 1", 0], ["LOCK", "BREAK", "l"], ["CONFIG", "GET", "*"], ["READONLY"],
                        ["AUTH", PASSWORD], ["HISTORY", "", "FROM", 0, "BLOCK", 0], ["SCAN", 0, "MATCH", "*", "COUNT", 1001], ["GET"], []):
            expect_error(tab.read(["DBSIZE"], command), "ERR")
            same(tab.response.status, 400)
        for name, body in [("read/0", b"SET k v\r\n"), ("read/0", b"*2\r\n$3\r\nGET"), ("read/0", b""), ("read/16", b"DBSIZE\r\n"), ("read/", b""),
                           ("login", b""), ("login", b"*1\r\n$1\r\nx\r\n"), ("other", b"")]:
            expect_error(tab.post(name, body), "ERR")
        expect_error(tab.read(*[["DBSIZE"]] * 257), "TOOLARGE")
        for headers in (dict(Content_Length="16385"), dict(Content_Length="262145", X_Holdfast_Token=tab.headers["X-Holdfast-Token"])):
            expect_error(Tab(node.http, **headers).post("read/0"), "TOOLARGE")
        same(tab.read(["TYPE", "k" * 65536], ["DBSIZE"]), b"+none\r\n:1\r\n")
        for _ in range(2):
            node.call("RPUSH", "large", "x" * 6000000)
        reply = tab.read(["LRANGE", "large", 0, 2], ["LLEN", "large"])
        expect(reply.startswith(b"-TOOLARGE") and reply.endswith(b":3\r\n"), "%r", reply[:200])


def test_an_action_needs_a_login_a_permission_and_the_own_site():
    with Protected() as c:
        node = c.nodes[0]
        node.call("ACL", "SETUSER", "app", "on", ">pw", "~app:*", "%R~shown:*", "%W~inbox:*", "+@all", "-@dangerous")
        tab, pause = Tab(node.http).login("app", "pw"), ["QUEUE", "PAUSE", "app:q"]
        token = tab.headers["X-Holdfast-Token"]
        expect_error(Tab(node.http).act(pause), "NOAUTH")
        for headers in (dict(Origin="https://other.test"), dict(Sec_Fetch_Site="cross-site"), dict(Content_Type="text/plain")):
            expect_error(Tab(node.http, X_Holdfast_Token=token, **headers).act(pause), "BADORIGIN")
        expect_error(tab.read(pause), "ERR")
        for command in (["SET", "app:k", "v"], ["QUEUE", "DELETE", "app:q"], ["QUEUE", "PAUSE"], ["GUARD", "app:l", 1, "DEL", "app:k"]):
            expect_error(tab.act(pause, command), "ERR")
        revert = ["VERSIONS", "REVERT", "shown:k", "REVISION", 1, "IFVER", 0]
        for reply in (tab.read(revert), tab.act(revert, name="act/16"), tab.act(revert[:5]), tab.act(["VERSIONS", "STOP", "app:"])):
            expect_error(reply, "ERR")
        expect_error(tab.act(revert, name="act/0"), "NOPERM")
        forbidden = [["QUEUE", "PAUSE", "shown:q"], ["GUARD", "app:l", 1, "LOCK", "BREAK", "app:l"]]
        for command in forbidden:
            expect_error(tab.act(command), "NOPERM")
        expect_error(tab.read(["WORKFLOW", "COUNTS", "PREFIX", "ap"]), "NOPERM")
        same(tab.act(pause, *forbidden, ["NONSENSE"], name="may"), b"#t\r\n" + b"#f\r\n" * 3)
        expect(tab.post("user").endswith(b"*2\r\n$5\r\napp:*\r\n$7\r\nshown:*\r\n"), "%r", tab.post("user"))
        node.call("CONFIG", "SET", "web_actions", "no")
        expect_error(tab.act(pause), "READONLY")
        expect_error(tab.act(revert, name="act/0"), "READONLY")
        same(tab.act(pause, name="may"), b"#f\r\n")
        node.call("CONFIG", "SET", "web_actions", "yes")
        same(tab.act(pause), b":1\r\n")  # No earlier request has paused the queue.
        tab.act(["WORKFLOW", "SIGNAL", "app:run", "approved", "PAYLOAD", "secret"])
        wait_for(lambda: "WORKFLOW SIGNAL app:run approved PAYLOAD (data)" in node.log_text(), 10, "an audit line without the payload")
        wait_for(lambda: "(web-ui) requested as app" in node.log_text(), 20, "the action to be logged")


def test_failed_logins_are_throttled_across_connections():
    with Protected() as c:
        port = c.nodes[0].http
        wait_for(lambda: Tab(port).try_login("default", "wrong") == "THROTTLED", 15, "a login to be throttled")
        same(Tab(port).try_login(), "THROTTLED")
        statuses = []
        for host in "127.0.0.2", "127.0.0.3":  # A host shares the count of 127.0.0.1 if their hashes collide.
            other = Tab(port).send("POST", "/page/api/login", encode(["default", PASSWORD]), host)
            with contextlib.closing(other):
                statuses.append(other.getresponse().status)
        expect(200 in statuses, "other hosts are throttled too: %s", statuses)


def test_a_login_ends():
    with Protected() as c:
        node = c.nodes[0]
        for change in (["ACL", "SETUSER", "u", "off"], ["ACL", "SETUSER", "u", "resetpass", ">new"], ["ACL", "SETUSER", "u", "nopass"],
                       ["ACL", "DELUSER", "u"], ["CLIENT", "KILL", "USER", "u"], ["CONFIG", "SET", "web_login", "no"]):
            node.call("ACL", "SETUSER", "u", "reset", "on", ">pw", "~*", "+@all")
            tab = Tab(node.http).login("u", "pw")
            expect(not tab.has_ended(), "the login does not work")
            node.call(*change)
            expect(tab.read(["DBSIZE"]).startswith((b"-NOAUTH", b"-DISABLED")), "the login survives %s", change)
        same(tab.try_login(), "DISABLED")
        node.call("CONFIG", "SET", "web_login", "yes")
        tabs = [Tab(node.http).login() for _ in range(17)]
        same(sum(t.has_ended() for t in tabs), 1)
        tabs[-1].post("logout")
        expect(tabs[-1].has_ended() and not tabs[-2].has_ended(), "a logout must end its own login, and no other")
        node.call("CONFIG", "SET", "web_login_idle_s", 1)
        wait_for(lambda: n_logins(node) == 0, 20, "idle logins to end")
        node.call("CONFIG", "SET", "web_login_idle_s", 1000, "web_login_max_s", 2)
        wait_for(Tab(node.http).login().has_ended, 20, "a login that is in use to end")


def test_the_number_of_logins_is_limited():
    with Protected() as c, c.nodes[0].wire() as w:
        node = c.nodes[0]
        w.pipeline([("ACL", "SETUSER", "u%d" % i, "on", ">pw") for i in range(20)])
        w.call("CONFIG", "SET", "max_clients", 1)
        same([Tab(node.http).try_login("u0", "pw") for _ in range(6)], ["OVERLOADED"] * 6)
        Tab(node.http).login().post("logout")  # An administrator always gets in.
        w.call("CONFIG", "SET", "max_clients", 500)
        same([Tab(node.http).try_login("u%d" % (i // 16), "pw") for i in range(128)], [None] * 128)
        kept = 128 - n_logins(node)
        expect(kept > 0, "eight users have taken all logins")
        errors = [Tab(node.http).try_login("u%d" % i, "pw") for i in range(8, 9 + kept)]
        same(errors, [None] * kept + ["OVERLOADED"])
        Tab(node.http).login()
        same(n_logins(node), 128)


def test_unread_responses_are_limited():
    with Protected() as c:
        c.nodes[0].call("SET", "k", "x" * 1000000)
        tab, large = Tab(c.nodes[0].http).login(), [["GET", "k"]] * 16
        with contextlib.ExitStack() as unread:
            for _ in range(4):
                conn = unread.enter_context(contextlib.closing(tab.send("POST", "/page/api/read/0", b"".join(map(encode, large)))))
                same(conn.getresponse().status, 200)
            expect_error(tab.read(*large), "OVERLOADED")
            same(tab.read(["DBSIZE"]), b":1\r\n")
        wait_for(lambda: tab.read(*large).startswith(b"$"), 20, "the abandoned responses to be freed")


def test_password_checks_in_progress_are_limited():
    with Protected() as c, contextlib.ExitStack() as waiting:
        node = c.nodes[0]
        node.call("CLIENT", "PAUSE", 600000)
        for host, n_sent in [(1, 5), (2, 5), (3, 5), (4, 1)]:  # Each host's last login exceeds a limit.
            # With a single user name, two hosts whose hashes collide would be throttled before they reach a limit.
            logins = [encode(["user%d" % i, PASSWORD]) for i in range(n_sent)]
            conns = [waiting.enter_context(contextlib.closing(
                Tab(node.http).send("POST", "/page/api/login", login, "127.0.0.%d" % host))) for login in logins]
            answered = select.select([conn.sock for conn in conns], [], [], 60 * PATIENCE)[0]
            same([conn.getresponse().status for conn in conns if conn.sock in answered], [429])
        waiting.close()
        same(Tab(node.http).request("GET", "/livez"), b"alive\n")
        same(node.kill(signal.SIGTERM), 0)


def test_requests_that_wait_block_neither_probes_nor_shutdown():
    with Protected() as c, concurrent.futures.ThreadPoolExecutor(9) as pool:
        node = c.nodes[0]
        tabs = [Tab(node.http).login() for _ in range(9)]
        node.call("CLIENT", "PAUSE", 600000)
        reads = [pool.submit(tab.read, ["DBSIZE"]) for tab in tabs]
        expect_error(next(concurrent.futures.as_completed(reads)).result(), "OVERLOADED")
        same(Tab(node.http).request("GET", "/livez"), b"alive\n")
        same(sum(r.done() for r in reads), 1)
        same(node.kill(signal.SIGTERM), 0)


def test_other_sites_and_unencrypted_routes_are_refused():
    with Protected() as c:
        port = c.nodes[0].http
        proxied = dict(Origin="http://db.test", Sec_Fetch_Site="same-origin")
        for headers, code in [(dict(Origin=None), "BADORIGIN"), (dict(Origin="null"), "BADORIGIN"), (dict(Origin="https://other.test"), "BADORIGIN"),
                              (dict(Content_Type="text/plain"), "BADORIGIN"), (dict(Sec_Fetch_Site="same-site"), "BADORIGIN"),
                              (proxied, "NEEDTLS"), (dict(Origin="http://127.0.0.1.test", Host="127.0.0.1.test"), "NEEDTLS"),
                              (dict(proxied, Origin="https://db.test"), None), (dict(proxied, Origin="http://[::1]:80"), None),
                              (dict(proxied, Origin="http://localhost:8080"), None)]:
            same((headers, Tab(port, **headers).try_login()), (headers, code))
        c.nodes[0].call("CONFIG", "SET", "web_login_without_tls", "yes")
        Tab(port, **proxied).login()
        tab = Tab(port)
        tab.request("OPTIONS", "/page/api/login")
        expect(tab.response.status == 405 and not tab.response.getheader("Access-Control-Allow-Origin"), "a preflight is granted")


def test_slow_requests_and_clients_show_the_command_inside_once():
    with Scraped(1, slowlog_log_slower_than=0) as c, c.nodes[0].wire() as w:
        session = w.call("SESSION", "OPEN")
        w.call("ONCE", session, 1, "GUARD", "l", w.call("LOCK", "ACQUIRE", "l", session), "QUEUE", "PUT", "q", "x" * 1000)
        now = json.loads(Tab(c.nodes[0].http).request("GET", "/page/now.json"))
        expect("queue|put" in [r["command"] for r in now["slow"]], "the slow requests are %s", now["slow"])
        expect("queue|put" in [client["last"] for client in now["clients"]["top"]], "the clients are %s", now["clients"])


def log_in_from_another_address():
    """Runs in a network namespace of its own."""
    subprocess.run("ip link set lo up && ip address add 192.0.2.1/32 dev lo", shell=True, check=True)
    port, = free_ports(1)
    with Cluster(1, metrics_listen="0.0.0.0:%d" % port) as c:
        c.nodes[0].call("ACL", "SETUSER", "u", "on", ">pw")
        routes = [dict(), dict(Origin="https://db.test", Host="db.test"), dict(Origin="http://localhost", Host="localhost")]
        same([Tab(port, host="192.0.2.1", **headers).try_login("u", "pw") for headers in routes], ["NEEDTLS"] * 3)
        c.nodes[0].call("CONFIG", "SET", "web_login_without_tls", "yes")
        Tab(port, host="192.0.2.1").login("u", "pw")
        c.nodes[0].call("CONFIG", "SET", "web_login_without_password", "yes")
        same(Tab(port, host="192.0.2.1").try_login("default", ""), "WRONGPASS")  # Protected mode


def test_plain_http_from_another_machine_is_refused():
    unshare = ["unshare", "--map-root-user", "--net"]
    if subprocess.run([*unshare, "ip", "link"], capture_output=True, check=False).returncode != 0:
        raise Unavailable("there are no network namespaces")
    done = subprocess.run([*unshare, sys.executable, os.path.abspath(__file__)], env=dict(os.environ, PYTHONPATH=HARNESS),
                          capture_output=True, text=True, check=False)
    expect(done.returncode == 0, "%s%s", done.stdout, done.stderr)


def test_the_keys_of_a_cluster_without_a_password_stay_closed():
    with Scraped(1) as c:
        node = c.nodes[0]
        node.call("ACL", "SETUSER", "open", "on", "nopass", "~*", "+@all")
        local, afar = Tab(node.http).login("default", ""), dict(Origin="https://db.test", Host="db.test")
        expect(b"127.0.0.1" in local.post("now"), "a local login lacks the Cluster tab")
        for reply in (local.read(["DBSIZE"]), local.act(["QUEUE", "PAUSE", "q"]), local.post("user")):
            expect_error(reply, "NEEDPASSWORD")
        same([Tab(node.http, **afar).try_login(user, "any") for user in ("default", "open")], ["NEEDPASSWORD"] * 2)
        local.headers.update(afar)
        expect_error(local.post("now"), "NEEDPASSWORD")
        node.call("CONFIG", "SET", "web_login_without_password", "yes", "web_login_without_tls", "yes")
        same(Tab(node.http, Origin="http://rebound.test", Host="rebound.test").try_login("default", ""), "NEEDADDRESS")
        tab = Tab(node.http).login("default", "")
        same(tab.act(["QUEUE", "PAUSE", "q"]), b":1\r\n")
        expect_error(Tab(node.http, Origin="http://192.0.2.1", Host="192.0.2.1").login("default", "").act(["QUEUE", "RESUME", "q"]), "READONLY")
        node.call("CONFIG", "SET", "web_login_without_password", "no")
        expect_error(tab.read(["DBSIZE"]), "NEEDPASSWORD")
        node.call("CONFIG", "SET", "requirepass", PASSWORD)
        expect(tab.has_ended(), "the login survives a password")
        same(Tab(node.http).try_login("open", "any"), "NEEDPASSWORD")


def test_https_is_no_way_around_client_certificates():
    port, = free_ports(1)
    with TlsCluster(1, metrics_tls="yes", metrics_listen="127.0.0.1:%d" % port, tls_only="yes", tls_client_certs="yes") as c:
        c.nodes[0].call("ACL", "SETUSER", "u", "on", ">pw", "+@read")
        for stem in (None, Authority(c.dir + "/other").user("app"), c.authority.expired(c.user)):
            tab = Tab(port, c.authority.context(stem))
            same(tab.try_login("u", "pw"), "NEEDCERT")
            same(tab.request("GET", "/livez"), b"alive\n")
        tab = Tab(port, c.context).login("u", "pw")
        same(tab.read(["DBSIZE"]), b":0\r\n")
        tab.context = c.authority.context()
        expect_error(tab.read(["DBSIZE"]), "NEEDCERT")


if __name__ == "__main__":
    log_in_from_another_address()
