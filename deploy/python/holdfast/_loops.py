"""Facts from a function's bytecode: the names that it uses, and the variables that a loop around a call assigns."""
import dis
import functools
from collections.abc import Collection, Iterator
from dataclasses import dataclass
from types import CodeType

_CACHED_MAX = 1024
_STORES = ("STORE_DEREF", "STORE_GLOBAL")  # Other variables are not visible to another function.
_JUMPS = frozenset(dis.hasjrel + dis.hasjabs)
_NEVER_CONTINUE = ("JUMP_FORWARD", "JUMP_BACKWARD", "JUMP_ABSOLUTE", "RETURN_VALUE", "RETURN_CONST", "RAISE_VARARGS",
                   "RERAISE")

Graph = dict[int, list[int]]  # By offset.


@dataclass(frozen=True)
class Names:
    """What a function uses, together with the functions that it defines."""

    globals: frozenset[str]  # Those that it reads.
    members: frozenset[str]  # The attributes and the keys that it may read.
    assigned: frozenset[str]  # Its global and nonlocal variables.


@dataclass(frozen=True)
class Assignment:
    """Where each round of a loop assigns a variable, relative to a call."""

    is_before: bool = True
    is_after: bool = False
    is_always_after: bool = False  # Unless an exception intervenes.


@functools.lru_cache(_CACHED_MAX)
def names_of(code: CodeType) -> Names:
    instructions = [each for inner in _with_nested(code) for each in dis.get_instructions(inner)]
    return Names(
        frozenset(each.argval for each in instructions if each.opname == "LOAD_GLOBAL"),
        frozenset(each.argval for each in instructions if each.opname in ("LOAD_ATTR", "LOAD_METHOD", "LOAD_CONST")
                  and isinstance(each.argval, str)),
        frozenset(each.argval for each in instructions if each.opname == "STORE_GLOBAL"
                  or each.opname == "STORE_DEREF" and each.argval in code.co_freevars))


@functools.lru_cache(_CACHED_MAX)
def assignments_around(code: CodeType, offset: int, is_called_in_loop: bool) -> dict[str, Assignment] | None:
    """Return the variables that the loops around the call at `offset` assign, or None if there is no such loop.

    A function that a loop calls is a part of each round too, but its own variables are new in each call."""
    instructions = list(dis.get_instructions(code))
    call = max(each.offset for each in instructions if each.offset <= offset)
    usual, successors = _successors(code, instructions)
    later = _reachable(successors, call)
    if call not in later and not is_called_in_loop:
        return None
    places: dict[str, list[int]] = {}
    for each in instructions:
        if each.opname in _STORES and (each.offset in later and call in _reachable(successors, each.offset)
                                       or is_called_in_loop and each.argval not in code.co_cellvars):
            places.setdefault(each.argval, []).append(each.offset)
    assignments = {}
    for name, stores in places.items():
        after = [store for store in stores if store > call]
        is_unavoidable = call in _reachable(usual, call) and call not in _reachable(usual, call, after)
        assignments[name] = Assignment(min(stores) < call, bool(after), is_unavoidable)
    return assignments


def _with_nested(code: CodeType) -> Iterator[CodeType]:
    yield code
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from _with_nested(constant)


def _successors(code: CodeType, instructions: list[dis.Instruction]) -> tuple[Graph, Graph]:
    """Return the instructions that can follow each instruction: without an exception, and in any case."""
    entries = getattr(dis.Bytecode(code), "exception_entries", ())
    usual: Graph = {}
    possible: Graph = {}
    for each, following in zip(instructions, [*instructions[1:], None]):
        targets = [following.offset] if following and not each.opname.startswith(_NEVER_CONTINUE) else []
        handlers = [entry.target for entry in entries if entry.start <= each.offset < entry.end]
        if each.opcode in _JUMPS:  # In Python 3.10, a jump names the handler of a block.
            (handlers if each.opname.startswith("SETUP_") else targets).append(each.argval)
        usual[each.offset], possible[each.offset] = targets, targets + handlers
    return usual, possible


def _reachable(successors: Graph, start: int, avoided: Collection[int] = ()) -> set[int]:
    found: set[int] = set()
    pending = [start]
    for offset in pending:
        new = [each for each in successors[offset] if each not in found and each not in avoided]
        found.update(new)
        pending += new
    return found
