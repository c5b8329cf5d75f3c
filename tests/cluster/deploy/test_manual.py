"""Runs the examples of the README, the tutorial, the concepts and the guides against real nodes, as they are written.

Each page is a test with a new cluster, a new directory and one shell, so a block may depend on the blocks before it.
The ports 7401 to 7403 are replaced by those of the cluster. The directory has `build` and `run/nN.pid` as after
deploy/run, and HOLDFAST_NODES and the search paths are set. A page may end a node with kill -9.

    lua, python   a complete program, which must exit with status 0
    js            the same, but run by test_ioredis: these blocks must not depend on blocks in other languages
    sh            commands for the page's shell; none may fail
    console       a transcript. Each `$ ` command must print the lines below it, and must exit with status 0 unless the
                  next command is `echo $?`. A command continues after a trailing \\, | or &&, and through a here-document
    text          the output of the block before it, if nothing is between the two, or only a paragraph that ends with
                  "prints:" or "Output:"

Output is compared without regard to blank lines or the width of white space. In the shown output, `...` matches any part
of a line, or any number of lines if it is alone on its line. Comments directly before a block change how it is run:

    <!-- test: skip REASON -->            do not run it
    <!-- test: save FILE -->              save it in the directory of every page; a block that runs must use the file
    <!-- test: numbers vary -->           any number matches a shown number, such as a token or a session id
    <!-- test: output varies -->          do not compare the output
    <!-- test: any status -->             do not check the exit status
    <!-- test: setup COMMAND -->          first run a shell command that the reader does not see
    <!-- test: restart NAME=VALUE... -->  then restart the nodes with these settings; {dir} is the page's directory

HOLDFAST_MANUAL_PYTHON names another interpreter, to try another version of redis-py."""
import contextlib
import glob
import os
import re
import signal
import sys
from collections.abc import Callable, Iterator

from cluster import BUILD, TOP, Cluster, Failed, expect
from manual_blocks import Block, matches, parse, transcript
from manual_shell import Shell
from npm_packages import NODE_MODULES, need_npm_package
from python_programs import PACKAGE

PAGES = ("README.md", "docs/start.md", "docs/concepts/*.md", "docs/guides/*.md")
NOT_RUN = (
    "docs/guides/lock-libraries.md",  # tests/libraries/run.py runs its examples.
    "docs/guides/other-languages.md",  # test_other_languages.py runs its examples.
    "docs/guides/queue-libraries.md",  # tests/libraries/run.py runs its examples.
)
FIRST_PORT = 7401
BUILD_DIR = os.path.abspath(BUILD)
PYTHON = os.environ.get("HOLDFAST_MANUAL_PYTHON", sys.executable)
PROGRAMS = {
    "lua": ("example.lua", "lua5.4 example.lua"),
    "python": ("example.py", "python3 example.py"),
    "js": ("example.js", "node example.js"),
}
TESTED_APART = ("js",)


def read_pages() -> dict[str, str]:
    pages = {}
    for name in sorted(name for pattern in PAGES for name in glob.glob(pattern, root_dir=TOP) if name not in NOT_RUN):
        with open(os.path.join(TOP, name), encoding="utf-8") as f:
            pages[name] = f.read()
    return pages


def all_blocks() -> list[Block]:
    return [block for name, text in read_pages().items() for block in parse(name, text)]


class Reader:
    """Follows the manual in a directory that looks like a source tree after deploy/run."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.dir = os.path.join(cluster.dir, "reader")
        self.ports = {str(FIRST_PORT + i): str(node.port) for i, node in enumerate(cluster.nodes)}
        for name in ("run", "bin"):
            os.makedirs(os.path.join(self.dir, name))
        os.symlink(BUILD_DIR, self.dir + "/build")
        self.save("bin/python3", '#!/bin/sh\nexec "%s" "$@"\n' % PYTHON)
        self.save_pids()
        for block in all_blocks():
            if "save" in block.directives:
                self.save(block.directives["save"], self.with_real_ports(block.code))
        self.shell = Shell(self.dir, self.environment())

    def environment(self) -> dict[str, str]:
        inherited = {name: value for name, value in os.environ.items() if not name.startswith(("HOLDFAST_", "REDISCLI_"))}
        return dict(inherited, PATH="%s/bin:%s:%s" % (self.dir, BUILD_DIR, os.environ["PATH"]), TERM="dumb", NO_COLOR="1",
                    HOLDFAST_NODES=self.cluster.addresses(), LUA_PATH=BUILD_DIR + "/lua/?.lua;;", LUA_CPATH=BUILD_DIR + "/lua/?.so;;",
                    PYTHONPATH=PACKAGE, NODE_PATH=NODE_MODULES)

    def save(self, name: str, text: str) -> None:
        path = os.path.join(self.dir, name)
        with open(path, "w", encoding="utf-8") as f:
            f.write(text)
        os.chmod(path, 0o755)

    def save_pids(self) -> None:
        for node in self.cluster.nodes:
            self.save("run/n%d.pid" % node.id, "%d\n" % node.process.pid)

    def with_real_ports(self, text: str) -> str:
        return re.sub(r"\b\d{4}\b", lambda number: self.ports.get(number[0], number[0]), text)

    def restart(self, settings: str) -> None:
        self.forget_killed_nodes()
        self.cluster.end_processes()
        for setting in settings.replace("{dir}", self.dir).split():
            name, value = setting.split("=", 1)
            self.cluster.settings[name.replace("_", "-")] = value
        self.cluster.start()
        self.save_pids()

    def forget_killed_nodes(self) -> None:
        for node in self.cluster.nodes:
            if node.process is not None and node.process.poll() == -signal.SIGKILL:
                node.process = None

    def check(self, block: Block, command: str, shown: str | None, may_fail: bool = False) -> None:
        status, output = self.shell.run(block.where, self.with_real_ports(command))
        expect(status == 0 or may_fail or "any status" in block.directives, "%s: exit status %d of\n%s\n%s", block.where, status, command, output)
        if shown is not None and "output varies" not in block.directives:
            expect(matches(self.with_real_ports(shown), output, "numbers vary" in block.directives),
                   "%s: %s\nprinted:\n%s\nbut the page shows:\n%s", block.where, command, output, shown)

    def follow(self, block: Block) -> None:
        if "setup" in block.directives:
            self.check(block, block.directives["setup"], None)
        if "restart" in block.directives:
            self.restart(block.directives["restart"])
        if block.language == "console":
            steps = transcript(block)
            for (command, shown), (following, _) in zip(steps, steps[1:] + [("", "")]):
                self.check(block, command, shown, may_fail=following.startswith("echo $?"))
        elif block.language == "sh":
            self.check(block, block.code, block.output)
        else:
            name, command = PROGRAMS[block.language]
            self.save(name, self.with_real_ports(block.code))
            self.check(block, command, block.output)


@contextlib.contextmanager
def new_reader() -> Iterator[Reader]:
    with Cluster() as cluster, contextlib.closing((reader := Reader(cluster)).shell):
        yield reader
        reader.forget_killed_nodes()


def follow(blocks: list[Block]) -> str:
    if blocks:
        with new_reader() as reader:
            for block in blocks:
                reader.follow(block)
    return "%d blocks" % len(blocks)


def add_page_test(page: str) -> None:
    def test() -> str:
        return follow([block for block in parse(page, read_pages()[page]) if block.is_run() and block.language not in TESTED_APART])

    # run.py sends a test to its worker process by name.
    test.__name__ = test.__qualname__ = "test_" + re.sub(r"\W", "_", page.removeprefix("docs/").removesuffix(".md").lower())
    globals()[test.__name__] = test


for page_name in read_pages():
    add_page_test(page_name)


def test_ioredis() -> str:
    need_npm_package("ioredis")
    return follow([block for block in all_blocks() if block.is_run() and block.language == "js"])


def test_saved_files_are_used() -> None:
    blocks = all_blocks()
    names = [block.directives["save"] for block in blocks if "save" in block.directives]
    expect(len(names) == len(set(names)), "two blocks are saved under one name: %s", names)
    for name in names:
        stem = os.path.splitext(name)[0]
        is_used = any(block.is_run() and stem in block.code for block in blocks)
        expect(is_used, "no example uses %s", name)


def is_rejected(action: Callable[[], object]) -> bool:
    try:
        action()
    except Failed:
        return True
    return False


def test_wrong_examples_fail() -> None:
    wrong_pages = [
        "```console\n$ echo 1\n2\n```",
        "```console\n$ echo unexpected\n```",
        "```console\n$ false\n```",
        "```console\n$ false\n$ echo $?\n0\n```",
        "<!-- test: numbers vary -->\n```console\n$ echo token x\ntoken 1\n```",
        "```sh\nfalse\ntrue\n```",
        "```lua\nerror('wrong')\n```",
        "1. In a list:\n\n   ```lua\n   print(1)\n   ```\n\n   The program prints:\n\n   ```text\n   2\n   ```",
        "<!-- test: skip -->\n```sh\ntrue\n```",
        "<!-- test: any status -->\nProse.\n```sh\ntrue\n```",
    ]
    with new_reader() as reader:
        for text in wrong_pages:
            expect(is_rejected(lambda: reader.follow(parse("page", text)[0])), "this page passes:\n%s", text)
        reader.follow(parse("page", "```console\n$ false\n$ echo $?\n1\n$ seq 11 14\n1...\n...\n14\n```")[0])
