"""Render docs/reference/cli.md and the pages in docs/reference/cli from `holdfast help`.

The text is in node/cli: help.c and each command's file."""
import re

import generate
from help_pages import INTRODUCTION, Item, Page, command_groups, pages_of, read_page
from layout import fenced, list_item, wrap
from topics import assemble

# The title, the purpose and the commands of each page.
TOPICS = {
    "keys": ("Keys and rate limits", "read, write and watch keys, send any command, and apply a rate limit",
             "set get incr keys del call wait watch limit"),
    "versions": ("Versions of keys", "show who changed a key and what it was before, and undo changes",
                 "versions revert"),
    "locks": ("Locks and sessions", "run a program under a lock or an ephemeral key, and inspect locks and sessions",
              "lock ephemeral session"),
    "queues": ("Job queues", "put jobs into queues, run them and inspect them", "queue"),
    "workflows": ("Workflows", "start, inspect, signal and repair the runs of workflows", "workflow"),
    "schedules": ("Schedules", "put jobs on a cron schedule, or run a task once per period", "schedule"),
    "testing": ("Development and testing", "run a local cluster or a test, skip time and crash workers", "dev test"),
    "monitoring": ("Monitoring", "report the health and the response times of a cluster", "status check ping slow"),
    "setup": ("Cluster setup", "set up and maintain the machines of a cluster, and change its settings",
              "setup config"),
    "membership": ("Membership and restarts", "change the members and the leader, and stop or restart nodes",
                   "member leader drain rolling-restart"),
    "users": ("Users and certificates", "manage users, their passwords and TLS certificates", "user cert protect"),
    "backups": ("Backups and migration", "back up, restore, export, import and query data, and recover a lost cluster",
                "backup restore export import sql recover resume"),
    "other": ("Other commands", "serve the Lua module, and provide help and shell completion",
              "bridge supervise completion help"),
}
NOTE = "Part of the [command-line reference](cli.md), which has the global options and exit statuses."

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


def subcommand_index(command: str, items: list[Item]) -> str:
    rows = [f"| {link(command, item.term)} | {item.text} |" for item in items if item.term]
    return "\n".join(["| Subcommand | Purpose |", "| --- | --- |", *rows])


def section(page: Page, parent: Page) -> str:
    """Render a command or a subcommand. The examples and exit statuses that both pages have appear only once."""
    name, verbs = " ".join(page.words), page.terms("Subcommands")
    for heading in ("Examples", "Exit status"):
        if not page.terms(heading):
            raise ValueError(f"'holdfast help {name}' has nothing under '{heading}'")
    examples = [line for line in page.terms("Examples") if not any(f"{name} {verb}" in line for verb in verbs)]
    parts = [f"{'#' * (1 + len(page.words))} holdfast {name}", fenced("text", "\n".join(page.usage)),
             prose(page.sections[INTRODUCTION])]
    if verbs:
        parts.append(subcommand_index(name, page.sections["Subcommands"]))
    if "Options" in page.sections:
        parts += ["Options:", prose(page.sections["Options"])]
    if examples:
        parts += ["Examples:" if len(examples) > 1 else "Example:", fenced("sh", "\n".join(examples))]
    if page is parent or page.sections["Exit status"] != parent.sections["Exit status"]:
        parts += ["Exit status:", prose(page.sections["Exit status"])]
    return "\n\n".join(parts)


def topic(title: str, purpose: str, names: str) -> str:
    commands = [pages_of(name) for name in names.split()]
    sections = [section(page, pages[0]) for pages in commands for page in pages]
    return "\n\n".join([f"# {title}", wrap(f"These commands {purpose}."), *sections])


def topic_index(overview: Page) -> str:
    items = {item.term: item for group in command_groups(overview) for item in overview.sections[group] if item.term}
    if wrong := set(items) ^ {name for _, _, names in TOPICS.values() for name in names.split()}:
        raise ValueError(f"the commands of 'holdfast help' and TOPICS in {__file__} differ: {sorted(wrong)}")
    rows = [f"| {'' if i else f'[{title}](cli/{page}.md)'} | {link(name)} | {items[name].text} |"
            for page, (title, _, names) in TOPICS.items() for i, name in enumerate(names.split())]
    return "\n".join(["| Topic | Command | Purpose |", "| --- | --- | --- |", *rows])


def check_variables(text: str) -> None:
    """Fail if the CLI or the client library uses an environment variable that the reference does not mention."""
    for directory in ("client", "cli"):
        for path in (generate.TOP / "node" / directory).rglob("*.c"):
            for name in re.findall(r'"((?:HOLDFAST|REDIS)\w*_[A-Z_]+)"', path.read_text(encoding="utf-8")):
                if f"`{name}`" not in text:
                    raise ValueError(f"{path.name} uses {name}, which 'holdfast help' does not describe")


def render() -> dict[str, str]:
    overview = read_page()
    entry = generate.template("cli").format(
        usage=fenced("text", "\n".join(overview.usage)),
        index=topic_index(overview),
        options=prose(overview.sections["Global options"]),
        environment=prose(overview.sections["Environment"]),
        exit_statuses=prose(overview.sections["Exit status"]))
    pages = assemble("cli", entry, {name: topic(*fields) for name, fields in TOPICS.items()}, NOTE)
    check_variables("".join(pages.values()))
    return pages
