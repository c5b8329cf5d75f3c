"""The hooks of mkdocs.yml: the navigation, GitHub's anchors and tables, and a search index that loads from disk."""
import json
import re
from collections import Counter
from pathlib import Path
from typing import Any

HEADING_OR_LINK = re.compile(r"^(##+) (.+)|\[([^\]]+)\]\(([\w/-]+\.md)\)", re.MULTILINE)
SUMMARY = re.compile(r"^- \[.+\]\(([\w/-]+)\.md\): (.+)", re.MULTILINE)
Nav = list[dict[str, Any]]
anchors: Counter[str] = Counter()  # Those of the page that is being rendered.


def slugify(heading: str, _separator: str) -> str:
    """Return the anchor that GitHub gives to a heading."""
    anchor = re.sub(r"[^\w -]", "", heading.strip().lower()).replace(" ", "-")
    anchors[anchor] += 1
    return anchor if anchors[anchor] == 1 else f"{anchor}-{anchors[anchor] - 1}"


def page_entry(docs: Path, title: str, path: str) -> dict[str, Any]:
    """The page NAME.md becomes a section if it links to pages in the directory NAME."""
    page = docs / path
    links = HEADING_OR_LINK.findall(page.read_text(encoding="utf-8")) if page.exists() else []
    subpages: dict[str, str] = {}
    for _, _, text, link in links:
        if link.startswith(f"{page.stem}/"):
            subpages.setdefault(str(Path(path).parent / link), " ".join(text.split()))
    return {title: [{"Overview": path}, *({text: link} for link, text in subpages.items())] if subpages else path}


def navigation(docs: Path) -> Nav:
    """Each heading of README.md is a section, and the first link to a page is the entry of that page."""
    sections: list[Nav] = [[{"Contents": "README.md"}]]  # The top level, and the open section at each depth.
    listed = set()
    for marks, heading, text, link in HEADING_OR_LINK.findall((docs / "README.md").read_text(encoding="utf-8")):
        if heading:
            sections[len(marks) - 1:] = [[]]
            sections[-2].append({heading: sections[-1]})
        elif link not in listed:
            listed.add(link)
            sections[-1].append(page_entry(docs, text.replace("`", ""), link))
    return sections[0]


def on_config(config: Any) -> None:
    config["nav"] = navigation(Path(config["docs_dir"]))
    config["mdx_configs"]["toc"]["slugify"] = slugify


def on_page_markdown(_markdown: str, **_context: Any) -> None:
    anchors.clear()


def on_page_content(html: str, **_context: Any) -> str:
    """In a table, GitHub removes the backslash before a bar even inside inline code."""
    return re.sub(r"<td\b.*?</td>", lambda cell: cell[0].replace("\\|", "|"), html)


def search_pages(entries: list[dict[str, str]], docs: Path) -> list[dict[str, Any]]:
    """Group the sections of mkdocs's index by page, and add each page's line in the table of contents."""
    summaries = dict(SUMMARY.findall((docs / "README.md").read_text(encoding="utf-8")))
    sections: dict[str, list[dict[str, str]]] = {}
    for entry in entries:
        path, _, anchor = entry["location"].partition("#")
        if anchor:  # The entry without an anchor repeats the whole page.
            sections.setdefault(path, []).append({"anchor": anchor, "title": entry["title"], "text": entry["text"]})
    return [{"path": path, "summary": summaries.get(path.removesuffix(".html"), ""), "sections": found}
            for path, found in sections.items()]


def on_post_build(config: Any) -> None:
    """A page that is opened from disk may load a script, but may not read a JSON file."""
    index = Path(config["site_dir"], "search", "search_index.json")
    pages = search_pages(json.loads(index.read_text(encoding="utf-8"))["docs"], Path(config["docs_dir"]))
    index.with_suffix(".js").write_text(f"window.SEARCH_INDEX = {json.dumps(pages)};", encoding="utf-8")
    index.unlink()
