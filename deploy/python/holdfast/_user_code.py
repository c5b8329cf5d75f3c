"""Inspects a workflow's code, for the facts that its values and exceptions do not show."""
import dis
import sys
from collections import defaultdict
from collections.abc import Callable, Iterable
from types import CellType, FunctionType
from typing import Any

from ._errors import Error

_MISSING = object()


def is_bug(error: Exception) -> bool:
    """An exception is deliberate if it is an outcome of this client, or comes from a `raise` or `assert` statement
    outside this client and the standard library. An exception that is raised again keeps its origin."""
    if isinstance(error, Error):
        return False
    origin = error.__traceback__
    while origin and origin.tb_next:
        origin = origin.tb_next
    assert origin
    package = str(origin.tb_frame.f_globals.get("__name__")).partition(".")[0]
    is_statement = origin.tb_frame.f_code.co_code[origin.tb_lasti] == dis.opmap["RAISE_VARARGS"]
    return not is_statement or package in sys.stdlib_module_names or package == __name__.partition(".")[0]


class Closure:
    """A function, and the values that its enclosing variables have now."""

    def __init__(self, function: Callable[..., Any]) -> None:
        self.function = function
        cells = function.__closure__ if isinstance(function, FunctionType) else None
        self.variables = [(cell, _content(cell)) for cell in cells or ()]


def bind_loop_variables(closures: Iterable[Closure]) -> None:
    """The functions that a loop creates share its variables, so all of them would see the last item. Give each
    function its own copy of the variables that changed from one function to the next.

    Any other variable stays shared, because a function may need a value that was assigned after its creation."""
    by_code: defaultdict[object, list[Closure]] = defaultdict(list)
    for closure in closures:
        if closure.variables:
            by_code[closure.function.__code__].append(closure)
    for group in by_code.values():
        varies = [all(value is not _MISSING for _, value in column) and len({id(value) for _, value in column}) > 1
                  and len({id(cell) for cell, _ in column}) < len(column)
                  for column in zip(*(closure.variables for closure in group))]
        for closure in group if any(varies) else ():
            old = closure.function
            cells = tuple(CellType(value) if own else cell for own, (cell, value) in zip(varies, closure.variables))
            closure.function = FunctionType(old.__code__, old.__globals__, old.__name__, old.__defaults__, cells)
            closure.function.__kwdefaults__ = old.__kwdefaults__


def _content(cell: CellType) -> object:
    try:
        return cell.cell_contents
    except ValueError:
        return _MISSING
