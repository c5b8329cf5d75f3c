"""A fault on the client's side is named in the first line, with its fix, and is never taken for a lost cluster."""
import contextlib
import json
import os
import subprocess

from certs import Authority, TlsCluster, run
from cluster import HOLDFAST, PATIENCE, Cluster, expect, wait_for
from fakes import fakes
from faults.network import own_network
from web import Scraped

UNAVAILABLE, REFUSED = 3, 5
UNRESOLVABLE = "n1..invalid:7401"  # The resolver rejects the empty label without sending a query.
MISLEADING = ("recover", "replace", "lost", "start the node", "nodes up", " down ")


def output(*words, **environment):
    """The exit status, and both output streams, of a client that has only these variables."""
    inherited = {name: value for name, value in os.environ.items() if not name.startswith("HOLDFAST_")}
    done = subprocess.run([HOLDFAST, "--timeout", "30s", *words], env={**inherited, "HOLDFAST_PROFILE": "none", **environment},
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=120 * PATIENCE, check=False)
    return done.returncode, done.stdout


def all_name(code, cause, fix, responds=True, **environment):
    for command in ("status", "check", "ping", "slow"):
        got, text = output(command, **environment)
        expect(got == code and cause in text.splitlines()[0] and fix in text, "%s: status %d: %s", command, got, text)
        expect(not any(word in text for word in MISLEADING + ("does not respond",) * responds), "%s: %s", command, text)
    report = json.loads(output("status", "-o", "json", **environment)[1])
    expect(report["nodes_unknown"] == report["nodes_listed"] and all(node["unknown"] for node in report["nodes"]), "%s", report)


def without(environment, *names):
    return {name: value for name, value in environment.items() if name not in names}


def test_logins():
    c = Cluster(1, requirepass="secret")
    c.login = ["secret"]
    with c:
        nodes = dict(HOLDFAST_NODES=c.addresses())
        c.nodes[0].call("ACL", "SETUSER", "app", "on", ">hush", "+get", "~*")
        all_name(REFUSED, "is not logged in", "password_file (and user) in the client profile", **nodes)
        all_name(REFUSED, "lacks a permission", "holdfast user change", HOLDFAST_USER="app", HOLDFAST_PASSWORD="hush", **nodes)
        all_name(REFUSED, "password was rejected", "HOLDFAST_PASSWORD_FILE", HOLDFAST_PASSWORD="guess", **nodes)
        os.mkdir(c.dir + "/holdfast")
        with open(profile := c.dir + "/holdfast/client.conf", "w") as f:
            f.write("nodes = localhost:%d\n" % c.nodes[0].peer_port)
        all_name(REFUSED, "is not logged in", "the client profile is " + profile, HOLDFAST_PROFILE=profile, **nodes)
        all_name(REFUSED, "is not logged in", profile + " was not used", HOLDFAST_PROFILE="", XDG_CONFIG_HOME=c.dir, **nodes)


def test_tls():
    with TlsCluster(1, tls_only="yes", tls_client_certs="yes") as c:
        good, foreign = c.client_environment(), Authority(c.dir + "/foreign")
        stranger = foreign.user("app")
        all_name(REFUSED, "does not use TLS", "set HOLDFAST_CA", HOLDFAST_NODES=c.addresses())
        all_name(UNAVAILABLE, "does not trust the CA", "set HOLDFAST_CA", **dict(good, HOLDFAST_CA=foreign.ca))
        all_name(UNAVAILABLE, "not in the node's certificate", "HOLDFAST_NODES", **dict(good, HOLDFAST_NODES="localhost:%d" % c.nodes[0].port))
        all_name(UNAVAILABLE, "certificate is missing", "HOLDFAST_CERT", **without(good, "HOLDFAST_CERT", "HOLDFAST_KEY"))
        all_name(UNAVAILABLE, "or was rejected", "HOLDFAST_CERT", **dict(good, HOLDFAST_CERT=stranger + ".crt", HOLDFAST_KEY=stranger + ".key"))


def test_max_clients():
    with TlsCluster(1) as c, contextlib.ExitStack() as stack:
        wires = [stack.enter_context(c.nodes[0].wire()) for _ in range(2)]
        wires[0].call("CONFIG", "SET", "maxclients", 1)
        for environment in (c.client_environment(), dict(HOLDFAST_NODES=c.addresses()), dict(HOLDFAST_NODES=c.addresses(), HOLDFAST_PASSWORD="x")):
            all_name(UNAVAILABLE, "has reached max_clients", "raise max_clients", **environment)
        wait_for(lambda: "max number of clients" in c.holdfast("get", "k", "--timeout", "300ms", status=None), 10, "the reason")


def test_a_client_with_a_password_tries_the_next_node_at_max_clients():
    with fakes(None, None) as (full, free):
        full.answer = lambda args: b"-ERR max number of clients reached\r\n"
        free.answer = lambda args: b"$5\r\nvalue\r\n"
        run(HOLDFAST, "--nodes", full.address() + "," + free.address(), "--timeout", "30s", "get", "k", says="value", HOLDFAST_PASSWORD="x")


def test_addresses():
    with own_network(), Scraped(1) as c:
        all_name(UNAVAILABLE, "cannot resolve a host name", "DNS", HOLDFAST_NODES=UNRESOLVABLE)
        all_name(UNAVAILABLE, "is not configured", "HOLDFAST_PROFILE", responds=False)
        for port in (c.nodes[0].http, c.nodes[0].peer_port):
            all_name(UNAVAILABLE, "this client", "(the setting listen)", responds=False, HOLDFAST_NODES="127.0.0.1:%d" % port)
        with fakes({"port": 7401}) as (node,):
            node.answer = lambda args: b"-NOAUTH Authentication required.\r\n"
            code, text = output("status")
            expect(code == REFUSED and "not logged in" in text.splitlines()[0] and "7402" not in text, "one default address: %s", text)


def test_some_nodes_reject_the_client():
    no_leader = {"role": "follower", "leader_id": 0}
    for first, code, summary in ((None, 1, "1 of 3 nodes up, 2 unknown (this client is not logged in), leader node 1"),
                                 (no_leader, REFUSED, "1 of 3 nodes up, 2 unknown (this client is not logged in), leader unknown")):
        with fakes(first, None, None) as nodes:
            for node in nodes[1:]:
                node.answer = lambda args: b"-NOAUTH Authentication required.\r\n"
            got, text = output("status", HOLDFAST_NODES=nodes[0].address())
            expect(got == code and text.startswith(summary) and "lost" not in text, "status %d: %s", got, text)


def test_a_member_whose_name_does_not_resolve_is_down_only_if_the_cluster_misses_it():
    for cut, summary, advice in (((), "1 unknown (this client cannot resolve", "DNS"), ([3], "2 of 3 nodes up, leader node 1", "start node 3")):
        with fakes({"cut": cut}, {"cut": cut}, None) as nodes:
            nodes[2].address = lambda: UNRESOLVABLE
            text = output("status", HOLDFAST_NODES=nodes[0].address())[1]
            expect(summary in text.splitlines()[0] and advice in text and ("one-node-is-lost" in text) == bool(cut), "%s", text)


def test_watch():
    with fakes(None) as (node,):
        node.answer = lambda args: b"-NOAUTH Authentication required.\r\n"
        with subprocess.Popen([HOLDFAST, "--nodes", node.address(), "--timeout", "30s", "status", "--watch", "50ms"],
                              stdout=subprocess.PIPE, text=True) as watch:
            line = wait_for(lambda: "unknown" in (line := watch.stdout.readline()) and line, 30, "a summary")
            watch.terminate()
            watch.communicate()
        expect(line == "status unknown: this client is not logged in\n", "%s", line)
