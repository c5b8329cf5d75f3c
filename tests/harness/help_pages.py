"""help_pages.py - reads the pages of `holdfast help`, whose layout node/cli/help.h describes."""
import dataclasses
import re
import subprocess

from cluster import HOLDFAST

INTRODUCTION = ""  # The heading of the text before the first heading.


@dataclasses.dataclass
class Item:
    """A list entry, or a paragraph if there is no term."""
    term: str
    text: str


@dataclasses.dataclass
class Page:
    words: tuple[str, ...]
    text: str
    usage: list[str] = dataclasses.field(default_factory=list)
    sections: dict[str, list[Item]] = dataclasses.field(default_factory=dict)

    def terms(self, heading: str) -> list[str]:
        return [item.term for item in self.sections.get(heading, []) if item.term]


def read_items(lines: list[str]) -> list[Item]:
    items: list[Item] = []
    for line in lines:
        if re.match(r"  \S", line):
            term, _, text = line.strip().partition("  ")
            items.append(Item(term, text.strip()))
        elif items:
            items[-1].text = f"{items[-1].text} {line.strip()}".strip()
        else:
            items.append(Item("", line))
    return items


def read_page(*words: str) -> Page:
    page = Page(words, subprocess.run([HOLDFAST, "help", *words], capture_output=True, text=True, check=True).stdout)
    usage, *blocks = [block.splitlines() for block in page.text.split("\n\n")]
    page.usage = [line.split(": ", 1)[1] for line in usage]
    heading = INTRODUCTION
    for lines in blocks:
        if re.fullmatch(r"[A-Z][a-z ]{1,40}:", lines[0]):
            heading = lines.pop(0)[:-1]
        page.sections.setdefault(heading, []).extend(read_items(lines))
    return page


def command_groups(overview: Page) -> list[str]:
    return [heading for heading in overview.sections if heading.endswith(" commands")]


def pages_of(command: str) -> list[Page]:
    """Return the page of a command, followed by the pages of its subcommands."""
    page = read_page(command)
    return [page] + [read_page(command, verb) for verb in page.terms("Subcommands")]


def command_pages() -> list[Page]:
    overview = read_page()
    return [page for group in command_groups(overview) for name in overview.terms(group) for page in pages_of(name)]
