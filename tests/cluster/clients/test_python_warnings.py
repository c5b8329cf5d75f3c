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
