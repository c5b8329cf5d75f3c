"""Markdown helpers that the page generators share."""
import textwrap

WIDTH = 100
GLUE = "\0"  # Stands for a space at which a line must not break.


def wrap(text: str, first: str = "", rest: str = "") -> str:
    """Wrap a paragraph. `first` precedes its first line, and `rest` precedes the other lines."""
    return textwrap.fill(text, WIDTH, initial_indent=first, subsequent_indent=rest, break_long_words=False,
                         break_on_hyphens=False).replace(GLUE, " ")


def list_item(text: str) -> str:
    return wrap(text, "- ", "  ")


def fenced(language: str, code: str) -> str:
    return f"```{language}\n{code}\n```"
