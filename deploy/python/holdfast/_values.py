"""Converts values and arguments to the bytes that the Lua client writes, and back.

The bytes must be equal, not only equivalent: CAS compares them, and a map finds its recorded items by them."""
import inspect
import json
import math
import re
from collections.abc import Callable
from dataclasses import asdict, dataclass
from typing import Any, NoReturn

from ._errors import WrongType

Key = str | bytes
Word = str | bytes | int | float
Backoff = float | tuple[float, float]

_DEPTH_MAX = 128
_SECONDS_MAX = 100 * 365 * 86400
_ESCAPES = {code: f"\\u{code:04X}" for code in range(32)} | {
    8: "\\b", 9: "\\t", 10: "\\n", 12: "\\f", 13: "\\r", 34: '\\"', 92: "\\\\"}
_NUMBER = re.compile(r"-?[0-9][0-9.e+-]{0,30}")


class NoValue:
    """A signal without a payload, or a map's item that is done without a result, in an older run (_older_runs.py).

    It is true, equals None and is stored as None. It must not derive from a type of number, because functions written
    in C would then read it as one without calling any method."""

    def __eq__(self, other: object) -> bool:
        return other is None or isinstance(other, NoValue)

    def __ne__(self, other: object) -> bool:
        return not self == other

    def __hash__(self) -> int:
        return hash(None)

    def __repr__(self) -> str:
        return "holdfast.NO_VALUE"

    def __format__(self, specification: str) -> str:
        return self._reject() if specification else repr(self)

    def _reject(self, *_: object) -> NoReturn:
        raise TypeError("holdfast.NO_VALUE is not a number: a map's item has no result, or a signal has no payload. "
                        "NO_VALUE is true, so write `0 if value == None else value` instead of `value or 0`")

    __index__ = __int__ = __float__ = __round__ = __trunc__ = __abs__ = __neg__ = __pos__ = __invert__ = _reject
    __add__ = __sub__ = __mul__ = __truediv__ = __floordiv__ = __mod__ = __divmod__ = __pow__ = _reject
    __radd__ = __rsub__ = __rmul__ = __rtruediv__ = __rfloordiv__ = __rmod__ = __rdivmod__ = __rpow__ = _reject
    __lt__ = __le__ = __gt__ = __ge__ = _reject


NO_VALUE = NoValue()


def as_bytes(word: Word) -> bytes:
    """Return the stored bytes of a string or a number."""
    if isinstance(word, str):
        return word.encode("utf-8", "surrogateescape")
    if isinstance(word, (bytes, bytearray, memoryview)):
        return bytes(word)
    if isinstance(word, float):
        return _float_text(word).encode()
    if isinstance(word, int) and not isinstance(word, bool):
        return b"%d" % word
    raise TypeError(f"expected str, bytes, int or float, got {type(word).__name__}")


def is_none(value: object) -> bool:
    return value is None or isinstance(value, NoValue)


@dataclass(frozen=True)
class Storable:
    """A result of this client that is stored as a dict, like the table that the Lua client returns."""


def as_text(data: bytes) -> str | bytes:
    try:
        return data.decode()
    except UnicodeDecodeError:
        return data


def as_dict(reply: list[Any] | None) -> dict[str, Any]:
    """Convert a map, which arrives as a list of alternating names and values. A nil reply becomes an empty dict."""
    return dict(zip(reply[::2], reply[1::2])) if reply else {}


def _float_text(x: float) -> str:
    return next((text for text in ("%.15g" % x, "%.16g" % x) if float(text) == x), "%.17g" % x)


def _int_text(n: int) -> str:
    if not -2**63 <= n < 2**63:
        raise ValueError(f"the integer has {n.bit_length() + 1} bits (limit: 64); store it as a string")
    return "%d" % n


def _json_text(value: object, depth: int) -> str:
    if is_none(value):
        return "null"
    if isinstance(value, bool):
        return json.dumps(value)
    if isinstance(value, int):
        return _int_text(value)
    if isinstance(value, float):
        if not math.isfinite(value):
            raise ValueError(f"a list or dict cannot contain {value}")
        text = _float_text(value)
        return text if "." in text or "e" in text else text + ".0"
    if isinstance(value, (str, bytes)):
        decoded = as_text(as_bytes(value))
        if isinstance(decoded, bytes):
            raise ValueError("a list or dict cannot contain a string that is not valid UTF-8; encode it with base64")
        return '"' + decoded.translate(_ESCAPES) + '"'
    if depth == _DEPTH_MAX:
        raise ValueError(f"lists and dicts contain a cycle, or are nested too deeply (limit: {_DEPTH_MAX} levels)")
    if isinstance(value, (list, tuple)):
        return "[" + ",".join([_json_text(item, depth + 1) for item in value]) + "]"
    if isinstance(value, Storable):
        value = asdict(value)
    if not isinstance(value, dict):
        raise TypeError(f"cannot store a value of type {type(value).__name__}")
    for key in value:
        if not isinstance(key, str) or "\0" in key:
            raise TypeError(f"the keys of a dict must be strings without NUL, got {key!r:.40}")
    return "{" + ",".join([f"{_json_text(key, 0)}:{_json_text(value[key], depth + 1)}" for key in sorted(value)]) + "}"


def encode(value: object) -> tuple[bytes, str]:
    """Return the bytes and the type of a value."""
    if is_none(value):
        raise TypeError("cannot store None, except inside a list or dict")
    if isinstance(value, (str, bytes, bytearray, memoryview)):
        return as_bytes(value if isinstance(value, str) else bytes(value)), "str"
    if isinstance(value, float):
        return as_bytes(value), "float"
    kind = "bool" if isinstance(value, bool) else "int" if isinstance(value, int) else "json"
    return _json_text(value, 0).encode(), kind


def typed(value: object) -> list[Word]:
    data, kind = encode(value)
    return [data, "TYPE", kind]


def optional(word: str, value: object) -> list[Word]:
    """Return the arguments for a result, an input or a payload that may be absent."""
    return [] if is_none(value) else [word, *typed(value)]


def _decode_raw(text: Key) -> Any:
    """Bytes without a type are a number only if `encode` writes that number in the same way."""
    if isinstance(text, str) and _NUMBER.fullmatch(text):
        for kind in (int, float):
            try:
                if encode(kind(text))[0] == text.encode():
                    return kind(text)
            except ValueError:
                pass
    return text


_DECODERS: dict[str, Callable[[Any], Any]] = {
    "str": lambda text: text, "raw": _decode_raw, "int": int, "float": float, "json": json.loads,
    "bool": {"true": True, "false": False}.__getitem__,
}


def decode(text: Key | None, kind: str) -> Any:
    try:
        return None if text is None else _DECODERS[kind](text)
    except (ValueError, KeyError, RecursionError):
        raise WrongType(f"the stored value {text!r:.40} is not a valid {kind}") from None


def is_spelling_of(text: Key, kind: str, encoded: tuple[bytes, str]) -> bool:
    """Another program may have stored a value without a type, or JSON with other spaces and another order."""
    try:
        return as_bytes(text) == encoded[0] if kind == "raw" else encode(decode(text, kind)) == encoded
    except (WrongType, TypeError, ValueError):
        return False


def decode_field(fields: dict[str, Any], name: str) -> Any:
    return decode(fields.get(name), fields.get(name + "-type", ""))


def check_function(name: str, function: object) -> None:
    """A call of an async function or a generator would not run its body."""
    if not callable(function):
        raise TypeError(f"{name}: expected a function, got {type(function).__name__}")
    for test in (inspect.iscoroutinefunction, inspect.isasyncgenfunction, inspect.isgeneratorfunction):
        if test(function) or test(type(function).__call__):
            raise TypeError(f"{name}: expected a plain function, got an async function or a generator; "
                            "a plain function can call asyncio.run")


def check_flags(**given: object) -> None:
    """The truth of another value may be the opposite of its meaning, as with "false", or None for `dry_run`."""
    for name, value in given.items():
        if not isinstance(value, bool):
            raise TypeError(f"{name}: expected True or False, got {value!r:.40}")


def check_count(name: str, count: int, least: int, most: float = math.inf) -> int:
    if isinstance(count, bool) or not isinstance(count, int):
        raise TypeError(f"{name}: expected an integer, got {type(count).__name__}")
    if not least <= count <= most:
        raise ValueError(f"{name}: expected {least} {'or more' if most == math.inf else f'to {most}'}, got {count}")
    return count


def check_seconds(name: str, seconds: float, least: float = 0, most: float = _SECONDS_MAX) -> float:
    if isinstance(seconds, bool) or not isinstance(seconds, (int, float)):
        raise TypeError(f"{name}: expected a number of seconds, got {type(seconds).__name__}")
    if not least <= seconds <= most:
        raise ValueError(f"{name}: expected {least} to {most} seconds, got {seconds}")
    return seconds


def check_wait(seconds: float) -> float:
    """`math.inf` becomes the longest wait that the cluster accepts, which is 100 years."""
    return _SECONDS_MAX if seconds == math.inf else check_seconds("wait", seconds)


def milliseconds(seconds: float) -> int:
    """Round up, so that nothing expires early. The first rounding removes the error of the multiplication."""
    return max(math.ceil(round(seconds * 1000, 3)), int(seconds > 0))


def duration(name: str, seconds: float | None, least: float = 0) -> int | None:
    return None if seconds is None else milliseconds(check_seconds(name, seconds, least))


def options(**given: Word | None) -> list[Word]:
    """Return the name and the value of each option that is not None."""
    return [word for name, value in given.items() if value is not None for word in (name, value)]


def flags(**given: bool) -> list[Word]:
    return [name for name, is_set in given.items() if is_set]


def retry_options(attempts: int | None, backoff: Backoff | None, timeout: float | None) -> list[Word]:
    first, longest = backoff if isinstance(backoff, (tuple, list)) else (backoff, backoff)
    return options(ATTEMPTS=attempts, BACKOFF=duration("backoff", first), MAXBACKOFF=duration("backoff", longest),
                   TIMEOUT=duration("timeout", timeout))
