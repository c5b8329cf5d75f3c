"""No script in deploy/ and no subcommand does anything when it gets --help, an unknown option or too few arguments."""
import os
import pathlib
import select
import socket
import subprocess
import tempfile

from certs import WAIT_S
from cluster import HOLDFAST, TOP, expect
from help_pages import command_pages

# Without arguments, these do what their help says.
HAVE_A_DEFAULT = ("build-site", "run", "test", "package", "rockspec")


def status_of(words, directory, **variables):
    done = subprocess.run(words, cwd=directory, env=dict(os.environ, **variables), stdin=subprocess.DEVNULL, capture_output=True, timeout=WAIT_S)
    expect(done.stdout if done.returncode == 0 else done.stderr, "%s has printed nothing", words)
    return done.returncode


def test_scripts():
    scripts = [p for p in pathlib.Path(TOP, "deploy").rglob("*") if p.is_file() and os.access(p, os.X_OK) and not p.suffix]
    expect(len(scripts) >= 9, "scripts are missing: %s", scripts)
    with tempfile.TemporaryDirectory() as directory, socket.create_server(("127.0.0.1", 0)) as node:
        os.mkdir(directory + "/n1")
        variables = dict(HOLDFAST=HOLDFAST, HOLDFAST_RUN_DIR=directory, HOLDFAST_NODES="127.0.0.1:%d" % node.getsockname()[1])
        for script in scripts:
            words = [script, "clean"] if script.name == "run" else [script]
            expect(status_of([*words, "--help"], directory, **variables) == 0, "%s --help", script)
            expect(status_of([*words, "--dry-run"], directory, **variables) in (1, 2), "%s --dry-run", script)
            expect(script.name in HAVE_A_DEFAULT or status_of(words, directory, **variables) in (1, 2), "%s without arguments", script)
            expect(os.listdir(directory) == ["n1"] and not select.select([node], [], [], 0)[0], "%s has done something", script)


def test_backup_does_not_take_help_for_a_file():
    with tempfile.TemporaryDirectory() as directory, socket.create_server(("127.0.0.1", 0)) as node:
        status = status_of([HOLDFAST, "--nodes", "127.0.0.1:%d" % node.getsockname()[1], "backup", "help"], directory)
        expect(status == 2 and not select.select([node], [], [], 0)[0], "the command has begun a backup")


def test_subcommands_slow():
    with tempfile.TemporaryDirectory() as directory, socket.create_server(("127.0.0.1", 0)) as node:
        for page in command_pages():
            words = [HOLDFAST, "--nodes", "127.0.0.1:%d" % node.getsockname()[1], *page.words]
            needs_arguments = all(form.split()[1 + len(page.words):][:1] and not form.endswith("]") for form in page.usage)
            first = [] if page.words == ("call",) else ["1"]  # `call` takes no option after its first argument.
            cases = [(["--help"], 0), ([*first, "-h"], 0), ([*first, "--bogus"], 2)] + [([], 2)] * needs_arguments
            for arguments, status in cases:
                expect(status_of(words + arguments, directory) == status, "%s %s", page.words, arguments)
            expect(not os.listdir(directory) and not select.select([node], [], [], 0)[0], "%s has done something", page.words)
