"""The node, the workers and the runs on which the stories of stories.py are played.

The outside world is a directory. A worker appends each effect of a run to RUN.effects. Its flaky steps fail while
RUN.fault exists, and it crashes once if RUN.crash exists. The node has a manual clock, so a run stays where it is."""
import contextlib
import re
import signal
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

import lua_programs
from cluster import BUILD, TOP, Cluster, Failed, expect, wait_for
from releases import LAST, release_build
from replies import error_of, fields

HERE = Path(__file__).resolve().parent
LUA, PYTHON = ("lua5.4", str(HERE / "worker.lua")), (sys.executable, "-B", str(HERE / "worker.py"))
OUTCOMES = (b"done", b"failed", b"canceled", b"stopped")
DAY_MS = 24 * 3600 * 1000
WAIT_S = 10


class Stage:
    def __init__(self, c: Cluster, world: Path) -> None:
        self.world = world
        self.has_old_workers = True
        self.is_imported = False
        self.at_upgrade: list[Callable[[], None]] = []  # Called while no worker runs.
        self.processes: dict[tuple[str, ...], subprocess.Popen[bytes]] = {}  # By command.
        self.connections = contextlib.ExitStack()
        self.use(c)

    def use(self, c: Cluster) -> None:
        self.cluster = c
        self.call: Callable[..., Any] = self.connections.enter_context(c.nodes[0].wire(30)).call
        self.level = int(c.nodes[0].info()["feature_level"])

    def close(self) -> None:
        self.kill_workers()
        self.connections.close()

    def start(self, *command: str) -> None:
        build = release_build(LAST) if self.has_old_workers else BUILD
        package = (build + "/source" if self.has_old_workers else TOP) + "/deploy/python"
        with open(self.world / "workers.log", "ab") as log:
            self.processes[command] = subprocess.Popen(
                command, env=lua_programs.environment(self.cluster, build) | {"PYTHONPATH": package}, cwd=self.world,
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, preexec_fn=lua_programs.prepare_process)

    def start_workers(self) -> None:
        self.start(*LUA)
        self.start(*PYTHON)

    def replace_crashed_workers(self) -> None:
        """The session of such a worker lives on, so no other worker gets the run that it has held."""
        for command in (LUA, PYTHON):
            if (status := self.processes[command].poll()) is not None:
                log = (self.world / "workers.log").read_text("utf-8")
                expect(status == -signal.SIGKILL, "%s exited with %d: %s", command, status, log[-2000:])
                self.start(*command)

    def kill_workers(self) -> None:
        while self.processes:
            _, process = self.processes.popitem()
            process.kill()
            process.wait()

    def close_sessions(self) -> None:
        for session in self.call("SESSION", "LIST"):
            self.call("SESSION", "CLOSE", fields(session)["id"])


class Run:
    """The kind is the name of a defined workflow, "lua-job" for state.workflow in a job, or "lua-call" for
    state.workflow without a job."""

    def __init__(self, stage: Stage, kind: str, story: str, workflow: str) -> None:
        self.stage, self.kind, self.id, self.workflow = stage, kind, story, workflow
        self.name = f"{kind}:{story}"
        self.is_strict = kind.endswith("-strict")
        self.is_started = False

    # ---- The outside world ----

    def file(self, suffix: str) -> Path:
        return self.stage.world / f"{self.name}.{suffix}"

    def break_service(self) -> None:
        self.file("fault").touch()

    def repair_service(self) -> None:
        self.file("fault").unlink()

    def plan_crash(self) -> None:
        self.file("crash").touch()

    def take_lock(self) -> None:
        """Another holder gets the lock that the run uses."""
        session = self.stage.call("SESSION", "OPEN")
        self.stage.call("LOCK", "REQUEST", self.name, session, "OWNER", "other", "TTL", DAY_MS)

    def release_lock(self) -> None:
        """An export has only the locks of runs."""
        if not self.stage.is_imported:
            expect(self.stage.call("LOCK", "RELEASE", self.name, "OWNER", "other"), "the other holder has no lock")

    def break_lock(self) -> None:
        expect(self.stage.call("LOCK", "BREAK", self.name), "the lock is free")

    # ---- Commands ----

    def start(self, *options: object) -> None:
        """Starts the run as the client of its kind does."""
        self.is_started = True
        if self.kind == "lua-job":
            self.stage.call("QUEUE", "PUT", self.kind, self.workflow, "TYPE", "str", "ID", self.id, "ATTEMPTS", 100,
                            *options)
        elif self.kind != "lua-call":
            self.stage.call("WORKFLOW", "CREATE", self.kind, "ID", self.id, "INPUT", self.workflow, "TYPE", "str",
                            *options, *(["STRICT"] if self.is_strict else []))

    def send(self, verb: str, *words: object) -> None:
        self.stage.call("WORKFLOW", verb, self.name, *words)

    def signal(self, signal: str = "go") -> None:
        """The signal has no payload."""
        self.send("SIGNAL", signal)

    def decide(self, verb: str, *words: object) -> None:
        reply = self.stage.call("WORKFLOW", verb, self.name, *words)
        expect(reply == 1, "%s %s returned %s", verb, words, reply)

    def refuses(self, verb: str, *words: object) -> None:
        reply = error_of(self.stage.call, "WORKFLOW", verb, self.name, *words)
        expect(reply.startswith("REFUSED"), "%s was not refused: %s", verb, reply)

    # ---- Expectations ----

    def get(self) -> dict[str, Any]:
        run = fields(self.stage.call("WORKFLOW", "GET", self.name) or [])
        return run | {"step": fields(run.get("step") or []), "steps": list(map(fields, run.get("steps", [])))}

    def describe(self) -> str:
        run = self.get()
        steps = ", ".join(f"{step['name'].decode()} {step['state'].decode()}" for step in run["steps"])
        summary = {name: run.get(name) for name in ("state", "ending", "bug", "job-state", "error")}
        return f"{summary}; steps: {steps}; effects: {self.effects()}"

    def effects(self) -> str:
        return " ".join(self.file("effects").read_text("ascii").split()) if self.file("effects").exists() else ""

    def has(self, effects: str) -> None:
        expect(self.effects() == effects, "expected the effects: %s", effects)

    def call_again(self, run: dict[str, Any]) -> None:
        """Nothing else resumes a run that has no job."""
        command = (*LUA, self.name, self.workflow)
        process = self.stage.processes.get(command)
        if (process is None or process.poll() is not None) and (
                run.get("state") in (None, b"pending", b"idle") or process is None and run["bug"]):
            self.stage.start(*command)

    def wait_until(self, what: str, condition: Callable[[dict[str, Any]], object]) -> dict[str, Any]:
        def is_so() -> dict[str, Any] | None:
            self.stage.replace_crashed_workers()
            run = self.get()
            if condition(run):
                return run
            if run.get("state") in OUTCOMES and not run["bug"]:
                raise Failed(f"expected {what}")
            if self.kind == "lua-call" and self.is_started:
                self.call_again(run)
            return None

        found: dict[str, Any] = wait_for(is_so, WAIT_S, what)
        return found

    def reaches(self, name: str, state: str, effects: str) -> None:
        """Waits until a step has this name and state. A call without a job keeps its run meanwhile."""
        self.wait_until(f"step {name} to be {state}", lambda run: (
            any((step["name"], step["state"]) == (name.encode(), state.encode()) for step in run["steps"])
            and run["state"] == (b"running" if self.kind == "lua-call" else b"idle") and self.effects() == effects))

    def waits(self, effects: str) -> None:
        self.reaches("go", "waiting", effects)

    def crashes(self, effects: str) -> None:
        self.wait_until("the worker to crash", lambda _: self.file("crashed").exists())
        self.has(effects)

    def mismatches(self, error: str) -> None:
        self.wait_until("a mismatch with " + error, lambda run: (
            run["state"] == b"idle" and run["job-state"] != b"active" and error.encode() in (run["error"] or b"")))

    def stops(self, error: str, effects: str) -> int:
        """`error` is a regular expression. Returns the position of the current step."""
        run = self.wait_until("the run to stop", lambda run: run.get("state") == b"stopped")
        expect(re.search(error, run["error"].decode()), "expected an error with %r", error)
        self.has(effects)
        return int(run["step"]["position"])

    def ends(self, state: str, effects: str) -> None:
        run = self.wait_until(f"the run to be {state}", lambda run: run.get("state") == state.encode())
        self.has(effects)
        expect(not run["locks"], "the run has kept its locks")
