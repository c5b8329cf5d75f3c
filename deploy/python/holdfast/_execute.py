"""Runs a command that must not outlive a lock, a job or a step.

`holdfast supervise` kills the command before a deadline, and this module keeps moving that deadline. So the command
also ends in time if this process stalls. docs/internals/client.md describes the files that the two exchange."""
import contextlib
import math
import os
import shutil
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from ._errors import Error, Failed, Lost, Timeout, Unavailable
from ._link import Link
from ._nodes import now
from ._values import Storable, Word, as_bytes, as_text, check_flags, duration

CommandLine = str | Sequence[str | os.PathLike[str]]
Deadline = tuple[str, float, float]  # The kind, the end according to `now`, and the full length of the period.

_PROTOCOL = "1"
_STOPS: dict[str, tuple[type[Error], str]] = {
    "expiring": (Lost, "{} was about to expire"), "revoked": (Lost, "{} is no longer held"),
    "timeout": (Timeout, "{} ran out of time")}


@dataclass(frozen=True)
class ExecuteResult(Storable):
    """`status` is the exit status, or 128 plus the number of a signal. `output` has the last 16 MiB of the output."""

    status: int
    output: str | bytes
    truncated: bool


class Supervisor:
    def __init__(self) -> None:
        self.directory = Path(tempfile.mkdtemp(prefix="holdfast-"))
        self.process: subprocess.Popen[bytes] | None = None
        self.has_files = True
        self._is_stopped = False
        self._starting = threading.RLock()  # A signal handler may call `stop` while `stop` runs.

    def start(self, argv: Sequence[str | os.PathLike[str]], environment: Mapping[str, bytes]) -> None:
        """Create the process, unless `stop` was called first.

        Another thread does this, because a signal handler or KeyboardInterrupt inside Popen would miss the process."""
        errors: list[Exception] = []

        def create() -> None:
            try:
                with self._starting:
                    if not self._is_stopped:
                        self.process = subprocess.Popen(argv, stdin=subprocess.DEVNULL, env=environment)
            except Exception as error:
                errors.append(error)

        thread = threading.Thread(target=create, name="holdfast-execute", daemon=True)
        thread.start()
        thread.join()
        if errors:
            raise errors[0]

    def stop(self) -> bool:
        """Ask for the end of the command, and return whether it still runs. Any thread may call this method."""
        with self._starting:
            self._is_stopped = True
        if not self.process or self.process.poll() is not None or (self.directory / "result").exists():
            return False
        with contextlib.suppress(OSError):
            (self.directory / "stop").touch()
        return True

    def set_deadlines(self, deadlines: list[Deadline]) -> None:
        lines = [f"{kind} {int(end * 1000)} {math.ceil(span * 1000)}\n" for kind, end, span in deadlines
                 if end < math.inf]
        (self.directory / "deadline.new").write_text("".join(lines))
        (self.directory / "deadline.new").replace(self.directory / "deadline")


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
    supervisor = Supervisor()
    directory = supervisor.directory
    not_started = Lost(f"the command was not started because {hold.label} is no longer held")
    try:
        hold.supervisors.add(supervisor)
        if hold.is_over() or not hold.is_held(hold.link.settings.timeout) or hold.is_over():
            raise not_started
        (directory / "input").write_bytes(as_bytes(input))
        if output:
            (directory / "output").touch()
        supervisor.set_deadlines(hold.deadlines())
        supervisor.start(
            [program, "supervise", _PROTOCOL, str(os.getpid()), "--grace", f"{grace_ms}ms", directory, "--", *argv],
            environment)
        if not supervisor.process:
            raise not_started
        _attend(hold, supervisor, supervisor.process)
        return _result(hold, directory, check)
    finally:
        try:
            supervisor.stop()
            if supervisor.process:
                supervisor.process.wait()
        finally:  # After a second interrupt, the missing deadline kills the command.
            shutil.rmtree(directory, ignore_errors=True)
            supervisor.has_files = False
        hold.supervisors.discard(supervisor)


def _attend(hold: Hold, supervisor: Supervisor, process: "subprocess.Popen[bytes]") -> None:
    """During an outage, the deadline decides. So a request must not delay the next update for long."""
    ttl, asked_at = hold.link.settings.session_ttl, now()
    while process.poll() is None:
        with contextlib.suppress(OSError, Error):
            supervisor.set_deadlines(hold.deadlines())
            if hold.is_over():
                supervisor.stop()
            elif now() >= asked_at + min(ttl / 3, 1):
                asked_at = now()
                if not hold.is_held(min(ttl / 8, hold.link.cleanup_timeout())):
                    supervisor.stop()
        with contextlib.suppress(subprocess.TimeoutExpired):
            process.wait(min(ttl / 16, 0.1))
    if process.returncode < 0:  # The guard was killed, so the supervisor needs a moment to kill the command.
        time.sleep(0.2)


def _result(hold: Hold, directory: Path, check: bool) -> ExecuteResult:
    try:
        cause, status, truncated = (directory / "result").read_text().split()
    except (OSError, ValueError):
        raise Failed("'holdfast supervise' ended without a result; execute needs the holdfast program of the same "
                     "release in PATH or in HOLDFAST_PROGRAM") from None
    if cause != "none":
        kind, reason = _STOPS.get(cause, (Failed, "its supervisor received a signal"))
        outage = Unavailable("the hold was not renewed in time") if cause == "expiring" else None  # Costs no attempt.
        raise kind("the command was stopped because " + reason.format(hold.label)) from outage
    if check and int(status):
        raise Failed((directory / "failure").read_text(errors="replace"))
    return ExecuteResult(int(status), as_text((directory / "output").read_bytes()), truncated == "1")
