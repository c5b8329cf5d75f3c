"""The items of a workflow's map: sending them, reading their results, and building the jobs that reverse them."""
import contextlib
import inspect
import re
from collections import defaultdict, deque
from collections.abc import Callable
from typing import Any

from . import _older_runs
from ._errors import FailedItem, Lost
from ._execution import FINISHED, Bug, Execution, Record
from ._queues import Queue
from ._values import Word, as_bytes, as_dict, decode, encode

Triple = tuple[str, bytes, bytes]  # The type, the group and the payload of an item.
Group = Word | Callable[[Any], Word] | None

_NUMBER = re.compile(rb"(\d+)")
_CHUNK_ITEMS_MAX, _CHUNK_BYTES_MAX = 1000, 256 * 1024
_NOT_BEGUN = "the item was not begun"


def queue_of(name: str, target: object) -> Queue:
    queue = getattr(target, "queue", target)
    if not isinstance(queue, Queue):
        raise TypeError(f"{name}: expected the result of client.queue or define_workflow, got {target!r:.40}")
    return queue


def triple(payload: object, group: Group, item: object) -> Triple:
    data, kind = encode(payload)
    item_group = group(item) if callable(group) else group
    return kind, b"" if item_group is None else as_bytes(item_group), data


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


def run(execution: Execution, queue: Queue, words: list[Any], triples: list[Triple], record: Record | None) -> Record:
    """Send the items, unless the cluster has them, and wait for their jobs."""
    execution.or_leave(lambda: execution.attempt.persist(queue._configure))
    if not triples or record and record["state"] == "mapping":
        return execution.begin("MAP", *words)
    index = 0
    while True:
        chunk: list[Word] = ["INDEX", index + 1, "ITEMS"]
        n_bytes = 0
        for each in triples[index:index + _CHUNK_ITEMS_MAX]:
            chunk += each
            index, n_bytes = index + 1, n_bytes + len(each[1]) + len(each[2])
            if n_bytes >= _CHUNK_BYTES_MAX:
                break
        step = execution.begin("MAP", *words, last=chunk)
        if step["state"] != "loading":
            return step


def results(execution: Execution, step: Record, triples: list[Triple]) -> list[Any]:
    """An earlier start may have had the same items in another order, so a result belongs to its payload.

    The list of an ending run may differ, and so may the token of a lock that the run has regained. The results without
    a matching payload then fill the remaining places in order."""
    places: defaultdict[tuple[str, bytes], deque[int]] = defaultdict(deque)
    for index, (kind, _, data) in enumerate(triples):
        places[kind, data].append(index)
    matched: dict[int, Record] = {}
    unmatched = []
    for item in _recorded_items(execution, step):
        if free := places[item["type"], as_bytes(item["payload"])]:
            matched[free.popleft()] = item
        else:
            unmatched.append(item)
    filled = dict(zip((index for index in range(len(triples)) if index not in matched), unmatched))
    if not execution.is_ending:
        _check_same_list(execution, step, triples, filled)
    matched |= filled
    return [_result(execution, matched[index]) if index in matched else FailedItem(_NOT_BEGUN)
            for index in range(len(triples))]


def reversing_jobs(execution: Execution, step: Record | None, undo: Callable[[Any, Any], object],
                   group: Group) -> list[Triple]:
    """Call `undo(item, result)` for each recorded item that has begun."""
    if step is None or step["state"] == "loading":
        return []
    jobs = []
    for recorded in _recorded_items(execution, step):
        if not recorded["began"]:
            continue
        try:
            item = decode(recorded["payload"], recorded["type"])
            payload = undo(item, _result(execution, recorded))
            if payload is None:
                raise TypeError("the function returned None; return the payload of the job that reverses the item, or "
                                "False if there is nothing to undo")
            if payload is not False:
                jobs.append(triple(payload, group, item))
        except Exception as error:
            execution.leave(Bug(error, f"cannot undo item {recorded['index']} of map {step['name']!r}: "))
    return jobs


def _check_same_list(execution: Execution, step: Record, triples: list[Triple], filled: dict[int, Record]) -> None:
    """`filled` has the recorded items that the list lacks, by the places that they would get."""
    size = as_dict(step["map"])["size"]
    advice = "run the earlier code or cancel the run, and compute a list that can vary in a step"
    if size != len(triples) and step["state"] != "skipped":
        execution.mismatch(f"has a map '{step['name']}' of {size} items, but the worker's list has {len(triples)}; "
                           f"{advice}")
    new_tokens = {as_bytes(each["result"]) for each in (execution.records if filled else ())
                  if each["kind"] == "lock" and each["attempt"] > 1 and each["result"]}
    for index, item in filled.items():
        if not _differs_only_in(new_tokens, as_bytes(item["payload"]), triples[index][2]):
            execution.mismatch(f"has a map '{step['name']}' whose item {item['index']} is not in the worker's list; "
                               f"{advice}")


def _differs_only_in(new_tokens: set[bytes], recorded: bytes, payload: bytes) -> bool:
    """A lock that was granted again, as after an import, has a new token. An item may still hold the earlier one."""
    old, new = _NUMBER.split(recorded), _NUMBER.split(payload)
    return len(old) == len(new) and all(a == b or b in new_tokens for a, b in zip(old, new))


def _recorded_items(execution: Execution, step: Record) -> list[Record]:
    if step["position"] in execution.items:
        return execution.items[step["position"]]
    items: list[Record] = []
    while len(items) < as_dict(step["map"])["size"]:
        page = execution.read("RESULTS", step["position"], "INDEX", len(items) + 1)
        if not page:
            execution.leave(Lost("the worker no longer holds the run"))
        items += map(as_dict, page)
    if step["state"] in FINISHED:
        execution.items[step["position"]] = items
    return items


def _result(execution: Execution, item: Record) -> Any:
    if item["state"] != "done":
        return FailedItem(item["error"] or _NOT_BEGUN)
    return _older_runs.value_of(execution, item)
