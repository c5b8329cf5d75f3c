"""Render docs/reference/lua.md and the pages in docs/reference/lua from the annotations in lua/ and templates/lua.md.

lua_annotations.py describes the annotations. A line of the template can be one of these directives:

    {{page TOPIC}}       begins the page lua/TOPIC.md
    {{index}}            the pages with their functions
    {{conventions}}      the Markdown sections at the top of lua/holdfast.lua
    {{codes}}            the table of error codes
    {{calls NAME...}}    these functions
    {{files FILE...}}    the current functions of these files that no {{calls}} names
    {{fields CLASS}}     the fields of a class; other classes appear with the first function that uses them
    {{aliases}}          the aliases
"""
import os
import re
import subprocess

import layout
from cluster import BUILD
from generate import HERE, TOP, template
from lua_annotations import ALIAS, Function, Item, Module, Undocumented, read_module
from topics import assemble

DIRECTIVE = re.compile(r"^\{\{(\w+)(.*)\}\}$", re.MULTILINE)
PAGE = re.compile(r"^\{\{page ([\w-]+)\}\}\n+", re.MULTILINE)
NOTE = "Part of the [Lua reference](lua.md), which explains the errors, durations and value types."
CLASS = re.compile(r"holdfast\.\w+")
# The conventions describe these types, so a parameter of such a type needs no description.
CONVENTIONAL = {"holdfast.Key", "holdfast.Value", "holdfast.Fence"}
TYPE_NAMES = {"holdfast.Key": "string", "holdfast.Value": "any value", "holdfast.Lock": "lock object",
              "string[]": "array of strings", "holdfast.Key[]": "array of strings"}


def exported_functions() -> set[str]:
    paths = {"LUA_PATH": f"{TOP}/lua/?.lua;{TOP}/tests/lua/?.lua", "LUA_CPATH": f"{BUILD}/lua/?.so"}
    return set(subprocess.check_output(["lua5.4", HERE / "lua_exports.lua"], env=os.environ | paths, text=True).split())


def wrap(text: str, first: str = "", rest: str = "") -> str:
    """Wrap a paragraph without breaking its inline code."""
    glued = re.sub(r"`[^`]*`", lambda span: span[0].replace(" ", layout.GLUE), " ".join(text.split()))
    return layout.wrap(glued, first, rest)


def reflow(markdown: str) -> str:
    """Wrap paragraphs and list items, and leave tables alone."""
    def paragraph(text: str) -> str:
        if text.startswith("- "):
            return "\n".join(wrap(item, "- ", "  ") for item in text[2:].split("\n- "))
        return text if text.startswith("|") else wrap(text)
    return "\n\n".join(map(paragraph, re.split(r"\n\n+", markdown.strip())))


def link(name: str) -> str:
    return f"[`{name}`](#{name.replace('.', '')})"


def type_name(annotation: str) -> str:
    """Return a type in the reader's terms: the page does not use the names of classes."""
    annotation = re.sub(r"table<[^>]*>", "table", annotation)
    parts = re.sub(r'"\w+"', "string", re.sub(r"fun\(.*", "function", annotation)).split("|")
    return " or ".join(dict.fromkeys(TYPE_NAMES.get(part, CLASS.sub("table", part)) for part in parts))


def bullet(item: Item, indent: str = "", suffix: str = "") -> str:
    text = f"`{item.name}` ({type_name(item.type)})" + (f": {item.text}." if item.text else ":")
    return wrap(f"{text} {suffix}", indent + "- ", indent + "  ")


class Renderer:
    def __init__(self, module: Module, text: str) -> None:
        self.module = module
        directives = DIRECTIVE.findall(text)
        self.named = {name for verb, names in directives if verb == "calls" for name in names.split()}
        self.described = CONVENTIONAL | {name.strip() for verb, name in directives if verb == "fields"}
        self.first_users: dict[str, str] = {}
        self.rendered: list[str] = []
        self.index: list[str] = []

    def fields(self, name: str, indent: str = "") -> str:
        for item in self.module.classes[name]:
            if not item.text:
                raise Undocumented(f"the field {item.name} of {name} has no description")
        return "\n".join(bullet(item, indent) for item in self.module.classes[name])

    def class_in(self, annotation: str) -> str | None:
        """Return the class with fields that a type refers to, unless the template describes that class."""
        names = CLASS.findall(annotation)
        return next((name for name in names if self.module.classes.get(name) and name not in self.described), None)

    def parameter(self, function: Function, item: Item) -> str:
        name = self.class_in(item.type)
        if name is None and not item.text:
            raise Undocumented(f"the parameter {item.name} of {function.name} has no description")
        if name is None:
            return bullet(item)
        first = self.first_users.setdefault(name, function.name)
        if first != function.name:
            return bullet(item, suffix=f"{'See' if item.text else 'see'} {link(first)}.")
        return bullet(item) + "\n" + self.fields(name, "    ")

    def function(self, function: Function) -> str:
        self.rendered.append(function.name)
        description, returns, results = function.prose.partition("\n\nReturns ")
        parameters = [p for p in function.parameters if p.text or p.type not in CONVENTIONAL]
        result_class = self.class_in(" ".join(function.result_types))
        parts = [f"## {function.name}",
                 function.syntax and f"```text\n{function.syntax}\n```",
                 reflow(description),
                 "\n".join(self.parameter(function, p) for p in parameters),
                 reflow(returns + results),
                 result_class and "The table has these fields:\n\n" + self.fields(result_class),
                 f"```lua\n{function.example}\n```"]
        return "\n\n".join(part for part in parts if part)

    def functions_for(self, verb: str, arguments: list[str]) -> list[Function]:
        functions = self.module.functions
        if verb == "calls":
            return [functions[name] for name in arguments]
        if verb == "aliases":
            return [f for _, f in sorted(functions.items()) if f.prose.startswith(ALIAS)]
        chosen = [f for file in arguments for f in functions.values() if f.file == file]
        return [f for f in chosen if f.name not in self.named and not f.prose.startswith(ALIAS)]

    def expand(self, directive: re.Match[str]) -> str:
        verb, arguments = directive[1], directive[2].split()
        if verb == "index":
            return "\n".join(self.index)
        if verb == "conventions":
            return conventions()
        if verb == "codes":
            return code_table(self.module.codes)
        if verb == "fields":
            return self.fields(arguments[0])
        return "\n\n".join(map(self.function, self.functions_for(verb, arguments)))

    def topic(self, name: str, text: str) -> str:
        """Expand the template of a page, and add the page to the index."""
        first, title = len(self.rendered), text.partition("\n")[0].removeprefix("# ")
        text = DIRECTIVE.sub(self.expand, text)
        links = ", ".join(map(link, self.rendered[first:]))
        page = f"[{title}](lua/{name}.md)"
        self.index.append(layout.list_item(f"**{page}:** {links}" if links else f"**{page}**"))
        return text


def conventions() -> str:
    header = (TOP / "lua" / "holdfast.lua").read_text(encoding="utf-8").partition("\n\n")[0]
    text = re.sub(r"^-- ?", "", header, flags=re.MULTILINE)
    return reflow(text[text.index("## "):])


def code_table(codes: dict[str, str]) -> str:
    if not all(codes.values()):
        raise Undocumented("every value of holdfast.Code needs a description")
    return "\n".join(["| Code | Meaning |", "| --- | --- |", *(f"| `{c}` | {text} |" for c, text in codes.items())])


def check_subset(names: set[str], others: set[str], problem: str) -> None:
    if names - others:
        raise Undocumented(f"{', '.join(sorted(names - others))}: {problem}")


def render() -> dict[str, str]:
    module, exported, text = read_module(TOP / "lua"), exported_functions(), template("lua")
    check_subset(exported, set(module.functions), "exported, but not documented")
    check_subset(set(module.functions), exported, "documented, but not listed by tests/docs/lua_exports.lua")
    renderer, (entry, *parts) = Renderer(module, text), PAGE.split(text)
    topics = {name: renderer.topic(name, part) for name, part in zip(parts[::2], parts[1::2])}
    check_subset(exported, set(renderer.rendered), "on no page of tests/docs/templates/lua.md")
    return assemble("lua", DIRECTIVE.sub(renderer.expand, entry), topics, NOTE)
