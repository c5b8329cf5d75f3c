"""`holdfast queue work`: what a command receives, how attempts end, and that no command outlives its job."""
import contextlib
import os
import signal
import subprocess

import cli
from cluster import HOLDFAST, PATIENCE, Cluster, expect, wait_for
from job_shell import losing_reply, pairs, same
from levels import wait_level
from process_tree import TREE, is_running, read_tree, wait_ended
from replies import fields

WAIT_S = 60 * PATIENCE
TRAPS = "trap 'exit 0' TERM; echo $$; while :; do sleep 0.02; done"


def call(c, *words):
    return c.up()[0].call(*words)


def put(c, payload, *options, queue="q"):
    return call(c, "QUEUE", "PUT", queue, payload, *options)[0]


def job(c, job_id, queue="q"):
    return fields(call(c, "QUEUE", "GET", queue, job_id))


def history(c, job_id):
    return [pairs(each) for each in pairs(call(c, "QUEUE", "GET", "q", job_id, "HISTORY"))[b"history"]]


def expect_job(c, job_id, queue="q", **wanted):
    found = job(c, job_id, queue)
    expect({name: found[name] for name in wanted} == wanted, "expected %s, found %s", wanted, str(found)[:3000])


@contextlib.contextmanager
def worker(c, script, *options, queue="q", **how):
    """A worker in a process group of its own, which runs a shell script."""
    how.setdefault("stderr", subprocess.DEVNULL)
    process = cli.begin(c, "queue", "work", queue, *options, "--", "sh", "-c", script, start_new_session=True, **how)
    try:
        yield process
    finally:
        if process.poll() is None:
            os.killpg(process.pid, signal.SIGCONT)
            process.kill()
        process.wait()
        process.stdout.close()


def touch(c, name):
    open(os.path.join(c.dir, name), "wb").close()


def children(pid):
    with open("/proc/%d/task/%d/children" % (pid, pid), encoding="ascii") as file:
        return [int(word) for word in file.read().split()]


def wait_signals_handled(pid):
    """Waits until a process of the worker, and each one below it, sleeps and has no signal pending."""
    def is_idle():
        with open("/proc/%d/status" % pid, encoding="ascii") as file:
            status = dict(line.split(":", 1) for line in file)
        return int(status["ShdPnd"], 16) == 0 and "sleeping" in status["State"]

    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        if os.path.samefile("/proc/%d/exe" % pid, HOLDFAST):
            wait_for(lambda: not is_running(pid) or is_idle(), 20, "the signal to be handled")
            for child in children(pid):
                wait_signals_handled(child)


def terminate(process, send=os.kill):
    send(process.pid, signal.SIGTERM)
    wait_signals_handled(process.pid)


def test_a_command_gets_its_job_and_decides_the_outcome(node):
    script = """
        case $HOLDFAST_JOB_ID in
        plain) echo "$HOLDFAST_JOB_QUEUE $HOLDFAST_JOB_GROUP $HOLDFAST_JOB_ATTEMPT $HOLDFAST_JOB_TOKEN $HOLDFAST_JOB_PAYLOAD" ;;
        binary|large) printf %s "${HOLDFAST_JOB_PAYLOAD-unset}${HOLDFAST_JOB_GROUP-}"; cat ;;
        noisy) seq 5000 >&2; exit 3 ;;
        killed) kill -9 $$ ;;
        second) test $HOLDFAST_JOB_ATTEMPT = 2 ;;
        littering) setsid sleep 600 & printf $! ;;
        esac"""
    large = b"a" * 300000 + b"end"
    node.call("QUEUE", "CONFIG", "q", "ATTEMPTS", 2, "BACKOFF", 1)
    put(node, "$(exit 1) 'x", "ID", "plain", "GROUP", "g")
    put(node, b"a\0b", "ID", "binary")
    put(node, large, "ID", "large")
    for name in ("noisy", "killed", "second", "littering"):
        put(node, "", "ID", name)
    with node.ticking():
        said = cli.holdfast(node, "queue", "work", "q", "--until-empty", "--", "sh", "-c", script, env=dict(HOLDFAST_JOB_GROUP="stale"))
    line = "q g 1 %d $(exit 1) 'x\n" % job(node, "plain")["token"]
    expect_job(node, "plain", state=b"done", result=line.encode())
    expect(line in said and large.decode() in said and "\n1\n2\n3\n" in said, "the output was not passed on")
    expect_job(node, "binary", result=b"unseta\0b")
    expect_job(node, "large", result=large[-256 * 1024:])
    error = job(node, "noisy")["error"]
    expect(error.startswith(b"the command exited with status 3: ...") and error.endswith(b"4999\n5000"), "%r", error)
    expect_job(node, "killed", state=b"dead", attempt=2, error=b"the command was terminated by signal 9")
    expect_job(node, "second", state=b"done", attempt=2)
    expect(not is_running(int(job(node, "littering")["result"])), "a background process outlived its job")


def test_a_failure_stores_the_end_of_stderr_as_its_trace(node):
    lines = b"\n".join(b"%d" % n for n in range(1, 5001))
    only = put(node, "", "ATTEMPTS", 1)
    cli.holdfast(node, "queue", "work", "q", "--until-empty", "--", "sh", "-c", "seq 5000 >&2; exit 3")
    expect_job(node, only, state=b"dead", error=b"the command exited with status 3: ..." + lines[-2047:])
    same([attempt[b"trace"] for attempt in history(node, only)], [b"..." + lines[-4092:]])


def test_a_job_id_cannot_control_the_terminal(node):
    put(node, "", "ID", "a\x1b\u009b".encode(), "ATTEMPTS", 1)
    with worker(node, "exit 1", "--until-empty", stderr=subprocess.PIPE) as process:
        said = process.communicate(timeout=WAIT_S)[1]
    expect(r"job 'a\x1b\xc2\x9b'" in said, "%r", said)


def test_a_command_that_cannot_start_costs_no_attempt(node):
    first = put(node, "x", "ATTEMPTS", 1)
    with open(os.path.join(node.dir, "script"), "w", encoding="ascii") as script:
        script.write("#!/no/such/interpreter\n")
    cli.holdfast(node, "queue", "work", "empty", "--", "no-such-program", status=127, says="no-such-program: No such file")
    cli.holdfast(node, "queue", "work", "empty", "--", "./script", status=126, says="Permission denied")
    os.chmod(script.name, 0o755)
    cli.holdfast(node, "queue", "work", "q", "--parallel", 2, "--", "./script", status=127, says="releases the job")
    expect_job(node, first, state=b"waiting", attempt=0)
    cli.holdfast(node, "queue", "work", "q", "true", status=2, says="'--'")
    cli.holdfast(node, "queue", "work", "q", "--parallel", 257, "--", "true", status=2, says="limit: 256")
    cli.holdfast(node, "queue", "work", "q", "--ttl", "1ms", "--", "true", status=2, says="100ms to 1d")
    cli.holdfast(node, "queue", "work", "q" * 600, "--", "true", status=5, says="512")


def test_parallel_commands_run_together_and_stop_after_their_number(node):
    meet = 'touch "met-$HOLDFAST_JOB_ID"; while [ "$(ls | grep -c ^met-)" -lt 3 ]; do sleep 0.02; done'
    ids = [put(node, "") for _ in range(7)]
    cli.holdfast(node, "queue", "work", "q", "--parallel", 3, "--stop-after", 5, "--", "sh", "-c", meet)
    states = [job(node, each)["state"] for each in ids]
    expect(states == [b"done"] * 5 + [b"waiting"] * 2, "%s", states)


def test_several_queues_are_served_in_rotation(node):
    script = 'printf "$HOLDFAST_JOB_QUEUE"'
    for queue in "aaaaacc":
        put(node, "", queue=queue)
    same(cli.holdfast(node, "queue", "work", "a", "b", "c", "--until-empty", "--", "sh", "-c", script), "acacaaa")
    with worker(node, script + "; echo", "b", "c", queue="a") as w:
        for queue in "cbba":
            only = put(node, "", queue=queue)
            same(w.stdout.readline(), queue + "\n")
            node.call("QUEUE", "WAIT", queue, only, 20000, timeout=30)
            expect_job(node, only, queue, state=b"done")
    cli.holdfast(node, "queue", "work", *range(64), "--until-empty", "--", "true")
    cli.holdfast(node, "queue", "work", *range(65), "--", "true", status=2, says="limit: 64")
    cli.holdfast(node, "queue", "work", "a", "b", "--", status=2, says="'--' and the command")
    cli.holdfast(node, "queue", "work", "--", "a", "true", status=2, says="expected QUEUE")


def test_a_signal_releases_the_job_even_if_the_command_exits_with_0(node):
    cases = ((signal.SIGTERM, TREE, ()), (signal.SIGINT, "trap 'exit 0' INT; echo $$; while :; do sleep 0.05; done", ("--parallel", 2)))
    only = put(node, "", "ATTEMPTS", 2)
    for signum, script, options in cases:
        with worker(node, script, "--grace", "100ms", *options, preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL)) as w:
            pids = read_tree(w)
            w.send_signal(signum)
            expect(w.wait(WAIT_S) == -signum, "the worker exited with %s", w.returncode)
        expect(not any(map(is_running, pids)), "the command outlived the worker")
        expect_job(node, only, state=b"waiting", attempt=0)
        if not options:  # A second worker may be interrupted while it opens its session, which then expires unused.
            expect(node.call("SESSION", "LIST") == [], "a session was left open")


def test_a_command_that_ignores_the_signal_decides_the_outcome(node):
    script = "trap '' TERM; echo $$; until [ -e go-$HOLDFAST_JOB_QUEUE ]; do sleep 0.02; done; exit $HOLDFAST_JOB_PAYLOAD"
    for queue, status, attempts, state in (("a", 0, 1, b"done"), ("b", 0, 3, b"done"), ("c", 3, 3, b"delayed")):
        node.call("QUEUE", "CONFIG", queue, "ATTEMPTS", attempts, "BACKOFF", 60000)
        first, second = put(node, status, queue=queue), put(node, 0, queue=queue)
        with worker(node, script, "--grace", "1h", queue=queue) as w:
            read_tree(w)
            terminate(w)
            touch(node, "go-" + queue)
            expect(w.wait(WAIT_S) == -signal.SIGTERM, "the worker exited with %s", w.returncode)
        expect_job(node, first, queue, state=state, attempt=1)
        expect_job(node, second, queue, state=b"waiting", attempt=0)


def test_an_interrupted_job_with_one_attempt_is_neither_done_nor_repeated(node):
    cases = (("1h", TRAPS), ("100ms", TREE),
             ("1h", "trap '' TERM; env --default-signal=TERM sh -c 'echo $$; exec sleep 600'; exit 0"))
    for grace, script in cases:
        only = put(node, "", "ATTEMPTS", 1)
        with worker(node, script, "--grace", grace) as w:
            read_tree(w)
            w.terminate()
            w.wait(WAIT_S)
        expect_job(node, only, state=b"dead", attempt=1)
        expect(b"may not have finished" in job(node, only)["error"], "%s", job(node, only))


def test_a_drain_lets_running_commands_finish_and_takes_no_more_jobs(node):
    script = "trap 'exit 0' TERM; echo $$; until [ -e go-$HOLDFAST_JOB_QUEUE ]; do sleep 0.02; done; echo finished"
    for queue, send, parallel, n_jobs in (("a", os.kill, 1, 2), ("b", os.killpg, 1, 2), ("c", os.killpg, 2, 3), ("d", os.kill, 3, 1)):
        ids = [put(node, "", "ATTEMPTS", 1, queue=queue) for _ in range(n_jobs)]
        with worker(node, script, "--drain", "1h", "--grace", "1ms", "--parallel", parallel, queue=queue) as w:
            for _ in ids[:parallel]:
                read_tree(w)
            terminate(w, send)
            touch(node, "go-" + queue)
            same(w.wait(WAIT_S), -signal.SIGTERM)
        for each in ids[:parallel]:
            expect(job(node, each, queue)["result"].endswith(b"finished\n"), "%s", job(node, each, queue))
        for each in ids[parallel:]:
            expect_job(node, each, queue, state=b"waiting", attempt=0)


def test_a_drain_ends_after_its_time_or_at_another_signal(node):
    def terminate_again(w):
        wait_for(lambda: w.terminate() or w.poll() is not None, 20, "the worker to exit")

    def terminate_each_process(w):  # As systemd does by default. The command exits with 0, but has not finished.
        os.kill(children(w.pid)[0], signal.SIGTERM)
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGTERM)

    only = put(node, "")
    for drain, act in (("100ms", lambda w: None), ("1h", terminate_again), ("1h", terminate_each_process)):
        with worker(node, TRAPS, "--drain", drain) as w:
            pid, = read_tree(w)
            terminate(w)
            act(w)
            same(w.wait(WAIT_S), -signal.SIGTERM)
        expect_job(node, only, state=b"waiting", attempt=0)


def test_a_drain_waits_for_the_cluster_to_record_the_outcome(node):
    script = "echo $$; until [ -e go ]; do sleep 0.02; done"
    with worker(node, script, "--drain", "1h", "--ttl", "1h", "--timeout", "200ms", stderr=subprocess.PIPE) as w:
        only = put(node, "")
        read_tree(w)
        terminate(w)
        node.pause()
        touch(node, "go")
        expect(any("retrying" in line for line in w.stderr), "the worker gave up")
        node.resume()
        w.wait(WAIT_S)
        expect_job(node, only, state=b"done", attempt=1)


def test_a_killed_worker_takes_its_command_along(node):
    def kill_inner(w):
        os.kill(children(w.pid)[0], signal.SIGKILL)

    for queue, kill, options in (("outer", subprocess.Popen.kill, ()), ("pool", subprocess.Popen.kill, ("--parallel", 2)),
                                 ("inner", kill_inner, ())):
        only = put(node, "", queue=queue)
        with worker(node, TREE, "--ttl", "1h", *options, queue=queue) as w:
            pids = read_tree(w)
            call(node, "QUEUE", "PAUSE", queue)  # The pool's idle worker could get the job just before it ends too.
            kill(w)
            wait_ended(pids)
        if queue != "inner":  # The surviving half closes the session.
            wait_for(lambda q=queue, j=only: job(node, j, q)["state"] == b"waiting", 20, "the job to return")
        expect_job(node, only, queue, attempt=1)


def hold_next_job(c):
    """Returns the session that holds the job. Closing the session loses the attempt."""
    session = call(c, "SESSION", "OPEN", "TTL", 600000)
    call(c, "QUEUE", "TAKE", "q", session)
    return session


def test_a_job_that_kills_the_whole_worker_dies_alone():
    # In its first attempt, each neighbor runs until it is killed. The poison kills the worker's process group.
    script = """
        touch started-$HOLDFAST_JOB_ID
        if [ $HOLDFAST_JOB_ID != poison ]; then [ $HOLDFAST_JOB_ATTEMPT = 1 ] && exec sleep 600; sleep 0.1; exit; fi
        until [ "$(ls | grep -c ^started-)" = 4 ]; do sleep 0.02; done
        kill -9 -$(cut -d' ' -f5 /proc/$PPID/stat); sleep 600"""
    with Cluster(1) as c:
        for name in ("a", "poison", "b", "c"):
            put(c, "", "ID", name, "ATTEMPTS", 2)
        for status in (-signal.SIGKILL, -signal.SIGKILL, 0):
            with worker(c, script, "--parallel", 4, "--until-empty", "--ttl", "1h") as w:
                same(w.wait(WAIT_S), status)
            for session in c.nodes[0].call("SESSION", "LIST"):
                c.nodes[0].call("SESSION", "CLOSE", pairs(session)[b"id"])
        expect_job(c, "poison", state=b"dead", attempt=2)
        for name in "abc":
            expect_job(c, name, state=b"done", attempt=2)


def test_a_job_waits_to_run_alone_without_being_held(node):
    script = "echo $HOLDFAST_JOB_ID; until [ -e go-$HOLDFAST_JOB_ID ]; do sleep 0.02; done"
    put(node, "", "ID", "long", queue="other")
    put(node, "", "ID", "suspect", "ATTEMPTS", 2)
    node.call("SESSION", "CLOSE", hold_next_job(node))
    node.call("QUEUE", "PAUSE", "q")
    token = job(node, "suspect")["token"]
    with worker(node, script, "other", "--parallel", 4) as w:
        same(w.stdout.readline(), "long\n")
        node.call("QUEUE", "RESUME", "q")
        wait_for(lambda: (found := job(node, "suspect"))["token"] != token and found["state"] == b"waiting", 20, "the release")
        later = [put(node, "", "ID", name, queue="other") for name in ("x", "y")]
        touch(node, "go-long")
        same(w.stdout.readline(), "suspect\n")
        expect_job(node, "long", "other", state=b"done")
        for each in later:
            expect_job(node, each, "other", state=b"waiting", attempt=0)
        touch(node, "go-suspect")
        same(sorted(w.stdout.readline() for _ in later), ["x\n", "y\n"])
    expect_job(node, "suspect", state=b"done", attempt=2)


def test_a_job_that_must_run_alone_does_not_starve_in_a_fair_queue(node):
    script = "echo; case $HOLDFAST_JOB_GROUP in a|c|e) sleep 0.1 ;; esac"
    node.call("QUEUE", "CONFIG", "q", "FAIR", 1)
    put(node, "", "ID", "suspect", "GROUP", "s")
    session = hold_next_job(node)  # With more jobs in its group, each take moves the suspect behind the other groups.
    last = [put(node, "", "GROUP", group) for _ in range(40) for group in "sabcde"][-1]
    with worker(node, script, "--parallel", 4) as w:
        w.stdout.readline()
        node.call("SESSION", "CLOSE", session)
        wait_for(lambda: job(node, "suspect")["state"] == b"done", 60, "the job to run")
        expect_job(node, last, state=b"waiting")


def test_interrupted_takes_neither_lose_nor_repeat_jobs_slow(node):
    script = """
        touch running-$HOLDFAST_JOB_ID; echo $HOLDFAST_JOB_ID >> ran
        [ $HOLDFAST_JOB_ATTEMPT = 1 ] || { sleep 0.01; [ "$(ls | grep -c ^running-)" = 1 ]; }; status=$?
        rm running-$HOLDFAST_JOB_ID; exit $status"""
    suspects = [put(node, "", "ATTEMPTS", 2, "ID", "s%d" % i) for i in range(30)]
    held = [hold_next_job(node) for _ in suspects]
    with worker(node, script, "--parallel", 6, "--until-empty", "--ttl", "1h") as w:
        others = []
        for session, suspect in zip(held, suspects):
            others += [put(node, "", "ATTEMPTS", 1) for _ in range(5)]
            node.call("SESSION", "CLOSE", session)
            node.call("QUEUE", "WAIT", "q", suspect, 20000, timeout=30)
        same(w.wait(WAIT_S), 0)
    with open(os.path.join(node.dir, "ran"), "rb") as ran:
        same(sorted(ran.read().split()), sorted(suspects + others))
    same({job(node, each)["state"] for each in suspects + others}, {b"done"})


def test_the_neighbors_of_a_killed_worker_finish_their_jobs(node):
    victim, neighbor = put(node, ""), put(node, "", "ATTEMPTS", 1)
    with worker(node, "echo $HOLDFAST_JOB_ID $PPID; until [ -e go ]; do sleep 0.02; done", "--parallel", 2) as w:
        supervisors = dict(w.stdout.readline().encode().split() for _ in range(2))
        os.kill(int(supervisors[victim]), signal.SIGKILL)
        wait_for(lambda: len(children(w.pid)) == 1, 20, "the pool to notice")
        wait_signals_handled(w.pid)
        touch(node, "go")
        same(w.wait(WAIT_S), -signal.SIGKILL)
    expect_job(node, neighbor, state=b"done", attempt=1)


def test_cancel_and_timeout_stop_the_command_and_the_worker_goes_on():
    with Cluster(1) as c, worker(c, "echo slow >&2; " + TREE, "--ttl", "1h", "--grace", "200ms") as w:
        canceled = put(c, "")
        pids = read_tree(w)
        c.nodes[0].call("QUEUE", "CANCEL", "q", canceled)
        wait_ended(pids)
        for _ in range(5):  # A busy machine may delay any single kill.
            late = put(c, "", "TIMEOUT", 1000, "ATTEMPTS", 1)
            pids = read_tree(w)
            c.nodes[0].call("QUEUE", "WAIT", "q", late, 60000, timeout=60)
            if not any(map(is_running, pids)) and job(c, late)["error"] != b"the attempt exceeded its timeout":
                break
        expect_job(c, late, state=b"dead", error=b"the command was stopped because of the job's timeout: slow")


def test_a_paused_worker_kills_its_command_and_takes_no_job():
    with Cluster(1) as c, worker(c, TREE, "--ttl", "1500ms") as w:
        only = put(c, "", "ATTEMPTS", 100)
        pids = read_tree(w)
        os.killpg(w.pid, signal.SIGSTOP)
        wait_ended(pids)
        wait_for(lambda: job(c, only)["state"] == b"waiting", 20, "the job to return")
        expect(c.nodes[0].call("QUEUE", "WAIT", "q", only, 300) is None and job(c, only)["state"] == b"waiting", "it took a job")
        os.killpg(w.pid, signal.SIGCONT)
        expect(all(map(is_running, read_tree(w))), "the worker did not continue")


def test_a_worker_that_is_cut_off_kills_its_command_and_comes_back():
    script = "test -e healed && exit; " + TREE
    with Cluster(1) as c, worker(c, script, "--ttl", "1500ms", "--timeout", "300ms", "--stop-after", 2, stderr=subprocess.PIPE) as w:
        only = put(c, "")
        pids = read_tree(w)
        c.nodes[0].pause()
        wait_ended(pids)
        expect(any("retrying" in line for line in w.stderr), "the outage was not reported")
        touch(c, "healed")
        c.nodes[0].resume()
        expect(w.wait(WAIT_S) == 0, "the worker exited with %s: %s", w.returncode, w.stderr.read())
        expect_job(c, only, state=b"done")  # Whether the pause was long enough to count as an outage varies.


def test_a_lost_reply_neither_loses_nor_repeats_a_job(node):
    for word in (b"TAKE", b"COMPLETE"):
        only = put(node, "x", "ATTEMPTS", 1)
        with losing_reply(node, word) as shell:
            expect(shell("queue", "work", "q", "--until-empty", "--", "cat") == "x", "the command did not run once")
        expect_job(node, only, state=b"done", attempt=1)


def test_a_job_that_was_handed_out_just_before_a_signal_is_released(node):
    with losing_reply(node, b"TAKE", hangs=True) as shell:
        only = put(node, "x", "ATTEMPTS", 1)
        w = shell.start("queue", "work", "q", "--", "cat")
        wait_for(lambda: job(node, only)["state"] == b"active", 20, "the job to be taken")
        w.terminate()
        expect(shell.finish(w, status=-signal.SIGTERM) == "", "the command ran")
        expect_job(node, only, state=b"waiting", attempt=0)


def test_a_failover_does_not_disturb_the_command():
    with Cluster(3) as c:
        wait_level(c)
        ids = [put(c, name, "ATTEMPTS", 1) for name in ("a", "b")]
        with worker(c, "cat; echo; until [ -e go ]; do sleep 0.02; done", "--ttl", "1h", "--until-empty") as w:
            expect(w.stdout.readline() == "a\n", "the first job did not start")
            c.wait_leader().kill()
            touch(c, "go")
            expect(w.stdout.read() == "b\n" and w.wait(WAIT_S) == 0, "the worker did not run each job once")
        for each in ids:
            expect_job(c, each, state=b"done", attempt=1)
