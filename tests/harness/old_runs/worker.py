"""The workflows of stories.py, written for the manual of 0.6. worker.lua has the same workflows."""
import os
import threading
from collections.abc import Callable
from typing import Any

import holdfast
from holdfast import Workflow

HOSTS = "abc"
Action = Callable[[holdfast.Step], None]

client = holdfast.Client(session_ttl=86400, timeout=60)
hosts = client.queue("python-hosts", attempts=5)


# ---- The outside world ----

class OutOfStock(Exception):
    pass


def effect(run: str, text: str) -> None:
    with open(run + ".effects", "a", encoding="ascii") as file:
        print(text, file=file)


def is_faulty(run: str) -> bool:
    return os.path.exists(run + ".fault")


def crash_once(run: str) -> None:
    """Python takes long to start. So this worker hangs until the process is killed, and a thread replaces it."""
    if os.path.exists(run + ".crash"):
        os.rename(run + ".crash", run + ".crashed")
        threading.Thread(target=work).start()
        threading.Event().wait()


def sure(w: Workflow, text: str) -> Action:
    return lambda _: effect(w.name, text)


def flaky(w: Workflow, text: str) -> Action:
    def action(_: holdfast.Step) -> None:
        if is_faulty(w.name):
            raise ConnectionError("the service is down")
        effect(w.name, text)

    return action


def fatal(w: Workflow, text: str) -> Action:
    def action(_: holdfast.Step) -> None:
        crash_once(w.name)
        effect(w.name, text)

    return action


def install(item: dict[str, str]) -> None:
    if item["host"] == "b":
        crash_once(item["run"])
    effect(item["run"], f"{item['verb']}-{item['host']}")


def install_slowly(w: Workflow, item: dict[str, str]) -> None:
    w.step("prepare", lambda _: effect(item["run"], "prepare-" + item["host"]))
    if item["host"] == "b":
        w.sleep("soak", 3600)
    w.step("install", lambda _: install(item))


child = client.define_workflow("python-child", install_slowly)


# ---- Parts of the workflows ----

def pay(w: Workflow, refund: Callable[[Workflow, str], Action] = sure) -> None:
    w.on_undo("refund", refund(w, "refund"))
    w.step("charge", sure(w, "charge"))


def ship(w: Workflow) -> None:
    w.step("ship", sure(w, "ship"))


def ship_later(w: Workflow) -> None:
    w.wait("go")
    ship(w)


def roll_out(w: Workflow, target: Any, token: int | None = None) -> list[Any]:
    items = [{"run": w.name, "host": host, "verb": "install", "token": token} for host in HOSTS]
    return w.map("install", target, items, parallel=1, undo_queue=hosts, undo=lambda item: item | {"verb": "revert"})


def reserve_and_pay(w: Workflow) -> None:
    w.on_undo("release", fatal(w, "release"))
    w.step("reserve", sure(w, "reserve"))
    pay(w)
    w.wait("go")


# ---- The workflows ----

def order(w: Workflow) -> None:
    pay(w)
    w.wait("go")
    w.step("ship", flaky(w, "ship"))


def sleep(w: Workflow) -> None:
    pay(w)
    w.sleep("soak", 3600)
    ship(w)


def backoff(w: Workflow) -> None:
    pay(w)
    w.step("ship", flaky(w, "ship"), attempts=2, backoff=3600)


def copy(w: Workflow) -> None:
    def copy_pages(step: holdfast.Step) -> None:
        if not step.checkpoint:
            effect(w.name, "page-1")
            step.save(1)
        fatal(w, "page-2")(step)

    pay(w)
    w.step("copy", copy_pages)


def careful(w: Workflow) -> None:
    pay(w)
    w.step("alter", fatal(w, "alter"), if_interrupted="stop")
    ship(w)


def rollout(w: Workflow) -> None:
    roll_out(w, hosts)
    ship_later(w)


def fenced_rollout(w: Workflow) -> None:
    roll_out(w, hosts, w.lock(w.name).token)
    ship_later(w)


def children(w: Workflow) -> None:
    roll_out(w, child)
    ship(w)


def locked(w: Workflow) -> None:
    w.lock(w.name)
    pay(w)
    ship_later(w)


def unlocked(w: Workflow) -> None:
    with w.lock(w.name):
        pay(w)
    ship_later(w)


def patched(w: Workflow) -> None:
    if w.patched("payment"):
        pay(w)
    ship_later(w)


def approval(w: Workflow) -> None:
    pay(w)
    if not w.wait("approved"):
        w.fail("not approved")
    ship_later(w)


def checked_items(w: Workflow) -> None:
    if not all(roll_out(w, hosts)):
        w.fail("not installed")
    ship_later(w)


def caught(w: Workflow) -> None:
    pay(w)
    try:
        w.step("mail", flaky(w, "mail"))
    except holdfast.Failed:
        crash_once(w.name)
        w.on_undo("apologize", sure(w, "apologize"))
        w.step("call", sure(w, "call"))
    ship_later(w)


def caught_timeout(w: Workflow) -> None:
    pay(w)
    try:
        w.wait("coupon", 0)
    except holdfast.Timeout:
        w.step("remind", sure(w, "remind"))
    ship_later(w)


def returned(w: Workflow) -> None:
    pay(w)
    try:
        w.step("mail", flaky(w, "mail"), on_failure="raise")
    except holdfast.Failed:
        crash_once(w.name)
        w.step("call", sure(w, "call"))
    ship(w)


def decision(w: Workflow) -> None:
    pay(w, flaky)
    w.wait("go")
    w.fail("out of stock")


def failing_step(w: Workflow) -> None:
    reserve_and_pay(w)
    w.step("ship", flaky(w, "ship"))


def raised(w: Workflow) -> None:
    reserve_and_pay(w)
    raise OutOfStock("out of stock")


def caught_and_raised(w: Workflow) -> None:
    reserve_and_pay(w)
    try:
        w.step("ship", flaky(w, "ship"))
    except holdfast.Failed as error:
        raise OutOfStock("cannot ship") from error


def typo(w: Workflow) -> None:
    pay(w)
    if is_faulty(w.name):
        w.no_such_function()  # type: ignore[attr-defined]
    ship(w)


def no_undo(w: Workflow) -> None:
    w.step("charge", sure(w, "charge"))
    w.step("pack", flaky(w, "pack"))
    ship_later(w)


def play(w: Workflow, name: str) -> None:
    globals()[name](w)


def work() -> None:
    client.work(client.define_workflow("python", play), client.define_workflow("python-strict", play, strict=True),
                child, (hosts, lambda job: install(job.payload)))


work()
