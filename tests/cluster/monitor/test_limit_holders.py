"""The CLI, the metrics and the web UI name the user behind each kind of usage, and an administrator can clean up."""
import contextlib
import json

import cli
import lua_programs
import python_programs
from browser import Browser
from cluster import Cluster, Node, expect, wait_for
from logins import PASSWORD, LockedCluster, new_user
from web import PASSWORD as WEB_PASSWORD
from web import TOKEN, TOKEN_HASH, Protected, get, samples
from web_pages import click, expect_no_harm, find, go, log_in, look_with_devices
from wire import ReplyError, Wire

TEAM = "hide-names ~%s:* +@all -@admin"
OPEN = ("SESSION", "OPEN", "TTL", 3600000)


def team(c: Cluster, node: Node, name: str) -> Wire:
    w: Wire = new_user(c, node, name, TEAM % name)
    return w


def run(c: Cluster, *words: object, status: int = 0, says: str = "", user: str = "") -> str:
    env = {"HOLDFAST_USER": user, "HOLDFAST_PASSWORD": "hush-" + user} if user else {"HOLDFAST_PASSWORD": PASSWORD}
    return str(cli.holdfast(c, *words, status=status, says=says, env=env))


def leak_sessions(w: Wire) -> int:
    """Opens sessions until one is rejected, and returns their number."""
    n = 0
    while True:
        replies = w.pipeline([OPEN] * 5000)
        n += sum(isinstance(reply, int) for reply in replies)
        if isinstance(replies[-1], ReplyError):
            return n


def create_jobs(w: Wire, prefix: str) -> None:
    w.call("SCHEDULE", "SET", prefix + ":nightly", "0 0 1 1 *", prefix + ":q")
    w.call("QUEUE", "PUT", prefix + ":q", "x")
    w.call("WORKFLOW", "SIGNAL", prefix + ":run", "go")


def test_a_leak_is_named_and_ended() -> None:
    with LockedCluster(1) as c, team(c, c.nodes[0], "leaky") as leaky, team(c, c.nodes[0], "tidy") as tidy:
        tidy.call(*OPEN)
        n = leak_sessions(leaky)
        run(c, "status", says=f"the user leaky holds {n} of the {n + 1} sessions in use")
        run(c, "status", user="leaky", says="holdfast session kill leaky")
        expect("leaky" not in run(c, "status", user="tidy", says="limit on sessions"), "a team sees another's name")
        holders = json.loads(run(c, "status", "--output", "json"))["limit_holders"]
        expected = dict(limit="sessions", node=None, used=n + 1, max=200000, user="leaky", held=n)
        expect(holders == [expected], "%s", holders)
        run(c, "user", "disable", "leaky", says="holdfast session kill leaky")
        run(c, "session", "kill", "leaky", says=f"Ended {n} sessions")
        listed = json.loads(run(c, "session", "list", "--output", "json"))
        expect([s["user"] for s in listed] == ["tidy"], "%s", listed[:3])
        run(c, "session", "list", "leaky", says="no sessions")
        run(c, "session", "list", "tidy", says="tidy")
        run(c, "user", "remove", "tidy", says="Ended its 1 session.")
        run(c, "session", "list", says="no sessions")
        for verb in ("list", "kill"):
            run(c, "session", verb, "tidy", status=1, says="there is no user 'tidy'")
            expect("no user" not in run(c, "session", verb, "leaky"), "a disabled user is reported as missing")


def test_removing_the_last_team_waits_for_its_sessions() -> None:
    with LockedCluster(3) as c, team(c, c.nodes[0], "leaky") as leaky:
        leaky.pipeline([OPEN] * 20000)
        run(c, "user", "remove", "leaky", says="Ended its 20000 sessions")
        expect(c.wait_leader().call("SESSION", "LIST") == [], "sessions remain")


def test_cleaning_up_needs_no_session() -> None:
    """Only the sole user of a cluster can use up a whole limit."""
    with LockedCluster(1) as c, c.nodes[0].wire() as w:
        create_jobs(w, "a")
        w.call("WORKFLOW", "CREATE", "a:w", "ID", "1")
        expect(leak_sessions(w) == 200000, "the limit is not used up")
        run(c, "status", status=1, says="has reached its limit on sessions")
        run(c, "schedule", "delete", "a:nightly")
        run(c, "workflow", "cancel", "a:w:1")
        run(c, "workflow", "delete", "a:run", "--force")
        run(c, "queue", "delete", "a:q", "--force")
        run(c, "call", "SCRIPT", "FLUSH")


def test_connections_and_jobs() -> None:
    with LockedCluster(3, max_clients=50) as c, contextlib.ExitStack() as stack:
        create_jobs(stack.enter_context(team(c, c.nodes[0], "billing")), "billing")
        for _ in range(40):
            stack.enter_context(c.nodes[1].wire()).call("AUTH", "billing", "hush-billing")
        said = run(c, "status", says=f"connections in use on {cli.name(c.nodes[1])}")
        expect("the user billing holds 40 of" in said and "is close to max_clients" in said, "%s", said)
        holds = json.loads(run(c, "user", "show", "billing", "--json"))["holds"]
        expect((holds["connections"], holds["schedules"], holds["sessions"]) == (41, 1, 0), "%s", holds)
        run(c, "user", "show", "billing", says="connections: 41")
        for kind, name in (("queue", "billing:q"), ("schedule", "billing:nightly"), ("workflow", "billing:run")):
            listed, shown = run(c, kind, "list").splitlines(), run(c, kind, "show", name).splitlines()
            expect([line.split()[-1] for line in listed] == ["USER", "billing"], "%s", listed)
            expect(["user", "billing"] in [line.split() for line in shown], "%s", shown)


def test_lua_and_python_return_the_user() -> None:
    with Cluster(1) as c, team(c, c.nodes[0], "a") as w:
        create_jobs(w, "a")
        w.call("WORKFLOW", "CREATE", "a:w", "ID", "1")
        said = lua_programs.run(c, """local state = require("state")
            print(state.queue("a:q").counts().user, state.schedules()[1].user, state.workflows()[1].user)""")
        expect(said.split() == ["a"] * 3, "%s", said)
        with python_programs.connect(c) as client:
            info = client.define_workflow("a:w").run("1").get()
            expect(info is not None and info.user == "a", "%s", info)


def test_metrics_escape_names_and_list_five_users() -> None:
    labels = {b'q"uote': r'q\"uote', b"back\\slash": r"back\\slash", b"\xff": r"\\xff", b"\\xff": r"\\x5cxff",
              "é".encode(): "é"}
    with Protected(metrics_token_hash=TOKEN_HASH) as c, c.nodes[0].wire() as w:
        for name in [*labels, b"small"]:
            w.call("AUTH", "default", WEB_PASSWORD)
            w.call("ACL", "SETUSER", name, "on", "nopass", "+@all")
            w.call("AUTH", name, "x")
            w.pipeline([OPEN] * (2 if name in labels else 1))
        series = 'holdfast_limit_held{limit="sessions",'
        held = {key.removeprefix(series): n for key, n in samples(c.nodes[0].http, TOKEN).items()
                if key.startswith(series)}
        expect(held == {'user="%s"}' % label: 2 for label in labels.values()}, "%s", held)
        expect(b"small" not in w.call("INFO", "everything"), "INFO names a user")


def test_the_web_ui_names_users_only_to_those_who_may_list_them() -> None:
    with Protected() as c, Browser() as b, team(c, c.nodes[0], "leaky") as leaky, team(c, c.nodes[0], "tidy") as tidy:
        for w in (leaky, tidy):
            w.call(*OPEN)
        create_jobs(leaky, "leaky")
        b.open("http://127.0.0.1:%d/" % c.nodes[0].http)
        b.wait_text("limits", "Log in")
        expect("leaky" not in get(c.nodes[0].http, "/page/now.json")[1], "the public data names a user")
        go(b, "sessions")
        log_in(b, "default", WEB_PASSWORD)
        b.wait_text("browse-list", "user leaky", "user tidy")
        for tab in ("jobs", "runs", "schedules"):
            go(b, tab)
            b.wait("!!" + find("#browse-view td[data-column=user]", "leaky"))
        go(b, "cluster")
        b.wait_text("limits", "2 of 200,000", "leaky 1", "tidy 1")
        b.wait_text("clients", "leaky", "tidy")
        look_with_devices(b, "limits")
        click(b, "Log out", "button")
        wait_for(lambda: "leaky" not in b.value("document.body.textContent"), 20, "the logout to remove the names")
        go(b, "sessions")
        log_in(b, "tidy", "hush-tidy")
        go(b, "cluster")
        b.wait_text("limits", "2 of 200,000", "tidy 1")
        expect("leaky" not in b.value("document.body.textContent"), "a team sees another's name")
        expect_no_harm(b)


def test_jobs_are_deleted_by_prefix() -> None:
    with LockedCluster(1) as c:
        a, b = team(c, c.nodes[0], "a"), team(c, c.nodes[0], "b")
        create_jobs(a, "a")
        create_jobs(b, "b")
        a.pipeline([("SCHEDULE", "SET", f"a:{i}", "@yearly", "a:q") for i in range(1100)])
        a.call("QUEUE", "PAUSE", "a:empty")
        a.call("WORKFLOW", "START", "a:running", a.call(*OPEN))
        for words in ["--prefix", ""], ["a:0", "--prefix", "a:"], []:
            run(c, "schedule", "delete", *words, status=2)
        run(c, "schedule", "delete", "--prefix", "a:", user="b", status=5, says="NOPERM")
        report = json.loads(run(c, "schedule", "delete", "--prefix", "a:", "-o", "json"))
        expect(report == {"deleted": 1101}, "the report is %s", report)
        run(c, "workflow", "delete", "--namespace", "a", "--prefix", "r", "--state", "pending")
        run(c, "queue", "delete", "--prefix", "a:", status=5, says="unfinished work: 1")
        left = " ".join(run(c, kind, "list") for kind in ("schedule", "queue", "workflow")).split()
        names = {word for word in left if word.startswith(("a:", "b:"))}
        expect(names == {"a:q", "a:running", "b:nightly", "b:q", "b:run"}, "these are left: %s", names)
        run(c, "queue", "delete", "--prefix", "a:", "--force")
        expect(a.call("QUEUE", "INFO", "a:q") is None, "--force has kept the queue")
