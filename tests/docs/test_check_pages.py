#!/usr/bin/python3
"""check_pages.py reports each kind of fault, and accepts a correct manual."""
import tempfile
import unittest
from pathlib import Path

from check_pages import Manual

GOOD = "# A `page`\n\n## Twice\n\n## Twice\n\n[a](#a-page) [b](page.md#twice-1) `[c](code)`\n\n```sh\n# no\n```\n"


def faults(page, alert="docs/page.md#twice", index="[page](page.md)"):
    with tempfile.TemporaryDirectory() as directory:
        top = Path(directory).resolve()
        for name, text in {"README.md": "", "docs/README.md": index, "docs/page.md": page, "deploy/a": alert}.items():
            (top / name).parent.mkdir(exist_ok=True)
            (top / name).write_text(text)
        manual = Manual(top)
        return "\n".join([*manual.page_faults(), *manual.reference_faults()])


class CheckPages(unittest.TestCase):
    def test_a_correct_manual_passes(self):
        self.assertEqual(faults(GOOD), "")

    def test_faults_in_a_page(self):
        for line, expected in [("[x](gone.md)", "no file"), ("[x](#no)", "no heading"), ("x" * 101, "101 columns"),
                               ("[x](../README.md)", "leaves docs/"), ("|" * 161, "161 columns"),
                               ("```\n```", "no language"), ("| a | wrapped\nrow |", "table row")]:
            self.assertIn(expected, faults(GOOD + line))

    def test_an_alert_links_to_a_missing_heading(self):
        self.assertIn("deploy/a: the link page.md#gone leads to no heading", faults(GOOD, alert="docs/page.md#gone"))

    def test_a_page_is_missing_from_the_index(self):
        self.assertIn("does not list", faults(GOOD, index=""))


if __name__ == "__main__":
    unittest.main()
