"""The Python client refuses an argument that would widen or invert a call, and reads the variables as Lua does."""
import inspect
import os
from unittest import mock

import lua_programs as lua
import python_programs as python
from job_shell import same
from python_programs import connect, holdfast, raises

REQUIRED = {"key": "k", "name": "n", "prefix": "p", "value": 1, "payload": 1, "reason": "r", "handler": print}


def check_flags_of(instance):
    """Every public method must refuse other values for each of its boolean parameters. Returns their number."""
    n_flags = 0
    for method_name, method in inspect.getmembers(instance, inspect.ismethod):
        parameters = inspect.signature(method).parameters.values() if method_name[0] != "_" else ()
        for flag in (each for each in parameters if each.annotation in (bool, bool | None)):
            n_flags += 1
            required = [REQUIRED[each.name] for each in parameters
                        if each.default is each.empty and each.kind is each.POSITIONAL_OR_KEYWORD]
            for value in ("false", 0, *([None] if flag.annotation is bool else [])):
                with raises(TypeError, f"{flag.name}: expected True or False"):
                    method(*required, **{flag.name: value}).__enter__()  # `lock` checks when it is entered.
    return n_flags


def test_a_flag_must_be_true_or_false(node):
    def flow(w, _):
        return [check_flags_of(w), w.step("s", check_flags_of, attempts=1)]

    with connect(node) as client:
        queue, defined = client.queue("q"), client.define_workflow("w", flow)
        run, in_job = defined.start(), []
        queue.put("")
        client.work(defined, (queue, lambda job: in_job.append(check_flags_of(job))), limit=2)
        same((run.result(wait=0), in_job), ([1, 1], [2]))
        same([check_flags_of(each) > 0 for each in (client, queue, run)], [True] * 3)


def test_an_ambiguous_call_is_refused(node):
    with connect(node) as client, client.lock("l") as lock:
        client.keep_versions("")
        version = client.set("k", 1, ttl=60)
        for kind, text, call in (
                (ValueError, "set_ttl(key, 0) removes", lambda: client.set_ttl("k", -3)),
                (ValueError, "set_ttl(key, 0) removes", lambda: client.set_ttl("k", client.get_ttl("missing"))),
                (TypeError, "ttl: expected", lambda: client.set_ttl("k", False)),
                (TypeError, "positional", lambda: client.set("k", 2, 60)),
                (ValueError, "if_unchanged", lambda: client.revert_prefix("", revision=version - 1)),
                (TypeError, "expected a name", lambda: client.revert_prefix(None, revision=version - 1)),
                (ValueError, "omit the *", lambda: client.keep_versions("k*")),
                (ValueError, "rate: expected 1 or more", lambda: client.queue("q", rate=(0, 60))),
                (TypeError, "(count, seconds)", lambda: client.queue("q", rate=(1, None))),
                (TypeError, "(count, seconds)", lambda: client.queue("q", rate=0)),
                (ValueError, "jitter: expected", lambda: client.queue("q", jitter=True)),
                (ValueError, "limit: expected 0 or more", lambda: client.queue("q").work(print, limit=-1)),
                (TypeError, "limit: expected", lambda: client.queue("q").work(print, limit=False)),
                (TypeError, "permits: expected", lambda: client.hold("s", permits=(None, None))),
                (ValueError, "not empty", lambda: lock.execute(" ")),
                (TypeError, "check: expected", lambda: lock.execute("false", check=None)),
                (TypeError, "namespace: expected", lambda: holdfast.Client(node.addresses(), namespace=0))):
            with raises(kind, text):
                call()
        same((client.get("k"), client.get_ttl("k")), (1, 60))
        plan = client.revert_prefix("", revision=version - 1, dry_run=True)
        same(client.revert_prefix("", revision=version - 1, if_unchanged=plan.revision).changed, 1)
        defined = client.define_workflow("w", lambda w, _: w.sleep("s", None))
        run = defined.start()
        client.work(defined, limit=1)
        with raises(holdfast.Stopped, "seconds: expected a number"):
            run.result(wait=0)


def test_false_removes_the_rate_of_a_queue(node):
    with connect(node) as client:
        for rate, wanted in ((5, 60), 5), (None, 5), (False, 0):
            client.queue("q", rate=rate).put("")
            same(holdfast.as_dict(client.read("QUEUE", "INFO", "q"))["rate"] or 0, wanted)


IN_PYTHON = """client.set("k", 1, ephemeral=True); client.hold("l"); client.queue("q").put(1)
client.define_workflow("w").start("r"); client.rate_limit("r", 9, 60); client.once("o", lambda lock: 1)
print("ready"); input()"""
IN_LUA = """print(state.get("k"), not state.try_lock("l"), state.queue("q").get("auto-1").state,
  state.define_workflow("w", error).run("r").get().state, (select(2, state.rate_limit("r", 9, 60))),
  (state.once("o", error)))"""


def test_python_and_lua_read_the_same_variables(node):
    for namespace, database in ("shop", "3"), ("a:b:", ""), ("", "0"):
        variables = {"HOLDFAST_NAMESPACE": namespace, "HOLDFAST_DATABASE": database, "HOLDFAST_TIMEOUT": "1m 30s"}
        program = python.start(node, IN_PYTHON, **variables)
        python.expect_line(program, "ready")
        same(lua.run(node, IN_LUA, **variables).split(), ["1", "true", "waiting", "idle", "7", "1"])
        program.communicate("\n")


def test_a_command_with_a_key_outside_the_namespace_is_refused(node):
    with connect(node, namespace="shop") as client:
        for call in (lambda: client.read("GET", "n"), lambda: client.write("INCR", "n")):
            with raises(ValueError, "client.key(name)"):
                call()
        same((client.write("INCR", client.key("n")), client.read("ECHO", "text"), client.get("n")), (1, "text", 1))


def test_the_argument_password_file_overrides_the_variable_of_the_password(node):
    with mock.patch.dict(os.environ, HOLDFAST_PASSWORD="other"), raises(ValueError, "missing"):
        holdfast.Client(node.addresses(), profile="none", password_file=node.dir + "/missing")
