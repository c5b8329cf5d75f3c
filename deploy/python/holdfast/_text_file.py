"""Reads the files that users type. The rules are those of store/base/text_file.h."""
import codecs
import os
import re
from pathlib import Path

_FILE_BYTES_MAX = 1 << 20
# The mark of UTF-32LE begins with that of UTF-16LE, so the order matters.
_WIDE_MARKS = {"UTF-32": (codecs.BOM_UTF32_LE, codecs.BOM_UTF32_BE),
               "UTF-16": (codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)}
# OpenSSL skips such blocks without an error. The rules are those of raft/tls/pem.c.
_PEM_FAULTS = {rb"\0": "has a NUL byte, as in UTF-16",
               rb"\r-----": "ends with a CR alone",
               rb"(?<!\A)(?<!-----\n)(?<!-----\r\n)\xef\xbb\xbf-----": "has a byte order mark"}


def _not_text(before: str, fault: str) -> ValueError:
    line = 1 + before.count("\n")
    return ValueError(f"line {line} {fault}; save it as UTF-8 text")


def _decode(data: bytes, is_secret: bool) -> str:
    """The bytes of a secret that are not UTF-8 become surrogates, as in os.environ."""
    encoding = next((name for name, marks in _WIDE_MARKS.items() if data.startswith(marks)), "UTF-8")
    try:
        text = data.decode(encoding, "surrogateescape" if is_secret and encoding == "UTF-8" else "strict")
    except UnicodeDecodeError as error:
        raise _not_text(data[:error.start].decode(encoding), f"is not valid {encoding}") from None
    text = "\n".join(line.lstrip("\ufeff").rstrip("\r") for line in text.split("\n" if "\n" in text else "\r"))
    if control := re.search(r"\x00" if is_secret else r"[\x00\x03-\x06\x1a]", text):
        fault = f"has the control byte {ord(control[0]):#04x}, as in binary data or UTF-16 without a byte order mark"
        raise _not_text(text[:control.start()], fault)
    return text


def read_text(path: str, what: str, is_secret: bool = False) -> str:
    """Return the text with LF as its line end."""
    try:
        with open(path, "rb") as file:
            data = file.read(_FILE_BYTES_MAX + 1)
        if len(data) > _FILE_BYTES_MAX:
            raise ValueError(f"the file is too large (limit: {_FILE_BYTES_MAX} bytes)")
        return _decode(data, is_secret)
    except (OSError, ValueError) as error:
        reason = error.strerror if isinstance(error, OSError) else error
        raise ValueError(f"cannot read the {what} {path}: {reason}") from None


def check_pem(path: str) -> None:
    """Reject a file of which the module ssl would miss a part. A pipe can be read only once, so it is not checked."""
    try:
        data = Path(path).read_bytes() if os.path.isfile(path) else b""
    except OSError as error:
        raise ValueError(f"cannot read {path}: {error.strerror}") from None
    for pattern, fault in _PEM_FAULTS.items():
        if match := re.search(pattern, data):
            line = 1 + data.count(b"\n", 0, match.start())
            raise ValueError(f"{path}: line {line} {fault}; save the PEM file as ASCII, with LF or CRLF")
