"""Interprets the programs of programs.py, as worker.lua does. workers.py describes its input and output."""
import contextlib
import logging
import subprocess
import sys
from typing import Any

import holdfast

FAILURE: subprocess.CompletedProcess[str] = subprocess.CompletedProcess(["deploy"], 1)


def ask(kind: str, run: str, id: str, job: str = "-") -> str:
    print(kind, run, id, job)
    answer = input()
    if answer == "raise":
        raise OSError("the host is down")
    return str(getattr(holdfast, "no_such_function")()) if answer == "typo" else answer


def run_effect(kind: str, run: str, id: str, job: str = "-") -> object:
    return FAILURE if ask(kind, run, id, job) == "return" else None


def run_check(w: Any, op: dict[str, Any]) -> None:
    if ask("check", w.name, op["id"]) == "write":
        with contextlib.suppress(Exception) if op.get("is_guarded") else contextlib.nullcontext():
            client.increment("written")


def choose_branch(w: Any, op: dict[str, Any]) -> Any:
    code = ask("change", w.name, op["id"])
    if code == "new" and op.get("is_patched"):
        code = "new" if w.patched(op["id"]) else "old"
        print("passed", w.name, op["id"], code)
    return op[code]


def run_step(w: Any, op: dict[str, Any], step: Any) -> object:
    answer = ask("step", w.name, op["id"])
    if answer == "w.fail":
        w.fail("out of stock")
    elif answer == "final":
        step.fail("card declined", final=True)
    elif answer == "return":
        return FAILURE
    return False if op.get("returns_false") else None


def call(w: Any, op: dict[str, Any], token: int) -> Any:
    kind, id, seconds = op["kind"], op["id"], op["ms"] / 1000 if "ms" in op else None
    options = {name: op[name] for name in ("on_failure", "attempts", "if_interrupted", "parallel") if name in op}
    if op.get("on_failure") == "return":
        options["on_failure"] = "raise"
    if "timeout_ms" in op:
        options["timeout"] = op["timeout_ms"] / 1000
    token = token if op.get("has_token") else 0
    if kind == "step":
        return w.step(id, lambda step: run_step(w, op, step), backoff=seconds, **options)
    if kind == "undo":
        return w.on_undo(id, lambda _: run_effect("undo", w.name, id), **options)
    if kind == "map":
        undo = (lambda item: ["undo", *item[1:]]) if op.get("has_undo") else None
        return w.map(id, hosts, [["step", w.name, item["id"], token] for item in op["items"]], undo=undo, **options)
    if kind == "children":
        return w.map(id, flow, [dict(item, token=token) for item in op["items"]], **options)
    if kind == "lock":
        return w.lock(op["lock"], wait=seconds, key=id, **options)
    if kind == "sleep":
        return w.sleep(id, seconds)
    if kind == "wait":
        return w.wait(id, seconds, **options)
    return w.fail("the program says so")


def interpret(w: Any, ops: list[dict[str, Any]], token: int = 0) -> None:
    for op in ops:
        if op["kind"] == "check":
            run_check(w, op)
            continue
        if op["kind"] == "change":
            interpret(w, choose_branch(w, op), token)
            continue
        try:
            value = call(w, op, token)
        except Exception as error:
            if op.get("on_failure") == "return" and isinstance(error, (holdfast.Failed, holdfast.Timeout)):
                print("passed", w.name, op["id"], "failed" if isinstance(error, holdfast.Failed) else "timeout")
            elif not op.get("is_guarded"):
                raise
            continue
        is_empty = all(each is None for each in value) if isinstance(value, list) else not value
        print("passed", w.name, op["id"], "empty" if is_empty else "value")
        if op["kind"] == "lock":
            with value if op.get("unlock") == "with" else contextlib.nullcontext():
                interpret(w, op["ops"], value.token)
            if op.get("unlock") == "call":
                w.unlock(op["lock"])
            if op.get("unlock"):
                print("passed", w.name, op["id"] + "-end", "empty")


def run_program(w: Any, program: dict[str, Any]) -> None:
    ask("start", w.name, program["id"])
    interpret(w, program["ops"])


def run_job(job: Any) -> object:
    kind, run, id, _ = job.payload
    return run_effect(kind, run, id, job.id)


logging.disable()
client = holdfast.Client(name=sys.argv[1], session_ttl=86400, timeout=60)
hosts = client.queue("hosts")
flow: holdfast.Definition = client.define_workflow("flow", run_program)
client.work(flow, (hosts, run_job))
