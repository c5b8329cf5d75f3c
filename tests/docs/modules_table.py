"""Render the table of modules in docs/internals/architecture.md from deploy/modules.cmake."""
import re
from pathlib import Path

TOP = Path(__file__).resolve().parents[2]
PAGE = TOP / "docs" / "internals" / "architecture.md"
HEAD = "| Module | Contents |\n| --- | --- |\n"


def render() -> str:
    """Return the whole page with a fresh table, in which the highest module comes first."""
    source = (TOP / "deploy" / "modules.cmake").read_text(encoding="utf-8")
    rows = []
    for comment, directory in re.findall(r"^(.*)\nmodule\(([\w/]+)", source, re.MULTILINE):
        if not comment.startswith("# "):
            raise SystemExit(f"describe the module {directory} with a comment in deploy/modules.cmake")
        rows.append(f"| `{directory}/` | {comment[2:]} |\n")
    before, rest = PAGE.read_text(encoding="utf-8").split(HEAD)
    return before + HEAD + "".join(reversed(rows)) + "\n" + rest.partition("\n\n")[2]
