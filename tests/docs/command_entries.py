"""Read node/server/commands/docs, which holds the descriptions and examples of the commands.

Each file becomes one page of the command reference. It has a "# Title", an introduction, and a "## NAME" entry for each
command, container and subcommand other than HELP. topics.py describes the links. An entry has an optional
description, a paragraph that starts with "**Reply:**" (except for a container), and an example as its last block:

    ```text
    > SESSION OPEN
    (integer) <<4711>>
    > SESSION CLOSE <<4711>>
    OK
    ```

Replies appear as `redis-cli -3` prints them. <<TEXT>> stands for a word that varies between runs, and has the same
value throughout one example. "..." at the end of a line skips the rest of that line, and a line of only "..." skips
any number of lines. tests/cluster/deploy/test_command_examples.py runs the examples."""
import re
from dataclasses import dataclass
from pathlib import Path

SOURCES = Path(__file__).resolve().parents[2] / "node" / "server" / "commands" / "docs"
VARIABLE = re.compile(r"<<(.*?)>>")


@dataclass
class Entry:
    name: str  # Such as "LOCK ACQUIRE".
    description: str
    example: str

    def steps(self) -> list[tuple[str, list[str]]]:
        """Return each command of the example with the lines of its reply."""
        chunks = [chunk.splitlines() for chunk in re.split(r"^> ", self.example, flags=re.MULTILINE)[1:]]
        return [(lines[0], lines[1:]) for lines in chunks]


@dataclass
class Section:
    title: str
    introduction: str
    entries: list[Entry]


def parse_entry(text: str) -> Entry:
    name, _, body = text.partition("\n")
    description, fence, example = body.rstrip().removesuffix("```").rpartition("```text\n")
    entry = Entry(name, description.strip(), example.rstrip())
    if not fence or not any(f"{command} ".startswith(f"{name} ") for command, _ in entry.steps()):
        raise ValueError(f"the entry of {name} in {SOURCES} must end with an example that calls it")
    return entry


def read_sections() -> dict[str, Section]:
    """Return the sections by the stem of their file name."""
    sections = {}
    for path in sorted(SOURCES.glob("*.md")):
        head, *entries = re.split(r"^## ", path.read_text(encoding="utf-8"), flags=re.MULTILINE)
        title, _, introduction = head.removeprefix("# ").partition("\n")
        sections[path.stem] = Section(title, introduction.strip(), [parse_entry(text) for text in entries])
    return sections
