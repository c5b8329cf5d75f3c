"""Python workers continue the runs that began under the default rules of 0.6, before and after the level rises."""
import contextlib
import copy
import itertools
import json
import math
import operator
import pickle
from decimal import Decimal
from fractions import Fraction
from unittest import mock

from cluster import Cluster, wait_for
from job_shell import same
from python_programs import connect, holdfast, raises


def down(_):
    raise OSError("the host is down")


def begin_older(client, name, function):
    """Records the first steps of a run without STRICT. The function must spell out what 0.6 did by default."""
    def send(_, write, deadline_ms, *words):
        return holdfast.as_dict(write("WORKFLOW", *words))

    defined = client.define_workflow(name, function)
    with mock.patch.object(holdfast.Definition, "_send", send):
        run = defined.start()
        client.work(defined, limit=1)
    return run


def at_both_levels(story):
    """The story is a generator. It yields once, when its runs have begun."""
    with Cluster(1, feature_level_max=6) as c, connect(c) as client:
        at_six, at_seven = story(client, "six"), story(client, "seven")
        next(at_seven)
        same(len(list(at_six)), 1)
        c.nodes[0].call("CONFIG", "SET", "feature_level_max", 0)
        wait_for(lambda: int(c.nodes[0].info("all")["feature_level"]) > 6, 30, "the next feature level")
        same(list(at_seven), [])


def test_a_caught_failure_is_raised_again_and_a_new_one_stops_the_run():
    def story(client, name):
        def flow(w, _, catches=True, **options):
            w.on_undo("refund", log.append)
            with contextlib.suppress(holdfast.Failed if catches else ()):
                w.step("mail", down, **options)
            with contextlib.suppress(holdfast.Timeout):
                w.wait("never", 0, **options)
            if w.wait("approved"):
                with contextlib.suppress(holdfast.Failed):
                    return w.step("ship", lambda step: 1 / (step.attempt - 1))

        log = []
        run = begin_older(client, name, lambda w, _: flow(w, _, on_failure="raise"))
        careless = begin_older(client, name + "-careless", lambda w, _: flow(w, _, on_failure="raise"))
        yield
        run.signal("approved")
        careless.signal("approved")
        defined = client.define_workflow(name, flow)
        same(defined.check(), [])
        client.work(defined, client.define_workflow(name + "-careless", lambda w, _: flow(w, _, False)),
                    until_empty=True)
        with raises(holdfast.Stopped, "step 'mail' failed"):
            careless.result()
        with raises(holdfast.Stopped, "step 'ship' failed"):
            run.result()
        if name == "seven":
            same((run.get().bug, run.retry()), (False, True))
            client.work(defined, until_empty=True)
            same(run.result(), 1.0)
        same(log, [])

    at_both_levels(story)


def test_a_run_that_an_exception_has_failed_finishes_its_undo_steps():
    def story(client, name):
        def flow(w, _, is_first=False):
            reason = None
            w.on_undo("refund", lambda step: log.append(reason))
            try:
                w.step("ship", down, on_failure="raise" if is_first else None)
            except holdfast.Failed:
                reason = "not shipped"
                if is_first:
                    w.fail(reason)
                raise ValueError(reason)

        log = []
        run = begin_older(client, name, lambda w, _: flow(w, _, True))
        yield
        client.work(client.define_workflow(name, flow), until_empty=True)
        same((run.get().state, log), ("failed", ["not shipped"]))

    at_both_levels(story)


def test_an_item_without_a_result_is_true_but_no_number():
    def story(client, name):
        def flow(w, _):
            amounts = w.map("m", fees, ["a", "b"])
            with raises(TypeError, "NO_VALUE is not a number"):
                sum(amount or 0 for amount in amounts)
            return [all(amounts), amounts]

        fees = client.queue(name + "-fees")
        run = begin_older(client, name, flow)
        yield
        client.work(client.define_workflow(name, flow), (fees, lambda job: {"b": 250}.get(job.payload)),
                    until_empty=True)
        same(run.result(), [True, [None, 250]])

    at_both_levels(story)


def test_no_operation_reads_a_missing_value_as_a_number():
    missing = holdfast.NO_VALUE
    binary = [getattr(operator, name) for name in "add sub mul truediv floordiv mod pow lt le gt ge".split()]
    for function, number in itertools.product([*binary, divmod, max], (2, 2.5, Decimal(2), Fraction(1, 2), missing)):
        for arguments in (missing, number), (number, missing):
            with raises(TypeError, "NO_VALUE is not a number"):
                function(*arguments)
    for function in int, float, complex, abs, round, range, operator.neg, math.floor, math.sqrt, "{:.2f}".format:
        with raises(TypeError, "NO_VALUE is not a number"):
            function(missing)
    for function in json.dumps, Decimal, holdfast.as_bytes, "%d".__mod__:
        with raises(TypeError, "NoValue"):
            function(missing)
    same((copy.deepcopy(missing), pickle.loads(pickle.dumps(missing)), {None: 5}[missing]), (None, None, 5))
    same((f"{missing}", json.dumps([missing], default=lambda _: None)), ("holdfast.NO_VALUE", "[null]"))
