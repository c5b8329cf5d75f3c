#!/usr/bin/python3
"""Check the site that deploy/build-site has written: its links and its rendering."""
import argparse
import re
import sys
from collections.abc import Iterator
from html.parser import HTMLParser
from pathlib import Path
from urllib.parse import unquote, urlsplit

from check_pages import TOP, anchors_of

# A fence, a table row, a list item, a heading, a link, inline code or bold text that has remained text.
MARKDOWN = re.compile(r"^ *(\||[-*] |#+ ).*|.*(`|\]\(|\*\*).*", re.MULTILINE)
# Any other tag in the text is a word in angle brackets, which a browser does not show.
TAGS = {*"a blockquote br code div em h1 h2 h3 h4 hr img li ol p pre span strong table tbody td th thead tr ul".split()}


class Page(HTMLParser):
    def __init__(self, html: str) -> None:
        super().__init__()
        self.links: list[str] = []  # Those that a reader follows.
        self.resources: list[str] = []  # Those that the browser loads.
        self.anchors: set[str] = set()
        self.tags: set[str] = set()
        self.prose = ""
        self.is_main = self.is_code = False
        self.feed(html)

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        (self.links if tag == "a" else self.resources).extend(v for k, v in attrs if v and k in ("href", "src"))
        if self.is_main:
            self.anchors.update(value for key, value in attrs if value and key == "id")
            self.tags.add(tag)
            self.prose += "code" * (tag == "code")
        self.is_main |= tag == "main"
        self.is_code |= tag == "code"

    def handle_endtag(self, tag: str) -> None:
        self.is_main &= tag != "main"
        self.is_code &= tag != "code"

    def handle_data(self, data: str) -> None:
        if self.is_main and not self.is_code:
            self.prose += data


def page_faults(path: Path, pages: dict[Path, Page], source: str) -> Iterator[str]:
    page = pages[path]
    for link in dict.fromkeys(page.links + page.resources):
        url = urlsplit(link)
        target = (path.parent / unquote(url.path)).resolve() if url.path else path
        if url.netloc and link in page.resources:
            yield f"the page loads {link} from the network"
        elif url.scheme:
            continue
        elif not target.is_file():
            yield f"the link {link} leads to no file"
        elif url.fragment and target in pages and unquote(url.fragment) not in pages[target].anchors:
            yield f"the link {link} leads to no heading"
    yield from (f"Markdown was not rendered: {found[0].strip()}" for found in MARKDOWN.finditer(page.prose))
    yield from (f"<{tag}> was taken for HTML; put it in backticks" for tag in sorted(page.tags - TAGS))
    if different := page.anchors ^ anchors_of(source):
        yield f"the anchors differ from GitHub's: {sorted(different)}"


def site_faults(site: Path, docs: Path) -> Iterator[str]:
    sources = {site / source.relative_to(docs).with_suffix(".html"): source for source in sorted(docs.rglob("*.md"))}
    sources[site / "index.html"] = sources.pop(site / "README.html")
    pages = {path: Page(path.read_text(encoding="utf-8")) for path in sources}
    for path, source in sources.items():
        name = path.relative_to(site)
        if str(name) not in pages[site / "index.html"].links:
            yield f"{name}: the navigation lacks this page"
        yield from (f"{name}: {fault}" for fault in page_faults(path, pages, source.read_text(encoding="utf-8")))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("site", type=Path, help="the directory of the site, such as build/site")
    site = parser.parse_args().site.resolve()
    faults = list(site_faults(site, TOP / "docs"))
    for fault in faults:
        print("FAIL", fault)
    return 1 if faults else 0


if __name__ == "__main__":
    sys.exit(main())
