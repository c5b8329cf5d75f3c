"""Plays one case: sends its steps to the actors' drivers or to the cluster, and checks the results."""
import itertools
import json
import math
import os
import re
import signal
import uuid
from dataclasses import dataclass
from typing import Any

from clients import Client, Driver, Drivers, Message
from cluster import Failed, Node, expect, wait_for
from contract import PATH, Case, Step, value_of
from replies import fields, run_all
from traffic import Traffic

TICK_S = 60  # Of the node's manual clock. No timer of a client fires within a tick.
LONG_TICKS = 200  # For waits and sessions that must not expire.
WAIT_S = 10
RUN = "flow:one"  # The run to which the steps `cluster run`, `workflow` and `record_steps` refer.


class Skipped(Exception):
    pass


@dataclass
class Stage:
    """What the cases of a run share."""

    node: Node
    nodes: str
    variables: dict[str, Any]
    drivers: Drivers
    release: str | None  # Of the node, unless it is that of this build.


class Play:
    traffic: Traffic

    def __init__(self, stage: Stage, case: Case, cast: dict[str, Client]) -> None:
        self.stage, self.case, self.cast = stage, case, cast
        self.namespace = uuid.uuid4().hex[:8]
        self.variables = dict(stage.variables)
        self.highest: dict[str, int] = {}  # The latest token or version of each name.
        self.driver_of: dict[str, Driver] = {}
        self.shared: dict[Client, Driver] = {}
        self.pending: dict[str, str] = {}  # The name in each actor's unanswered call.

    def run(self) -> None:
        """Raises Failed or Skipped."""
        for actor, client in self.cast.items():
            names = (client.name, os.environ.get("HOLDFAST_CLIENT", ""), f"node-{self.stage.release}")
            if reason := (next(filter(None, map(self.case.skips.get, names)), "")
                          or actor in self.case.actors("cancel") and client.why_no_cancel):
                raise Skipped(f"{client.name}: {reason}")
        self.traffic = Traffic(self.stage.node)
        try:
            for step in self.case.steps:
                where = f"{PATH.name}:{step.line}: {step.text}"
                (self.cluster_step if step.subjects == ["cluster"] else self.actor_step)(step)
            where = "at the end"
            self.finish()
        except Failed as error:
            output = "".join(line for driver in set(self.driver_of.values()) for line in driver.other_output)
            raise Failed(f"{where}\n{error}\n{output}".strip()) from None
        finally:
            self.traffic.close()
            for driver in set(self.driver_of.values()):
                driver.kill()

    def finish(self) -> None:
        """A client that closes must leave no lock behind, except those of owners."""
        expect(not self.pending, "the case does not await the reply of %s", list(self.pending))
        drivers = {driver for driver in self.driver_of.values() if driver.process.returncode is None}
        for driver in drivers:
            self.ask_process(driver, "close", {})
        wait_for(lambda: not any(fields(lock)["session"] for lock in self.stage.node.call(
            "LOCK", "LIST", "MATCH", self.key("*"))), WAIT_S, "closed clients to hold no lock")
        for driver in drivers:
            if driver.is_reusable:
                self.driver_of = {actor: each for actor, each in self.driver_of.items() if each is not driver}
                self.stage.drivers.put_back(driver)

    # ---- Values ----

    def key(self, name: str) -> str:
        return f"{self.namespace}:{name}"

    def value(self, word: str) -> Any:
        return value_of(word, TICK_S, self.variables)

    def matches(self, word: str, got: Any, name: str) -> bool:
        is_number = type(got) in (int, float)
        if word.startswith("$") and word not in self.variables:
            if type(got) is not int or got <= self.highest.get(name, 0):
                return False
            self.variables[word] = self.highest[name] = got
        if match := re.fullmatch(r"(\d+t)\.\.(\d+t)", word):
            return is_number and bool(self.value(match[1]) < got <= self.value(match[2]))
        wanted = self.value(word)
        if is_number and type(wanted) in (int, float):
            return bool(got == wanted)
        return json.dumps(got, sort_keys=True) == json.dumps(wanted, sort_keys=True)

    def fits(self, expected: str, reply: Message, name: str) -> bool:
        words = [] if expected == "none" else expected.split()
        if "skip" in reply:
            raise Skipped(reply["skip"])
        if words[:1] == ["error"]:
            return words[1] in reply.get("error", ())
        results = reply.get("results")
        return (results is not None and len(results) == len(words)
                and all(self.matches(word, got, name) for word, got in zip(words, results)))

    def mismatch(self, got: object) -> Failed:
        bound = {name: value for name, value in self.variables.items() if name not in self.stage.variables}
        return Failed(f"got {got!r:.600} (a tick is {TICK_S:g} s; variables: {bound})")

    # ---- Steps of actors ----

    def ask_process(self, driver: Driver, call: str, options: dict[str, Any]) -> None:
        driver.send("", call, [], options)
        reply = driver.receive("")
        expect("results" in reply, "%s: %s", call, reply)

    def connect(self, actor: str, options: dict[str, Any]) -> Driver:
        driver = self.driver_of[actor] = self.stage.drivers.take(self.cast[actor])
        self.ask_process(driver, "connect", dict(nodes=self.stage.nodes, namespace=self.namespace, timeout=60,
                                                 session_ttl=LONG_TICKS * TICK_S) | options)
        return driver

    def driver(self, actor: str) -> Driver:
        client = self.cast[actor]
        if actor in self.driver_of:
            return self.driver_of[actor]
        if not client.has_tasks or client.cancels_by_signal and actor in self.case.actors("cancel"):
            return self.connect(actor, {})
        if client not in self.shared:
            self.shared[client] = self.connect(actor, {})
        return self.driver_of.setdefault(actor, self.shared[client])

    def actor_step(self, step: Step) -> None:
        actor = step.subjects[0]
        options = {name: self.value(word) for name, word in step.options.items()}
        if step.call == "connect":
            self.connect(actor, options)
        elif step.call in ("pause", "resume", "kill", "exit"):
            self.control(actor, step.call)
        elif step.expected == "queued":
            self.enqueue(step, options)
        elif step.expected == "later":
            self.begin(actor, step, options)
        elif step.expected.startswith("eventually "):
            def is_so() -> bool:
                self.begin(actor, step, options)
                return self.fits(step.expected.removeprefix("eventually "), *self.reply(actor))
            wait_for(is_so, WAIT_S, step.expected)
        else:
            for actor in step.subjects:
                self.begin(actor, step, options)
            self.check_replies(step)

    def control(self, actor: str, call: str) -> None:
        driver = self.driver(actor)
        expect(driver not in self.shared.values(), "%s needs its own process, so begin with '%s connect'", call, actor)
        if call == "kill":
            is_only_waiter = list(self.pending) == [actor] and self.members(self.pending[actor], "waiters")
            # No node can notice the death of a waiter before its first LOCK WATCH.
            waiting = self.await_waiting_connections(self.pending[actor]) if is_only_waiter else set()
            driver.kill()
            wait_for(lambda: waiting.isdisjoint(self.traffic.connections()), WAIT_S, "the connection to close")
            self.pending.pop(actor, None)
        elif call == "exit":
            expect(driver.exit() == 0, "the driver's exit status is not 0")
        else:
            driver.signal(signal.SIGSTOP if call == "pause" else signal.SIGCONT)

    def begin(self, actor: str, step: Step, options: dict[str, Any]) -> None:
        driver = self.driver(actor)
        expect((actor in self.pending) == (step.call in ("", "cancel")), "the case mistakes whether %s waits", actor)
        if step.call == "cancel" and driver.client.cancels_by_signal:
            driver.signal(signal.SIGINT)
        elif step.call:
            defaults = {"wait": LONG_TICKS * TICK_S} if step.call in ("lock", "enter", "once") else {}
            driver.send(actor, step.call, [self.value(word) for word in step.arguments], defaults | options)
            self.pending.setdefault(actor, "".join(step.arguments[:1]))

    def reply(self, actor: str) -> tuple[Message, str]:
        return self.driver(actor).receive(actor), self.pending.pop(actor)

    def check_replies(self, step: Step) -> None:
        """The replies of several actors may match the alternatives in any order."""
        replies, expected = [self.reply(actor) for actor in step.subjects], step.expected.split(" | ")
        if len(expected) != len(replies) or not any(all(self.fits(text, *reply) for text, reply in zip(order, replies))
                                                    for order in itertools.permutations(expected)):
            raise self.mismatch([reply for reply, _ in replies])

    def enqueue(self, step: Step, options: dict[str, Any]) -> None:
        actor, name = step.subjects[0], step.arguments[0]
        driver, n_before = self.driver(actor), len(self.members(name, "waiters"))
        self.begin(actor, step, options)
        wait_for(lambda: driver.has_replied(actor) or len(self.members(name, "waiters")) > n_before, WAIT_S,
                 "the request to join the queue")
        if driver.has_replied(actor):
            reply, _ = self.reply(actor)
            raise Skipped(reply["skip"]) if "skip" in reply else self.mismatch(reply)
        if "wait" in options:
            # A request that expires before its LOCK WATCH counts as canceled. The client would then queue again,
            # because the manual clock does not advance its own.
            self.await_waiting_connections(name)

    # ---- Steps of the cluster ----

    def members(self, name: str, role: str) -> list[dict[str, Any]]:
        """The holders or the waiters of a lock."""
        info = self.stage.node.call("LOCK", "INFO", self.key(name))
        return [fields(member) for member in fields(info)[role]] if info else []

    def await_waiting_connections(self, name: str) -> set[str]:
        """The addresses of the connections that wait for a lock, as soon as there is one."""
        return set(wait_for(lambda: self.traffic.waiting_for(self.key(name)), WAIT_S, "a connection that waits"))

    def advance(self, seconds: float) -> None:
        node = self.stage.node
        # A session that is shorter than a tick is the client's own choice. In real time, the client would renew it.
        short = [each for each in map(fields, node.call("SESSION", "LIST")) if each["ttl"] < TICK_S * 1000]
        n_parts = math.ceil(max((seconds * 2000 / each["ttl"] for each in short), default=1))
        with node.wire() as wire:
            wire.pipeline([*(("SESSION", "KEEPALIVE", each["id"]) for each in short),
                           ("CLOCK", "ADVANCE", round(seconds * 1000 / n_parts))] * n_parts)

    def record_steps(self, n: int) -> None:
        """A worker would need a round trip for each step."""
        with self.stage.node.wire() as wire:
            session = wire.call("SESSION", "OPEN", "TTL", LONG_TICKS * TICK_S * 1000)
            job = fields(wire.call("QUEUE", "TAKE", self.key("flow"), session))
            run = fields(wire.call("WORKFLOW", "RESUME", self.key("flow"), job["id"], job["token"], "STRICT"))
            held = run["name"], run["token"]
            run_all(wire, [("WORKFLOW", "STEP", *held, "*", "poll", "KEY", i + 1, "DONE") for i in range(n)])
            wire.call("QUEUE", "RELEASE", self.key("flow"), job["id"], job["token"])

    def check_run(self, state: str, *words: str) -> None:
        """The run has this state, and these words in its error."""
        run = fields(self.stage.node.call("WORKFLOW", "GET", self.key(RUN), "BRIEF"))
        if run["state"] != state.encode() or not all(word.encode() in (run["error"] or b"") for word in words):
            raise self.mismatch([run["state"], run["error"]])

    def observe(self, what: str, name: str) -> list[Any]:
        if what == "stored":
            return [word.decode() if isinstance(word, bytes) else word
                    for word in (self.stage.node.call("VGET", self.key(name)) or [])[:2]]
        if what == "jobs":
            return [fields(self.stage.node.call("QUEUE", "INFO", self.key(name)))["waiting"]]
        if what == "waiters":  # A request does not count if its caller has stopped waiting.
            n_queued = len(self.members(name, "waiters"))
            n_silent = sum(each == name and not self.driver(actor).has_replied(actor)
                           for actor, each in self.pending.items())
            return [n_queued] if n_queued == n_silent else [f"{n_queued} in the queue, but {n_silent} callers wait"]
        holders = self.members(name, "holders")
        return {"holders": sorted(holder["token"] for holder in holders),
                "entries": [holder["depth"] for holder in holders],
                "lease": [holder["left"] / 1000 for holder in holders]}[what]

    def cluster_step(self, step: Step) -> None:
        node, words = self.stage.node, [self.value(word) for word in step.arguments]
        if step.call == "advance":
            self.advance(words[0])
        elif step.call == "break":
            expect(node.call("LOCK", "BREAK", self.key(words[0])), "the lock is free")
        elif step.call == "close_session":
            node.call("SESSION", "CLOSE", self.members(*words)[0]["session"])
        elif step.call == "sends_no_more":
            self.traffic.check_sends_no_more(*words)
        elif step.call == "call":
            node.call(words[0], self.key(words[1]), *words[2:])
        elif step.call == "workflow":
            node.call("WORKFLOW", words[0], self.key(RUN), *words[1:])
        elif step.call == "record_steps":
            self.record_steps(words[0])
        elif step.call == "run":
            self.check_run(*step.expected.split())
        else:
            def is_so() -> bool:
                return self.fits(step.expected, {"results": self.observe(step.call, words[0])}, words[0])

            try:  # Only the queue may lag behind a reply, because a client may cancel or queue in the background.
                is_met = wait_for(is_so, WAIT_S, "") if step.call == "waiters" else is_so()
            except Failed:
                is_met = False
            if not is_met:
                raise self.mismatch(self.observe(step.call, words[0]))
