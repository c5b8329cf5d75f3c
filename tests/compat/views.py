"""Views remove what Redis leaves undefined from a reply: order, random choices, times and storage details.

A view is never applied to an error.
"""
from typing import Callable, NamedTuple, Sequence

from generator import Call
from servers import Reply

# Two servers run a case at different times. Generated TTLs and idle times differ by much more than this.
TOLERANCE_S = 300
TIME_FIELDS = (b"idle", b"inactive", b"seen-time", b"active-time")
LAYOUT_FIELDS = (b"radix-tree-keys", b"radix-tree-nodes")


class Context(NamedTuple):
    call: Call
    previous: Reply  # The reply to the previous command.


class Near:
    """A time that equals any other within the tolerance. The special values -1 and -2 equal only themselves."""

    def __init__(self, value: int, units_per_s: int) -> None:
        self.value = value
        self.tolerance = TOLERANCE_S * units_per_s

    def __eq__(self, other: object) -> bool:
        if not isinstance(other, Near):
            return False
        return abs(self.value - other.value) <= (self.tolerance if min(self.value, other.value) >= 0 else 0)

    def __repr__(self) -> str:
        return f"about {self.value}"


def near(reply: Reply, units_per_s: int) -> Reply:
    return Reply(b":", Near(int(reply.value), units_per_s)) if reply.kind == b":" else reply


def with_items(reply: Reply, items: Sequence[Reply]) -> Reply:
    return Reply(reply.kind, tuple(items))


def pairs_of(reply: Reply) -> list[tuple[Reply, ...]]:
    """Returns the pairs of a flat reply, as in RESP2, or of a nested one, as in RESP3."""
    if reply.value and reply.value[0].is_aggregate():
        return [item.value for item in reply.value]
    return list(zip(reply.value[::2], reply.value[1::2]))


def exact(reply: Reply, context: Context) -> Reply:
    return reply


def seconds(reply: Reply, context: Context) -> Reply:
    return near(reply, 1)


def milliseconds(reply: Reply, context: Context) -> Reply:
    return near(reply, 1000)


def unordered(reply: Reply, context: Context) -> Reply:
    return with_items(reply, sorted(reply.value)) if reply.is_aggregate() else reply


def pairs(reply: Reply, context: Context) -> Reply:
    return with_items(reply, [item for pair in sorted(pairs_of(reply)) for item in pair])


def page(reply: Reply, context: Context) -> Reply:
    cursor, items = reply.value
    return with_items(reply, [cursor, unordered(items, context)])


def page_of_pairs(reply: Reply, context: Context) -> Reply:
    cursor, items = reply.value
    return with_items(reply, [cursor, pairs(items, context)])


def page_of_scores(reply: Reply, context: Context) -> Reply:
    """Redis formats the scores of ZSCAN in several ways, depending on its encoding of the sorted set."""
    cursor, items = page_of_pairs(reply, context).value
    numbers = [Reply(item.kind, float(item.value)) if i % 2 else item for i, item in enumerate(items.value)]
    return with_items(reply, [cursor, with_items(items, numbers)])


def string(reply: Reply, context: Context) -> Reply:
    """Bytes 8 to 15 of a HyperLogLog cache its count. Redis updates them in PFCOUNT, and Holdfast does not."""
    is_hyperloglog = reply.value is not None and reply.value.startswith(b"HYLL")
    return Reply(reply.kind, reply.value[:8] + reply.value[16:]) if is_hyperloglog else reply


def by_key(reply: Reply, context: Context) -> Reply:
    """The reply is a map in RESP3. A map that has passed through a script has no order."""
    return pairs(reply, context) if b"setresp" in context.call.script and reply.is_aggregate() else reply


def describe_draw(reply: Reply, draws: Sequence[object], population: Sequence[object], call: Call) -> Reply:
    kinds = sorted({item.kind for item in reply.value}) if reply.is_aggregate() else []
    may_repeat = any(argument.startswith(b"-") for argument in call.arguments)
    return Reply(reply.kind, f"{len(draws)} of type {kinds}, all present: {set(draws) <= set(population)}, "
                             f"distinct: {may_repeat or len(set(draws)) == len(draws)}")


def drawn(reply: Reply, context: Context) -> Reply:
    """The reply is a random choice from the previous reply."""
    if reply.value is None or not context.previous.is_aggregate():
        return reply
    draws = reply.value if reply.is_aggregate() else [reply]
    return describe_draw(reply, draws, context.previous.value, context.call)


def drawn_pairs(reply: Reply, context: Context) -> Reply:
    """The reply is a random choice from the pairs of the previous reply, or from their first halves."""
    if reply.value is None or not context.previous.is_aggregate():
        return reply
    population = pairs_of(context.previous)
    if context.call.arguments[-1].upper().startswith(b"WITH"):
        return describe_draw(reply, pairs_of(reply), population, context.call)
    return drawn(reply, Context(context.call, with_items(reply, [first for first, _ in population])))


def pending_entry(entry: Reply) -> Reply:
    """The last two items of a pending entry are a time and the number of deliveries."""
    return with_items(entry, [*entry.value[:-2], near(entry.value[-2], 1000), entry.value[-1]])


def pending(reply: Reply, context: Context) -> Reply:
    is_summary = not reply.value or not reply.value[0].is_aggregate()
    return reply if is_summary else with_items(reply, [pending_entry(entry) for entry in reply.value])


def stream_info(reply: Reply, context: Context) -> Reply:
    if not reply.is_aggregate():
        return reply
    items = list(reply.value)
    for i, item in enumerate(items):
        field = reply.value[i - 1].value if i % 2 else None
        if field in TIME_FIELDS:
            items[i] = near(item, 1000)
        elif field in LAYOUT_FIELDS:
            items[i] = Reply(item.kind, "any")
        elif field == b"pending" and item.is_aggregate():
            items[i] = pending(item, context)
        else:
            items[i] = stream_info(item, context)
    is_map = Reply(b"$", b"name") in items or Reply(b"$", b"length") in items
    return by_key(with_items(reply, items), context) if is_map else with_items(reply, items)


VIEWS: dict[str, Callable[[Reply, Context], Reply]] = {view.__name__: view for view in (
    exact, seconds, milliseconds, unordered, pairs, page, page_of_pairs, page_of_scores, string, by_key, drawn,
    drawn_pairs, pending, stream_info)}
