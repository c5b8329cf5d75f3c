"""Summarizes the skipped Lua tests, and finds the skips that hide a test."""
import collections
import dataclasses
import re

# For each feature of runtime.lua, a pattern for the names of the runtimes that are expected to lack it.
LACKING = {
    "integers": "5.1|luajit|gopher",
    "big_integers": "5.3|5.4|5.5",
    "event_loops": "5.5",
    "gopher": "^lua",
    **dict.fromkeys(("close", "reference"), "5.1|5.3|luajit|gopher"),
    "slow": "5.1|5.3|luajit|/bridge",
    "full": "",
    **dict.fromkeys(("collector", "signals", "sources", "locale"), "gopher"),
    **dict.fromkeys(("native", "fork"), "/bridge"),
    "bridge": "/native",
}


@dataclasses.dataclass
class Results:
    """The names of the tests of one runtime. Each skipped test comes with the features that were missing."""
    runtime: str
    passed: list[str] = dataclasses.field(default_factory=list)
    failed: list[str] = dataclasses.field(default_factory=list)
    skipped: list[tuple[str, list[str]]] = dataclasses.field(default_factory=list)


def summary(results: Results) -> str:
    counts = collections.Counter(missing[0] for _, missing in results.skipped)
    reasons = ", ".join(f"{feature} ({n})" for feature, n in counts.most_common())
    return f"skip {results.runtime}: {len(results.skipped)} tests, which need: {reasons}"


def unexpected(runs: list[Results]) -> list[str]:
    return [f"{run.runtime} {name}: the feature '{feature}' is missing, which skips.py does not expect"
            for run in runs for name, missing in run.skipped for feature in missing
            if feature not in LACKING or not re.search(LACKING[feature], run.runtime)]


def never_run(runs: list[Results]) -> list[str]:
    ran = {name for run in runs for name in run.passed + run.failed}
    skipped = {name for run in runs for name, missing in run.skipped if "full" not in missing}
    return [f"{name}: no runtime ran this test" for name in sorted(skipped - ran)]
