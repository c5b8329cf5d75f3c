"""Assemble a reference that consists of an entry page, NAME.md, and one page per topic, NAME/TOPIC.md.

The sources of a reference are written as if it were a single page in docs/reference: a link is relative to that
directory, and a link of the form (#anchor) may lead to a heading on any page of the same reference."""
import posixpath
import re

from check_pages import LINK, anchors_of
from layout import GLUE, WIDTH, wrap

BLOCK = re.compile(r"(```.*?```|^[|#][^\n]*)", re.DOTALL | re.MULTILINE)  # Code, table rows and headings.
PARAGRAPH = re.compile(r"^( *(?:- |\d+\. )?)(\S.*(?:\n *(?!- |\d+\. )\S.*)*)", re.MULTILINE)  # Or a list item.


def rewrap(paragraph: re.Match[str]) -> str:
    """Wrap a paragraph again if its links have made a line too long."""
    if all(len(line) <= WIDTH for line in paragraph[0].splitlines()):
        return paragraph[0]
    unbreakable = r"`[^`]*`|\[[A-Z_ -]+\]"
    text = re.sub(unbreakable, lambda span: span[0].replace(" ", GLUE), " ".join(paragraph[2].split()))
    return wrap(text, paragraph[1], " " * len(paragraph[1]))


class Reference:
    def __init__(self, pages: dict[str, str]) -> None:
        self.anchors = {page: anchors_of(text) for page, text in pages.items()}

    def page_of(self, anchor: str, page: str) -> str:
        """Return the page that has a heading. A heading on the linking page comes first."""
        found = [page] if anchor in self.anchors[page] else [p for p in self.anchors if anchor in self.anchors[p]]
        if len(found) != 1:
            raise ValueError(f"the link #{anchor} in {page} must match a heading on one page, but matches {found}")
        return found[0]

    def link(self, link: str, page: str) -> str:
        if re.match(r"[a-z]+:", link):
            return link
        path, mark, anchor = link.partition("#")
        path = path or self.page_of(anchor, page)
        start = posixpath.dirname(f"reference/{page}")
        return ("" if path == page else posixpath.relpath(f"reference/{path}", start)) + mark + anchor

    def relink(self, page: str, text: str) -> str:
        def links(part: str) -> str:
            return LINK.sub(lambda found: f"]({self.link(found[1], page)})", part)

        parts = BLOCK.split(text)
        parts[::2] = [PARAGRAPH.sub(rewrap, links(part)) for part in parts[::2]]
        parts[1::2] = [part if part.startswith("```") else links(part) for part in parts[1::2]]
        return "".join(parts)


def assemble(name: str, entry: str, topics: dict[str, str], note: str) -> dict[str, str]:
    """Return the pages by their paths in docs/reference. `note` follows the title of each topic."""
    pages = {f"{name}.md": entry}
    for topic, text in topics.items():
        title, _, body = text.strip().partition("\n\n")
        pages[f"{name}/{topic}.md"] = f"{title}\n\n*{note}*\n\n{body}"
    reference = Reference(pages)
    return {page: reference.relink(page, text) for page, text in pages.items()}
