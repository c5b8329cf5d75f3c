"""The examples for which the last release has no test that fits. run.py copies this file among the release's tests, so
it imports that release's modules. HOLDFAST_RELEASE is the release's version."""
import os
import re
from pathlib import Path

import help_pages
import test_help
import test_runbook as runbook
from cluster import TOP, expect
from releases import release_build

RELEASE = os.environ["HOLDFAST_RELEASE"]


def test_cli_reference() -> str:
    """The release's own test would take the examples from the help of the new CLI."""
    text = "".join(page.read_text(encoding="utf-8") for page in Path(TOP, "docs/reference/cli").glob("*.md"))
    sections = dict(re.findall(r"(?ms)^#{2,3} holdfast ([^\n]*)(.*?)(?=^#{1,3} |\Z)", text))
    help_pages.HOLDFAST = release_build(RELEASE) + "/holdfast"  # An example can depend on those before it in the help.
    examples = []
    for page in help_pages.command_pages():
        blocks = re.findall(r"(?s)Examples?:\n\n```sh\n(.*?)```", sections[" ".join(page.words)])
        examples += "".join(blocks).splitlines()
    expect(len(examples) >= len(test_help.examples()), "the reference has only %d examples", len(examples))
    test_help.examples = lambda: examples
    test_help.test_examples_run()
    return f"{len(examples)} examples"


def test_setup_cluster() -> None:
    runbook.play(runbook.Setup, runbook.one_node, runbook.all_nodes, runbook.wrong_delete, runbook.new_addresses)


def test_manually_configured_cluster() -> None:
    runbook.play(runbook.Secured, runbook.mixed)


def test_upgrade() -> None:
    """The release's own test upgrades from the version before it."""
    runbook.go_back(runbook.Plain, RELEASE)
