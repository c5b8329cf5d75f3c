"""The cluster's settings: files, `holdfast config`, and what `holdfast status` reports about them."""
import json
import os
import signal
from pathlib import Path

from cli import answer, holdfast, name, tool, wait_says
from cluster import Cluster, Node, expect, wait_for
from levels import wait_level
from logins import PASSWORD, LockedCluster, stranger
from recovery import restart
from releases import LAST, on_release
from wire import ReplyError

USAGE, UNAVAILABLE, REFUSED = 2, 3, 5


class FileCluster(Cluster):
    """Each node has a settings file, with the text of the same position."""

    def __init__(self, *texts: str, **settings: object) -> None:
        super().__init__(len(texts), **settings)
        for node, text in zip(self.nodes, texts):
            self.file(node).write_text(text)
            node.environment["HOLDFAST_CONFIG"] = str(self.file(node))

    def file(self, node: Node) -> Path:
        return Path(self.dir, f"{node.id}.conf")

    def reload(self, node: Node, text: str) -> None:
        self.file(node).write_text(text)
        node.process.send_signal(signal.SIGHUP)


def setting(node: Node, key: str) -> str:
    return str(node.call("CONFIG", "GET", key)[1].decode())


def wait_status(c: Cluster, status: int, *words: str) -> str:
    return str(wait_says(lambda: tool(c, "status")[:2], status, *words))


def shown(c: Cluster, *words: str) -> list[dict[str, object]]:
    return [json.loads(line) for line in holdfast(c, "-o", "json", "config", "show", *words).splitlines()]


def accepts(node: Node, password: str) -> bool:
    with stranger(node) as w:
        return not isinstance(w.pipeline([("AUTH", password)])[0], ReplyError)


def test_an_edited_password_replaces_a_rotated_one() -> None:
    with LockedCluster(2) as c:
        file = Path(c.dir, "password")
        file.write_text("leaked")
        holdfast(c, "user", "rotate", "default", "--now", "--password-file", file, env={"HOLDFAST_PASSWORD": PASSWORD})
        file.write_text("fresh")
        c.login = ("fresh",)
        c.nodes[0].kill()
        c.nodes[0].start(requirepass=None, requirepass_file=file)
        wait_for(lambda: all(accepts(node, "fresh") for node in c.nodes), 20, "the new password")
        expect(not any(accepts(node, "leaked") for node in c.nodes), "the leaked password still works")

        file.write_text("leaked")
        restart(c.nodes[1], requirepass=None, requirepass_file=file)
        wait_for(lambda: c.nodes[1].info()["settings_differing"] == "requirepass", 20, "the refusal")
        holdfast(c, "status", status=1, says=f"the password in the settings of {name(c.nodes[1])} has no effect",
                 env={"HOLDFAST_PASSWORD": "fresh"})
        expect(not accepts(c.nodes[1], "leaked"), "a late file has brought back a revoked password")


def test_a_replacement_has_the_settings_before_it_serves() -> None:
    wanted = dict(history_value_bytes="0", max_value_bytes="12m", sentinel_name="main")
    with Cluster(1) as c:
        first, audit = c.nodes[0], Path(c.dir, "logs", "audit")
        audit.parent.mkdir()
        restart(first, audit_file=audit, **wanted)
        wait_level(c)
        audit.parent.rename(c.dir + "/lost")
        second = c.newcomer(2).join(first, replace=1)
        wait_for(lambda: second.call("SET", "k", "small"), 20, "the first write")
        expect({key: setting(second, key) for key in wanted} == wanted, "the replacement lacks a setting")
        second.call("SET", "k", "x" * (9 << 20))
        first.wait_exit(20)
        c.nodes.remove(first)

        wait_status(c, 1, f"the cluster has audit_file, but {name(second)} cannot enforce it")
        os.mkdir(audit.parent)
        wait_status(c, 0, ": healthy")
        holdfast(c, "config", "set", "sentinel_name", "next")
        wait_for(lambda: any(json.loads(line).get("new") == "next" for line in audit.read_text().splitlines()), 20,
                 "the audit event")


def test_a_quota_reaches_all_nodes_and_survives_their_restart() -> None:
    with Cluster(3) as c:
        absent = c.followers()[0]
        absent.kill()
        holdfast(c, "config", "set", "data_quota_bytes", "1", "max-args=99", says="OK")
        expect(all(setting(node, "max_args") == "99" for node in c.up()), "a node lacks the change")
        holdfast(c, "config", "show", "log_level", status=UNAVAILABLE, says=f"{name(absent)} are missing")
        for node in c.up():
            node.kill()
        holdfast(c, "config", "show", status=UNAVAILABLE)
        c.start()
        row, = shown(c, "data_quota_*")
        expect(row["node"] is None and row["value"] == "1" and "set by" in str(row["source"]), "%s", row)
        expect([row["node"] for row in shown(c, "cache_bytes")] == [1, 2, 3], "a machine's setting is not per node")
        wait_says(lambda: tool(c, "set", "k", "v")[::2], REFUSED, "quota")
        expect(answer(c, "config", "unset", "data_quota_bytes") == {"changed": True}, "the JSON output")
        for node in c.nodes:
            node.call("SET", "k", "v")


def test_config_refuses_what_would_not_reach_all_nodes() -> None:
    with Cluster(1, feature_level_max=6) as c:
        for line, says in (("set maxclients 1", "did you mean max_clients?"), ("show nothing*", "no setting matches"),
                           ("set max_clients 1", "belongs to each machine"), ("set max_args", "needs a value"),
                           ("unset feature_level_max", "hold or release"), ("set audit_file x", "the path"),
                           ("set requirepass=x", "user rotate default"), ("set requirepass_hash x", "user rotate")):
            holdfast(c, "config", *line.split(), status=USAGE, says=says)
        for line in "set max_args 99", "unset max_args":
            holdfast(c, "config", *line.split(), status=REFUSED, says=name(c.nodes[0]))
        expect(setting(c.nodes[0], "max_args") == "65536", "a refused command has changed a node")


def test_status_reports_edits_that_are_not_in_effect() -> None:
    with FileCluster("max_args = 99\n", "max_args = 99\n") as c:
        first, second = c.nodes
        both = f"the settings of {name(first)}, {name(second)}"
        holdfast(c, "config", "set", "max_args", "77", says=both)
        expect(shown(c, "max_args")[0]["differing_nodes"] == {"1": "99", "2": "99"}, "the files that differ")
        expect(wait_status(c, 0, ": healthy", both).count("overrides") == 1, "one note for each setting")

        c.reload(first, "max_args = 88\ntcp_backlog = 9\n")
        wait_status(c, 0, f"in the settings of {name(second)}", f"tcp_backlog is not in effect on {name(first)}")
        expect(setting(second, "max_args") == "88", "an edit has not reached the other node")
        c.reload(first, "")
        wait_status(c, 0, "the cluster keeps max_args", "holdfast config unset max_args")
        c.reload(second, "max_args = many\n")
        wait_status(c, 1, f"the last reload of the settings failed on {name(second)}")
        c.reload(second, "")
        wait_status(c, 0, ": healthy")
        expect("max_args" not in holdfast(c, "config", "unset", "max_args") + holdfast(c, "status"), "a note remains")


TEXTS = ("sentinel_name = a\nhistory_value_bytes = 0\n", "sentinel_name = b\ndata_quota_bytes = 1g\n",
         "sentinel_name = b\nmax_value_bytes = 1m\n")
OUTCOMES = dict(sentinel_name="b", history_value_bytes="0", data_quota_bytes="1g", max_value_bytes="8m")


def disagree(c: FileCluster) -> None:
    """A new node takes values from the others, so all nodes restart before the first edit."""
    wait_level(c, 6).call("SET", "k", "v")
    c.wait_same_state()
    for texts in 3 * [""], TEXTS:
        for node, text in zip(c.nodes, texts):
            c.file(node).write_text(text)
            restart(node, signal.SIGTERM)


def expect_prediction(c: Cluster) -> None:
    said = wait_status(c, 0 if len({bool(node.prefix) for node in c.nodes}) == 1 else 1, "differs between")
    notes = {line.split()[1]: line for line in said.splitlines() if "differs between" in line}
    expect(notes.keys() == OUTCOMES.keys() and "healthy" not in said, "%s", said)
    expect(all(f"all nodes will have {value};" in notes[key] for key, value in OUTCOMES.items()), "%s", said)


def expect_outcomes(c: Cluster) -> None:
    wait_level(c)
    expect({row["name"]: row["value"] for row in shown(c, *OUTCOMES)} == OUTCOMES, "the prediction was wrong")


def test_status_predicts_the_rise_of_the_level() -> None:
    with FileCluster(*3 * [""], feature_level_max=6) as c:
        disagree(c)
        expect_prediction(c)
        expect([row["value"] for row in shown(c, "sentinel_name")] == list("abb"), "the values are not per node")
        for node in c.nodes:
            node.call("CONFIG", "SET", "feature_level_max", 0)
        expect_outcomes(c)


def test_status_predicts_the_upgrade_of_the_last_release_slow() -> None:
    with on_release(LAST, FileCluster(*3 * [""])) as c:
        disagree(c)
        holdfast(c, "config", "set", "max_args", "99", status=REFUSED, says="runs an older version")
        holdfast(c, "config", "show", status=REFUSED, says="CONFIG GET")
        c.nodes[0].call("ACL", "SETUSER", "viewer", "on", ">secret", "+@all", "-config", "~*")
        holdfast(c, "--user", "viewer", "status", says="were not compared", env={"HOLDFAST_PASSWORD": "secret"})
        for node in c.nodes:
            expect_prediction(c)
            node.prefix = []
            restart(node, signal.SIGTERM)
        expect_outcomes(c)
