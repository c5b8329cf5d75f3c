"""ACL SETUSER during a rotation, as a provisioning script runs it."""
from cluster import expect
from levels import wait_level
from logins import LockedCluster, stranger

# The commands after the rotation from `old` to `new` has begun, and the passwords that outlive its end.
CASES = [
    (["on >old +@all"], ["new"]),
    ([">hand", ">new"], ["new", "hand"]),
    (["resetpass >hand >new >old"], ["new", "hand"]),
    (["<new", ">new"], ["old", "new"]),
    (["<old", ">old", ">new"], ["old", "new"]),
    (["nopass", ">hand >new"], ["new", "hand"]),
]


def test_a_repeated_password_becomes_neither_old_nor_new() -> None:
    with LockedCluster(1) as c, wait_level(c).wire() as admin:
        for i, (edits, wanted) in enumerate(CASES):
            user = "user%d" % i
            admin.call("ACL", "SETUSER", user, "on", ">old")
            admin.call("ACL", "ROTATE", user, ">new", 600000, "host")
            for rules in edits:
                admin.call("ACL", "SETUSER", user, *rules.split())
            admin.call("ACL", "RETIRE", user)
            valid = [p for p in ("old", "new", "hand") if stranger(c.nodes[0]).pipeline([["AUTH", user, p]]) == ["OK"]]
            expect(valid == wanted, "after %s, the passwords are %s", edits, valid)
