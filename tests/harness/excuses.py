"""Reads tests/released/excuses.toml: the examples and names of the last release that this version breaks on purpose.

The top of that file describes its format."""
import re
import tomllib
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from cluster import TOP, Failed, expect
from releases import LAST

EXCUSES = Path(TOP, "tests/released/excuses.toml")
CHANGELOG = Path(TOP, "CHANGELOG.md")
KEYS = {"example": {"at", "changelog", "edits"}, "name": {"name", "changelog"}}
# A code block, with the comments that say how to run it, and with the block that shows its output.
EXAMPLE = re.compile(r"(?:^ *<!-- test:.*\n)*^ *(?P<fence>```)\w+\n(?:.*\n)*? *```\n"
                     r"(?:\s*(?:(?:.+\n)*.*\b(?:prints|Output):\s*)?```text\n(?:.*\n)*? *```\n)?", re.MULTILINE)
MARKUP = re.compile(r"```\w*|<!-- test: (?:skip|save|any status|output varies)")  # These decide what is checked.


@dataclass(frozen=True)
class ExcusedExample:
    file: str
    line: int
    edits: tuple[tuple[str, str], ...]

    def __str__(self) -> str:
        return f"{self.file}:{self.line}"

    def span_in(self, text: str) -> tuple[int, int]:
        """In a page, the example is the code block that begins in the line. In any other file, it is the line."""
        is_page = self.file.endswith(".md")
        for found in (EXAMPLE if is_page else re.compile(r"^.*\n", re.MULTILINE)).finditer(text):
            if text.count("\n", 0, found.start("fence" if is_page else 0)) + 1 == self.line:
                return found.span()
        raise Failed(f"the excuse for {self} names no example of {LAST}")

    def applied_to(self, text: str) -> str:
        start, end = self.span_in(text)
        example = text[start:end]
        for old, new in self.edits:
            expect(example.count(old) == 1, "the example at %s has %r %d times, but an edit needs it once",
                   self, old, example.count(old))
            example = example.replace(old, new)
        expect(MARKUP.findall(example) == MARKUP.findall(text[start:end]),
               "the excuse for %s must upgrade the example, not remove or skip it", self)
        return text[:start] + example + text[end:]


@dataclass
class Excuses:
    examples: list[ExcusedExample]
    names: set[str]


def breaking_changes(changelog: Path) -> set[str]:
    """The titles under "Breaking changes" in the versions after the last release."""
    text = re.sub(r"(?ms)^```.*?^```$", "", changelog.read_text(encoding="utf-8"))
    unreleased = re.split(rf"(?m)^## {re.escape(LAST)}\b", text)[0]
    sections = re.findall(r"(?ms)^### Breaking changes$(.*?)(?=^#{1,3} |\Z)", unreleased)
    return set(re.findall(r"(?m)^#### (.+)", "".join(sections)))


def example_of(entry: dict[str, Any]) -> ExcusedExample:
    file, _, line = entry["at"].partition(":")
    expect(line.isdigit(), "an excuse is at %r, but must be at FILE:LINE", entry["at"])
    edits = entry["edits"]
    expect(edits and all(isinstance(edit, list) and len(edit) == 2 and edit[0] for edit in edits),
           "the edits of %s must be pairs of an old and a new text", entry["at"])
    return ExcusedExample(file, int(line), tuple((old, new) for old, new in edits))


def read_excuses(path: Path = EXCUSES, changelog: Path = CHANGELOG) -> Excuses:
    """Raises Failed if an excuse is malformed, or has no entry in the changelog."""
    tables = tomllib.loads(path.read_text(encoding="utf-8"))
    for kind, entries in tables.items():
        expect(kind in KEYS, "%s has [[%s]], but the kinds of excuses are %s", path.name, kind, " and ".join(KEYS))
        for entry in entries:
            expect(entry.keys() == KEYS[kind], "the excuse %s must have the keys %s", entry, sorted(KEYS[kind]))
            expect(entry["changelog"] in breaking_changes(changelog),
                   "the excuse for %s needs the heading '#### %s' under '### Breaking changes' in %s",
                   entry.get("at") or entry.get("name"), entry["changelog"], changelog.name)
    examples = [example_of(entry) for entry in tables.get("example", ())]
    return Excuses(examples, {entry["name"] for entry in tables.get("name", ())})


def apply_excuses(examples: list[ExcusedExample], source: Path) -> None:
    """Edits a copy of the release's files. It goes from the bottom up, because an edit can move later lines."""
    for example in sorted(examples, key=lambda example: -example.line):
        path = source / example.file
        expect(path.is_file(), "the excuse for %s names no file of %s", example, LAST)
        path.write_text(example.applied_to(path.read_text(encoding="utf-8")), encoding="utf-8")


def check_names(released: set[str], present: set[str], excused: set[str]) -> None:
    gone = released - present
    expect(gone <= excused, "these names of %s have disappeared: %s", LAST, sorted(gone - excused))
    expect(excused <= gone, "these excuses are not needed, so remove them: %s", sorted(excused - gone))
