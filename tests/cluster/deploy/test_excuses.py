"""An example of the last release is excused only with its entry in the changelog, alone, and while it is broken."""
import contextlib
import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path

from cluster import TOP, Failed, expect
from excuses import ExcusedExample, apply_excuses, check_names, read_excuses
from releases import LAST, release_build

CHANGELOG = f"""# Changelog
## Next
### Breaking changes
#### Renamed
```sh
# A comment is no heading.
```
#### Removed
### New
#### Added
## {LAST}
### Breaking changes
#### Earlier
"""
PLANTED = os.path.join("docs", "guides", "planted.md")
# The first two examples are broken in the same way. The third needs both.
PAGE = """# Planted

```sh
holdfast old-set a 1
```

```sh
holdfast old-set b 2
```

```sh
holdfast get a; holdfast get b
```

```text
1
2
```
"""
FIRST, SECOND, THIRD = 3, 7, 11


def excuse(line: int, old: str = "old-set", new: str = "set", title: str = "Renamed") -> str:
    return f'[[example]]\nat = "{PLANTED}:{line}"\nchangelog = "{title}"\nedits = [["{old}", "{new}"]]\n'


@contextlib.contextmanager
def workspace() -> Iterator[Path]:
    with tempfile.TemporaryDirectory() as directory:
        Path(directory, "CHANGELOG.md").write_text(CHANGELOG)
        yield Path(directory)


def failure_of(action: Callable[[], object]) -> str:
    try:
        action()
    except Failed as error:
        return str(error)
    return ""


def edited_page(excuses: str) -> str:
    with workspace() as directory:
        (directory / PLANTED).parent.mkdir(parents=True)
        (directory / PLANTED).write_text(PAGE)
        (directory / "excuses.toml").write_text(excuses)
        apply_excuses(read_excuses(directory / "excuses.toml", directory / "CHANGELOG.md").examples, directory)
        return (directory / PLANTED).read_text()


def expect_rejected(excuses: str, says: str) -> None:
    failure = failure_of(lambda: edited_page(excuses))
    expect(says in failure, "%s: expected %r, got %r", excuses, says, failure)


def test_the_excuses_have_their_entries_and_fit_the_release() -> None:
    source = Path(release_build(LAST), "source")
    for example in read_excuses().examples:
        example.span_in((source / example.file).read_text(encoding="utf-8"))


def test_an_excuse_needs_a_breaking_change_of_this_version() -> None:
    edited_page(excuse(FIRST, title="Removed"))
    for title in ("Missing", "Added", "Earlier", "Rename", ""):
        expect_rejected(excuse(FIRST, title=title), "needs the heading")
        expect_rejected(f'[[name]]\nname = "lua state.get"\nchangelog = "{title}"', "needs the heading")
    expect_rejected(excuse(FIRST).replace("changelog", "reason"), "must have the keys")
    expect_rejected(excuse(FIRST).replace("example", "skip"), "the kinds of excuses")


def test_an_excuse_edits_only_its_example() -> None:
    expect(edited_page(excuse(SECOND)) == PAGE.replace("old-set b", "set b"), "another example has changed")
    expect(edited_page(excuse(THIRD, "2", "3")) == PAGE.replace("\n2\n", "\n3\n"), "the output has not changed")
    longer = edited_page(excuse(FIRST, "a 1", r"a 1\ntrue") + excuse(SECOND))
    expect(longer == PAGE.replace("a 1", "a 1\ntrue").replace("old-set b", "set b"), "a new line has moved an excuse")
    expect(ExcusedExample("a.py", 2, (("x", "y"),)).applied_to("x\nx\nx\n") == "x\ny\nx\n", "another line has changed")

    expect_rejected(excuse(FIRST + 1), "names no example")
    expect_rejected(excuse(FIRST).replace("planted", "*"), "names no file")
    expect_rejected(excuse(FIRST).replace(f":{FIRST}", ""), "FILE:LINE")
    expect_rejected(excuse(FIRST, "b 2"), "0 times")
    expect_rejected(excuse(THIRD, "get"), "2 times")
    expect_rejected(excuse(FIRST, ""), "must be pairs")
    for fence in (r"<!-- test: skip broken -->\n```sh", "```text", ""):
        expect_rejected(excuse(FIRST, "```sh", fence), "not remove or skip it")


def test_only_a_name_that_is_gone_is_excused() -> None:
    check_names({"a", "b"}, {"a", "c"}, {"b"})
    expect("disappeared: ['b']" in failure_of(lambda: check_names({"a", "b"}, set(), {"a"})), "a name may disappear")
    for excused in ("a", "c"):
        expect("not needed" in failure_of(lambda: check_names({"a"}, {"a"}, {excused})), "%s is excused", excused)


def expect_run(excuses: str, status: int, *texts: str) -> None:
    """Runs a copy of the release whose only page is the planted one."""
    with workspace() as directory:
        source = directory / LAST / "source"
        shutil.copytree(Path(release_build(LAST), "source"), source, symlinks=True)
        os.symlink(Path(release_build(LAST), "holdfastd"), source.parent / "holdfastd")
        for page in (*source.glob("docs/concepts/*"), *source.glob("docs/guides/*"), source / "docs/start.md"):
            if page.name != "other-languages.md":  # A test reads this page when it is imported.
                page.unlink()
        (source / "README.md").write_text("")
        (source / PLANTED).write_text(PAGE)
        (directory / "excuses.toml").write_text(excuses)
        done = subprocess.run([sys.executable, TOP + "/tests/released/run.py", "--excuses", directory / "excuses.toml",
                               "--changelog", directory / "CHANGELOG.md", "planted"], capture_output=True, text=True,
                              env=os.environ | {"HOLDFAST_RELEASED": str(directory)}, check=False)
    expect(done.returncode == status and all(text in done.stdout for text in texts),
           "expected status %d and %s, got:\n%s%s", status, texts, done.stdout, done.stderr)


def test_the_runner_rejects_an_excuse_without_its_entry() -> None:
    expect_run(excuse(FIRST) + excuse(SECOND, title="Missing"), 1, "needs the heading '#### Missing'", "0 passed")


def test_the_other_examples_of_an_excused_page_still_run() -> None:
    expect_run(excuse(FIRST), 1, "FAIL manual.guides_planted", f"{PLANTED}:{SECOND}: exit status")


def test_each_excuse_must_be_needed() -> None:
    expect_run(excuse(FIRST) + excuse(SECOND), 0, "3 passed, 0 failed")
    expect_run(excuse(FIRST) + excuse(SECOND) + excuse(THIRD, "; ", " && "), 1,
               f"FAIL the excuse for {PLANTED}:{THIRD} is not needed", "3 passed, 1 failed")
