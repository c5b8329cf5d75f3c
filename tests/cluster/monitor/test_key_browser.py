"""The login and the key browser in a real browser."""
import json

from browser import Browser
from certs import TlsCluster
from cluster import expect, free_ports, wait_for
from sessions import HOUR_MS, contend
from web import MARKUP, PASSWORD, Protected, Scraped, n_logins
from web_pages import expect_no_harm, go, log_in, look_with_devices
from wire import encode

ODD = MARKUP.encode() + "\u202e€&=%#\\ ".encode() + b"\xff\0"
ODD_SHOWN = MARKUP + "\\xe2\\x80\\xae€&=%#\\ \\xff\\x00"
LARGEST = str(2 ** 63 - 1)
WITH_A_NAME = "--host-resolver-rules=MAP db.test 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"


class OverHttps(TlsCluster):
    login = (PASSWORD,)

    def make_nodes(self, n):
        nodes = super().make_nodes(n)
        for node, port in zip(nodes, free_ports(n)):
            node.http = port
            node.arguments = lambda arguments=node.arguments, port=port, **settings: arguments(
                metrics_listen="127.0.0.1:%d" % port, metrics_tls="yes", tls_only="yes", requirepass=PASSWORD, **settings)
        return nodes


def follow(b, panel, text):
    """Opens a link with the keyboard."""
    link = "[...document.querySelectorAll('#browse-%s a')].find(a => a.textContent.includes(%s))" % (panel, json.dumps(text))
    b.wait("!!" + link)
    b.value(link + ".focus()")
    b.press("Enter")


def expect_value(b, key, *parts, **fields):
    go(b, "keys", key=key, **fields)
    b.wait_text("browse-details", *parts)


def embed(b, url):
    b.value("document.body.append(Object.assign(document.createElement('iframe'), {src: %s}))" % json.dumps(url))


def expect_no_login_in_a_frame(b):
    """A frame of the same origin shares the tab's stored token."""
    embed(b, "/#keys?key=json")
    b.wait("!!frames[0].document.getElementById('login')?.textContent.includes('in a frame')")
    expect(b.value("frames[0].document.querySelectorAll('input').length") == 0, "a framed page asks for a password")
    b.value("document.querySelector('iframe').remove()")


def test_log_in_and_read():
    with Protected() as c, Browser() as b, c.nodes[0].wire() as w:
        w.pipeline([("SET", ODD, ODD + b" and text" * 20, "EX", 7200), ("VSET", "json", '{"id":%s,"tags":[]}' % LARGEST, "TYPE", "json")])
        b.open("http://127.0.0.1:%d/#keys?key=json" % c.nodes[0].http)
        log_in(b, "default", PASSWORD)
        b.wait_text("browse-details", "JSON", '"id": %s,' % LARGEST)
        follow(b, "list", ODD_SHOWN)
        b.wait_text("browse-details", ODD_SHOWN + " and text", "2 h")
        look_with_devices(b, "odd")
        w.call("DEL", ODD)
        b.wait_text("browse-changes", ODD_SHOWN + "del")
        expect_no_login_in_a_frame(b)
        b.value("document.getElementById('logout').click()")
        b.wait_text("login", "Log in")
        expect(n_logins(c.nodes[0]) == 0 and "json" not in b.value("document.body.textContent"), "the logout leaves something behind")
        expect_no_harm(b)


def store_every_type(w):
    n = range(120)
    w.pipeline([
        ("VSET", "app:config", '{"workers":8,"regions":["eu-west","us-east"],"limits":{"rate":0.25,"burst":40}}', "TYPE", "json"),
        ("VSET", "app:counter", LARGEST, "TYPE", "int"), ("VSET", "app:enabled", "true", "TYPE", "bool"), ("VSET", "app:ratio", "0.1", "TYPE", "float"),
        ("SET", "app:token", "abc", "EX", 900), ("SET", "app:image", bytes(range(256)) * 100), ("SET", "app:log", "€" * 100000 + "the end"),
        ("RPUSH", "app:mail", *["mail %d" % i for i in n], "x" * 300 + "the end"), ("HSET", "app:users", *[x for i in range(600) for x in ("user%d" % i, i)]),
        ("SADD", "app:tags", "red", ODD), ("ZADD", "app:scores", "-inf", "last", *[x for i in n for x in (i + 0.5, "player%d" % i)]),
        *[("XADD", "app:orders", "%d-1" % (i + 1), "item", "book %d" % i, "paid", "yes") for i in n], ("XGROUP", "CREATE", "app:orders", "packers", 0),
        ("PFADD", "app:visitors", "a", "b", "c"), ("LIMIT", "app:rate", "ALGO", "GCRA", "RATE", 1, "PER", HOUR_MS),
        ("MSET", *[x for i in n for x in ("page:%03d" % i, i)], "", "nameless", "long:" + "n" * 65000, "long", ODD, ""),
        *[("RPUSH", "huge", letter * 6000000) for letter in "abc"], ("SELECT", 5), ("SET", "in-five", "5"), ("SELECT", 0)])


def look_at_types(b):
    for key, *parts in [("app:counter", "integer", LARGEST), ("app:enabled", "boolean", "true"), ("app:ratio", "float", "0.1"),
                        ("app:token", "abc", "min until"), ("app:tags", "red", ODD_SHOWN), ("app:visitors", "HyperLogLog", "about 3"),
                        ("app:rate", "limit"), ("", "nameless"), (ODD, "The value is empty"), ("missing", "does not exist"),
                        ("huge", "elements3", "aaa… (5.7 MiB)")]:
        expect_value(b, key, *parts)
    for key, first, link, then in [("app:image", "00 01 02", "Next", "004000  00 01"), ("app:log", "€€€", "Last", "€the end"),
                                   ("app:scores", "last-inf", "Next", "50player4949.5"), ("app:users", "fields600", "Next", "First"),
                                   ("app:orders", "packers00120", "Next", "70-1itembook 69"), ("app:mail", "0mail 0", "Last", "119mail 119")]:
        expect_value(b, key, first, prefix="app:")
        look_with_devices(b, key[4:])
        follow(b, "details", link)
        b.wait_text("browse-details", then)
        expect("\\x" not in b.value("document.getElementById('browse-details').textContent"), "a page of %s splits a character", key)
    follow(b, "details", "Open")
    b.wait_text("browse-details", "xthe end")


def look_at_folders(b, w):
    w.call("MSET", *[x for i in range(500) for x in ("tree/big:%d" % i, i, "tree/f%02d/%d" % (i % 60, i), i)], "tree/only:one", 1, "tree/z", 1)
    go(b, "keys")
    b.wait_text("browse-list", "page:folder120 keys", "tree/folderover")
    follow(b, "list", "tree/")
    b.wait_text("browse-list", "tree/big:folderover 200 keys", "tree/f48/folder8 keys", "50 folders")
    look_with_devices(b, "folders")
    follow(b, "list", "Next")
    b.wait_text("browse-list", "tree/f49/", "tree/only:onestring", "11 folders and 2 keys")
    follow(b, "list", "Show all keys")
    b.wait_text("browse-list", "tree/big:0", "50 keys shown")


def look_at_lists(b, w):
    b.fill("browse-prefix", "page:")
    b.press("Enter")
    b.wait_text("browse-list", "page:049", "50 keys shown")
    follow(b, "list", "Next")
    b.wait_text("browse-list", "page:050", "page:099", "50 keys shown")
    b.value("document.querySelector('#browse-list td a').focus()")
    w.call("EXPIRE", "page:050", 7200)
    b.wait_text("browse-list", "page:050string2 h")
    expect(b.value("document.activeElement.textContent") == "page:050", "a refresh takes the focus away")
    b.fill("browse-prefix", MARKUP + "\\xe2\\x80\\xae")
    b.press("Enter")
    b.wait_text("browse-list", ODD_SHOWN, "1 key shown")
    go(b, "keys", prefix="long:")
    follow(b, "list", "long:nnn")
    b.wait_text("browse-details", "(63 KiB)", "size4 B")
    look_with_devices(b, "long")
    look_at_folders(b, w)
    go(b, "keys", db=5)
    b.wait_text("browse-list", "in-five", "1 in database 5")
    go(b, "keys", prefix="app:", key="app:config")
    b.wait_text("browse-list", "app:visitors")
    w.pipeline([("SET", "app:token", "def", "EX", 900), ("RPUSH", "app:mail", "more"), ("ZADD", "app:scores", 3, "player1")])
    b.wait_text("browse-changes", "app:tokenset", "app:mailrpush", "app:scoreszadd")
    look_with_devices(b, "keys")


def look_at_locks(b, w):
    token = w.call("LOCK", "LIST")[0][5]
    go(b, "locks")
    follow(b, "list", "report")
    b.wait_text("browse-details", "worker-1%d" % token, MARKUP)
    look_with_devices(b, "locks")
    follow(b, "details", "worker-1")
    b.wait_text("browse-details", "TTL1 h", "report")
    b.wait_text("browse-list", "worker-1", MARKUP)
    look_with_devices(b, "sessions")


def look_as_restricted_user(b, w):
    w.call("ACL", "SETUSER", "app", "on", ">pw", "%R~app:*", "+@read")
    b.value("document.getElementById('logout').click()")
    log_in(b, "app", "pw")
    b.wait_text("browse-list", "No sessions that you may see")
    go(b, "locks")
    b.wait_text("browse-list", "No locks that you may read")
    for tab, panel in ("locks", "list"), ("keys", "list"), ("jobs", "page"), ("schedules", "page"):
        go(b, tab, prefix="page:")
        b.wait_text("browse-" + panel, "NOPERM")
    expect_value(b, "page:001", "NOPERM")
    b.wait_text("browse-changes", "enter a prefix")
    follow(b, "list", "app:")
    b.wait_text("browse-list", "app:config", "14 keys shown")
    look_with_devices(b, "restricted")
    w.call("ACL", "SETUSER", "app", "off")
    b.wait_text("login", "Your login has ended")


def test_every_type_over_https_slow():
    with OverHttps(1) as c, Browser("--ignore-certificate-errors") as b, c.nodes[0].wire() as w, contend(c.nodes[0], "report", "worker-1", MARKUP):
        store_every_type(w)
        b.open("https://127.0.0.1:%d/#keys" % c.nodes[0].http)
        log_in(b, "default", "wrong")
        b.wait_text("login", "password is wrong")
        look_with_devices(b, "login")
        log_in(b, "default", PASSWORD)
        b.wait_text("browse-list", "app:folder")
        b.navigate()
        look_at_types(b)
        look_at_lists(b, w)
        look_at_locks(b, w)
        look_as_restricted_user(b, w)
        expect(not b.told("Runtime.exceptionThrown") and b.value("document.querySelectorAll('main img').length") == 0, "%s", b.complaints())


def test_through_a_leader_change_slow():
    with Protected(3) as c, Browser() as b:
        leader = c.wait_leader()
        shown, other = c.followers()
        leader.call("SET", "k", "before")
        b.open("http://127.0.0.1:%d/#keys?key=k" % shown.http)
        log_in(b, "default", PASSWORD)
        b.wait_text("browse-details", "before")
        b.wait_text("browse-changes", "No changes yet")
        shown.call("CONFIG", "SET", "request_timeout_ms", 2000)
        other.pause()
        leader.kill()
        b.wait_text("browse-problem", "Cannot refresh")
        b.screenshot("keys-no-leader")
        other.resume()
        c.wait_leader(not_node=leader).call("SET", "k", "after", timeout=60)
        b.wait_text("browse-details", "after")
        b.wait_text("browse-changes", "kset")
        b.wait("document.getElementById('browse-problem').textContent === ''")
        expect_no_harm(b)


def test_the_form_is_offered_only_where_it_is_safe_slow():
    with Scraped(1) as c, Browser(WITH_A_NAME) as b:
        node = c.nodes[0]
        b.open("http://db.test:%d/#keys" % node.http)
        b.wait_text("login", "needs HTTPS", "web_login_without_tls")
        expect(b.value("document.querySelectorAll('input').length") == 0, "the page asks for a password")
        look_with_devices(b, "needs-https")
        node.call("CONFIG", "SET", "web_login_without_tls", "yes")
        b.wait_text("login", "is closed", "web_login_without_password")
        look_with_devices(b, "closed")
        node.call("CONFIG", "SET", "web_login", "no")
        b.wait_text("login", "turned off")
        node.call("CONFIG", "SET", "web_login", "yes", "web_login_without_password", "yes")
        b.wait_text("login", "an IP address")
        b.navigate("http://127.0.0.1:%d/#keys" % node.http)
        b.wait_text("login", "needs no password")
        log_in(b, "default", "")
        b.wait_text("browse-list", "No keys")
        expect_no_harm(b)


def try_login_from_script(b, origin, mode="cors"):
    """Returns the response, "" if the browser withholds it, or "blocked"."""
    request = dict(method="POST", mode=mode, headers={"Content-Type": "application/x-resp"}, body=encode(["default", ""]).decode())
    return b.value("fetch('%s/page/api/login', %s).then(r => r.text(), () => 'blocked')" % (origin, json.dumps(request)))


def test_other_sites_can_embed_an_open_node_but_not_log_in_slow():
    """The node is set up as by deploy/run. The name db.test stands for a site that points its name at loopback."""
    with Scraped(1, web_login_without_password="yes") as c, Browser(WITH_A_NAME, "--disable-site-isolation-trials") as b:
        node = c.nodes[0]
        own = "http://127.0.0.1:%d" % node.http
        b.open("http://db.test:%d/livez" % node.http)
        replies = [try_login_from_script(b, ""), try_login_from_script(b, own), try_login_from_script(b, own, "no-cors")]
        expect([r.split(" ")[0] for r in replies] == ["-NEEDTLS", "blocked", ""] and n_logins(node) == 0, "another site logs in: %s", replies)
        embed(b, own + "/")

        def verdicts():
            b.value("0")  # Receives the events.
            frames = [e["context"]["id"] for e in b.told("Runtime.executionContextCreated") if e["context"]["origin"] == own]
            script = "document.getElementById('verdict')?.textContent"
            return [b.call("Runtime.evaluate", expression=script, contextId=frame)["result"].get("value") for frame in frames]
        wait_for(lambda: "Healthy" in str(verdicts()), 30, "the framed page to show the cluster")
