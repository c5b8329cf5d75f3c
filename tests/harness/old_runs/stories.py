"""What happens to a run before and after an upgrade. The `yield` in each story is the upgrade, which takes two hours.

Before it, the node and the workers are those of 0.6. After it, `run.stage` says which versions they have. An *older*
run is one that began without `strict`."""
from collections.abc import Callable, Iterator
from dataclasses import dataclass

from old_runs.stage import Run

Steps = Iterator[None]
Script = Callable[[Run], Steps]

STRICT = ("lua-strict", "python-strict")
OLDER_DEFINED, POSITIONAL = ("lua", "python"), ("lua-job", "lua-call")
OLDER = OLDER_DEFINED + POSITIONAL
DEFINED = STRICT + OLDER_DEFINED
WITH_JOB = (*DEFINED, "lua-job")
ALL = STRICT + OLDER
HOUR_MS = 3600 * 1000
INSTALLED = "install-a install-b install-c"


@dataclass(frozen=True)
class Story:
    script: Script
    workflow: str  # In worker.lua and worker.py.
    kinds: tuple[str, ...]


STORIES: list[Story] = []


def story(workflow: str, kinds: tuple[str, ...] = ALL) -> Callable[[Script], None]:
    return lambda script: STORIES.append(Story(script, workflow, kinds))


def start_waiting(run: Run, effects: str = "charge") -> None:
    run.start()
    run.waits(effects)


def ships(run: Run, effects: str = "charge") -> None:
    run.waits(effects)
    run.signal()
    run.ends("done", effects + " ship")


def repeat_or_skip(run: Run) -> bool:
    """Returns whether the failed step is repeated. Level 6 cannot repeat it in an older run that has stopped."""
    can_repeat = run.stage.level > 6 or run.is_strict
    run.decide("RETRY" if can_repeat else "SKIP")
    return can_repeat


# ---- Runs that are under way ----

@story("order")
def waiting(run: Run) -> Steps:
    start_waiting(run)
    yield
    ships(run)


@story("sleep")
def sleeping(run: Run) -> Steps:
    run.start()
    run.reaches("soak", "sleeping", "charge")
    yield
    run.ends("done", "charge ship")


@story("backoff")
def in_backoff(run: Run) -> Steps:
    run.break_service()
    run.start()
    run.reaches("ship", "backoff", "charge")
    run.repair_service()
    yield
    run.ends("done", "charge ship")


@story("copy")
def interrupted(run: Run) -> Steps:
    run.plan_crash()
    run.start()
    run.crashes("charge page-1")
    yield
    run.ends("done", "charge page-1 page-2")


@story("rollout")
def mapping(run: Run) -> Steps:
    run.plan_crash()
    run.start()
    run.crashes("install-a")
    yield
    ships(run, INSTALLED)


@story("children")
def with_children(run: Run) -> Steps:
    run.start()
    run.reaches("install", "mapping", "prepare-a install-a prepare-b")
    yield
    run.ends("done", "prepare-a install-a prepare-b install-b prepare-c install-c ship")


@story("positions", POSITIONAL)
def with_repeated_names(run: Run) -> Steps:
    start_waiting(run, "install-a")
    run.signal()
    run.waits("install-a install-b")
    yield
    run.signal()
    run.signal()
    run.ends("done", INSTALLED)


@story("patched")
def patched(run: Run) -> Steps:
    start_waiting(run)
    yield
    ships(run)


@story("order", WITH_JOB)
def not_started(run: Run) -> Steps:
    run.start("DELAY", HOUR_MS)
    yield
    ships(run)


@story("order")
def pending(run: Run) -> Steps:
    run.signal()
    yield
    run.start()
    run.ends("done", "charge ship")


# ---- Signals and items without a value. The programs take a false result for a rejection. ----

@story("approval", OLDER)
def approved(run: Run) -> Steps:
    run.signal("approved")
    start_waiting(run)
    yield
    ships(run)


@story("approval", OLDER)
def approved_after_the_upgrade(run: Run) -> Steps:
    run.start()
    run.reaches("approved", "waiting", "charge")
    yield
    run.signal("approved")
    ships(run)


@story("approval", OLDER_DEFINED)
def approved_before_its_start(run: Run) -> Steps:
    run.start("DELAY", HOUR_MS)
    run.signal("approved")
    yield
    if run.stage.level > 6:  # At level 6, the worker that starts a run chooses its rules.
        ships(run)


@story("checked_items", OLDER)
def with_items_without_results(run: Run) -> Steps:
    start_waiting(run, INSTALLED)
    yield
    ships(run, INSTALLED)


# ---- Failures that the code has handled ----

def start_with_failed_mail(run: Run) -> None:
    run.break_service()
    start_waiting(run, "charge call")
    run.repair_service()


@story("caught", OLDER)
def caught_failure(run: Run) -> Steps:
    start_with_failed_mail(run)
    yield
    ships(run, "charge call")


@story("caught", OLDER)
def caught_failure_and_cancel(run: Run) -> Steps:
    start_with_failed_mail(run)
    yield
    run.decide("CANCEL")
    if run.stage.has_old_workers and run.kind != "python":  # Lua of 0.6 finds no undo step in an error handler.
        run.mismatches("apologize")
        run.decide("SKIP", "POSITION", 4)
        run.ends("canceled", "charge call refund")
        return
    run.ends("canceled", "charge call apologize refund")


@story("caught_timeout", OLDER)
def caught_timeout(run: Run) -> Steps:
    start_waiting(run, "charge remind")
    yield
    ships(run, "charge remind")


def crash_after_failed_mail(run: Run) -> None:
    run.break_service()
    run.plan_crash()
    run.start()
    run.crashes("charge")
    run.repair_service()


@story("caught", OLDER)
def caught_failure_as_last_record(run: Run) -> Steps:
    """No record shows that the code has caught this failure."""
    crash_after_failed_mail(run)
    yield
    if run.stage.has_old_workers:
        ships(run, "charge call")
        return
    run.stops("mail.*the service is down", "charge")
    ships(run, "charge mail" if repeat_or_skip(run) else "charge")


@story("returned")
def returned_failure_as_last_record(run: Run) -> Steps:
    crash_after_failed_mail(run)
    yield
    run.ends("done", "charge call ship")


# ---- Locks ----

@story("locked")
def locking(run: Run) -> Steps:
    run.take_lock()
    run.start()
    run.reaches(run.name, "locking", "")
    yield
    run.release_lock()
    ships(run)


@story("locked")
def holding_a_lock(run: Run) -> Steps:
    start_waiting(run)
    yield
    run.decide("CANCEL")
    run.ends("canceled", "charge refund")


@story("fenced_rollout")
def with_a_token_in_its_items(run: Run) -> Steps:
    """An import gives the lock a new token."""
    start_waiting(run, INSTALLED)
    yield
    ships(run, INSTALLED)


@story("unlocked")
def unlocked(run: Run) -> Steps:
    start_waiting(run)
    yield
    ships(run)


@story("unlocked", STRICT)
def unlocked_but_kept(run: Run) -> Steps:
    start_waiting(run)
    yield
    run.decide("CANCEL")
    run.ends("canceled", "charge refund")


def cancel_without_the_lock(run: Run, decision: str, effects: str) -> Steps:
    start_waiting(run)
    run.take_lock()
    yield
    if run.stage.level == 6:  # This level runs the undo step without its lock.
        ships(run)
        return
    run.decide("CANCEL")
    position = run.stops("undo step 'refund'.*skip that step, or retry step 2", "charge")
    run.refuses("RETRY")
    run.decide(decision, "POSITION", position)
    run.ends("canceled", effects)


@story("unlocked", OLDER)
def released_lock_and_skipped_undo(run: Run) -> Steps:
    return cancel_without_the_lock(run, "SKIP", "charge")


@story("unlocked", OLDER)
def released_lock_and_permitted_undo(run: Run) -> Steps:
    return cancel_without_the_lock(run, "RETRY", "charge refund")


def stop_at_broken_lock(run: Run) -> None:
    start_waiting(run)
    run.break_lock()
    run.stops("lock", "charge")


def cancel_after_another_holder(run: Run) -> None:
    run.decide("CANCEL")
    run.stops("undo step 'refund'.*skip that step", "charge")
    run.decide("SKIP")
    run.ends("canceled", "charge")


@story("locked")
def broken_lock(run: Run) -> Steps:
    stop_at_broken_lock(run)
    yield
    if run.stage.is_imported:  # An export does not say who else has had the lock.
        cancel_after_another_holder(run)
        return
    run.decide("CANCEL")
    run.ends("canceled", "charge refund")


@story("locked")
def broken_and_taken_lock(run: Run) -> Steps:
    stop_at_broken_lock(run)
    run.take_lock()
    run.release_lock()
    yield
    if run.stage.level == 6 and not run.is_strict:
        run.decide("RETRY")
        ships(run)
        return
    run.refuses("RETRY")
    cancel_after_another_holder(run)


@story("locked", OLDER)
def broken_and_regained_lock(run: Run) -> Steps:
    stop_at_broken_lock(run)
    run.decide("RETRY")
    run.waits("charge")
    yield
    ships(run)


@story("locked", OLDER)
def regaining_a_lock(run: Run) -> Steps:
    stop_at_broken_lock(run)
    run.take_lock()
    run.decide("RETRY")
    run.reaches(run.name, "locking", "charge")
    yield
    run.release_lock()
    if run.stage.level == 6 or run.stage.is_imported:
        ships(run)
        return
    run.stops("has lost lock.*cancel it", "charge")
    cancel_after_another_holder(run)


# ---- Runs that were retried ----

@story("no_undo")
def retried(run: Run) -> Steps:
    run.break_service()
    run.start()
    run.ends("stopped" if run.is_strict else "failed", "charge")
    run.repair_service()
    run.decide("RETRY")
    run.waits("charge pack")
    yield
    ships(run, "charge pack")


def fail_to_ship(run: Run) -> None:
    run.break_service()
    start_waiting(run)
    run.signal()
    run.ends("failed", "charge refund")
    run.repair_service()


@story("order", OLDER)
def undone_and_started_over(run: Run) -> Steps:
    fail_to_ship(run)
    run.decide("RETRY")
    run.waits("charge refund charge")
    yield
    ships(run, "charge refund charge")


@story("no_undo", OLDER_DEFINED)
def rewound(run: Run) -> Steps:
    start_waiting(run, "charge pack")
    run.decide("RETRY", "FROMSTEP", 2)
    run.waits("charge pack pack")
    yield
    ships(run, "charge pack pack")


# ---- Runs that are ending. Their worker has crashed between two undo steps. ----

def end_after_an_error(run: Run) -> Steps:
    run.break_service()
    run.plan_crash()
    run.signal()
    run.start()
    run.crashes("reserve charge refund")
    run.repair_service()
    yield
    run.ends("failed", "reserve charge refund release")


@story("failing_step", OLDER)
def ending_after_a_failed_step(run: Run) -> Steps:
    return end_after_an_error(run)


@story("raised", OLDER)
def ending_after_an_error(run: Run) -> Steps:
    return end_after_an_error(run)


@story("caught_and_raised", OLDER)
def ending_after_a_caught_failure(run: Run) -> Steps:
    return end_after_an_error(run)


@story("returned_error", ("lua", *POSITIONAL))
def ending_after_a_returned_error(run: Run) -> Steps:
    return end_after_an_error(run)


@story("failing_step")
def ending_after_a_cancel(run: Run) -> Steps:
    start_waiting(run, "reserve charge")
    run.plan_crash()
    run.decide("CANCEL")
    run.crashes("reserve charge refund")
    yield
    run.ends("canceled", "reserve charge refund release")


@story("rollout")
def undoing_a_map(run: Run) -> Steps:
    start_waiting(run, INSTALLED)
    run.plan_crash()
    run.decide("CANCEL")
    run.crashes(INSTALLED + " revert-a")
    yield
    run.ends("canceled", INSTALLED + " revert-a revert-b revert-c")


# ---- Runs that have stopped or finished ----

@story("careful")
def stopped_for_a_person(run: Run) -> Steps:
    run.plan_crash()
    run.start()
    run.crashes("charge")
    yield
    run.stops("step 'alter' was interrupted", "charge")
    run.decide("SKIP")
    run.ends("done", "charge ship")


@story("typo")
def stopped_at_a_bug(run: Run) -> Steps:
    """The fault lasts until the upgrade, because each worker that starts retries the run."""
    run.break_service()
    run.start()
    run.stops("no_such_function", "charge")
    run.stage.at_upgrade.append(run.repair_service)
    yield
    if run.kind == "lua-job":
        run.decide("RETRY")
    run.ends("done", "charge ship")


@story("decision")
def stopped_at_an_undo_step(run: Run) -> Steps:
    run.break_service()
    run.signal()
    run.start()
    run.stops("undo step 'refund' failed", "charge")
    run.repair_service()
    yield
    run.stops("undo step 'refund' failed", "charge")
    run.decide("RETRY")
    run.ends("failed", "charge refund")


@story("no_undo", STRICT)
def stopped_at_a_step(run: Run) -> Steps:
    run.break_service()
    run.start()
    run.stops("the service is down", "charge")
    run.repair_service()
    yield
    run.stops("the service is down", "charge")
    run.decide("RETRY")
    ships(run, "charge pack")


def stays_final(run: Run, state: str) -> None:
    if run.stage.level > 6 or run.is_strict:
        run.refuses("RETRY")
    run.ends(state, "charge refund")


@story("order", OLDER)
def failed(run: Run) -> Steps:
    fail_to_ship(run)
    yield
    stays_final(run, "failed")


@story("order")
def canceled(run: Run) -> Steps:
    start_waiting(run)
    run.decide("CANCEL")
    run.ends("canceled", "charge refund")
    yield
    stays_final(run, "canceled")


# ---- The three rules govern what happens after the upgrade ----

@story("order")
def a_later_failure_stops_the_run(run: Run) -> Steps:
    start_waiting(run)
    yield
    run.break_service()
    run.signal()
    run.stops("the service is down", "charge")
    run.repair_service()
    run.ends("done", "charge ship" if repeat_or_skip(run) else "charge")


@story("raised", OLDER)
def a_later_error_stops_the_run(run: Run) -> Steps:
    """The error recurs in the replay that finds the undo steps."""
    start_waiting(run, "reserve charge")
    yield
    run.signal()
    run.stops("out of stock", "reserve charge")
    run.decide("CANCEL")
    run.ends("canceled", "reserve charge refund release")


@story("decision")
def a_later_decision_undoes_the_run(run: Run) -> Steps:
    start_waiting(run)
    yield
    run.signal()
    if run.stage.has_old_workers and not run.is_strict:  # Such a worker sends w.fail like any other error.
        run.stops("out of stock", "charge")
        run.decide("CANCEL")
        run.ends("canceled", "charge refund")
        return
    run.ends("failed", "charge refund")


@story("order", DEFINED)
def a_later_deadline_undoes_the_run(run: Run) -> Steps:
    run.start("DEADLINE", HOUR_MS)
    run.waits("charge")
    yield
    run.ends("failed", "charge refund")
