"""Inspects a workflow's code, for the facts that its values and exceptions do not show."""
import contextlib
import inspect
from collections.abc import Callable, Iterable
from types import CellType, FunctionType
from typing import Any

_MISSING = object()


def with_result(undo: Callable[..., object]) -> Callable[[Any, Any], object]:
    """A map's undo function may omit the result. Any other parameter with a default may bind a loop's variable."""
    n_arguments = 2 if _takes_result(undo) else 1
    return lambda *given: undo(*given[:n_arguments])


def _takes_result(function: Callable[..., object]) -> bool:
    try:
        signature = inspect.signature(function)
    except ValueError:  # Some built-in functions have no signature.
        return False
    for arguments in (["item", "result"],) if "result" in signature.parameters else (["item"], ["item", "result"]):
        with contextlib.suppress(TypeError):
            return bool(signature.bind(*arguments)) and len(arguments) == 2
    raise TypeError(f"undo: expected a function of (item) or (item, result), got one of {signature}")


class Closure:
    """A function, and the values that its enclosing variables have now. Those of its helper functions count too."""

    def __init__(self, function: Callable[..., Any]) -> None:
        self.function = function
        self.variables: dict[int, tuple[str, CellType, object]] = {}  # By the identity of the cell.
        pending: list[object] = [function]
        for each in pending:
            if isinstance(each, FunctionType):
                for name, cell in zip(each.__code__.co_freevars, each.__closure__ or ()):
                    if id(cell) not in self.variables:
                        self.variables[id(cell)] = name, cell, _content(cell)
                        pending.append(_content(cell))


def find_loop_variable(closures: Iterable[Closure]) -> str | None:
    """The functions that a loop creates share its variables, so all of them see the last item. Return the name of a
    shared variable that has changed from one such function to the next. That may be harmless, so callers only warn."""
    first_values: dict[tuple[object, int], object] = {}
    for closure in closures:
        for cell_id, (name, _, value) in closure.variables.items():
            first = first_values.setdefault((closure.function.__code__, cell_id), value)
            if first is not value and not isinstance(value, FunctionType):
                return name
    return None


def _content(cell: CellType) -> object:
    try:
        return cell.cell_contents
    except ValueError:
        return _MISSING
