"""The rule hide-names in scripts, and in a database that is full of other users' keys."""
from cluster import expect, wait_for
from levels import wait_level
from logins import LockedCluster, stranger

RULES = "on", ">pw", "~a:*", "&a:*", "+@all", "hide-names"


def test_a_script_sees_no_more_than_its_caller() -> None:
    with LockedCluster(1, expose_job_names="yes") as c:
        node = wait_level(c)
        node.call("ACL", "SETUSER", "a", *RULES)
        node.call("QUEUE", "PUT", "b:secret", "x")
        wait_for(lambda: b"b:secret" in node.call("INFO", "jobs"), 20, "the census of queues")
        with node.wire() as listener, node.wire() as admin, stranger(node) as w:
            w.call("AUTH", "a", "pw")
            for command in "SUBSCRIBE", "SSUBSCRIBE":
                listener.call(command, "b:secret")
            for query in ("'info', 'everything'", "'pubsub', 'channels'", "'pubsub', 'shardchannels'"):
                for command in "EVAL", "EVAL_RO":
                    script = command, "return redis.call(%s)" % query, 0
                    expect("b:secret" in str(admin.call(*script)), "%s hides a name from an administrator", script)
                    expect("b:secret" not in str(w.call(*script)), "%s shows another user's name", script)
            script = "EVAL", "return redis.call('pubsub', 'numsub', 'b:secret')[2]", 0
            counts = admin.call(*script), w.call(*script)
            expect(counts == (1, 0), "the numbers of subscribers are %s", counts)


def test_randomkey_finds_the_only_visible_key() -> None:
    with LockedCluster(1) as c:
        node = wait_level(c)
        # Long rules make each hidden key expensive, so that one pass takes two thirds of the work limit.
        node.call("ACL", "SETUSER", "a", *RULES, *["~a%d%s" % (i, "x" * 1000) for i in range(10)])
        node.call("MSET", "a:k", 1, *[word for i in range(6500) for word in ("b:%d" % i, 1)])
        with stranger(node) as w:
            w.call("AUTH", "a", "pw")
            replies = w.pipeline([["RANDOMKEY"]] * 5)
            expect(replies == [b"a:k"] * 5, "the replies are %s", replies)
