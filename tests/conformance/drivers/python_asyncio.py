"""The driver for Python with asyncio. Each actor is a task, and Task.cancel cancels a wait.

Locks use `async with`. The calls that block go through asyncio.to_thread, as the guide advises."""
import asyncio
import contextlib
from typing import Any

import holdfast
from drivers.protocol import Reply, Request, failure, requests, results, send
from drivers.python_threads import PythonActor


class TaskActor:
    def __init__(self, name: str, client: holdfast.Client) -> None:
        self.name, self.client = name, client
        self.blocking = PythonActor(name, client)
        self.blocks: dict[str, contextlib.AsyncExitStack] = {}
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
        await self.blocks[name].aclose()
        return results()

    async def do_enter(self, name: str, **options: Any) -> Reply:
        async with self.client.lock(name, **self.blocking.convert(options)) as lock:
            self.blocking.locks[name] = lock
            send(self.name, results(lock.token))
            outer, self.task = self.task, asyncio.create_task(self.serve())
            while not self.task.done():
                with contextlib.suppress(asyncio.CancelledError):  # A case goes on inside the block after a loss.
                    await asyncio.wait([self.task])
            inner, self.task = self.task, outer
            inner.result()
        return results()

    async def do_once(self, key: str, **options: Any) -> Reply:
        def step(_: holdfast.Lock) -> object:
            send(self.name, results("running"))
            return asyncio.run_coroutine_threadsafe(self.serve(), self.task.get_loop()).result()

        return results(*await asyncio.to_thread(self.client.once, key, step, **options))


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
