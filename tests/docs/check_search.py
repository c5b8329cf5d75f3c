#!/usr/bin/python3
"""Type the queries of search_queries.txt into the site's search, in a browser that opens the site from disk."""
import argparse
import sys
from collections.abc import Iterator
from pathlib import Path

from check_pages import TOP

sys.path.append(str(TOP / "tests" / "harness"))
from browser import Browser  # noqa: E402

QUERIES = Path(__file__).with_name("search_queries.txt")


def read_queries() -> Iterator[tuple[str, int, str]]:
    for line in QUERIES.read_text(encoding="utf-8").splitlines():
        if line and not line.startswith("#"):
            query, count, page = (field.strip() for field in line.split("|"))
            yield query, int(count), page


def search(browser: Browser, site: Path, query: str) -> list[str]:
    """Return the results, such as guides/locks#lua. Once the index is loaded, they appear with the keystroke."""
    browser.fill("query", query)
    browser.wait("!document.getElementById('results').hidden")
    links = browser.value("[...document.querySelectorAll('#results a')].map(link => link.href)")
    return [link.removeprefix(site.as_uri() + "/").replace(".html#", "#") for link in links]


def search_faults(browser: Browser, site: Path) -> Iterator[str]:
    browser.open((site / "reference" / "lua.html").as_uri())
    browser.wait("document.readyState === 'complete'")
    for query, count, page in read_queries():
        found = search(browser, site, query)
        if not any(page in (result, result.partition("#")[0]) for result in found[:count]):
            yield f"'{query}': expected {page} among the first {count}, but the results begin with {found[:3]}"
    for query in ("xyzzy", "the", "(*"):
        if found := search(browser, site, query):
            yield f"'{query}': expected no results, but they begin with {found[:3]}"
    urls = [event["request"]["url"] for event in browser.told("Network.requestWillBeSent")]
    yield from (f"the browser requested {url}" for url in urls if not url.startswith((site.as_uri(), "data:")))
    yield from (f"the browser reported {complaint}" for complaint in browser.complaints())


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("site", type=Path, help="the directory of the site, such as build/site")
    site = parser.parse_args().site.resolve()
    with Browser() as browser:
        faults = list(search_faults(browser, site))
    for fault in faults:
        print("FAIL", fault)
    return 1 if faults else 0


if __name__ == "__main__":
    sys.exit(main())
