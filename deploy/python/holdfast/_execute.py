"""Runs a command that must not outlive a lock, a job or a step.

`holdfast supervise` kills the command before a deadline, and this module keeps moving that deadline. So the command
also ends in time if this process stalls. docs/internals/client.md describes the mailbox that the two share."""
import contextlib
import ctypes
import fcntl
import math
import os
import shutil
import subprocess
import threading
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field

from . import _fences
from ._errors import Error, Failed, Lost, Timeout, Unavailable
from ._link import Link
from ._nodes import now
from ._values import Storable, Word, as_bytes, as_text, check_flags, duration

CommandLine = str | Sequence[str | os.PathLike[str]]
Deadline = tuple[str, float, float]  # The kind, the end according to `now`, and the full length of the period.

_PROTOCOL = "2"
_STOP_AT, _STATE_AT, _DEADLINES_AT, _BODY_AT = 16, 17, 32, 512
_DEADLINES_BYTES = 240
_NEW, _KILLING, _DONE = b"\0", b"k", b"d"
_MFD_CLOEXEC = 1
_STOPS: dict[str, tuple[type[Error], str]] = {
    "expiring": (Lost, "{} was about to expire"), "revoked": (Lost, "{} is no longer held"),
    "timeout": (Timeout, "{} ran out of time")}


@dataclass(frozen=True)
class ExecuteResult(Storable):
    """`status` is the exit status, or 128 plus the number of a signal. `output` has the last 16 MiB of the output."""

    status: int
    output: str | bytes
    truncated: bool


def _create_mailbox() -> int:
    """Some builds of Python lack os.memfd_create. The result is above 2, even if a standard stream is closed."""
    fd = ctypes.CDLL(None, use_errno=True).memfd_create(b"holdfast-mailbox", _MFD_CLOEXEC)
    if fd < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    try:
        return fcntl.fcntl(fd, fcntl.F_DUPFD_CLOEXEC, 3)
    finally:
        os.close(fd)


class Supervisor:
    """A process of `holdfast supervise`, and its mailbox: a file in memory that has no name."""

    def __init__(self) -> None:
        self.mailbox = open(_create_mailbox(), "r+b", buffering=0)
        self.process: subprocess.Popen[bytes] | None = None
        self._is_stopped = False
        self._lock = threading.RLock()  # A signal handler may call `stop` while `stop` runs.
        _open_supervisors.add(self)

    def write(self, at: int, data: bytes) -> None:
        with self._lock:
            rest = memoryview(data)
            while rest and not self.mailbox.closed:
                rest = rest[os.pwrite(self.mailbox.fileno(), rest, at + len(data) - len(rest)):]

    def state(self) -> bytes:
        with self._lock:
            return _DONE if self.mailbox.closed else os.pread(self.mailbox.fileno(), 1, _STATE_AT)

    def close(self) -> None:
        with self._lock:
            self.mailbox.close()
        _open_supervisors.discard(self)

    def start(self, argv: Sequence[str | os.PathLike[str]], environment: Mapping[str, bytes]) -> None:
        """Create the process, unless `stop` was called first.

        Another thread does this, because a signal handler or KeyboardInterrupt inside Popen would miss the process."""
        errors: list[Exception] = []

        def create() -> None:
            try:
                with self._lock:
                    if not self._is_stopped:
                        self.process = subprocess.Popen(argv, stdin=subprocess.DEVNULL, env=environment,
                                                        pass_fds=[self.mailbox.fileno()])
            except Exception as error:
                errors.append(error)

        thread = threading.Thread(target=create, name="holdfast-execute", daemon=True)
        thread.start()
        thread.join()
        if errors:
            raise errors[0]

    def stop(self) -> bool:
        """Ask for the end of the command, and return whether it still runs. Any thread may call this method."""
        with self._lock:
            self._is_stopped = True
        if not self.process or self.process.poll() is not None or self.state() == _DONE:
            return False
        with contextlib.suppress(OSError):
            self.write(_STOP_AT, b"s")
        return True

    def set_deadlines(self, deadlines: list[Deadline]) -> None:
        lines = [f"{kind} {int(end * 1000)} {math.ceil(span * 1000)}\n" for kind, end, span in deadlines
                 if end < math.inf]
        self.write(_DEADLINES_AT, 2 * "".join(lines).encode().ljust(_DEADLINES_BYTES, b"\0"))


_open_supervisors: set[Supervisor] = set()
os.register_at_fork(after_in_child=_open_supervisors.clear)


def has_survivors() -> bool:
    """Does a process of some command still run after SIGKILL? No job may start then, because it could be the retry."""
    return any(supervisor.state() == _KILLING for supervisor in list(_open_supervisors))


@dataclass
class Hold:
    """The lock, job or step that a command runs under."""

    label: str
    link: Link
    variables: Mapping[str, Word | None]  # None removes a variable.
    is_over: Callable[[], bool]  # Sends no request.
    is_held: Callable[[float], bool]  # Asks the cluster, with this timeout.
    deadlines: Callable[[], list[Deadline]]
    supervisors: set[Supervisor]  # The holder stops them before it gives up the hold.
    enclosing: tuple[_fences.Guard, ...] = field(default_factory=_fences.current)  # Their loss stops the command too.

    def all_deadlines(self) -> list[Deadline]:
        end, span = min((guard.lease() for guard in self.enclosing), default=(math.inf, 0.0))
        return [*self.deadlines(), ("lease", end, span)]

    def has_lost_block(self, timeout: float | None = None) -> bool:
        """The messages then name the lock of that block."""
        lost = next((guard for guard in self.enclosing if guard.fence == "up" and guard.has_ended(timeout)), None)
        if lost:
            self.label = f"lock {lost.name!r}"
        return lost is not None


@contextlib.contextmanager
def _reporting_start() -> Iterator[None]:
    try:
        yield
    except OSError as error:
        raise Failed(f"cannot start the command: {error}") from error


def execute(hold: Hold, command: CommandLine, *, input: str | bytes = b"", output: bool = False,
            env: Mapping[str, Word] | None = None, grace: float | None = None, check: bool = True) -> ExecuteResult:
    check_flags(output=output, check=check)
    if not (command.strip() if isinstance(command, (str, bytes)) else command):
        raise ValueError(f"command: expected a string or a list of arguments that is not empty, got {command!r}")
    argv = ["/bin/sh", "-c", command] if isinstance(command, (str, bytes)) else command
    grace_ms = duration("grace", min(hold.link.settings.session_ttl / 4, 2) if grace is None else grace, 0.001)
    variables: dict[str, Word | None] = {**os.environ, **hold.variables, **(env or {})}
    environment = {name: as_bytes(value) for name, value in variables.items() if value is not None}
    if not (program := shutil.which(os.environ.get("HOLDFAST_PROGRAM") or "holdfast")):
        raise Failed("execute needs the holdfast program; add its directory to PATH, or set HOLDFAST_PROGRAM to it")
    with _reporting_start():
        supervisor = Supervisor()
    is_over = hold.has_lost_block() or hold.is_over()
    not_started = Lost(f"the command was not started because {hold.label} is no longer held")
    try:
        hold.supervisors.add(supervisor)
        if is_over or not hold.is_held(hold.link.settings.timeout) or hold.is_over():
            raise not_started
        with _reporting_start():
            supervisor.write(_BODY_AT, b"%d\0%s" % (output, as_bytes(input)))
            supervisor.set_deadlines(hold.all_deadlines())
            supervisor.start([program, "supervise", _PROTOCOL, str(os.getpid()), "--grace", f"{grace_ms}ms",
                              f"/proc/self/fd/{supervisor.mailbox.fileno()}", "--", *argv], environment)
        if not supervisor.process:
            raise not_started
        _attend(hold, supervisor, supervisor.process)
        return _result(hold, supervisor, supervisor.process.returncode, check)
    finally:
        try:
            supervisor.stop()
            if supervisor.process:
                supervisor.process.wait()
        finally:  # After a second interrupt, an expired deadline kills the command.
            supervisor.set_deadlines([])
            supervisor.close()
        hold.supervisors.discard(supervisor)


def _attend(hold: Hold, supervisor: Supervisor, process: "subprocess.Popen[bytes]") -> None:
    """During an outage, the deadline decides. So a request must not delay the next update for long."""
    ttl, asked_at = hold.link.settings.session_ttl, now()
    while process.poll() is None:
        with contextlib.suppress(OSError, Error):
            supervisor.set_deadlines(hold.all_deadlines())
            if hold.is_over() or hold.has_lost_block():
                supervisor.stop()
            elif now() >= asked_at + min(ttl / 3, 1):
                asked_at, timeout = now(), min(ttl / 8, hold.link.cleanup_timeout())
                if not hold.is_held(timeout) or hold.has_lost_block(timeout):
                    supervisor.stop()
        with contextlib.suppress(subprocess.TimeoutExpired):
            process.wait(min(ttl / 16, 0.1))
    if process.returncode < 0:  # The guard was killed, so the supervisor needs a moment to kill the command.
        time.sleep(0.2)


def _result(hold: Hold, supervisor: Supervisor, exit_code: int, check: bool) -> ExecuteResult:
    if supervisor.state() == _NEW and exit_code in (0, 1, 2):  # Other statuses are failures of the right program.
        raise Failed("cannot start 'holdfast supervise'; execute needs the holdfast program of the same release in "
                     "PATH or in HOLDFAST_PROGRAM")
    if supervisor.state() != _DONE:
        raise Failed("the command's supervisor ended without a result; it was killed, or has printed the reason")
    supervisor.mailbox.seek(_BODY_AT)
    line, survivors, body = supervisor.mailbox.readall().split(b"\n", 2)
    cause, status, truncated, failure_len = line.decode().split()
    failure, output = body[:int(failure_len)], body[int(failure_len):]
    if cause != "none":
        kind, reason = _STOPS.get(cause, (Failed, "its supervisor received a signal"))
        outage = Unavailable("the hold was not renewed in time") if cause == "expiring" else None  # Costs no attempt.
        reason = reason.format(hold.label)
        if survivors:
            raise kind(f"the command had to end because {reason}, but {survivors.decode()}") from outage
        raise kind(f"the command was stopped because {reason}") from outage
    if check and int(status):
        raise Failed(failure.decode(errors="replace"))
    return ExecuteResult(int(status), as_text(output), truncated == "1")
