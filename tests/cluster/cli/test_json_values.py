"""A JSON object or array from the shell reaches Lua and Python decoded, with its bytes unchanged."""
import json
import random

import help_pages
import lua_programs
import python_programs
from cluster import HOLDFAST
from job_shell import INPUT, REFUSED, Shell, pairs, same
from shared_node import SharedNode

DOCUMENT = '{ "z": [1, 2.50], "dry_run": true }\n'
DOCUMENTS = [DOCUMENT, "{}", "[]", " [1]\r\n", '{"a":1,"a":2}', '["\\u0000"]', '{"a":null}', f"[{10**30}]", '["é"]',
             "[" * 128 + "]" * 128]
TEXTS = ["[INFO] a, b", "[ok]",
         "{a}", "{user:1}:name", "[1] done", "[::1]:7401", "{{ name }}", "{", "true", '"a"', "[1e999]",
         '{"a":1}\n{"a":2}\n', "", "[\0]"]
NEAR_MISSES = ["['a']", "[a,b]", "[1,2,]",
               '{"dry_run":true', "{dry_run:true}", "{'dry_run': True}", "{ dry_run = true }", '{"a":1}}', '["a",]',
               '[{"a":1}', '{"a":1e999}', '{"\\u0000":1}', '["\\ud800"]', "[" * 129 + "]" * 129, "\ufeff{}"]


def stored(sh: Shell, key: str) -> tuple[str, str]:
    entry = sh.json("get", key, "--with-version")[0]
    return entry["value"], entry["type"]


def test_a_workflow_receives_its_input_as_a_table(node: SharedNode, sh: Shell) -> None:
    sh("workflow", "start", "deploy", 1, '{"dry_run":true}')
    same(lua_programs.run(node, """local deploy = state.define_workflow('deploy', function(w, input)
        print(input.dry_run) end)
        state.work({ deploy }, { until_empty = true })"""), "true\n")


def test_every_command_stores_the_same_type(node: SharedNode, sh: Shell) -> None:
    def job(queue: str, field: str) -> tuple[str, str]:
        (found,) = sh.json("queue", "show", queue, "auto-1")
        return found[field], found["type" if field == "payload" else field + "_type"]

    def step(name: str) -> tuple[str, str]:
        (found,) = sh.json("workflow", "show", name)[0]["steps"]
        return found["result"], found["result_type"]

    def start_waiting(name: str) -> None:
        token = pairs(node.call("WORKFLOW", "START", name, node.call("SESSION", "OPEN", "TTL", 600000)))[b"token"]
        node.call("WORKFLOW", "AWAIT", name, token, 1, "go")

    def check(name: str, value: str, kind: str, *option: str) -> None:
        sh("set", name, value, *option)
        sh("queue", "put", name, value, *option)
        sh("queue", "work", name, "--until-empty", *option, "--", "cat")
        sh("queue", "put", name + "-lines", "--lines", *option, stdin=value.encode())
        sh("workflow", "start", name + "-run", 1, "-", *option, stdin=value.encode())
        sh("schedule", "set", name, "@yearly", name, value, *option)
        for verb, words in (("signal", ["go"]), ("skip", ["--step", "1"])):
            start_waiting(name + verb)
            sh("workflow", verb, name + verb, *words, value, *option)
        held = sh("ephemeral", name + "-held", value, *option, "--", HOLDFAST, "get", name + "-held",
                  "--with-version", "-o", "json")
        (run,), (schedule,) = sh.json("workflow", "show", name + "-run:1"), sh.json("schedule", "show", name)
        same([stored(sh, name), job(name, "payload"), job(name, "result"), job(name + "-lines", "payload"),
              (run["input"], run["input_type"]), (schedule["payload"], schedule["type"]), step(name + "signal"),
              step(name + "skip"), (json.loads(held)["value"], json.loads(held)["type"])], [(value, kind)] * 9)

    check("json", DOCUMENT.strip(), "json")
    check("str", DOCUMENT.strip(), "str", "--type", "str")
    check("raw", "[INFO] x", "raw")
    typed = {" ".join(page.words) for page in help_pages.command_pages() if "--type TYPE" in page.terms("Options")}
    same(typed, {"set", "ephemeral", "queue put", "queue work", "schedule set", "workflow start", "workflow signal",
                 "workflow skip"})


def test_what_is_json_and_what_is_text(node: SharedNode, sh: Shell) -> None:
    for values, kind in ((DOCUMENTS, "json"), (TEXTS, "raw")):
        for value in values:
            sh("set", "k", "-", stdin=value.encode())
            same(stored(sh, "k"), (value, kind))
    for value in NEAR_MISSES:
        sh("workflow", "start", "deploy", 1, value, status=INPUT, error="--type str")
        sh("set", "k", value, "--type", "str")
        same(stored(sh, "k"), (value, "str"))
    sh("queue", "put", "q", "--lines", stdin=b'{"a":1}\n{"a":\n', status=INPUT, error="line 2")
    same(sh.json("queue", "list"), [])


def test_both_libraries_read_whatever_the_shell_stores(node: SharedNode, sh: Shell) -> None:
    rng, values = random.Random(1), DOCUMENTS + TEXTS + NEAR_MISSES
    for value in rng.choices(values, k=100):
        at = rng.randrange(len(value) + 1)
        values.append(value[:at] + rng.choice(["", *'{}[]",:0e\\ \n\0']) + value[at + rng.randrange(2):])
    for i, value in enumerate(values):
        sh.start("set", f"k{i}", "-").communicate(value.encode())
    lua_programs.run(node, f"for i = 0, {len(values)} do state.get('k' .. i) end")
    with python_programs.connect(node) as client:
        for i in range(len(values)):
            client.get(f"k{i}")


def test_comparisons_match_a_document_in_any_spelling(node: SharedNode, sh: Shell) -> None:
    with python_programs.connect(node) as client:
        for value in DOCUMENTS:
            for key in ("shell", "lua", "python"):
                sh("set", key, value)
            sh("wait", "shell", value)
            sh("set", "shell", "new", "--if-value", value)
            same((value, lua_programs.run(node, "print((state.compare_swap('lua', state.get('lua'), 1)))")),
                 (value, "true\n"))
            if str(10**30) not in value:  # Python rejects such an integer as an argument.
                same((value, client.compare_swap("python", client.get("python"), 1)), (value, True))


def test_a_user_who_may_only_set_can_store_a_document_as_text(node: SharedNode, sh: Shell) -> None:
    node.call("ACL", "SETUSER", "app", "on", ">hush", "~*", "+set")
    sh.env.update(HOLDFAST_USER="app", HOLDFAST_PASSWORD="hush")
    sh("set", "k", "{}", status=REFUSED, error="--type raw")
    sh("set", "k", "{}", "--type", "raw")
