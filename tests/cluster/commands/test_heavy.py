"""Heavy commands are slow for their sender, and cause no election. heavy.py has the test at full size."""
import time

import heavy
from cluster import Cluster, expect, wait_for
from faults.switch import SwitchedCluster
from levels import wait_level


def run_cases(c, size):
    failures = []
    heavy.run_cases(c, size, lambda *_: True, lambda text, failure: failure and failures.append("%s: %s" % (text, failure)))
    expect(not failures, "%s", "\n".join(failures))


def test_every_command_has_a_case_that_runs():
    with Cluster(1, request_timeout_ms=60000) as c:
        wait_level(c)
        run_cases(c, heavy.SMALL._replace(n=3000, connections=0))


def test_no_case_disturbs_other_clients_slow():
    with Cluster() as c:
        run_cases(c, heavy.SMALL)
        c.wait_same_state()


def test_a_script_that_outlasts_the_election_timeout_slow():
    """Only heartbeats from inside the script keep the leader."""
    with Cluster(script_timeout_ms=1000, election_timeout_ms=700, request_timeout_ms=60000) as c:
        before = heavy.terms(c)
        with c.wait_leader().wire(60) as w:
            replies = w.pipeline([("EVAL", "while true do end", 0)] * 5)
        expect(all("script stopped" in str(r) for r in replies), "replies: %s", replies)
        c.wait_same_state()
        expect(heavy.terms(c) == before, "there was an election: terms %s became %s", before, heavy.terms(c))


def test_long_reads_keep_the_order_of_their_connection_and_let_others_pass_slow():
    n = 50000
    with Cluster(request_timeout_ms=60000) as c:
        heavy.load(c.wait_leader(), heavy.keys(n))
        for node in c.wait_leader(), c.followers()[0]:
            with node.wire(60) as w, node.wire(60) as bystander:
                replies = w.pipeline([("KEYS", "key:*"), ("GET", "key:1"), ("KEYS", "new"), ("SET", "new", 1), ("KEYS", "new"), ("DEL", "new")])
                expect(len(set(replies[0])) == len(replies[0]) == n, "KEYS returned %d of %d keys", len(replies[0]), n)
                expect(replies[1:] == [b"1", [], "OK", [b"new"], 1], "replies: %s", replies[1:])
                readers = [node.wire(60) for _ in range(40)]
                node.pause()  # So that all requests arrive together.
                for reader in readers:
                    reader.send("KEYS", "?ew")
                bystander.send_raw(b"GET key:1\r\nSET new 1\r\n")  # The SET waits for the reply to the GET.
                node.resume()
                expect([b"new"] in [reader.reply() for reader in readers], "the bystander's GET waited for every KEYS")
                expect([bystander.reply(), bystander.reply(), bystander.call("DEL", "new")] == [b"1", "OK", 1], "the bystander failed")
                for reader in readers:
                    reader.close()


def test_a_slow_channel_pattern():
    channel = "a" * 65000
    with Cluster(request_timeout_ms=20000) as c:
        leader = c.wait_leader()
        with leader.wire() as subscriber:
            subscriber.pipeline([("PSUBSCRIBE", "*" + channel[:30000] + "b"), ("PSUBSCRIBE", "a*")])
            heavy.undisturbed(c, [leader], [("PUBLISH", channel, "hello")])
            expect(subscriber.reply() == [b"pmessage", b"a*", channel.encode(), b"hello"], "the other pattern missed the message")


def mset(n):
    return ["MSET"] + [word for i in range(n) for word in ("key:%d" % i, "v")]


def undisturbed_by_a_long_request(c, leader, commands, most_keys):
    """Runs commands(n) with as many keys as keep the leader busy for about 2 s, and returns the errors.

    That is well above the election timeout. A small trial run sets the number of keys."""
    trial_keys, began = most_keys // 8, time.monotonic()
    errors, _ = heavy.undisturbed(c, [leader], commands(trial_keys))
    n = min(most_keys, int(trial_keys * 2 / (time.monotonic() - began)))
    return errors or heavy.undisturbed(c, [leader], commands(n))[0]


def test_many_patterns_that_do_not_match_slow():
    with Cluster(request_timeout_ms=20000) as c:
        leader = c.wait_leader()
        with leader.wire() as subscriber:
            subscriber.pipeline([("PSUBSCRIBE", "*[x]%d?*" % i) for i in range(1000)])
            undisturbed_by_a_long_request(c, leader, lambda n: [mset(n)], 8000)


def test_notifications_for_many_subscribers_slow():
    with Cluster(request_timeout_ms=20000) as c:
        leader = c.wait_leader()
        subscribers = [leader.wire() for _ in range(400)]
        for subscriber in subscribers:
            subscriber.call("PSUBSCRIBE", "__key*")
        undisturbed_by_a_long_request(c, leader, lambda n: [mset(n)], 8000)
        for subscriber in subscribers:
            expect(subscriber.reply()[0] == b"pmessage", "a subscriber got no notification")
            subscriber.close()


def test_many_keys_of_a_user_with_many_rules_slow():
    with Cluster(request_timeout_ms=20000) as c:
        leader = c.wait_leader()
        wait_level(c)
        leader.call("ACL", "SETUSER", "u", "on", ">p", "+@all", *("~*:app%d:*" % i for i in range(1000)), "~key:*")
        errors = undisturbed_by_a_long_request(c, leader, lambda n: [("AUTH", "u", "p"), ["MGET"] + ["key:%d" % i for i in range(n)]], 40000)
        expect(not errors, "errors: %s", errors)


def test_large_values_on_narrow_links_slow():
    """Each value keeps a link busy for longer than two election timeouts, first to the leader and then from it."""
    with SwitchedCluster(request_timeout_ms=60000) as c:
        leader, before = c.wait_leader(), heavy.terms(c)
        for follower in c.followers():
            c.switch.both_ways(leader.id, follower.id, bytes_per_s=5e6)
        heavy.load(leader, [("SET", "big", "v" * 7000000)])
        for follower in c.followers():
            c.switch.link(leader.id, follower.id)
        errors = heavy.Flood(c.followers(), [("SET", "big", "v" * 7000000)]).run()
        expect(not errors and heavy.terms(c) == before, "errors %s; terms %s became %s", errors, before, heavy.terms(c))


def test_save_among_batches_that_are_cut_short(node):
    """A backup waits for a batch by its sequence number, and each cut skips some numbers."""
    with node.wire(60) as w:
        w.send_raw(b'EVAL "for i = 1, 5e6 do end" 0\r\n' * 10)
        expect(node.call("SAVE", timeout=60) == "OK", "SAVE failed")


def test_unsubscribing_from_everything_slow():
    """The search for each next channel must not pass over all the patterns."""
    n = 60000
    with Cluster() as c:
        leader, before = c.wait_leader(), heavy.terms(c)
        with leader.wire(60) as w:
            for command in "SUBSCRIBE", "PSUBSCRIBE":
                for first in range(0, n, 10000):
                    w.send(command, *("name:%d" % i for i in range(first, first + 10000)))
                    for _ in range(10000):
                        w.reply()
            w.send("UNSUBSCRIBE")
            expect([w.reply() for _ in range(n)][-1][2] == n, "the patterns should remain")
        c.wait_ready()
        expect(heavy.terms(c) == before, "there was an election: terms %s became %s", before, heavy.terms(c))


def test_a_transaction_of_local_commands_with_long_replies():
    with Cluster(request_timeout_ms=20000) as c:
        leader, before = c.wait_leader(), heavy.terms(c)
        with leader.wire(60) as w:
            w.pipeline([("MULTI",)] + [("COMMAND",)] * 9000)
            w.send("EXEC")
            wait_for(lambda: "max_output_bytes" in leader.log_text(), 60, "the client to be cut off")
        with open("/proc/%d/status" % leader.process.pid, encoding="ascii") as status:
            peak_kib = next(int(line.split()[1]) for line in status if line.startswith("VmHWM"))
        expect(peak_kib < 250000, "the node took %d KiB", peak_kib)
        c.wait_ready()
        expect(heavy.terms(c) == before, "there was an election: terms %s became %s", before, heavy.terms(c))


def test_repeated_swapdb_visits_blocked_clients_once(node):
    keys = ["%d:%s" % (i, "x" * 500) for i in range(1000)]
    with node.wire(60) as of_list, node.wire(60) as of_zset, node.wire(60) as w:
        of_list.send("BLPOP", *keys, 0)
        of_zset.send("BZPOPMIN", *keys, 0)
        wait_for(lambda: node.info("clients")["blocked_clients"] == "2", 10, "the waiters")
        w.pipeline([("SELECT", 1), ("RPUSH", keys[1], "element"), ("ZADD", keys[0], 1, "member")])
        replies = w.pipeline([("MULTI",)] + [("SWAPDB", 0, 1)] * 2000 + [("EXEC",)])[-1]
        expect(replies == ["OK"] * 2000, "the last reply is %s", replies[-1])
        w.call("SWAPDB", 0, 1)
        expect(of_list.reply()[1] == b"element" and of_zset.reply()[1] == b"member", "a waiter got something else")


def test_sessions_with_many_locks_expire_in_separate_entries(node):
    n = 8
    with node.wire(60) as w:
        sessions = w.pipeline([("SESSION", "OPEN", "TTL", 4000)] * n)
        for i in range(10):
            w.pipeline([("LOCK", "ACQUIRE", "%d:%d:%d" % (s, i, k), s) for k in range(100) for s in sessions])
    before = int(node.info()["applied_index"])
    node.advance(4)
    entries = int(node.info()["applied_index"]) - before
    expect(entries >= n and not node.call("SESSION", "LIST"), "%d sessions expired in %d entries", n, entries)


def test_more_channel_names_than_a_link_can_carry_slow():
    with Cluster(request_timeout_ms=20000) as c:
        leader, follower = c.wait_leader(), c.followers()[0]
        with leader.wire(60) as subscriber:
            subscriber.call("SUBSCRIBE", "first")
            for i in range(1300):
                name = "%d:" % i + "x" * 60000
                subscriber.call("SUBSCRIBE", name)
            wait_for(lambda: follower.call("PUBSUB", "NUMSUB", "first")[1] == 1, 10, "the subscriber to be counted")
            follower.call("PUBLISH", name, "hello")
            expect(subscriber.reply()[2] == b"hello", "the last channel got no message")
        wait_for(lambda: follower.call("PUBSUB", "CHANNELS") == [], 10, "the follower to forget the subscriber")
