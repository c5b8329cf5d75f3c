"""VPUSH, VPOP and VLEN on JSON arrays and Redis lists, and VINCR with TTLNX."""
from cluster import Cluster, expect, wait_for
from logins import LockedCluster, new_user, says, stranger

HOUR_MS = 3600000


def returns(w, command, wanted):
    reply = w.call(*(command.split() if isinstance(command, str) else command))
    expect(reply == wanted, "%.80r returned %.200r, not %.200r", command, reply, wanted)


def events(w, key, start):
    return b" ".join(change[1] for change in w.call("HISTORY", key, "FROM", start)[0]).decode()


def test_items_are_spliced_into_json_arrays():
    with Cluster(1, max_value_bytes=1000) as c, c.nodes[0].wire() as w:
        start = w.call("HISTORY", "", "FROM", 0)[1]
        returns(w, "VPOP a", None)
        returns(w, "VLEN a", 0)
        returns(w, "EXISTS a", 0)
        items = ['a"b', "2 TYPE float", "1e+20 TYPE float", "false TYPE bool", "null TYPE json", '{"k":[1,"]"]} TYPE json']
        for n, item in enumerate(items):
            returns(w, "VPUSH a " + item, n + 1)
            w.call("PEXPIRE", "a", HOUR_MS, "NX")
        returns(w, "GET a", rb'["a\"b",2.0,1e+20,false,null,{"k":[1,"]"]}]')
        for end, item in (("LEFT", rb'"a\"b"'), ("", b'{"k":[1,"]"]}'), ("RIGHT", b"null"), ("LEFT", b"2.0"), ("", b"false")):
            expect(w.call("VPOP", "a", *end.split())[0] == item, "VPOP %s did not return %s", end, item)
        returns(w, "GET a", b"[1e+20]")
        w.call("VPOP", "a")
        returns(w, "GET a", b"[]")
        expect(w.call("PTTL", "a") > 0, "the TTL is gone")
        expect(events(w, "a", start) == "set expire" + " set" * 11, "events: %s", events(w, "a", start))

        for stored, after in (("{}", b'["x"]'), (" [ 1, 2 ] ", b'[1, 2,"x"]')):
            w.call("VSET", "b", stored, "TYPE", "json")
            w.call("VPUSH", "b", "x")
            returns(w, "GET b", after)
        for wrong in ("nan TYPE float", "x TYPE int", "1,2 TYPE json", "[" * 128 + "]" * 128 + " TYPE json", "x TYPE nil", "x y"):
            says(w, "VPUSH b " + wrong, "ERR")
        says(w, ["VPUSH", "b", b"\xff"], "ERR an item of a JSON array")
        says(w, ["EVAL", "return redis.pcall('VPUSH', 'b', '1],[2', 'TYPE', 'json')", 0], "ERR an item of a JSON array")
        says(w, "VPOP b UP", "ERR syntax")
        says(w, ["VPUSH", "b", "x" * 988], "ERR string exceeds")
        says(w, ["VPUSH", "b", "\1" * 200], "ERR string exceeds")
        returns(w, ["VPUSH", "b", "x" * 987], 4)
        for setup in ("SET c [1]", 'VSET c {"a":1} TYPE json', "VSET c 5 TYPE json", "HSET c f v"):
            w.call("DEL", "c")
            w.call(*setup.split())
            for command in ("VPUSH c x", "VPOP c", "VLEN c"):
                says(w, command, "WRONGTYPE")


def test_redis_lists_keep_their_behavior():
    with Cluster(1) as c, c.nodes[0].wire() as w, c.nodes[0].wire() as waiter:
        start = w.call("HISTORY", "", "FROM", 0)[1]
        w.call("RPUSH", "l", "a")
        returns(w, ["VPUSH", "l", b"\xff"], 2)
        returns(w, "VPUSH l 2 TYPE float", 3)
        returns(w, "VLEN l", 3)
        returns(w, "LRANGE l 0 -1", [b"a", b"\xff", b"2"])
        popped = [w.call("VPOP", "l", end)[0] for end in ("LEFT", "RIGHT", "LEFT")]
        expect(popped == [b"a", b"2", b"\xff"], "popped %s", popped)
        returns(w, "EXISTS l", 0)
        expect(events(w, "l", start) == "rpush rpush rpush lpop rpop lpop del", "events: %s", events(w, "l", start))

        waiter.send_raw(b"BLPOP l 0\r\n")
        wait_for(lambda: c.nodes[0].info("clients")["blocked_clients"] == "1", 20, "BLPOP to block")
        w.call("EVAL", "redis.call('RPUSH', 'l', 'old') redis.call('VPUSH', 'l', 'new') redis.call('VPOP', 'l', 'LEFT')", 0)
        expect(waiter.reply() == [b"l", b"new"], "BLPOP did not get the item")


def test_sessions_guards_and_permissions_apply():
    with LockedCluster(1) as c, c.nodes[0].wire() as w:
        session = w.call("SESSION", "OPEN", "TTL", HOUR_MS)
        token = w.call("LOCK", "ACQUIRE", "lock", session)
        for _ in range(2):
            returns(w, ["ONCE", session, 1, "GUARD", "lock", token, "VPUSH", "a", "x"], 1)
        says(w, ["GUARD", "lock", token + 1, "VPOP", "a"], "STALETOKEN")
        w.call("VPUSH", "a", "y" * (1023 * 1024 - 2))
        w.call("VPUSH", "a", "z" * (1023 * 1024 - 1))
        says(w, ["ONCE", session, 2, "VPOP", "a"], "TOOLARGE")
        expect(w.call("VPOP", "a")[0].startswith(b'"z'), "the large item is gone")
        for _ in range(2):
            expect(w.call("ONCE", session, 3, "VPOP", "a")[0].startswith(b'"y'), "the repeated VPOP returned another item")
        returns(w, "VLEN a", 1)

        with new_user(c, c.nodes[0], "producer", "%W~a +@write +@read") as producer:
            returns(producer, "VPUSH a y", 2)
            for command in ("VPOP a", "VPUSH b x", "VLEN b"):
                says(producer, command, "NOPERM")


def test_a_rule_for_one_type_gives_no_access_to_the_other():
    with LockedCluster(1) as c:
        for rules in ("+@list", "+@string", "+@all -@list", "+@all -@string"):
            with new_user(c, c.nodes[0], "user", "~* " + rules) as w:
                for command in ("VPUSH a x", "VPOP a", "VLEN a"):
                    says(w, command, "NOPERM")


def test_ttlnx_sets_only_a_missing_ttl():
    with Cluster(1) as c, c.nodes[0].wire() as w:
        start = w.call("HISTORY", "", "FROM", 0)[1]
        w.call("VINCR", "n", 1)
        w.call("VINCR", "n", 1, "TTLNX", HOUR_MS)
        w.call("VINCR", "n", 1, "TYPE", "float", "TTLNX", 2 * HOUR_MS)
        returns(w, "GET n", b"3")
        expect(0 < w.call("PTTL", "n") <= HOUR_MS, "the second TTL replaced the first")
        expect(events(w, "n", start) == "incrby incrby expire incrby", "events: %s", events(w, "n", start))
        w.call("SET", "text", "x")
        for wrong in ("text 1 TTLNX 1000", "n 1 TTLNX 0", "n 1 TTLNX x", "n 1 TTLNX", "n 1 TTLNX 5 TYPE int"):
            says(w, "VINCR " + wrong, "ERR")
        returns(w, "PTTL text", -1)
        w.call("VINCR", "short", 1, "TTLNX", 1)
        wait_for(lambda: w.call("EXISTS", "short") == 0, 20, "the counter to expire")


def test_the_commands_wait_for_feature_level_3():
    with Cluster(1, feature_level_max=2) as c, stranger(c.nodes[0]) as w:
        for command in ("VPUSH a x", "VPOP a", "VLEN a", "VINCR n 1 TTLNX 5"):
            subject = "this command" if "TTLNX" in command else "the command '%s'" % command.split()[0].lower()
            says(w, command, "ERR %s needs feature level 3" % subject)
        says(w, ["EVAL", "return redis.pcall('VINCR', 'n', 1, 'TTLNX', 5)", 0], "ERR syntax error")
