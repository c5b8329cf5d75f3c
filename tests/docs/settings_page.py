"""Render docs/reference/settings.md from `holdfastd --help` and the table of Redis parameters.

To document a setting, describe it in its row in node/settings/config.c, and add it to deploy/holdfast.conf."""
import re
import subprocess
from dataclasses import dataclass

import generate
from cluster import HOLDFASTD
from layout import list_item, wrap

ENTRY = re.compile(r"^  --([a-z0-9-]+) (\S+)\n((?: {8}.*\n)*)", re.M)
FACTS = re.compile(r"(.+\.) \(default: (.+?)(?:; range: (.+?))?; (machine(?:, live)?|cluster; .+)\)")
TYPES = {
    "TEXT": "text", "SECRET": "secret", "HASH": "SHA-256",
    "PATH": "path", "HOST:PORT": "address", "HOST:PORT,...": "list of addresses",
    "ID=HOST:PORT,...": "list of `id=host:port`", "LEVEL": "text", "LETTERS": "text",
    "[yes|no]": "boolean", "ID": "number",
    "NUMBER": "number", "SIZE": "size", "DURATION": "duration", "SECONDS": "seconds", "MICROSECONDS": "microseconds",
}
OWNERS = {
    "machine": "the machine; a change needs a restart",
    "machine, live": "the machine; live",
    "cluster; upgrade: no": "the cluster; at the upgrade, `no` wins",
    "cluster; upgrade: yes": "the cluster; at the upgrade, `yes` wins",
    "cluster; upgrade: lowest": "the cluster; at the upgrade, the lowest value wins",
    "cluster; upgrade: lowest above 0": "the cluster; at the upgrade, the lowest value above 0 wins",
    "cluster; upgrade: highest": "the cluster; at the upgrade, the highest value wins",
    "cluster; upgrade: most common": "the cluster; at the upgrade, the most common value that is not empty wins",
}
# The Redis parameters that are derived from a setting in another way than by copying its value.
DERIVED = {
    "FROM_LEVEL": "`log_level`, with Redis's level names",
    "FROM_PORT": "the port of `listen`",
    "FROM_BIND": "the host of `listen`",
}


@dataclass
class Setting:
    name: str
    type: str
    description: str
    default: str
    range: str | None
    owner: str


def parse_setting(flag: str, placeholder: str, text: str) -> Setting:
    name = flag.replace("-", "_")
    facts = FACTS.fullmatch(" ".join(text.split()))
    if facts is None:
        raise SystemExit(f"the setting {name} needs a description in full sentences in node/settings/config.c")
    return Setting(name, TYPES[placeholder], facts[1], facts[2], facts[3], OWNERS[facts[4]])


def read_groups() -> dict[str, list[Setting]]:
    """Return the settings under each heading of --help."""
    text = subprocess.run([HOLDFASTD, "--help"], capture_output=True, text=True, check=True).stdout
    groups = {}
    for heading, body in re.findall(r"^(\w.*):\n((?:  .*\n)+)", text, re.M):
        if heading != "Options" and ENTRY.search(body):
            groups[heading] = [parse_setting(*entry) for entry in ENTRY.findall(body)]
    return groups


def check_sample_file(settings: list[Setting]) -> None:
    sample = (generate.TOP / "deploy" / "holdfast.conf").read_text(encoding="utf-8")
    for setting in settings:
        if not re.search(rf"^#?{setting.name} = ", sample, re.M):
            raise SystemExit(f"the setting {setting.name} is missing from deploy/holdfast.conf")


def markdown(text: str) -> str:
    """Put code font on quoted text, setting names, commands, error codes, URL paths and IP addresses."""
    commands = r"ACL SETUSER|CONFIG SET|SCRUB START|HISTORY|SLOWLOG|LATENCY|OVERLOADED|MISCONF"
    code = rf"\b(?:[a-z]+(?:_[a-z]+)+|requirepass|{commands})\b|(?<= )/[a-z]+|\d+(?:\.\d+){{3}}(?::\d+)?|\[::\]"
    return re.sub(rf"(?<!\w)'([^']+)'(?!\w)|{code}", lambda m: f"`{m[1] or m[0]}`", text)


def render_setting(s: Setting) -> str:
    default = markdown(s.default) if " " in s.default or s.default == "none" else f"`{s.default}`"
    limits = ", from `{}` to `{}`".format(*s.range.split(" to ")) if s.range else ""
    facts = f"- Type: {s.type}{limits}\n- Default: {default}\n- Belongs to: {s.owner}"
    return f"### `{s.name}`\n\n{wrap(markdown(s.description))}\n\n{facts}"


def render_index(groups: dict[str, list[Setting]]) -> str:
    items = (f"**{heading}:** " + ", ".join(f"[`{s.name}`](#{s.name})" for s in settings)
             for heading, settings in groups.items())
    return "\n".join(map(list_item, items))


def render_parameters() -> tuple[str, str]:
    """Return the table rows of the Redis parameters that follow a setting, and of those that have a fixed value."""
    source = (generate.TOP / "node" / "server" / "commands" / "config_parameters.c").read_text(encoding="utf-8")
    aliases, fixed = [], []
    for name, kind, value in re.findall(r'\{"([\w-]+)", (FROM_\w+),\s+(.+?)\},', source):
        if value == "SAVER_FILE":
            header = (generate.TOP / "node" / "server" / "member" / "backup" / "saver.h").read_text(encoding="utf-8")
            value = re.findall(r'#define SAVER_FILE (".*")', header)[0]
        shown = f"`{value[1:-1]}`" if value != '""' else "empty"
        if kind == "FROM_SETTING" or kind in DERIVED:
            aliases.append(f"| `{name}` | {DERIVED.get(kind, shown)} |")
        else:
            fixed.append(f"| `{name}` | {shown} |")
    return "\n".join(aliases), "\n".join(fixed)


def render() -> dict[str, str]:
    groups = read_groups()
    check_sample_file([s for settings in groups.values() for s in settings])
    aliases, fixed = render_parameters()
    sections = (f"## {heading}\n\n" + "\n\n".join(map(render_setting, group)) for heading, group in groups.items())
    return {"settings.md": generate.template("settings").format(
        index=render_index(groups), aliases=aliases, fixed=fixed, settings="\n\n".join(sections))}
