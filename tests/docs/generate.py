#!/usr/bin/python3
"""Write the generated pages of docs/reference and the list of modules, or check that they are up to date.

NAME_page.py in this directory renders the page NAME.md, and any pages in the directory NAME, from the code or from the
built programs. Other pages in that directory are stale, and are deleted.
HOLDFAST_BUILD names the build directory (default: build)."""
import argparse
import difflib
import importlib
import sys
from pathlib import Path

from check_pages import GENERATED

HERE = Path(__file__).resolve().parent
TOP = HERE.parent.parent
REFERENCE = TOP / "docs" / "reference"
SUFFIX = "_page"


def template(name: str) -> str:
    """Return the prose of a page that does not come from the code."""
    return (HERE / "templates" / f"{name}.md").read_text(encoding="utf-8")


def render(name: str) -> dict[Path, str]:
    pages: dict[str, str] = importlib.import_module(name + SUFFIX).render()
    header = f"{GENERATED} {name}. Do not edit. -->"
    return {(REFERENCE / page).resolve(): f"{header}\n\n{text.strip()}\n" for page, text in pages.items()}


def is_current(page: Path, text: str) -> bool:
    """Print the result of comparing a page with its freshly rendered text."""
    stored = page.read_text(encoding="utf-8") if page.exists() else ""
    if stored == text:
        print(f"ok   {page.relative_to(TOP)}")
        return True
    print(f"FAIL {page.relative_to(TOP)} differs from the code; run tests/docs/generate.py")
    sys.stdout.writelines(difflib.unified_diff(stored.splitlines(True), text.splitlines(True), "page", "code", n=1))
    return False


def main() -> int:
    known = sorted(path.stem.removesuffix(SUFFIX) for path in HERE.glob(f"*{SUFFIX}.py"))
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--check", action="store_true", help="write nothing, and fail if a page is outdated or stale")
    parser.add_argument("names", nargs="*", metavar="NAME", help=f"one of {', '.join(known)} (default: all)")
    arguments = parser.parse_args()
    for name in set(arguments.names) - set(known):
        parser.error(f"unknown page '{name}'; the pages are {', '.join(known)}")
    sys.path.append(str(TOP / "tests" / "harness"))
    names = arguments.names or known
    pages = {page: text for name in names for page, text in render(name).items()}
    stale = [page for name in names for page in sorted((REFERENCE / name).glob("*.md")) if page not in pages]
    if not arguments.check:
        for page in stale:
            page.unlink()
        for page, text in pages.items():
            page.parent.mkdir(exist_ok=True)
            page.write_text(text, encoding="utf-8")
        return 0
    for page in stale:
        print(f"FAIL {page.relative_to(TOP)} is no longer generated; run tests/docs/generate.py")
    results = [is_current(page, text) for page, text in pages.items()] + [False] * len(stale)
    print(f"{results.count(True)} passed, {results.count(False)} failed")
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
