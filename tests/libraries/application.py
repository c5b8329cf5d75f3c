"""Runs a small application of a queue library: one producer and its workers, in a directory of their own.

The directory holds the programs in apps/ and the files that the guides on libraries mark with `test: save`, so the
programs connect with the settings of the guides. Only the ports are replaced. locks.py uses the same directory.

The producer reads lines "ID KIND" from its input, where KIND is plain, delayed or retried. It repeats each enqueue
until the library reports success, and then appends "queued ID" to the file `events`. A worker appends "ran ID" when it
has run a job. The first attempt of a retried job raises an error instead.
"""
import collections
import contextlib
import os
import re
import shutil
import signal
import subprocess

import manual_blocks
from cluster import TOP, Node, die_with_parent, expect
from npm_packages import NODE_MODULES

APPS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "apps")
GUIDES = ("queue-libraries.md", "lock-libraries.md")
LOCAL_PREFIX = "local-"  # Marks the guide's settings for a node on the client's own host.
RESTARTS_MAX = 100
LOG_LINES = 25


def guide_blocks(name: str) -> list[manual_blocks.Block]:
    path = os.path.join(TOP, "docs", "guides", name)
    with open(path, encoding="utf-8") as guide:
        return manual_blocks.parse(path, guide.read())


def guide_files(local: bool) -> dict[str, str]:
    blocks = [block for name in GUIDES for block in guide_blocks(name)]
    files = {block.directives["save"]: block.code for block in blocks if "save" in block.directives}
    variants = {name.removeprefix(LOCAL_PREFIX): files[name] for name in files if name.startswith(LOCAL_PREFIX)}
    return files | variants if local else files


def kind_of(job: int) -> str:
    return {3: "delayed", 7: "retried"}.get(job % 10, "plain")


class Application:
    def __init__(self, directory: str, nodes: list[Node], local: bool):
        """The three nodes take the place of the guide's ports 7401 to 7403."""
        self.directory = directory
        self.nodes = nodes
        self.producer: subprocess.Popen[bytes] | None = None
        self.workers: list[tuple[list[str], subprocess.Popen[bytes]]] = []
        self.restarts = 0
        shutil.copytree(APPS, directory)
        files = guide_files(local) | {"events": "", "output": ""}
        for name, code in files.items():
            self.save(name, code)

    def save(self, name: str, code: str) -> None:
        with open(os.path.join(self.directory, name), "w", encoding="utf-8") as file:
            file.write(re.sub(r"\b740([123])\b", lambda port: str(self.nodes[int(port[1]) - 1].port), code))

    def spawn(self, command: list[str], stdin: int = subprocess.DEVNULL) -> subprocess.Popen[bytes]:
        environment = dict(os.environ, NODE_PATH=NODE_MODULES)
        with open(os.path.join(self.directory, "output"), "ab") as output:
            return subprocess.Popen(command, cwd=self.directory, env=environment, stdin=stdin, stdout=output,
                                    stderr=output, start_new_session=True, preexec_fn=die_with_parent)

    def start_worker(self, command: list[str]) -> None:
        self.workers.append((command, self.spawn(command)))

    def start_producer(self, command: list[str]) -> None:
        self.producer = self.spawn(command, subprocess.PIPE)

    def submit(self, jobs: range) -> None:
        assert self.producer and self.producer.stdin
        self.producer.stdin.write("".join(f"{job} {kind_of(job)}\n" for job in jobs).encode())
        self.producer.stdin.flush()

    def supervise(self) -> None:
        """Restarts the workers that have exited, as systemd would."""
        expect(not self.producer or self.producer.poll() is None, "the producer has exited")
        for i, (command, process) in enumerate(self.workers):
            if process.poll() is not None:
                self.restarts += 1
                expect(self.restarts <= RESTARTS_MAX, "the workers have exited more than %d times", RESTARTS_MAX)
                self.workers[i] = (command, self.spawn(command))

    def events(self, event: str) -> collections.Counter[int]:
        """Returns how often each job has had this event."""
        with open(os.path.join(self.directory, "events"), encoding="utf-8") as file:
            return collections.Counter(int(job) for job in re.findall(rf"(?m)^{event} (\d+)\n", file.read()))

    def last_output(self) -> str:
        with open(os.path.join(self.directory, "output"), encoding="utf-8", errors="replace") as file:
            return "".join(f"    {line[:200]}\n" for line in file.read().splitlines()[-LOG_LINES:])

    def close(self) -> None:
        """Kills each program together with the processes that it has forked."""
        for process in [self.producer, *(process for _, process in self.workers)]:
            if process and process.returncode is None:
                with contextlib.suppress(ProcessLookupError):
                    os.killpg(process.pid, signal.SIGKILL)
                process.wait()
