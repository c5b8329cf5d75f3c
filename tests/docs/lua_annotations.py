"""Read the `---` annotations of the Lua client.

A public function has a description, a paragraph that starts with "Returns", one example in a `lua` block, and a @param
line for each parameter. A `text` block replaces the syntax that is derived from the parameters. A description that
starts with "Alias: use ..." lists the function among the aliases. In an example, `--> text` is a line of
expected output, which tests/lua/test_reference_live.lua checks."""
import re
from dataclasses import dataclass, field
from pathlib import Path

ALIAS = "Alias: use "
BLOCK = re.compile(r"((?:^ *---.*\n)+)(.*)", re.MULTILINE)
# The tables that hold public functions.
PUBLIC = "s|module|lock|tx|semaphore|election|latch|barrier|circuit|queue|job|batch|w|step|control|workflow|schedule"
DEFINITION = re.compile(rf" *(?:function ({PUBLIC})\.(\w+)\((.*)\)|(s)\.(\w+) = s\.\w+)$")
CODE = re.compile(r"^```(\w+)\n(.*?)\n```$", re.MULTILINE | re.DOTALL)
# A type has spaces only inside brackets, and after the colon of a function type.
TYPE = r"(?:\{.*?\}|<.*?>|\(.*?\)(?:: )?|\S)+"
ITEM = re.compile(rf"@(?:param|field) ([\w.]+)(\??) ({TYPE}) ?(.*)")


class Undocumented(Exception):
    """The annotations are incomplete."""


@dataclass
class Item:
    """A parameter or a field."""
    name: str
    is_optional: bool
    type: str
    text: str


@dataclass
class Function:
    name: str
    file: str
    prose: str
    example: str
    syntax: str  # Empty for an alias.
    parameters: list[Item]
    result_types: list[str]


@dataclass
class Module:
    functions: dict[str, Function] = field(default_factory=dict)
    classes: dict[str, list[Item]] = field(default_factory=dict)
    codes: dict[str, str] = field(default_factory=dict)


def items_of(lines: list[str]) -> list[Item]:
    return [Item(m[1], m[2] == "?", m[3], m[4]) for m in map(ITEM.fullmatch, lines) if m]


def syntax_of(name: str, parameters: list[Item]) -> str:
    required = ", ".join(p.name for p in parameters if not p.is_optional)
    optional = [p.name for p in parameters if p.is_optional]
    rest = "".join(f" [, {p}" for p in optional) + "]" * len(optional)
    return f"{name}({required}{rest if required else rest.replace(' [, ', '[', 1)})"


def function_of(file: str, definition: re.Match[str], lines: list[str]) -> Function:
    owner, is_alias = definition[1] or definition[4], definition[4] is not None
    name = f"{'state' if owner in ('s', 'module') else owner}.{definition[2] or definition[5]}"
    text = "\n".join(line for line in lines if not line.startswith("@"))
    blocks, prose, parameters = dict(CODE.findall(text)), CODE.sub("", text).strip(), items_of(lines)
    if "lua" not in blocks:
        raise Undocumented(f"{name} has no example")
    if not is_alias and "\n\nReturns " not in prose:
        raise Undocumented(f"{name} needs a description, followed by a paragraph that starts with 'Returns'")
    if ", ".join(p.name for p in parameters) != (definition[3] or ""):
        raise Undocumented(f"the @param lines of {name} do not match its parameters ({definition[3]})")
    syntax = "" if is_alias else blocks.get("text", syntax_of(name, parameters))
    shown = [p for p in parameters if p.name in re.findall(r"\w+", syntax.partition("(")[2])]
    results = [line.split()[1] for line in lines if line.startswith("@return ")]
    return Function(name, file, prose, blocks["lua"], syntax, shown, results)


def read_file(path: Path, module: Module) -> None:
    source = path.read_text(encoding="utf-8")
    module.codes.update(re.findall(r'^---\| "(\w+)"(?: # )?(.*)', source, re.MULTILINE))
    for comment, following in BLOCK.findall(source):
        lines = [re.sub(r"^ *--- ?", "", line) for line in comment.splitlines()]
        if lines[0].startswith("@class "):
            module.classes.setdefault(lines[0].split()[1].rstrip(":"), []).extend(items_of(lines))
        elif definition := DEFINITION.match(following):
            function = function_of(path.name, definition, lines)
            module.functions[function.name] = function


def read_module(directory: Path) -> Module:
    module = Module()
    paths = [path for path in directory.glob("state/**/*.lua") if path.parent.name != "transport"]
    for path in [directory / "holdfast.lua", *sorted(paths, key=lambda path: path.name)]:
        read_file(path, module)
    return module
