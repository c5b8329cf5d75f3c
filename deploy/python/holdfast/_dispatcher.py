"""Runs the lock operations of all tasks, greenlets and threads in one thread, with two connections.

An operation is a generator, which yields what it needs and receives the result:

    a Request with one command or none    the list of replies; requests are sent and answered in order
    a Watch and its deadline              the outcome of the watch
    a Pause                               nothing, a little later

An operation goes on if its caller is canceled or interrupted, so it can always clean up. The thread ends when idle."""
import asyncio
import contextlib
import copy
import selectors
import socket
import sys
import threading
import time
from collections import defaultdict, deque
from collections.abc import Callable, Generator
from typing import Any, TypeVar

from ._connection import wait
from ._errors import Denied, Error, Unavailable, Unknown
from ._link import Link, Request
from ._nodes import now
from ._watches import Watch, Watches

_BATCH_MAX = 500
_TICK_S = 0.1  # The length of a pause, and the precision of a watch's deadline.
_LINGER_S = 1


class Pause:
    pass


T = TypeVar("T")
Steps = Generator[Request | tuple[Watch, float] | Pause, Any, T]


def run_here(link: Link, steps: Steps[None]) -> None:
    """Run an operation in the calling thread. Its requests may block, but it cannot use a watch."""
    result: Any = None
    with contextlib.suppress(StopIteration):
        while True:
            step = steps.throw(result) if isinstance(result, Exception) else steps.send(result)
            if isinstance(step, Request):
                result = _send(link, step) if step.commands else []
            else:
                result = None
                time.sleep(_TICK_S)


def _send(link: Link, request: Request) -> list[Any] | Error:
    try:
        return link.send(request)
    except Error as error:
        return error


class Operation:
    """`done` is set at its end: an asyncio.Event if there is a `loop`, and otherwise a threading.Event."""

    def __init__(self, steps: Steps[None], loop: asyncio.AbstractEventLoop | None = None) -> None:
        self.steps, self.loop = steps, loop
        self.done: Any = asyncio.Event() if loop else threading.Event()
        self.is_over = False
        self.error: Exception | None = None
        self.request = Request([], 0)
        self.watch: Watch | None = None
        self.deadline = 0.0  # Of the request or the watch.

    def check(self) -> None:
        if self.error:
            raise self.error


class Dispatcher:
    def __init__(self, link: Link) -> None:
        self.link = link
        self.watching: dict[Watch, Operation] = {}
        self._watches = Watches(link)
        self._inbox: deque[Callable[[], None]] = deque()
        self._running = threading.Lock()
        self._waker: socket.socket | None = None  # Set while the thread sleeps.
        self._active: set[Operation] = set()
        self._ready: list[Operation] = []
        self._paused: list[Operation] = []
        self._finished: list[Operation] = []

    def start(self, operation: Operation, instead_of: Operation | None = None) -> None:
        """`instead_of` is stopped first, but never while a batch with its request is in flight."""
        def begin() -> None:
            if instead_of:
                self._finish(instead_of, None)
            self._active.add(operation)
            self._advance(operation, None)

        self._post(begin)

    def _post(self, action: Callable[[], None]) -> None:
        """Takes no mutex, because the garbage collector can call it in any thread at any point."""
        self._inbox.append(action)
        if waker := self._waker:
            self._waker = None
            with contextlib.suppress(OSError):
                waker.send(b"!")
        if not self._running.locked() and not sys.is_finalizing():
            threading.Thread(target=self._serve, name="holdfast-locks", daemon=True).start()

    def _serve(self) -> None:
        while self._inbox and self._running.acquire(blocking=False):
            try:
                self._loop()
            except Exception as error:  # For example, the process has no free descriptor.
                for operation in list(self._active):
                    self._finish(operation, Unavailable(f"the lock operation has failed: {error!r}"))
                self._notify()
            finally:
                self._watches.close()
                self._running.release()

    def _loop(self) -> None:
        self._read_inbox()
        alarm, waker = socket.socketpair()
        with alarm, waker:
            alarm.setblocking(False)
            tick_at = busy_at = now()
            while self._active or now() < busy_at + _LINGER_S:
                self._read_inbox()
                if self._ready:
                    busy_at = now()
                    self._send_batch()
                for watch, outcome in self._watches.poll():
                    if watch in self.watching:
                        self._advance(self.watching[watch], outcome)
                if now() >= tick_at:
                    self._tick()
                    tick_at = now() + _TICK_S
                self._notify()
                if not self._ready:
                    self._sleep(alarm, waker)

    def _read_inbox(self) -> None:
        while self._inbox:
            self._inbox.popleft()()

    def _sleep(self, alarm: socket.socket, waker: socket.socket) -> None:
        events = {alarm.fileno(): selectors.EVENT_READ}
        if connection := self._watches.connection:
            events[connection.fileno()] = connection.event
        self._waker = waker
        if not self._inbox:
            wait(events, _TICK_S)
        self._waker = None
        with contextlib.suppress(BlockingIOError):
            alarm.recv(4096)

    def _tick(self) -> None:
        self._ready += self._paused
        self._paused = []
        for operation in self._expired(list(self.watching.values())):
            self._advance(operation, Unavailable("no node has reported the outcome of the wait"))

    def _expired(self, operations: list[Operation]) -> list[Operation]:
        moment = now()
        return [operation for operation in operations if moment >= operation.deadline or self.link.is_closed]

    def _send_batch(self) -> None:
        batch = [operation for operation in self._ready[:_BATCH_MAX] if not operation.is_over]
        del self._ready[:_BATCH_MAX]
        senders = [operation for operation in batch if operation.request.commands]
        left = min((operation.deadline for operation in senders), default=0) - now()
        request = Request([operation.request.commands[0] for operation in senders],
                          min(max(left, self.link.cleanup_timeout()), self.link.settings.timeout), is_batch=True)
        replies = _send(self.link, request) if senders else []
        for operation in senders:
            operation.request.in_doubt |= request.in_doubt
        if isinstance(replies, Error):
            self._fail_batch(batch, replies)
            return
        reply_of = dict(zip(senders, replies))
        for operation in batch:
            reply = reply_of.get(operation)
            if getattr(reply, "reply_code", "") == "OVERLOADED" and now() < operation.deadline:
                self._paused.append(operation)
            elif isinstance(reply, (Unavailable, Denied)) and operation.request.is_write and operation.request.in_doubt:
                self._advance(operation, Unknown(f"the outcome is unknown: a copy of the request failed ({reply})"))
            else:
                self._advance(operation, [reply] if operation in reply_of else [])

    def _fail_batch(self, batch: list[Operation], error: Error) -> None:
        """During an outage, each request keeps its place until its own deadline."""
        waiting = batch + self._ready
        failed = set(self._expired(waiting) if isinstance(error, Unavailable) else batch)
        self._ready = [operation for operation in waiting if operation not in failed]
        for operation in filter(failed.__contains__, waiting):
            is_unknown = operation.request.is_write and operation.request.in_doubt
            self._advance(operation, Unknown("the outcome is unknown: the request was sent, but no node confirmed it")
                          if is_unknown else copy.copy(error))

    def _advance(self, operation: Operation, result: Any) -> None:
        if operation.is_over:
            return
        self._stop_watching(operation)
        try:
            step = operation.steps.throw(result) if isinstance(result, Exception) else operation.steps.send(result)
            self._schedule(operation, step)
        except Exception as error:
            self._finish(operation, None if isinstance(error, StopIteration) else error)

    def _schedule(self, operation: Operation, step: Request | tuple[Watch, float] | Pause) -> None:
        if isinstance(step, tuple):
            operation.watch, operation.deadline = step
            self.watching[step[0]] = operation
            self._watches.add(step[0])
        elif isinstance(step, Pause):
            operation.request = Request([], 0)
            self._paused.append(operation)
        else:
            operation.request, operation.deadline = step, now() + step.timeout
            self._ready.append(operation)

    def _stop_watching(self, operation: Operation) -> None:
        if operation.watch:
            self._watches.discard(operation.watch)
            self.watching.pop(operation.watch, None)
            operation.watch = None

    def _finish(self, operation: Operation, error: Exception | None) -> None:
        if not operation.is_over:
            operation.is_over, operation.error = True, error
            operation.steps.close()
            self._stop_watching(operation)
            self._active.discard(operation)
            self._finished.append(operation)

    def _notify(self) -> None:
        """Wake each event loop only once, because a busy loop takes the GIL for milliseconds at every system call."""
        by_loop = defaultdict(list)
        for operation in self._finished:
            if operation.loop:
                by_loop[operation.loop].append(operation)
            else:
                operation.done.set()
        self._finished = []
        for loop, operations in by_loop.items():
            with contextlib.suppress(RuntimeError):  # The loop is closed.
                loop.call_soon_threadsafe(_set_done, operations)


def _set_done(operations: list[Operation]) -> None:
    for operation in operations:
        operation.done.set()
