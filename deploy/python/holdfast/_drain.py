"""Drains the main thread's worker at SIGTERM.

Python runs a signal handler only when the main thread has returned from its C function, but it writes the signal's
number to the wakeup descriptor at once. A thread reads that descriptor, and enforces the deadline."""
import contextlib
import ctypes
import os
import signal
import socket
import threading
from collections.abc import Callable

from ._nodes import now

_HANDLED, _FINISHED = 0, 255  # Messages to the thread. No signal has these numbers.

_forking = threading.local()


def _end_by_sigterm() -> None:
    """signal.signal works only in the main thread, which may be stuck in a C function."""
    ctypes.CDLL(None).signal(signal.SIGTERM, None)  # NULL is SIG_DFL.
    signal.raise_signal(signal.SIGTERM)
    os._exit(128 + signal.SIGTERM)  # The first process of a container ignores the signal.


class Drain:
    """Calls `begin` at the first SIGTERM. After `seconds` or a second SIGTERM, calls `abandon` and ends the process."""

    active: "Drain | None" = None

    def __init__(self, seconds: float, begin: Callable[[], None], abandon: Callable[[], None]) -> None:
        self.has_begun = False
        self._seconds, self._begin, self._abandon, self._pid = seconds, begin, abandon, os.getpid()
        self._program_fd = -1  # The program's own wakeup descriptor, which still receives every signal.

    def __enter__(self) -> None:
        """A program that has its own handler keeps it."""
        if threading.current_thread() is threading.main_thread() and signal.getsignal(signal.SIGTERM) is signal.SIG_DFL:
            self._reader, self._writer = socket.socketpair()
            self._writer.setblocking(False)
            self._thread = threading.Thread(target=self._watch, name="holdfast-drain", daemon=True)
            self._thread.start()
            Drain.active = self
            self.claim_wakeup_fd()
            signal.signal(signal.SIGTERM, self._on_sigterm)

    def __exit__(self, *exception: object) -> None:
        if Drain.active is self:
            self.uninstall()
            if os.getpid() == self._pid:
                self._writer.send(bytes([_FINISHED]))
                self._thread.join()
            self._reader.close()
            self._writer.close()

    def claim_wakeup_fd(self) -> None:
        """Call this before each job, because an event loop in an earlier job may have replaced the descriptor."""
        if Drain.active is self and (fd := signal.set_wakeup_fd(self._writer.fileno())) != self._writer.fileno():
            self._program_fd = fd

    def uninstall(self) -> None:
        self.claim_wakeup_fd()
        signal.set_wakeup_fd(-1)
        with contextlib.suppress(OSError, ValueError):  # The program may have closed its descriptor.
            signal.set_wakeup_fd(self._program_fd)
        if signal.getsignal(signal.SIGTERM) == self._on_sigterm:
            signal.signal(signal.SIGTERM, signal.SIG_DFL)
        Drain.active = None

    def _on_sigterm(self, *_: object) -> None:
        if os.getpid() != self._pid:  # A fork in C runs no hook.
            _end_by_sigterm()
        self.has_begun = True
        self._writer.send(bytes([_HANDLED]))  # The running job may have replaced the wakeup descriptor.

    def _watch(self) -> None:
        """A signal is usually reported twice: by its number, and by the handler."""
        n_numbers, n_handled, deadline = 0, 0, 0.0
        while max(n_numbers, n_handled) < 2:
            self._reader.settimeout(max(deadline - now(), 0.001) if deadline else None)
            try:
                [message] = self._reader.recv(1)
            except TimeoutError:
                break
            if message == _FINISHED:
                return
            if message != _HANDLED and self._program_fd != -1:
                with contextlib.suppress(OSError):
                    os.write(self._program_fd, bytes([message]))
            n_handled += message == _HANDLED
            n_numbers += message == signal.SIGTERM and signal.getsignal(signal.SIGTERM) == self._on_sigterm
            if not deadline and (n_numbers or n_handled):
                self.has_begun, deadline = True, now() + self._seconds
                self._begin()
        self._abandon()
        _end_by_sigterm()


def _before_fork() -> None:
    """Until the child has dropped the wakeup descriptor, its SIGTERM would drain the parent."""
    _forking.mask = signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM]) if Drain.active else None


def _after_fork() -> None:
    if Drain.active and Drain.active._pid != os.getpid():
        Drain.active.uninstall()
    if getattr(_forking, "mask", None) is not None:
        signal.pthread_sigmask(signal.SIG_SETMASK, _forking.mask)


os.register_at_fork(before=_before_fork, after_in_parent=_after_fork, after_in_child=_after_fork)
