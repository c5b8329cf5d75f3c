"""Frees the lock of a canceled `asyncio.to_thread(client.hold, ...)` or `run_in_executor`.

A program may drop a lock on purpose to keep it until its exit, also in an executor. So the lock is freed only if its
task was canceled instead of receiving it. asyncio has no public way from an executor's thread to that task. If the
private attributes that this file reads should change, the lock stays held, which is the safe result."""
import asyncio
import concurrent.futures
import contextlib
import functools
import inspect
import threading
import time
import weakref
from typing import Any

from ._claims import Claim
from ._dispatcher import Operation
from ._sessions import log


def free_if_canceled(lock: object, claim: Claim) -> None:
    """Call it in the thread that has acquired the lock."""
    call = _executor_call()
    awaited = _future_of_loop(call) if call else None
    if call and awaited:
        _follow(call, awaited, lock, claim)


def _follow(call: "concurrent.futures.Future[Any]", awaited: "asyncio.Future[Any]", lock: object, claim: Claim) -> None:
    handle, loop = weakref.ref(lock), awaited.get_loop()
    was_canceled: list[bool] = []

    def observe(task: object, _: object) -> None:
        was_canceled.append(getattr(task, "_must_cancel", False))

    def observe_tasks() -> None:
        """A task can be canceled between the future's completion and its own wakeup."""
        for wakeup, context in list(getattr(awaited, "_callbacks", None) or ()):
            task = getattr(wakeup, "__self__", None)
            if isinstance(task, asyncio.Task) and awaited.remove_done_callback(wakeup):
                awaited.add_done_callback(functools.partial(observe, task))
                awaited.add_done_callback(wakeup, context=context)

    def judge(returned: object) -> None:
        if awaited.cancelled() or any(was_canceled) or loop.is_closed():
            weakref.finalize(returned, _free, claim).atexit = False

    def on_return(_: object) -> None:
        returned = handle()  # None if the executor's function has dropped the lock itself.
        if returned and (awaited.cancelled() or loop.is_closed()):
            judge(returned)
        elif returned:
            loop.call_soon_threadsafe(awaited.add_done_callback, lambda _: judge(returned))

    with contextlib.suppress(RuntimeError):  # The loop is closed.
        loop.call_soon_threadsafe(observe_tasks)
    call.add_done_callback(on_return)


def _executor_call() -> "concurrent.futures.Future[Any] | None":
    frame = inspect.currentframe()
    while frame and frame.f_globals.get("__name__") != "concurrent.futures.thread":
        frame = frame.f_back
    while frame and not hasattr(frame.f_locals.get("self"), "future"):
        frame = frame.f_back
    return frame.f_locals["self"].future if frame else None


def _future_of_loop(call: "concurrent.futures.Future[Any]") -> "asyncio.Future[Any] | None":
    callbacks = getattr(call, "_done_callbacks", [None])
    for _ in range(100 if threading.current_thread().name.startswith("asyncio_") else 0):
        if not callbacks:  # This thread has been faster than the loop, which is about to link the two futures.
            time.sleep(0.01)
    cells = [cell for callback in callbacks if getattr(callback, "__module__", "") == "asyncio.futures"
             for cell in callback.__closure__ or ()]
    return next((cell.cell_contents for cell in cells if isinstance(cell.cell_contents, asyncio.Future)), None)


def _free(claim: Claim) -> None:
    if claim.needs_cleanup() and claim.ended.acquire(blocking=False):
        log.warning("releasing lock %r, because the task that waited for it was canceled; use `async with "
                    "client.lock()` instead of hold() in a thread", claim.name)
        claim.dispatcher.start(Operation(claim.abandon()))
