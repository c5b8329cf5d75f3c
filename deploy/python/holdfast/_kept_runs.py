"""The records of the runs that a worker has left waiting, so that their next start fetches only the newer ones.

The records keep their stored texts, and each replay decodes them anew, so a workflow's code cannot change them."""
import itertools
from dataclasses import dataclass

from ._execution import Execution, Record
from ._values import Word

_RUNS_MAX, _BYTES_MAX = 1000, 64 * 1024 * 1024  # Of one worker.
_RECORD_BYTES = 1500  # The memory of a record without its texts.

JobId = tuple[Word, ...]  # The queue and the ID.


@dataclass(frozen=True)
class KeptRun:
    mark: Word  # For the cluster, it stands for these records.
    records: list[Record]
    items: dict[int, list[Record]]
    n_bytes: int

    def restore(self, execution: Execution) -> None:
        """Add the records that the cluster has confirmed, and the items of their maps."""
        n_known = execution.run.get("known-steps", 0)
        execution.records[:0] = self.records[:n_known]
        execution.items = {position: items for position, items in self.items.items() if position <= n_known}


class KeptRuns:
    def __init__(self) -> None:
        self._runs: dict[JobId, KeptRun] = {}  # The one that has waited longest comes first.
        self._n_bytes = 0

    def take(self, job: JobId) -> KeptRun | None:
        kept = self._runs.pop(job, None)
        self._n_bytes -= kept.n_bytes if kept else 0
        return kept

    def keep(self, job: JobId, execution: Execution) -> None:
        """Below feature level 7, a start has no mark."""
        n_bytes = sum(map(_size, itertools.chain(execution.records, *execution.items.values())))
        if "mark" not in execution.run or n_bytes > _BYTES_MAX:
            return
        while len(self._runs) >= _RUNS_MAX or self._n_bytes + n_bytes > _BYTES_MAX:
            self.take(next(iter(self._runs)))
        self._runs[job] = KeptRun(execution.run["mark"], execution.records, execution.items, n_bytes)
        self._n_bytes += n_bytes


def _size(record: Record) -> int:
    return _RECORD_BYTES + sum(len(record.get(name) or "") for name in ("result", "payload", "checkpoint", "error"))
