"""Reads VERSION.txt, the list of a release's tests that need not pass as they are.

The file consists of paragraphs. Each begins with comment lines, which give the reason for the rules below them:

    skip NAME                   do not run these tests
    fail NAME | TEXT            these tests must fail, with TEXT in their output
    edit FILE | OLD | NEW       replace a text in a file of the release, so that the rest of a test still counts

NAME is a name as run.py prints it, and FILE is relative to the release's tests/. Both may contain the wildcard *.
The suites with the release's own clients run without edits.

An edit can make a test expect another result, so the lists of 0.5 and later may have none. In those lists, `skip` is
for tests of internals, and `fail` is for a result that was wrong in the release."""
import re
from dataclasses import dataclass
from pathlib import Path

N_FIELDS = {"skip": 1, "fail": 2, "edit": 3}
LISTS_WITH_EDITS = ("0.3.txt", "0.4.txt")


@dataclass
class Rule:
    where: str
    kind: str
    fields: list[str]
    is_used: bool = False


class Exceptions:
    def __init__(self, path: Path) -> None:
        self.rules: list[Rule] = []
        has_reason = False
        for number, line in enumerate(path.read_text(encoding="utf-8").splitlines(), 1):
            if not line or line.startswith("#"):
                has_reason = bool(line)
                continue
            kind, _, rest = line.partition(" ")
            rule = Rule(f"{path.name}:{number}", kind, rest.split(" | "))
            if len(rule.fields) != N_FIELDS.get(kind):
                raise SystemExit(f"FAIL {rule.where}: expected a rule as exceptions.py describes it, but found: {line}")
            if kind == "edit" and path.name not in LISTS_WITH_EDITS:
                raise SystemExit(f"FAIL {rule.where}: this release's tests may not be edited; fix the product")
            if not has_reason:
                raise SystemExit(f"FAIL {rule.where}: the rule has no comment above it that gives the reason")
            self.rules.append(rule)

    def find(self, kind: str, name: str) -> Rule | None:
        """Returns the first rule of this kind that names the test."""
        for rule in self.rules:
            if rule.kind == kind and re.fullmatch(".*".join(map(re.escape, rule.fields[0].split("*"))), name):
                rule.is_used = True
                return rule
        return None

    def apply_edits(self, tests: Path) -> None:
        for rule in self.rules:
            for path in tests.glob(rule.fields[0]) if rule.kind == "edit" else ():
                text = path.read_text(encoding="utf-8")
                rule.is_used |= rule.fields[1] in text
                path.write_text(text.replace(rule.fields[1], rule.fields[2]), encoding="utf-8")
