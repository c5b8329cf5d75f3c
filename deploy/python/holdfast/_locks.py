"""A lock as its holder sees it, and the choice of the thread that runs the lock's operations."""
import asyncio
import contextlib
import contextvars
import math
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from . import _abandoned, _deadlocks, _fences, _scope
from ._backend import Backend
from ._claims import Claim, Terms, check_owner
from ._connection import has_green_sockets
from ._dispatcher import Operation, Steps, run_here
from ._errors import Lost
from ._execute import CommandLine, ExecuteResult, Hold, execute
from ._fences import Guard, Holder
from ._nodes import now
from ._sessions import log
from ._values import Key, Word, as_bytes, check_function, check_seconds, check_wait

_OWNED_MAX = 1000  # A program may leave any number of locks to other processes.
_POLL_S = 0.1  # How soon `wait_lost` notices a release by another thread.


class Lock(Holder):
    """A lock that the client has acquired. `token` is its fencing token."""

    def __init__(self, claim: Claim) -> None:
        self.name, self.token = claim.name, 0
        self._guard = self._claim = claim
        self._acquiring: Operation | None = None

    def alive(self) -> bool:
        """Return False if the lock may be lost, and from then on. Sends no request."""
        return self._claim.alive()

    def on_lost(self, function: Callable[["Lock"], object]) -> None:
        """Call `function(lock)` once, in a new thread, if the lock is lost or has been. Its writes are not fenced."""
        check_function("function", function)

        def start() -> None:
            try:
                threading.Thread(target=contextvars.Context().run, args=(function, self), daemon=False).start()
            except RuntimeError as error:  # The interpreter is exiting, or the process has too many threads.
                log.warning("cannot call the function of on_lost for lock %r: %s", self.name, error)

        self._claim.listen(start)

    def wait_lost(self, seconds: float | None = None) -> bool:
        """Wait until the lock is lost or released, and return True. Return False if `seconds` pass first."""
        deadline, lost = now() + check_wait(math.inf if seconds is None else seconds), threading.Event()
        try:
            self._claim.listen(lost.set)
            while self.alive() and now() < deadline and not lost.wait(min(deadline - now(), _POLL_S)):
                pass
        finally:
            self._claim.unlisten(lost.set)
        return lost.is_set() or not self.alive()

    def check(self) -> None:
        """Ask the cluster, and raise `Lost` unless the lock is still held."""
        self.extend(0.001)

    def extend(self, ttl: float) -> None:
        """Make the lease last at least `ttl` more seconds, or raise `Lost`."""
        check_seconds("ttl", ttl, 0.001)
        claim = self._claim
        if self.alive() or claim.terms.owner and not claim.ended.locked():
            self._run(claim.renew(ttl))
        if not self.alive():
            raise Lost(f"lock {self.name!r} is no longer held") from claim.outage

    def release(self) -> None:
        """Release the lock, and raise `Lost` if it was lost before. A second call does nothing."""
        claim = self._claim
        if claim.terms.owner and self.alive():
            for block in _own_blocks(claim.backend, claim.full_name, claim.terms.owner):
                if block._claim is not claim and block._claim.token == claim.token:
                    block._release(only_entry=True)
        self._release(only_entry=False)

    def execute(self, command: CommandLine, **options: Any) -> ExecuteResult:
        """Run a command, and stop it with its descendants if the lock is lost or this process dies. Raises `Lost`.

        A string runs in /bin/sh. The options are `input` (the standard input), `output` (return the standard output),
        `env` (variables to add), `grace` (seconds between SIGTERM and SIGKILL), and `check=False`, without which an
        exit status other than 0 raises `Failed`."""
        return execute(self._hold(lambda: False), command, **options)

    async def execute_async(self, command: CommandLine, **options: Any) -> ExecuteResult:
        """As `execute`, without blocking the event loop. A canceled task stops the command, and waits for its end."""
        canceled, thread = threading.Event(), ThreadPoolExecutor(1)  # The loop's executor has only a few threads.
        future = asyncio.wrap_future(thread.submit(execute, self._hold(canceled.is_set), command, **options))
        thread.shutdown(wait=False)
        try:
            return await asyncio.shield(future)
        except asyncio.CancelledError:
            canceled.set()
            await asyncio.shield(asyncio.gather(future, return_exceptions=True))
            raise

    def _hold(self, is_canceled: Callable[[], bool]) -> Hold:
        claim, link = self._claim, self._claim.pool.link

        def is_held(timeout: float) -> bool:
            run_here(link, claim.verify(timeout))
            return not claim.is_lost

        variables: dict[str, Word | None] = {
            "HOLDFAST_LOCK": claim.full_name, "HOLDFAST_TOKEN": self.token,
            "HOLDFAST_LOCK_PREFIX": claim.backend.settings.prefix, "HOLDFAST_FENCES": _fences.variable(claim)}
        return Hold(f"lock {self.name!r}", link, variables, lambda: is_canceled() or not self.alive(), is_held,
                    lambda: [("session", now() + claim._session_left(), claim.pool.ttl),
                             ("lease", *claim.lease())], claim.supervisors)

    def _acquire(self) -> None:
        while not self.alive():  # The grant can expire before this thread runs again.
            is_here = self._runs_here()
            steps = _deadlocks.acquire(self._claim, is_here, is_async=False)
            if is_here:
                run_here(self._claim.pool.link, steps)
            else:
                self._acquiring = Operation(steps)
                self._wait_for(self._acquiring)
        self.token, self._acquiring = self._claim.token, None

    async def _acquire_async(self) -> None:
        while not self.alive():
            self._acquiring = Operation(_deadlocks.acquire(self._claim, False, is_async=True),
                                        asyncio.get_running_loop())
            await self._wait_async(self._acquiring)
        self.token, self._acquiring = self._claim.token, None

    def _release(self, only_entry: bool, lifts: bool = True) -> None:
        if steps := self._begin_release(only_entry, lifts):
            try:
                self._run(steps)
            except BaseException:
                self._abandon()
                raise

    async def _release_async(self, lifts: bool) -> None:
        if steps := self._begin_release(only_entry=True, lifts=lifts):
            operation = Operation(steps, asyncio.get_running_loop())
            try:
                await self._wait_async(operation)
            except asyncio.CancelledError:
                await self._await_cleanup(operation)
                if operation.error:
                    log.warning("%s", operation.error)
                raise

    def _begin_release(self, only_entry: bool, lifts: bool) -> Steps[None] | None:
        claim = self._claim
        was_reported_lost, was_alive = claim.is_lost, claim.alive()
        if not claim.ended.acquire(blocking=False):
            return None
        if claim.pool.is_inherited():
            raise Lost(f"lock {self.name!r} belongs to the parent process")
        return claim.release(was_reported_lost, was_alive, only_entry, lifts)

    def _abandon(self) -> None:
        """Free the lock without letting an outage delay the caller."""
        if not self._acquiring and self._runs_here():
            self._claim.ended.acquire(blocking=False)
            if self._claim.needs_cleanup():
                run_here(self._claim.pool.link, self._claim.abandon())
        elif operation := self._start_abandoning(None):
            operation.done.wait(self._claim.pool.link.cleanup_timeout())

    def _start_abandoning(self, loop: asyncio.AbstractEventLoop | None) -> Operation | None:
        claim, acquiring = self._claim, self._acquiring
        claim.ended.acquire(blocking=False)
        if not (acquiring and not acquiring.is_over and not claim.pool.is_inherited() or claim.needs_cleanup()):
            return None
        operation = Operation(claim.abandon(), loop)
        claim.dispatcher.start(operation, instead_of=acquiring)
        return operation

    async def _await_cleanup(self, operation: Operation) -> None:
        """The operation goes on if it takes too long, or if the task is canceled again."""
        timer = asyncio.get_running_loop().call_later(self._claim.pool.link.cleanup_timeout(), operation.done.set)
        await operation.done.wait()
        timer.cancel()

    def _runs_here(self) -> bool:
        """The main thread uses its own connection, so that a killed program leaves the queue at once.

        With an owner it does not, because the cleanup after an interrupt needs a write, which an outage would delay."""
        is_exiting = not threading.main_thread().is_alive()  # Some versions of Python then start no more threads.
        would_block_greenlets = has_green_sockets() and type(threading.Lock()).__module__ == "_thread"
        is_internal = threading.current_thread().name.startswith("holdfast-")  # A finalizer can run in any thread.
        return is_exiting or would_block_greenlets or is_internal or _is_main() and not self._claim.terms.owner

    def _run(self, steps: Steps[None]) -> None:
        if self._runs_here():
            run_here(self._claim.pool.link, steps)
        else:
            self._wait_for(Operation(steps))

    def _wait_for(self, operation: Operation) -> None:
        self._claim.dispatcher.start(operation)
        while not operation.done.wait(1 if _is_main() else None):  # It can miss a signal that comes just before a wait.
            pass
        operation.check()

    async def _wait_async(self, operation: Operation) -> None:
        self._claim.dispatcher.start(operation)
        await operation.done.wait()
        operation.check()


class RunLock(Holder):
    """A lock that a workflow's run owns. `token` is its fencing token. See `Workflow.lock`."""

    def __init__(self, guard: Guard, unlock: Callable[[], None]) -> None:
        self.name, self.token = guard.name, guard.token
        self._guard, self._unlock, self._is_released = guard, unlock, False

    def release(self) -> None:
        """Record a step that releases the lock. A second call does nothing."""
        if not self._is_released:
            self._unlock()
            self._is_released = True

    def __enter__(self) -> "RunLock":
        return self

    def __exit__(self, kind: type[BaseException] | None, *exception: object) -> None:
        """An exception may be a suspension, or a failure whose undo steps need the lock."""
        if kind is None:
            self.release()


def _is_main() -> bool:
    return threading.get_ident() == threading.main_thread().ident


def hold(backend: Backend, name: Key, terms: Terms) -> Lock:
    lock = Lock(Claim(backend, name, terms))
    if terms.owner and not terms.held:
        _scope.check_in_step("LOCK REQUEST for an owner")
    _scope.note_claim(lock._claim, outlasts_suspension=terms.owner is not None)
    try:
        lock._acquire()
        _abandoned.free_if_canceled(lock, lock._claim)
        if terms.owner:
            owned, key = backend.sessions.owned, (lock._claim.full_name, as_bytes(terms.owner))
            if (earlier := owned.get(key)) and not earlier.ended.locked():
                lock._claim.follows_loss = earlier.follows_loss or earlier.token != lock._claim.token
            owned[key] = lock._claim
            for oldest in list(owned)[:-_OWNED_MAX]:
                owned.pop(oldest, None)
        return lock
    except BaseException:
        lock._abandon()
        raise


def unlock(backend: Backend, name: Key, owner: Key) -> bool:
    key = full_name, full_owner = backend.name(name), check_owner(owner)
    blocks, claim = _own_blocks(backend, full_name, owner), backend.sessions.owned.get(key)
    for block in blocks:
        block._release(only_entry=True)
    with claim.lifting() if claim else contextlib.nullcontext():  # This end of the hold is no loss.
        was_held = bool(backend.write("LOCK", "RELEASE", full_name, "OWNER", full_owner) or blocks)
    backend.sessions.owned.pop(key, None)
    if claim and (claim.follows_loss or not was_held) and not claim.ended.locked():
        raise Lost(f"lock {name!r} was lost, or another client has released it")
    return was_held


def _own_blocks(backend: Backend, full_name: bytes, owner: Key) -> list[Lock]:
    """A task that frees an owner's lock first releases its own entries, so that their blocks report no loss."""
    return [Lock(claim) for claim in reversed(_fences.current())
            if isinstance(claim, Claim) and (claim.backend, claim.full_name) == (backend, full_name)
            and as_bytes(claim.terms.owner or b"") == as_bytes(owner) and claim.alive()]
