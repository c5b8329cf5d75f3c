"""Finds the undo functions that would read the value of another round of their loop.

The functions that a loop creates share its variables. A variable is watched if an undo function or one of its helpers
reads it, and a loop around the registration assigns it. Only the variable's values then decide. A variable that the
function assigns itself is a shared counter, and an object that changes in place is a shared accumulator."""
import contextlib
import inspect
import itertools
import sys
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from functools import partial
from types import CellType, CodeType, FrameType, FunctionType, MethodType
from typing import Any

from ._loops import Assignment, assignments_around, names_of

_MISSING = object()
_OBJECTS_MAX = 200  # That one function can reach.
_RECENT_MAX = 64  # The variables that are checked at each step. All are checked before the first undo step.
_DEPTH_MAX = 4  # Of a comparison.

Place = tuple[tuple[CodeType, int], ...]  # The calls from the workflow's function to a registration.


@dataclass
class _Slot:
    """A variable, an attribute or an entry of a dict. Its `owner` is a cell, or the dict that contains it."""

    name: str
    owner: CellType | dict[Any, Any]
    is_variable: bool

    def read(self) -> object:
        if isinstance(self.owner, dict):
            return self.owner.get(self.name, _MISSING)
        try:
            return self.owner.cell_contents
        except ValueError:
            return _MISSING


@dataclass
class _Watch:
    slot: _Slot
    assignment: Assignment
    undo: str  # The name of the first undo step that reads the slot.
    value: object  # The value that this step needs.
    is_key: bool  # The value is the key of that step.
    is_shared: bool = False  # A later round has come to the same registration.

    def is_overwritten(self) -> bool:
        value, assignment = self.slot.read(), self.assignment
        is_unset = self.value is _MISSING or self.value is None or self.value is False
        if _is_equal(value, self.value):  # A round that resets the variable hides the previous round's result.
            return self.is_shared and is_unset and assignment.is_before and assignment.is_always_after
        if self.is_key or not assignment.is_after:
            return True
        if not self.is_shared:  # This is the result of the only round so far.
            return False
        if is_unset and not assignment.is_before:  # This is the first result, which later rounds must keep.
            self.value = value
            return False
        return True

    def describe(self) -> str:
        """A default argument cannot bind a result that is assigned after the registration."""
        name = self.slot.name
        fix = (f"move the loop's body into a function that has {name!r} as a local variable" if self.assignment.is_after
               else f"bind the value with a default argument, such as {name}={name}")
        return (f"the function of the undo step {self.undo!r} reads {name!r}, which its loop assigns again, so the "
                f"function would get the value of another round; {fix}")


class LoopVariables:
    """The watched variables of one start of a run."""

    def __init__(self, caller: CodeType) -> None:
        """`caller` is the code that calls the workflow's function."""
        self._caller = caller
        self._watches: dict[tuple[Place, int, str], _Watch] = {}  # The most recently registered comes last.

    def add(self, name: str, key: object, functions: Iterable[object], may_run: bool) -> None:
        """Call it during a registration, even if this undo step will not run."""
        frames = _callers(self._caller)
        assignments = _loop_assignments(frames)
        if assignments is None:
            return
        place = tuple((frame.f_code, frame.f_lasti) for frame in frames)
        for slot in _slots_of(functions, {id(frame.f_globals) for frame in frames}):
            value, watch_id = slot.read(), (place, id(slot.owner), slot.name)
            is_key = key is not None and type(value) is type(key) and value == key
            assignment = assignments.get(slot.name) if slot.is_variable else None
            if watch := self._watches.pop(watch_id, None):
                watch.is_shared = True
                self._watches[watch_id] = watch
            elif may_run and (assignment or is_key and isinstance(key, str)):  # A text that is the key is no counter.
                self._watches[watch_id] = _Watch(slot, assignment or Assignment(), name, value, is_key)

    def find_problem(self, is_thorough: bool) -> str | None:
        for watch in itertools.islice(reversed(self._watches.values()), None if is_thorough else _RECENT_MAX):
            if watch.is_overwritten():
                return watch.describe()
        return None


def _callers(outermost: CodeType) -> list[FrameType]:
    """Return the frames of the user's code, outermost first."""
    frames = []
    frame: FrameType | None = sys._getframe()
    while frame and frame.f_code is not outermost:
        if frame.f_globals.get("__package__") != __package__:
            frames.append(frame)
        frame = frame.f_back
    return frames[::-1]


def _loop_assignments(frames: list[FrameType]) -> dict[str, Assignment] | None:
    found: dict[str, Assignment] | None = None
    for frame in frames:
        inner = assignments_around(frame.f_code, frame.f_lasti, found is not None)
        if inner is not None:
            found = {name: each for name, each in (found or {}).items() if name not in frame.f_code.co_cellvars} | inner
    return found


def _slots_of(functions: Iterable[object], modules: set[int]) -> list[_Slot]:
    """Return what the functions and their helpers read. `modules` identifies the globals of the workflow's code."""
    objects = {id(each): each for each in functions}
    slots: dict[tuple[int, str], _Slot] = {}
    members: set[str] = set()
    assigned: set[str] = set()
    n_known = -1
    while n_known < len(objects) + len(members) and len(objects) < _OBJECTS_MAX:  # A helper may read further members.
        n_known = len(objects) + len(members)
        for each in list(objects.values()):
            if isinstance(each, FunctionType):
                members |= names_of(each.__code__).members
                assigned |= names_of(each.__code__).assigned
            found = list(_own_slots(each, members, modules))
            slots |= {(id(slot.owner), slot.name): slot for slot in found}
            parts = [*(slot.read() for slot in found), *(_bound_to(each) or _methods(each, members, modules))]
            objects |= {id(part): part for part in parts}
    return [slot for slot in slots.values() if not (slot.is_variable and slot.name in assigned)]


def _own_slots(value: object, members: set[str], modules: set[int]) -> Iterator[_Slot]:
    if isinstance(value, FunctionType):
        yield from map(partial(_Slot, is_variable=True), value.__code__.co_freevars, value.__closure__ or ())
        if id(value.__globals__) in modules:
            yield from (_Slot(name, value.__globals__, True) for name in sorted(names_of(value.__code__).globals))
    elif entries := value if type(value) is dict else _attributes(value):
        yield from (_Slot(name, entries, False) for name in sorted(members) if name in entries)


def _methods(value: object, members: set[str], modules: set[int]) -> list[object]:
    """Return the user's methods that may be called on an object."""
    found = [vars(base).get(name) for base in type(value).__mro__ for name in ("__call__", *members)]
    return [each for each in found if isinstance(each, FunctionType) and id(each.__globals__) in modules]


def _bound_to(value: object) -> list[object]:
    if isinstance(value, FunctionType):
        return [value.__code__, *(value.__defaults__ or ()), *(value.__kwdefaults__ or {}).values()]
    if isinstance(value, MethodType):
        return [value.__func__, value.__self__]
    return [value.func, *value.args, *value.keywords.values()] if isinstance(value, partial) else []


def _attributes(value: object) -> dict[str, Any] | None:
    """Modules and classes are left out."""
    with contextlib.suppress(AttributeError):
        found = object.__getattribute__(value, "__dict__")
        if isinstance(found, dict) and not inspect.ismodule(value):
            return found
    return None


def _is_equal(a: object, b: object, depth: int = 0) -> bool:
    """Each round may create a helper or a handle anew. Two of them are equal if their parts are."""
    if a is b:
        return True
    if type(a) is not type(b) or depth == _DEPTH_MAX:
        return False
    if _bound_to(a) or type(a).__eq__ is object.__eq__ and _attributes(a) is not None:
        ours, theirs = _state(a), _state(b)
        return len(ours) == len(theirs) and all(map(partial(_is_equal, depth=depth + 1), ours, theirs))
    try:
        return bool(a == b)
    except Exception:  # An array has no single answer.
        return False


def _state(value: object) -> list[object]:
    cells = (value.__closure__ or ()) if isinstance(value, FunctionType) else ()
    return [*_bound_to(value), *(_Slot("", cell, True).read() for cell in cells), *(_attributes(value) or {}).values()]
