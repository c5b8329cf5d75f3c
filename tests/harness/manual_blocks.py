"""manual_blocks.py - finds the examples in a page of the manual. test_manual.py describes the conventions."""
import re
from dataclasses import dataclass, field

from cluster import expect

LANGUAGES = ("lua", "python", "js", "go", "sh", "console")
FENCE = re.compile(r"^(?P<indent> *)```(?P<language>\w*)\n(?P<code>.*?)^(?P=indent)```$", re.MULTILINE | re.DOTALL)
DIRECTIVE = re.compile(r"<!-- test: (.*?) -->", re.DOTALL)
LAST_COMMENTS = re.compile(r"(?:<!--(?:(?!-->).)*-->\s*)*\Z", re.DOTALL)
KNOWN_DIRECTIVE = re.compile(r"(skip|save|setup|restart) (.+)|(numbers vary|output varies|any status)", re.DOTALL)
INTRODUCES_OUTPUT = re.compile(r"\s*((.+\n)*.*\b(prints|Output):\s*)?")
HERE_DOCUMENT = re.compile(r"<<-?\s*['\"]?(\w+)")
NUMBER = r"\d+(?:\.\d+)?"


@dataclass
class Block:
    where: str  # page:line
    language: str
    code: str
    directives: dict[str, str] = field(default_factory=dict)
    output: str | None = None

    def is_run(self) -> bool:
        return self.language in LANGUAGES and "skip" not in self.directives and "save" not in self.directives


def parse_directives(where: str, prose: str) -> dict[str, str]:
    """Returns the directives at the end of the prose before a block."""
    last = LAST_COMMENTS.search(prose)
    expect(not DIRECTIVE.search(prose[:last.start()]), "%s: a directive is not directly before a block", where)
    directives = {}
    for text in DIRECTIVE.findall(last[0]):
        known = KNOWN_DIRECTIVE.fullmatch(text)
        expect(known, "%s: unknown directive %r", where, text)
        directives[known[1] or known[3]] = known[2] or ""
    return directives


def parse(page: str, text: str) -> list[Block]:
    blocks: list[Block] = []
    end = 0
    for found in FENCE.finditer(text):
        where = "%s:%d" % (page, text.count("\n", 0, found.start()) + 1)
        prose, end = text[end:found.start()], found.end()
        code = re.sub("(?m)^" + found["indent"], "", found["code"])
        if found["language"] == "text" and blocks and INTRODUCES_OUTPUT.fullmatch(prose):
            blocks[-1].output = code
        blocks.append(Block(where, found["language"], code, parse_directives(where, prose)))
    return blocks


def is_incomplete(command: str) -> bool:
    here = HERE_DOCUMENT.search(command)
    return command.endswith(("\\\n", "|\n", "&&\n")) or bool(here and here[1] not in command.splitlines())


def transcript(block: Block) -> list[tuple[str, str]]:
    """Splits a console block into commands, each with the output that is shown for it."""
    expect(block.code.startswith("$ "), "%s: a console block must begin with a prompt", block.where)
    steps: list[list[str]] = []
    for line in block.code.splitlines(keepends=True):
        if steps and is_incomplete(steps[-1][0]):
            steps[-1][0] += line
        elif line.startswith("$ "):
            steps.append([line[2:], ""])
        else:
            steps[-1][1] += line
    return [(command, output) for command, output in steps]


def normalized_lines(text: str) -> list[str]:
    return [" ".join(line.split()) for line in text.splitlines() if line.strip()]


def matches(shown: str, actual: str, numbers_vary: bool) -> bool:
    def pattern(line: str) -> str:
        if line == "...":
            return r"(?:.*\n)*"
        if numbers_vary:
            return NUMBER.join(literal(part) for part in re.split(NUMBER, line)) + "\n"
        return literal(line) + "\n"

    def literal(text: str) -> str:
        return ".*".join(re.escape(part) for part in text.split("..."))

    expected = "".join(pattern(line) for line in normalized_lines(shown))
    return re.fullmatch(expected, "".join(line + "\n" for line in normalized_lines(actual))) is not None
