"""The workflows of the call `work`. programs.lua has the same ones. Each step increments the key of its name."""
import itertools
from collections.abc import Callable
from dataclasses import dataclass

import holdfast
from holdfast import Workflow


@dataclass
class Programs:
    client: holdfast.Client
    hosts: holdfast.Queue
    serve_between_steps: Callable[[], None]

    def count(self, w: Workflow, name: str, key: str | None = None) -> None:
        w.step(name, lambda _: self.client.increment(name), key=key)

    def order(self, w: Workflow, name: str = "charge", key: str | None = None) -> None:
        self.count(w, name, key)
        w.wait("go")
        self.count(w, "ship")

    def renamed(self, w: Workflow) -> None:
        self.order(w, "bill")

    def patched(self, w: Workflow) -> None:
        self.order(w, "bill" if w.patched("billing") else "charge")

    def keyed(self, w: Workflow) -> None:
        self.order(w, "charge", "card")

    def keyed_and_renamed(self, w: Workflow) -> None:
        self.order(w, "bill", "card")

    def with_undo(self, w: Workflow) -> None:
        w.on_undo("refund", lambda _: None)
        self.order(w)

    def rejected(self, w: Workflow) -> None:
        w.fail("out of stock")

    def between_steps(self, w: Workflow) -> None:
        self.serve_between_steps()
        self.count(w, "ship")

    def rollout(self, w: Workflow) -> None:
        token = w.lock("fleet").token
        items = [{"counter": "installed", "host": host, "token": token} for host in (1, 2)]
        w.map("install", self.hosts, items, undo=lambda _: {"counter": "reverted"})
        w.on_undo("notify", lambda _: self.client.increment("notified"))
        w.wait("go")

    def endless(self, w: Workflow) -> None:
        for i in itertools.count(1):
            w.step("poll", lambda _: None, key=i)
