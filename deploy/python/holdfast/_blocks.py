"""Holds a lock during a `with` block, an `async with` block or a call of a decorated function."""
import asyncio
import contextlib
import functools
import inspect
import sys
import threading
import weakref
from collections.abc import Callable, Iterator
from typing import Any, ParamSpec, TypeVar, cast

from . import _deadlocks, _fences
from ._claims import Claim
from ._errors import Error, Lost
from ._locks import Lock
from ._sessions import log

P = ParamSpec("P")
T = TypeVar("T")


class Block:
    """The result of `Client.lock`: a context manager for one use, or a decorator."""

    _lock: Lock
    _entry: _fences.Entry
    _canceler: "_Canceler"

    def __init__(self, create: Callable[[], Lock]) -> None:
        self._create, self._manager = create, _locked(create)
        self._entered = threading.Lock()
        self._note_use: Callable[[], object] = lambda: None

    def _warn_unless_used(self) -> None:
        """Python cannot refuse a block that is never entered. The warning names the caller of `Client.lock`."""
        frame = sys._getframe(2)
        self._note_use = weakref.finalize(self, _warn_unused, f"{frame.f_code.co_filename}:{frame.f_lineno}").detach

    def __enter__(self) -> Lock:
        self._enter_once()
        return self._manager.__enter__()

    def __exit__(self, *exception: Any) -> None:
        self._manager.__exit__(*exception)

    async def __aenter__(self) -> Lock:
        if (task := _deadlocks.current_task()) is None:
            raise RuntimeError("`async with client.lock()` needs asyncio; with trio or another event loop, use "
                               "`with client.lock()` in a worker thread")
        self._enter_once()
        self._lock = self._create()
        self._entry = _fences.Entry(self._lock._claim)
        try:
            _deadlocks.enter_block(self._lock._claim)
            await self._lock._acquire_async()
            self._entry.enter()
            self._canceler = _Canceler(task, self._lock._claim)
        except BaseException as error:
            self._entry.leave()
            await self._abandon(type(error))
            raise
        return self._lock

    async def __aexit__(self, kind: type[BaseException] | None, *exception: Any) -> None:
        self._entry.leave()
        is_canceled_by_loss = self._canceler.end() and kind is asyncio.CancelledError
        if kind and not issubclass(kind, Exception) and not is_canceled_by_loss:
            await self._abandon(kind)
            return
        is_reported = is_canceled_by_loss or _reports_loss(kind, self._lock)
        try:
            await self._lock._release_async(lifts=kind is None)
        except Error as error:
            await self._abandon(Error)
            if kind is None:
                raise
            if not is_reported:
                log.warning("%s", error)
        if is_canceled_by_loss:
            raise Lost(f"lock {self._lock.name!r} was lost, so its block was canceled") from self._lock._claim.outage

    def __call__(self, function: Callable[P, T]) -> Callable[P, T]:
        self._note_use()
        if _is(inspect.isgeneratorfunction, function) or _is(inspect.isasyncgenfunction, function):
            raise TypeError("client.lock() cannot decorate a generator, whose body runs after the call has returned; "
                            "use `with` or `async with` inside it")

        async def locked_async(*arguments: P.args, **keywords: P.kwargs) -> Any:
            async with Block(self._create):
                return _check_finished(await cast(Any, function(*arguments, **keywords)))

        def locked(*arguments: P.args, **keywords: P.kwargs) -> Any:
            with _locked(self._create):
                return _check_finished(function(*arguments, **keywords))

        wrapper: Any = locked_async if _is(inspect.iscoroutinefunction, function) else locked
        return cast(Callable[P, T], functools.wraps(function)(wrapper))

    def _enter_once(self) -> None:
        self._note_use()
        if not self._entered.acquire(blocking=False):
            raise RuntimeError("the result of client.lock() can be entered only once; call client.lock() in each "
                               "with statement")

    async def _abandon(self, cause: type[BaseException]) -> None:
        """A coroutine that is being closed must not await."""
        loop = None if cause is GeneratorExit else asyncio.get_running_loop()
        operation = self._lock._start_abandoning(loop)
        if operation and loop:
            await self._lock._await_cleanup(operation)


class _Canceler:
    """Cancels a task whose lock is lost, as `asyncio.timeout` does. Python 3.10 does not count cancellations."""

    def __init__(self, task: "asyncio.Task[Any]", claim: Claim) -> None:
        self._task: Any = task
        self._claim = claim
        self._n_earlier = self._task.cancelling() if hasattr(task, "cancelling") else 0
        self._is_inside, self._has_canceled = True, False
        loop, cancel = task.get_loop(), weakref.WeakMethod(self._cancel)  # A forgotten task can still be collected.

        def on_loss() -> None:
            with contextlib.suppress(RuntimeError):  # The loop is closed.
                loop.call_soon_threadsafe(cancel() or (lambda: None))

        self._listener = on_loss
        claim.listen(on_loss)

    def _cancel(self) -> None:
        if self._is_inside and not self._claim.ended.locked():
            self._has_canceled = self._task.cancel(f"lock {self._claim.name!r} was lost")

    def end(self) -> bool:
        """Return whether the loss, and nothing else, has canceled the task."""
        self._is_inside = False
        self._claim.unlisten(self._listener)
        return self._has_canceled and (not hasattr(self._task, "uncancel") or self._task.uncancel() <= self._n_earlier)


@functools.cache
def _warn_unused(place: str) -> None:
    log.warning("%s: client.lock() was never entered, so it locked nothing; use `with client.lock(name):` or "
                "client.hold(name)", place)


@contextlib.contextmanager
def _locked(create: Callable[[], Lock]) -> Iterator[Lock]:
    lock = create()
    entry = _fences.Entry(lock._claim)
    try:
        _deadlocks.enter_block(lock._claim)
        lock._acquire()
        try:
            entry.enter()
            yield lock
            entry.leave()
        except Exception as cause:
            is_reported = _reports_loss(type(cause), lock)
            try:
                lock._release(only_entry=True, lifts=False)
            except Error as error:
                if not is_reported:
                    log.warning("%s", error)
            raise
        lock._release(only_entry=True)
    finally:
        entry.leave()
        lock._abandon()


def _reports_loss(leaving: type[BaseException] | None, lock: Lock) -> bool:
    """A rejected write that ends the block needs no further warning."""
    return leaving is not None and issubclass(leaving, Lost) and lock._claim.is_lost


def _is(test: Callable[[Any], bool], function: Callable[..., Any]) -> bool:
    return test(function) or test(type(function).__call__)


def _check_finished(result: Any) -> Any:
    """A generator expression usually reads a finished result, so it is allowed."""
    body = getattr(result, "gen", None) if type(result).__module__ == "contextlib" else result
    is_generator = inspect.isasyncgen(body) or inspect.isgenerator(body) and body.__name__ != "<genexpr>"
    if is_generator or inspect.isawaitable(body):
        if inspect.iscoroutine(body):
            body.close()
        raise TypeError(f"a function under client.lock() returned a {type(result).__name__}, which would run without "
                        "the lock; decorate the `async def` itself, or use `with` or `async with` inside its body")
    return result
