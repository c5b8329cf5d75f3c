"""Measures when a key expires."""
import time

from cluster import Failed
from wire import Lost, ReplyError, Wire

CLOCK_GRAIN_S = 0.003
# Late: at most the time without a leader and a commit; on a busy machine some more.
LATE_S = 10.0


def watch_until_gone(wires: list[Wire], key: str, deadline_s: float) -> tuple[float, float]:
    """Ask all nodes in turn until one says the key is gone. (last time it was seen, time after it was found gone)."""
    seen = time.monotonic()
    end = seen + deadline_s
    while time.monotonic() < end:
        for w in wires:
            asked = time.monotonic()
            try:
                if w.call("EXISTS", key) == 0:
                    return seen, time.monotonic()
                seen = asked
            except (ReplyError, Lost):
                continue
        time.sleep(0.002)
    raise Failed("%s was still there after %.1f s" % (key, deadline_s))
