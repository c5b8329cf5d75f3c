#!/usr/bin/python3
"""check_pages.py and check_site.py report each kind of fault, and accept a correct manual."""
import tempfile
import unittest
from pathlib import Path

from check_pages import GENERATED, Manual
from check_site import Page, page_faults
from topics import assemble

GOOD = "# A `page`\n\n## Twice\n\n## Twice\n\n[a](#a-page) [b](page.md#twice-1) `[c](code)`\n\n```sh\n# no\n```\n"
LISTS = "\n1. A\n   wrapped\n    - nested\n2. B\n\n    ```sh\n      - x\n    ```\n\n    More.\n\n3. C\n\n| a |\n| - |\n"


def faults(page, alert="docs/page.md#twice", index="[page](page.md)", others=()):
    with tempfile.TemporaryDirectory() as directory:
        top = Path(directory).resolve()
        files = {"README.md": "", "docs/README.md": index, "docs/page.md": page, "deploy/a": alert, **dict(others)}
        for name, text in files.items():
            (top / name).parent.mkdir(exist_ok=True)
            (top / name).write_text(text)
        manual = Manual(top)
        return "\n".join([*manual.page_faults(), *manual.length_faults(), *manual.example_faults(),
                          *manual.reference_faults()])


class CheckPages(unittest.TestCase):
    def test_a_correct_manual_passes(self):
        self.assertEqual(faults(GOOD + LISTS), "")

    def test_faults_in_a_page(self):
        for line, expected in [("[x](gone.md)", "no file"), ("[x](#no)", "no heading"), ("x" * 101, "101 columns"),
                               ("[x](../README.md)", "leaves docs/"), ("|" * 161, "161 columns"),
                               ("```\n```", "no language"), ("| a | wrapped\nrow |", "table row")]:
            self.assertIn(expected, faults(GOOD + line))

    def test_an_unsafe_example(self):
        for program, expected in [("connect({ raise = true })", "the default"), ('os.execute("make")', "execute"),
                                  ('state.try_lock("a")', "with_lock")]:
            self.assertIn(expected, faults(f"{GOOD}\n```lua\n{program}\n```\n"))

    def test_an_alert_links_to_a_missing_heading(self):
        self.assertIn("deploy/a: the link page.md#gone leads to no heading", faults(GOOD, alert="docs/page.md#gone"))

    def test_a_page_is_missing_from_the_index(self):
        self.assertIn("does not list", faults(GOOD, index=""))

    def test_an_entry_page_lists_its_subpages(self):
        self.assertEqual(faults(GOOD + "[a](page/a.md)", others={"docs/page/a.md": ""}), "")
        self.assertIn("docs/page.md does not list", faults(GOOD, others={"docs/page/a.md": ""}))

    def test_blocks_that_mkdocs_does_not_render(self):
        for block, expected in [("- a\n  - b", "4 spaces"), ("1. a\n\n   ```sh\n   ```", "4 spaces"),
                                ("- a\n\n  b", "4 spaces"), ("a\n- b", "before this list item"),
                                ("- a\n\n    b\n- c", "before this list item"), ("a\n| b |", "or a table"),
                                ("a\n```sh\n```", "before a code block")]:
            self.assertIn(expected, faults(GOOD + "\n" + block))

    def test_the_length_of_written_pages(self):
        self.assertNotIn("words", faults("word\n" * 2499))
        self.assertIn("the page has 2500 words", faults("word\n" * 2500))
        self.assertNotIn("words", faults(GENERATED + "\nword" * 90000))
        self.assertNotIn("words", faults("", others={"docs/runbook.md": "word\n" * 4500}))
        self.assertIn("pages have 90001 words", faults("", others={f"docs/{i}.md": "word\n" * 2000 for i in range(45)}))


class CheckSite(unittest.TestCase):
    def faults(self, html):
        with tempfile.NamedTemporaryFile() as file:
            path = Path(file.name)
            return "\n".join(page_faults(path, {path: Page(f'<main><h1 id="a">A</h1>\n{html}</main>')}, "# A"))

    def test_a_correct_page_passes(self):
        self.assertEqual(self.faults('<a href="#a">a</a> <a href="https://example.org">b</a> <code>```</code>'), "")

    def test_faults_in_a_page(self):
        for html, expected in [('<a href="gone.html">', "no file"), ('<a href="#b">', "no heading"),
                               ('<img src="//example.org/a.png">', "network"), ("<p>```sh</p>", "not rendered"),
                               ("<p>a\n| b |</p>", "not rendered"), ("<p>a\n- b</p>", "not rendered"),
                               ("<name>", "taken for HTML"), ('<h2 id="b_1">', "differ from GitHub's")]:
            self.assertIn(expected, self.faults(html))


class Topics(unittest.TestCase):
    def test_links_lead_to_the_page_that_has_the_heading(self):
        pages = assemble("x", "[b](#b)", {"a": "# A\n\n[a](#a) [b](#b) [c](../c.md#c)", "b": "# B"}, "[x](x.md)")
        self.assertEqual(pages["x.md"], "[b](x/b.md#b)")
        self.assertEqual(pages["x/a.md"], "# A\n\n*[x](../x.md)*\n\n[a](#a) [b](b.md#b) [c](../../c.md#c)")

    def test_a_missing_or_ambiguous_heading_is_an_error(self):
        for topics in ({}, {"a": "# B", "b": "# B"}):
            self.assertRaises(ValueError, assemble, "x", "[b](#b)", topics, "note")


if __name__ == "__main__":
    unittest.main()
