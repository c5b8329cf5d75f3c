"""members.py - asking a cluster about its members and changing them."""
from cluster import wait_for
from replies import fields
from wire import Lost, ReplyError


def members(node):
    """By id: what MEMBER LIST says."""
    return {m["id"]: m for m in (fields(flat) for flat in node.call("MEMBER", "LIST"))}


def voters(node):
    return sorted(i for i, m in members(node).items() if m["role"] == b"voter")


def insist(cluster, *words, deadline_s=30):
    """Ask any node that answers until it is done; for tests in which nodes die."""

    def done():
        for n in cluster.up():
            try:
                return fields(n.call("MEMBER", *words))
            except Lost:
                continue
            except ReplyError as e:
                if "already" in str(e) or "is not a member" in str(e):
                    return {"id": words[-1]}
        return None

    return wait_for(done, deadline_s, "MEMBER " + " ".join(str(w) for w in words))


def wait_voters(cluster, ids, deadline_s=30):
    wait_for(lambda: all(voters(n) == sorted(ids) for n in cluster.up() if n.id in ids), deadline_s,
             "voters %s" % sorted(ids))


def lead(c, node):
    def led():
        leader = c.leader()
        if leader not in (None, node):
            leader.call("MEMBER", "TRANSFER", node.id)
        return c.leader() is node

    wait_for(led, 15, "%s leads" % node)
