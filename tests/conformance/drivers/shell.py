"""The driver for the CLI. Each call runs `holdfast` as a shell script would, and SIGTERM cancels a wait.

A step that has no command of its own, such as get_ttl, uses `holdfast call`."""
import contextlib
import json
import os
import signal
import subprocess
import uuid
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any, Literal

from drivers.protocol import Actor, Raised, Reply, results, send, serve_in_threads

Process = subprocess.Popen[str]
Fence = str | Literal[False] | None

# An exit status can stand for several codes.
CODES = {3: "unavailable", 4: "unknown", 5: "denied|wrong_type|too_large|refused", 10: "refused",
         121: "refused|timeout", 122: "lost", 123: "unavailable|denied|refused",
         -signal.SIGTERM: "canceled", 128 + signal.SIGTERM: "canceled"}
RAISED = 99
# The command under a lock. It exits with the status that it reads.
BLOCK = 'echo "$HOLDFAST_TOKEN $HOLDFAST_FENCES"; read -r status; exit "${status:-0}"'
# The recipe of docs/guides/run-once.md. The step reads the options and the value for its record.
ONCE = f'''key=$1; shift
    "$HOLDFAST_PROGRAM" get "$key" >/dev/null 2>&1 && exit
    [ $? -eq 1 ] || exit 2
    echo "running $HOLDFAST_FENCES"; read -r type value || exit {RAISED}
    "$HOLDFAST_PROGRAM" set "$key" "$value" --type "$type" --if-absent "$@" >/dev/null'''


class Exit(Exception):
    def __init__(self, status: int, message: str) -> None:
        super().__init__(f"exit status {status}: {message}")
        self.code = "raised" if status == RAISED else CODES.get(status, "no code")


@dataclass
class Hold:
    token: int
    owner: str | None = None
    process: Process | None = None


def encode(value: object) -> tuple[str, str]:
    kind = "json" if isinstance(value, (dict, list)) else type(value).__name__
    return value if isinstance(value, str) else json.dumps(value, ensure_ascii=False, separators=(",", ":")), kind


def flags(options: dict[str, Any]) -> list[str]:
    def text(value: Any) -> str:
        return "" if value is True else "=" + ("%d/%d" % tuple(value) if isinstance(value, list) else str(value))

    return ["--" + name.replace("_", "-") + text(value) for name, value in options.items() if value is not None]


def finish(process: Process, text: str = "", allowed: tuple[int, ...] = (0,)) -> tuple[int, str]:
    output, errors = process.communicate(text)
    if process.returncode not in allowed:
        raise Exit(process.returncode, errors)
    return process.returncode, output


class Shell:
    def __init__(self, nodes: str, namespace: str, timeout: float, session_ttl: float, **login: str) -> None:
        self.namespace, self.timeout, self.session_ttl = namespace, timeout, session_ttl
        self.variables = dict(os.environ, HOLDFAST_NODES=nodes)
        self.variables.update({"HOLDFAST_" + name.upper(): value for name, value in login.items()})

    def close(self) -> None:
        """The actors have already ended their commands."""


class ShellActor(Actor):
    def __init__(self, name: str, shell: Shell) -> None:
        super().__init__(name)
        self.shell = shell
        self.holds: dict[str, Hold] = {}
        self.processes: list[Process] = []
        self.inherited: dict[str, str] = {}  # From the command of the innermost block.

    def run(self) -> None:
        self.serve()
        for process in self.processes:
            if process.returncode is None:
                process.communicate()
        self.has_ended.set()

    def cancel(self) -> None:
        self.processes[-1].terminate()

    def full(self, name: str) -> str:
        return f"{self.shell.namespace}:{name}"

    def start(self, command: str, *words: object, lock: Fence = None) -> Process:
        fence = {"HOLDFAST_LOCK": self.full(lock), "HOLDFAST_TOKEN": str(self.holds[lock].token)} if lock else {}
        options = {"timeout": self.shell.timeout, "namespace": None if command == "call" else self.shell.namespace,
                   "fenced": bool(lock) or None, "unfenced": lock is False or None}
        self.processes.append(subprocess.Popen(
            [os.environ["HOLDFAST_PROGRAM"], *command.split(), *flags(options), *map(str, words)], encoding="utf-8",
            env=self.shell.variables | self.inherited | fence,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE))
        return self.processes[-1]

    def ask(self, command: str, *words: object, no: tuple[int, ...] = (), lock: Fence = None) -> Any:
        """Return the JSON output, or None after an exit status that means no."""
        status, output = finish(self.start(command, "--output=json", *words, lock=lock), allowed=(0, *no))
        return None if status else json.loads(output)

    def call(self, command: str, key: str, *words: object, lock: str | None = None) -> Any:
        guard = ["GUARD", self.full(lock), self.holds[lock].token] if lock else []
        try:
            return self.ask("call", *guard, command, self.full(key), *words)
        except Exit as error:
            error.code = "lost" if "STALETOKEN" in str(error) else error.code
            raise

    def under_lock(self, name: str, options: dict[str, Any], *command: str) -> tuple[Process, str, str]:
        """Start a command under a lock, and return the first word that it prints, and its fences."""
        options.setdefault("ttl", self.shell.session_ttl)
        process = self.start("lock", name, *flags(options), "--", "sh", "-c", *command)
        assert process.stdout
        line = process.stdout.readline()
        if not line:
            finish(process)
        word, _, fences = line.strip().partition(" ")
        return process, word, fences

    @contextlib.contextmanager
    def inside(self, fences: str) -> Iterator[None]:
        """The actor's commands stand for children of a block's command. A loss does not stop them in time."""
        outer, self.inherited = self.inherited, {"HOLDFAST_FENCES": fences}
        try:
            yield
        finally:
            self.inherited = outer

    def do_lock(self, name: str, **options: Any) -> Reply:
        if "ttl" not in options:
            process, token, _ = self.under_lock(name, options, BLOCK)
            self.holds[name] = Hold(int(token), process=process)
            return results(int(token))
        options.setdefault("owner", uuid.uuid4().hex)
        self.holds[name] = Hold(int(finish(self.start("lock acquire", name, *flags(options)))[1]), options["owner"])
        return results(self.holds[name].token)

    def do_enter(self, name: str, **options: Any) -> Reply:
        process, token, fences = self.under_lock(name, options, BLOCK)
        self.holds[name] = Hold(int(token), process=process)
        send(self.name, results(int(token)))
        try:
            with self.inside(fences):
                self.serve()
        except Raised:
            finish(process, f"{RAISED}\n", allowed=())
        finish(process)
        return results()

    def do_once(self, key: str, wait: float, ttl: float | None = None) -> Reply:
        command = [ONCE, "sh", self.full(key), *flags({"ttl": ttl})]
        process, is_running, fences = self.under_lock(key, {"wait": wait}, *command)
        if is_running:
            send(self.name, results("running"))
            try:
                with self.inside(fences):
                    text, kind = encode(self.serve())
            except Raised:
                finish(process, allowed=())
            finish(process, f"{kind} {text}\n")
        return results(*self.do_get(key)["results"], bool(is_running))

    def do_release(self, name: str) -> Reply:
        hold = self.holds[name]
        if hold.process:
            finish(hold.process)
        elif not self.do_unlock(name, hold.owner)["results"][0]:
            return {"error": ["lost"]}
        return results()

    def do_extend(self, name: str, ttl: float) -> Reply:
        is_held = self.ask("lock extend", name, *flags({"owner": self.holds[name].owner, "ttl": ttl}), no=(1,))
        return results() if is_held else {"error": ["lost"]}

    def do_alive(self, name: str) -> Reply:
        return {"skip": "cli: a command cannot ask whether its lock is alive; holdfast stops the command instead"}

    def do_wait_lost(self, name: str) -> Reply:
        process = self.holds[name].process
        assert process
        process.wait()
        return results()

    def do_unlock(self, name: str, owner: str | None) -> Reply:
        return results(self.ask("lock release", name, f"--owner={owner}", no=(1,)) is not None)

    def do_get(self, key: str) -> Reply:
        entry = self.ask("get", key, "--with-version", no=(1,))
        return results(entry and (entry["value"] if entry["type"] in ("str", "raw") else json.loads(entry["value"])))

    def do_version(self, key: str) -> Reply:
        return results(self.ask("get", key, "--with-version")["version"])

    def do_set(self, key: str, value: object, lock: str | None = None, **options: Any) -> Reply:
        text, kind = encode(value)
        self.ask("set", key, text, *flags(dict(options, type=kind)), lock=lock)
        return results()

    def do_delete(self, key: str, lock: str | None = None) -> Reply:
        return results(self.ask("del", key, no=(1,), lock=lock) is not None)

    def do_increment(self, key: str, by: float, ttl: float | None = None, lock: str | None = None) -> Reply:
        if ttl is None and isinstance(by, int):
            return results(self.ask("incr", key, by, lock=lock)["value"])
        expiry = ["TTLNX", round(ttl * 1000)] if ttl else []
        return results(json.loads(self.call("VINCR", key, by, "TYPE", encode(by)[1], *expiry, lock=lock)[0]))

    def do_compare_swap(self, key: str, old: object, new: object, ttl: float | None = None,
                        lock: str | None = None) -> Reply:
        if old is None and new is None:
            return results(self.do_get(key)["results"][0] is None)
        condition = flags({"if_absent": True} if old is None else dict(zip(("if_value", "if_type"), encode(old))))
        if new is None:
            return results(self.ask("del", key, *condition, no=(10,), lock=lock) is not None)
        text, kind = encode(new)
        options = flags({"type": kind, "ttl": ttl, "keep_ttl": ttl is None or None})
        return results(self.ask("set", key, text, *condition, *options, no=(10,), lock=lock) is not None)

    def do_get_ttl(self, key: str) -> Reply:
        entry = self.ask("get", key, "--with-version", no=(1,))
        return results(-2 if entry is None else -1 if entry["ttl_ms"] is None else entry["ttl_ms"] / 1000)

    def do_set_ttl(self, key: str, ttl: float, lock: str | None = None) -> Reply:
        if ttl:
            return results(self.call("PEXPIRE", key, round(ttl * 1000), lock=lock) == 1)
        return results(self.call("PERSIST", key, lock=lock) == 1 or self.call("EXISTS", key) == 1)

    def do_ephemeral(self, key: str) -> Reply:
        process = self.start("ephemeral", key, 1, f"--ttl={self.shell.session_ttl}", "--", "sh", "-c", BLOCK)
        assert process.stdout
        if not process.stdout.readline():
            finish(process)
        return results()

    def do_command(self, name: str, key: str) -> Reply:
        self.ask("call", name, self.full(key))
        return results()

    def do_put(self, queue: str) -> Reply:
        finish(self.start("queue put", queue, "payload"))
        return results()

    def do_start(self, workflow: str, id: str | None = None) -> Reply:
        finish(self.start("workflow start", workflow, *([id] if id else [])))
        return results()

    def do_rate_limit(self, key: str, limit: int, window: float, wait: float | None = None, **options: Any) -> Reply:
        if options:
            words = [word for option in ({"algo": "window"} | options).items() for word in option]
            allowed, left, retry_ms, _ = self.call("LIMIT", key, *words, "RATE", limit, "PER", round(window * 1000))
            return results(allowed == 1, left, retry_ms / 1000)
        process = self.start("limit", key, *flags({"rate": limit, "per": window, "wait": wait, "output": "json"}))
        status, output = finish(process, allowed=(0, 1))
        if status == 1 and wait is not None:
            return {"error": ["timeout"], "message": output}
        return results(status == 0, json.loads(output)["left"], json.loads(output)["retry_ms"] / 1000)


if __name__ == "__main__":
    serve_in_threads(Shell, ShellActor)
