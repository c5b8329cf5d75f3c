"""What machines may ask a node: /metrics, /livez and /readyz, and that they agree with INFO."""
import http.client
import signal
import socket
import time

from cluster import PATIENCE, Cluster, expect, free_ports, wait_for
from web import Scraped, get, samples


def test_numbers_of_all_nodes():
    with Scraped() as c:
        for node in c.nodes:
            for i in range(20):
                node.call("SET", "k%d" % i, "v")
            node.call("GET", "k1")
        c.wait_same_state()
        for node in c.nodes:
            wait_for(lambda: get(node.http, "/readyz")[0] == 200, 15, "%s to be ready" % node)
            m, info = samples(node.http), node.info()
            expect(m["holdfast_ready"] == 1, "n%d is not ready", node.id)
            expect(m['holdfast_commands_total{command="set"}'] == 20, "n%d counts other SETs", node.id)
            expect(m['holdfast_request_seconds_count{family="string"}'] == 21, "n%d times other requests", node.id)
            expect(m["holdfast_commit_seconds_count"] == 20, "n%d counts other batches", node.id)
            expect(m["holdfast_apply_seconds_count"] >= 60, "n%d applied less", node.id)
            expect(0 < m["holdfast_sync_seconds_count"] <= int(info["syncs"]), "n%d has other syncs", node.id)
            expect(m["holdfast_leads"] == (info["role"] == "leader"), "n%d and INFO differ on who leads", node.id)
            expect(m["holdfast_disk_free_bytes"] > m["holdfast_disk_reserve_bytes"] > 0, "n%d knows of no disk", node.id)
            expect(m["holdfast_leaderless_seconds"] == 0, "n%d knows no leader", node.id)
            heard = [m['holdfast_member_last_heard_seconds{member="%d"}' % other.id] for other in c.nodes]
            expect(heard[node.id - 1] == 0 and max(heard) < 60 * PATIENCE, "n%d has heard: %s", node.id, heard)
            expect(m["holdfast_keys"] == int(info["keys"]), "n%d and INFO differ on the keys", node.id)
            expect(int(info["commit_us_p99"]) >= int(info["commit_us_p50"]) > 0, "INFO has no times of commits")


def test_errors_by_code_and_limits():
    """Words that scripts make up are neither told, nor do they crowd out ours."""
    began = int(time.time())
    with Scraped(1, max_clients=77) as c, c.nodes[0].wire() as w:
        w.call("CONFIG", "RESETSTAT")
        w.pipeline([("EVAL", "return redis.error_reply('SECRET%d x')" % i, 0) for i in range(40)])
        w.pipeline([("SET", "k", "v"), ("LPOP", "k"), ("LPOP", "k"), ("INCR", "k")])
        m = samples(c.nodes[0].http)
        errors = {key.split('"')[1]: n for key, n in m.items() if key.startswith("holdfast_errors_total")}
        expect({code: n for code, n in errors.items() if n} == dict(other=40, WRONGTYPE=2, ERR=1), "errors: %s", errors)
        expect(errors["CLUSTERDOWN"] == 0 and m["holdfast_error_replies_total"] == 43, "they do not add up")
        expect(m["holdfast_max_clients"] == 77 and 5 < m["process_open_fds"] < m["process_max_fds"], "its limits")
        expect(began <= m["process_start_time_seconds"] <= time.time(), "its start")


def test_round_trips_and_changes_of_leader():
    def trips(node):
        return {int(key.split('"')[1]) for key in samples(node.http) if key.startswith("holdfast_member_round_trip")}

    with Scraped() as c:
        for node in c.nodes:
            wait_for(lambda: trips(node) == {1, 2, 3} - {node.id}, 15, "%s to time the others" % node)
        before = {node: samples(node.http)["holdfast_leader_changes_total"] for node in c.nodes}
        leader = c.wait_leader()
        leader.kill()
        for node in c.up():
            wait_for(lambda: samples(node.http)["holdfast_leader_changes_total"] > before[node], 15, "a change to count")
            wait_for(lambda: leader.id not in trips(node), 15, "no round trip to the dead")


def test_elections_total_counts_wins():
    with Scraped(2) as c:
        leader, follower = c.wait_leader(), c.followers()[0]
        expect(samples(leader.http)["holdfast_elections_total"] >= 1, "the leader has won no election")
        leader.kill()
        follower.kill()
        follower.start()
        wait_for(lambda: follower.info()["node_role"] == "candidate", 15, "a campaign that cannot succeed")
        expect(samples(follower.http)["holdfast_elections_total"] == 0, "a campaign counts as an election")


def test_ready_tells_why_not():
    with Scraped(2) as c:
        left = c.nodes[0]
        wait_for(lambda: get(left.http, "/readyz") == (200, "ready\n"), 15, "a node that serves to be ready")
        expect(left.info()["readyz"] == "ready", "INFO says %s", left.info()["readyz"])
        c.kill_all_but(left)
        status, why = wait_for(lambda: next((r for r in [get(left.http, "/readyz")] if r[0] != 200), None), 15,
                               "a node without the others to be not ready")
        expect(status == 503 and why.startswith("not ready: "), "it says %d %s", status, why)
        expect(left.info()["readyz"].startswith("not ready: "), "INFO says %s", left.info()["readyz"])
        expect(get(left.http, "/livez") == (200, "alive\n"), "it does not live")
        expect(get(left.http, "/metrics")[0] == 200, "it cannot be scraped")
        for node in c.nodes[1:]:
            node.start()
        wait_for(lambda: get(left.http, "/readyz")[0] == 200, 20, "it to be ready again")


def test_a_connection_is_kept():
    with Scraped(1) as c:
        conn = http.client.HTTPConnection("127.0.0.1", c.nodes[0].http, timeout=10 * PATIENCE)
        conn.connect()
        first = conn.sock
        for path, method, status in [("/livez", "GET", 200), ("/metrics", "GET", 200), ("/", "GET", 404), ("/metrics", "HEAD", 200)]:
            conn.request(method, path)
            reply = conn.getresponse()
            reply.read()
            expect(reply.status == status and conn.sock is first, "%s %s: %d, or it hung up", method, path, reply.status)
        conn.request("GET", "/livez", "x" * 100000)
        expect(conn.getresponse().status == 200, "a body does harm")
        conn.close()


def lives(port):
    try:
        return get(port, "/livez") == (200, "alive\n")
    except OSError:
        return False


def test_a_node_that_waits_for_others_lives():
    """Whoever restarts what does not answer would never let it join."""
    with Cluster(1) as c:
        nobody, port = free_ports(2)
        node = c.newcomer(2)
        node.start(join="127.0.0.1:%d" % nobody, join_token=c.nodes[0].call("MEMBER", "TOKEN").decode(), metrics_listen="127.0.0.1:%d" % port)
        wait_for(lambda: lives(port), 20, "it to say that it lives")
        expect(get(port, "/readyz") == (503, "not ready: starting\n"), "it is ready")
        expect(get(port, "/metrics")[0] == 503, "it has metrics")
        expect(node.kill(signal.SIGTERM) == 0, "TERM did not end it in order")


def test_strangers_at_the_port():
    """Wrong paths and methods, bodies, long heads, silence: answered or closed, and clients notice nothing."""
    with Scraped(1) as c:
        node = c.nodes[0]
        expect(get(node.http, "/")[0] == 404, "/ is there")
        expect(get(node.http, "/metrics", "HEAD") == (200, ""), "HEAD")
        expect(get(node.http, "/metrics", "POST", "x" * 1000)[0] == 405, "POST is taken")
        silent = [socket.create_connection(("127.0.0.1", node.http)) for _ in range(60)]
        expect(node.call("SET", "k", "v") == "OK", "clients notice")
        for s in silent:
            s.close()
        with socket.create_connection(("127.0.0.1", node.http), timeout=20 * PATIENCE) as s:
            try:
                s.sendall(b"GET /" + b"x" * 1000000)
                s.recv(100)
            except OSError:
                pass
        wait_for(lambda: get(node.http, "/livez")[0] == 200, 15, "it to answer again")
        expect(node.call("GET", "k") == b"v", "clients notice")


def test_info_has_used_memory_as_a_percentage_of_its_peak(node):
    """asynq reads this field. Redis prints two decimals and a percent sign."""
    node.call("SET", "k", "v" * 1000000)
    node.call("DEL", "k")
    memory = node.info("memory")
    expected = "%.2f%%" % (100 * int(memory["used_memory"]) / int(memory["used_memory_peak"]))
    expect(memory.get("used_memory_peak_perc") == expected, "expected %s in %s", expected, memory)


def test_info_says_each_name_once(node):
    """Tools take the first line of a name, or the last."""
    node.call("SET", "k", "v")
    names = [line.split(":")[0] for line in node.call("INFO", "everything").decode().split("\r\n") if ":" in line]
    expect(len(names) == len(set(names)), "twice: %s", [n for n in set(names) if names.count(n) > 1])
