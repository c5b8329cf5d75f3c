"""The Python client writes to standard error what it cannot raise."""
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


BACKGROUND = """
import contextlib, io

def throw(_):
    raise OSError("disk full")

def undoes(w, function):
    w.on_undo("u", function, attempts=1)
    w.fail("rejected")

def check(name, wanted, entry):
    with contextlib.redirect_stderr(io.StringIO()) as stderr:
        client.work(entry, until_empty=True)
    lines = [line for line in stderr.getvalue().splitlines() if line.startswith(f"job 'j' of queue '{name}'")]
    if len(lines) != len(wanted) or not all(text in line for text, line in zip(wanted, lines)):
        print(name, wanted, lines)

for i, (wanted, handler) in enumerate((
        ([], lambda job: None), (["OSError: disk full"], throw), (["returned False"], lambda job: False),
        (["no use"], lambda job: job.fail("no use")), (["type set"], lambda job: {1}),
        (["Lost"], lambda job: queue.cancel(job.id)))):
    queue = client.queue(f"q{i}", attempts=1)
    queue.put("", id="j")
    check(queue.name, wanted, (queue, handler))

for i, (wanted, function) in enumerate((
        ([], lambda w: w.step("s", lambda step: False) or None),
        (["disk full"], throw), (["rejected"], lambda w: undoes(w, lambda step: None)),
        (["step 's': OSError: disk full", "the run has"], lambda w: w.step("s", throw, attempts=1)),
        (["step 's': no use", "the run has"], lambda w: w.step("s", lambda step: step.fail("no use"), attempts=1)),
        (["step 's': OSError"], lambda w: w.step("s", lambda step: throw(step.complete()))),
        (["rejected", "undo step 'u': OSError: disk full", "stopped"], lambda w: undoes(w, throw)))):
    defined = client.define_workflow(f"w{i}", lambda w, _: function(w))
    defined.start("j")
    check(defined.queue.name, wanted, defined)
"""


def test_a_failure_in_a_worker_names_the_queue_the_job_and_the_error(node):
    same(warnings_of(node, BACKGROUND), [])


def test_a_handler_of_the_logger_replaces_standard_error(node):
    same(warnings_of(node, """logging.getLogger("holdfast").addHandler(logging.NullHandler())
client.queue("q").put("", attempts=1)
print(client.queue("q").work(lambda job: False, limit=1).failed)"""), ["1"])
