"""The data quota, and which commands work without space. A full disk and the quota share those rules."""
import os
import re
import shlex
import sys
from typing import Any

import cli
import lua_programs as lua
from cluster import TOP, Cluster, Node, expect, wait_for
from levels import wait_level
from recovery import restart
from wire import ReplyError

sys.path.append(os.path.join(TOP, "tests", "docs"))
from command_entries import VARIABLE, read_sections  # noqa: E402

# The commands that can add data. Every other command must work without space: give its op TRAIT_FREES_SPACE.
REJECTED = """
append bitfield bitop blmove breaker brpoplpush cas copy decr decrby getset hincrby hincrbyfloat hmset hset hsetnx
importjobs incr incrby incrbyfloat limit linsert lmove lpush lpushx lset move mset msetnx persist pfadd pfmerge psetex
queue|put queue|putmany queue|retry queue|retrymany
rename renamenx rpoplpush rpush rpushx sadd schedule|due schedule|run schedule|set sdiffstore set
setbit setex setnx setrange sinterstore smove sunionstore swapdb vappend vincr vpush vset workflow|await
versions|load versions|revert versions|revertprefix
workflow|checkpoint workflow|create workflow|lock workflow|map workflow|onundo workflow|patch workflow|resume
workflow|retry workflow|signal workflow|skip workflow|sleep workflow|start workflow|step xadd
xgroup|create xgroup|createconsumer xgroup|setid xsetid zadd zdiffstore zincrby zinterstore zrangestore zunionstore
""".split()
# These run other commands, and are judged by them.
FRAMES = {"eval", "evalsha", "once", "guard"}


def is_rejected(reply: Any) -> bool:
    return isinstance(reply, ReplyError) and reply.code == "MISCONF"


def last_reply(node: Node, *commands: Any) -> Any:
    with node.wire() as w:
        return [w.pipeline([command])[0] for command in commands][-1]


def set_quota(c: Cluster, size: int) -> None:
    for node in c.nodes:
        node.call("CONFIG", "SET", "data_quota_bytes", size)
        data_bytes(node)


def data_bytes(node: Node) -> int:
    return wait_for(lambda: int(node.info()["data_bytes"]), 20, "the data to be measured")


def test_every_write_command_is_classified() -> None:
    """Sends each command as the first example in its reference does."""
    entries = {e.name.lower().replace(" ", "|"): e for section in read_sections().values() for e in section.entries}
    with Cluster(1, disk_reserve_bytes=1 << 50) as c:
        wait_level(c)
        node, rejected = c.nodes[0], set()
        rows = [row for top in node.call("COMMAND") for row in top[9] or [top]]
        for name in {row[0].decode() for row in rows if {"write", "may_replicate"} & set(row[2])} - FRAMES:
            steps = [shlex.split(VARIABLE.sub("1", command)) for command, _ in entries[name].steps()]
            words = next(words for words in steps if "|".join([*words, ""]).lower().startswith(name + "|"))
            may_block = name.startswith(("b", "xread"))
            if is_rejected(last_reply(node, ["MULTI"], words, ["EXEC"]) if may_block else last_reply(node, words)):
                rejected.add(name)
        expect(rejected == set(REJECTED), "unexpectedly rejected: %s; unexpectedly accepted: %s",
               " ".join(sorted(rejected - set(REJECTED))), " ".join(set(REJECTED) - rejected))


def test_deletes_work_in_every_form() -> None:
    mixed = ["EVAL", "redis.call('DEL', 'kept') redis.pcall('SET', 'new', 1) return 1", 0]
    with Cluster() as c:
        wait_level(c)
        for node in (c.wait_leader(), c.followers()[0]):
            node.call("MSET", *(word for key in "kept a b c d e f p:1".split() for word in (key, "x")))
            node.call("QUEUE", "PUT", "q", "x")
            set_quota(c, 1)
            session = node.call("SESSION", "OPEN", "TTL", 600000)
            token = node.call("LOCK", "ACQUIRE", "l", session)
            expect(last_reply(node, ["MULTI"], ["DEL", "a"], ["PEXPIRE", "b", 0], ["EXEC"]) == [1, 1],
                   "a transaction of deletes")
            sha = node.call("SCRIPT", "LOAD", "return redis.call('DEL', 'c')")
            node.call("ONCE", session, 1, "GUARD", "l", token, "EVALSHA", sha, 0)
            for commands in ([["ONCE", session, 2, *mixed]], [["MULTI"], mixed, ["EXEC"]],
                             [["MULTI"], ["DEL", "kept"], ["INCR", "n"], ["EXEC"]]):
                reply = last_reply(node, *commands)
                expect(is_rejected(reply) and "data_quota_bytes is 1;" in str(reply), "%s returned %s", commands, reply)
            lua.run(c, """
                assert(state.delete("d"))
                assert(state.transaction(function(tx) tx.get("e") tx.delete("e") end))
                assert(state.compare_and_swap("f", "x", nil))
                assert(state.queue("q", { keep = 1 }).pause())""")
            cli.holdfast(c, "del", "--prefix", "p:")
            cli.holdfast(c, "queue", "delete", "q", "--force")
            expect(node.call("KEYS", "*") == [b"kept"], "these keys are left: %s", node.call("KEYS", "*"))
            set_quota(c, 0)
            expect(node.call("ONCE", session, 2, *mixed) == 1, "the session has stored the rejection")
            node.call("DEL", "new")
            node.call("SESSION", "CLOSE", session)


def test_writes_resume_below_the_quota() -> None:
    quota, value = 1 << 20, "v" * 10000
    with Cluster(data_quota_bytes=quota) as c:
        wait_level(c)
        node, other = c.followers()
        node.call("RPUSH", "list", *range(5000))
        data_bytes(c.wait_leader())
        reply = last_reply(node, *(["SET", i, value] for i in range(110)))
        sizes = [int(n) for n in re.findall(r"\d+", str(reply))]
        expect(is_rejected(reply) and sizes[1] == quota < sizes[0] < quota + 2 * len(value),
               "the last write returned %s", reply)
        cli.holdfast(c, "status", status=1, says="so writes are rejected")
        for signum in (9, 15):
            restart(other, signum)
            c.wait_same_state()
            expect({data_bytes(n) for n in c.nodes} == {sizes[0]}, "the size differs after a restart")
        node.call("DEL", 0, 1)
        node.call("SET", "k", "v")
        node.call("FLUSHALL")
        node.call("SET", "k", "v")
        wait_for(lambda: data_bytes(node) == 66, 20, "one small key to remain")
