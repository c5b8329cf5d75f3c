"""Python's undo functions share the variables of their loop. A run stops only if one would read another value."""
import types
from functools import partial

from job_shell import same
from python_programs import connect, holdfast, raises

log = []
current = None
n_calls = 0


def install(w, host):
    return w.step("install", lambda step: log.append("+" + host) or host, key=host)


def remove(host):
    global n_calls
    n_calls += 1
    log.append("-" + host)


def remove_current(_):
    remove(current)


def plain(w, hosts):
    for host in hosts:
        w.on_undo("remove", lambda step: remove(host), key=host)
        install(w, host)


def by_index(w, hosts):
    i = 0
    while i < len(hosts):
        w.on_undo("remove", lambda step: remove(hosts[i]), key=i)
        install(w, hosts[i])
        i += 1


def in_partial(w, hosts):
    for host in hosts:
        w.on_undo("remove", partial(lambda function, step: function(), lambda: remove(host)), key=host)
        install(w, host)


def in_helper(w, hosts):
    def helper():
        remove(name)

    def register(key):
        w.on_undo("remove", lambda step: helper(), key=key)

    for i, name in enumerate(hosts):
        register(i)
        install(w, name)


def in_method(w, hosts):
    class Remover:
        def run(self, step):
            self.remove()

        def remove(self):
            remove(name)

    for i, name in enumerate(hosts):
        w.on_undo("remove", Remover().run, key=i)
        install(w, name)


def in_attribute(w, hosts):
    context = types.SimpleNamespace()
    for context.host in hosts:
        w.on_undo("remove", lambda step: remove(context.host), key=context.host)
        install(w, context.host)


def in_global(w, hosts):
    global current
    for i, current in enumerate(hosts):
        w.on_undo("remove", remove_current, key=i)
        install(w, current)


def in_map(w, hosts):
    for host in hosts:
        w.map("none", w.queue, [], key=host, undo=lambda item: [host, item])
        install(w, host)


def reset_result(w, hosts):
    for host in hosts:
        with w.lock(host):
            machine = None
            w.on_undo("remove", lambda step: remove(machine), key=host)
            machine = install(w, host)


def later_result(w, hosts):
    for host in hosts:
        w.on_undo("remove", lambda step: remove(machine), key=host)
        machine = install(w, host)


def corrected(w, hosts):
    def deploy(host):
        w.on_undo("remove", lambda step: remove(machine), key=host)
        machine = install(w, host)

    for host in hosts:
        deploy(host)


def run_of(client, name, body):
    """The run fails after the loop."""
    def flow(w, _):
        w.queue = client.queue("items")
        body(w, "abc")
        w.fail("unhealthy")

    log.clear()
    defined = client.define_workflow(name, flow)
    run = defined.start(1)
    client.work(defined, until_empty=True)
    return run


def test_a_run_stops_before_the_second_round_does_any_work(node):
    cases = {plain: "host", by_index: "i", in_partial: "host", in_helper: "name", in_method: "name",
             in_attribute: "host", in_global: "current", in_map: "host", reset_result: "machine"}
    with connect(node) as client:
        for body, variable in cases.items():
            run = run_of(client, body.__name__, body)
            with raises(holdfast.Stopped, f"reads {variable!r}, which its loop assigns again"):
                run.result(wait=0)
            same((body, run.get().bug, log), (body, True, ["+a"]))


def test_corrected_code_continues_the_run(node):
    with connect(node) as client:
        for body, n_installed in (plain, 1), (later_result, 2):
            run = run_of(client, body.__name__, body)
            same((run.get().state, len(log)), ("stopped", n_installed))
            same([each.problem for each in client.define_workflow(body.__name__, lambda w, _: body(w, "abc")).check()],
                 ["bug"])
            client.work(client.define_workflow(body.__name__, lambda w, _: [corrected(w, "abc"), w.fail("no")]),
                        until_empty=True)
            same((run.get().state, log), ("failed", ["+a", "+b", "+c", "-c", "-b", "-a"]))


def test_no_undo_step_runs_with_the_value_of_a_round_that_has_not_registered(node):
    def only_first(w, hosts):
        for i, host in enumerate(hosts):
            if i == 0:
                w.on_undo("remove", lambda step: remove(host))

    with connect(node) as client:
        run = run_of(client, "flow", only_first)
        with raises(holdfast.Stopped, "reads 'host'"):
            run.result(wait=0)
        run.skip(step=1)
        same((run.get().state, log), ("failed", []))


def test_correct_programs_are_undone(node):
    def default_argument(w, hosts):
        for host in hosts:
            w.on_undo("remove", lambda step, host=host: remove(host), key=host)

    def bound_argument(w, hosts):
        for host in hosts:
            w.on_undo("remove", partial(lambda name, step: remove(name), host), key=host)

    def factory(w, hosts):
        def remover(host):
            return lambda step: remove(host)

        for host in hosts:
            w.on_undo("remove", remover(host), key=host)
            w.step("read", lambda step: host, key=host)

    def accumulators(w, hosts):
        def undo(step):
            nonlocal n_left
            n_left -= 1
            counts["n"] -= 1
            remove(installed.pop())

        installed, counts, n_left = [], {"n": 0}, 0
        for i, host in enumerate(hosts):
            w.on_undo("remove", undo, key=i)
            installed += [install(w, host)]
            counts["n"] += 1
            n_left += 1

    def equal_values(w, hosts):
        for host in hosts:
            options, queue = {"prefix": ""}, client.queue("items")

            def helper(name):
                remove(options["prefix"] + name)

            w.on_undo("remove", lambda step: helper(queue and step.key), key=host)

    def results(w, hosts):
        release, is_touched = "none", False
        for host in hosts:
            w.on_undo("remove", lambda step: remove(step.key if is_touched and release == "v2" else "?"), key=host)
            is_touched = bool(install(w, host))
        release = w.step("release", lambda step: "v2")

    def one_registration(w, hosts):
        for name in ["only"]:
            installed = ""
            w.on_undo("remove", lambda step: [remove(host) for host in reversed(installed)], key=name)
            installed = install(w, hosts)

    with connect(node) as client:
        for body in (default_argument, bound_argument, factory, accumulators, equal_values, results, one_registration,
                     corrected):
            run = run_of(client, body.__name__, body)
            same((body, run.get().error, [each for each in log if each[0] == "-"]),
                 (body, "unhealthy", ["-c", "-b", "-a"]))
