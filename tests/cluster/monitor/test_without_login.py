"""Without a credential, HTTP serves probes and numbers. Every kind of name and error text has a canary in it here."""
import contextlib
import json
import pathlib
import re
import tempfile
import urllib.parse

from browser import Browser
from certs import run
from cluster import HOLDFAST, TOP, expect, free_ports, wait_for
from job_states import create_one_of_each, start_workflow
from sessions import HOUR_MS, open_session
from web import PASSWORD, TOKEN, TOKEN_HASH, Protected, bearer, get, now_as, post, samples
from web_pages import click, expect_no_harm, log_in, shown_text
from wire import Wire, encode

WEB = pathlib.Path(TOP, "node/server/web")


def plant(w):
    """The connection stays open as a client of the user canary-user."""
    w.call("ACL", "SETUSER", "canary-user", "on", ">pw", "~*", "+@all")
    w.call("AUTH", "canary-user", "pw")
    w.call("CLIENT", "SETNAME", "canary-client")
    w.call("CONFIG", "SET", "slowlog_log_slower_than", 0)
    w.call("LOCK", "ACQUIRE", "canary-lock", w.call("SESSION", "OPEN", "TTL", HOUR_MS, "NAME", "canary-session"))
    w.call("WORKFLOW", "LOCK", *start_workflow(w, "canary-run", open_session(w, "canary-worker"), []), "canary-held")
    create_one_of_each(w, "canary-job", "canary-error")
    w.pipeline([("SET", "canary-key", "canary-value"), ("canary-command",), ("PUBLISH", "canary-channel", "canary"),
                ("EVAL", "return redis.error_reply('CANARY canary')", 0)])


def routes(source, pattern):
    found = set(re.findall(pattern, source.read_text()))
    expect(len(found) >= 3, "%s has only the routes %s", source, found)
    return found


def everything(port):
    """The responses of all routes that the source names, except for the static files."""
    def has_all():
        now, jobs = (json.loads(get(port, "/page/%s.json" % name)[1]) for name in ("now", "jobs"))
        return now["health"] and now["slow"] and (now["locks"] or {}).get("n") == 2 and jobs and jobs["dead"]

    wait_for(has_all, 30, "the panels to fill")
    paths = routes(WEB / "page.c", r'path, "(/[^"]+)"') | routes(WEB / "../monitor/http.c", r'url, "(/[^"]+)"')
    texts = {path: get(port, path)[1] for path in paths | {"/readyz?rollout", "/canary"}}
    for name in routes(WEB / "api.c", r'name, "([^"]+)"'):
        texts[name] = post(port, name, encode(["canary-user", "wrong"]))[1]
    return texts


def expect_no_canary(port, *others):
    for route, text in everything(port).items():
        found = [word for word in ("canary", "127.0.0.1", "connection refused", *others) if word in text.lower()]
        expect(not found, "%s has %s: %s", route, found, text)


def test_a_protected_cluster_names_nothing_without_a_login():
    with Protected(3, cluster_name="canary-cluster", slowlog_log_slower_than=0, metrics_token_hash=TOKEN_HASH) as c, \
            c.nodes[0].wire(90) as w:
        first, second, third = c.nodes
        w.call("ACL", "SETUSER", "team", "on", ">pw", "~team:*", "+@all", "-@admin", "-@dangerous")
        w.call("ACL", "SETUSER", "watcher", "on", ">pw", "+info")
        plant(w)
        for node in (first, second):  # The second node relays the first node's slow log.
            expect_no_canary(node.http, c.dir.lower())
        third.kill()
        second.kill()
        wait_for(lambda: (now_as(first.http, PASSWORD)["health"] or {}).get("level") == "bad", 30, "the quorum's loss")
        seen = {user: json.dumps(now_as(first.http, password, user))
                for user, password in [("default", PASSWORD), ("team", "pw"), ("watcher", "pw")]}
        expect_no_canary(first.http, c.dir.lower())
        found = {user: set(re.findall(r"canary-\w+|no quorum", text)) for user, text in seen.items()}
        status = {"canary-cluster", "no quorum"}
        names = {"canary-" + kind for kind in ("client", "session", "lock", "held", "run")}
        expect(found == {"default": status | names, "team": set(), "watcher": status}, "the users see %s", found)


def test_the_token_adds_only_names_to_the_metrics():
    def held(token=None):
        return {key: n for key, n in samples(node.http, token).items() if key.startswith("holdfast_limit_held")}

    with Protected(metrics_token_hash=TOKEN_HASH.upper()) as c, c.nodes[0].wire(90) as w:
        node = c.nodes[0]
        plant(w)
        named, hidden = held(TOKEN), held()
        expect(list(named.values()) == list(hidden.values()), "series are missing: %s, %s", named, hidden)
        key = 'holdfast_limit_held{limit="sessions",user="%s"}'
        expect(named[key % "canary-user"] == hidden[key % "(hidden 1)"], "%s, %s", named, hidden)
        for wrong in ("wrong", TOKEN_HASH, PASSWORD):
            expect(get(node.http, "/metrics", headers=bearer(wrong))[0] == 401, "%s is accepted", wrong)
        status, text = get(node.http, "/metrics", headers={"Authorization": "Basic YTpi"})
        expect(status == 200 and "canary" not in text, "the credentials of a proxy get %d", status)
        reply, = w.pipeline([("CONFIG", "SET", "metrics_token_hash", TOKEN)])
        expect("64 hex digits" in str(reply), "a token is accepted as a hash: %s", reply)
        w.call("CONFIG", "SET", "metrics_token_hash", "")
        expect(held(TOKEN) == hidden, "a node without a hash accepts a token")


def test_a_running_node_of_setup_gets_a_new_token_with_its_bundle():
    def scrape(*options):
        url = "https://127.0.0.1:%d/metrics" % (port + 200)
        return run("curl", "-s", "--cacert", cluster / "ca.crt", *options, url)

    port = free_ports(201)[0]
    with tempfile.TemporaryDirectory() as directory:
        cluster, into = pathlib.Path(directory, "cluster"), ("--into", directory + "/node")
        run(HOLDFAST, "setup", "create", cluster, "127.0.0.1:%d" % port)
        try:
            for _ in range(2):
                run(HOLDFAST, "setup", "install", cluster / ("127.0.0.1+%d.bundle" % port), *into)
                run(HOLDFAST, "call", "SESSION", "OPEN", "TTL", HOUR_MS, HOLDFAST_PROFILE="%s/client.conf" % cluster)
                token = re.search(r'credentials: "(\w+)"', (cluster / "prometheus.yml").read_text())[1]
                wait_for(lambda: 'user="default"' in scrape("--oauth2-bearer", token), 30, "the token to work")
                expect('user="(hidden 1)"' in scrape(), "the metrics name a user without the token")
                (cluster / "metrics_token").unlink()
                run(HOLDFAST, "setup", "renew", cluster)
        finally:
            run(HOLDFAST, "setup", "stop", *into, status=None)


@contextlib.contextmanager
def dev_cluster():
    """Yields the web UI's URL."""
    with tempfile.TemporaryDirectory() as directory:
        try:
            printed = run(HOLDFAST, "dev", "--dir", directory, "--background")
            with Wire(int(re.search(r"redis-cli -p (\d+)", printed)[1]), 90) as w:
                plant(w)
                yield re.search(r"http://\S+", printed)[0]
        finally:
            run(HOLDFAST, "dev", "stop", "--dir", directory)


def test_a_dev_cluster_names_nothing_without_a_login():
    with dev_cluster() as url:
        expect_no_canary(urllib.parse.urlsplit(url).port)


def test_one_click_shows_everything_on_a_dev_cluster():
    with dev_cluster() as url, Browser() as b:
        b.open(url)
        b.wait_text("locks", "(name hidden)")
        b.screenshot("dev-public")
        click(b, "Log in", "#account a")
        b.wait_text("locks", "canary-lock", "canary-session")
        b.wait_text("clients", "canary-client", "canary-user")
        b.screenshot("dev-logged-in")
        click(b, "Log out", "button")
        wait_for(lambda: "canary" not in b.value("document.body.textContent"), 20, "the logout to remove the names")
        click(b, "Jobs", "nav a")
        b.wait_text("dead", "queue 1")
        expect("canary" not in shown_text(b), "the Jobs tab has names")
        click(b, "Log in")
        b.wait_text("browse-view", "canary-job")
        expect_no_harm(b)


def test_the_form_leads_back_to_the_cluster_tab_without_a_leader():
    with Protected(2) as c, c.nodes[0].wire(90) as w, Browser() as b:
        plant(w)
        c.nodes[1].kill()
        b.open("http://127.0.0.1:%d/" % c.nodes[0].http)
        b.wait_text("verdict", "1 of 2 nodes up, no leader")
        click(b, "Log in", "#findings a")
        b.wait_text("login", "Password")
        log_in(b, "default", PASSWORD)
        b.wait("!document.getElementById('cluster-view').hidden")
        b.wait_text("findings", "no quorum")
        b.wait_text("locks", "canary-lock", "canary-session")
        b.screenshot("logged-in-no-leader")
        expect_no_harm(b)
