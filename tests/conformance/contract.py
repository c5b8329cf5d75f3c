"""Reads the cases of contract.txt."""
import json
import re
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

PATH = Path(__file__).with_name("contract.txt")


@dataclass
class Step:
    """`SUBJECT,... CALL ARGUMENT... OPTION=VALUE... -> EXPECTED`. The words are not interpreted yet."""

    line: int
    text: str
    subjects: list[str]
    call: str  # Empty if the step awaits the reply to an earlier call.
    arguments: list[str]
    options: dict[str, str]
    expected: str


@dataclass
class Case:
    name: str
    skips: dict[str, str] = field(default_factory=dict)  # The reason, by client.
    steps: list[Step] = field(default_factory=list)

    def actors(self, call: str | None = None) -> list[str]:
        """All actors, or those that have a step with this call."""
        names = {name for step in self.steps for name in step.subjects if call in (None, step.call)}
        return sorted(names - {"cluster"})


def value_of(word: str, tick_s: float, variables: dict[str, Any]) -> Any:
    if word.startswith("$"):
        return variables[word]
    if re.fullmatch(r"\d+t", word):
        return int(word[:-1]) * tick_s
    return word if re.fullmatch(r"(?!(true|false|null)$)[A-Za-z_]+", word) else json.loads(word)


def parse_step(line: int, text: str) -> Step:
    request, _, expected = text.partition("->")
    subjects, call, *words = request.split() if len(request.split()) > 1 else (request.strip(), "")
    if not re.fullmatch(r"cluster|[A-Z](,[A-Z])*", subjects):
        raise ValueError(f"{PATH.name}:{line}: expected 'cluster' or actors such as 'A', got {subjects!r}")
    options = {name: value for name, is_option, value in (word.partition("=") for word in words) if is_option}
    return Step(line, text, subjects.split(","), call, [word for word in words if "=" not in word], options,
                expected.strip())


def load() -> list[Case]:
    cases: list[Case] = []
    for line, text in enumerate(map(str.strip, PATH.read_text(encoding="utf-8").splitlines()), 1):
        if text.startswith("case "):
            cases.append(Case(text.removeprefix("case ")))
        elif match := re.fullmatch(r"skip ([\w.-]+): (.+)", text):
            cases[-1].skips[match[1]] = match[2]
        elif text and not text.startswith("#"):
            cases[-1].steps.append(parse_step(line, text))
    return cases
