"""Render docs/reference/records.md from the tables of fields in store/codec/job_items.c."""
import re
import subprocess

import generate

SOURCE = generate.TOP / "store" / "codec" / "job_items.c"


def expanded_source() -> str:
    """Return the source with its own macros expanded."""
    source = re.sub(r"(?m)^#include .*", "", SOURCE.read_text(encoding="utf-8"))
    return subprocess.check_output(["cc", "-E", "-P", "-"], input=source, text=True)


def array(source: str, name: str) -> str:
    return source.split(f" {name}[] =")[1].partition("};")[0]


def row(source: str, name: str, definition: str) -> str:
    values = re.findall(r"FIELD_IS_(\w+)", definition)[0].lower()
    if choices := re.search(r"\.choices = \((\w+)\)", definition):
        values = ", ".join(re.findall(r'"(\w+)"', array(source, choices[1])))
    return f"| `{name}` | {values} | {'yes' if '.is_required' in definition else ''} |"


def section(source: str, name: str, table: str) -> str:
    fields = re.findall(r'\{\s*"(\w+)",([^}]*)\}', array(source, table))
    rows = [row(source, field, definition) for field, definition in fields]
    return "\n".join([f"## {name}", "", "| Field | Values | Required |", "| --- | --- | --- |", *rows])


def render() -> dict[str, str]:
    source = expanded_source()
    kinds = re.findall(r'\[ITEM_\w+\] = \{"(\w+)", \w+, (\w+)\}', source)
    sections = [section(source, *kind) for kind in kinds]
    return {"records.md": "\n\n".join([generate.template("records").strip(), *sections])}
