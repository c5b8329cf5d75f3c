"""Render docs/reference/records.md from the tables of fields in store/codec/job_items.c."""
import re
import subprocess

import generate

SOURCE = generate.TOP / "store" / "codec" / "job_items.c"
LEVELS = {"LEVEL_FOURTH": 4, "LEVEL_FIFTH": 5, "LEVEL_SIXTH": 6, "LEVEL_SEVENTH": 7}
FIRST_LEVEL = 3


def expanded_source() -> str:
    """Return the source with its own macros expanded."""
    source = re.sub(r"(?m)^#include .*", "", SOURCE.read_text(encoding="utf-8"))
    return subprocess.check_output(["cc", "-E", "-P", "-"], input=source, text=True)


def level_of_kind(kind: str) -> int:
    """The enum of kinds has a marker after the kinds of each level."""
    header = SOURCE.with_suffix(".h").read_text(encoding="utf-8")
    earlier = re.split(rf"(?m)^ +{kind}\b", header)[0]
    return FIRST_LEVEL + len(re.findall(r"(?m)^ +ITEM_KINDS_AT_LEVEL_\d", earlier))


def array(source: str, name: str) -> str:
    return source.split(f" {name}[] =")[1].partition("};")[0]


def row(source: str, name: str, definition: str, kind_level: int) -> str:
    values = re.findall(r"FIELD_IS_(\w+)", definition)[0].lower()
    if choices := re.search(r"\.choices = \((\w+)\)", definition):
        values = ", ".join(re.findall(r'"(\w+)"', array(source, choices[1])))
    level = max([kind_level, *(LEVELS[word] for word in re.findall(r"\.level = (\w+)", definition))])
    return f"| `{name}` | {values} | {'yes' if '.is_required' in definition else ''} | {level} |"


def section(source: str, kind: str, name: str, table: str) -> str:
    fields = re.findall(r'\{\s*"(\w+)",([^}]*)\}', array(source, table))
    rows = [row(source, field, definition, level_of_kind(kind)) for field, definition in fields]
    return "\n".join([f"## {name}", "", "| Field | Values | Required | Level |", "| --- | --- | --- | --- |", *rows])


def render() -> dict[str, str]:
    source = expanded_source()
    kinds = re.findall(r'\[(ITEM_\w+)\] = \{"(\w+)", \w+, (\w+)\}', source)
    sections = [section(source, *kind) for kind in kinds]
    return {"records.md": "\n\n".join([generate.template("records").strip(), *sections])}
