"""The state that a client shares with its locks, queues and workflows. Each process has its own connections and
sessions, so a forked child never uses those of its parent."""
import atexit
import functools
import os
import sys
import threading
import weakref
from collections.abc import Sequence
from typing import Any

from . import _commands, _scope
from ._errors import CommandError, Denied, Timeout, Unavailable
from ._fences import Fence
from ._link import Link
from ._nodes import now
from ._profile import Settings
from ._sessions import Sessions
from ._values import Key, Word, as_bytes, check_wait, milliseconds

_READ_WAIT_MAX_S = 10  # Of one request.

# The renewal thread keeps sessions that are in use alive, even if their client has been garbage collected.
_all_sessions: "weakref.WeakSet[Sessions]" = weakref.WeakSet()


class Backend:
    def __init__(self, settings: Settings) -> None:
        self.settings = settings
        self._by_pid: dict[int, Sessions] = {}

    @property
    def sessions(self) -> Sessions:
        """A host that forks in C may run no hook, so the process ID decides."""
        pid = os.getpid()
        if pid not in self._by_pid:
            _all_sessions.add(self._by_pid.setdefault(pid, Sessions(Link(self.settings))))
            for other in self._by_pid.keys() - {pid}:
                self._by_pid.pop(other, None)
            _register_finalizer(pid)
        return self._by_pid[pid]

    @property
    def link(self) -> Link:
        return self.sessions.link

    def name(self, name: Key) -> bytes:
        """Add the namespace to the name of a key, a lock, a queue or a workflow."""
        if not isinstance(name, (str, bytes)):
            raise TypeError(f"expected a name of type str or bytes, got {type(name).__name__}")
        if not name:
            raise ValueError("the name is empty")
        return as_bytes(self.settings.prefix) + as_bytes(name)

    def checked(self, command: Sequence[Word]) -> list[Word]:
        """Check a command that the caller has written. Only one that never names the namespace costs a request."""
        words, prefix = _commands.checked(command), as_bytes(self.settings.prefix)
        if len(words) == 1 or any(as_bytes(word).startswith(prefix) for word in words[1:]):
            return words
        try:
            key = self.sessions.read(("COMMAND", "GETKEYS", *words), 0)[0]
        except (CommandError, Denied, IndexError):  # The command has no keys, or the user may not ask.
            return words
        raise ValueError(f"key {key!r} is outside the namespace {self.settings.prefix[:-1]!r}; pass client.key(name)")

    def write(self, *words: Word, wait: float = 0, lock: Fence = None) -> Any:
        _scope.check_unreserved(self, words)
        return self.sessions.write(words, wait, lock=lock)

    def wait_for(self, what: str, seconds: float, *words: Word) -> Any:
        """Repeat a read whose last argument is the time to block, until it has a reply. Outages do not end the wait."""
        deadline = now() + check_wait(seconds)
        while True:
            wait = min(max(deadline - now(), 0), _READ_WAIT_MAX_S)
            try:
                reply = self.sessions.read((*words, milliseconds(wait)), wait)
            except Unavailable:
                if now() >= deadline:
                    raise
                self.link.back_off(4)
                continue
            if reply is not None:
                return reply
            if wait < _READ_WAIT_MAX_S:
                raise Timeout(f"timed out after {seconds:g} s waiting for {what}")


@atexit.register
def _close_sessions() -> None:
    """A daemon thread may still be inside its lock, so its session must expire instead."""
    for sessions in list(_all_sessions):
        if sessions.pid == os.getpid():
            sessions.close_all(spare_other_threads=True)


@functools.cache
def _register_finalizer(pid: int) -> None:
    """A child of multiprocessing skips atexit. It also drops the finalizers from before its start."""
    util: Any = sys.modules.get("multiprocessing.util")
    if util:
        def register(_: object) -> None:
            util.Finalize(None, _close_sessions_of_child, exitpriority=-1)

        register(None)
        util.register_after_fork(_all_sessions, register)


def _close_sessions_of_child() -> None:
    """Some versions of Python run finalizers before they wait for the threads, which may still need the sessions."""
    def running() -> list[threading.Thread]:
        return [thread for thread in threading.enumerate()
                if thread.is_alive() and not thread.daemon and thread is not threading.current_thread()]

    def close_last() -> None:
        while threads := running():
            threads[0].join()
        _close_sessions()

    if sys.modules["multiprocessing"].parent_process() is None:
        return
    if not running():
        _close_sessions()
    elif not any(thread.name == "holdfast-exit" for thread in running()):
        threading.Thread(target=close_last, name="holdfast-exit", daemon=False).start()


def _close_inherited_connections() -> None:
    """Later, the child may have reused the descriptors."""
    for sessions in list(_all_sessions):
        sessions.link.is_closed = True
        sessions.link.nodes.close_inherited()


os.register_at_fork(after_in_child=_close_inherited_connections)
