"""The Python client warns about calls that keep their result, but would mislead."""
import python_programs as python
from job_shell import same


def warnings_of(node, program):
    return python.run(node, "logging.disable(logging.NOTSET)\n" + program).splitlines()


def test_a_lock_that_is_never_entered_warns_once_per_place(node):
    lines = warnings_of(node, """for _ in range(2):
    client.lock("l")
    with client.lock("l"):
        client.lock("decorates")(print)
kept = client.lock("l")""")
    same([(line.partition(": ")[0], "use `with client." in line) for line in lines],
         [("<string>:6", True), ("<string>:9", True)])


def test_a_failure_that_counts_as_done_warns_once_per_place(node):
    lines = warnings_of(node, """import functools, subprocess
queue = client.queue("q", attempts=1)
for handler, state in ((lambda job: False, "done"), (lambda job: 0, "done"),
                       (functools.partial(lambda value, job: value, False), "done"),
                       (lambda job: holdfast.ExecuteResult(3, "", False), "done"),
                       (lambda job: {"exit_code": 1}, "done"), (lambda job: {"status": 2}, "done"),
                       (lambda job: subprocess.run("false"), "dead")):
    ids = [queue.put(""), queue.put("")]
    queue.work(handler, until_empty=True)
    assert [queue.get(id).state for id in ids] == [state] * 2
for key in ("false", "false", "true"):
    assert client.once(key, lambda lock: subprocess.run(key))[1]
    client.delete(key)""")
    same([(line.partition(": ")[0], "the record of a failure" in line) for line in lines if "cannot store" not in line],
         [("<string>:7", False), ("partial", False), ("<string>:9", True), ("<string>:10", True),
          ("<string>:16", True)])
