"""Lua workers of a job queue, while leaders die and workers are interrupted or paused."""
import re
import signal

import lua_programs as lua
from cluster import IMPATIENT, Cluster, expect, wait_for
from job_shell import pairs
from logins import LockedCluster, set_user
from python_programs import await_blocked
from sessions import sessions as session_ids

WORKERS, JOBS = 8, 400

COUNTS_JOBS = """
state.configure({ timeout = 60, session_ttl = 60 })
assert(state.queue("q").work(function(job)
  if job.payload == 100 and job.attempt == 1 then
    print("halfway")
    io.read()
  end
  if job.payload % 2 == 0 then
    job.complete(nil, function(tx) tx.increment("even") end)
  end
end, { until_empty = true }))
"""


def queue_info(node):
    return pairs(node.call("QUEUE", "INFO", "q"))


def test_each_job_counts_once_when_the_leader_is_killed():
    with Cluster(**IMPATIENT) as c:
        leader = c.wait_leader()
        lua.run(c, "local t = {} for i = 1, %d do t[i] = i end assert(state.queue('q').put_many(t, { batch = 'b' }))" % JOBS)
        coordinator = lua.start(c, "print(assert(state.queue('q').batch('b').wait(600)).done)")
        taker = lua.start(c, "local job = assert(state.queue('other').take(600)) print(job.payload, job.attempt)")
        await_blocked(c, 2)
        workers = [lua.start(c, COUNTS_JOBS)]
        lua.expect_line(workers[0], "halfway")
        workers += [lua.start(c, COUNTS_JOBS) for _ in range(WORKERS - 1)]
        wait_for(lambda: queue_info(leader)[b"done"] > 120, 20, "more jobs to be done")
        leader.kill()
        for worker in workers:
            lua.finish(worker)
        leader = c.wait_leader()
        leader.call("QUEUE", "PUT", "other", "late")
        expect(lua.finish(coordinator) == "%d\n" % JOBS, "the coordinator did not see all jobs done")
        expect(lua.finish(taker) == "late\t1\n", "the blocked take did not survive")
        expect(int(leader.call("GET", "even")) == JOBS // 2, "a job's effect was lost or doubled")
        expect(queue_info(leader)[b"total-failed"] == 0, "an attempt has failed")


def test_a_worker_keeps_its_session_alive_and_replaces_a_lost_one():
    with Cluster(1) as c:
        node = c.wait_leader()
        worker = lua.start(c, """
            state.configure({ session_ttl = 1 })
            local counts = assert(state.queue("q").work(function(job)
              print(job.attempt)
              io.read()
              job.complete(nil, function(tx) tx.increment("n") end)
            end, { limit = 2 }))
            print(counts.done, counts.lost)""")
        await_blocked(c, 1)
        [first] = session_ids(node)
        node.call("SESSION", "CLOSE", first)
        wait_for(lambda: session_ids(node) and node.info("clients")["blocked_clients"] == "1", 20, "the worker to wait in a new session")
        sessions = session_ids(node)
        node.call("QUEUE", "PUT", "q", "x", "ID", "j", "DELAY", 1200)
        lua.expect_line(worker, "1")
        expect(node.call("QUEUE", "WAIT", "q", "j", 1200) is None, "the job has finished")
        expect(queue_info(node)[b"active"] == 1 and session_ids(node) == sessions, "the session was not kept alive")
        worker.send_signal(signal.SIGSTOP)
        wait_for(lambda: queue_info(node)[b"waiting"] == 1, 20, "the job to return")
        worker.send_signal(signal.SIGCONT)
        output = lua.finish(worker)
        expect(re.fullmatch(r"holdfast: .*job 'j' of queue 'q', attempt 1: .*\n2\n1\t1\n", output),
               "the worker did not report the loss, and go on with a new session: %r", output)
        expect(int(node.call("GET", "n")) == 1, "the lost attempt has committed its effect")


def test_ctrl_c_releases_the_job_and_ends_a_wait(node):
    node.call("QUEUE", "PUT", "q", "x")
    for transport in ("native", "bridge"):
        variables = {"HOLDFAST_TRANSPORT": transport, "HOLDFAST_PROGRAM": lua.BUILD + "/holdfast"}
        worker = lua.start(node, "state.queue('q').work(function(job) print(job.attempt) while true do end end)", **variables)
        lua.expect_line(worker, "1")
        worker.send_signal(signal.SIGINT)
        expect("interrupted!" in lua.finish(worker, 1), "the interrupt was not raised")
        info = queue_info(node)
        expect((info[b"waiting"], info[b"total-failed"]) == (1, 0), "with %s, the job was not released", transport)
    worker = lua.start(node, "print((pcall(state.queue('empty').work, print))) io.read()")
    await_blocked(node, 1)
    worker.send_signal(signal.SIGINT)
    lua.expect_line(worker, "false")
    expect(not session_ids(node), "the interrupted wait can still take a job")
    lua.finish(worker)


def test_a_reader_can_count_jobs_despite_the_options_of_its_queue():
    with LockedCluster(1) as c:
        set_user(c, "reader", "reset on >secret ~* +@read +@connection")
        output = lua.run(c, """
            local q = state.queue("q", { attempts = 5 })
            print(q.counts().waiting, #q.jobs("dead"), select(2, pcall(q.work, print)).code)""",
            HOLDFAST_USER="reader", HOLDFAST_PASSWORD="secret")
        expect(output == "0\t0\tdenied\n", "the reader printed %r", output)
