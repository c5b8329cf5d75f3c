"""Render docs/reference/omissions.md from the table of reasons in node/cli/import/omissions.c."""
import re

import generate
from cli_page import inline

SOURCE = generate.TOP / "node" / "cli" / "import" / "omissions.c"
ONLY_REPORTED = "/* These are only reported. */"  # Divides the enum of reasons in the header.


def table(enum: str, reasons: dict[str, str]) -> str:
    rows = [reasons[name] for name in re.findall(r"(?m)^ +(OMIT_\w+),", enum)]
    return "\n".join(["| `reason` | Left out |", "| --- | --- |", *rows])


def render() -> dict[str, str]:
    rows = re.findall(r'\[(OMIT_\w+)\] = \{"(\w+)",\s*"(.*)"\}', SOURCE.read_text(encoding="utf-8"))
    reasons = {name: f"| `{code}` | {inline(text)} |" for name, code, text in rows}
    failing, reported = SOURCE.with_suffix(".h").read_text(encoding="utf-8").split(ONLY_REPORTED)
    page = generate.template("omissions").format(failing=table(failing, reasons), reported=table(reported, reasons))
    return {"omissions.md": page}
