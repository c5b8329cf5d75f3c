"""chart.py - groups of bars as SVG."""
from html import escape

WIDTH, BARS_AT, BARS_WIDTH, LINE = 760, 310, 380, 17


def text(x: float, y: int, words: str, more: str = "") -> str:
    return '<text x="%.0f" y="%d" %s>%s</text>' % (x, y, more, escape(words))


def bars(title: str, marked: str, groups: dict[str, dict[str, float]]) -> str:
    """Bars whose names begin with `marked` have a colour."""
    parts, y = [text(12, 22, title, 'font-size="14"')], 3 * LINE
    for heading, values in groups.items():
        parts.append(text(12, y, heading, 'font-weight="bold"'))
        for name, value in values.items():
            width = BARS_WIDTH * value / max(*values.values(), 1)
            colour = "#1a6fb5" if name.startswith(marked) else "#aab0b6"
            parts += [text(BARS_AT - 6, y, name, 'text-anchor="end"'), text(BARS_AT + width + 6, y, format(value, ",.0f")),
                      '<rect x="%d" y="%d" width="%.1f" height="13" fill="%s"/>' % (BARS_AT, y - 11, width, colour)]
            y += LINE
        y += LINE // 2
    return ('<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" font-family="sans-serif" font-size="12">\n'
            '<rect width="100%%" height="100%%" fill="white"/>\n%s\n</svg>\n' % (WIDTH, y, "\n".join(parts)))
