"""The examples of the command reference return the replies that they show, and redis-cli can display the help.

tests/docs/command_entries.py describes the format of the examples."""
import os
import re
import shlex
import shutil
import subprocess
import sys

from cluster import BUSY, PATIENCE, TOP, Cluster, Unavailable, expect, free_ports, wait_for
from replies import fields
from wire import Lost, ReplyError, Wire

sys.path.append(os.path.join(TOP, "tests", "docs"))
from command_entries import VARIABLE, read_sections  # noqa: E402


class Mismatch(ReplyError):
    """A reply differs from the example. As a ReplyError, it makes wait_for() try again."""


class Terminal(Wire):
    """A RESP3 connection whose replies are the lines that redis-cli prints."""

    def _bytes(self, length):
        return self.file.read(length + 2)[:-2]

    def _aggregate(self, kind, n):
        lines, width = [], len(str(n))
        for i in range(1, n + 1):
            item = self._value()
            if kind == "%":
                value = self._value()
                item = [f"{item[0]} => {value[0]}"] if len(value) == 1 else [f"{item[0]} =>", *value]
            mark = {"%": "#", "~": "~"}.get(kind, ")")
            lines += [f"{i:{width}}{mark} {item[0]}", *(" " * (width + 2) + line for line in item[1:])]
        return lines or ["(empty %s)" % {"%": "hash", "~": "set"}.get(kind, "array")]

    def _value(self):
        line = self._line().decode()
        kind, rest = line[0], line[1:]
        if kind == "_" or line in ("$-1", "*-1"):
            return ["(nil)"]
        if kind == "$":
            return ['"%s"' % self._bytes(int(rest)).decode("latin-1").encode("unicode_escape").decode().replace('"', r'\"')]
        if kind == "=":
            return self._bytes(int(rest)).decode().removeprefix("txt:").splitlines()
        if kind in "*%~>":
            return self._aggregate(kind, int(rest))
        return [{"+": "", "-": "(error) ", ":": "(integer) ", ",": "(double) "}[kind] + rest]


def pattern_of(line):
    if line == "...":
        return r"(?:.*\n)*?"
    literals = VARIABLE.split(line.removesuffix("..."))[::2]
    return r'([^\s"]*)'.join(map(re.escape, literals)) + (r".*\n" if line.endswith("...") else r"\n")


def matches(shown, lines, variables):
    """Compares a reply with the example's, and binds the variables that occur for the first time."""
    match = re.fullmatch("".join(map(pattern_of, shown)), "".join(line + "\n" for line in lines))
    names = VARIABLE.findall("\n".join(shown))
    return match and all(variables.setdefault(name, value) == value for name, value in zip(names, match.groups()))


def send(node, terminal, command, variables):
    words = [VARIABLE.sub(lambda match: variables[match[1]], word) for word in shlex.split(command)]
    if words[:2] in (["BACKUP", "READ"], ["EXPORT", "READ"]):
        wait_for(lambda: node.call(words[0], "SIZE", words[2]), 10, "the download is ready")
    if words == ["SHUTDOWN"]:
        terminal.send(*words)
        expect(terminal.at_eof(10 * PATIENCE * BUSY) and node.wait_exit() == 0, "SHUTDOWN did not stop %s cleanly", node)
        return []
    return terminal.call(*words)


def run_example(node, entry, variables):
    with Terminal(node.port, 10 * PATIENCE * BUSY) as terminal:
        terminal.call("HELLO", 3)
        for command, shown in entry.steps():
            lines = send(node, terminal, command, variables)
            if not matches(shown, lines, variables):
                raise Mismatch("\n".join(["", "> " + command, *lines[:40], "The example shows:", *shown, ""]))
    return True


def reset(node):
    """Makes the node the leader of an empty cluster."""
    with node.wire() as w:
        role, sessions, users, _ = w.pipeline([("ROLE",), ("SESSION", "LIST"), ("ACL", "USERS"), ("FLUSHALL",)])
        if not isinstance(sessions, list) or not isinstance(users, list):
            raise Lost("the cluster is not ready: %s, %s" % (sessions, users))
        if role[0] != b"master":
            w.call("MEMBER", "TRANSFER", node.id)
        for rule in w.call("VERSIONS", "RULES"):
            w.call("VERSIONS", "STOP", rule[1])
        for session in sessions:
            w.call("SESSION", "CLOSE", session[1])
        for user in set(users) - {b"default"}:
            w.call("ACL", "DELUSER", user)


def run_examples(cluster, entries, variables=()):
    """An example is repeated if it fails, because an election or a backup that is still ending can disturb it."""
    node = cluster.nodes[0]
    for entry in entries:
        def attempt():
            reset(node)
            return run_example(node, entry, dict(variables))

        wait_for(attempt, 5, "the example of %s" % entry.name)
    return "%d examples" % len(entries)


def test_data_and_node_commands():
    entries = [e for name, section in read_sections().items() if name not in ("members", "cluster") for e in section.entries]
    entries = [entry for entry in entries if entry.name not in ("CLOCK ADVANCE", "CLOCK SKIP")]
    with Cluster() as c:
        return run_examples(c, sorted(entries, key=lambda entry: entry.name == "SHUTDOWN"))


def test_manual_clock(node):
    return run_examples(node, [e for e in read_sections()["maintenance"].entries if e.name == "CLOCK ADVANCE"])


def test_running_manual_clock():
    with Cluster(1, manual_clock="yes", manual_clock_runs="yes") as c:
        return run_examples(c, [e for e in read_sections()["maintenance"].entries if e.name == "CLOCK SKIP"])


def test_membership():
    spare = {name: "127.0.0.1:%d" % port for name, port in zip(("n4:7501", "n5:7501"), free_ports(2))}
    with Cluster() as c:
        return run_examples(c, read_sections()["members"].entries, spare)


def test_cluster_facade():
    with Cluster(cluster_facade="yes") as c:
        return run_examples(c, read_sections()["cluster"].entries)


def test_a_wrong_reply_does_not_match():
    shown = ["1) (integer) <<7>>", "2) (integer) <<7>>", "3) abc...", "..."]
    expect(matches(shown, ["1) (integer) 5", "2) (integer) 5", "3) abcd", "4) e"], {}), "a correct reply")
    expect(not matches(shown, ["1) (integer) 5", "2) (integer) 6", "3) abcd"], {}), "a variable with two values")
    expect(not matches(shown, ["1) (integer) 5", "2) (integer) 5", "3) abd"], {}), "a different text")
    expect(not matches(["OK"], ["OK", "OK"], {}), "an extra line")


def tokens(docs):
    """The keywords of all arguments in a part of COMMAND DOCS."""
    for previous, value in zip([None] + docs, docs):
        if isinstance(value, list):
            yield from tokens(value)
        elif previous == b"token" and value != b"type":
            yield value.decode()


def test_help_lists_exactly_the_subcommands_with_their_summaries_within_80_columns(node):
    with node.wire() as w:
        for name, docs in fields(w.call("COMMAND", "DOCS")).items():
            if "subcommands" not in fields(docs):
                continue
            summaries = {sub.partition("|")[2].upper(): fields(pairs)["summary"].decode() + "."
                         for sub, pairs in fields(fields(docs)["subcommands"]).items()}
            lines = w.call(name, "HELP")
            expect(all(len(line) <= 80 for line in lines), "%s HELP is too wide: %s", name, lines)
            entries = re.findall(r"^([A-Z-]+)(?: .*)?\n(?: {8}.*\n)*((?: {4}.*\n)*)", "\n".join(lines[1:]) + "\n", re.M)
            shown = {sub: " ".join(text.split()) for sub, text in entries}
            expect(shown == summaries, "%s HELP shows %s, but the subcommands are %s", name, shown, summaries)
            words = set(re.split(r"[][()| ]", " ".join(lines)))
            missing = set(tokens(fields(docs)["subcommands"])) - words
            expect(not missing, "%s HELP lacks the options %s", name, missing)


def test_redis_cli_shows_help(node):
    """redis-cli builds its help from COMMAND DOCS, and aborts on a reply of the wrong type."""
    if shutil.which("redis-cli") is None:
        raise Unavailable("redis-cli is not installed")
    wanted = {
        "vset": r"VSET key value \[TYPE type\] \[IFVER version\|IFEQ expected\|NX\|XX\] \[GET\] \[EX seconds\|",
        "lock acquire": r"LOCK ACQUIRE name session \[TTL milliseconds\] .* \[SHARED\|PERMITS count OF total\]",
        "mset": r"MSET key value \[key value \.\.\.\]",
        "@session": r"GUARD name token command \[argument \[argument \.\.\.\]\]\s+summary: Run a command only if",
    }
    for protocol in ("-2", "-3"):
        for topic, pattern in wanted.items():
            done = subprocess.run(["redis-cli", protocol, "-p", str(node.port), "help", *topic.split()],
                                  stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=10 * PATIENCE * BUSY)
            text = re.sub(r"\x1b\[[0-9;]*m", "", done.stdout)
            expect(re.search(pattern, text), "redis-cli %s help %s printed %r", protocol, topic, text + done.stderr)
