"""The driver for Python with threads. The actors of a process share one client, and SIGINT cancels a wait."""
import contextlib
import json
from typing import Any

import holdfast
from drivers.programs import Programs
from drivers.protocol import Actor, Reply, results, send, serve_in_threads


class PythonActor(Actor):
    def __init__(self, name: str, client: holdfast.Client) -> None:
        super().__init__(name)
        self.client = client
        self.locks: dict[str, holdfast.Lock] = {}
        self.losses: list[str] = []

    def convert(self, options: dict[str, Any]) -> dict[str, Any]:
        return {name: value and self.locks[value] if name == "lock" else tuple(value) if name == "permits" else value
                for name, value in options.items()}

    def long_command(self) -> list[str]:
        """The command itself replies, so the case knows that it has started."""
        return ["sh", "-c", 'echo "$0"; exec sleep 600', json.dumps(dict(results("running"), actor=self.name))]

    def do_lock(self, name: str, **options: Any) -> Reply:
        self.locks[name] = self.client.hold(name, **self.convert(options))
        return results(self.locks[name].token)

    def do_enter(self, name: str, **options: Any) -> Reply:
        with self.client.lock(name, **self.convert(options)) as self.locks[name]:
            send(self.name, results(self.locks[name].token))
            self.serve()
        return results()

    def do_once(self, key: str, **options: Any) -> Reply:
        def step(_: holdfast.Lock) -> object:
            send(self.name, results("running"))
            return self.serve()

        return results(*self.client.once(key, step, **options))

    def do_step(self, name: str) -> Reply:
        def step(_: object) -> None:
            send(self.name, results("running"))
            self.serve()

        def run(w: holdfast.Workflow, _: object) -> None:
            w.lock(name)
            w.step("serve", step)

        workflow = self.client.define_workflow("steps", run)
        workflow.start()
        self.client.work(workflow, limit=1)
        return results()

    def do_execute(self, name: str) -> Reply:
        try:
            self.locks[name].execute(self.long_command())
        finally:
            self.serve()
        return results()

    def do_release(self, name: str) -> Reply:
        self.locks[name].release()
        return results()

    def do_extend(self, name: str, ttl: float) -> Reply:
        self.locks[name].extend(ttl)
        return results()

    def do_alive(self, name: str) -> Reply:
        return results(self.locks[name].alive())

    def do_on_lost(self, name: str) -> Reply:
        self.locks[name].on_lost(lambda _: self.losses.append(name))
        return results()

    def do_losses(self) -> Reply:
        return results(*self.losses)

    def do_wait_lost(self, name: str) -> Reply:
        assert self.locks[name].wait_lost()
        return results()

    def do_unlock(self, name: str, owner: str) -> Reply:
        return results(self.client.unlock(name, owner=owner))

    def do_get(self, key: str) -> Reply:
        return results(self.client.get(key))

    def do_version(self, key: str) -> Reply:
        return results(self.client.get_with_version(key)[1])

    def do_set(self, key: str, value: object, **options: Any) -> Reply:
        self.client.set(key, value, **self.convert(options))
        return results()

    def do_delete(self, key: str, **options: Any) -> Reply:
        return results(self.client.delete(key, **self.convert(options)))

    def do_increment(self, key: str, by: float, **options: Any) -> Reply:
        return results(self.client.increment(key, by, **self.convert(options)))

    def do_compare_swap(self, key: str, old: object, new: object, **options: Any) -> Reply:
        return results(self.client.compare_swap(key, old, new, **self.convert(options)))

    def do_get_ttl(self, key: str) -> Reply:
        return results(self.client.get_ttl(key))

    def do_set_ttl(self, key: str, ttl: float, **options: Any) -> Reply:
        return results(self.client.set_ttl(key, ttl, **self.convert(options)))

    def do_ephemeral(self, key: str) -> Reply:
        return self.do_set(key, 1, ephemeral=True)

    def do_command(self, name: str, key: str) -> Reply:
        self.client.write(name, self.client.key(key))
        return results()

    def do_put(self, queue: str) -> Reply:
        self.client.queue(queue).put("payload")
        return results()

    def do_start(self, workflow: str, id: str | None = None) -> Reply:
        self.client.define_workflow(workflow).start(id)
        return results()

    def do_work(self, program: str, **options: Any) -> Reply:
        def between_steps() -> None:
            send(self.name, results("running"))
            call, *arguments = self.serve()
            with contextlib.suppress(Exception):
                getattr(self, "do_" + call)(*arguments)

        programs = Programs(self.client, self.client.queue("hosts"), between_steps)
        flow = self.client.define_workflow("flow", lambda w, _: getattr(programs, program)(w))
        self.client.work(flow, (programs.hosts, lambda job: self.client.increment(job.payload["counter"])), **options)
        return results()

    def do_rate_limit(self, key: str, limit: int, window: float, **options: Any) -> Reply:
        result = self.client.rate_limit(key, limit, window, **options)
        return results(bool(result), result.remaining, result.retry_after)


if __name__ == "__main__":
    serve_in_threads(holdfast.Client, PythonActor)
