"""A RESP3 connection that shows the invalidations of CLIENT TRACKING, in their order with the replies."""
from typing import Any, NamedTuple, Optional

from cluster import PATIENCE, expect
from wire import Lost, ReplyError, Wire

FLUSH = "flush"


class Push(NamedTuple):
    items: list[Any]


class TrackingWire(Wire):
    """`call` collects the invalidated keys in `invalidated`, with FLUSH for a flush. Maps are flat lists."""

    def __init__(self, port: int, options: Optional[str] = "", login: tuple[str, ...] = ()) -> None:
        super().__init__(port, 10 * PATIENCE)
        self.invalidated: list[str] = []
        self.call("HELLO", 3, *(("AUTH", *login) if login else ()))
        if options is not None:
            self.call("CLIENT", "TRACKING", "ON", *options.split())

    def __enter__(self) -> "TrackingWire":
        return self

    def _value(self) -> Any:
        kind = self.file.peek(1)[:1]
        if not kind:
            raise Lost("end of the stream")
        if kind not in b"_,=%~>":
            return super()._value()
        rest = self._line()[1:]
        if kind in b"_,":
            return rest or None
        if kind == b"=":
            return self.file.read(int(rest) + 2)[4:-2]
        items = [self._value() for _ in range(int(rest) * (2 if kind == b"%" else 1))]
        return Push(items) if kind == b">" else items

    def note(self, push: Any) -> None:
        expect(isinstance(push, Push) and push.items[0] == b"invalidate", "expected an invalidation, not %r", push)
        self.invalidated += [FLUSH] if push.items[1] is None else [key.decode() for key in push.items[1]]

    def next_message(self) -> Any:
        """Returns the next reply or push."""
        return super().reply()

    def reply(self) -> Any:
        while isinstance(message := self.next_message(), Push):
            self.note(message)
        return message

    def take(self) -> list[str]:
        taken, self.invalidated = self.invalidated, []
        return taken

    def wait(self) -> list[str]:
        """Waits for an invalidation without sending anything."""
        if not self.invalidated:
            self.note(self.next_message())
        return self.take()

    def sync(self) -> list[str]:
        """Returns the invalidations for all writes that have been acknowledged."""
        self.call("PING")
        return self.take()

    def run(self, text: str) -> Any:
        """Sends the commands, which semicolons separate, as a pipeline. Returns the last reply."""
        replies = self.pipeline([command.split() for command in text.split(";")])
        expect(not any(isinstance(reply, ReplyError) for reply in replies), "%s: %s", text, replies)
        return replies[-1]
