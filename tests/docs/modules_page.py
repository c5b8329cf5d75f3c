"""Render docs/internals/modules.md from deploy/modules.cmake."""
import re

import generate


def render() -> dict[str, str]:
    """The highest module comes first."""
    source = (generate.TOP / "deploy" / "modules.cmake").read_text(encoding="utf-8")
    rows = []
    for comment, directory in re.findall(r"^(.*)\nmodule\(([\w/]+)", source, re.MULTILINE):
        if not comment.startswith("# "):
            raise SystemExit(f"describe the module {directory} with a comment in deploy/modules.cmake")
        rows.append(f"| `{directory}/` | {comment[2:]} |")
    lines = [generate.template("modules"), "| Module | Contents |", "| --- | --- |", *reversed(rows)]
    return {"../internals/modules.md": "\n".join(lines)}
