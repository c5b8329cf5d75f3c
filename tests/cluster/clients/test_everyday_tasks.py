"""The usual uses of a state module, as scripts that have no configuration and never check for a failure. They do the
right thing on a healthy cluster, and nothing in an outage. The scripts are in tests/harness/clients/tasks."""
import dataclasses
import os
import re
import subprocess
from collections.abc import Callable
from pathlib import Path

from cli import holdfast
from cluster import BUILD, CLIENTS, PATIENCE, Cluster, expect
from lua_programs import WAIT_S, prepare_process
from lua_runtimes import GOPHER, REFERENCE, USUAL, Runtime

TASKS = Path(CLIENTS, "tasks")
INPUTS = dict(RELEASE="v2", SHARD="a", PERIOD="1", GATEWAY="up", SECONDS="10", HOST="web1")


@dataclasses.dataclass(frozen=True)
class Host:
    """Runs the scripts in one runtime."""
    c: Cluster
    runtime: Runtime
    takeover: str = ""  # The function that gives the name `state` to the client, as in Sloth Runner.

    def __str__(self) -> str:
        return f"{self.runtime.language} {self.takeover}".strip()

    def arguments(self, script: str) -> list[str]:
        takeover = f'require("holdfast").{self.takeover}()'
        if self.runtime != GOPHER:
            return ["-e", takeover, script] if self.takeover else [script]
        if self.takeover:
            return ["-sloth", "-e", f'{takeover} run_task(assert(loadfile("{script}")))']
        return ["-e", "package.preload.state = nil", script]  # A Go host that has no module of that name.

    def start(self, task: str, **inputs: str) -> "subprocess.Popen[str]":
        variables = {name: value for name, value in self.runtime.environment(self.c.addresses()).items()
                     if name == "HOLDFAST_NODES" or not name.startswith("HOLDFAST_")}
        variables |= INPUTS | inputs | {"PATH": f"{BUILD}:{os.environ['PATH']}"}
        return subprocess.Popen([self.runtime.interpreter(), *self.arguments(task + ".lua")], env=variables, cwd=TASKS,
                                text=True, stdout=subprocess.PIPE, stderr=subprocess.PIPE, preexec_fn=prepare_process)

    def expect_output(self, task: str, *lines: str, **inputs: str) -> None:
        status, output, errors = finish(self.start(task, **inputs))
        expect((status, output.splitlines(), errors) == (0, list(lines), ""),
               "%s: %s with %s exited with %d, and printed %r, not %s", self, task, inputs, status, output + errors,
               lines)

    def expect_stored(self, key: str, value: bytes | None) -> None:
        stored = self.c.nodes[0].call("GET", key)
        expect(stored == value, "%s: %s is %r, not %r", self, key, stored, value)


def finish(process: "subprocess.Popen[str]") -> tuple[int, str, str]:
    output, errors = process.communicate(timeout=WAIT_S * PATIENCE)
    return process.returncode, output, errors


def hosts_of(c: Cluster) -> list[Host]:
    """Lua with a C module uses the bridge only if it is configured to."""
    plain = [Host(c, runtime) for runtime in USUAL if runtime.transport == "native" or runtime == GOPHER]
    return plain + [Host(c, runtime, name) for runtime in (REFERENCE, GOPHER) for name in ("as_state", "adopt")]


def deploys_each_version_once(host: Host) -> None:
    host.expect_output("release", "rolling out v2 over none")
    host.expect_output("release", "v2 is live")
    host.expect_output("release", "rolling out v3 over v2", RELEASE="v3")


def merges_after_the_last_shard(host: Host) -> None:
    for n_finished, shard in enumerate("abc"):
        host.expect_output("merge", f"waiting for {3 - n_finished}")
        host.expect_output("shard", f"finished as number {n_finished + 1}", SHARD=shard)
    host.expect_output("merge", "merging")
    host.expect_stored("shards:c", b"finished")


def spares_the_gateway(host: Host) -> None:
    for line in ("calling the gateway", "calling the gateway", "over quota"):
        host.expect_output("notify", line)
    for line in ("calling the gateway", "calling the gateway", "backing off"):
        host.expect_output("notify", line, PERIOD="2", GATEWAY="down")


def collects_metrics(host: Host) -> None:
    for seconds, mean in (("10", "10.00"), ("15", "12.50"), ("20", "16.25")):
        host.expect_output("measure", f"mean: {mean} s", SECONDS=seconds)
    host.expect_stored("builds", b"3")


def respects_the_owner_of_a_section(host: Host) -> None:
    host.expect_output("vacuum", "vacuuming")
    host.expect_stored("vacuum:owner", None)
    holdfast(host.c, "set", "vacuum:owner", "web2")
    host.expect_output("vacuum", "busy on web2")
    host.expect_output("vacuum", "vacuuming", HOST="web2")


def computes_once(host: Host) -> None:
    host.expect_output("summarize", "computing", "12 rows")
    host.expect_output("summarize", "12 rows")
    expect(0 < host.c.nodes[0].call("TTL", "summary") <= 24 * 3600, "%s: the summary does not expire in a day", host)


def follows_a_flag(host: Host) -> None:
    host.expect_output("render", "rendering a list")
    for value, layout in (("true", "grid"), ("false", "list")):
        holdfast(host.c, "set", "flags:grid", value)
        host.expect_output("render", "rendering a " + layout)


STORIES: list[Callable[[Host], None]] = [deploys_each_version_once, collects_metrics, respects_the_owner_of_a_section,
                                         computes_once, follows_a_flag]
# After adopt, get returns text, which Lua does not compare with a number.
STORIES_WITH_NUMBERS: list[Callable[[Host], None]] = [merges_after_the_last_shard, spares_the_gateway]


def test_each_task_has_its_effect() -> None:
    with Cluster(3) as c:
        for host in hosts_of(c):
            c.nodes[0].call("FLUSHALL")
            for story in STORIES + (STORIES_WITH_NUMBERS if host.takeover != "adopt" else []):
                story(host)


def test_no_task_has_an_effect_in_an_outage() -> None:
    """All tasks run at the same time, so the default timeout passes only once."""
    with Cluster(3) as c:
        c.kill_all_but(c.followers()[0])
        running = [(host, path.stem, host.start(path.stem)) for host in hosts_of(c) for path in TASKS.glob("*.lua")]
        wrong = []
        for host, task, process in running:
            status, output, errors = finish(process)
            if status == 0 or output or not re.search(rf"\b{task}\.lua:\d+: \w.* \(unavailable\)$", errors, re.M):
                wrong.append(f"{host}: {task} exited with {status}, printed {output!r}, and reported {errors!r}")
        expect(running and not wrong, "%d of %d tasks:\n%s", len(wrong), len(running), "\n".join(wrong))
