"""The driver for Python with asyncio. Each actor is a task, and Task.cancel cancels a wait.

Locks use `async with`. The calls that block go through asyncio.to_thread, as the guide advises."""
import asyncio
import contextlib
from collections.abc import Callable
from typing import Any

import holdfast
from drivers.protocol import Reply, Request, failure, requests, results, send
from drivers.python_threads import PythonActor


class BlockingActor(PythonActor):
    """Makes the calls that block. Inside a step, it leaves the further requests to its task."""

    def __init__(self, name: str, client: holdfast.Client, serve_in_task: Callable[[], Any]) -> None:
        super().__init__(name, client)
        self.serve_in_task = serve_in_task

    def serve(self) -> Any:
        return self.serve_in_task()


class TaskActor:
    def __init__(self, name: str, client: holdfast.Client) -> None:
        self.name, self.client = name, client
        self.blocking = BlockingActor(name, client, self.serve_from_thread)
        self.blocks: dict[str, contextlib.AsyncExitStack] = {}
        self.cancellations: dict[str, asyncio.Event] = {}  # Of the blocks of `enter`, by lock.
        self.inbox: asyncio.Queue[Request | None] = asyncio.Queue()
        self.task = asyncio.create_task(self.serve())

    async def serve(self) -> Any:
        """Handle requests until the block or the actor ends, and return the block's result."""
        while (request := await self.inbox.get()) and not request.ends_block():
            method = "do_" + request.call
            try:
                if hasattr(self, method):
                    reply = await getattr(self, method)(*request.arguments, **request.options)
                else:
                    reply = await asyncio.to_thread(getattr(self.blocking, method), *request.arguments,
                                                    **request.options)
            except (Exception, asyncio.CancelledError) as error:
                reply = failure(error)
            send(self.name, reply)
        return request.arguments[0] if request and request.arguments else None

    async def do_lock(self, name: str, **options: Any) -> Reply:
        """Another task enters the block, because `lock` neither fences the actor's writes nor cancels it."""
        block, manager = contextlib.AsyncExitStack(), self.client.lock(name, **self.blocking.convert(options))
        lock = await asyncio.create_task(block.enter_async_context(manager))
        if "owner" in options:  # The end of the block would leave only its own entry.
            block.push_async_callback(lambda: asyncio.to_thread(lock.release))
        self.blocks[name], self.blocking.locks[name] = block, lock
        return results(lock.token)

    async def do_release(self, name: str) -> Reply:
        if name not in self.blocks:
            return await asyncio.to_thread(self.blocking.do_release, name)
        await self.blocks[name].aclose()
        return results()

    async def do_wait_lost(self, name: str) -> Reply:
        await self.cancellations[name].wait()
        return results()

    async def do_execute(self, name: str) -> Reply:
        try:
            await self.blocking.locks[name].execute_async(self.blocking.long_command())
        finally:
            await self.serve()
        return results()

    async def do_enter(self, name: str, **options: Any) -> Reply:
        async with self.client.lock(name, **self.blocking.convert(options)) as lock:
            self.blocking.locks[name], self.cancellations[name] = lock, asyncio.Event()
            send(self.name, results(lock.token))
            outer, self.task = self.task, asyncio.create_task(self.serve())
            while not self.task.done():
                try:
                    await asyncio.wait([self.task])
                except asyncio.CancelledError:  # A case goes on inside the block after a loss.
                    self.cancellations[name].set()
            inner, self.task = self.task, outer
            inner.result()
        return results()

    def serve_from_thread(self) -> Any:
        """The new task has the context of the calling thread, and therefore its fences."""
        return asyncio.run_coroutine_threadsafe(self.serve(), self.task.get_loop()).result()


async def main() -> None:
    async def end_actors() -> None:
        while actors:
            _, actor = actors.popitem()
            while not actor.task.done():  # Each of its blocks ends first.
                actor.inbox.put_nowait(None)
                await actor.task

    actors: dict[str, TaskActor] = {}
    source = requests()
    while request := await asyncio.to_thread(lambda: next(source, None)):
        if request.call == "connect":
            client = holdfast.Client(**request.options)
        elif request.call == "close":
            await end_actors()
            client.close()
        elif request.call == "cancel":
            actors[request.actor].task.cancel()
        else:
            actors[request.actor] = actors.get(request.actor) or TaskActor(request.actor, client)
            actors[request.actor].inbox.put_nowait(request)
        if not request.actor:
            send("", results())
    await end_actors()


if __name__ == "__main__":
    asyncio.run(main())
