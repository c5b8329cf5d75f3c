"""The meaning of the records of an *older run*: one that began under the rules that were the default up to 0.6.

Such a run has no field `strict`. Its records replay as they were meant, and today's rules govern what happens next."""
from typing import Any

from ._execution import Execution, Record
from ._values import NO_VALUE, decode_field


def is_older(execution: Execution) -> bool:
    return "strict" not in execution.run


def value_of(execution: Execution, record: Record) -> Any:
    """Return the payload of a signal, or the result of a map's item."""
    return NO_VALUE if record.get("result") is None and is_older(execution) else decode_field(record, "result")


def was_raised(execution: Execution, failed: Record) -> bool:
    """Has the code received this failure as an exception? It has if the run has continued, or has begun to end."""
    position, records = failed["position"], execution.records
    if not is_older(execution) or position > len(records) or records[position - 1] is not failed:
        return False
    return position < len(records) or execution.is_ending and not execution.unreached()


def may_have_failed_by_exception(execution: Execution) -> bool:
    """An exception after all steps used to fail a run, so the replay of the ending run raises it again."""
    return is_older(execution) and not execution.unreached_result()
