"""The settings of the last release's nodes become the cluster's, and no node loses protection on the way."""
import os
import signal
import subprocess
from contextlib import closing
from functools import partial
from pathlib import Path

from certs import TlsCluster, TlsJoiner, TlsWire
from cli import holdfast
from cluster import Cluster, expect, wait_for
from levels import wait_level
from logins import PASSWORD, stranger
from members import wait_voters
from releases import LAST, LEVELS, on_release, release_prefix
from wire import Lost, ReplyError, Wire

OLD_FILES = {"policy", "inherited", "protection"}
HOLD = dict(feature_level_max=LEVELS[LAST])


def swap(node, version=None, **settings):
    """Restarts the node with this release, or with today's program. Its log begins anew."""
    if node.process is not None:
        node.kill(signal.SIGTERM)
    os.remove(node.log)
    node.prefix = release_prefix(version) if version else []
    node.start(**settings)


def values(node, names):
    return wait_for(lambda: {name: node.call("CONFIG", "GET", name)[1].decode() for name in names}, 20, "the settings")


def serves(connect, *login):
    """Does a client get in? A node that is still loading has not decided."""
    try:
        with connect() as w:
            replies = w.pipeline([("AUTH", *login)] * bool(login) + [("CLIENT", "ID")])
    except (Lost, OSError):
        return False
    return not isinstance(replies[-1], ReplyError)


# ---- Nodes that disagree ----

# The values of the three nodes, as CONFIG GET returns them, and the one that prevails. None is the default.
DISPUTES = dict(
    data_quota_bytes=("2g", None, "1g", "1g"),
    web_login=(None, "no", None, "no"),
    web_login_max_s=("600", "900", None, "600"),
    web_login_without_tls=("yes", "yes", None, "no"),
    expose_job_names=(None, "yes", "yes", "no"),
    history_value_bytes=(None, None, "0", "0"),
    max_value_bytes=("1m", "12m", None, "12m"),
    sentinel_name=("east", "west", "west", "west"),
    tls_only=(None, "yes", None, "yes"),
    audit_file=(None, None, "-", "-"),
)


def upgrade_nodes_that_disagree(order):
    """The password of node 1 is in the minority. All nodes also accept that of the user `test`."""
    with on_release(LAST, TlsCluster(3)) as c:
        c.nodes[0].call("ACL", "SETUSER", "test", "on", ">test", "~*", "&*", "+@all")
        c.wait_same_state()
        c.login = ("test", "test")
        own = [dict({name: row[i] for name, row in DISPUTES.items()}, requirepass=password)
               for i, password in enumerate(("stray", PASSWORD, PASSWORD))]
        for node, settings in zip(c.nodes, own):
            swap(node, LAST, **settings)
        c.wait_ready()
        before = [values(node, DISPUTES) for node in c.nodes]
        final = {name: row[-1] for name, row in DISPUTES.items()}
        for i in order:
            swap(c.nodes[i], **own[i])
            for node, old in zip(c.nodes, before):
                now = values(node, DISPUTES)
                expect(all(now[key] in (old[key], final[key]) for key in now), "%s had %s, and has %s", node, old, now)
                expect(not serves(partial(TlsWire, node.port, c.context)), "%s needs no password", node)
            c.wait_ready()
        wait_level(c)
        swap(c.nodes[0], **own[0])  # The same file is no edit.
        c.wait_ready()
        for node in c.nodes:
            connect = partial(TlsWire, node.port, c.context)
            expect(values(node, DISPUTES) == final, "%s has %s", node, values(node, DISPUTES))
            expect(serves(connect, PASSWORD) and not serves(connect, "stray"), "the password of %s", node)
            expect(not serves(partial(stranger, node), PASSWORD), "%s serves plaintext clients", node)
        differing = c.nodes[0].info()["settings_differing"].split(",")
        expect({"requirepass", "sentinel_name", "data_quota_bytes"} <= set(differing), "node 1 reports %s", differing)


test_the_safer_value_prevails = partial(upgrade_nodes_that_disagree, (0, 1, 2))
test_the_safer_value_prevails_if_node_1_is_last_slow = partial(upgrade_nodes_that_disagree, (1, 2, 0))
test_the_safer_value_prevails_if_node_2_is_last_slow = partial(upgrade_nodes_that_disagree, (2, 0, 1))


def test_a_requirement_that_a_member_cannot_enforce_holds_the_level():
    with on_release(LAST, TlsCluster(2)) as c:
        strict, plain = c.nodes
        no_files = dict.fromkeys(c.authority.settings(plain.stem))
        plain.wire = lambda timeout=None: stranger(plain)
        for version in (LAST, None):
            swap(strict, version, tls_only="yes")
            swap(plain, version, **no_files)
            c.wait_ready()
        leader = c.wait_leader()
        wait_for(lambda: leader.call("INCR", "n") and int(leader.info("server")["uptime_in_seconds"]) >= 3, 20, "3 s")
        wait_level(c, LEVELS[LAST])
        expect(not serves(partial(stranger, strict)) and serves(partial(stranger, plain)), "a node has changed")
        del plain.wire
        swap(plain)
        wait_level(c)
        wait_for(lambda: not serves(partial(stranger, plain)), 20, "tls_only on the node that got a certificate")


# ---- Nodes that have inherited ----

POLICY = dict(data_quota_bytes="1g", web_actions="no", web_login_max_s="600", audit_file="-")
PROTECTION = dict(POLICY, requirepass=PASSWORD, tls_only="yes", tls_client_certs="yes", peer_tls="require")


class Protected(TlsCluster):
    """Only its first node has protection in its settings."""
    login = (PASSWORD,)

    def __init__(self, **settings):
        super().__init__(1, peer_tls="send")
        self.protection = dict(PROTECTION, **settings)

    def start(self):
        self.nodes[0].start(**self.protection)
        self.wait_ready()
        return self

    def add(self, version):
        node = TlsJoiner(self, len(self.nodes) + 1)
        node.prefix = release_prefix(version) if version else []
        self.nodes.append(node.join(self.nodes[0]))
        expect_protected(node)
        wait_voters(self, range(1, node.id + 1))
        return node


def expect_protected(node):
    c = node.cluster

    def is_protected():
        expect(not serves(partial(TlsWire, node.port, c.context)), "%s needs no password", node)
        expect(not serves(partial(stranger, node), *c.login), "%s serves plaintext clients", node)
        expect(not serves(partial(TlsWire, node.port, c.authority.context()), *c.login), "%s admits anyone", node)
        return True

    wait_for(lambda: is_protected() and node.info() and is_protected(), 20, "%s to accept the password" % node)
    expect(values(node, POLICY) == POLICY, "%s has the policy %s", node, values(node, POLICY))
    with Wire(node.peer_port) as w:
        w.send("PING")
        wait_for(lambda: "did not authenticate" in node.log_text(), 10, "%s to reject a peer without a proof" % node)


def test_heirs_keep_the_protection_of_a_lost_node():
    with on_release(LAST, Protected()) as c:
        heirs = [c.add(LAST), c.add(LAST)]
        c.nodes[0].kill()
        for node in heirs:
            swap(node)
            expect_protected(node)
            expect(OLD_FILES <= set(os.listdir(node.dir)), "a rollback needs the files: %s", os.listdir(node.dir))
        c.wait_ready().call("MEMBER", "REMOVE", 1)
        wait_level(c)
        for node in heirs:
            wait_for(lambda: OLD_FILES.isdisjoint(os.listdir(node.dir)), 20, "the removal of the old files")
            node.kill()
        for node in heirs:
            swap(node)
            expect_protected(node)


def join_a_held_cluster(member_version, version):
    with on_release(LAST, Protected(**HOLD), 0 if member_version else 1) as c:
        first, node = c.nodes[0], c.add(version)
        wait_level(c, LEVELS[LAST])
        first.kill()
        swap(node, version)
        expect_protected(node)
        c.login = ("changed",)
        swap(first, member_version, **dict(c.protection, requirepass="changed"))
        expect_protected(node)
        expect(not serves(partial(TlsWire, node.port, c.context), PASSWORD), "the old password still works")


test_a_new_node_joins_the_last_release = partial(join_a_held_cluster, LAST, None)
test_a_new_node_joins_a_held_cluster = partial(join_a_held_cluster, None, None)
test_the_last_release_joins_a_held_cluster = partial(join_a_held_cluster, None, LAST)


def roll_back(joined_as):
    with on_release(LAST, Protected(**HOLD)) as c:
        first, node = c.nodes[0], c.add(joined_as)
        swap(first, **c.protection)
        swap(node)
        c.wait_ready().call("SET", "k", "kept")
        first.kill()
        swap(node, LAST)
        expect_protected(node)
        swap(first, LAST, **c.protection)
        c.wait_ready()
        expect_protected(node)
        expect(node.call("GET", "k") == b"kept", "the data")


test_an_heir_rolls_back_with_its_protection = partial(roll_back, LAST)
test_a_new_node_rolls_back_with_its_protection = partial(roll_back, None)


def test_the_removed_setting_says_what_to_do():
    with closing(Cluster(1)) as c:
        file = Path(c.dir, "holdfast.conf")
        file.write_text("inherit_protection = no\n", "ascii")
        for flags, variables in ((["--config", file], {}), (["--inherit-protection", "no"], {}),
                                 ([], {"HOLDFAST_INHERIT_PROTECTION": "no"})):
            done = subprocess.run([*c.nodes[0].arguments(), *flags, "--check"], env=os.environ | variables,
                                  capture_output=True, text=True, check=False)
            expect(done.returncode == 1 and "it was removed" in done.stderr and "delete it" in done.stderr, "%s", done)


def test_a_password_that_is_edited_with_the_upgrade_is_reported():
    with on_release(LAST, Cluster(1)) as c:
        node = c.nodes[0]
        swap(node, LAST, requirepass="first")
        holdfast(c, "call", "CONFIG", "SET", "requirepass", "leaked", env={"HOLDFAST_PASSWORD": "first"})
        swap(node, requirepass="third")
        login = {"HOLDFAST_PASSWORD": "leaked"}
        wait_for(lambda: "has no effect" in holdfast(c, "status", status=None, env=login), 20, "the finding")
        holdfast(c, "status", status=1, says="rotate default --now", env=login)
