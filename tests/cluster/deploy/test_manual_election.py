"""Runs each recipe of the guide on leader election as two candidates, and breaks the leader's lock."""
import contextlib
import os
import signal
import subprocess
import sys
from collections.abc import Iterator

from cluster import BUILD, TOP, Cluster, expect, wait_for
from manual_blocks import Block, parse
from python_programs import PACKAGE, connect, waiters

PAGE = "docs/guides/leader-election.md"
# The interpreter, and the exit status and message after a loss.
LANGUAGES = {
    "lua": (["lua5.4", "-e"], 1, "(lost)"),
    "python": ([sys.executable, "-c"], 1, "holdfast.Lost"),
    "sh": (["sh", "-c"], 122, "'leader'"),
}


@contextlib.contextmanager
def candidate(cluster: Cluster, block: Block) -> Iterator[subprocess.Popen[str]]:
    build = os.path.abspath(BUILD)
    environment = dict(os.environ, PATH=build + ":" + os.environ["PATH"], HOLDFAST_NODES=cluster.addresses(),
                       LUA_PATH=build + "/lua/?.lua;;", LUA_CPATH=build + "/lua/?.so;;", PYTHONPATH=PACKAGE)
    with subprocess.Popen([*LANGUAGES[block.language][0], block.code], env=environment, text=True,
                          stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, start_new_session=True) as process:
        try:
            yield process
        finally:
            if process.poll() is None:
                os.killpg(process.pid, signal.SIGKILL)


def check_recipe(cluster: Cluster, block: Block) -> None:
    _, status, message = LANGUAGES[block.language]
    with connect(cluster) as client, contextlib.ExitStack() as stack:
        def depose(leader: subprocess.Popen[str]) -> None:
            client.delete("ticks")
            wait_for(lambda: client.get("ticks"), 20, "the leader's work")
            client.write("LOCK", "BREAK", "leader")
            errors = leader.communicate(timeout=20)[1]
            expect(leader.returncode == status and message in errors,
                   "%s: exit status %d after\n%s", block.where, leader.returncode, errors)

        first = stack.enter_context(candidate(cluster, block))
        wait_for(lambda: client.read("LOCK", "INFO", "leader"), 20, "a leader")
        second = stack.enter_context(candidate(cluster, block))
        wait_for(lambda: waiters(client, "leader") == 1, 20, "a waiter")
        depose(first)
        depose(second)


def test_candidates_take_turns_and_report_the_loss() -> None:
    with open(os.path.join(TOP, PAGE), encoding="utf-8") as page:
        blocks = parse(PAGE, page.read().split("\n## ")[0])
    expect([block.language for block in blocks] == list(LANGUAGES), "%s needs one recipe for each client", PAGE)
    with Cluster() as cluster:
        for block in blocks:
            check_recipe(cluster, block)
