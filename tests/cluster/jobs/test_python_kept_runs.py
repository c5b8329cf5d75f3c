"""A Python worker keeps the steps of the runs that it has left waiting."""
from unittest import mock

from cluster import expect
from job_shell import same
from python_programs import connect


def bytes_of(node, client, name, function, given, others, n_runs=1):
    """Returns the bytes that the node has sent while one worker has executed the runs."""
    def sent():
        return int(node.nodes[0].info("all")["total_net_output_bytes"])

    defined = client.define_workflow(name, function)
    runs = [defined.start(input=given) for _ in range(n_runs)]
    before = sent()
    client.work(defined, *others, until_empty=True)
    n_bytes = sent() - before
    same([run.get().state for run in runs], ["done"] * n_runs)
    return n_bytes


def suspend(w, client, key):
    w.map("pause", client.queue("pauses"), [key], key=key)


def test_the_bytes_of_a_polling_run_grow_only_as_its_rounds_do(node):
    def flow(w, n_rounds):
        for i in range(n_rounds):
            w.step("poll", lambda step: "pending", key=i)
            suspend(w, client, i)

    with connect(node) as client:
        pauses = [(client.queue("pauses"), lambda job: None)]
        few, many = (bytes_of(node, client, f"flow{n}", flow, n, pauses) for n in (5, 20))
        expect(many < 5 * few, "5 rounds took %d bytes, and 20 took %d", few, many)
        for i, (limit, value) in enumerate((("_RUNS_MAX", 1), ("_BYTES_MAX", 10000))):
            with mock.patch("holdfast._kept_runs." + limit, value):
                limited = bytes_of(node, client, f"limited{i}", flow, 20, pauses, 2)
            expect(limited > 3 * many, "with %s, two runs took %d bytes, and one took %d", limit, limited, many)


def test_the_code_cannot_change_what_is_kept(node):
    def flow(w, _):
        values = [w.step("list", lambda step: [1]), *w.map("lists", client.queue("pauses"), [[2]])]
        for i in range(4):
            for value in values:
                value.append(0)
            suspend(w, client, i)
        return values

    with connect(node) as client:
        defined = client.define_workflow("flow", flow)
        run = defined.start()
        client.work(defined, (client.queue("pauses"), lambda job: job.payload), until_empty=True)
        same(run.result(), [[1, 0, 0, 0, 0], [2, 0, 0, 0, 0]])


def test_a_worker_notices_another_run_of_the_same_name(node):
    def flow(w, given):
        first = w.step("first", lambda step: given)
        for i in range(3):
            suspend(w, client, f"{given}{i}")
        return first

    def pause(job):
        """Another worker takes the new run as far as this worker has taken the old one."""
        if job.payload == "old2":
            run.cancel(force=True)
            client.write("WORKFLOW", "DELETE", run.name)
            defined.start(1, "new")
            client.work(defined, (pauses, pause), limit=5)

    with connect(node) as client:
        pauses, defined = client.queue("pauses"), client.define_workflow("flow", flow)
        run = defined.start(1, "old")
        client.work(defined, (pauses, pause), until_empty=True)
        same(run.result(wait=0), "new")
