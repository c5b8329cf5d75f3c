"""Every function that the Python client runs fails by the same rule, and no reader gets a wrong result."""
import asyncio
import datetime
import itertools
import math
import os
import subprocess
from unittest import mock

import lua_programs as lua
from cluster import BUILD
from job_shell import same
from python_programs import connect, holdfast, raises

NODE_SETTINGS = dict(max_value_bytes="300k")
WITH_PROGRAM = mock.patch.dict(os.environ, HOLDFAST_PROGRAM=BUILD + "/holdfast")


def shell(line, **options):
    return subprocess.run(line, shell=True, capture_output=True, **options)


def generator():
    yield


async def async_generator():
    yield


# Each function gets a lock, a job or a step, and has failed with this text.
FAILURES = [
    ("returned False", lambda _: False),
    ("status 3: no space", lambda _: shell("echo no space >&2; exit 3")),
    ("status 3: no space", lambda _: shell("echo no space >&2; exit 3", text=True)),
    ("status -9", lambda _: subprocess.run("kill -9 $$", shell=True)),
    ("status 4", lambda holder: holder.execute("exit 4")),
    ("status 5", lambda holder: holder.execute("exit 5", check=False)),
    ("not done", lambda _: asyncio.sleep(0)),
    ("not done", lambda _: async_generator()),
    ("not done", lambda _: generator()),
    ("not done", lambda _: (print(host) for host in "ab")),
    ("not done", lambda _: map(print, "ab")),
]
# The result that every reader gets, and a function that has succeeded.
SUCCESSES = [
    *((value, lambda _, value=value: value) for value in (0, "", [], [False], {"success": False}, {"exit_code": 1})),
    ([1, [2]], lambda _: (1, (2,))),
    ({"a": "text"}, lambda _: {"a": b"text"}),
    ({"returncode": 0, "stderr": None, "stdout": None}, lambda _: subprocess.run(["true"])),
    ({"returncode": 0, "stderr": "", "stdout": "v1\n"}, lambda _: shell("echo v1")),
    ({"returncode": 0, "stderr": ""}, lambda _: shell(r"printf '\377'")),
    ({"output": "v1\n", "status": 0, "truncated": False}, lambda holder: holder.execute("echo v1", output=True)),
    ({"status": 0, "truncated": False}, lambda holder: holder.execute("seq 100000", output=True)),
]
UNSTORABLE = [{"at": datetime.date(2027, 1, 1)}, {1: "a"}, {1, 2}, [b"\xff"], [math.nan], 2**64, "x" * 400000,
              holdfast.RateLimit(False, 0, 1)]


def in_once(client, name, function):
    first, ran = client.once(name, function)
    same((ran, client.once(name, print)), (True, (first, False)))
    return first


def in_job(client, name, function):
    queue = client.queue(name, attempts=1)
    queue.put("", id="j")
    queue.work(function, until_empty=True)
    return queue.result("j", wait=0)


def in_run(client, name, function, others=()):
    defined = client.define_workflow(name, function)
    run = defined.start()
    client.work(defined, *others, until_empty=True)
    return run.result(wait=0)


def in_item(client, name, function):
    items = client.queue(name + "-items", attempts=1)
    return in_run(client, name, lambda w, _: w.map("m", items, [1]), [(items, function)])[0]


def in_step(client, name, function):
    return in_run(client, name, lambda w, _: [w.step("s", function, attempts=1)])[0]


def in_workflow(client, name, function):
    with client.lock(name) as lock:
        return in_run(client, name, lambda w, _: function(lock))


def in_undo_step(client, name, function):
    def flow(w, _):
        w.on_undo("u", function, attempts=1)
        w.fail("it was undone")

    return in_run(client, name, flow)


PLACES = [in_once, in_job, in_item, in_step, in_workflow]


def failure_of(place, *arguments):
    try:
        return f"the result is {place(*arguments)!r:.80}"
    except (holdfast.Error, TypeError) as error:
        return str(error)


def test_a_failure_fails_every_kind_of_function(node):
    cases = itertools.product([*PLACES, in_undo_step], FAILURES)
    with WITH_PROGRAM, connect(node) as client:
        for i, (place, (text, function)) in enumerate(cases):
            if place is in_step and text == "returned False":
                text = "the result is False"
            found = failure_of(place, client, f"n{i}", function)
            same((place, text if text in found else found, client.get(f"n{i}")), (place, text, None))


def test_every_reader_gets_the_same_result(node):
    with WITH_PROGRAM, connect(node) as client:
        for i, (place, (wanted, function)) in enumerate(itertools.product(PLACES, SUCCESSES)):
            same((place, place(client, f"n{i}", function)), (place, wanted))
        for i, (_, function) in enumerate(SUCCESSES):
            with raises(holdfast.Failed, "it was undone"):
                in_undo_step(client, f"undo{i}", function)
        same(in_once(client, "none", lambda lock: None), True)


def test_complete_records_what_a_return_would_fail(node):
    with connect(node) as client:
        same(in_job(client, "q", lambda job: job.complete(False) or False), False)
        same(in_step(client, "w", lambda step: step.complete(shell("exit 3")))["returncode"], 3)


def test_a_result_that_cannot_be_stored_is_never_a_success(node):
    with connect(node) as client:
        for i, (place, value) in enumerate(itertools.product(PLACES[1:], UNSTORABLE)):
            found = failure_of(place, client, f"n{i}", lambda _: value)
            same((place, found, "BADRESULT" in found or "cannot store the result" in found), (place, found, True))


def test_once_records_that_its_result_is_missing(node):
    with connect(node) as client:
        for result in (*UNSTORABLE, {"holdfast.unstored": ""}, {"holdfast.result": "t"}):
            same(client.once("k", lambda lock: result, ttl=60), (result, True))
            same((list(client.get("k")), client.get_ttl("k")), (["holdfast.unstored"], 60))
            with raises(holdfast.WrongType, f"({client.get('k')['holdfast.unstored']}); deleting the key runs"):
                client.once("k", print)
            client.delete("k")


def test_once_does_not_repeat_or_misread_a_lua_step(node):
    lua.run(node, "state.once('a', function() return 1, 2 end) state.once('b', function() return { [5] = true } end)")
    with connect(node) as client:
        same(client.once("a", print), (1, False))
        with raises(holdfast.WrongType, "only Lua can read it"):
            client.once("b", print)


def test_the_function_of_once_cannot_write_its_own_key(node):
    with connect(node, namespace="app") as client, connect(node, namespace="other") as other:
        for write in (client.set, client.increment, lambda key, value: client.compare_swap(key, None, value)):
            with raises(ValueError, "return the value instead"):
                client.once("k", lambda lock: write("k", 1))
        same(client.once("k", lambda lock: other.increment("k") + client.increment("n")), (2, True))


def test_only_a_job_or_run_that_is_done_has_a_result(node):
    ends = {"done": lambda w: None, "failed": lambda w: w.fail("no"), "canceled": lambda w: w.wait("go"),
            "idle": lambda w: w.wait("go"), "stopped": lambda w: 1 / 0}
    with connect(node) as client:
        defined = client.define_workflow("w", lambda w, state: ends[state](w))
        runs = {state: defined.start(state, state) for state in ends}
        client.work(defined, limit=len(ends))
        runs["canceled"].cancel(force=True)
        same((runs["done"].get().result, defined.queue.get("done").result), (None, None))
        for state, of_run, of_job in (("failed", holdfast.Failed, holdfast.Canceled),
                                      ("stopped", holdfast.Stopped, holdfast.Failed),
                                      ("canceled", holdfast.Canceled, holdfast.Canceled),
                                      ("idle", holdfast.Refused, holdfast.Refused)):
            same((runs[state].get().state, runs[state].get()), (state, runs[state].get()))
            with raises(of_run, f"workflow 'w:{state}'"):
                runs[state].get().result
            with raises(of_job, f"job '{state}' of queue 'w'"):
                defined.queue.get(state).result
