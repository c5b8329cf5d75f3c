"""An unknown command, subcommand or option gets a suggestion, and still exits with status 2."""
import re
import subprocess

from cluster import HOLDFAST, PATIENCE, expect


def errors_of(line: str) -> str:
    done = subprocess.run([HOLDFAST, "--nodes", "127.0.0.1:1", *line.split()], capture_output=True, text=True,
                          timeout=60 * PATIENCE)
    expect(done.returncode == 2 and not done.stdout, "%s: status %d: %s", line, done.returncode, done.stdout)
    return done.stderr


def suggested(line: str) -> list[str]:
    return re.findall(r"^  holdfast (.*?)  ", errors_of(line), re.M)


def test_commands() -> None:
    for line, first in (
            ("put k v", "set"), ("members", "member list"), ("snapshot", "backup"), ("snapshot save f", "backup"),
            ("snapshot restore f", "restore"), ("rm k", "del"), ("ls", "keys"), ("endpoint health", "status"),
            ("kv", "set"), ("kv delete k", "del"), ("jobs", "queue list"), ("job retry q", "queue retry"),
            ("locks", "lock list"), ("stauts", "status"), ("GET k", "get"), ("promote 4", "member promote"),
            ("describe workflow w", "workflow show"), ("member ls", "member list"), ("member drain 2", "drain"),
            ("queue lst", "queue list"), ("lock release l", "lock break"), ("backup restore f", "restore"),
            ("help put", "set"), ("help queue ls", "queue list"), ("put --lease 5 k v", "set")):
        expect(suggested(line)[:1] == [first], "%s: %s", line, errors_of(line))
    for line in ("lock ls", "lock lsit", "lock release l"):
        expect(errors_of(line).splitlines()[1] == "Did you mean this?", "%s: %s", line, errors_of(line))
    expect("queue put" in suggested("put"), "a verb without its command is not found")
    expect("holdfast call" in errors_of("hset k f v"), "a Redis command is not recognized")


def test_options() -> None:
    for line, advice in (
            ("--endpoints=a get k", "--nodes?"), ("-h n1 -p 7401 ping", "--nodes?"), ("status --wach", "--watch?"),
            ("status --wa", "--wait or --watch?"), ("status --json", "--output json?"),
            ("set k v --ex 5", "--ttl?"), ("del -recurse a", "--prefix?"), ("get k --nx", "option of 'set'"),
            ("queue cancel q --dead", "--state?"), ("--cacert f ping", "HOLDFAST_CA"),
            ("queue config q MAXJOBS=5", "max-jobs=5?"), ("queue config q keep_dead 1h", "keep-dead=VALUE?"),
            ("--password=canary ping", "HOLDFAST_PASSWORD"), ("-pcanary ping", "unknown option -p")):
        said = errors_of(line)
        expect(advice in said and "canary" not in said, "%s: %s", line, said)


def test_unrelated_words_get_no_suggestion() -> None:
    for line in ("xyzzy", "x", "x" * 5000, "queue xyzzy", "status --xyzzy", "status --" + "x" * 5000, "status ---"):
        expect(errors_of(line).count("\n") == 1, "%s: %s", line[:20], errors_of(line))
