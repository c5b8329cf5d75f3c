"""A lock as its holder sees it, and the choice of the thread that runs the lock's operations."""
import asyncio
import threading
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from . import _abandoned, _deadlocks, _scope
from ._backend import Backend
from ._claims import Claim, Terms, check_owner
from ._connection import has_green_sockets
from ._dispatcher import Operation, Steps, run_here
from ._errors import Lost
from ._execute import CommandLine, ExecuteResult, Hold, execute
from ._nodes import now
from ._sessions import log
from ._values import Key, Word, as_bytes, check_seconds

_OWNED_MAX = 1000  # A program may leave any number of locks to other processes.


class Lock:
    """A lock that the client has acquired. `token` is its fencing token."""

    def __init__(self, backend: Backend, name: Key, terms: Terms) -> None:
        self.name, self.token = name, 0
        self._claim = Claim(backend, name, terms)
        self._acquiring: Operation | None = None

    def alive(self) -> bool:
        """Return False if the lock may be lost, and from then on. Sends no request."""
        return self._claim.alive()

    def check(self) -> None:
        """Ask the cluster, and raise `Lost` unless the lock is still held. This also detects `LOCK BREAK`."""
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

        variables: dict[str, Word] = {"HOLDFAST_LOCK": claim.full_name, "HOLDFAST_TOKEN": self.token,
                                      "HOLDFAST_LOCK_PREFIX": claim.backend.settings.prefix}
        return Hold(f"lock {self.name!r}", link, variables, lambda: is_canceled() or not self.alive(), is_held,
                    lambda: [("session", now() + claim._session_left(), claim.pool.ttl),
                             ("lease", claim.expires_at, claim.terms.ttl or 0)], claim.supervisors)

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

    def _release(self, only_entry: bool) -> None:
        if steps := self._begin_release(only_entry):
            try:
                self._run(steps)
            except BaseException:
                self._abandon()
                raise

    async def _release_async(self) -> None:
        if steps := self._begin_release(only_entry=True):
            operation = Operation(steps, asyncio.get_running_loop())
            try:
                await self._wait_async(operation)
            except asyncio.CancelledError:
                await self._await_cleanup(operation)
                if operation.error:
                    log.warning("%s", operation.error)
                raise

    def _begin_release(self, only_entry: bool) -> Steps[None] | None:
        claim = self._claim
        was_reported_lost, was_alive = claim.is_lost, claim.alive()
        if not claim.ended.acquire(blocking=False):
            return None
        if claim.pool.is_inherited():
            raise Lost(f"lock {self.name!r} belongs to the parent process")
        return claim.release(was_reported_lost, was_alive, only_entry)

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


class RunLock:
    """A lock that a workflow's run owns. `token` is its fencing token. See `Workflow.lock`."""

    def __init__(self, name: Key, full_name: bytes, token: int, unlock: Callable[[], None]) -> None:
        self.name, self.token = name, token
        self._full_name, self._unlock, self._is_released = full_name, unlock, False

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


Fence = Lock | RunLock


def _is_main() -> bool:
    return threading.get_ident() == threading.main_thread().ident


def hold(backend: Backend, name: Key, terms: Terms) -> Lock:
    lock = Lock(backend, name, terms)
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
    was_held = bool(backend.write("LOCK", "RELEASE", backend.name(name), "OWNER", check_owner(owner)))
    claim = backend.sessions.owned.pop((backend.name(name), as_bytes(owner)), None)
    if claim and (claim.follows_loss or not was_held) and not claim.ended.locked():
        raise Lost(f"lock {name!r} was lost, or another client has released it")
    return was_held


def write(backend: Backend, lock: Fence | None, words: Sequence[Word], wait: float = 0) -> Any:
    """Apply a write once, and only while `lock` is held if there is one."""
    _scope.check_unreserved(backend, words)
    if lock is None:
        return backend.sessions.write(words, wait)
    if not isinstance(lock, (Lock, RunLock)):
        raise TypeError(f"lock: expected a holdfast.Lock, got {type(lock).__name__}")
    if wait:
        raise ValueError("a command that waits cannot be fenced, because the lock could be lost during the wait")
    full_name = lock._claim.full_name if isinstance(lock, Lock) else lock._full_name
    try:
        return backend.write("GUARD", full_name, lock.token, *words)
    except Lost as error:
        if str(error).rpartition(" ")[0] == "STALETOKEN " + full_name.decode(errors="replace"):
            if isinstance(lock, Lock):
                lock._claim.is_lost = True
            error.args = (f"lock {lock.name!r} is no longer held, so the write was rejected",)
        raise
