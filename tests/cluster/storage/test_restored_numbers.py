"""No restore, import or recovery reuses a number, exceeds the attempts of a job, or runs jobs before a resume."""
import os
import re
import subprocess
from typing import Any, Iterator

from cli import holdfast
from cluster import BUILD, Cluster, Node, expect
from levels import NEWEST_LEVEL, wait_level
from recordings import unpack
from recovery import GRACE_LOCK, end_waits

WAYS = (("restore", "b.db"), ("restore", "b.db", "--prefix", ""), ("import", "b.jsonl"), ("recover", "b.db"))
SMALL = dict(segment_bytes="64k")


def fields(node: Node, *command: Any) -> dict[str, Any]:
    reply = node.call(*command)
    return {name.decode(): value for name, value in zip(reply[::2], reply[1::2])}


def put(node: Node, queue: str) -> int:
    return int(node.call("QUEUE", "PUT", queue, "x")[0].removeprefix(b"auto-"))


def numbers(node: Node, *queues: str) -> list[int]:
    session = node.call("SESSION", "OPEN", "TTL", 600000)
    found = [put(node, queue) for queue in queues] + [
        node.call("LOCK", "ACQUIRE", "lock", session), node.call("VSET", "key", "x"),
        fields(node, "QUEUE", "TAKE", queues[0], session)["token"],
        fields(node, "WORKFLOW", "START", "run", session)["token"]]
    node.call("SESSION", "CLOSE", session)
    return found


def expect_higher(new: list[int], old: list[int]) -> list[int]:
    expect(all(a > b for a, b in zip(new, old)), "%s came after %s", new, old)
    return new


def save(c: Cluster) -> None:
    holdfast(c, "backup", "b.db")
    holdfast(c, "export", "b.jsonl")


def copies(source: Cluster, ways: tuple[tuple[str, ...], ...], *options: str,
           level: int = NEWEST_LEVEL, resumes: bool = True) -> Iterator[tuple[Node, str]]:
    """For each way, the node of a new cluster with the source's saved data, and the output of the command."""
    for verb, name, *rest in ways:
        c, path, said = Cluster(1, feature_level_max=level, **SMALL), os.path.join(source.dir, name), ""
        if verb == "recover":
            said = holdfast(c, verb, "apply", path, "--into", c.nodes[0].dir, "--members", c.members(), *options)
        with c:
            node = wait_level(c, NEWEST_LEVEL if said else level)
            said = said or holdfast(c, verb, path, *rest, *options)
            if resumes:
                end_waits(node)
                holdfast(c, "queue", "resume", "--all")  # Below level 7, a load makes an ordinary pause.
            yield node, said


def test_every_way_continues_after_the_one_before() -> None:
    for level in (NEWEST_LEVEL, NEWEST_LEVEL - 1):
        with Cluster(1, feature_level_max=level, **SMALL) as c:
            numbers(wait_level(c, level), "old")
            save(c)
            last = numbers(c.nodes[0], "old", "created later")
            for node, _ in copies(c, WAYS, level=level):
                last = expect_higher(numbers(node, "old", "created later"), last)
                expect(fields(node, "QUEUE", "INFO", "old")["total-put"] == 2, "the count of jobs has jumped")


def test_the_backup_of_a_restored_cluster_is_used_twice() -> None:
    with Cluster(1, **SMALL) as c:
        numbers(wait_level(c), "q")
        save(c)
        for first, _ in copies(c, WAYS[:1]):
            save(first.cluster)
            last = numbers(first, "q")
            for node, _ in copies(first.cluster, (WAYS[0], WAYS[0], WAYS[3], WAYS[3])):
                last = expect_higher(numbers(node, "q"), last)


def test_a_recovery_after_keys_were_restored_from_a_clone() -> None:
    with Cluster(1, **SMALL) as c:
        numbers(wait_level(c), "q")
        save(c)
        holdfast(c, "recover", "apply", "b.db", "--into", "clone", "--clone", "--members", c.members())
        holdfast(c, "restore", "clone/state.db", "--prefix", "key", "--replace")
        last = numbers(c.nodes[0], "q")
        for node, _ in copies(c, WAYS[3:]):
            expect_higher(numbers(node, "q"), last)


def test_the_backups_of_old_releases_continue_at_each_served_level() -> None:
    """Version 0.2 had no jobs, and 0.3 took their IDs only from the queue's count."""
    for version, level in (("0.2", NEWEST_LEVEL), ("0.2", NEWEST_LEVEL - 1), ("0.3", NEWEST_LEVEL - 1)):
        with Cluster(1, **SMALL) as c:
            unpack(version, "backup-and-export", c.dir)
            os.rename(c.dir + "/backup", c.dir + "/b.db")
            os.rename(c.dir + "/export", c.dir + "/b.jsonl")
            last = [1000] * 5
            for node, _ in copies(c, WAYS, level=level):
                expect(node.call("GET", "count") == b"9007199254740993", "%s: a key is missing", version)
                last = expect_higher(numbers(node, "q"), last)


def test_a_replaced_queue_repeats_no_id() -> None:
    with Cluster(1, **SMALL) as c:
        node = wait_level(c)
        ids = [put(node, "q")]
        save(c)
        ids += [int(i[5:]) for i in node.call("QUEUE", "PUTMANY", "q", "JOBS", *["raw", "x"] * 500)]
        holdfast(c, "restore", "b.db", "--prefix", "q", "--replace")
        ids.append(put(node, "q"))
        expect(ids == sorted(set(ids)), "the IDs end with %s", ids[-4:])


def test_an_active_attempt_counts_and_paused_queues_wait() -> None:
    with Cluster(1, **SMALL) as c:
        node = wait_level(c)
        session = node.call("SESSION", "OPEN", "TTL", 600000)
        for attempts in (1, 2):
            node.call("QUEUE", "PUT", "q", "x", "ID", attempts, "ATTEMPTS", attempts)
            node.call("QUEUE", "TAKE", "q", session)
        node.call("QUEUE", "PAUSE", "-it's off")
        node.call("SCHEDULE", "SET", "yearly", "0 0 1 1 *", "reports")
        save(c)
        for node, said in copies(c, WAYS, "--paused", resumes=False):
            session = node.call("SESSION", "OPEN", "TTL", 600000)
            expect(node.call("QUEUE", "TAKE", "q", session) is None and
                   fields(node, "SCHEDULE", "GET", "yearly")["paused"], "not paused")
            holdfast(node.cluster, "queue", "resume", "--all", "q", status=2)
            holdfast(node.cluster, "queue", "resume", "--all", "--except", "misspelled", status=1)
            holdfast(node.cluster, "lock", "break", GRACE_LOCK, status=None)
            advice = "\n".join(re.findall(r"(?m)^  holdfast .*resume.*", said))
            subprocess.run(["bash", "-ec", advice], check=True, capture_output=True,
                           env=dict(os.environ, HOLDFAST_NODES=node.address(), PATH=BUILD + ":" + os.environ["PATH"]))
            job = fields(node, "QUEUE", "TAKE", "q", session)
            expect((job["id"], job["attempt"]) == (b"2", 2) and
                   fields(node, "QUEUE", "GET", "q", 1)["state"] == b"dead", "%s", job)
            expect(fields(node, "QUEUE", "INFO", "-it's off")["paused"] and
                   not fields(node, "SCHEDULE", "GET", "yearly")["paused"], said)
