"""Render docs/reference/metrics.md from node/server/monitor/metrics.c and node/server/monitor/info.c.

The comment at the top of each of those files says how to document a metric or a field. This module reads the source,
because some fields appear only during a failure. It then checks the result against what a running node reports."""
import re
import urllib.request
from collections.abc import Iterator
from dataclasses import dataclass, field

import generate
from cluster import Cluster, free_ports
from layout import wrap

STRING = r'(?:"(?:[^"\\]|\\.)*"\s*)+'
COMMENT = r"/\*\*\s(?P<comment>(?:(?!\*/).)*?)\s*\*/"
FUNCTION = re.compile(rf"^(?:{COMMENT}\n)?(?:static )?void (?P<name>\w+)\([^;{{]*\)\n\{{\n(?P<body>.*?)^\}}",
                      re.M | re.S)
METRIC = re.compile(rf'{COMMENT}|\b(?P<call>head|gauge|counter|histogram)\(\s*text,\s*"(?P<name>\w+)",\s*'
                    rf'(?:"(?P<type>\w+)",\s*)?(?P<help>{STRING})', re.S)
FIELD = re.compile(rf'{COMMENT}|\b(?P<call>\w+)\(f(?:\)|,\s*"(?P<text>[^"]*))', re.S)
NAMED = re.compile(r"([a-z0-9_<>]+(?:, [a-z0-9_<>]+)*): (.+)")


@dataclass
class Metric:
    name: str
    type: str
    help: str
    labels: dict[str, str]


@dataclass
class Table:
    """INFO fields and their descriptions, under an optional subheading."""
    heading: str = ""
    fields: dict[str, str] = field(default_factory=dict)


def read_source(name: str) -> str:
    return (generate.TOP / "node" / "server" / "monitor" / name).read_text(encoding="utf-8")


def unwrap(comment: str | None) -> str:
    return re.sub(r"\n\s*\* ", " ", comment or "")


def read_functions(source: str) -> dict[str, tuple[str, str]]:
    """Return the documentation comment and the body of each function."""
    return {m["name"]: (unwrap(m["comment"]), m["body"]) for m in FUNCTION.finditer(source)}


def row(*cells: str) -> str:
    return "| " + " | ".join(cell.replace("|", "\\|") for cell in cells) + " |"


# ---- Metrics ----

def parse_metrics(body: str) -> Iterator[Metric]:
    labels: dict[str, str] = {}
    for m in METRIC.finditer(body):
        if m["comment"]:
            label, description = unwrap(m["comment"]).split(": ", 1)
            labels[label] = description
            continue
        text = "".join(re.findall(r'"([^"]*)"', m["help"]))
        if not text.endswith("."):
            raise SystemExit(f"the metric {m['name']} needs a HELP text that ends in a period")
        yield Metric(m["name"], m["type"] or m["call"], text, labels)
        labels = {}


def read_metrics() -> dict[str, list[Metric]]:
    """Return the metrics under each heading."""
    groups = {}
    for name, (heading, body) in read_functions(read_source("metrics.c")).items():
        if metrics := list(parse_metrics(body)):
            if not heading:
                raise SystemExit(f"{name}() in node/server/monitor/metrics.c needs a /** Heading */ comment")
            groups[heading] = metrics
    return groups


def check_metrics(metrics: list[Metric], scraped: str) -> None:
    """Fail on a metric or label that is undocumented. The source covers samples that a single node never has."""
    labels = {m.name: {*m.labels, "le"} for m in metrics}
    reported = set(re.findall(r"^# TYPE (\w+)", scraped, re.M))
    if differing := reported ^ set(labels):
        raise SystemExit(
            f"node/server/monitor/metrics.c and /metrics differ in {sorted(differing)}: is the build current?")
    for name, pairs in re.findall(r"(holdfast_\w+?)(?:_bucket|_sum|_count)?\{(.*)", scraped + read_source("metrics.c")):
        if missing := set(re.findall(r'(\w+)=\\?"', pairs)) - labels.get(name, set()):
            raise SystemExit(f"describe the labels {sorted(missing)} of {name} in node/server/monitor/metrics.c")


def render_metrics(heading: str, metrics: list[Metric]) -> str:
    lines = [f"### {heading}", "", row("metric", "type", "description"), row("---", "---", "---")]
    for m in metrics:
        name = m.name + ("{" + ",".join(m.labels) + "}" if m.labels else "")
        lines.append(row(f"`{name}`", m.type, re.sub(r"\b[a-z]+(?:_[a-z]+)+\b|/readyz", r"`\g<0>`", m.help)))
    if labels := {label: text for m in metrics for label, text in m.labels.items() if text != "As above."}:
        lines += ["", row("label", "value"), row("---", "---")]
        lines += [row(f"`{label}`", text) for label, text in labels.items()]
    return "\n".join(lines)


# ---- INFO ----

def describe_field(call: str, text: str, comments: list[str]) -> dict[str, str]:
    """Return the fields that one statement writes, given the comments that precede it."""
    name, _, value = text.partition(":")
    if not comments and call == "constant":
        return {name: f"Always `{value}`."}
    named = [NAMED.fullmatch(comment) for comment in comments]
    if not comments or ("%" in name and not all(named)):
        raise SystemExit(f"describe the INFO field '{name}' with a /** comment */ in node/server/monitor/info.c")
    return {m[1] if m else name: m[2] if m else comment for m, comment in zip(named, comments)}


def collect_fields(functions: dict[str, tuple[str, str]], function: str, tables: list[Table]) -> None:
    comments = []
    for m in FIELD.finditer(functions[function][1]):
        if m["comment"]:
            comments.append(unwrap(m["comment"]))
        elif m["text"] is None and m["call"] in functions:
            if heading := functions[m["call"]][0]:
                tables.append(Table(heading))
            collect_fields(functions, m["call"], tables)
        elif m["text"] is not None and not m["text"].startswith("# "):
            tables[-1].fields.update(describe_field(m["call"], m["text"], comments))
            comments = []


def read_sections() -> dict[str, tuple[str, list[Table]]]:
    """Return the description and the fields of each section."""
    source = read_source("info.c")
    functions = read_functions(source)
    sections = {}
    for name, function, by_default in re.findall(r'\{"(\w+)", (put_\w+), (true|false)\}', source):
        description, tables = functions[function][0], [Table()]
        if not description:
            raise SystemExit(f"describe the INFO section '{name}' with a /** comment */ before {function}()")
        collect_fields(functions, function, tables)
        note = "" if by_default == "true" else " This section is not in the default reply."
        sections[name] = (description + note, [table for table in tables if table.fields])
    return sections


def check_info(sections: dict[str, tuple[str, list[Table]]], info: str) -> None:
    for title, body in re.findall(r"^# (\w+)\r\n((?:[^\r]+\r\n)*)", info, re.M):
        names = [name for table in sections[title.lower()][1] for name in table.fields]
        pattern = re.sub(r"<\w+>", ".+", "|".join(names).replace(", ", "|"))
        for name in re.findall(r"^([^:\n]+):", body, re.M):
            if not re.fullmatch(pattern, name):
                raise SystemExit(
                    f"INFO {title.lower()} reports '{name}', which node/server/monitor/info.c does not describe")


def render_section(name: str, description: str, tables: list[Table]) -> str:
    lines = [f"### INFO {name}", "", wrap(description)]
    for table in tables:
        lines += ["", f"#### {table.heading}"] if table.heading else []
        lines += ["", row("field", "description"), row("---", "---")]
        lines += [row("`" + names.replace(", ", "`, `") + "`", text) for names, text in table.fields.items()]
    return "\n".join(lines)


def query_node() -> tuple[str, str]:
    """Return /metrics and INFO of a node that has served a write and an error."""
    address = f"127.0.0.1:{free_ports(1)[0]}"
    with Cluster(1, metrics_listen=address) as cluster, cluster.nodes[0].wire() as wire:
        wire.pipeline([("SET", "k", "v"), ("LPOP", "k")])
        without_proxy = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with without_proxy.open(f"http://{address}/metrics", timeout=60) as reply:
            return reply.read().decode(), wire.call("INFO", "everything").decode()


def render() -> dict[str, str]:
    groups, sections = read_metrics(), read_sections()
    scraped, info = query_node()
    check_metrics([m for metrics in groups.values() for m in metrics], scraped)
    check_info(sections, info)
    return {"metrics.md": generate.template("metrics").format(
        metrics="\n\n".join(render_metrics(heading, metrics) for heading, metrics in groups.items()),
        sections="\n\n".join(render_section(name, *section) for name, section in sections.items()))}
