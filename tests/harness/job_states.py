"""Brings jobs and workflow runs into the states that monitoring reports."""
from cluster import Node
from replies import fields, run_all
from sessions import open_session
from wire import Wire

EXPOSED = dict(expose_job_names="yes", expose_job_errors="yes")


def end_job(w: Node | Wire, queue: str, verb: str, *options: object) -> str:
    """Take the next job, and complete it or fail it. Returns its ID."""
    job = fields(w.call("QUEUE", "TAKE", queue, open_session(w)))
    w.call("QUEUE", verb, queue, job["id"], job["token"], *options)
    return str(job["id"].decode(errors="replace"))


def kill_job(w: Wire, queue: str, reason: str, *options: object) -> None:
    w.call("QUEUE", "PUT", queue, "secret payload", "PRIORITY", 1, *options)
    end_job(w, queue, "FAIL", reason, "DEAD")


def start_workflow(w: Wire, name: str, session: int, steps: list[str]) -> tuple[str, int]:
    """Start a run and complete these steps. Returns the name and the token."""
    run = (name, fields(w.call("WORKFLOW", "START", name, session))["token"])
    run_all(w, [command for i, step in enumerate(steps, 1) for command in
                [("WORKFLOW", "STEP", *run, i, step), ("WORKFLOW", "COMPLETE", *run, i, "RESULT", "secret result")]])
    return run


def stop_workflow(w: Wire, name: str, steps: list[str]) -> None:
    """Interrupt a run in its last step."""
    session = open_session(w)
    run = start_workflow(w, name, session, steps[:-1])
    w.call("WORKFLOW", "STEP", *run, len(steps), steps[-1], "IFINTERRUPTED", "STOP")
    w.call("WORKFLOW", "CHECKPOINT", *run, len(steps), "secret checkpoint")
    w.call("SESSION", "CLOSE", session)


def create_one_of_each(w: Wire, name: str, reason: str) -> None:
    kill_job(w, name, reason, "ID", name)
    stop_workflow(w, name, ["build", name])
    w.call("WORKFLOW", "ABORT", *start_workflow(w, "failed", open_session(w), []), reason, "UNDO")
    w.call("SCHEDULE", "SET", name, "@yearly", name, "PAYLOAD", "secret payload")
