"""Reads the files that users type. The rules are those of store/base/text_file.h."""
import contextlib
import os
from collections.abc import Callable, Iterator

_FILE_BYTES_MAX = 1 << 20
_PEM_BYTES_MAX = 64 << 20
_WIDE_ENCODINGS = ("utf-32-le", "utf-32-be", "utf-16-le", "utf-16-be")
_MARK = "\ufeff"


def _is_likely(encoding: str, data: bytes) -> bool:
    """Almost any bytes are valid UTF-16, so a file without a byte order mark must resemble ASCII."""
    size = 4 if "32" in encoding else 2
    units = [int.from_bytes(data[at:at + size], "little" if encoding.endswith("le") else "big")
             for at in range(0, len(data), size)]
    if len(data) % size or min(units) == 0 or max(units) > 0x10ffff or units[0] > 0xff and data[:2].isascii():
        return False
    return 2 * sum(unit <= 0xff for unit in units) > len(units) or 10 in units and units[0] <= 0xff


def _find_encoding(data: bytes) -> str:
    marked = (name for name in _WIDE_ENCODINGS if data.startswith(_MARK.encode(name)))
    likely = (name for name in _WIDE_ENCODINGS if b"\0" in data and _is_likely(name, data))
    return next(marked, "") or next(likely, "utf-8")


def _not_text(before: str, fault: str) -> ValueError:
    line = 1 + (before.count("\n") or before.count("\r"))
    return ValueError(f"line {line} {fault}; save the file as UTF-8 text")


def _convert(data: bytes) -> str:
    """Bytes that are not UTF-8 become surrogates, as in os.environ."""
    encoding = _find_encoding(data)
    try:
        text = data.decode(encoding, "surrogateescape" if encoding == "utf-8" else "strict")
    except UnicodeDecodeError as error:
        raise _not_text(data[:error.start].decode(encoding), f"is not valid {encoding[:6].upper()}") from None
    if "\0" in text:
        raise _not_text(text.partition("\0")[0], "contains a NUL byte")
    return text


def decode_secret(data: bytes) -> str:
    """Every character of a secret counts. The rules are those of node/settings/settings_file.c."""
    is_unmarked_utf16 = data[:1] != b"\0" and data[1:2] == b"\0" and data[2:4] != b"\0\0"
    return _convert(b"\xff\xfe" + data if is_unmarked_utf16 else data).removeprefix(_MARK)


def decode(data: bytes) -> str:
    """Return the text with LF as its line end."""
    text = _convert(data)
    return "\n".join(line.lstrip(_MARK).rstrip("\r") for line in text.split("\n" if "\n" in text else "\r"))


def read_text(path: str, what: str, bytes_max: int = _FILE_BYTES_MAX, decoder: Callable[[bytes], str] = decode) -> str:
    try:
        with open(path, "rb") as file:
            data = file.read(bytes_max + 1)
        if len(data) > bytes_max:
            raise ValueError(f"the file is too large (limit: {bytes_max} bytes)")
        return decoder(data)
    except (OSError, ValueError) as error:
        reason = error.strerror if isinstance(error, OSError) else error
        raise ValueError(f"cannot read the {what} {path}: {reason}") from None


@contextlib.contextmanager
def pem_path(path: str) -> Iterator[str]:
    """Yield the path of the file's decoded text, because the module ssl reads a key only from a file.

    The copy is in memory. Where that is not possible, or the file is not text, ssl gets the file and reports any error.
    """
    text = None
    if hasattr(os, "memfd_create") and os.path.isdir("/proc/self/fd"):
        with contextlib.suppress(ValueError):
            text = read_text(path, "PEM file", _PEM_BYTES_MAX)
    if text is None:
        yield path
        return
    with open(os.memfd_create("holdfast-pem"), "wb") as copy:
        copy.write(text.encode("utf-8", "surrogateescape"))
        copy.flush()
        yield f"/proc/self/fd/{copy.fileno()}"
