"""The earlier values of keys, and reverts to them."""
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any

from ._backend import Backend
from ._commands import moment
from ._errors import NoVersion, Refused, WrongType
from ._fences import Fence
from ._values import Key, Word, as_bytes, as_dict, as_text, check_flags, decode, duration, flags, options

_LAST_MAX = 10_000


@dataclass(frozen=True)
class VersionRule:
    """See `Client.keep_versions`. The rule began at `since_revision` and at the Unix time `since_time`."""

    prefix: Key
    last: int
    max_age: float
    since_revision: int
    since_time: float


@dataclass(frozen=True)
class Version:
    """The state of a key after one write. `type` is None if the key did not exist.

    `has_value` is also false for a collection and after an erasure. `time` is a Unix time."""

    revision: int
    time: float
    user: Key | None
    address: str | None
    client: Key | None
    event: str
    type: str | None
    has_value: bool
    value: Any
    ttl: float | None
    ephemeral: bool
    imported: bool


@dataclass(frozen=True)
class Change:
    """The revert of one key. `action` is "set", "delete" or "none". `version` is the key's version before it.

    In a dry run, `problem` says why the key cannot be reverted. Without a problem, None is a missing key.
    The TTLs of a changed key are in seconds. `warning` is set if the key lives longer than expected, or if no second
    revert can undo this one."""

    key: Key
    action: str
    problem: str | None
    version: int
    old: Any
    new: Any
    old_ttl: float | None = field(default=None, compare=False)
    new_ttl: float | None = field(default=None, compare=False)
    warning: str | None = field(default=None, compare=False)


@dataclass(frozen=True)
class PrefixRevert:
    """The numbers of keys that were reverted and that have a problem. Only a dry run has the other two fields."""

    changed: int
    skipped: int
    changes: list[Change] | None = None
    revision: int | None = None


def _value(text: Key | None, kind: str) -> Any:
    """One invalid value must not hide the other versions, so it remains text."""
    try:
        return decode(text, kind)
    except WrongType:
        return text


def _seconds(ms: int | None) -> float | None:
    return None if ms is None else ms / 1000


def _version(f: dict[str, Any]) -> Version:
    return Version(f["revision"], f["time"] / 1000, f["user"], f["address"], f["client"], f["event"], f["type"],
                   f["value"] is not None, _value(f["value"], f["type"]), _seconds(f["ttl"]),
                   bool(f["ephemeral"]), bool(f["imported"]))


class VersionCalls:
    """The methods of `Client` for versions. A moment is a `revision`, a Unix `time` or datetime, or seconds `ago`."""

    _backend: Backend

    def keep_versions(self, prefix: Key, *, last: int | None = None, max_age: float | None = None,
                      lock: Fence = None) -> None:
        """Keep the `last` versions of each key with a prefix, for `max_age` seconds after they were replaced."""
        self._send_versions("KEEP", self._checked_prefix(prefix),
                            *options(LAST=last, FOR=duration("max_age", max_age, 0.001)), is_write=True, lock=lock)

    def stop_versions(self, prefix: Key, *, lock: Fence = None) -> bool:
        """Remove a rule, and delete the versions that no other rule covers. Return whether the rule existed."""
        return bool(self._send_versions("STOP", self._full_prefix(prefix), is_write=True, lock=lock))

    def version_rules(self) -> list[VersionRule]:
        """Return the rules whose prefix is inside the client's namespace."""
        rules = self._send_versions("RULES", "PREFIX", self._full_prefix(""))
        return [VersionRule(self._without_namespace(f["prefix"]), f["last"], f["for"] / 1000, f["since-revision"],
                            f["since-time"] / 1000) for f in map(as_dict, rules)]

    def versions(self, key: Key, limit: int = _LAST_MAX) -> list[Version]:
        """Return the versions of a key, newest first."""
        found: list[Version] = []
        before = None
        while True:
            before, page = self._send_versions("LIST", self._backend.name(key),
                                               *options(BEFORE=before, COUNT=limit - len(found)))
            found += [_version(as_dict(each)) for each in page]
            if before is None or len(found) == limit:
                return found

    def get_at(self, key: Key, default: Any = None, *, revision: int | None = None,
               time: float | datetime | None = None, ago: float | None = None) -> Any:
        """Return a key's value at a moment, or `default` if it did not exist. Raises `NoVersion` if it is not kept."""
        f = as_dict(self._send_versions("GET", self._backend.name(key), *moment(revision, time, ago, is_required=True)))
        if f.get("type") is None:
            return default
        if f["value"] is None:
            raise NoVersion(f"key {key!r} existed at that moment, but its value is not kept (type: {f['type']})")
        return decode(f["value"], f["type"])

    def revert(self, key: Key, *, revision: int | None = None, time: float | datetime | None = None,
               ago: float | None = None, if_version: int | None = None, dry_run: bool = False,
               lock: Fence = None) -> Change:
        """Give a key its state at a moment, or else its last state that differs. This may delete the key.

        Raises `NoVersion` if that state is not known, and `Refused` for a problem or an unmet `if_version`."""
        check_flags(dry_run=dry_run)
        reply = self._send_versions("REVERT", self._backend.name(key), *moment(revision, time, ago),
                                    *options(IFVER=if_version), *flags(DRYRUN=dry_run), is_write=not dry_run, lock=lock)
        if reply is None:
            raise Refused(f"key {key!r} does not have version {if_version}")
        return self._change(as_dict(reply))

    def revert_prefix(self, prefix: Key, *, revision: int | None = None, time: float | datetime | None = None,
                      ago: float | None = None, if_unchanged: int | None = None, skip: bool = False,
                      dry_run: bool = False, lock: Fence = None) -> PrefixRevert:
        """Atomically give all keys with a prefix their state at a moment. Keys that were created since are deleted.

        Raises `Refused` if a key has changed after `if_unchanged`, which is the `revision` of a dry run, or if a key
        has a problem, unless you `skip` such keys. A dry run ignores both options. Ephemeral keys are always skipped.
        A key whose earlier TTL has ended is absent afterward. An empty prefix needs `if_unchanged`."""
        check_flags(skip=skip, dry_run=dry_run)
        full, target = self._checked_prefix(prefix), moment(revision, time, ago, is_required=True)
        if dry_run:
            return self._preview(full, target)
        if not prefix and if_unchanged is None:
            raise ValueError("an empty prefix reverts every key; to confirm, pass the revision of a dry run as "
                             "if_unchanged")
        reply = self._send_versions("REVERTPREFIX", full, *target, *options(UNCHANGED=if_unchanged), *flags(SKIP=skip),
                                    is_write=True, lock=lock)
        if reply is None:
            raise Refused(f"a key with the prefix {prefix!r} has changed after revision {if_unchanged}")
        return PrefixRevert(*reply)

    def erase_versions(self, key: Key, *, lock: Fence = None) -> int:
        """Delete the versions of a key, and return their number. The key keeps its current value."""
        return int(self._send_versions("ERASE", self._backend.name(key), is_write=True, lock=lock))

    def _preview(self, prefix: bytes, target: list[Word]) -> PrefixRevert:
        """Further pages use the time of the first page, because AGO would name a later moment each time."""
        start, revision, time_ms, page = self._send_versions("DIFF", prefix, *target)
        while start is not None:
            start, _, _, more = self._send_versions("DIFF", prefix, *(options(TIME=time_ms) or target), "FROM", start)
            page += more
        changes = [self._change(as_dict(each)) for each in page]
        n_skipped = sum(change.problem is not None for change in changes)
        return PrefixRevert(len(changes) - n_skipped, n_skipped, changes, revision)

    def _change(self, f: dict[str, Any]) -> Change:
        return Change(self._without_namespace(f["key"]), f["action"], f["problem"], f["key-version"],
                      _value(f["from-value"], f["from-type"]), _value(f["to-value"], f["to-type"]),
                      _seconds(f.get("from-ttl")), _seconds(f.get("to-ttl")), f.get("warning"))

    def _checked_prefix(self, prefix: Key) -> bytes:
        """A pattern in place of a prefix would match nothing."""
        if (full := self._full_prefix(prefix)).endswith(b"*"):
            raise ValueError(f"prefix: {prefix!r} is no pattern, so omit the *")
        return full

    def _full_prefix(self, prefix: Key) -> bytes:
        return as_bytes(self._backend.settings.prefix) if prefix in ("", b"") else self._backend.name(prefix)

    def _without_namespace(self, full: Key) -> Key:
        return as_text(as_bytes(full).removeprefix(self._full_prefix("")))

    def _send_versions(self, *words: Word, is_write: bool = False, lock: Fence = None) -> Any:
        if is_write:
            return self._backend.write("VERSIONS", *words, lock=lock)
        return self._backend.link.call("VERSIONS", *words)
