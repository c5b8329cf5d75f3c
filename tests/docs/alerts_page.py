"""Render docs/reference/alerts.md from deploy/monitoring/alerts.yml. A comment after each name gives the condition."""
import re

import generate

RULES = generate.TOP / "deploy" / "monitoring" / "alerts.yml"


def row(rule: str) -> str:
    name, _, condition = rule.partition("\n")[0].partition("  # ")
    if not condition:
        raise SystemExit(f"give the condition of the alert {name} in a comment after its name")
    fields = dict(re.findall(r"\b(for|severity|runbook): ([^\s}]+)", rule))
    runbook = fields["runbook"].replace("docs/", "../", 1)
    return f"| [`{name}`]({runbook}) | {fields['severity']} | {condition} | {fields.get('for', '0s')} |"


def render() -> dict[str, str]:
    rules = RULES.read_text(encoding="utf-8").split("- alert: ")[1:]
    head = ["| Alert | Severity | Condition | For |", "| --- | --- | --- | --- |"]
    return {"alerts.md": "\n".join([generate.template("alerts"), *head, *map(row, rules)])}
