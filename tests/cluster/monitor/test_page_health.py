"""The web UI and `holdfast status` reach the same verdict, and the web UI never calls an unknown node healthy."""
import glob
import json
import os
import re
import signal
import time

from certs import TlsCluster, run
from cli import name
from cluster import HOLDFAST, Failed, expect, free_ports, wait_for
from faults.network import own_network
from faults.switch import SwitchedCluster
from state_file import SETTINGS as SHORT_LOG, fill
from web import Scraped, get, now_as

PASSWORD = "canary-password"


def page(node, password=""):
    return wait_for(lambda: (now_as(node.http, password) or {}).get("health"), 30, "a health report")


def status(c, **environment):
    report = json.loads(run(HOLDFAST, "--nodes", c.addresses(), "status", "-o", "json", status=None, **environment))
    return dict(report, level="good" if report["well"] else "warn" if report["serves"] else "bad")


def essence(report):
    """Without the durations and free space, which change, and without the transport's reason for a missing reply."""
    def steady(text):
        return re.sub(r"\d+ (s|MiB)\b", "N", re.sub(r"does not respond: [^;]*", "does not respond", text))
    return [report["level"], report["summary"]] + [sorted(map(steady, report[part])) for part in ("problems", "notes", "next")]


def agree(c, node, level, *words, **environment):
    """Waits until both have the same report, with this level and these words, and returns the web UI's."""
    seen = []

    def same():
        seen[:] = [page(node, environment.get("HOLDFAST_PASSWORD", ""))]
        if seen[0]["level"] != level or not all(word in json.dumps(seen[0]) for word in words):
            return False
        seen.append(status(c, **environment))
        return essence(seen[0]) == essence(seen[1])

    try:
        wait_for(same, 30, "agreement on %s" % (words,))
    except Failed as e:
        raise Failed("%s\n%s" % (e, json.dumps(seen, indent=1))) from None
    return seen[0]


def show_page(node):
    """Gives one node a web UI."""
    node.http, = free_ports(1)
    arguments = node.arguments
    node.arguments = lambda **settings: arguments(metrics_listen="127.0.0.1:%d" % node.http, **settings)
    return node


def test_a_short_disk_a_lost_node_and_a_lost_quorum():
    with Scraped() as c:
        shown, other = c.followers()
        leader = c.wait_leader()
        report = agree(c, shown, "good", "3 of 3 nodes up")
        expect([report[key] for key in ("backup", "certificate", "client_tls", "peer_auth", "login_required")] == [None, None, "off", "none", "0"],
               "a plain cluster: %s", report)
        other.call("SAVE", timeout=90)
        backup = wait_for(lambda: page(shown)["backup"], 30, "the backup of another node")
        expect(backup["time"] == other.call("LASTSAVE"), "the backup: %s", backup)  # Any node may have learned that time.
        other.kill()
        agree(c, shown, "warn", "one more failure", "start node %d on the host 127.0.0.1" % other.id, "one-node-is-lost")
        other.start(disk_reserve_bytes=1 << 40)
        agree(c, shown, "warn", "3 of 3 nodes up", name(other) + " is low on disk space")
        other.kill()
        leader.kill()
        agree(c, shown, "bad", "no leader", "no quorum")


def test_an_expiring_certificate_on_another_node():
    c = TlsCluster(peer_tls="require", tls_only="yes", requirepass=PASSWORD)
    c.login = [PASSWORD]
    shown = show_page(c.nodes[0])
    c.authority.node(3, days=5)
    with c:
        report = agree(c, shown, "warn", "the certificate of %s expires on" % name(c.nodes[2]), HOLDFAST_PASSWORD=PASSWORD, **c.client_environment())
        expect(report["certificate"]["node"] == 3 and report["certificate"]["time"] == int(c.nodes[2].info()["tls_expires"]), "%s", report)
        expect([report[key] for key in ("client_tls", "peer_auth", "login_required")] == ["required", "tls", "1"], "%s", report)
        expect(report["next"] and "canary" not in json.dumps(report), "%s", report)


def test_no_password_on_a_public_address():
    with own_network():
        c = Scraped(2)
        other = c.nodes[1]
        arguments = other.arguments
        other.arguments = lambda **settings: arguments(listen="0.0.0.0:%d" % other.port, advertise=other.address(), protected_mode="no", **settings)
        with c:
            agree(c, c.nodes[0], "good", "open to other machines without a password or peer secret: node 2 (")


def test_a_member_that_hangs_is_never_healthy():
    with Scraped() as c:
        shown, other = c.followers()
        agree(c, shown, "good")
        other.pause()
        report = wait_for(lambda: (seen := page(shown))["level"] != "good" and seen, 30, "a problem")
        expect(report["nodes_up"] == 2 and name(other) in report["problems"][0], "%s", report)
        other.resume()
        agree(c, shown, "good")


def test_a_member_that_only_this_node_cannot_reach_is_not_to_be_replaced():
    c = SwitchedCluster()
    for node in c.nodes:
        show_page(node)
    with c:
        shown, other = c.followers()
        c.switch.both_ways(shown.id, other.id, hole=True)
        c.switch.reset(shown.id, other.id)
        agree(c, c.wait_leader(), "warn", "cannot reach each other")
        report = wait_for(lambda: "not connected" in json.dumps(seen := page(shown)) and seen, 30, "a missing link")
        expect(report["level"] == "warn" and "lost" not in " ".join(report["next"]), "%s", report)


def test_a_member_at_max_clients():
    with Scraped(2) as c, c.nodes[1].wire() as w:
        w.call("CONFIG", "SET", "maxclients", 1)
        report = wait_for(lambda: name(c.nodes[1]) + " has reached max_clients" in json.dumps(seen := page(c.nodes[0])) and seen, 30, "the finding")
        expect(report["level"] == "warn" and report["next"][0] in status(c)["next"], "%s", report)


def test_a_member_that_lacks_a_required_setting():
    c = TlsCluster(2, tls_only="yes")
    shown, other = show_page(c.nodes[0]), c.nodes[1]
    with c:
        other.kill()
        other.start(tls_only=None, tls_ca_file=None, tls_cert_file=None, tls_key_file=None)
        report = wait_for(lambda: "requires tls_cert_file" in json.dumps(seen := page(shown)) and seen["level"] == "warn" and seen, 30, "the finding")
        expect("set tls_cert_file on %s, and restart it" % name(c.nodes[1]) in report["next"], "%s", report)
        wait_for(lambda: status(c, **c.client_environment())["level"] == "warn", 30, "status")


def test_a_node_that_resyncs_does_not_take_the_others_for_lost():
    with Scraped(**SHORT_LOG) as c:
        shown = c.followers()[0]
        fill(c)
        shown.kill(signal.SIGTERM)
        for path in glob.glob(shown.dir + "/state.db*"):
            os.remove(path)
        for node in set(c.nodes) - {shown}:
            node.pause()
        shown.start()
        wait_for(lambda: shown.info()["healing"] == "1", 30, "the resync")
        report = page(shown)
        expect(report["level"] == "bad" and "has no state" in json.dumps(report), "%s", report)
        expect("leader unknown" in report["summary"] and "lost" not in json.dumps(report), "%s", report)


def test_both_name_the_command_that_ends_the_pause_of_a_recovery():
    with Scraped(1) as c:
        c.nodes[0].call("IMPORTJOBS", "KEEP", "PAUSED", "queue", 0, 1, "name", "q")
        agree(c, c.nodes[0], "good", "'holdfast resume'")


def test_an_old_report_is_not_shown_slow():
    with Scraped() as c:
        shown, other = c.followers()
        agree(c, shown, "good")
        other.pause()
        looked = time.monotonic()
        wait_for(lambda: time.monotonic() > looked + 7, 30, "the report to expire")
        report = json.loads(get(shown.http, "/page/now.json")[1])["health"]
        expect(report is None, "after a pause it shows %s", report)
