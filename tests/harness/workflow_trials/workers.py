"""The processes of worker.lua and worker.py.

A worker prints a line before each effect, and waits for the answer "ok", or for the name of a fault:
    start RUN PROGRAM -    a replay begins
    check RUN ID -         code outside the steps
    change RUN ID -        code that has two versions; the answer is the worker's version, "old" or "new"
    step RUN ID JOB        a step, or an item of a map; JOB is "-" for a step
    undo RUN ID JOB        the same for an undo step
It also prints `passed RUN ID OUTCOME` when a call has returned, which needs no answer."""
import os
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

import python_programs
from cluster import Cluster, Failed, die_with_parent
from workflow_trials.oracle import Run, Status

HERE = Path(__file__).parent
WORKERS = dict(lua=["lua5.4", str(HERE / "worker.lua")], python=[sys.executable, str(HERE / "worker.py")])


@dataclass
class Effect:
    kind: str
    run: Run
    id: str
    job: str
    began: int


class Worker:
    def __init__(self, cluster: Cluster, language: str, code: str = "old") -> None:
        self.language, self.code = language, code
        self.errors = Path(cluster.dir, language + ".log")
        # Workers start often, and compiling the Python client takes longer than most trials.
        environment = python_programs.environment(cluster) | dict(PYTHONDONTWRITEBYTECODE="",
                                                                  PYTHONPYCACHEPREFIX=cluster.dir + "/pycache")
        with self.errors.open("w") as errors:
            self.process = subprocess.Popen([*WORKERS[language], language], env=environment, preexec_fn=die_with_parent,
                                            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=errors, bufsize=0)
        assert self.process.stdin and self.process.stdout
        self.input, self.output = self.process.stdin, self.process.stdout
        self.unread = b""
        self.effect: Effect | None = None  # The worker waits for the answer to this.
        self.replay = Status()  # Of its run, when the latest replay began.

    def fileno(self) -> int:
        return self.output.fileno()

    def read(self) -> None:
        data = os.read(self.fileno(), 65536)
        if not data:
            raise Failed(f"the {self.language} worker has exited: {self.errors.read_text()}")
        self.unread += data

    def is_asking(self) -> bool:
        return bool(self.effect) or self.unread.endswith(b"\n") and b"passed" not in self.unread.splitlines()[-1]

    def holds(self, run: Run) -> bool:
        return run.status.token == self.replay.token

    def kill(self) -> None:
        self.process.kill()
        self.process.communicate()
