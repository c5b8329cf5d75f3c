"""The workloads of commands: cases.txt, and random commands from jobs.txt and from the grammar of Redis."""
import itertools
import os
import random
import re
import shlex
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import generator
from recorder import DAY_MS, Recorder, Words, in_script
from replies import fields
from wire import ReplyError

HERE = Path(__file__).resolve().parent
# ONCE cannot wrap these.
UNSTORED = re.compile(r"SESSION (OPEN|CLOSE|KEEPALIVE|KILL)|ACL|SELECT|CONFIG|ONCE|MULTI|EXEC")
MISSING = "none"  # The value of a variable if there is no such job or run.
JOB_STEPS = 5000
RETENTION_S = 6.5  # Finished jobs and runs stay for at least five seconds.
RISE_STEPS = 250
REDIS_CASES = 24
REDIS_COMMAND_BYTES_MAX = 3000


def lines_of(name: str) -> list[str]:
    text = (HERE / name).read_text(encoding="utf-8").replace("\\\n", "")
    return [line.strip() for line in text.splitlines() if line.strip() and not line.startswith("#")]


def sections_of(name: str, level: int) -> list[list[str]]:
    """A section begins with a line "== FIRST-LAST title" or "== FIRST- title", which names its feature levels."""
    sections: list[tuple[bool, list[str]]] = []
    for line in lines_of(name):
        if found := re.match(r"== (\d+)-(\d*) ", line):
            sections.append((int(found[1]) <= level <= int(found[2] or level), []))
        else:
            sections[-1][1].append(line)
    return [lines for applies, lines in sections if applies]


def run_command(recorder: Recorder, words: Words) -> Any:
    if UNSTORED.match(" ".join(map(str, words[:2]))):
        return recorder.send([words])[0]
    return recorder.run(words)


class Variables:
    """The words $name and $name:argument. Each public method but fill_in() is one, and may give several words."""

    def __init__(self, recorder: Recorder, rng: random.Random) -> None:
        self._recorder, self._rng = recorder, rng
        self._job: list[Any] = ["q", MISSING, 1]
        self._run: dict[str, Any] = {}

    def _expand(self, word: str) -> list[Any]:
        if not re.match(r"\$[a-z]", word):
            return [word]
        name, *arguments = word[1:].split(":", 1)
        value = getattr(self, name)(*arguments)
        return value if isinstance(value, list) else [value]

    def fill_in(self, words: list[str]) -> list[Any]:
        return [part for word in words for part in self._expand(word)]

    def _listed(self, *words: object) -> list[dict[str, Any]]:
        reply = self._recorder.look(*words)
        return [fields(item) for item in reply[1]] if isinstance(reply, list) else []

    def me(self) -> Any:
        """The session of the current user."""
        return self._recorder.client.session

    def session(self, number: str = "") -> Any:
        """One of a few other sessions. A session that has ended is replaced."""
        name = f"worker{number or self._rng.randrange(3)}"
        for session in map(fields, self._recorder.look("SESSION", "LIST")):
            if session["name"] == name.encode():
                return session["id"]
        return self._recorder.send([("SESSION", "OPEN", "TTL", DAY_MS, "NAME", name)])[0]

    def guard(self) -> list[Any]:
        """The words that put a read into the log."""
        return list(self._recorder.client.guarded([]))

    def token(self, lock: str) -> Any:
        """The token of a lock's first holder."""
        info = self._recorder.look("LOCK", "INFO", lock)
        holders = fields(info)["holders"] if isinstance(info, list) else []
        return fields(holders[0])["token"] if holders else 1

    def take(self, queue: str) -> list[Any]:
        """Takes a job, and gives its queue, ID and token."""
        reply = self._recorder.store("QUEUE", "TAKE", queue, self.session())
        job = fields(reply) if isinstance(reply, list) else {"id": MISSING, "token": 1}
        self._job = [queue, job["id"], job["token"]]
        return self._job

    def active(self, queue: str) -> list[Any]:
        """The same for a job that is active already, if there is one."""
        jobs = self._listed("QUEUE", "JOBS", queue, "STATE", "active", "BRIEF")
        if not jobs:
            return self.take(queue)
        job = self._rng.choice(jobs)
        self._job = [queue, job["id"], job["token"]]
        return self._job

    def job(self) -> list[Any]:
        """The job of the last $take or $active."""
        return self._job

    def job_id(self) -> list[Any]:
        """That job without its token."""
        return self._job[:2]

    def job_run_name(self) -> str:
        """The run of a defined workflow that belongs to that job."""
        return f"{self._job[0]}:{os.fsdecode(self._job[1])}"

    def job_run(self) -> list[Any]:
        return self.run(self.job_run_name())

    def tie(self) -> list[Any]:
        """That job, as the options of WORKFLOW START."""
        return [word for pair in zip(("QUEUE", "ID", "TOKEN"), self._job) for word in pair]

    def some_job(self, queue: str) -> list[Any]:
        """The queue and the ID of a job in any state."""
        for state in self._rng.sample(("waiting", "delayed", "active", "done", "dead", "dead", "canceled"), 7):
            if jobs := self._listed("QUEUE", "JOBS", queue, "STATE", state, "BRIEF"):
                return [queue, self._rng.choice(jobs)["id"]]
        return [queue, MISSING]

    def some_run(self, state: str = "") -> Any:
        runs = self._listed("WORKFLOW", "LIST", *(("STATE", state) if state else ()))
        return self._rng.choice(runs)["name"] if runs else MISSING

    def run(self, name: str = "") -> list[Any]:
        """The name and the token of this run, or of any run that has a worker."""
        chosen = name or self.some_run("running")
        reply = self._recorder.look("WORKFLOW", "GET", chosen, "BRIEF")
        self._run = fields(reply) if isinstance(reply, list) else {}
        return [chosen, self._run.get("token") or 1]

    def same_run(self) -> list[Any]:
        """The last $run again."""
        return self.run(self._run.get("name", MISSING))

    def count(self) -> Any:
        """The number of steps of the last $run."""
        return self._run.get("step-count", 0)

    def next(self) -> Any:
        return self.count() + 1

    def position(self) -> Any:
        """The position of that run's current step."""
        return fields(self._run.get("step") or []).get("position", 1)

    def step(self) -> list[Any]:
        """The position and the name of that step."""
        return [self.position(), fields(self._run.get("step") or []).get("name", "a")]

    def serial(self) -> int:
        """A sequence number for ONCE that has not been used."""
        return max(self._recorder.hashes)

    def ms(self) -> int:
        return self._rng.choice((0, 1, 5, 20, 100, 400, DAY_MS))

    def text(self, n: str) -> str:
        return "x" * int(n)

    def comment(self, n: str) -> str:
        return "-" * int(n)

    def numbers(self, n: str) -> list[Any]:
        return list(range(int(n)))


def run_case_line(recorder: Recorder, variables: Variables, line: str) -> Any:
    first, *rest = shlex.split(line)
    if first == "as":
        return recorder.log_in(rest[0])
    if first == "pause":
        return recorder.pause(float(rest[0]))
    if first == "block":
        return recorder.block(variables.fill_in(rest))
    if first == "script":
        return recorder.store(*in_script(variables.fill_in(rest)))
    if first == "repeat":
        words = variables.fill_in(rest[1:])
        commands = [[word.replace("@", str(i)) if isinstance(word, str) else word for word in words]
                    for i in range(int(rest[0]))]
        return [reply for i in range(0, len(commands), 500) for reply in recorder.send(commands[i:i + 500])][-1:]
    return run_command(recorder, variables.fill_in([first, *rest]))


def run_cases(recorder: Recorder, name: str = "cases.txt") -> None:
    variables = Variables(recorder, random.Random(1))
    for section in sections_of(name, recorder.level):
        for line in section:
            run_case_line(recorder, variables, line)
        recorder.log_in("default")


def random_commands(recorder: Recorder, level: int, n_lines: int) -> Iterator[Words]:
    """Each command is filled in when the one before it has run."""
    rng = random.Random(recorder.level)
    variables = Variables(recorder, rng)
    lines = []
    for line in itertools.chain(*sections_of("jobs.txt", level)):
        weight, text = line.split(": ", 1) if line[0].isdigit() else ("1", line)
        lines += [[generator.parse_template(part) for part in text.split(" ; ")]] * int(weight)
    for _ in range(n_lines):
        for template in rng.choice(lines):
            yield variables.fill_in(generator.expand(template.terms, rng))


def run_random_lines(recorder: Recorder, n: int) -> None:
    commands = (words for words in random_commands(recorder, recorder.level, n) if MISSING not in words)
    for i, words in enumerate(commands, 1):
        run_command(recorder, in_script(words) if i % 20 == 0 else words)


def delete_schedules(recorder: Recorder) -> None:
    """Otherwise a node that starts on the recording would catch up on all the time since."""
    reply = recorder.look("SCHEDULE", "LIST")
    for schedule in [] if isinstance(reply, ReplyError) else reply[1]:
        recorder.store("SCHEDULE", "DELETE", fields(schedule)["name"])


def run_random_jobs(recorder: Recorder) -> None:
    run_random_lines(recorder, JOB_STEPS if recorder.level >= 3 else JOB_STEPS // 4)
    delete_schedules(recorder)
    recorder.pause(RETENTION_S)


def is_small(call: generator.Call) -> bool:
    return sum(map(len, call.arguments)) < REDIS_COMMAND_BYTES_MAX


def run_redis_case(recorder: Recorder, seed: int, groups: list[str]) -> None:
    steps = generator.make_case(seed, groups).steps
    for first in range(0, len(steps), 8):
        stored: list[Words] = []
        for step in steps[first:first + 8]:
            calls = [call for call in step.calls if is_small(call)]
            if step.in_transaction:
                recorder.send([("MULTI",), *(call.command() for call in calls), ("EXEC",)])
            else:
                stored += [recorder.storable(call.command()) for call in calls]
        recorder.store_all(stored)
    recorder.store("FLUSHALL")


def redis_groups(level: int) -> list[str]:
    return list(generator.GROUPS) if level >= 3 else ["keys", "strings", "lists", "hashes", "sort"]


def run_redis_commands(recorder: Recorder) -> None:
    for i in range(REDIS_CASES):
        run_redis_case(recorder, 1000 * recorder.level + i, redis_groups(recorder.level))


def run_some_of_all(recorder: Recorder) -> None:
    """Leaves locks, waiters, jobs and runs behind, with which the next feature level continues."""
    recorder.checkpoint()
    run_random_lines(recorder, RISE_STEPS)
    run_cases(recorder, "rise.txt")
    delete_schedules(recorder)
