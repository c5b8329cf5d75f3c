"""The clients under test, and the processes of their drivers."""
import collections
import contextlib
import json
import os
import queue
import signal
import subprocess
import sys
import threading
from dataclasses import dataclass
from typing import Any

from cluster import BUILD, PATIENCE, TOP, Failed, wait_stopped
from faults.distance import DistantCluster, client_build, python_package
from lua_programs import prepare_process
from lua_runtimes import GOPHER, REFERENCE, Runtime

HERE = os.path.dirname(os.path.abspath(__file__))
DRIVERS = os.path.join(HERE, "drivers")
REPLY_WAIT_S = 30 * PATIENCE

Message = dict[str, Any]


@dataclass(frozen=True)
class Client:
    name: str
    driver: str  # A file in drivers/: a Lua or Python program, or any executable.
    runtime: Runtime | None = None  # For a driver in Lua.
    has_tasks: bool = True  # One process and one client object serve several actors.
    cancels_by_signal: bool = False  # SIGINT cancels a wait, so such an actor needs its own process.
    why_no_cancel: str = ""

    def command(self) -> list[str]:
        path = os.path.join(DRIVERS, self.driver)
        if self.runtime:
            return [self.runtime.interpreter(), path]
        return [sys.executable, "-B", path] if path.endswith(".py") else [path]

    def environment(self, distant: DistantCluster | None) -> dict[str, str]:
        is_chosen = distant or "HOLDFAST_CLIENT" in os.environ
        build, package = (client_build(), python_package()) if is_chosen else (BUILD, f"{TOP}/deploy/python")
        variables = (self.runtime or REFERENCE).environment("", build) | (distant.credentials() if distant else {})
        del variables["HOLDFAST_NODES"]
        return dict(variables, PYTHONPATH=f"{HERE}:{package}", LUA_PATH=f"{DRIVERS}/?.lua;{build}/lua/?.lua;;")


def blocking_lua(name: str, runtime: Runtime, why_no_cancel: str = "") -> Client:
    return Client(name, "lua_blocking.lua", runtime, has_tasks=False, cancels_by_signal=True,
                  why_no_cancel=why_no_cancel)


# Neighbors share a case in a mixed run, so the languages alternate.
USUAL = [
    blocking_lua("lua", REFERENCE),
    Client("python-threads", "python_threads.py", cancels_by_signal=True),
    Client("lua-loop", "lua_loop.lua", REFERENCE),
    Client("cli", "shell.py"),
    blocking_lua("lua-bridge", Runtime("lua5.4", "bridge")),
    Client("python-asyncio", "python_asyncio.py"),
]
OTHER_LUAS = [
    blocking_lua("lua5.1", Runtime("lua5.1", "native")),
    blocking_lua("lua5.3", Runtime("lua5.3", "native")),
    blocking_lua("luajit", Runtime("luajit", "native")),
    blocking_lua("gopher-lua", GOPHER, why_no_cancel="a Go host cancels a whole Lua state, not one call"),
]
BY_NAME = {client.name: client for client in USUAL + OTHER_LUAS}


class Driver:
    """One process of a driver. It has its own process group, so signals also reach the programs that it starts."""

    def __init__(self, client: Client, distant: DistantCluster | None) -> None:
        self.client = client
        self.is_reusable = True
        self.other_output: list[str] = []
        self.replies: dict[str, queue.SimpleQueue[Message]] = collections.defaultdict(queue.SimpleQueue)
        command = (distant.far.prefix if distant else []) + client.command()
        self.process = subprocess.Popen(command, env=client.environment(distant), text=True, errors="replace",
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                        start_new_session=True, preexec_fn=prepare_process)
        threading.Thread(target=self._read, daemon=True).start()

    def _read(self) -> None:
        assert self.process.stdout
        with self.process.stdout:
            for line in self.process.stdout:
                try:
                    reply = json.loads(line)
                    self.replies[reply["actor"]].put(reply)
                except (ValueError, TypeError, KeyError):
                    self.other_output.append(line)
        for replies in list(self.replies.values()):
            replies.put({"crash": "the driver has exited"})

    def send(self, actor: str, call: str, arguments: list[Any], options: dict[str, Any]) -> None:
        assert self.process.stdin
        self.replies.setdefault(actor, queue.SimpleQueue())
        try:
            print(json.dumps(dict(actor=actor, call=call, arguments=arguments, options=options)),
                  file=self.process.stdin, flush=True)
        except BrokenPipeError:
            raise Failed("the driver has exited") from None

    def has_replied(self, actor: str) -> bool:
        return not self.replies[actor].empty()

    def receive(self, actor: str) -> Message:
        try:
            return self.replies[actor].get(timeout=REPLY_WAIT_S)
        except queue.Empty:
            raise Failed(f"no reply within {REPLY_WAIT_S:g} s") from None

    def signal(self, number: signal.Signals) -> None:
        self.is_reusable = False
        os.killpg(self.process.pid, number)
        if number == signal.SIGSTOP:
            wait_stopped(lambda _, group: group == self.process.pid)

    def exit(self) -> int:
        """The end of its input makes a driver exit without closing its client."""
        assert self.process.stdin
        self.is_reusable = False
        self.process.stdin.close()
        try:
            return self.process.wait(REPLY_WAIT_S)
        except subprocess.TimeoutExpired:
            raise Failed(f"the driver did not exit within {REPLY_WAIT_S:g} s") from None

    def kill(self) -> None:
        assert self.process.stdin
        if self.process.returncode is None:
            self.signal(signal.SIGKILL)
            self.process.wait()
        with contextlib.suppress(BrokenPipeError):
            self.process.stdin.close()


class Drivers:
    """Keeps the processes of passed cases for later cases, because an interpreter takes long to start."""

    def __init__(self, distant: DistantCluster | None = None) -> None:
        """With `distant`, the drivers run at the far end of that cluster's link."""
        self._distant = distant
        self._idle: dict[Client, list[Driver]] = collections.defaultdict(list)

    def take(self, client: Client) -> Driver:
        try:
            return self._idle[client].pop()
        except IndexError:
            return Driver(client, self._distant)

    def put_back(self, driver: Driver) -> None:
        driver.other_output.clear()
        self._idle[driver.client].append(driver)

    def close(self) -> None:
        for drivers in self._idle.values():
            for driver in drivers:
                driver.kill()
