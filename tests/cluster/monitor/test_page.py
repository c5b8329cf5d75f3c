"""The page at metrics_listen: what it is told, what it must never be told, and what a real browser makes of it."""
import json
import signal

from browser import Browser
from cluster import expect, wait_for
from job_shell import pairs
from job_states import EXPOSED, create_one_of_each, start_workflow
from sessions import HOUR_MS, contend, session, waiter
from web import MARKUP, Scraped, get, now_as
from web_pages import click

NOTED = dict(slowlog_log_slower_than=0, request_timeout_ms=60000)  # Every request is slow, and none is given up.


def now(node):
    return json.loads(get(node.http, "/page/now.json")[1])


def wait_now(node, condition, what):
    return wait_for(lambda: condition(seen := now(node)) and seen, 30, what)


def slow_at(seen, command):
    return {r["node"] for r in seen["slow"] if r["command"] == command}


def test_no_key_or_value_is_told():
    def all_wait(seen):
        return all(seen["clients"]["queues"][q]["n"] == 1 and seen["clients"]["queues"][q]["oldest_us"] > 0 for q in ("lock", "list", "key"))

    with Scraped(**NOTED) as c:
        for node in c.nodes:
            with node.wire(90) as w:
                w.pipeline([("SET", "canary", "canary"), ("canary",), ("LOCK", "canary"), ("PUBLISH", "canary", "canary"),
                            ("EVAL", "return redis.error_reply('CANARY canary')", 0), ("LOCK", "INFO", "canary")])
        with contend(node, "canary", "a", "b"), waiter(node, "c", "BLPOP", "canary-list", 0), \
                waiter(node, "d", "WAITFOR", "canary-key", "EQ", "canary", "TIMEOUT", HOUR_MS):
            seen = wait_now(node, lambda s: all_wait(s) and s["locks"]["n_waiters"] == 1 and slow_at(s, "lock|info") == {1, 2, 3}, "all to be seen")
            for text in [json.dumps(seen)] + [get(node.http, path)[1] for path in ("/page/hour.json", "/metrics")]:
                expect("canary" not in text.lower(), "it tells: %s", text)
            node.call("CONFIG", "SET", "page_lock_names", "yes")
            wait_now(node, lambda s: s["locks"]["top"][0]["name"] == "canary", "the lock's name, now that it is wanted")
        expect(node.kill(signal.SIGTERM) == 0, "a node that is looked at does not end in order")


def test_the_names_of_a_run_and_its_lock_need_their_settings():
    for setting, shown, hidden in [("expose_job_names", "secret-run", "secret-lock"),
                                   ("page_lock_names", "secret-lock", "secret-run")]:
        with Scraped(1, **{setting: "yes"}) as c, c.nodes[0].wire() as w:
            node = c.nodes[0]
            w.call("WORKFLOW", "LOCK", *start_workflow(w, "secret-run", session(node, "worker"), []), "secret-lock")
            seen = wait_now(node, lambda s: shown in json.dumps(s["locks"]), "the lock")
            jobs = wait_for(lambda: '"kind":"lock"' in (text := get(node.http, "/page/jobs.json")[1]) and text, 30, "the run")
            expect(hidden not in json.dumps(seen) + jobs, "it shows: %s %s", seen, jobs)


def test_of_many_locks_and_clients_a_few_are_told():
    with Scraped(1, page_lock_names="yes", **NOTED) as c, c.nodes[0].wire(90) as w:
        node = c.nodes[0]
        for owner in [session(node, "many") for _ in range(3)]:
            w.pipeline([("LOCK", "ACQUIRE", "%d-%d" % (owner, i), owner) for i in range(400)])
        wires = [contend(node, lock, "a", "b") for lock in (b"\xff\0\"", "€" * 170)] + [waiter(node, "c", "BLPOP", "l", 0) for _ in range(40)]
        seen = wait_now(node, lambda s: s["locks"] and s["locks"]["n_waiters"] == 2 and s["clients"]["queues"]["list"]["n"] == 40, "all who wait")
        expect(seen["locks"]["n"] == 1202 and len(seen["locks"]["top"]) == 20, "locks: %s", seen["locks"])
        expect({lock["name"] for lock in seen["locks"]["top"][:2]} == {'\\xff\\x00"', "€" * 66 + "..."}, "first: %s", seen["locks"]["top"][:2])
        expect(seen["clients"]["n"] > len(wires) and len(seen["clients"]["top"]) <= 20 and len(seen["slow"]) <= 20, "too much is told")


def test_others_need_neither_a_page_nor_their_client_port():
    c = Scraped(2, **NOTED)
    shown, other = c.nodes
    del other.arguments  # Scraped's, which add metrics_listen.
    with c, other.wire(90) as w:
        w.pipeline([("CLIENT", "SETNAME", "only"), ("SET", "k", "v")])
        wait_now(shown, lambda s: slow_at(s, "set") == {2} and (s["members"][1]["says"] or {}).get("connected_clients") == 1,
                 "the other's figures, with no client but this one")
        slow = now_as(shown.http)["slow"]
        expect([r["name"] for r in slow if r["command"] == "set"] == ["only"], "slow: %s", slow)
        expect(other.kill(signal.SIGTERM) == 0, "a node that is asked does not end in order")


def look_at_panels(b):
    b.wait_text("verdict", "Healthy: 3 of 3 nodes up, leader node")
    b.wait_text("findings", "No problems found", "Log in")
    b.wait_text("clients", "client ", "blocked on a lock")
    expect(not any(word in b.value("document.body.textContent") for word in ("127.0.0.1", "null", "holder<")), "a name is shown")
    look_with_devices(b, "public-")
    click(b, "Log in", "#findings a")
    b.wait_text("members", "127.0.0.1")
    b.wait_text("protection", "last backupnone known", "no certificates", "TLS for clientsoff", "passwordnot required")
    b.wait_text("members", "node 1 (this node)", "node 2", "node 3", "leader")
    b.wait_text("locks", MARKUP * 5, "holder" + MARKUP, "waiter" + MARKUP)
    b.wait_text("clients", "waiter" + MARKUP, "blocked on a lock")
    b.wait_text("queues", "Waiting for locks all nodes1")
    b.wait_text("slow", "EXISTS", "node 1", "node 2", "node 3")
    b.wait("['#traffic .violet', '#latency .blue', '#size .orange', '#key-count .violet'].every(c => document.querySelector(c + '.curve').getAttribute('d'))")
    expect(b.value("document.querySelectorAll('main img').length") == 0, "a name became markup")


def undo_a_long_run(node):
    """The run is executing an undo step that is not among its last 20 steps."""
    worker = node.call("SESSION", "OPEN", "TTL", HOUR_MS)

    def play(*calls):
        token = pairs(node.call("WORKFLOW", "START", "long", worker))[b"token"]
        for verb, *words in calls:
            node.call("WORKFLOW", verb, "long", token, *words)

    play(("ONUNDO", "rollback", "KEY", "eu"), ("PATCH", "waves"), *[("SLEEP", "*", "nap", 0, "KEY", i) for i in range(21)],
         ("ABORT", "the cause", "UNDO"))
    play(("STEP", 1, "rollback"))


def look_at_jobs(b, node):
    b.value("document.querySelector('nav a:nth-child(2)').click()")
    for panel, text in [("job-queues", "No queues yet"), ("dead", "No dead jobs"), ("workflows", "No workflows yet"), ("schedules", "No schedules yet")]:
        b.wait_text(panel, text)
    b.screenshot("jobs-empty")
    with node.wire(90) as w:
        create_one_of_each(w, MARKUP.encode() * 3 + b"\"'\x1b\n\xff", MARKUP + "\t€")
    name = MARKUP * 3 + "\"'\\x1b\\x0a\\xff"
    b.wait_text("job-queues", name, "1 dead")
    b.wait_text("dead", name + " / " + name, MARKUP + "\\x09€")
    b.wait_text("workflows", name + " needs a person", "build", name + "interrupted", MARKUP + "\\x09€")
    undo_a_long_run(node)
    b.wait_text("workflows", "long ending", "rollback[eu]undo: running for", "wavespatch", "3 later steps", "the cause")
    b.wait_text("schedules", name + "@yearly UTC" + name, "never")
    b.wait_text("attention", "1 stopped", "1 dead")
    expect(b.value("document.querySelectorAll('main img').length") == 0, "a name became markup")
    look_with_devices(b, "jobs-")
    node.call("CONFIG", "SET", "expose_job_names", "no", "expose_job_errors", "no")
    b.wait_text("privacy", "expose_job_names", "expose_job_errors")
    b.wait_text("dead", "queue 1")
    b.wait_text("workflows", "(name hidden)", "step 2interrupted")
    b.screenshot("jobs-hidden")
    b.value("document.querySelector('nav a').click()")


def look_with_devices(b, prefix=""):
    for name, width, scheme, ground in [("desktop", 1280, "light", "> 200"), ("phone", 360, "dark", "< 50")]:
        b.become(width, scheme)
        b.wait("getComputedStyle(document.body).backgroundColor.match(/\\d+/)[0] " + ground)
        b.wait("[...document.querySelectorAll('html, section > div')].every(e => e.scrollWidth <= Math.min(%d, e.clientWidth))" % width)
        b.screenshot(prefix + name)


def look_at_losses(b, c):
    c.nodes[2].kill()
    b.wait_text("verdict", "2 of 3 nodes up")
    b.wait_text("findings", "one more failure stops", "What to do next", "one-node-is-lost")
    b.wait_text("protection", "Only 2 of 3 nodes")
    look_with_devices(b, "problems-")
    b.wait_text("slow", "No data from node 3")
    c.nodes[1].pause()
    b.wait_text("verdict", "no leader")
    b.wait_text("members", "not responding", "unreachable")
    b.wait_text("leaders", "no leader", "node ")
    b.wait_text("locks", "holder")
    b.screenshot("no-leader")
    c.nodes[0].kill()
    b.wait_text("verdict", "is not responding")
    c.nodes[0].start()
    b.wait_text("verdict", "no leader")
    b.wait_text("findings", "not known to serve", "Log in")
    b.screenshot("public-no-leader")
    click(b, "Log in", "#findings a")
    b.wait_text("findings", "no quorum")


def test_in_a_browser():
    with Scraped(page_lock_names="yes", **EXPOSED, **NOTED) as c, \
            contend(c.nodes[0], MARKUP * 5, "holder" + MARKUP, "waiter" + MARKUP), Browser() as b:
        url = "http://127.0.0.1:%d/" % c.nodes[0].http
        b.open(url)
        look_at_panels(b)
        look_with_devices(b)
        look_at_jobs(b, c.nodes[0])
        look_at_losses(b, c)
        asked = {e["request"]["url"] for e in b.told("Network.requestWillBeSent")}
        expect(all(a.startswith(url) for a in asked), "it asked for %s", asked)
        expect(not b.complaints(), "the browser complains: %s", b.complaints())
