"""Render docs/reference/cli.md from `holdfast help`. The text is in node/cli: help.c and each command's file."""
import re

import generate
from help_pages import INTRODUCTION, Item, Page, command_groups, pages_of, read_page
from layout import fenced, list_item, wrap

# Quoted text, options, and the names of variables and settings are set as code.
CODE = re.compile(r"(?<!\w)'([^']+)'(?!\w)|((?<![\w-])--[a-z][a-z-]*|\b[A-Za-z]+(?:_[A-Za-z]+)+\b)")


def inline(text: str) -> str:
    return CODE.sub(lambda found: f"`{found[1] or found[2]}`", text)


def prose(items: list[Item]) -> str:
    """Render paragraphs and list entries, without the pointers to other help pages."""
    text = ""
    for previous, item in zip([Item("", "")] + items, items):
        if item.term:
            text += ("\n" if previous.term else "\n\n") + list_item(f"`{item.term}`: {inline(item.text)}")
        elif not item.text.startswith("Run 'holdfast help"):
            text += "\n\n" + wrap(inline(item.text))
    return text.strip()


def link(*words: str) -> str:
    return f"[`{' '.join(words)}`](#holdfast-{'-'.join(words)})"


def index(title: str, items: list[Item], *parent: str) -> str:
    rows = [f"| {link(*parent, item.term)} | {item.text} |" for item in items if item.term]
    return "\n".join([f"| {title} | Purpose |", "| --- | --- |", *rows])


def section(page: Page, parent: Page) -> str:
    """Render a command or a subcommand. The examples and exit statuses that both pages have appear only once."""
    name, verbs = " ".join(page.words), page.terms("Subcommands")
    for heading in ("Examples", "Exit status"):
        if not page.terms(heading):
            raise ValueError(f"'holdfast help {name}' has nothing under '{heading}'")
    examples = [line for line in page.terms("Examples") if not any(f"{name} {verb}" in line for verb in verbs)]
    parts = [f"{'#' * (2 + len(page.words))} holdfast {name}", fenced("text", "\n".join(page.usage)),
             prose(page.sections[INTRODUCTION])]
    if verbs:
        parts.append(index("Subcommand", page.sections["Subcommands"], name))
    if "Options" in page.sections:
        parts += ["Options:", prose(page.sections["Options"])]
    if examples:
        parts += ["Examples:" if len(examples) > 1 else "Example:", fenced("sh", "\n".join(examples))]
    if page is parent or page.sections["Exit status"] != parent.sections["Exit status"]:
        parts += ["Exit status:", prose(page.sections["Exit status"])]
    return "\n\n".join(parts)


def reference(overview: Page) -> str:
    parts = []
    for group in command_groups(overview):
        parts.append(f"## {group}")
        for name in overview.terms(group):
            pages = pages_of(name)
            parts += [section(page, pages[0]) for page in pages]
    return "\n\n".join(parts)


def check_variables(text: str) -> None:
    """Fail if the CLI or the client library uses an environment variable that the page does not mention."""
    for directory in ("client", "cli"):
        for path in (generate.TOP / "node" / directory).rglob("*.c"):
            for name in re.findall(r'"((?:HOLDFAST|REDIS)\w*_[A-Z_]+)"', path.read_text(encoding="utf-8")):
                if f"`{name}`" not in text:
                    raise ValueError(f"{path.name} uses {name}, which 'holdfast help' does not describe")


def render() -> str:
    overview = read_page()
    groups = command_groups(overview)
    text: str = generate.template("cli").format(
        usage=fenced("text", "\n".join(overview.usage)),
        index="\n\n".join(index(group, overview.sections[group]) for group in groups),
        options=prose(overview.sections["Global options"]),
        environment=prose(overview.sections["Environment"]),
        exit_statuses=prose(overview.sections["Exit status"]),
        commands=reference(overview))
    check_variables(text)
    return text
