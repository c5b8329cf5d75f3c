"""A transaction that changes jobs is all or nothing, even if the receiving node rejects one of its commands."""
from cluster import Cluster, expect
from logins import says
from members import pairs
from wire import ReplyError


def test_an_invalid_command_aborts_the_transaction():
    with Cluster(1) as c, c.nodes[0].wire() as w:
        def execute(*commands):
            return w.pipeline([("MULTI",), ("INCR", "n"), *commands, ("EXEC",)])[-1]

        w.call("QUEUE", "PUT", "q", "x", "ID", "j")
        session = w.call("SESSION", "OPEN", "TTL", 600000)
        complete = ("QUEUE", "COMPLETE", "q", "j", pairs(w.call("QUEUE", "TAKE", "q", session))["token"])
        guard = ("GUARD", "lock", w.call("LOCK", "ACQUIRE", "lock", session))
        for commands, error in [([complete + ("RESULT", "x" * 300000)], "TOOLARGE"),
                                ([guard + complete + ("RESULT", "{", "TYPE", "json")], "ERR"),
                                ([complete, ("INCRBY", "m", "x")], "ERR value is not an integer"),
                                ([("SELECT", 99), complete], "ERR DB index")]:
            reply = execute(*commands)
            expect(isinstance(reply, ReplyError) and str(reply).startswith(error), "EXEC returned %.200r", reply)
            expect(w.call("GET", "n") is None, "the effect was committed without the completion")
        reply = execute(("INCRBY", "m", "x"), ("QUEUE", "GET", "q", "j", "BRIEF"))
        expect(reply[0] == 1 and pairs(reply[2])["state"] == b"active", "a transaction that only reads jobs: %r", reply)
        expect(execute(complete)[0] == 2, "the completion failed")
        says(w, complete, "COMPLETED")
