"""Users' text stays text: nothing that the CLI or a node prints can control a terminal or forge a line."""
import contextlib
import json
import os
import pty
import re
import subprocess
import tty

from cluster import HOLDFAST, HOLDFASTD, Cluster, expect, wait_for
from releases import LAST, release_build

# A window title, a color, C1's CSI, a right-to-left override and mark, CR and DEL; and text that must stay readable.
TEXT = "a\033]0;t\a\033[31m\u009b\u202e\u200f\r\x7f'é日"
VALUE = TEXT + "\udcff"
NAME = VALUE + "\nFORGED"
SHOWN = r"\x1b]0;t"

OWN_CONTROLS = re.compile(r"\r\033\[K|\033\[(0m|32m|33m|1;31m|2m|H|2J|\?1049[hl]|\?25[hl])")
UNSAFE = re.compile("[\0-\b\v-\x1f\x7f-\x9f\u200e\u200f\u202a-\u202e\udc80-\udcff]|^FORGED", re.MULTILINE)
UNSAFE_IN_PIPE = re.compile("[\0-\b\v-\x1f\x7f]|^FORGED", re.MULTILINE)


def raw(text: str) -> bytes:
    return os.fsencode(text)


def check(what: object, output: bytes, shows: str, unsafe: re.Pattern[str] = UNSAFE) -> str:
    text = OWN_CONTROLS.sub("", os.fsdecode(output))
    expect(not unsafe.search(text), "%a printed unescaped text: %a", what, text)
    expect(shows in text, "%a did not print %a: %a", what, shows, text)
    return text


def on_terminal(c: Cluster, *words: str, shows: str = SHOWN, stop: bool = False, program: str = HOLDFAST) -> str:
    """Runs the program until it exits, or with `stop`, until it has printed `shows`."""
    screen, terminal = pty.openpty()
    tty.setraw(terminal)
    environment = dict(os.environ, HOLDFAST_NODES=c.addresses(), TERM="xterm", NO_COLOR="")
    with subprocess.Popen([program, *words], stdin=subprocess.DEVNULL, stdout=terminal, stderr=terminal, cwd=c.dir,
                          env=environment) as process:
        os.close(terminal)
        output = b""
        with contextlib.suppress(OSError):
            while part := os.read(screen, 65536):
                output += part
                if stop and raw(shows) in output:
                    process.terminate()
    os.close(screen)
    return check(words, output, shows)


def piped(c: Cluster, *words: str, program: str = HOLDFAST) -> bytes:
    return subprocess.run([program, *words], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, check=False, cwd=c.dir,
                          stderr=subprocess.STDOUT, env=dict(os.environ, HOLDFAST_NODES=c.addresses())).stdout


def everywhere(c: Cluster, *words: str, shows: str = SHOWN) -> None:
    """A pipe often ends at a terminal, so ASCII control characters are escaped there too."""
    on_terminal(c, *words, shows=shows)
    check(words, piped(c, *words), shows, UNSAFE_IN_PIPE)


def test_keys_locks_and_errors_are_escaped() -> None:
    with Cluster(1, slowlog_log_slower_than=0) as c:
        node = c.nodes[0]
        node.call("SET", raw(NAME), raw(VALUE))
        node.call("SET", "text", raw(TEXT))
        node.call("HSET", "hash", raw(NAME), raw(NAME))
        for words in (("keys",), ("get", "hash"), ("get", NAME + "?"), ("del", NAME + "?"), ("slow",), (NAME,),
                      ("del", "--prefix", NAME, "--dry-run"), ("lock", "info", NAME), ("queue", NAME),
                      ("wait", NAME, NAME, "--timeout", "0.1"), ("set", "k", "v", "--ttl", NAME), ("import", NAME),
                      ("restore", NAME), ("backup", "verify", NAME), ("help", NAME), ("--" + NAME,),
                      ("--nodes", "\033]0;t:x", "status"), ("setup", "install", NAME, "--into", "into"),
                      ("lock", "l", "--", NAME), ("member", "remove", NAME), ("cert", "user", NAME, "app"),
                      ("sql", "SELECT key, value FROM keys"), ("sql", 'SELECT * FROM "%s"' % TEXT)):
            everywhere(c, *words)
        on_terminal(c, "get", NAME, shows=r"\x0d\x7f'é日\xff")
        on_terminal(c, "sql", "SELECT value FROM keys", "-o", "csv")
        on_terminal(c, "watch", "a", "--initial", stop=True)
        on_terminal(c, "lock", NAME, "--", HOLDFAST, "lock", "list")
        on_terminal(c, "lock", NAME, "--", HOLDFAST, "lock", NAME, "--wait", "0", "--", "true")
        on_terminal(c, "status", "--watch", shows="healthy", stop=True)
        on_terminal(c, "--check", "--config", NAME.replace("\n", ""), program=HOLDFASTD)

        expect(piped(c, "get", NAME, "--raw") == raw(VALUE), "a pipe must get the value byte for byte")
        expect(piped(c, "keys", "a*", "--raw") == raw(NAME + "\n"), "a pipe must get the key byte for byte")
        for words in (("get", "text", "-o", "json"), ("export", "--prefix", "text"),
                      ("sql", "SELECT value FROM keys", "-o", "json")):
            lines = [json.loads(line) for line in on_terminal(c, *words, shows="é日").splitlines() if line[0] == "{"]
            expect(TEXT in [line.get("value") for line in lines], "%s changed the value: %a", words, lines)


def test_jobs_are_escaped() -> None:
    with Cluster(1, expose_job_names="yes") as c:
        on_terminal(c, "queue", "put", NAME, VALUE, "--id", VALUE, "--group", NAME, "--batch", NAME, "--attempts", "1")
        on_terminal(c, "queue", "work", NAME, "--stop-after", "1", "--", "sh", "-c", "exit 1")
        piped(c, "queue", "put", "q", "x", "--attempts", "1")
        piped(c, "queue", "work", "q", "--stop-after", "1", "--", "sh", "-c", 'printf %s "$0" >&2; exit 1', NAME)
        piped(c, "schedule", "set", NAME, "0 0 * * *", NAME, VALUE)
        on_terminal(c, "workflow", "start", "w", VALUE, VALUE)
        piped(c, "workflow", "signal", "w:" + VALUE, NAME, VALUE)
        for words in (("queue", "list"), ("queue", "show", NAME), ("queue", "show", NAME, VALUE),
                      ("queue", "jobs", NAME, "--state", "dead"), ("queue", "errors", NAME),
                      ("queue", "show", "q", "auto-1"), ("queue", "wait", NAME, VALUE),
                      ("queue", "show", NAME + "?"), ("schedule", "list"),
                      ("schedule", "show", NAME), ("workflow", "list"), ("workflow", "show", "w:" + VALUE)):
            everywhere(c, *words)
        everywhere(c, "status", shows="")
        piped(c, "export", "all.json")
        everywhere(c, "import", "all.json", shows="")


def without_times(table: bytes) -> bytes:
    """Times have milliseconds now, which also widens their columns."""
    return re.sub(rb"  +", b"  ", re.sub(rb"\d{4}-\d\d-\d\d \d\d:[\d:.]+( UTC| [-+]\d{4})?", b"TIME", table))


def test_a_pipe_gets_the_data_as_from_the_last_release_slow(node) -> None:
    old = os.path.join(release_build(LAST), "holdfast")
    for words in (("SET", NAME, TEXT), ("SET", TEXT, TEXT), ("HSET", "hash", NAME, NAME), ("RPUSH", "list", NAME)):
        node.call(*map(raw, words))
    piped(node, "queue", "put", NAME, "日" * 40, "--id", VALUE)
    piped(node, "schedule", "set", NAME, "0 0 1 1 *", NAME, VALUE)
    piped(node, "workflow", "start", "w", VALUE)
    for words in (("keys",), ("keys", "-o", "json"), ("get", "hash"), ("get", "list"), ("get", TEXT, "-o", "json"),
                  ("queue", "jobs", NAME), ("schedule", "list"), ("workflow", "list")):
        now, then = (without_times(piped(node, *words, program=program)) for program in (HOLDFAST, old))
        expect(now == then, "%a: %a, but %s printed %a", words, now, LAST, then)
    names = [piped(node, "lock", NAME, "--", program, "lock", "list").splitlines()[-1].split()[0]
             for program in (HOLDFAST, old)]
    expect(names[0] == names[1], "lock list: %a", names)
    with open(node.dir + "/client.conf", "w", encoding="ascii") as profile:
        profile.write("nodes = " + node.addresses())
    for words in (("status",), ("member", "list")):
        table = piped(node, "HOLDFAST_PROFILE=client.conf", HOLDFAST, *words, program="env").decode()
        expect(re.search(r"^ *NODE +ROLE.*\n *n1 ", table, re.M), "%s: %s", words, table)
        expect(re.search(r"ID +ROLE.*\n *1 ", on_terminal(node, *words, shows="")), "%s on a terminal", words)


def test_the_logs_are_escaped() -> None:
    for log_json in ("no", "yes"):
        with Cluster(1, log_json=log_json) as c:
            node = c.nodes[0]
            node.call("AUDIT", "note", raw(NAME))
            wait_for(lambda: "x1b]0;t" in node.log_text(), 15, "the note in the log")
            with open(node.log, "rb") as log:
                for line in check("the log", log.read(), "é日").splitlines():
                    expect(log_json == "no" or json.loads(line), "not JSON: %a", line)
