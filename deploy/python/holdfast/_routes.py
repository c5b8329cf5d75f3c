"""Decides how `Client.read` sends a command. Only a read, or a command whose late copy can harm nothing, is repeated.

COMMAND INFO supplies the flags, so the commands of newer servers are safe too. lua/state/session/routes.lua does the
same for the Lua client."""
import contextlib
from collections.abc import Sequence
from typing import Any

from . import _commands
from ._backend import Backend
from ._errors import CommandError, Denied
from ._link import is_about_node
from ._values import Word, as_bytes

# No session ID is used again, and a session that nobody knows expires.
_REPEATED_WRITES = frozenset((b"once", b"session|open", b"session|keepalive", b"session|close"))
_USER_CHANGES = frozenset((b"acl|setuser", b"acl|deluser", b"acl|rotate", b"acl|retire"))


class Routes:
    def __init__(self, backend: Backend) -> None:
        self._backend = backend
        self._flags: dict[bytes, list[Any]] = {}  # By the name of a command, or by "command|subcommand".
        self._is_denied = False

    def send(self, command: Sequence[Word], wait: float) -> Any:
        is_write = _commands.check_repeatable(command)
        words = self._backend.checked(command)
        name = as_bytes(words[0]).lower()
        full_name = b"|".join(as_bytes(word)[:32].lower() for word in words[:2])
        if full_name in _USER_CHANGES and not self._names_own_user(words):
            # ONCE needs feature level 7 and a permission. After these errors, no copy of the write can be applied.
            with contextlib.suppress(CommandError, Denied):
                return self._backend.write(*words)
        is_single = not _REPEATED_WRITES & {name, full_name} and (is_write or self._may_change(name, full_name))
        return self._backend.sessions.read(words, wait, is_write or is_single, is_single)

    def _names_own_user(self, words: Sequence[Word]) -> bool:
        """A connection that changes its own user stays logged in, but not inside ONCE."""
        return as_bytes(self._backend.settings.access.user or "default") in map(as_bytes, words[2:])

    def _may_change(self, name: bytes, full_name: bytes) -> bool:
        if name not in self._flags and not self._is_denied:
            self._look_up(name)
        flags = self._flags.get(full_name, self._flags.get(name))
        if flags is None:  # A node that does not know the command rejects it, but a newer node may run it.
            return not self._is_denied or is_about_node(name)
        return "admin" in flags or "write" in flags and name not in (b"sort", b"versions")  # See check_repeatable.

    def _look_up(self, name: bytes) -> None:
        try:
            [entry] = self._backend.link.call("COMMAND", "INFO", name)
        except Denied as error:
            if error.reply_code != "NOPERM":
                raise
            self._is_denied = True
            return
        for each in [*entry[9], entry] if entry else []:
            self._flags[as_bytes(each[0])] = each[2]
