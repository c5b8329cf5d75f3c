"""The gate runs a sample of a test's runtimes, releases or nodes. HOLDFAST_FULL=1 runs all of them, at full size."""
import os
from collections.abc import Iterable
from typing import TypeVar

T = TypeVar("T")
FULL = os.environ.get("HOLDFAST_FULL") == "1"


def sample(items: Iterable[T], n: int = 1) -> list[T]:
    """The first n items in the gate, and otherwise all."""
    return list(items)[:None if FULL else n]
