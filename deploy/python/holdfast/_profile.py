"""Reads a client's settings. Arguments override variables, and variables override the client profile.

The rules are those of node/client/profile.c and client_config.c."""
import os
import re
from dataclasses import dataclass, field
from typing import NamedTuple

from ._text_file import check_pem, read_text
from ._values import check_seconds

_NODES_DEFAULT = "127.0.0.1:7401,127.0.0.1:7402,127.0.0.1:7403"
_SYSTEM_PROFILE = "/etc/holdfast/client.conf"
_PATHS = ("ca", "cert", "key", "password_file")
_SETTING = re.compile(r"""\s*([^=:]*?)\s*[=:]\s*(?:[#;].*|(?:"([^"]*)"|'([^']*)'|([^\s"'#;].*?))(?:\s+[#;].*)?)?\s*""",
                      re.ASCII)
_UNITS = {"d|days?": 86400, "h|hrs?|hours?": 3600, "m|mins?|minutes?": 60, "s|secs?|seconds?": 1,
          "ms|msecs?|milliseconds?": 0.001}


class Address(NamedTuple):
    host: str
    port: int

    def __str__(self) -> str:
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"


def parse_address(text: str) -> Address | None:
    match = re.fullmatch(r"(?:\[([^\]]*)\]|([^:\[]*))(?::([0-9]{1,5}))?", text)
    if not text or not match or not 0 < int(match[3] or 7401) < 65536:
        return None
    return Address((match[1] or match[2] or "127.0.0.1").lower(), int(match[3] or 7401))


def _parse_nodes(text: str, source: str = "nodes") -> list[Address]:
    if "@" in text:
        raise ValueError(f"{source}: expected host:port without a login; use HOLDFAST_USER and HOLDFAST_PASSWORD")
    nodes = []
    for entry in text.replace(",", " ").split():
        address = parse_address(entry)
        if address is None:
            raise ValueError(f"{source}: {entry!r:.80} is not host:port")
        nodes.append(address)
    if not nodes:
        raise ValueError(f"{source}: the list of nodes is empty; expected a list such as n1:7401,n2:7401,n3:7401")
    return list(dict.fromkeys(nodes))


def _read_password(path: str) -> str:
    text = read_text(path, "password file", is_secret=True)
    match = re.fullmatch(r"([^\r\n]*)(?:[\r\n][\r\n \t]*)?", text)
    password = match[1] if match else ""
    if not password.strip(" \t\f\v"):
        raise ValueError(f"the password file {path} must contain one line")
    return password


def password_oddity(password: str) -> str | None:
    """Name a likely mistake in a password, as node/settings/secret_text.h does."""
    trimmed = password.removeprefix("\ufeff").rstrip("\r\n")
    if trimmed != trimmed.strip(" \t"):
        return "begins or ends with a space or tab"
    if len(trimmed) > 2 and trimmed[0] == trimmed[-1] and trimmed[0] in "\"'":
        return "includes the quotes around it"
    return "is not UTF-8" if re.search(r"[\udc80-\udcff]", trimmed) else None


def _check_edges(text: str, where: str) -> None:
    """A comment after such a character is not recognized, so the character counts as the end of the value."""
    for edge in text[:1], *re.findall(r"(.)(?=$|[#;] )", text):
        if not edge.isascii() and not edge.isprintable() or edge in ("\u2018", "\u201c"):
            raise ValueError(f"{where}: the invisible or typographic character U+{ord(edge):04X} begins or ends a "
                             "name or value; delete it, or put the value in quotes if it is already in use")


def _read_profile(path: str) -> dict[str, str]:
    """Errors quote no value, because a user may have put a password there."""
    values: dict[str, str] = {}
    for number, line in enumerate(re.split("[\r\n]", read_text(path, "client profile")), 1):
        if re.match(r"\s*([#;]|$)", line, re.ASCII):
            continue
        match = _SETTING.fullmatch(line)
        where = f"client profile {path}, line {number}"
        for unquoted in (match[1], match[4] or "") if match else (line.strip(" \t"),):
            _check_edges(unquoted, where)
        if not match:
            raise ValueError(f"{where}: expected 'name = value'")
        name, value = match[1].lower(), match[2] or match[3] or match[4]
        if name not in ("nodes", "user", *_PATHS):
            raise ValueError(f"{where}: unknown name {name!r:.40}; "
                             "expected nodes, ca, cert, key, user or password_file")
        if not value:
            raise ValueError(f"{where}: {name} has no value")
        if name in values:
            raise ValueError(f"{where}: {name} is set twice")
        values[name] = os.path.join(os.path.dirname(path), value) if name in _PATHS else value
    _parse_nodes(values.get("nodes", ""), f"client profile {path}: nodes")
    return values


def _search_profile() -> str | None:
    config, home = os.environ.get("XDG_CONFIG_HOME", ""), os.environ.get("HOME", "")
    own = os.path.join(config if os.path.isabs(config) else os.path.join(home, ".config"), "holdfast/client.conf")
    return next((path for path in (own, _SYSTEM_PROFILE) if os.path.isabs(path) and os.path.lexists(path)), None)


def _seconds(name: str, given: float | None, default: float, least: float) -> float:
    variable = "HOLDFAST_" + name.upper()
    text = os.environ.get(variable, "")
    if given is not None or not text:
        return check_seconds(name, default if given is None else given, least, 86400)
    terms = "".join(rf"(?:([0-9]+\.?[0-9]*|\.[0-9]+)\s*(?:{names})\s*)?" for names in _UNITS)
    match = re.fullmatch(terms, re.sub(r"^[0-9.]*$", r"\g<0>s", text.strip().lower()))
    if not match:
        raise ValueError(f"{variable}: expected seconds, or a duration such as 500ms or 2m, got {text!r:.40}")
    seconds = sum(float(n) * unit for n, unit in zip(match.groups(), _UNITS.values()) if n)
    return check_seconds(variable, seconds, least, 86400)


@dataclass(frozen=True)
class Access:
    """The settings that can change while the client runs, because they come from files."""

    nodes: list[Address]
    ca: str | None
    cert: str | None
    key: str | None
    user: str | None
    password: str | None = field(repr=False)
    has_password_file: bool  # The password is from a file that can be read again.


class Settings:
    """Reads the environment only once, so that a later change cannot redirect a running client."""

    def __init__(self, texts: dict[str, str | None], timeout: float | None, session_ttl: float | None) -> None:
        given = {}
        for name, argument in texts.items():
            if not isinstance(argument, (str, bytes, os.PathLike, type(None))):
                raise TypeError(f"{name}: expected a string, got {type(argument).__name__}")
            value = os.environ.get("HOLDFAST_" + name.upper()) if argument is None else argument
            # An empty TLS path is an error, so that a slip cannot send the password in the clear.
            if value or value == "" and (name in ("ca", "cert", "key") or name == "nodes" and argument == ""):
                given[name] = os.path.abspath(value) if value and name in _PATHS else value
        if "cert" not in given and texts["key"] is None:
            given.pop("key", None)
        if texts["password_file"] and texts["password"] is None:
            given.pop("password", None)
        self._given = given
        self.timeout = _seconds("timeout", timeout, 5, 0.001)
        self.session_ttl = _seconds("session_ttl", session_ttl, 10, 0.1)
        self.name = given.get("name")
        self.prefix = given["namespace"] + ":" if "namespace" in given else ""
        if not re.fullmatch("0*([0-9]|1[0-5])", given.get("database", "0")):
            raise ValueError(f"database: {given['database']!r:.40} is not an integer from 0 to 15")
        self.database = int(given.get("database", "0"))
        self.ignored_profile: str | None = None
        self._profile = self._choose_profile()
        self._password_file: str | None = None
        self.access = self._load()

    def _choose_profile(self) -> str | None:
        """A profile that the user has not named applies only to its own cluster."""
        named = self._given.get("profile")
        if named:
            return None if named == "none" else os.path.abspath(named)
        path = _search_profile()
        if path is None or "nodes" not in self._given:
            return path
        if not os.access(path, os.R_OK):
            return None
        if set(_parse_nodes(_read_profile(path)["nodes"])) & set(_parse_nodes(self._given["nodes"])):
            return path
        self.ignored_profile = path
        return None

    def _uses_certificate(self, profile: dict[str, str]) -> bool:
        """On a node, the profile's certificate is the login, and must not stand in for another user."""
        if "password_file" in profile or "key" not in profile:
            return True
        if "password" in self._given or "password_file" in self._given:
            return os.access(profile["key"], os.R_OK)
        return self._given.get("user", "default") == "default"

    def _load(self) -> Access:
        profile = _read_profile(self._profile) if self._profile else {}
        if not self._uses_certificate(profile):
            profile = {name: value for name, value in profile.items() if name not in ("cert", "key")}
        if "user" in self._given and self._given["user"] != profile.get("user", "default"):
            profile.pop("password_file", None)
        if "cert" in self._given:
            profile.pop("key", None)
        merged = profile | self._given
        for name in (name for name in ("ca", "cert", "key") if name in merged):
            if not os.access(merged[name], os.R_OK):
                shown = "the contents of a PEM file" if "-----BEGIN" in merged[name] else repr(merged[name])
                raise ValueError(f"{name} (HOLDFAST_{name.upper()}): expected the path of a readable file, got {shown}")
            check_pem(merged[name])
        if ("cert" in merged or "key" in merged) and not ("ca" in merged and "cert" in merged):
            raise ValueError("a client certificate requires both ca (HOLDFAST_CA) and cert (HOLDFAST_CERT)")
        password = merged.get("password")
        has_file = password is None and os.path.isfile(merged.get("password_file", ""))
        if password is None and "password_file" in merged:
            path = merged["password_file"]
            is_used_up = path == self._password_file and not os.path.isfile(path)  # A pipe can be read only once.
            password, self._password_file = self.access.password if is_used_up else _read_password(path), path
        return Access(_parse_nodes(merged.get("nodes", _NODES_DEFAULT)), merged.get("ca"), merged.get("cert"),
                      merged.get("key"), merged.get("user"), password, has_file)

    def reload(self) -> bool:
        """Read the files again, and return whether they have changed. A half-written file changes nothing."""
        if self._profile and not os.path.isfile(self._profile):
            return False
        try:
            old, new = self.access, self._load()
        except ValueError:
            return False
        if old.ca and not new.ca or old.cert and not new.cert or old.password and not new.password:
            return False
        self.access = new
        return new != old
