"""Versions and reverts in the Python client. For both clients: lost replies and permissions."""
from datetime import datetime, timezone

import lua_programs as lua
from cluster import Cluster
from job_shell import losing_reply, same
from python_programs import connect, holdfast, raises


def write(client, key, value, **options):
    """Returns the revision of the write."""
    client.set(key, value, **options)
    return client.versions(key, 1)[0].revision


def test_rules_belong_to_a_namespace(node):
    with connect(node) as outer, connect(node, namespace="in") as client:
        outer.keep_versions("")
        same(client.version_rules(), [])
        client.keep_versions("a", last=5, max_age=90.5)
        client.keep_versions("a", last=7)
        same([(rule.prefix, rule.last, rule.max_age) for rule in client.version_rules()], [("a", 7, 90.5)])
        same([client.stop_versions("a"), client.stop_versions("a"), outer.stop_versions("")], [True, False, True])


def test_values_keep_their_types(node):
    values = ["12", "", b"\xff", False, 1.0, 2**63 - 1, {"a": [None]}]
    with connect(node, namespace="types") as client:
        client.keep_versions("")
        revisions = [write(client, "k", value, ttl=600) for value in values]
        same(repr([version.value for version in reversed(client.versions("k"))]), repr(values))
        v = client.versions("k")[0]
        same((v.user, v.event, v.type, v.ttl, v.has_value), ("default", "set", "json", 600, True))
        for moment in ({"time": v.time}, {"time": datetime.fromtimestamp(v.time, timezone.utc)}, {"ago": 0}):
            same(client.get_at("k", **moment), values[-1])
        for revision, value in zip(revisions, values):
            found = [client.get_at("k", revision=revision), client.revert("k", revision=revision).new, client.get("k")]
            same(repr(found), repr([value] * 3))


def test_a_value_that_is_not_kept_is_not_a_missing_key(node):
    with connect(node, namespace="kept") as client:
        client.keep_versions("")
        leaked = write(client, "token", "leaked")
        client.set("token", "new")
        client.write("HSET", client.key("hash"), "f", "v")
        same(client.get_at("hash", "missing", revision=leaked), "missing")
        same([(version.type, version.has_value) for version in client.versions("hash")], [("hash", False)])
        same(client.erase_versions("token"), 2)
        for key, moment in (("hash", {"ago": 0}), ("hash", {"ago": 86400}), ("token", {"revision": leaked})):
            with raises(holdfast.NoVersion):
                client.get_at(key, "missing", **moment)


def test_a_revert_is_conditional_and_fenced(node):
    with connect(node, namespace="fenced") as client:
        client.keep_versions("")
        client.set("k", 1)
        version = client.set("k", 2)
        same(client.revert("k", dry_run=True), holdfast.Change("k", "set", None, version, 2, 1))
        client.read("VERSIONS", "REVERT", client.key("k"), "dryrun")
        with client.lock("l") as lock:
            client.revert("k", if_version=version, lock=lock)
        for kind, text, call in (
                (holdfast.Refused, "does not have version", lambda: client.revert("k", if_version=version)),
                (holdfast.Lost, "", lambda: client.revert("k", lock=lock)),
                (holdfast.Lost, "", lambda: client.revert_prefix("k", ago=0, lock=lock)),
                (ValueError, "can write", lambda: client.read("VERSIONS", "REVERT", "DRYRUN")),
                (ValueError, "exactly one of", lambda: client.revert("k", revision=1, ago=1)),
                (ValueError, "exactly one of", lambda: client.revert_prefix("k")),
                (TypeError, "time: expected", lambda: client.get_at("k", time="yesterday"))):
            with raises(kind, text):
                call()
        same(client.get("k"), 1)


def test_listings_and_dry_runs_span_pages(node):
    with connect(node, namespace="pages") as client:
        client.keep_versions("")
        for i in range(7):
            good = write(client, "big", str(i) * 2**20)
        same([len(client.versions("big")), len(client.versions("big", 6))], [7, 6])
        client.write("MSET", *[word for i in range(150) for word in (client.key(f"c:{i}"), i)])
        client.write("RPUSH", client.key("c:list"), "x")
        plan = client.revert_prefix("c:", revision=good, dry_run=True)
        same((plan.changed, plan.skipped, plan.changes[0].key, plan.changes[0].action), (150, 1, "c:0", "delete"))
        for options in ({}, {"skip": True, "if_unchanged": good}):
            with raises(holdfast.Refused):
                client.revert_prefix("c:", revision=good, **options)
        same(client.revert_prefix("c:", revision=good, skip=True, if_unchanged=plan.revision),
             holdfast.PrefixRevert(150, 1))


def test_a_change_has_its_lifetimes(node):
    with connect(node) as client:
        client.keep_versions("life")
        client.set("life", 1, ttl=3600)
        client.set("life", 2, ttl=60)
        change = client.revert("life", dry_run=True)
        same([0 < change.old_ttl <= 60 < change.new_ttl <= 3601, change.warning], [True, None])
        same(change, holdfast.Change("life", "set", None, change.version, 2, 1))


def test_a_revert_commits_with_its_job_or_not_at_all(node):
    def handle(job):
        job.complete(None, lambda tx: (tx.increment("n"), tx.revert("k", **job.payload)))

    with connect(node, namespace="jobs") as client:
        client.keep_versions("")
        client.set("k", 1)
        client.set("k", 2)
        queue = client.queue("q", attempts=1)
        ids = [queue.put({"ago": 86400}), queue.put({})]
        queue.work(handle, until_empty=True)
        same([*(queue.get(each).state for each in ids), client.get("n"), client.get("k")], ["dead", "done", 1, 1])


def test_a_revert_whose_reply_is_lost_is_applied_once(node):
    """A second revert would undo the first."""
    with connect(node) as client:
        client.keep_versions("lost")
        client.set("lost", 1)
        client.set("lost", 2)
        with losing_reply(node, b"REVERT") as relay, holdfast.Client(relay.nodes, profile="none") as relayed:
            same([relayed.revert("lost").new, client.get("lost")], [1, 1])
        with losing_reply(node, b"REVERT") as relay:
            program = "print(state.revert('lost').new, state.get('lost'))"
            same(lua.run(node, program, HOLDFAST_NODES=relay.nodes), "2\t2\n")


def test_the_dry_run_of_a_prefix_needs_only_read_permission():
    program = """print(state.revert_prefix('k', { ago = 0, dry_run = true }).changed,
                       select(2, pcall(state.revert, 'k')).code)"""
    with Cluster(1) as c, connect(c) as admin:
        admin.keep_versions("k")
        admin.set("k", 1)
        admin.set("k", 2)
        admin.read("ACL", "SETUSER", "reader", "on", ">secret", "%R~*", "+@all")
        with holdfast.Client(c.addresses(), profile="none", user="reader", password="secret") as client:
            same(client.revert_prefix("k", ago=0, dry_run=True).changed, 0)
            with raises(holdfast.Denied):
                client.revert("k")
        same(lua.run(c, program, HOLDFAST_USER="reader", HOLDFAST_PASSWORD="secret"), "0\tdenied\n")
