"""A RESP3 connection that shows the invalidations of CLIENT TRACKING, in their order with the replies."""
from typing import Any, NamedTuple

from cluster import PATIENCE, expect
from wire import Lost, Wire

FLUSH = "flush"


class Push(NamedTuple):
    items: list[Any]


class TrackingWire(Wire):
    """`call` collects the invalidated keys in `invalidated`, with FLUSH for a flush. Maps are flat lists."""

    def __init__(self, port: int, options: str = "") -> None:
        super().__init__(port, 10 * PATIENCE)
        self.invalidated: list[str] = []
        self.call("HELLO", 3)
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

    def reply(self) -> Any:
        while isinstance(message := super().reply(), Push):
            self.note(message)
        return message

    def take(self) -> list[str]:
        taken, self.invalidated = self.invalidated, []
        return taken

    def sync(self) -> list[str]:
        """Returns the invalidations for all writes that have been acknowledged."""
        self.call("PING")
        return self.take()
