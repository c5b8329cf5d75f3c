"""The versions of keys in a real browser: who changed what, the differences, and reverts."""
import json
import re

from browser import Browser
from cluster import Node, expect
from job_shell import same
from levels import wait_level
from replies import fields, run_all
from web import MARKUP, PASSWORD, Protected
from web_pages import click, confirm, expect_no_harm, go, log_in, look_with_devices
from wire import Wire

PANEL = "browse-versions"
ITEMS = "#browse-versions li"


def open_as(b: Browser, node: Node, user: str = "default", password: str = PASSWORD) -> None:
    b.open("http://127.0.0.1:%d/#keys" % node.http)
    log_in(b, user, password)


def versions(w: Wire, key: str) -> list[dict]:
    return [fields(version) for version in w.call("VERSIONS", "LIST", key)[1]]


def item(version: dict) -> str:
    return "%s[data-key='%d']" % (ITEMS, version["revision"])


def revert_to(b: Browser, version: dict) -> None:
    click(b, "Revert to this", item(version) + " button")


def changed_lines(b: Browser, selector: str) -> list[str]:
    """The removed and added lines in an element, with their signs."""
    b.wait("!!document.querySelector(%s)" % json.dumps(selector))
    lines = "document.querySelector(%s).querySelectorAll('del, ins')" % json.dumps(selector)
    return b.value("[...%s].map(e => (e.tagName === 'DEL' ? '-' : '+') + e.textContent)" % lines)


def expect_items(b: Browser, n: int, n_buttons: int) -> None:
    b.wait('document.querySelectorAll("%s").length === %d' % (ITEMS, n))
    b.wait('document.querySelectorAll("%s button").length === %d' % (ITEMS, n_buttons))


def test_find_who_turned_a_flag_off_and_turn_it_back_after_a_crash():
    with Protected(3) as c, Browser() as b:
        with wait_level(c).wire() as w:
            run_all(w, [("ACL", "SETUSER", user, "on", ">pw", "~flag:*", "+@all", "-@admin") for user in ("al", "bo")])
            run_all(w, [("MSET", "flag:pay", "on", "flag:" + MARKUP, MARKUP), ("VERSIONS", "KEEP", "flag:")])
            run_all(w, [("AUTH", "al", "pw"), ("CLIENT", "SETNAME", MARKUP)])
            run_all(w, [("DEL", "flag:" + MARKUP), ("SET", "flag:pay", "off")])
        for node in c.nodes:
            node.kill()
        for node in c.nodes:
            node.start()
        c.wait_ready()
        follower = c.followers()[0]
        with follower.wire() as w:
            open_as(b, follower, "bo", "pw")
            b.wait_text(PANEL, "enter a prefix")
            click(b, "flag:", "#browse-list a")
            b.wait_text(PANEL, "flag:paysetal", MARKUP + "delal")
            look_with_devices(b, "versions-keys")
            click(b, "flag:pay", "#browse-versions a")
            b.wait_text(PANEL, "set by al (current)", "client " + MARKUP, "before 20", "existed")
            off, on = versions(w, "flag:pay")
            same(changed_lines(b, item(off)), ["-on", "+off"])
            revert_to(b, on)
            same(changed_lines(b, "#question[open]"), ["-off", "+on"])
            look_with_devices(b, "versions-question")
            confirm(b, "Revert flag:pay?", "Revert")
            b.wait_text(PANEL, "revert by bo (current)", "client web-ui")
            look_with_devices(b, "versions-reverted")
            address = re.search(rb" addr=(\S+) .* name=web-ui ", w.call("CLIENT", "LIST"))[1]
            newest = versions(w, "flag:pay")[0]
            same([newest[f] for f in ("value", "user", "client", "address")], [b"on", b"bo", b"web-ui", address])

            click(b, "Recent changes")
            click(b, "Show deleted keys")
            b.wait("!document.getElementById('%s').textContent.includes('flag:pay')" % PANEL)
            click(b, MARKUP, "#browse-versions a")
            b.wait_text("browse-details", "does not exist")
            revert_to(b, versions(w, "flag:" + MARKUP)[1])
            confirm(b, "Restore flag:" + MARKUP, "Restore")
            b.wait_text("outcome", "Reverted flag:" + MARKUP)
            same(w.call("GET", "flag:" + MARKUP), MARKUP.encode())
        expect_no_harm(b)


def test_a_revert_is_conditional_and_follows_the_rules_for_actions():
    with Protected() as c, Browser() as b, wait_level(c).wire() as w:
        run_all(w, [("SET", "k", "other"), ("SELECT", 3), ("VERSIONS", "KEEP", "k"), ("SET", "k", 1), ("SET", "k", 2)])
        first = versions(w, "k")[-1]
        open_as(b, c.nodes[0])
        go(b, "keys", db=3, key="k")
        revert_to(b, first)
        b.wait_text("question", "in database 3")
        w.call("SET", "k", 3)
        confirm(b, "Revert k?", "Revert")
        b.wait_text("outcome", "Nothing was done: the key has changed")
        same(w.call("GET", "k"), b"3")
        revert_to(b, first)
        confirm(b, "Revert k?", "Revert")
        b.wait_text("outcome", "Reverted k")
        same([w.call("GET", "k"), c.nodes[0].call("GET", "k")], [b"1", b"other"])
        revert_to(b, first)
        b.wait_text("outcome", "already equals")
        run_all(w, [("DEL", "k"), ("HSET", "k", "field", 1)])
        b.wait_text(PANEL, "No value is kept for the type hash")
        revert_to(b, first)
        b.wait_text("outcome", "Nothing was done", "it is a hash")

        expect_items(b, 6, 5)
        w.call("CONFIG", "SET", "web_actions", "no")
        go(b, "keys", db=3, key="k", prefix="k")
        expect_items(b, 6, 0)
        w.call("CONFIG", "SET", "web_actions", "yes")
        w.call("ACL", "SETUSER", "reader", "on", ">pw", "%R~k", "+@all")
        click(b, "Log out", "#logout")
        log_in(b, "reader", "pw")
        expect_items(b, 6, 0)
        go(b, "keys", db=3, key="k2")
        b.wait_text(PANEL, "you need permission")
        expect_no_harm(b)


# While `held` is an array, each reply to a login's request waits there until the test releases it.
HOLD_REPLIES = """(real => window.fetch = async (url, options) => {
  const reply = await real(url, options);
  if (window.held && url.includes('/api/')) await new Promise(release => held.push(release));
  return reply;
})(fetch), true"""
RELEASE = "held.forEach(release => release()), held = null"
ENABLED_ACTIONS = "document.querySelectorAll('#browse-view .actions button:enabled').length"


def test_no_old_panel_can_be_used_on_a_slow_link():
    with Protected() as c, Browser() as b, wait_level(c).wire() as w:
        run_all(w, [("VERSIONS", "KEEP", ""), ("SET", "a", "apple"), ("SET", "a", 2), ("SET", "a", "apple"),
                    ("SET", "b", "second"), ("LOCK", "ACQUIRE", "a", w.call("SESSION", "OPEN", "TTL", 600000)),
                    ("QUEUE", "PUT", "a", "payload", "ID", "a"), ("SCHEDULE", "SET", "a", "@yearly", "a")])
        open_as(b, c.nodes[0])
        b.value(HOLD_REPLIES)
        for tab, old, new in (("keys", dict(key="a"), dict(key="b")), ("keys", dict(key="a"), dict(key="a", db=1)),
                              ("keys", dict(key="a"), dict(key="a", before=1)), ("locks", dict(lock="a"), {}),
                              ("job", dict(queue="a", id="a"), dict(queue="a", id="b")),
                              ("queue", dict(name="a"), dict(name="a", state="dead")),
                              ("schedule", dict(name="a"), dict(name="b"))):
            go(b, tab, **old)
            b.wait(ENABLED_ACTIONS + " > 0 && !document.querySelector('.outdated')")
            b.value("window.held = [], dispatchEvent(new Event('acted'))")
            b.wait("held.length > 0")
            go(b, tab, **new)
            same([tab, new, b.value(ENABLED_ACTIONS)], [tab, new, 0])
            b.value(RELEASE)

        go(b, "keys", key="a")
        expect_items(b, 3, 2)
        b.value("window.held = [], document.querySelector(%s).click()" % json.dumps(
            item(versions(w, "a")[-1]) + " button"))
        b.wait("held.length > 0")
        go(b, "keys", key="b")
        expect("apple" not in b.value("document.querySelector('.side').textContent"), "the old key is still shown")
        b.value(RELEASE)
        b.wait_text(PANEL, "second")
        same(b.value("document.getElementById('outcome').textContent"), "")
        expect_no_harm(b)


def show_change(b: Browser, w: Wire, key: str, before: object, after: object) -> list[str]:
    run_all(w, [("SET", key, before), ("SET", key, after)])
    go(b, "keys", key=key)
    return changed_lines(b, item(versions(w, key)[0]))


def look_at_differences(b: Browser, w: Wire) -> None:
    config = '{"id":9223372036854775807,"a":1,"b":2,"c":3,"d":4,"rate":%s,"regions":[%s"us"]}'
    same(show_change(b, w, "json", config % (0.25, ""), config % (0.5, '"eu",')),
         ['-  "rate": 0.25,', '+  "rate": 0.5,', '+    "eu",'])
    look_with_devices(b, "versions-json")
    same(show_change(b, w, "spaces", "[1]", "[ 1]"), ["-[1]", "+[ 1]"])
    same(show_change(b, w, "empty", "", "text and \u202e and more text than that"),
         ["-(empty)", "+text and \\xe2\\x80\\xae and more text than that"])
    lines = "".join("line %d\n" % i for i in range(5000))
    same(show_change(b, w, "lines", "a\n" + lines + "b", lines + "c"), ["-a", "-b", "+c"])
    b.wait_text(PANEL, "4,996 unchanged lines")
    same(show_change(b, w, "binary", b"\0\1\2\3", b"\0\1\xff"), ["-02 03", "+ff"])
    b.wait_text(PANEL, "Binary data", "offset 2")
    look_with_devices(b, "versions-binary")
    for key, n in [("long", 1000), ("huge", 1500000)]:
        old, new = show_change(b, w, key, "€" * n + "old" + "x" * 999, "€" * n + "new" + "x" * 999)
        expect(old.startswith("-…€") and "€oldx" in old and "€newx" in new and len(new) < 300, "%s %s", old, new)
        look_with_devices(b, "versions-" + key)
    b.wait_text(PANEL, "offset 4,500,000")
    expect(len(show_change(b, w, "rewritten", lines, lines.upper())) < 20, "too many lines are shown")


def look_at_pages(b: Browser, w: Wire) -> None:
    run_all(w, [("SET", "counter", "n%d" % i) for i in range(1, 26)])
    kept = versions(w, "counter")
    go(b, "keys", key="counter")
    same(changed_lines(b, item(kept[9])), ["-n15", "+n16"])
    expect_items(b, 10, 9)
    click(b, "Older")
    same(changed_lines(b, item(kept[10])), ["-n14", "+n15"])
    expect_items(b, 10, 10)
    click(b, "Show value", item(kept[12]) + " a")
    b.wait_text("browse-details", "As of revision %d" % kept[12]["revision"], "n13")
    look_with_devices(b, "versions-older")
    click(b, "Older")
    expect_items(b, 5, 5)
    w.call("VERSIONS", "ERASE", "counter")
    click(b, "Newest")
    b.wait_text(PANEL, "were erased")
    b.wait_text("browse-details", "No value is kept", "Show the current value")
    expect("n13" not in b.value("document.body.textContent"), "an erased value is still shown")
    run_all(w, [("SET", "many:%04d" % i, i) for i in range(1001)])
    go(b, "keys", prefix="many:")
    b.wait_text(PANEL, "Only the keys from many:0000 to many:0999")
    look_with_devices(b, "versions-many")
    click(b, "Next keys")
    b.wait_text(PANEL, "many:1000set")


def test_differences_and_pages_slow():
    with Protected() as c, Browser() as b, wait_level(c).wire() as w:
        open_as(b, c.nodes[0])
        go(b, "keys", db=2, key="app:color")
        b.wait_text(PANEL, "holdfast versions keep app: --database 2")
        look_with_devices(b, "versions-off")
        go(b, "keys", key="$(date):color")
        b.wait_text(PANEL, "holdfast versions keep PREFIX")
        w.call("VERSIONS", "KEEP", "")
        b.wait_text(PANEL, "This key has no versions")
        look_at_differences(b, w)
        look_at_pages(b, w)
        expect_no_harm(b)
