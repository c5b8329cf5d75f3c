#!/usr/bin/python3
"""run.py [-j N] [TEXT...] - run the examples of the last release's manual against the new build.

The release's own tests run its pages, with the new server, CLI and clients. A TEXT selects the tests whose name
contains it. Needs root.

excuses.toml upgrades the examples that this version breaks on purpose. For each excuse, the tests of its page also run
without that excuse, and one of them must fail.

HOLDFAST_BUILD is the new build (default: build). HOLDFAST_RELEASED has the output of build_releases.sh (default:
released/ in the build). The last line is the summary: N passed, N failed, N skipped."""
import argparse
import contextlib
import os
import re
import shutil
import subprocess
import sys
import tempfile
import textwrap
import time
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor, as_completed
from dataclasses import dataclass
from fnmatch import fnmatchcase
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "harness"))
from cluster import BUILD, TOP, Failed, Unavailable, expect  # noqa: E402
from excuses import CHANGELOG, EXCUSES, ExcusedExample, apply_excuses, read_excuses  # noqa: E402
from releases import LAST, RELEASES, release_build  # noqa: E402

# What the release's harness reads of the new version. It takes the newest feature level from store/.
PRODUCT = ("lua", "deploy", "store")
# The release's manual, its tests, and the files that its users have copied.
MANUAL = ("README.md", "docs", "node/server/commands/docs", "tests", "lua/examples", "deploy/containers",
          "deploy/monitoring", "deploy/haproxy.cfg")

# The release's tests that run examples, and the files that have those examples. Each page of the tutorial, the
# concepts and the guides also has its own test in test_manual.py.
LIBRARY_GUIDES = ("docs/guides/*-libraries.md",)
RUNBOOK = ("docs/operating/runbook.md", "docs/operating/backups.md", "docs/operating/membership.md")
CONTAINERS = ("docs/operating/containers.md", "deploy/containers/*")
TESTS = {
    "manual.ioredis": ("docs/guides/connecting.md",),
    "other_languages.local_cluster": ("docs/guides/other-languages.md",),
    "other_languages.waiters_survive_the_leader": ("docs/guides/other-languages.md",),
    "nginx.the_configuration_of_the_guide": ("docs/guides/nginx.md",),
    "lua_sloth.the_deploy_of_the_guide_excludes_another_run": ("docs/guides/embedded-lua.md",),
    "lua_sloth.the_deploy_of_the_guide_stops_without_its_lock": ("docs/guides/embedded-lua.md",),
    "setup.page": ("README.md", "docs/operating/*", "deploy/haproxy.cfg"),
    "user_bundles.page_slow": ("docs/operating/users.md",),
    "job_permissions.the_producer_the_worker_and_the_observer": ("docs/operating/authentication.md",),
    "runbook.plain_backups": RUNBOOK,
    "runbook.setup_lost_nodes": (*RUNBOOK, "docs/operating/monitoring.md", "deploy/monitoring/*"),
    "runbook.setup_failed_entry_slow": RUNBOOK,
    "runbook.setup_corrupt_files_slow": RUNBOOK,
    "adapted.setup_cluster": RUNBOOK,
    "adapted.manually_configured_cluster": (*RUNBOOK, "docs/operating/manual-configuration.md"),
    "adapted.upgrade": ("docs/operating/upgrading.md", "docs/operating/runbook.md"),
    "containers.a_stateful_set_bootstraps_scales_and_drains_without_the_default_user": CONTAINERS,
    "containers.two_empty_services_wait_for_the_third_and_stay_healthy_without_the_default_user": CONTAINERS,
    "containers.pods_recover_twice_slow": CONTAINERS,
    "containers.services_recover_twice_slow": CONTAINERS,
    "command_examples.data_and_node_commands": ("node/server/commands/docs/*",),
    "command_examples.manual_clock": ("node/server/commands/docs/maintenance.md",),
    "command_examples.running_manual_clock": ("node/server/commands/docs/maintenance.md",),
    "command_examples.membership": ("node/server/commands/docs/members.md",),
    "command_examples.cluster_facade": ("node/server/commands/docs/cluster.md",),
    "adapted.cli_reference": ("docs/reference/cli*",),
    "lua/test_reference_live": ("docs/reference/lua*",),
    "libraries/guides": LIBRARY_GUIDES,
}
PAGES = ("README.md", "docs/start.md", "docs/concepts/*.md", "docs/guides/*.md")
PAGES_TESTED_APART = (*LIBRARY_GUIDES, "docs/guides/other-languages.md")


@dataclass
class Result:
    status: str  # ok, FAIL or skip
    text: str
    output: str = ""


def matches(file: str, patterns: tuple[str, ...]) -> bool:
    return any(fnmatchcase(file, pattern) for pattern in patterns)


def all_tests(release: Path) -> dict[str, tuple[str, ...]]:
    pages = sorted(str(path.relative_to(release)) for pattern in PAGES for path in release.glob(pattern))
    return {"manual." + re.sub(r"\W", "_", page.removeprefix("docs/").removesuffix(".md").lower()): (page,)
            for page in pages if not matches(page, PAGES_TESTED_APART)} | TESTS


def tests_of(file: str, tests: dict[str, tuple[str, ...]]) -> list[str]:
    """The tests that the file can affect, the likeliest first. A guide can save a program that another page runs."""
    own = [test for test, patterns in tests.items() if matches(file, patterns)]
    own.sort(key=lambda test: file not in tests[test])
    if matches(file, (*PAGES, "lua/examples/*")):
        return own + [test for test in tests if test.startswith("manual.") and test not in own]
    return own or sorted(tests, key=lambda test: Path(file).stem != "test_" + test.partition(".")[0])


def copy(origin: Path, target: Path, names: tuple[str, ...]) -> None:
    for name in names:
        if (origin / name).is_dir():
            shutil.rmtree(target / name, ignore_errors=True)
            shutil.copytree(origin / name, target / name, symlinks=True)
        else:
            shutil.copy(origin / name, target / name)


@contextlib.contextmanager
def source_tree(release: Path, excuses: list[ExcusedExample]) -> Iterator[Path]:
    """A tree in which the release's harness finds its own manual and the new product."""
    with tempfile.TemporaryDirectory(prefix="holdfast-released-") as directory:
        tree = Path(directory)
        tree.chmod(0o755)  # Some examples run as other users.
        copy(Path(TOP), tree, PRODUCT)
        copy(release, tree, MANUAL)
        shutil.copy(HERE / "test_adapted.py", tree / "tests/cluster/deploy")
        apply_excuses(excuses, tree)
        yield tree


def command_of(test: str, tree: Path) -> list[str]:
    suite, _, name = test.partition("/")
    if suite == "lua":
        return ["tests/lua/run_all.py", "--only", "lua5.4/native", f"{tree}/tests/lua/{name}.lua"]
    if suite == "libraries":
        return ["tests/libraries/run.py", ".failover", ".local", ".killed"]
    file, = tree.glob(f"tests/cluster/*/test_{test.partition('.')[0]}.py")
    return ["tests/cluster/run.py", "-d", str(file.parent), test + "$"]


def run_test(test: str, tree: Path) -> Result:
    variables = {"HOLDFAST_NODE_MODULES": os.path.join(RELEASES, LAST, "npm", "node_modules"), **os.environ,
                 "HOLDFAST_BUILD": BUILD, "HOLDFAST_RELEASED": os.path.abspath(RELEASES), "HOLDFAST_RELEASE": LAST}
    began = time.monotonic()
    done = subprocess.run([sys.executable, *command_of(test, tree)], cwd=tree, env=variables, stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace", check=False)
    text = f"{test}, {time.monotonic() - began:.0f} s"
    if done.returncode != 0:
        return Result("FAIL", text, re.sub(r"(?m)^ok .*\n", "", done.stdout))
    if skipped := re.search(r"(?m)^skip .* s CPU  (.*)", done.stdout):
        return Result("skip", f"{test}: {skipped[1]}")
    return Result("ok", text)


def check_needed(excuse: ExcusedExample, excuses: list[ExcusedExample], release: Path, tests: list[str]) -> Result:
    """An excuse is needed if a test passes with all excuses, and fails with all but this one."""
    others = [other for other in excuses if other is not excuse]
    with source_tree(release, others) as without, source_tree(release, excuses) as excused:
        statuses = set()
        for test in tests:
            status = run_test(test, without).status
            if status == "FAIL" and run_test(test, excused).status == "ok":
                return Result("ok", f"the excuse for {excuse} is needed by {test}")
            statuses.add(status)
    if "skip" in statuses:
        return Result("skip", f"the excuse for {excuse}: a test of its page was skipped")
    return Result("FAIL", f"the excuse for {excuse} is not needed, so remove it")


def run_all(texts: list[str], excuses: list[ExcusedExample], jobs: int) -> Iterator[Result]:
    release = Path(release_build(LAST), "source")
    tests = all_tests(release)
    chosen = [test for test in tests if not texts or any(text in test for text in texts)]
    expect(chosen, "no test has %s in its name; the tests are: %s", " or ".join(texts), ", ".join(tests))
    with source_tree(release, excuses) as tree, ThreadPoolExecutor(jobs) as pool:
        started = [pool.submit(run_test, test, tree) for test in reversed(chosen)]  # The longest tests start first.
        for excuse in excuses:
            affected = tests_of(excuse.file, tests)
            if affected[0] in chosen:
                started.append(pool.submit(check_needed, excuse, excuses, release, affected))
        yield from (future.result() for future in as_completed(started))


def main() -> int:
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("-j", dest="jobs", type=int, default=1)
    parser.add_argument("--excuses", type=Path, default=EXCUSES)
    parser.add_argument("--changelog", type=Path, default=CHANGELOG)
    parser.add_argument("texts", nargs="*")
    given = parser.parse_args()
    counts: Counter[str] = Counter()
    try:
        for result in run_all(given.texts, read_excuses(given.excuses, given.changelog).examples, given.jobs):
            counts[result.status] += 1
            print(f"{result.status:4} {result.text}\n{textwrap.indent(result.output, '      ')}", end="", flush=True)
    except (Failed, Unavailable) as error:
        counts["FAIL"] += 1
        print(f"FAIL {error}")
    print(f"{counts['ok']} passed, {counts['FAIL']} failed, {counts['skip']} skipped")
    return 0 if counts["ok"] and not counts["FAIL"] else 1


if __name__ == "__main__":
    sys.exit(main())
