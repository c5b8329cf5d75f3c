"""What the drivers in Python share: the messages, and actors that are threads."""
import json
import os
import queue
import sys
import threading
import traceback
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any

Reply = dict[str, Any]


@dataclass
class Request:
    actor: str
    call: str
    arguments: list[Any]
    options: dict[str, Any]

    def ends_block(self) -> bool:
        if self.call == "raise":
            raise Raised
        return self.call in ("leave", "return")


class Raised(Exception):
    """The step `raise` ends a block with this exception."""


def requests() -> Iterator[Request]:
    return (Request(**json.loads(line)) for line in sys.stdin)


def send(actor: str, reply: Reply) -> None:
    os.write(1, json.dumps(dict(reply, actor=actor)).encode() + b"\n")


def results(*values: object) -> Reply:
    return {"results": values}


def failure(error: BaseException) -> Reply:
    if isinstance(error, Raised):
        return {"error": ["raised"]}
    if type(error).__name__ in ("KeyboardInterrupt", "CancelledError"):
        return {"error": ["canceled"]}
    if hasattr(error, "code"):
        return {"error": error.code.split("|"), "message": str(error)}
    return {"crash": "".join(traceback.format_exception(error, limit=-3))}


class Actor:
    """A subclass has a method `do_CALL(*arguments, **options)` for each call, which returns the reply."""

    def __init__(self, name: str) -> None:
        self.name = name
        self.inbox: queue.SimpleQueue[Request | None] = queue.SimpleQueue()
        self.has_ended = threading.Event()

    def serve(self) -> Any:
        """Handle requests until the block or the actor ends, and return the block's result."""
        while (request := self.inbox.get()) and not request.ends_block():
            try:
                reply = getattr(self, "do_" + request.call)(*request.arguments, **request.options)
            except (Exception, KeyboardInterrupt) as error:
                reply = failure(error)
            send(self.name, reply)
        return request.arguments[0] if request and request.arguments else None

    def cancel(self) -> None:
        raise NotImplementedError

    def run(self) -> None:
        self.serve()
        self.has_ended.set()


def serve_in_threads(connect: Callable[..., Any], new_actor: Callable[[str, Any], Actor]) -> None:
    """The first actor of a client runs in the main thread, because only that thread receives KeyboardInterrupt."""
    def end_actors() -> None:
        while actors:
            _, actor = actors.popitem()
            actor.inbox.put(None)
            actor.has_ended.wait()

    def dispatch() -> None:
        for request in requests():
            if request.call == "connect":
                client = connect(**request.options)
            elif request.call == "close":
                end_actors()
                client.close()
            elif request.call == "cancel":
                actors[request.actor].cancel()
            else:
                if request.actor not in actors:
                    actor = actors[request.actor] = new_actor(request.actor, client)
                    for_main.put(actor) if len(actors) == 1 else threading.Thread(target=actor.run).start()
                actors[request.actor].inbox.put(request)
            if not request.actor:
                send("", results())
        end_actors()
        for_main.put(None)

    actors: dict[str, Actor] = {}
    for_main: queue.SimpleQueue[Actor | None] = queue.SimpleQueue()
    threading.Thread(target=dispatch, daemon=True).start()
    while first := for_main.get():
        first.run()
