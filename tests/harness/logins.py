"""logins.py - clusters that ask for a password, and connections of their users."""
from cluster import PATIENCE, Cluster, expect, wait_for
from wire import ReplyError, Wire

PASSWORD = "hush-hush"


class LockedCluster(Cluster):
    login = (PASSWORD,)

    def __init__(self, n=3, **settings):
        super().__init__(n, **dict({"requirepass": PASSWORD}, **settings))


def stranger(node):
    return Wire(node.port, 20 * PATIENCE)


def set_user(c, name, rules):
    """Until all nodes have it."""
    wait_for(lambda: c.wait_leader().call("ACL", "SETUSER", name, *rules.split()), 20, "ACL SETUSER")
    c.wait_same_state()


def new_user(c, node, name, rules):
    set_user(c, name, "reset on >hush-%s %s" % (name, rules))
    w = stranger(node)
    w.call("AUTH", name, "hush-" + name)
    return w


def says(w, command, begins):
    """Its reply as a text must begin so."""
    reply = w.pipeline([command.split() if isinstance(command, str) else command])[0]
    text = reply.decode() if isinstance(reply, bytes) else str(reply)
    expect(text.startswith(begins) and (begins or not isinstance(reply, ReplyError)), "%s: %r, not %r", command, reply, begins)
    return reply
