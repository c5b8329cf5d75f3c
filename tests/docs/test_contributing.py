#!/usr/bin/python3
"""Follows the worked examples of docs/internals/contributing.md, and runs the result against a node.

The examples are applied to copies of the files that the page names. Only those copies are compiled, with the flags of
the build in HOLDFAST_BUILD. They are linked ahead of the build's libraries, so they replace their originals."""
import json
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

TOP = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(TOP / "tests" / "harness"))
import cluster  # noqa: E402
import levels  # noqa: E402
import lua_programs  # noqa: E402
from cluster import Cluster, Failed, expect  # noqa: E402
from manual_blocks import FENCE  # noqa: E402

PAGE = "docs/internals/contributing.md"
BUILD = Path(cluster.BUILD).resolve()


class Page:
    """The page, which is read from top to bottom."""

    def __init__(self):
        self.rest = (TOP / PAGE).read_text(encoding="utf-8")

    def next_block(self):
        return next((block for block in FENCE.finditer(self.rest) if block["language"] != "sh"), None)

    def mentions(self, *names):
        """Checks that these names appear before the next example."""
        block = self.next_block()
        prose = self.rest[:block.start()] if block else self.rest
        for name in names:
            expect(f"`{name}`" in prose, "%s no longer mentions `%s` where this test expects it", PAGE, name)

    def code_for(self, path):
        """Returns the next example, which must be for this file."""
        self.mentions(path)
        block = self.next_block()
        expect(block, "%s has no example for %s", PAGE, path)
        self.rest = self.rest[block.end():]
        return block["code"]


class Copy:
    """A directory with the changed files, and the programs that are built from them."""

    def __init__(self, directory):
        self.dir = Path(directory)
        shutil.copytree(BUILD / "lua", self.dir / "lua")
        entries = json.loads((BUILD / "compile_commands.json").read_text(encoding="utf-8"))
        self.commands = {Path(e["file"]).resolve(): e["command"] for e in entries if "/hf_" in e["command"]}

    def current(self, path):
        return self.dir / path if (self.dir / path).exists() else TOP / path

    def write(self, path, text):
        (self.dir / path).parent.mkdir(parents=True, exist_ok=True)
        (self.dir / path).write_text(text, encoding="utf-8")

    def insert(self, path, code, before):
        """Inserts code before the last match of a pattern."""
        text = self.current(path).read_text(encoding="utf-8")
        found = list(re.finditer(before, text, re.MULTILINE))
        expect(found, "%s has no %r, before which the example belongs", path, before)
        self.write(path, text[:found[-1].start()] + code + text[found[-1].start():])

    def compile(self, path):
        """A new file gets the flags of another file in its directory."""
        original = TOP / path
        model = original if original.exists() else next(f for f in self.commands if f.parent == original.parent)
        compiler, *flags = shlex.split(self.commands[model])
        output = self.dir / (path.replace("/", "_") + ".o")
        run(compiler, "-I", self.dir, *flags[:flags.index("-o")], "-o", output, "-c", self.current(path))
        return output

    def build(self, program, paths):
        with ThreadPoolExecutor(2) as pool:
            objects = list(pool.map(self.compile, paths))
        linker, *words = shlex.split(run("ninja", "-t", "commands", "-s", program).split("&&")[1])
        words[words.index("-o") + 1] = self.dir / program
        run(linker, *objects, *(word for word in words if "--dependency-file" not in str(word)))


def run(*command, status=0):
    done = subprocess.run(command, cwd=BUILD, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    expect(done.returncode == status, f"{command[0]} exited with {done.returncode}, not {status}:\n{done.stdout}")
    return done.stdout


def add_command(page, copy):
    header, ops, table = "store/codec/command.h", "store/ops/strings.c", "node/server/commands/strings.c"
    page.mentions("OP_CHOP", header, "OP_END")
    copy.insert(header, "    OP_CHOP,\n", before=r"^    OP_END,")
    copy.insert(ops, page.code_for(ops), before=r"^const struct op_row ")
    copy.insert(ops, page.code_for(ops), before=r"^    \{0\},")
    copy.insert(table, page.code_for(table), before=r"^    \{NULL\},")
    sources = (path for name in ("store", "node") for path in (TOP / name).rglob("*.c"))
    count_ops = {str(path.relative_to(TOP)) for path in sources if re.search(rb"\bOP_END\b", path.read_bytes())}
    copy.build("holdfastd", {ops, table} | count_ops)


def add_cli_command(page, copy):
    source, listing = "node/cli/keys/cmd_chop.c", "node/cli/commands.c"
    copy.write(source, page.code_for(source))
    page.mentions("chop_command", listing)
    copy.insert(listing, "chop_command, ", before=r"(?<=^extern const struct ctl_command )")
    copy.insert(listing, "    &chop_command,\n", before=r"^\};")
    copy.build("holdfast", {source, listing})


def add_lua_function(page, copy):
    source, listing = "lua/state/data/counters.lua", "lua/state/session/pages.lua"
    copy.insert(source, page.code_for(source), before=r"^end$")
    page.mentions("chop", listing)
    copy.insert(listing, "chop ", before=r'(?<="state\.data\.counters"\] = ")')


def check_command(node):
    node.call("SET", "word", "abc", "EX", 86400)
    expect([node.call("CHOP", "word"), node.call("GET", "word")] == [2, b"ab"], "CHOP did not remove the last byte")
    expect(node.call("TTL", "word") > 0, "CHOP removed the TTL")
    expect([node.call("CHOP", "missing"), node.call("EXISTS", "missing")] == [0, 0], "CHOP created a key")


def check_cli_command(node, program):
    chop = (program, "--nodes", node.address(), "--timeout", "60", "chop", "word")
    node.call("SET", "word", "abc")
    expect(run(*chop, "--at-least", "2") == "2\n", "holdfast chop did not print the new length")
    run(*chop, "--at-least", "2", status=1)
    run(*chop, "--at-least", "1001", status=2)
    expect("--at-least N" in run(program, "help", "chop"), "the help of holdfast chop lacks the option")


def check_lua_function(c, copy):
    example = re.search(r"```lua\n((?: *--- .*\n)+?) *--- ```\n(?: *---.*\n)* *function s\.chop",
                        (copy.dir / "lua/state/data/counters.lua").read_text(encoding="utf-8"))
    expect(example, "the annotations of state.chop have no example")
    program = re.sub(r"(?m)^ *--- ", "", example[1])
    printed = lua_programs.run(c, program, build=str(copy.dir), HOLDFAST_TIMEOUT="60")
    expect(printed.splitlines() == re.findall(r"--> (.*)", program), "the example of state.chop printed %r", printed)


def main():
    with tempfile.TemporaryDirectory() as directory:
        page, copy = Page(), Copy(directory)
        add_command(page, copy)
        add_cli_command(page, copy)
        add_lua_function(page, copy)
        expect(not page.next_block(), "%s has an example that this test does not follow", PAGE)
        c = Cluster(1, segment_bytes="8m", disk_reserve_bytes="8m")
        c.nodes[0].prefix = ["sh", "-c", 'shift; exec "$0" "$@"', str(copy.dir / "holdfastd")]
        with c:
            node = levels.wait_level(c)
            check_command(node)
            check_cli_command(node, copy.dir / "holdfast")
            check_lua_function(c, copy)


if __name__ == "__main__":
    try:
        main()
    except Failed as e:
        sys.exit(f"FAIL {e}")
