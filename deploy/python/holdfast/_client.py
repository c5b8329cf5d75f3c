"""The client: keys, commands, and the entry points to locks, queues and workflows."""
import contextlib
import threading
from collections.abc import Callable, Collection, Iterator, Sequence
from typing import Any, Literal

from . import _commands, _limits, _locks, _once
from ._backend import Backend
from ._blocks import Block
from ._claims import Claim, Terms
from ._errors import Refused, SessionExpired
from ._fences import Fence
from ._kept_runs import KeptRuns
from ._locks import Lock
from ._profile import Settings
from ._queues import Handler, Queue, rate_options
from ._replay import WorkflowFunction
from ._routes import Routes
from ._sessions import Session
from ._values import (Backoff, Key, Word, as_text, check_flags, check_seconds, check_wait, decode, duration, flags,
                      is_spelling_of, milliseconds, options, retry_options)
from ._versions import VersionCalls
from ._workers import Counts, Worker
from ._workflows import Definition


class Client(VersionCalls):
    """A client of one cluster. It connects on its first call, and is safe to use from threads and after a fork.

    An argument that is None comes from its variable, such as HOLDFAST_NODES, or else from the client profile.
    All times are in seconds."""

    def __init__(self, nodes: str | Sequence[str] | None = None, *, user: str | None = None,
                 password: str | None = None, password_file: str | None = None, ca: str | None = None,
                 cert: str | None = None, key: str | None = None, profile: str | None = None,
                 namespace: str | None = None, database: int | None = None, name: str | None = None,
                 timeout: float | None = None, session_ttl: float | None = None) -> None:
        if nodes is not None and not isinstance(nodes, str):
            if not isinstance(nodes, Collection) or not all(isinstance(node, str) for node in nodes):
                raise TypeError(f"nodes: expected strings such as ['n1:7401', 'n2:7401'], got {nodes!r:.60}")
            nodes = ",".join(nodes)
        texts = {"nodes": nodes, "user": user, "password": password, "password_file": password_file, "ca": ca,
                 "cert": cert, "key": key, "profile": profile, "namespace": namespace, "name": name,
                 "database": None if database is None else str(database)}
        self._backend = Backend(Settings(texts, timeout, session_ttl))
        self._routes = Routes(self._backend)

    def close(self) -> None:
        """Close all sessions, which frees their locks and ephemeral keys. Later calls raise `Unavailable`."""
        self._backend.sessions.is_closed = True  # Otherwise a waiter would open another session.
        self._backend.sessions.close_all(spare_other_threads=False)
        self._backend.link.is_closed = True
        self._backend.link.nodes.disconnect()

    def __enter__(self) -> "Client":
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def get(self, key: Key, default: Any = None) -> Any:
        """Return the value of a key, or `default` if the key does not exist."""
        value, version = self.get_with_version(key)
        return value if version else default

    def get_with_version(self, key: Key) -> tuple[Any, int]:
        """Return the value and the version of a key, or `(None, 0)` if the key does not exist."""
        reply = self._backend.link.call("VGET", self._backend.name(key))
        return (decode(reply[0], reply[1]), reply[2]) if reply else (None, 0)

    def set(self, key: Key, value: object, *, ttl: float | None = None, if_absent: bool = False,
            if_present: bool = False, if_version: int | None = None, ephemeral: bool = False,
            lock: Fence = None) -> int:
        """Store a value, and return the key's new version. Raises `Refused` if a condition is not met."""
        check_flags(if_absent=if_absent, if_present=if_present, ephemeral=ephemeral)
        if if_absent and if_present:
            raise ValueError("if_absent and if_present exclude each other; pass at most one of them")
        words = [*_commands.set_value(self._backend.name(key), value, ttl), *flags(NX=if_absent, XX=if_present),
                 *options(IFVER=if_version)]
        version: int | None = self._set_ephemeral(words, lock) if ephemeral \
            else self._backend.write(*words, lock=lock)
        if version is None:
            raise Refused(f"key {key!r} " + ("already exists" if if_absent or if_version == 0 else "does not exist"
                                             if if_present else f"does not have version {if_version}"))
        return version

    def _set_ephemeral(self, words: list[Word], lock: Fence) -> Any:
        sessions = self._backend.sessions
        owner = sessions.for_keys()
        try:
            return self._backend.write(*words, "SESSION", owner.id, lock=lock)
        except SessionExpired:
            sessions.forget(owner)
            return self._backend.write(*words, "SESSION", sessions.for_keys().id, lock=lock)

    def delete(self, key: Key, *, lock: Fence = None) -> bool:
        """Delete a key, and return whether it existed."""
        return bool(self._backend.write("DEL", self._backend.name(key), lock=lock))

    def increment(self, key: Key, by: float = 1, *, ttl: float | None = None, lock: Fence = None) -> Any:
        """Add to a number, and return the sum. `ttl` applies only if the key has no TTL."""
        text, kind = self._backend.write(*_commands.increment(self._backend.name(key), by, ttl), lock=lock)
        return decode(text, kind)

    def compare_swap(self, key: Key, old: object, new: object, *, ttl: float | None = None,
                     lock: Fence = None) -> bool:
        """Atomically replace the value `old` by `new`, and return whether the key had that value and its type.

        None stands for a missing key. The key keeps its TTL unless you give a new one."""
        name, expected = self._backend.name(key), _commands.encode_or_absent(old)
        if old is None and new is None:
            return not self._backend.link.call("EXISTS", name)
        if self._backend.write(*_commands.compare_swap(name, expected, new, ttl), lock=lock):
            return True
        found = None if old is None else self._backend.link.call("VGET", name)
        if not found or not is_spelling_of(found[0], found[1], expected):
            return False
        return bool(self.write(*_commands.compare_swap(name, (found[0], found[1]), new, ttl), lock=lock))

    def get_ttl(self, key: Key) -> float:
        """Return the seconds until a key expires, -1 if it has no TTL, or -2 if it does not exist."""
        left: int = self._backend.link.call("PTTL", self._backend.name(key))
        return left if left < 0 else left / 1000

    def set_ttl(self, key: Key, ttl: float, *, lock: Fence = None) -> bool:
        """Set the TTL of a key, or remove it if `ttl` is 0. Return whether the key exists."""
        name = self._backend.name(key)
        if isinstance(ttl, (int, float)) and ttl < 0:
            raise ValueError(f"ttl: expected 0 or more seconds, got {ttl}; set_ttl(key, 0) removes the TTL, and "
                             "delete(key) removes the key")
        if check_seconds("ttl", ttl) > 0:
            return bool(self.write("PEXPIRE", name, milliseconds(ttl), lock=lock))
        return bool(self.write("PERSIST", name, lock=lock) or self._backend.link.call("EXISTS", name))

    def rate_limit(self, key: Key, limit: int, window: float, *, cost: int = 1, algo: _limits.Algorithm = "window",
                   burst: int | None = None, wait: float | None = None, lock: Fence = None) -> _limits.RateLimit:
        """Count a call against a limit of `limit` calls in `window` seconds. The result is true if it is allowed.

        The call counts as `cost` calls. `algo="gcra"` spaces calls evenly, and allows `burst` calls at once. With
        `wait`, sleep until the next free slot, in arrival order. Raise `Timeout` at once if no slot is free in time."""
        words = _limits.arguments(limit, window, cost, algo, burst)
        if wait is None:
            return _limits.take(self._backend, key, words, lock)
        return _limits.take_within(self._backend, key, words, wait, lock)

    def once(self, key: Key, function: Callable[[Lock], object], *, ttl: float | None = None, wait: float = 30,
             record_timeout: float = 300) -> tuple[Any, bool]:
        """Run `function(lock)` unless `key` records its result. Return the result, and whether this call ran it.

        Other callers wait up to `wait` seconds. A function that fails records nothing. Every caller gets the result as
        it is stored, and True for None. If it cannot be stored, this call returns it unchanged, and later calls raise
        `WrongType`. The record lasts for `ttl`."""
        return _once.run(self, key, function, ttl, wait, record_timeout)

    def key(self, name: Key) -> Key:
        """Add the namespace to a name, for `read` and `write`. All other methods add it themselves."""
        return as_text(self._backend.name(name))

    def read(self, *command: Word, wait: float = 0) -> Any:
        """Send a read or an administrative command. `wait` is the time for which the command may block.

        A read is retried. A change of another user is applied exactly once, from feature level 7. Any other
        administrative command is never retried once it was sent, and raises `Unknown` if its reply is lost."""
        return self._routes.send(command, check_wait(wait))

    def write(self, *command: Word, wait: float = 0, lock: Fence = None) -> Any:
        """Apply a write or a script exactly once. `wait` is the time for which the command may block."""
        return self._backend.write(*self._backend.checked(command), wait=check_wait(wait), lock=lock)

    @contextlib.contextmanager
    def session(self) -> Iterator[Session]:
        """Open a session for commands that name one. The client renews it until the end of the `with` block."""
        lease = self._backend.sessions.take()
        try:
            yield Session(lease)
        finally:
            lease.close()

    def hold(self, name: Key, *, wait: float = 30, ttl: float | None = None, shared: bool = False,
             permits: tuple[int, int] | None = None, owner: Key | None = None, held: bool = False) -> Lock:
        """Acquire a lock as `lock` does. The caller must call `release`."""
        return _locks.hold(self._backend, name, Terms(wait, ttl, shared, permits, owner, held))

    def lock(self, name: Key, *, wait: float = 30, ttl: float | None = None, shared: bool = False,
             permits: tuple[int, int] | None = None, owner: Key | None = None, held: bool = False) -> Block:
        """Hold a lock during a `with` or `async with` block, whose end raises `Lost` if the lock was lost.

        The block fences the writes that its task sends through this client, except those with `lock=False`. A loss
        cancels an `async with` block, which then raises `Lost`.

        Raises `Timeout` after `wait` seconds, which may be `math.inf`, or `Refused` if `wait` is 0. `ttl` is a lease,
        after which the lock is lost unless it is extended. `permits=(count, total)` uses the lock as a semaphore.

        With `owner` and `ttl`, the lock belongs to that name and outlives the process. If the owner already holds the
        lock, the block enters it and does not free it. With `held`, the block only enters, or raises `Lost`."""
        block = Block(lambda: Lock(Claim(self._backend, name, Terms(wait, ttl, shared, permits, owner, held))))
        block._warn_unless_used()
        return block

    def unlock(self, name: Key, *, owner: Key) -> bool:
        """Free the lock of an owner, from any process. Return whether the owner held the lock.

        Raises `Lost` if this client had acquired the lock, and the owner has not held it ever since."""
        return _locks.unlock(self._backend, name, owner)

    def queue(self, name: Key, *, attempts: int | None = None, backoff: Backoff | None = None,
              timeout: float | None = None, per_group: int | None = None, concurrency: int | None = None,
              max_jobs: int | None = None, keep: float | None = None, keep_count: int | None = None,
              keep_dead: float | None = None, keep_dead_count: int | None = None,
              rate: tuple[int, float] | Literal[False] | None = None, fair: bool | None = None,
              ordered: bool | None = None, jitter: float | None = None, start_timeout: float | None = None) -> Queue:
        """Return a handle for a queue. The given settings are sent before the handle's first write.

        `rate` is `(count, seconds)`, or False to remove the limit."""
        check_flags(fair=fair is not None and fair, ordered=ordered is not None and ordered)
        if jitter is not None and (isinstance(jitter, bool) or not 0 <= jitter <= 1):
            raise ValueError(f"jitter: expected a number from 0 to 1, got {jitter}")
        return Queue(self._backend, name, retry_options(attempts, backoff, timeout) + rate_options(rate) + options(
            PERGROUP=per_group, CONCURRENCY=concurrency, MAXJOBS=max_jobs, KEEP=duration("keep", keep),
            KEEPCOUNT=keep_count, KEEPDEAD=duration("keep_dead", keep_dead), KEEPDEADCOUNT=keep_dead_count,
            FAIR=None if fair is None else int(fair), ORDERED=None if ordered is None else int(ordered),
            JITTER=None if jitter is None else round(jitter * 100),
            STARTTIMEOUT=duration("start_timeout", start_timeout)))

    def define_workflow(self, name: Key, function: WorkflowFunction | None = None, *, keep: float | None = None,
                        concurrency: int | None = None, per_group: int | None = None, max_jobs: int | None = None,
                        fair: bool | None = None, ordered: bool | None = None,
                        deadline: float | None = None, start_timeout: float | None = None,
                        strict: bool = True) -> Definition:
        """Define a workflow. `function(w, input)` is called from its beginning at each start of a run.

        Only a decision undoes a run, a run only moves forward, and its locks have no gaps.
        A program that only starts runs needs no function. A run fails `deadline` seconds after it was due to begin."""
        check_flags(strict=strict)
        if not strict:
            raise ValueError("strict: every workflow follows the same rules, so remove this option; to undo a run, "
                             "call w.fail or pass on_failure='undo', and to catch a failed step, pass "
                             "on_failure='raise'")
        return Definition(self.queue(name, concurrency=concurrency, per_group=per_group, max_jobs=max_jobs, fair=fair,
                                     ordered=ordered, start_timeout=start_timeout), function, keep, deadline)

    def work(self, *entries: Definition | tuple[Queue, Handler], until_empty: bool = False, limit: int | None = None,
             drain: float = 25, stop: threading.Event | None = None) -> Counts:
        """Run the jobs of workflows and of `(queue, handler)` pairs, one at a time, through any outage.

        SIGTERM and `stop` let the running job finish. `drain` seconds after SIGTERM, the job is released and the
        process ends. `limit` is the largest number of attempts."""
        sources, kept_runs = [], KeptRuns()
        for entry in entries:
            if isinstance(entry, Definition):
                queue, source = entry.queue, entry._source(kept_runs)
            elif isinstance(entry, tuple) and len(entry) == 2 and isinstance(entry[0], Queue):
                queue, source = entry[0], entry[0]._source(entry[1])
            else:
                raise TypeError(f"expected a defined workflow or a pair (queue, handler), got {entry!r:.60}")
            if queue._backend is not self._backend:
                raise ValueError(f"{queue.name!r} belongs to another client")
            sources.append(source)
        return Worker(self._backend, sources, until_empty, stop, drain).run(limit)
