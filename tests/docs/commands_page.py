"""Render docs/reference/commands.md and the pages in docs/reference/commands.

Summaries, syntax, complexity and ACL categories come from a running node. Descriptions and examples come from
node/server/commands/docs (see command_entries.py)."""
from dataclasses import dataclass
from typing import Any

import generate
from cluster import Cluster
from command_entries import SOURCES, VARIABLE, Entry, Section, read_sections
from layout import GLUE, WIDTH, fenced, list_item, wrap
from topics import assemble

# The files of node/server/commands/docs, in the order of the index.
OWN_SECTIONS = ["sessions", "locks", "typed", "versions", "watching", "limits", "queues", "managing-queues",
                "workflows",
                "managing-workflows", "schedules", "members", "maintenance"]
REDIS_SECTIONS = ["strings", "bitmaps", "hyperloglog", "lists", "hashes", "sets", "zsets", "streams", "keys", "expiry",
                  "transactions", "scripting", "pubsub", "connection", "acl", "server", "sentinel", "cluster"]
NOTE = "Part of the [command reference](commands.md), which explains the notation and the examples."


@dataclass
class Command:
    summary: str
    complexity: str
    syntax: str
    categories: list[str]
    subcommands: list[str]


def as_map(pairs: list[Any]) -> dict[str, Any]:
    return {key.decode(): value for key, value in zip(pairs[::2], pairs[1::2])}


def format_argument(pairs: list[Any], is_nested: bool = False) -> str:
    """Return the usual notation of one argument of COMMAND DOCS."""
    argument = as_map(pairs)
    kind, flags, token = argument["type"].decode(), argument.get("flags", []), argument.get("token", b"").decode()
    children = [format_argument(child, kind == "oneof") for child in argument.get("arguments", [])]
    value = "" if kind == "pure-token" else (" | " if kind == "oneof" else GLUE).join(children)
    if kind == "oneof" and (token or "multiple" in flags or not (is_nested or "optional" in flags)):
        value = f"({value})"
    elif kind != "pure-token" and not children:
        value = argument["name"].decode()
    text = GLUE.join(filter(None, [token, value]))
    if "multiple" in flags and kind == "oneof":
        text += f"{GLUE}..."
    elif "multiple" in flags and "optional" in flags and not token:
        text += f"{GLUE}..."
    elif "multiple" in flags:
        text += f"{GLUE}[{text if 'multiple_token' in flags else value}{GLUE}...]"
    return f"[{text}]" if "optional" in flags else text


def title_of(row_name: str) -> str:
    return row_name.upper().replace("|", " ")


def add_commands(commands: dict[str, Command], docs: list[Any], infos: list[Any]) -> None:
    info_of = {info[0].decode(): info for info in infos}
    for name, pairs in as_map(docs).items():
        fields = as_map(pairs)
        subcommands = fields.get("subcommands", [])
        arguments = [format_argument(argument) for argument in fields.get("arguments", [])]
        commands[title_of(name)] = Command(
            fields["summary"].decode(), fields["complexity"].decode(), " ".join([title_of(name), *arguments]),
            info_of[name][6], [title_of(sub) for sub in as_map(subcommands) if not sub.endswith("|help")])
        add_commands(commands, subcommands, info_of[name][9])


def read_commands() -> dict[str, Command]:
    commands: dict[str, Command] = {}
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        add_commands(commands, node.call("COMMAND", "DOCS"), node.call("COMMAND", "INFO"))
    return {name: command for name, command in commands.items() if not name.endswith(" HELP")}


def check_complete(sections: dict[str, Section], commands: dict[str, Command]) -> None:
    if unlisted := set(sections) ^ set(OWN_SECTIONS + REDIS_SECTIONS):
        raise ValueError(f"the files in {SOURCES} and the sections in {__file__} differ: {sorted(unlisted)}")
    entries = [entry for section in sections.values() for entry in section.entries]
    names = [entry.name for entry in entries]
    if wrong := sorted(name for name in {*commands, *names} if names.count(name) != (name in commands)):
        raise ValueError(f"{SOURCES} must have exactly one entry for each command; check {wrong}")
    for entry in entries:
        if not commands[entry.name].subcommands and "**Reply:**" not in entry.description:
            raise ValueError(f"the entry of {entry.name} in {SOURCES} does not describe its reply")


def link(title: str) -> str:
    return f"[{title.replace(' ', GLUE)}](#{title.lower().replace(' ', '-')})"


def format_syntax(syntax: str) -> str:
    """Wrap between top-level arguments where possible."""
    depth, glued = 0, ""
    for character in syntax:
        depth += (character in "[(") - (character in "])")
        glued += GLUE if character == " " and depth > 0 else character
    fits = all(len(word) <= WIDTH - 4 for word in glued.split(" "))
    return wrap(glued if fits else syntax.replace(GLUE, " "), rest="    ")


def format_entry(entry: Entry, command: Command, commands: dict[str, Command]) -> str:
    blocks = [f"## {entry.name}", f"{command.summary}."]
    if command.subcommands:
        blocks += [entry.description,
                   "\n".join(list_item(f"{link(sub)}: {commands[sub].summary}.") for sub in command.subcommands),
                   f"`{entry.name} HELP` lists the subcommands with their syntax:"]
    else:
        categories = ", ".join(f"`{category}`" for category in command.categories)
        complexity = command.complexity.replace("*", r"\*")
        blocks += [fenced("text", format_syntax(command.syntax)), entry.description,
                   wrap(f"**Complexity:** {complexity}. **ACL{GLUE}categories:** {categories}.")]
    blocks.append(fenced("text", VARIABLE.sub(r"\1", entry.example)))
    return "\n\n".join(filter(None, blocks))


def format_section(section: Section, commands: dict[str, Command]) -> str:
    entries = [format_entry(entry, commands[entry.name], commands) for entry in section.entries]
    return "\n\n".join([f"# {section.title}", section.introduction, *entries])


def format_index(sections: dict[str, Section], commands: dict[str, Command], with_subcommands: bool) -> str:
    """List the commands of each section, with either the subcommands or their containers."""
    lines = []
    for topic, section in sections.items():
        names = [entry.name for entry in section.entries]
        shown = [name for name in names if (not commands[name].subcommands if with_subcommands else " " not in name)]
        lines.append(list_item(f"**[{section.title}](commands/{topic}.md):** {', '.join(map(link, shown))}"))
    return "\n".join(lines)


def render() -> dict[str, str]:
    sections, commands = read_sections(), read_commands()
    check_complete(sections, commands)
    entry = generate.template("commands").format(
        own_index=format_index({name: sections[name] for name in OWN_SECTIONS}, commands, with_subcommands=True),
        redis_index=format_index({name: sections[name] for name in REDIS_SECTIONS}, commands, with_subcommands=False))
    topics = {name: format_section(section, commands) for name, section in sections.items()}
    return assemble("commands", entry, topics, NOTE)
