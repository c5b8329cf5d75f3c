"""The Python client of Holdfast. docs/guides/python.md is its guide."""
from ._check import Finding
from ._client import Client
from ._errors import (Canceled, CommandError, Denied, Error, Failed, LockConflict, Lost, NotFound, NoVersion,
                      ProtocolError, QueueFull, Refused, SessionExpired, StepsChanged, Stopped, Timeout, TooLarge,
                      Unavailable, Unknown, WrongType)
from ._execute import ExecuteResult
from ._jobs import Job, Transaction
from ._limits import RateLimit
from ._locks import Lock, RunLock
from ._mismatches import Mismatch
from ._queues import JobInfo, Queue
from ._replay import Sender, Workflow
from ._sessions import Session
from ._steps import Step
from ._values import NO_VALUE, as_bytes, as_dict
from ._versions import Change, PrefixRevert, Version, VersionRule
from ._workers import Counts
from ._workflows import Definition, Run, RunInfo

__version__ = "0.7.0"  # Must equal lua/state/version.lua.

__all__ = [
    "Canceled", "Change", "Client", "CommandError", "Counts", "Definition", "Denied", "Error", "ExecuteResult",
    "Failed", "Finding", "Job", "JobInfo", "Lock", "LockConflict", "Lost", "Mismatch", "NO_VALUE", "NoVersion",
    "NotFound", "PrefixRevert", "ProtocolError", "Queue", "QueueFull", "RateLimit", "Refused", "Run", "RunInfo",
    "RunLock", "Sender", "Session", "SessionExpired", "Step", "StepsChanged", "Stopped", "Timeout", "TooLarge",
    "Transaction", "Unavailable", "Unknown", "Version", "VersionRule", "Workflow", "WrongType", "as_bytes", "as_dict",
]

for _error in (Error, *Error.__subclasses__(), LockConflict):  # Tracebacks show the public names.
    _error.__module__ = __name__
