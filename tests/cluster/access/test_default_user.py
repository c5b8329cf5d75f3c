"""ACL SETUSER default at nodes whose settings have a password."""
from cluster import expect, wait_for
from levels import NEWEST_LEVEL
from logins import PASSWORD, LockedCluster, says, stranger


def accepted(c):
    """The passwords that each node accepts."""
    c.wait_same_state()
    return [[p for p in (PASSWORD, "new") if stranger(n).pipeline([("AUTH", p)]) == ["OK"]] for n in c.nodes]


def rotate(level):
    with LockedCluster(2, feature_level_max=level) as c, c.nodes[0].wire() as admin, c.nodes[1].wire() as old:
        wait_for(lambda: admin.call("ACL", "SETUSER", "default", "on", "+get"), 20, "the feature level")
        says(admin, "ACL SETUSER default nopass", "ERR nopass would have no effect")
        admin.call("ACL", "SETUSER", "default", ">new")
        says(old, "SET k v", "OK")
        expect(accepted(c) == [[PASSWORD, "new"]] * 2 and admin.call("ACL", "LIST")[0].count(b"#") == 2, "both passwords")
        c.login = ("new",)
        admin.call("ACL", "SETUSER", "default", "<" + PASSWORD)
        admin.call("ACL", "SETUSER", "default", ">new")
        expect(accepted(c) == [["new"]] * 2, "the password from the settings came back")


def test_a_new_password_is_added_to_that_of_the_settings():
    rotate(NEWEST_LEVEL)


def test_the_same_at_level_2():
    rotate(2)


def test_the_password_of_the_settings_can_be_replaced_in_one_command():
    with LockedCluster(1) as c:
        c.nodes[0].call("ACL", "SETUSER", "default", "<" + PASSWORD, ">new")
        c.login = ("new",)
        expect(accepted(c) == [["new"]], "the passwords")
