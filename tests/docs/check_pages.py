#!/usr/bin/python3
"""Check the manual's links, line widths, tables and code fences, and the references to it from other files."""
import re
import sys
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import unquote

TOP = Path(__file__).resolve().parent.parent.parent
WIDTH_MAX = 100
TABLE_WIDTH_MAX = 160  # A table row cannot be wrapped.
SOURCE_DIRECTORIES = ("node", "raft", "store", "lua", "deploy", "tests")
LINK = re.compile(r"\]\(([^)\s]+)\)")
INLINE_CODE = re.compile(r"`[^`]*`")
REFERENCE = re.compile(r"(?<!tests/)(?<!commands/)\b(?:docs|doc/holdfast)/([\w/-]+\.md(?:#[\w-]+)?)")


def lines_of(page: Path) -> Iterator[tuple[int, str, str]]:
    """Yield each line's number, kind and text. The kinds are prose, open, code and close."""
    in_code = False
    for number, line in enumerate(page.read_text(encoding="utf-8").splitlines(), 1):
        if line.lstrip().startswith("```"):
            in_code = not in_code
            yield number, "open" if in_code else "close", line
        else:
            yield number, "code" if in_code else "prose", line


def anchors_of(page: Path) -> set[str]:
    """Return the anchors that GitHub gives to the headings of a page."""
    counts: Counter[str] = Counter()
    for _, kind, line in lines_of(page):
        if kind == "prose" and (heading := re.match(r"#+ +(.*)", line)):
            counts[re.sub(r"[^\w -]", "", LINK.sub("", heading[1]).strip().lower()).replace(" ", "-")] += 1
    return {f"{anchor}-{i}" if i else anchor for anchor, count in counts.items() for i in range(count)}


class Manual:
    def __init__(self, top: Path) -> None:
        self.top = top
        self.docs = top / "docs"
        self.anchors = {page: anchors_of(page) for page in [top / "README.md", *sorted(self.docs.rglob("*.md"))]}

    def link_faults(self, base: Path, link: str) -> Iterator[str]:
        if re.match(r"[a-z]+:", link):
            return
        path, _, anchor = unquote(link).partition("#")
        target = (base.parent / path).resolve() if path else base
        if not target.exists():
            yield f"the link {link} leads to no file"
        elif self.docs in base.parents and self.docs not in target.parents:
            yield f"the link {link} leaves docs/, which is installed without the source tree"
        elif anchor and anchor not in self.anchors.get(target, ()):
            yield f"the link {link} leads to no heading"

    def line_faults(self, page: Path, kind: str, line: str) -> Iterator[str]:
        width_max = TABLE_WIDTH_MAX if kind == "prose" and line.lstrip().startswith("|") else WIDTH_MAX
        if len(line) > width_max and not line.startswith("<!--"):
            yield f"the line has {len(line)} columns (limit: {width_max})"
        if kind == "open" and line.strip() == "```":
            yield "the code block names no language"
        if kind == "prose" and line.lstrip().startswith("|") and not line.endswith("|"):
            yield "the table row does not end with '|'; a row cannot be wrapped"
        if kind == "prose":
            for link in LINK.findall(INLINE_CODE.sub("", line)):
                yield from self.link_faults(page, link)

    def page_faults(self) -> Iterator[str]:
        index = (self.docs / "README.md").read_text(encoding="utf-8")
        for page in self.anchors:
            name = page.relative_to(self.top)
            if page.name != "README.md" and f"({page.relative_to(self.docs)})" not in index:
                yield f"{name}: docs/README.md does not list this page"
            for number, kind, line in lines_of(page):
                yield from (f"{name}:{number}: {fault}" for fault in self.line_faults(page, kind, line))

    def reference_faults(self) -> Iterator[str]:
        """Check the pages that messages, comments and alerts name."""
        for path in sorted(path for name in SOURCE_DIRECTORIES for path in (self.top / name).rglob("*")):
            if not path.is_file() or "corpus" in path.parts or path.name == "test_check_pages.py":
                continue
            for link in REFERENCE.findall(path.read_text(encoding="utf-8", errors="replace")):
                for fault in self.link_faults(self.docs / "README.md", link):
                    yield f"{path.relative_to(self.top)}: {fault}"


def main() -> int:
    manual = Manual(TOP)
    faults = [*manual.page_faults(), *manual.reference_faults()]
    for fault in faults:
        print("FAIL", fault)
    return 1 if faults else 0


if __name__ == "__main__":
    sys.exit(main())
