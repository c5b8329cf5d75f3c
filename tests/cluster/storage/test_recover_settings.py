"""A recovered node has the settings of the old cluster before it serves."""
import re
import signal
from pathlib import Path
from typing import Any

from certs import TlsCluster
from cli import answer, holdfast
from cluster import Cluster, Node, expect, wait_for
from levels import NEWEST_LEVEL, wait_level
from logins import PASSWORD, LockedCluster, says, stranger
from recovery import kill_all, recovered, restart
from releases import LAST, release_prefix
from state_file import stop

EXIT_REFUSED = 5
ADMIN = {"HOLDFAST_PASSWORD": PASSWORD}


def expect_settings(node: Node, **wanted: str) -> None:
    found = {name: node.call("CONFIG", "GET", name)[1].decode() for name in wanted}
    expect(found == wanted, "%s has %s", node, found)


def recover(c: Cluster, *words: object, **settings: object) -> Any:
    """The first node runs again, on the result. Returns the settings in the report."""
    node = c.nodes[0]
    kill_all(c)
    node.dir += ".new"
    said = answer(c, "recover", "apply", *words, "--into", node.dir, "--members", f"1={node.peer_address()}")
    node.start(**settings)
    c.wait_ready()
    return said["made"]["settings"]


def test_a_new_machine_gets_the_settings_of_a_backup() -> None:
    with Cluster(1) as c:
        restart(c.nodes[0], history_value_bytes=0, sentinel_name="shop")
        wait_level(c).call("CONFIG", "SET", "data_quota_bytes", "1g")
        holdfast(c, "backup", "b.db")
        kill_all(c)
        (node,), said = recovered(c, "b.db")
        expect_settings(node, history_value_bytes="0", sentinel_name="shop", data_quota_bytes="1g")
        expect(said["made"]["settings"]["sentinel_name"] == "shop", "%s", said)
        expect(not node.info()["settings_removed"] and not Path(node.dir, "inherited").exists(), "%s", node.info())


def test_only_a_changed_line_overrides_the_old_cluster() -> None:
    with Cluster(1, data_quota_bytes="1g", sentinel_name="file") as c:
        wait_level(c).call("CONFIG", "SET", "data_quota_bytes", "2g", "sentinel_name", "set", "client_idle_s", "900")
        recover(c, c.nodes[0].dir, sentinel_name="edited", client_idle_s=0)
        expect_settings(c.nodes[0], data_quota_bytes="2g", sentinel_name="edited", client_idle_s="0")


def test_later_settings_win() -> None:
    with Cluster(1) as c:
        node = wait_level(c)
        node.call("CONFIG", "SET", "data_quota_bytes", "1g")
        holdfast(c, "backup", "early.db")
        index = answer(c, "recover", "plan", "early.db")["index"]
        node.call("CONFIG", "SET", "web_login", "no")
        holdfast(c, "backup", "late.db")
        stop(node)
        for i, later in enumerate((node.dir, "late.db")):
            said = answer(c, "recover", "apply", "early.db", later, "--until", index, "--into", f"new{i}",
                          "--members", c.members())
            expect(said["made"]["settings"]["web_login"] == "no", "%s", said)


def test_the_password_of_the_file_replaces_that_of_the_backup() -> None:
    with LockedCluster(1) as c:
        wait_level(c)
        holdfast(c, "backup", "b.db", env=ADMIN)
        expect(recover(c, "b.db", requirepass=None)["requirepass"] == "(secret)", "the report")
        says(stranger(c.nodes[0]), "GET k", "NOAUTH")
        c.login = ("current",)
        recover(c, "b.db", requirepass="current")
        says(stranger(c.nodes[0]), f"AUTH {PASSWORD}", "WRONGPASS")
        c.login = ()
        expect("requirepass" not in recover(c, "b.db", "--forget-users", requirepass=None), "the password stays")


def test_an_outdated_file_brings_no_password_back() -> None:
    with LockedCluster(1) as c:
        wait_level(c)
        c.login = ("current",)
        restart(c.nodes[0], requirepass="current")
        holdfast(c, "backup", "b.db", env={"HOLDFAST_PASSWORD": "current"})
        recover(c, "b.db")
        says(stranger(c.nodes[0]), f"AUTH {PASSWORD}", "WRONGPASS")


def test_a_node_without_certificates_has_a_way_out() -> None:
    with TlsCluster(1, tls_only="yes", tls_client_certs="yes", audit_file="-", data_quota_bytes="1g") as old:
        wait_level(old)
        old.holdfast("backup", old.dir + "/b.db")
        with Cluster(1) as c:
            node = c.nodes[0]
            kept = recover(c, old.dir + "/b.db", "--clone")
            expect("data_quota_bytes" in kept and not {"audit_file", "tls_only"} & set(kept), "a clone has %s", kept)
            node.kill()
            node.dir += ".new"
            said = holdfast(c, "recover", "apply", old.dir + "/b.db", "--into", node.dir, "--members", c.members())
            node.start()
            wait_for(lambda: "rejects all clients" in node.log_text(), 20, "the error")
            restart(node, **dict(re.findall(r" --(\w+)=(no)", said)))
            expect_settings(node, tls_only="no", audit_file="-")


def test_the_safer_value_wins_below_level_7() -> None:
    with Cluster(2, feature_level_max=NEWEST_LEVEL - 1) as c:
        wait_level(c, NEWEST_LEVEL - 1)
        first, second = c.nodes
        for node in first, second:  # A new node would inherit the other's values.
            restart(node, signal.SIGTERM)
        first.call("CONFIG", "SET", "data_quota_bytes", "2g", "expose_job_names", "yes")
        second.call("CONFIG", "SET", "data_quota_bytes", "1g", "web_actions", "no")
        holdfast(c, "--nodes", first.address(), "backup", "b.db")
        stop(first)
        stop(second)
        (node,), _ = recovered(c, first.dir, second.dir)
        expect_settings(node, data_quota_bytes="1g", web_actions="no", expose_job_names="no")
        node.kill()
        (node,), said = recovered(c, "b.db", ids=(8,))
        expect(said["made"]["settings"]["data_quota_bytes"] in ("1g", "2g"), "%s", said)


def test_the_password_of_the_last_release_is_migrated_slow() -> None:
    with LockedCluster(1, web_login="no") as c:
        node = c.nodes[0]
        node.kill()
        node.dir += ".old"
        node.prefix = release_prefix(LAST)
        c.start()
        holdfast(c, "backup", "b.db", env=ADMIN)
        node.prefix = []
        recover(c, node.dir, requirepass=None, web_login=None)
        says(stranger(node), "GET k", "NOAUTH")
        expect_settings(node, web_login="no")
        recover(c, "b.db", web_login=None)
        expect_settings(node, web_login="no")


def test_unreadable_settings_are_a_loss() -> None:
    with Cluster(1, data_quota_bytes="1g", feature_level_max=NEWEST_LEVEL - 1) as c:
        node = c.nodes[0]
        node.kill(signal.SIGTERM)
        for name in "settings", "policy", "protection":
            Path(node.dir, name).write_bytes(b"\xff\0")
            for verb in ("plan",), ("apply", "--into", "new"):
                holdfast(c, "recover", *verb, node.dir, status=EXIT_REFUSED, says="settings cannot be read")
            expect(not Path(c.dir, "new").exists(), "the directory was created")
            holdfast(c, "recover", "apply", node.dir, "--into", name, "--accept-loss", says="settings cannot be read")
            Path(node.dir, name).unlink()
