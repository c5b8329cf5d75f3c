"""Render docs/reference/sql.md from `holdfast sql --schema`. The descriptions are in node/cli/sql/tables.c."""
import re
import subprocess

import generate
from cluster import HOLDFAST


def section(name: str, purpose: str, body: str) -> str:
    columns = re.findall(r"^ +(\w+) ?(\w*),? +-- (.*)$", body, re.MULTILINE)
    rows = [f"| `{column}` | {kind.lower() or 'any'} | {meaning} |" for column, kind, meaning in columns]
    return "\n".join([f"## {name}", "", f"{purpose}.", "", "| Column | Type | Meaning |", "| --- | --- | --- |", *rows])


def render() -> dict[str, str]:
    schema = subprocess.check_output([HOLDFAST, "sql", "--schema"], text=True)
    tables = re.findall(r"^CREATE TABLE (\w+) \( -- (.*?)\n(.*?)^\);", schema, re.MULTILINE | re.DOTALL)
    return {"sql.md": "\n\n".join([generate.template("sql").strip(), *(section(*table) for table in tables)])}
