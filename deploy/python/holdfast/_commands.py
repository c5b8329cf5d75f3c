"""Builds and checks the commands that both a client and a transaction send."""
import re
from collections.abc import Sequence
from datetime import datetime

from ._values import Word, as_bytes, check_flags, check_seconds, duration, encode, flags, options, typed

# The client shares its connections among calls, and replaces them after a failure.
_CHANGES_CONNECTION = re.compile(
    rb"(MULTI|EXEC|DISCARD|(UN)?WATCH|[PS]?(UN)?SUBSCRIBE|MONITOR|SELECT|AUTH|HELLO|QUIT|RESET|READONLY|READWRITE|"
    rb"CLIENT (REPLY|TRACKING|CACHING|DEADLINE|LOCKGRACE)|LOCK WATCH)(?= |$)")

# The writes that ONCE can wrap. A test compares this list with the server's.
_WRITES = re.compile(
    rb"(P?SETEX|M?SET(NX)?|SET(RANGE|BIT)|GET(SET|DEL|EX)|V?APPEND|(IN|DE)CR(BY)?|H?INCRBYFLOAT|DEL(IFEQ|EX)?|UNLINK|"
    rb"BIT(OP|FIELD)|PF(ADD|MERGE)|CAS|V(SET|INCR|PUSH|POP)|[LR]PUSHX?|L(INSERT|SET|REM|TRIM)|"
    rb"B?([LR]POP|[LZ]MPOP|LMOVE|RPOPLPUSH|ZPOP(MIN|MAX))|H(M?SET|SETNX|DEL|INCRBY)|S(ADD|REM|MOVE|POP)|"
    rb"[SZ](INTER|UNION|DIFF)STORE|Z(ADD|INCRBY|REM|RANGESTORE|REMRANGEBY\w+)|"
    rb"X(ADD|DEL|TRIM|SETID|READGROUP|ACK|(AUTO)?CLAIM)|XGROUP (?!HELP)\w+|RENAME(NX)?|COPY|MOVE|FLUSH(DB|ALL)|SWAPDB|"
    rb"SORT|P?EXPIRE(AT)?|PERSIST|EVAL(SHA)?|S?PUBLISH|GUARD|LIMIT|BREAKER|STAGED|IMPORTJOBS|"
    rb"VERSIONS (KEEP|STOP|REVERT(PREFIX)?|ERASE|LOAD)|"
    rb"(LOCK|QUEUE|WORKFLOW|SCHEDULE) (?!GET|INFO|LIST|HELP|WAIT|BATCH|JOBS|ERRORS|WORKERS|RESULTS|COUNTS|NOW|"
    rb"WATCH)\w+)(?= |$)")

# The writes that `read` sends.
_OTHER_WRITES = re.compile(rb"(ONCE|SESSION (OPEN|KEEPALIVE|CLOSE|KILL)|ACL ((SET|DEL)USER|ROTATE|RETIRE|INSTALLED)|"
                           rb"CONFIG SET|SCRIPT (LOAD|FLUSH|KILL)|MEMBER (?!LIST|DISCOVER|HELP)\S+)(?= |$)")

# The writes that a block never fences: those that acquire, release or record work that is done.
_UNFENCED = re.compile(
    rb"LOCK |QUEUE (TAKE|TAKEANY|COMPLETE|FAIL|RELEASE|PROGRESS)$|WORKFLOW (RESUME|STEP|CHECKPOINT|COMPLETE|FAIL|"
    rb"SLEEP|AWAIT|MAP|ONUNDO|PATCH|LOCK|UNLOCK|FINISH|ABORT|RELEASE)$")

# The writes that a replay can repeat without harm, unless they name an owner.
_OF_SESSION = re.compile(rb"SESSION |SCRIPT LOAD$|LOCK (ACQUIRE|REQUEST|EXTEND|RELEASE)$")


def _name(command: Sequence[Word]) -> bytes:
    return b" ".join(as_bytes(word)[:32].upper() for word in command[:2])


def checked(command: Sequence[Word]) -> list[Word]:
    """Check a command that the caller has written."""
    if not command or len(as_bytes(command[0]).split()) != 1:
        raise ValueError("pass the name of a command, and each of its words as a separate argument")
    words = [as_bytes(word) for word in command]
    head = [word[:32].upper() for word in words]
    if match := _CHANGES_CONNECTION.match(_name(words)):
        raise ValueError(f"{match[1].decode()} changes the state of a connection, which the client manages; "
                         "use redis-py for it")
    holder = {b"LOCK ACQUIRE": 3, b"LOCK REQUEST": 3, b"QUEUE TAKE": 3, b"QUEUE TAKEANY": 2,
              b"WORKFLOW START": 3}.get(_name(words))
    is_ephemeral = head[0] == b"VSET" and (b"SESSION", b"-") in zip(head[3:], head[4:])
    if is_ephemeral or holder and head[holder:holder + 1] == [b"-"]:
        raise ValueError("the client does not renew the session of a single write; send this command through "
                         "client.session()")
    return list(words)


def _match_write(command: Sequence[Word]) -> re.Match[bytes] | None:
    match = _WRITES.match(_name(command))
    if match and match[1] in (b"SORT", b"VERSIONS REVERT"):
        words = [as_bytes(word).upper() for word in command]
        return match if (b"STORE" in words if match[1] == b"SORT" else b"DRYRUN" not in words[3:]) else None
    return match


def check_repeatable(command: Sequence[Word]) -> bool:
    """Reject a command that needs ONCE, and return whether the command is known to change something."""
    if match := _match_write(command):
        raise ValueError(f"{match[1].decode()} can write, and read may send a command twice; use client.write")
    return bool(_OTHER_WRITES.match(_name(command)))


def lasting_write(command: Sequence[Word]) -> str | None:
    """Return the name of a command that changes more than the caller's session and its locks."""
    command = _unguarded(command)
    if _OF_SESSION.match(_name(command)) and all(as_bytes(word).upper() != b"OWNER" for word in command[3:]):
        return None
    match = _match_write(command) or _OTHER_WRITES.match(_name(command))
    return match[1].decode() if match else None


def _unguarded(command: Sequence[Word]) -> Sequence[Word]:
    while command and as_bytes(command[0]).upper() == b"GUARD":
        command = command[3:]
    return command


def is_fenced(command: Sequence[Word]) -> bool:
    name = _name(_unguarded(command))
    return bool(_WRITES.match(name)) and not _UNFENCED.match(name)


def is_script(command: Sequence[Word]) -> bool:
    command = _unguarded(command)
    return bool(command) and as_bytes(command[0]).upper() in (b"EVAL", b"EVALSHA")


def set_value(key: bytes, value: object, ttl: float | None) -> list[Word]:
    return ["VSET", key, *typed(value), *options(PX=duration("ttl", ttl, 0.001))]


def increment(key: bytes, by: float, ttl: float | None) -> list[Word]:
    if isinstance(by, bool) or not isinstance(by, (int, float)):
        raise TypeError(f"by: expected int or float, got {type(by).__name__}")
    text, kind = encode(by)
    return ["VINCR", key, text, "TYPE", kind, *options(TTLNX=duration("ttl", ttl, 0.001))]


def compare_swap(key: bytes, old: tuple[bytes, str], new: object, ttl: float | None) -> list[Word]:
    data, kind = encode_or_absent(new)
    return ["CAS", key, old[0], data, "TYPES", old[1], kind, *options(PX=duration("ttl", ttl, 0.001))]


def encode_or_absent(value: object) -> tuple[bytes, str]:
    return (b"", "nil") if value is None else encode(value)


def moment(revision: int | None, time: float | datetime | None, ago: float | None,
           is_required: bool = False) -> list[Word]:
    seconds = time.timestamp() if isinstance(time, datetime) else time
    words = options(REVISION=revision, TIME=None if seconds is None else round(check_seconds("time", seconds) * 1000),
                    AGO=duration("ago", ago))
    if len(words) > 2 or is_required and not words:
        raise ValueError("pass exactly one of revision, time and ago")
    return words


def put(queue: bytes, payload: object, *, id: Word | None, delay: float | None, priority: int | None,
        group: Word | None, batch: Word | None = None, attempts: int | None = None, timeout: float | None = None,
        unique: Word | None = None, replace: bool = False, max_delay: float | None = None,
        start_timeout: float | None = None) -> list[Word]:
    check_flags(replace=replace)
    return ["QUEUE", "PUT", queue, *typed(payload),
            *options(ID=id, DELAY=duration("delay", delay), PRIORITY=priority, GROUP=group, BATCH=batch,
                     ATTEMPTS=attempts, TIMEOUT=duration("timeout", timeout), UNIQUE=unique,
                     MAXDELAY=duration("max_delay", max_delay), STARTTIMEOUT=duration("start_timeout", start_timeout)),
            *flags(REPLACE=replace)]
