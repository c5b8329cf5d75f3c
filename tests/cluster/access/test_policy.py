"""A node that joins or is recovered inherits its cluster's policy, and `holdfast status` names members that differ."""
import json
import os
import signal
from pathlib import Path

from certs import TlsCluster, TlsJoiner, is_served
from cli import answer, holdfast, name
from cluster import Cluster, expect, wait_for
from members import wait_voters
from recovery import kill_all, recovered, restart

POLICY = dict(data_quota_bytes="1g", web_actions="no", web_login="no", web_login_idle_s="60", web_login_max_s="600")


def setting(node, key):
    return node.call("CONFIG", "GET", key)[1].decode()


def expect_policy(node, audit_file, **changes):
    wanted = dict(POLICY, audit_file=audit_file, **changes)
    found = wait_for(lambda: {key: setting(node, key) for key in wanted}, 20, "the settings")
    expect(found == wanted, "%s has %s", node, found)


def expect_audited(node, path):
    node.call("CONFIG", "SET", "slowlog_max_len", 5)
    wait_for(lambda: node.id in [json.loads(line)["node"] for line in Path(path).read_text().splitlines()], 20,
             "an event")


def reload(node, path, text, key, value):
    path.write_text(text)
    node.process.send_signal(signal.SIGHUP)
    wait_for(lambda: setting(node, key) == value, 20, "the reload")


def test_the_policy_outlives_the_nodes_that_set_it():
    with Cluster(1) as c:
        first, audit, conf = c.nodes[0], c.dir + "/audit", Path(c.dir, "conf")
        restart(first, audit_file=audit, **POLICY)
        second = c.newcomer(2).join(first, replace=1)
        expect_policy(second, audit)
        first.wait_exit(20)
        conf.write_text("web_login_max_s = 900\n")
        third = c.newcomer(3).join(c.wait_ready(), config=conf)
        wait_voters(c, (2, 3))
        restart(third, config=conf)
        expect_policy(third, audit, web_login_max_s="900")
        expect_audited(third, audit)

        said = holdfast(c, "--nodes", second.address(), "status", "--wait", "20s", says="policies differ")
        expect("healthy" not in said and said.count("differs between") == 1 and "web_login_max_s differs" in said and
               f"600 on {name(second)} by inheritance" in said and f"900 on {name(third)}" in said, said)

        reload(third, conf, "web_login_max_s = 600\ndata_quota_bytes = 0\n", "data_quota_bytes", "0")
        holdfast(c, "--nodes", second.address(), "status", says="data_quota_bytes differs")
        second.call("CONFIG", "SET", "data_quota_bytes", 0)
        holdfast(c, "--nodes", second.address(), "status", says=": healthy")
        conf.write_text("audit_file =\n")
        restart(third, config=conf)
        expect_policy(third, "", data_quota_bytes="0", web_login_max_s="43200")


def test_only_a_new_node_inherits():
    with Cluster(1) as c:
        first = c.nodes[0]
        old = c.newcomer(2).join(first)
        wait_voters(c, (1, 2))
        first.call("CONFIG", "SET", "web_actions", "no")
        restart(old)
        unwilling = c.newcomer(3).join(first, inherit_protection="no")
        wait_voters(c, (1, 2, 3))
        expect(setting(old, "web_actions") == setting(unwilling, "web_actions") == "yes", "a node has inherited")


def test_a_recovery_inherits_from_a_directory_and_from_a_backup():
    with Cluster(1) as c:
        first, audit, backup = c.nodes[0], c.dir + "/it's/audit", c.dir + "/backup.db"
        os.mkdir(os.path.dirname(audit))
        restart(first, audit_file=audit, **POLICY)
        holdfast(c, "backup", backup)
        first.call("CONFIG", "SET", "data_quota_bytes", 1)
        kill_all(c)

        (node,), _ = recovered(c, first.dir)
        expect_policy(node, audit, data_quota_bytes="1")
        expect_audited(node, audit)
        with node.wire() as w:
            wait_for(lambda: "quota exceeded" in str(w.pipeline([("SET", "k", "v")])[0]), 20, "the quota")
        node.kill()

        os.rename(os.path.dirname(audit), c.dir + "/lost")
        (node,), _ = recovered(c, backup, ids=(8,))
        expect_policy(node, audit)
        holdfast(c, "--nodes", node.address(), "status", status=1,
                 says="has inherited audit_file, but cannot enforce it")
        wait_for(lambda: "cannot open the inherited audit_file" in node.log_text(), 20, "the error")
        os.mkdir(os.path.dirname(audit))
        holdfast(c, "--nodes", node.address(), "status", "--wait", "20s", says=": healthy")

        answer(c, "recover", "apply", backup, "--clone", "--into", c.dir + "/clone", "--members", "1=127.0.0.1:1")
        expect(Path(c.dir, "clone", "inherited").read_text() == "", "a clone has inherited")


def test_client_certificates_stay_required_until_a_member_gives_them_up():
    with TlsCluster(1, tls_only="yes") as c:
        def join(node_id, by, **settings):
            c.nodes.append(TlsJoiner(c, node_id))
            return c.nodes[-1].join(by, **settings)

        def is_open(node):
            return is_served(node.port, c.authority.context())

        first = c.nodes[0]
        restart(first, tls_client_certs="yes")
        second = join(2, first, replace=1)
        first.wait_exit(20)
        restart(second)
        expect(not is_open(second), "the requirement has ended with the node that had it")
        c.holdfast("--nodes", second.address(), "backup", c.dir + "/backup.db")

        third = join(3, second)
        wait_voters(c, (2, 3))
        expect(not is_open(third), "the requirement was not passed on")
        restart(third, tls_client_certs="yes")
        restart(third)
        wait_for(lambda: is_open(second) and is_open(third), 20, "the end of the requirement")
        kill_all(c)

        c.settings["tls-only"] = None
        (plain,), _ = recovered(c, c.dir + "/backup.db")
        holdfast(c, "--nodes", plain.address(), "status", status=1,
                 says="has inherited tls_client_certs, but cannot enforce it")
