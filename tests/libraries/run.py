#!/usr/bin/python3
"""run.py [TEXT...] - runs queue and lock libraries on three nodes; with TEXT, only the tests whose names contain it.

  LIBRARY.failover  1,000 jobs. All clients are connected to the leader, which is killed and stays down.
  LIBRARY.local     The same with all clients on a follower, for the libraries that can lose a job with a connection.
  LIBRARY.workers   Every node lists the workers of all nodes.
  bullmq.drain      A backlog of 100,000 jobs is completed without an election.

  lock.LIBRARY.killed  Four contenders. One leader is killed while the lock is held, and one while it changes hands.
  lock.LIBRARY.frozen  The leader is stopped with SIGSTOP while the lock is held, and stays stopped.
  lock.bypassed        Without a lock, the check finds overlapping critical sections.
"""
import contextlib
import functools
import os
import sys
import time
from collections.abc import Callable, Iterator

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "harness"))

import locks  # noqa: E402
from application import Application, kind_of  # noqa: E402
from cluster import Cluster, Failed, Node, expect, wait_for  # noqa: E402
from libraries import LIBRARIES, PYTHON, Library  # noqa: E402
from npm_packages import install_npm_packages  # noqa: E402

JOBS = 1000
DEADLINE_S = 100
DRAIN_DEADLINE_S = 400
LOCAL_REQUEST_TIMEOUT_MS = 8000  # As the guide recommends.
QUIET_S = 10  # The remaining jobs are lost if none has run, and the library's keys have held none, for this long.


@contextlib.contextmanager
def deployment(local: bool = False, facade: bool = False) -> Iterator[tuple[Cluster, Application]]:
    """The guide's first address becomes that of the leader, or that of a follower if `local` is set."""
    timeout_ms = LOCAL_REQUEST_TIMEOUT_MS if local else None
    with Cluster(3, request_timeout_ms=timeout_ms, cluster_facade="yes" if facade else None) as cluster:
        nodes = [*cluster.followers(), cluster.wait_leader()]
        app = Application(os.path.join(cluster.dir, "app"), nodes if local else nodes[::-1], local)
        try:
            yield cluster, app
        except Failed:
            print(app.last_output(), end="")
            raise
        finally:
            app.close()


def wait_supervised(app: Application, condition: Callable[[], bool], what: str) -> None:
    def reached() -> bool:
        app.supervise()
        return condition()

    wait_for(reached, DEADLINE_S, what)


def kill_leader_under_load(cluster: Cluster, app: Application, local: bool) -> None:
    """Submits all jobs, and kills the leader while the producer and the workers are busy."""
    leader = cluster.wait_leader()
    app.submit(range(500))
    wait_supervised(app, lambda: len(app.events("ran")) >= 350, "350 jobs have run")
    expect(cluster.wait_leader() is leader, "the leader changed before it was killed")
    others = int(leader.info("clients")["connected_clients"]) - 1
    expect(local or others >= len(app.workers), "only %d clients are connected to the leader", others)
    expect(app.restarts == 0, "a worker exited before the leader was killed")
    app.submit(range(500, 800))
    wait_supervised(app, lambda: len(app.events("queued")) >= 520, "520 jobs are queued")
    leader.kill()
    app.submit(range(800, JOBS))


def holds_jobs(node: Node, keys: tuple[str, ...]) -> bool:
    """An empty stream still exists, unlike the other types."""
    return any(node.call("XLEN" if node.call("TYPE", key) == "stream" else "EXISTS", key) for key in keys)


def wait_until_finished(app: Application, node: Node, library: Library) -> None:
    ran, last_active = 0, time.monotonic()

    def finished() -> bool:
        nonlocal ran, last_active
        ran_before, ran = ran, len(app.events("ran"))
        if ran > ran_before or not library.job_keys or holds_jobs(node, library.job_keys):
            last_active = time.monotonic()
        return ran == JOBS or time.monotonic() - last_active > QUIET_S

    wait_supervised(app, finished, "all jobs have run")


def failover(library: Library, local: bool) -> str:
    with deployment(local, facade=library.cluster_client and not local) as (cluster, app):
        for command in library.workers:
            app.start_worker(command)
        app.start_producer(library.producer)
        kill_leader_under_load(cluster, app, local)
        wait_supervised(app, lambda: len(app.events("queued")) == JOBS, "all jobs are queued")
        wait_until_finished(app, cluster.wait_leader(), library)
        ran = app.events("ran")
        lost = [f"{job} ({kind_of(job)})" for job in range(JOBS) if job not in ran]
        allowed = 0 if local else library.unsafe_pops
        expect(len(lost) <= allowed, "%d jobs never ran (allowed: %d): %s", len(lost), allowed, ", ".join(lost[:20]))
        cluster.wait_same_state()
        duplicates = sum(ran.values()) - len(ran)
        return f"{len(lost)} lost (allowed: {allowed}), {duplicates} duplicates, {app.restarts} worker restarts"


def run_check(program: list[str], deadline_s: int) -> str:
    """Runs a program that receives the nodes' addresses, and exits with 0 if its check holds."""
    with deployment() as (cluster, app):
        term = cluster.wait_leader().info()["term"]
        app.start_worker([*program, *cluster.addresses().split(",")])
        _, process = app.workers[0]
        wait_for(lambda: process.poll() is not None, deadline_s, f"{' '.join(program)} has exited")
        expect(process.returncode == 0, "%s exited with %d", " ".join(program), process.returncode)
        expect(cluster.wait_leader().info()["term"] == term, "there was an election")
        cluster.wait_same_state()
        return "passed"


def run_deployed(test: Callable[[Cluster, Application], str]) -> str:
    with deployment() as (cluster, app):
        result = test(cluster, app)
        app.close()  # The nodes' states can be compared only after the writes have ended.
        cluster.wait_same_state()
        return result


def all_tests() -> dict[str, Callable[[], str]]:
    tests: dict[str, Callable[[], str]] = {}
    for library in LIBRARIES:
        tests[f"{library.name}.failover"] = functools.partial(failover, library, local=False)
        if library.unsafe_pops:
            tests[f"{library.name}.local"] = functools.partial(failover, library, local=True)
    tests["rq.workers"] = lambda: run_check([PYTHON, "rq_workers.py"], 20)
    tests["bullmq.workers"] = lambda: run_check(["node", "bullmq_checks.js", "workers"], 20)
    tests["bullmq.drain"] = lambda: run_check(["node", "bullmq_checks.js", "drain"], DRAIN_DEADLINE_S)
    for lock in locks.LOCK_LIBRARIES:
        for fault, test in (("killed", locks.killed_leader), ("frozen", locks.frozen_leader)):
            tests[f"lock.{lock.name}.{fault}"] = functools.partial(run_deployed, functools.partial(test, lock))
    tests["lock.bypassed"] = lambda: run_deployed(locks.bypassed)
    return tests


def main(patterns: list[str]) -> int:
    tests = {name: test for name, test in all_tests().items() if not patterns or any(p in name for p in patterns)}
    if not tests:
        sys.exit(f"no test matches {' or '.join(patterns)}; the tests are: {', '.join(all_tests())}")
    install_npm_packages()
    failed = 0
    for name, test in tests.items():
        start = time.monotonic()
        try:
            print(f"ok   {name}: {test()}, {time.monotonic() - start:.0f} s", flush=True)
        except Failed as error:
            print(f"FAIL {name}: {error}", flush=True)
            failed += 1
    print(f"{len(tests) - failed} passed, {failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
