"""The help of `holdfast`: it fits a terminal, covers every command and option, and its examples work."""
import os
import re
import subprocess
import tempfile

from cluster import HOLDFAST, PATIENCE, Cluster, expect
from fakes import fakes
from help_pages import Page, command_pages, read_page

USAGE = 2
# These examples need other nodes, a past, or a particular session, lock or step. All others must succeed on one node.
NEED_MORE = re.compile(r"holdfast (member (?!list|token|relocate)|leader|drain|session (info|close)|lock (info|break)"
                       r"|rolling-restart --restart|setup (start|stop|restart)|workflow skip"
                       r"|revert --prefix|get \S+ --at)")


def tool(*words: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([HOLDFAST, *words], capture_output=True, text=True, check=False)


def examples() -> list[str]:
    """In the order of the help, so that an example can use the keys and files of earlier ones."""
    return [line for page in command_pages() if len(page.words) == 1 for line in page.terms("Examples")]


def run_example(line: str, nodes: str, directory: str) -> subprocess.CompletedProcess[str]:
    path = os.path.dirname(os.path.abspath(HOLDFAST)) + os.pathsep + os.environ["PATH"]
    return subprocess.run(["bash", "-o", "pipefail", "-c", line], env=dict(os.environ, PATH=path, HOLDFAST_NODES=nodes),
                          cwd=directory, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False,
                          timeout=120 * PATIENCE, umask=0o022)


def test_every_page_is_complete_and_fits() -> None:
    overview, pages = read_page(), command_pages()
    check_completion(overview, pages)
    for page in [overview] + pages:
        wide = [line for line in page.text.splitlines() if len(line) > 80]
        expect(not wide, "help %s is wider than 80 columns: %s", page.words, wide)
        expect(tool(*page.words, "--help").stdout == page.text, "%s --help differs from help", page.words)
        expect(page.terms("Exit status"), "help %s has no exit statuses", page.words)
    for page in pages:
        name = " ".join(("holdfast",) + page.words)
        expect(any(name in line for line in page.terms("Examples")), "help %s has no example of itself", page.words)
    expect(tool("help", "member", "nonsense").returncode == USAGE, "help accepts an unknown subcommand")


def check_completion(overview: Page, pages: list[Page]) -> None:
    """Everything that completion offers has help."""
    offers = re.findall(r"^    ([a-z][a-z-]*)\) words='([^']*)'", tool("completion", "bash").stdout, re.M)
    expect({name for name, _ in offers} == {page.words[0] for page in pages}, "the commands are %s", offers)
    for name, options in offers:
        terms = overview.terms("Global options") + [t for p in pages if p.words[0] == name for t in p.terms("Options")]
        missing = set(options.split()) - set(" ".join(terms).split())
        expect(not missing, "help %s does not describe %s", name, missing)


def test_examples_run() -> None:
    """An example that needs more must be a valid command line. It runs against a node that rejects every request."""
    with Cluster(1) as c, fakes(None) as (fake,), tempfile.TemporaryDirectory() as directory:
        fake.answer = lambda args: b"-NOPERM this user may do nothing\r\n"
        for line in examples():
            needs_more = NEED_MORE.match(line)
            done = run_example(line, fake.address() if needs_more else c.addresses(), directory)
            is_valid = done.returncode not in (USAGE, 127) and "Usage:" not in done.stderr
            expect(is_valid and (needs_more or done.returncode == 0), "%s", done)
