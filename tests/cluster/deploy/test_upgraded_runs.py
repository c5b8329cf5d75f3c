"""The last release's node and workers leave runs in every state. The same programs then finish these runs, with
exactly the effects that harness/old_runs/stories.py lists."""
import contextlib
import signal
import traceback
from pathlib import Path

from cli import holdfast
from cluster import Cluster, Failed, expect
from levels import wait_level
from old_runs.stage import Run, Stage
from old_runs.stories import HOUR_MS, STORIES
from releases import LAST, LEVELS, old_holdfast, on_release
from wire import ReplyError

RUN_FIELDS = ("state", "ending", "strict", "signals", "step-count")
STEP_FIELDS = ("name", "kind", "key", "state", "result", "result-type", "checkpoint")
FAILURES_MAX = 5  # A failure can take a whole timeout.


def advance(plays):
    """Plays each story until its upgrade or its end. The run must then stay where it is."""
    failures, effects = [], {}
    for run, steps in plays:
        try:
            next(steps, None)
            effects[run] = run.effects()
        except (Failed, ReplyError) as error:
            lines = [frame.lineno for frame in traceback.extract_tb(error.__traceback__)
                     if frame.filename.endswith("stories.py")]
            failures.append(f"{run.name}, stories.py:{lines[0]}: {error}\n    {run.describe()}")
        if len(failures) == FAILURES_MAX:
            break
    expect(not failures, "%d runs went wrong:\n%s", len(failures), "\n".join(failures))
    later = [f"{run.name}: {run.describe()}" for run in effects if run.effects() != effects[run]]
    expect(not later, "these runs had further effects:\n%s", "\n".join(later))


def records(runs):
    """The fields that an upgrade must not change. An import requests each lock again, which changes its step."""
    found = {}
    for run in runs:
        now = run.get()
        found |= {(run.name, name): now.get(name) for name in RUN_FIELDS}
        found |= {(run.name, "locks", lock): "held" for lock in now.get("locks", [])}
        for step in now["steps"]:
            if step["kind"] != b"lock":
                found |= {(run.name, step["position"], name): step.get(name) for name in STEP_FIELDS}
    return found


@contextlib.contextmanager
def upgrade(has_old_workers):
    """The block upgrades the stage, which has no workers meanwhile."""
    with on_release(LAST, Cluster(1, manual_clock="yes")) as c, contextlib.ExitStack() as stack:
        wait_level(c, LEVELS[LAST])
        stage = Stage(c, Path(c.dir))
        stack.callback(stage.close)
        plays = [(run, story.script(run)) for story in STORIES for kind in story.kinds
                 for run in [Run(stage, kind, story.script.__name__, story.workflow)]]
        runs = [run for run, _ in plays]
        stage.start_workers()
        advance(plays)
        stage.kill_workers()
        stage.close_sessions()
        for action in stage.at_upgrade:
            action()

        before = records(runs)
        yield stage
        after = records(runs)
        changed = {name: (before[name], after.get(name)) for name in before if before[name] != after.get(name)}
        expect(not changed, "the upgrade has changed runs: %s", changed)

        stage.call("CLOCK", "ADVANCE", 2 * HOUR_MS)
        stage.has_old_workers = has_old_workers
        stage.start_workers()
        advance(plays)


def upgrade_node(stage):
    node, = stage.cluster.nodes
    node.kill(signal.SIGTERM)
    node.prefix = []
    node.start()
    stage.cluster.wait_ready()
    wait_level(stage.cluster)
    stage.use(stage.cluster)


def test_new_workers_on_the_upgraded_node():
    with upgrade(has_old_workers=False) as stage:
        upgrade_node(stage)


def test_old_workers_on_the_upgraded_node():
    with upgrade(has_old_workers=True) as stage:
        upgrade_node(stage)


def test_new_workers_on_the_old_node():
    with upgrade(has_old_workers=False):
        pass


def test_new_workers_after_an_import():
    with Cluster(1, manual_clock="yes") as new, upgrade(has_old_workers=False) as stage:
        export = str(stage.world / "export")
        old_holdfast(stage.cluster, "export", export)
        wait_level(new)
        holdfast(new, "import", export)
        holdfast(new, "resume")
        stage.use(new)
        stage.is_imported = True
