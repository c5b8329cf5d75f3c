"""`holdfast queue`, except `work`. The tests play the worker with the server's commands."""
import os
import pty

from cluster import Cluster, expect, wait_for
from job_shell import ESCAPED, HOSTILE, INPUT, NO, REFUSED, TIMED_OUT, USAGE, Shell, losing_reply, same
from job_states import end_job
from levels import wait_level


def ids(jobs):
    return [job["id"] for job in jobs]


def test_put_stores_every_option(node, sh) -> None:
    put = ("queue", "put", "q", '{"a": 1}', "--json", "--id", "j", "--delay", "2h", "--priority", -5, "--group", "g",
           "--batch", "b", "--attempts", 7, "--job-timeout", "90")
    same(sh(*put), "j\n")
    same(sh.json(*put, error=""), [{"id": "j", "created": False}])
    job, = sh.json("queue", "show", "q", "j")
    wanted = {"state": "delayed", "payload": '{"a": 1}', "type": "json", "priority": -5, "group": "g", "batch": "b",
              "attempts": 7, "timeout": 90000, "result": None}
    same({name: job[name] for name in wanted}, wanted)
    same(job["due_in"], 7200000)
    shown = sh.fields("queue", "show", "q", "j")
    expect(shown["timeout"] == "1m30s" and shown["created-at"].endswith("UTC") and "result" not in shown, "%s", shown)

    sh("queue", "put", "q", "-", "--id", "binary", stdin=b"\0\xff\n")
    same(sh.json("queue", "show", "q", "binary")[0]["payload"], {"hex": "00ff0a"})
    sh("queue", "put", "q", "", "--id", "empty")
    same(sh.json("queue", "show", "q", "empty")[0]["payload"], "")
    same(node.call("SESSION", "LIST"), [])


def test_bad_input_changes_nothing(node, sh) -> None:
    for words, status, error in [
            (("put", "q"), USAGE, "PAYLOAD is missing"),
            (("put", "q", "x", "--lines"), USAGE, "omit PAYLOAD"),
            (("put", "q", "--lines", "--id", "j"), USAGE, "--id"),
            (("put", "q", "--lines", "--type", "xml"), USAGE, "'xml'"),
            (("put", "q", "x", "--priority", 1000001), USAGE, "-1000000 to 1000000"),
            (("put", "q", "x", "--delay", "soon"), USAGE, "'soon' for --delay"),
            (("put", "q", "{", "--json"), REFUSED, "json"),
            (("config", "q", "attempts=2", "speed=1"), USAGE, "'speed=1'"),
            (("config", "q", "attempts=0"), USAGE, "from 1 to 1000000"),
            (("config", "q", "keep=1", "keep=2"), USAGE, "twice"),
            (("jobs", "q", "--state", "lost"), USAGE, "'lost'"),
            (("list", "--json"), USAGE, "use --output json"),
            (("retry", "q"), USAGE, "either"),
            (("retry", "q", "j", "--dead"), USAGE, "either"),
            (("retry", "q", "--state", "done"), USAGE, "does not apply"),
            (("wait", "q"), USAGE, "either"),
            (("wait", "q", "j"), NO, "NOTFOUND"),
            (("show", "q", "j"), NO, "no such job: 'j'"),
            (("jobs", "q", "--batch", "b"), NO, "no batch 'b'"),
            *[((verb, "q"), NO, "no such queue: 'q'") for verb in ("show", "jobs", "pause", "config", "delete")]]:
        sh("queue", *words, status=status, error=error)
    large = b"x" * (512 * 1024 + 1)
    sh("queue", "put", "q", "-", stdin=large, status=REFUSED, error="limit: 524288")
    sh("queue", "put", "q", "--lines", stdin=b"a\n\n" + large, status=INPUT, error="line 3 has 524289 bytes")
    sh("queue", "put", "q", "--lines", "--json", stdin=b"1\n" * 10001 + b"{\n", status=INPUT, error="line 10002")
    same(sh("queue", "list", error="no queues"), "")


def test_lines_may_end_with_crlf(node, sh) -> None:
    sh("queue", "put", "q", "--lines", stdin=b"a\r\n\r\nb\rc\nd")
    same([job["payload"] for job in sh.json("queue", "jobs", "q")], ["a", "b\rc", "d"])


def test_long_input_and_listings_take_several_requests(node, sh) -> None:
    sh("queue", "config", "q", "max-jobs=10001")
    lines = b"".join(b"%d\n" % i for i in range(10002))
    put = sh("queue", "put", "q", "--lines", stdin=lines, status=REFUSED, error="lines 1 to 10000 were put").split()
    rows = [line.split() for line in sh("queue", "jobs", "q").splitlines()[1:]]
    same([(row[0], row[-2]) for row in rows], [(job, str(i)) for i, job in enumerate(put)])
    same(len(rows), 10000)

    large = [letter * 500000 for letter in "abcdefghij"]
    same(len(sh("queue", "put", "r", "--lines", "--batch", "b", stdin="\n\n".join(large).encode()).split()), 10)
    same([job["payload"] for job in sh.json("queue", "jobs", "r", "--batch", "b")], large)

    names = ["-%04d" % i for i in range(1000)] + ["0"]  # The second page begins with a name that is like a cursor.
    with node.wire() as w:
        w.call("MULTI")
        for name in names:
            w.call("QUEUE", "CONFIG", name)
        w.call("EXEC")
    same([queue["name"] for queue in sh.json("queue", "list")], names + ["q", "r"])
    same([queue["waiting"] for queue in sh.json("queue", "list", "r")], [10])


def test_retry_cancel_and_remove(node, sh) -> None:
    a, b, done = sh("queue", "put", "q", "--lines", "--batch", "one", stdin=b"a\nb\nc").split()
    other = sh("queue", "put", "q", "d").strip()
    for reason in ("disk full", "no route"):
        end_job(node, "q", "FAIL", reason, "DEAD")
    end_job(node, "q", "COMPLETE", "RESULT", "fine")
    dead = sh("queue", "jobs", "q", "--dead").splitlines()
    expect(len(dead) == 3 and dead[1].endswith("disk full") and dead[2].endswith("no route"), "%s", dead)
    same(ids(sh.json("queue", "jobs", "q", "--batch", "one", "--state", "done")), [done])
    same(len({line.index(" 20") for line in sh("queue", "jobs", "q").splitlines()[1:]}), 1)  # Dates are aligned.

    same(sh("queue", "retry", "q", "--dead"), "2\n")
    same(sh.json("queue", "retry", "q", "--dead"), [{"retried": 0}])
    same(sh("queue", "cancel", "q", "--batch", "one"), "2\n")
    same(ids(sh.json("queue", "jobs", "q", "--state", "waiting")), [other])
    same(sh("queue", "retry", "q", done, a, status=NO, error="it is waiting, active or done"), "1\n")
    same(sh("queue", "remove", "q", a, b, status=NO, error="cancel it first"), "1\n")
    same(sh("queue", "cancel", "q", b, status=NO, error="it does not exist"), "0\n")
    same(sh.fields("queue", "show", "q", "--batch", "one")["done"], "1")

    sh("queue", "delete", "q", status=REFUSED, error="--force")
    sh("queue", "delete", "q", "--force")
    same(sh.json("queue", "list"), [])


def test_settings_and_pause(node, sh) -> None:
    settings = {"attempts": "5", "backoff": "250ms", "max-backoff": "1.5s", "timeout": "10m", "per-group": "2",
                "concurrency": "3", "max-jobs": "4", "keep": "0", "keep-count": "6", "keep-dead": "7d",
                "keep-dead-count": "8", "rate": "9", "rate-period": "1m", "fair": "yes", "ordered": "no", "jitter": "50",
                "start-timeout": "1h"}
    same(sh.fields("queue", "config", "q", *map("=".join, settings.items())), settings)
    same(sh.json("queue", "config", "q")[0]["keep_dead"], 7 * 86400000)
    same(sh.json("queue", "pause", "q") + sh.json("queue", "pause", "q"), [{"changed": True}, {"changed": False}])
    same(sh.fields("queue", "show", "q")["paused"], "yes")
    sh("queue", "resume", "q")
    expect(sh.json("queue", "show", "q")[0]["paused"] is False, "the queue is still paused")


def test_wait_reports_the_outcome(node, sh) -> None:
    good, bad = sh("queue", "put", "q", "--lines", "--batch", "b", stdin=b"x\ny\n").split()
    with node.ticking():
        sh("queue", "wait", "q", good, "--timeout", "20ms", status=TIMED_OUT, error="timed out")
        end_job(node, "q", "COMPLETE", "RESULT", "two\nlines")
        sh("queue", "wait", "q", "--batch", "b", "--timeout", "20ms", status=TIMED_OUT)
    end_job(node, "q", "FAIL", "disk full", "DEAD")
    same(sh("queue", "wait", "q", good), "two\nlines\n")
    same(sh("queue", "wait", "q", bad, status=NO, error="dead; last error: disk full"), "")
    jobs = sh.json("queue", "wait", "q", "--batch", "b", status=NO, error="1 done, 1 dead, 0 canceled")
    same([(job["result"], job["error"]) for job in jobs], [("two\nlines", None), (None, "disk full")])

    sh("queue", "retry", "q", bad)
    end_job(node, "q", "COMPLETE")
    expect("disk full" not in sh("queue", "wait", "q", "--batch", "b"), "a job that is done shows an old error")


def test_users_text_is_escaped(node, sh) -> None:
    sh("queue", "put", HOSTILE, HOSTILE, "--id", HOSTILE)
    end_job(node, HOSTILE, "FAIL", HOSTILE, "DEAD")
    for words, n in [(("list",), 1), (("jobs", HOSTILE), 3), (("show", HOSTILE, HOSTILE), 4)]:
        same(sh("queue", *words).count(ESCAPED), n)
    sh("queue", "wait", HOSTILE, HOSTILE, status=NO, error="last error: " + ESCAPED)
    sh("queue", "wait", HOSTILE, "missing", status=NO, error=r"\xc2\x9b")

    sh("queue", "put", "q", "é" * 100, "--id", "j")
    expect(" " + "é" * 27 + "... " in sh("queue", "jobs", "q"), "a long payload is not cut")
    end_job(node, "q", "COMPLETE", "RESULT", HOSTILE)
    same(os.fsencode(sh("queue", "wait", "q", "j")), HOSTILE + b"\n")
    ours, theirs = pty.openpty()
    sh.finish(sh.start("queue", "wait", "q", "j", stdout=theirs))
    shown = b""
    while shown.count(b"\n") < 2:
        shown += os.read(ours, 1000)
    same(shown.decode(), ESCAPED.replace(r"\x0a", "\r\n") + "\r\n")
    os.close(ours)
    os.close(theirs)


def test_a_lost_reply_does_not_repeat_a_write(node, sh) -> None:
    with losing_reply(node, b"PUT") as lossy:
        same(lossy.json("queue", "put", "q", "a"), [{"id": "auto-1", "created": True}])
    with losing_reply(node, b"PUTMANY") as lossy:
        same(lossy("queue", "put", "q", "--lines", stdin=b"b\nc\n"), "auto-2\nauto-3\n")
    with losing_reply(node, b"CANCEL") as lossy:
        same(lossy("queue", "cancel", "q", "auto-1"), "1\n")
    same(sh.json("queue", "show", "q")[0]["total_put"], 3)


def test_wait_continues_after_a_failover() -> None:
    with Cluster() as c:
        wait_level(c)
        old = c.wait_leader()
        sh = Shell(",".join(node.address() for node in [old] + c.followers()))
        job = sh("queue", "put", "q", "x").strip()
        waiter = sh.start("queue", "wait", "q", job)
        wait_for(lambda: int(old.info("clients")["blocked_clients"]) == 1, 20, "the command to block")
        old.kill()
        end_job(c.wait_leader(not_node=old), "q", "COMPLETE", "RESULT", "ready")
        same(sh.finish(waiter), "ready\n")
