"""The command line as scripts use it: exit statuses, JSON, and commands under a lock while the cluster fails."""
import json
import os
import pty
import signal
import subprocess
import sys
import tempfile
import threading
import time

from cli import begin, command_line, tool
from cluster import HOLDFAST, PATIENCE, Cluster, expect, wait_for
from fakes import fakes
from process_tree import read_tree, wait_ended

NO, USAGE, UNAVAILABLE, REFUSED, PROTOCOL = 1, 2, 3, 5, 6
TAKEN, LOST, FAILED = 121, 122, 123
# Prints its number and its token, then waits for TERM: ends with 7, or not at all when it is called "deaf".
COMMAND = """
import os, signal, sys
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM, signal.SIGUSR1])
print(os.getpid(), os.environ["HOLDFAST_TOKEN"], os.environ["HOLDFAST_LOCK"], flush=True)
while signal.sigwait([signal.SIGTERM, signal.SIGUSR1]) and "deaf" in sys.argv:
    pass
sys.exit(7)
"""


def gives(c, status, *args):
    code, out, err = tool(c, *args)
    expect(code == status, "holdfast %s: status %d, not %d: %s", args, code, status, err)
    return out


def read_json(c, *args):
    return json.loads(gives(c, 0, "-o", "json", *args))


class Held:
    """holdfast lock ... -- COMMAND, which has begun."""

    def __init__(self, c, name, *options, deaf=False):
        command = [sys.executable, "-c", COMMAND] + (["deaf"] if deaf else [])
        self.process = subprocess.Popen(command_line(c, "lock", name, *options, "--", *command), stdout=subprocess.PIPE,
                                        stderr=subprocess.PIPE, text=True)
        words = self.process.stdout.readline().split()
        expect(len(words) == 3 and words[2] == name, "the command under %s says %s", name, words)
        self.pid, self.token = int(words[0]), int(words[1])

    def signal(self, how):
        self.process.send_signal(how)
        return self

    def end(self):
        self.process.communicate(timeout=60 * PATIENCE)
        try:
            os.kill(self.pid, 0)
            expect(False, "the command goes on after holdfast has ended")
        except ProcessLookupError:
            return self.process.returncode


def test_bad_arguments_are_usage(node):
    for args in (["nonsense"], ["get"], ["get", "a", "b"], ["get", "--ttl", "5", "a"], ["set", "k", "v", "--ttl", "x"],
                 ["set", "k", "v", "--nx", "--xx"], ["-o", "xml", "status"], ["lock", "name"], ["lock"], ["lock", "n", "--"],
                 ["lock", "--", "true"], ["lock", "a", "b", "--", "true"], ["lock", "a", "--ttl", "1ms", "--", "true"],
                 ["lock", "a", "--permits", "3/2", "--", "true"], ["lock", "a", "--shared", "--permits", "1/2", "--", "true"],
                 ["lock", "a", "--reason", "x", "--", "true"], ["lock", "info"], ["session", "info"], ["session", "x"],
                 ["completion", "fish"], ["wait", "k"], ["watch"], ["watch", "k", "--from", "x"], ["watch", "k", "--from", "0"], ["wait", "k", "v", "--timeout", "0"], ["member", "x"], ["help", "nonsense"],
                 ["lock", "list", "--ttl", "5s"], ["lock", "info", "a", "--shared"], ["member", "token", "--dry-run"], ["member", "list", "--force"]):
        gives(node, USAGE, *args)
    expect("lock NAME [OPTION...] -- COMMAND" in tool(node, "lock", "n", "true")[2], "a forgotten -- is not named")
    for arg, words in (("--password=secret", "option --password;"), ("-asecret", "option -a;"), ("--t=secret", "unknown option --t;"),
                       ("--nx=secret", "--nx takes no value"), ("--ttl", "--ttl needs a value"), ("-d", "--database needs a value")):
        code, _, said = tool(node, "set", "k", "v", arg)
        expect(code == USAGE and words in said and "secret" not in said, "%s: %s", arg, said)


def test_tables_align_by_characters_and_escape_controls():
    with fakes(None) as (node,):
        names = ("äöüßé".encode(), "\x9b".encode())
        rows = [b"*4\r\n+name\r\n$%d\r\n%s\r\n+n\r\n:1\r\n" % (len(name), name) for name in names]
        node.answer = lambda args: b"*2\r\n" + b"".join(rows)
        screen, terminal = pty.openpty()
        subprocess.run([HOLDFAST, "--nodes", node.address(), "lock", "list"], stdout=terminal, check=True)
        os.write(terminal, b"END\n")
        with open(screen, encoding="utf-8") as lines:
            out = "".join(iter(lines.readline, "END\n"))
        os.close(terminal)
        expect(out == "name      n\näöüßé     1\n\\xc2\\x9b  1\n", "the table is %r", out)


def test_what_is_no_node_is_said_so():
    with fakes(None) as (redis,):
        redis.answer = lambda args: b"-ERR unknown command '%s', with args beginning with: \r\n" % args[0].encode()
        for args in (["member", "list"], ["session", "list"], ["watch", "k"], ["wait", "k", "v"], ["drain", "1"], ["slow"]):
            done = subprocess.run([HOLDFAST, "--nodes", redis.address()] + args, capture_output=True, timeout=30 * PATIENCE, check=False)
            expect(done.returncode == PROTOCOL, "holdfast %s: status %d: %s", args, done.returncode, done.stderr)


def test_every_command_has_help_and_completion(node):
    ask = 'source <("$0" completion bash); COMP_WORDS=(holdfast "$1"); COMP_CWORD=1; _holdfast; echo ${COMPREPLY[@]}'
    words = subprocess.run(["bash", "-c", ask, HOLDFAST, ""], capture_output=True, text=True, check=True).stdout.split()
    expect({"status", "get", "lock", "session", "member", "help"} <= set(words), "completion offers %s", words)
    for word in words:
        expect("Usage: holdfast" in gives(node, 0, "help", word), "help %s", word)
    ask = ask.replace("COMP_CWORD=1", 'COMP_WORDS+=("--w"); COMP_CWORD=2')
    words = subprocess.run(["bash", "-c", ask, HOLDFAST, "lock"], capture_output=True, text=True, check=True).stdout
    expect(words.split() == ["--wait"], "after 'lock --w' completion offers %s", words)
    ask_line = 'source <("$0" completion bash); COMP_WORDS=("$@"); COMP_CWORD=$(($# - 1)); _holdfast; echo ${COMPREPLY[@]}'
    for line, want in ((["--nodes", "a", ":", "1", "mem"], "member"), (["-t", "5", "member", "rep"], "replace"), (["--no"], "--nodes"),
                       (["status", "-o", ""], "table json"), (["help", "stat"], "status"),
                       (["queue", "jobs", "q", "--state", "de"], "delayed dead"), (["workflow", "list", "--state", "s"], "stopped")):
        got = subprocess.run(["bash", "-c", ask_line, HOLDFAST, "holdfast"] + line, capture_output=True, text=True, check=True).stdout
        expect(got.strip() == want, "after %s completion offers %s", line, got)
    verbs = {}
    for command in ("member", "leader", "lock", "session", "completion"):
        words = subprocess.run(["bash", "-c", ask.replace('"--w"', '""'), HOLDFAST, command], capture_output=True, text=True, check=True).stdout
        verbs[command] = [word for word in words.split() if not word.startswith("-")]
        expect(verbs[command], "nothing is offered behind %s", command)
    for command, words in verbs.items():
        for word in words:
            expect("unknown subcommand" not in tool(node, command, word, "--timeout", "20s")[2], "'%s %s' is offered", command, word)
            expect(word in gives(node, 0, "help", command), "help %s does not name %s", command, word)
    expect("bashcompinit" in gives(node, 0, "completion", "zsh"), "no zsh completion")


def test_values_and_statuses():
    with Cluster() as c:
        gives(c, NO, "get", "k")
        gives(c, 0, "set", "k", "v\u00e4")
        expect(read_json(c, "get", "k") == {"key": "k", "value": "v\u00e4"}, "get as json")
        gives(c, NO, "set", "k", "w", "--nx")
        gives(c, NO, "set", "other", "w", "--xx")
        gives(c, REFUSED, "incr", "k")
        expect(gives(c, 0, "incr", "n", "-5") == "-5\n", "incr")
        expect(gives(c, 0, "keys", "?").split() in (["k", "n"], ["n", "k"]), "keys")
        expect(read_json(c, "keys", "n") == "n", "keys as json")
        expect(read_json(c, "set", "j", "1") == {"set": True}, "set as json")
        expect(read_json(c, "incr", "j", "4") == {"value": 5}, "incr as json")
        expect(read_json(c, "del", "j") == {"deleted": 1}, "del as json")
        pings = [json.loads(line) for line in gives(c, 0, "-o", "json", "ping").splitlines()]
        expect(len(pings) == 3 and all(p["answers"] for p in pings), "ping as json: %s", pings)
        gives(c, 0, "set", "version", "2.10", "--type", "str")
        gives(c, 0, "set", "list", "[1]", "--json", "--nx")
        gives(c, NO, "set", "list", "[2]", "--json", "--nx")
        expect([c.nodes[0].call("VGET", k)[1] for k in ("version", "list", "k")] == ["str", "json", "raw"], "types")
        for args in (["{", "--json"], ["x", "--type", "int"], ["x", "--type", "list"]):
            gives(c, REFUSED, "set", "k", *args)
        expect(gives(c, 0, "del", "k", "n", "none") == "2\n", "del")
        gives(c, NO, "del", "none")
        gives(c, 0, "ping")
        expect(len(read_json(c, "status")["nodes"]) == 3, "status as json")
        expect(len(read_json(c, "member", "token")["token"]) == 48, "a token as json")
        expect(len(read_json(c, "member", "token", "7d")["token"]) == 48, "a token with a lifetime in days")
        for node in c.nodes:
            node.kill()
        gives(c, UNAVAILABLE, "get", "k", "--timeout", "300ms")
        gives(c, UNAVAILABLE, "wait", "k", "v", "--timeout", "300ms")
        gives(c, FAILED, "lock", "x", "--timeout", "300ms", "--", "true")


def test_limit(node):
    for args in (["limit", "k"], ["limit", "k", "--rate", "0"], ["limit", "k", "--rate", "2", "--per", "soon"]):
        gives(node, USAGE, *args)
    call = ("limit", "k", "--rate", "2", "--per", "1h")
    expect(gives(node, 0, *call) == "allowed, 1 left\n", "the first of two")
    expect(read_json(node, *call)["left"] == 0, "the second of two")
    refused = json.loads(gives(node, NO, "-o", "json", *call))
    expect(refused["allowed"] is False and refused["retry_ms"] > 0, "the third of two: %s", refused)
    expect(node.call("LIMIT", "k", "ALGO", "window", "RATE", 2, "PER", 3600000)[0] == 0, "as Lua asks for it")


def test_limit_waits_for_its_slot():
    with Cluster(1) as c:
        started = time.monotonic()
        for wait in ("1m", "1m", "36500d"):
            reply = read_json(c, "limit", "k", "--rate", "1", "--per", "200ms", "--wait", wait)
            expect(reply["allowed"] and reply["retry_ms"] == 0 and reply["reset_ms"] < 210, "--wait %s: %s", wait, reply)
        expect(time.monotonic() - started >= 0.39, "two windows have not passed")
        for status in (0, NO):
            gives(c, status, "limit", "daily", "--rate", "1", "--per", "1d", "--wait", "1h")
        c.nodes[0].call("LIMIT", "other", "ALGO", "gcra", "RATE", 1, "PER", 3600000)
        gives(c, REFUSED, "limit", "other", "--rate", "1", "--wait", "1h")


def test_a_busy_node_is_no_missing_one():
    """The node is too busy to report in time that the wait has timed out."""
    def answer(args):
        if args[0] == "WAITFOR" and args[-1] != "0":
            has_ended.wait()
        return b"$-1\r\n"

    has_ended = threading.Event()
    with fakes(None) as (node,):
        node.answer = answer
        done = subprocess.run([HOLDFAST, "--nodes", node.address(), "wait", "k", "v", "--timeout", "200ms"], timeout=30, check=False)
        has_ended.set()
    expect(done.returncode == NO, "status %d", done.returncode)


def test_wait():
    with Cluster() as c:
        gives(c, 0, "set", "k", "old")
        gives(c, 0, "wait", "k", "old")
        gives(c, NO, "wait", "k", "new", "--timeout", "1s")
        gives(c, NO, "wait", "none", "", "--timeout", "1s")
        waiter = subprocess.Popen(command_line(c, "wait", "k", "new", "--timeout", "10m"))
        try:
            wait_for(lambda: any(int(n.info("clients")["blocked_clients"]) > 0 for n in c.nodes), 30, "it waits")
            c.wait_leader().kill()
            c.wait_leader()
            gives(c, 0, "set", "k", "new", "--timeout", "60s")
            expect(waiter.wait(60 * PATIENCE) == 0, "the wait ends, though the leader died")
        finally:
            waiter.kill()
            waiter.wait()


def test_changes_are_watched():
    with Cluster() as c:
        before = c.wait_leader().call("HISTORY", "", "FROM", 0)[1]
        gives(c, 0, "set", "w:1", "v")
        gives(c, 0, "incr", "other")
        watch = subprocess.Popen(command_line(c, "watch", "w:", "--from", before), stdout=subprocess.PIPE, text=True)
        try:
            expect(watch.stdout.readline().split()[1:] == ["set", "w:1"], "what was before")
            gives(c, 0, "del", "w:1")
            expect(watch.stdout.readline().split()[1:] == ["del", "w:1"], "what comes while it watches")
        finally:
            watch.kill()
            watch.communicate()
        gives(c, 0, "watch", "nothing", "--timeout", "1s")
        alone, *others = c.nodes
        for node in others:
            node.kill()
        alone.call("CONFIG", "RESETSTAT")
        gives(c, UNAVAILABLE, "watch", "w:", "--timeout", "%ds" % (2 * PATIENCE))
        expect(b"cmdstat_history:calls=1," in alone.call("INFO", "commandstats"), "it waited before it looked whether anybody hears")


def test_locks_and_sessions_are_shown(node):
    expect(read_json(node, "lock", "list") == [], "locks before any")
    gives(node, NO, "lock", "info", "job")
    held = Held(node, "job")
    locks = read_json(node, "lock", "list")
    expect([(l["name"], l["token"]) for l in locks] == [("job", held.token)], "lock list: %s", locks)
    expect(read_json(node, "lock", "list", "x*") == [], "lock list of a pattern")
    expect("job" in gives(node, 0, "lock", "list"), "lock list as a table")
    holder = read_json(node, "lock", "info", "job")["holders"][0]
    expect("token=%d" % held.token in gives(node, 0, "lock", "info", "job"), "lock info for people")
    sessions = read_json(node, "session", "list")
    expect(holder["session"] in [s["id"] for s in sessions], "session list: %s", sessions)
    expect(read_json(node, "session", "info", holder["session"])["id"] == holder["session"], "session info")
    node.call("LOCK", "ACQUIRE", "second", holder["session"])
    expect(read_json(node, "session", "info", holder["session"])["locks"] == ["job", "second"], "two locks as JSON")
    expect(read_json(node, "session", "close", holder["session"]) == {"closed": True}, "session close as json")
    expect(held.end() == LOST, "its session was closed, but the command was not ended")
    gives(node, REFUSED, "session", "info", holder["session"])


def test_a_lock_ends_as_its_command_does(node):
    for command, status in ((["true"], 0), (["sh", "-c", "exit 42"], 42), (["/nowhere/command"], 127), (["/"], 126),
                            (["sh", "-c", "kill -9 $$"], 128 + 9)):
        gives(node, status, "lock", "n", "--", *command)
    expect(gives(node, 0, "lock", "n", "--", "sh", "-c", 'echo "$@"', "-", "--help", "-x") == "--help -x\n", "the command's own options")
    gives(node, USAGE, "lock", "n", "cat", "--version")
    gives(node, NO, "lock", "info", "--", "/bin/true")
    first = Held(node, "n")
    gives(node, TAKEN, "lock", "n", "--wait", "0", "--", "true")
    with node.ticking():
        gives(node, TAKEN, "lock", "n", "--wait", "50ms", "--shared", "--", "true")
    expect(first.signal(signal.SIGTERM).end() == 7, "TERM was not passed on")
    expect(Held(node, "n").signal(signal.SIGUSR1).end() == 7, "USR1 was not passed on")
    sharers = [Held(node, "n", "--shared", "--wait", "0") for _ in range(2)]
    gives(node, TAKEN, "lock", "n", "--wait", "0", "--", "true")
    permits = [Held(node, "pool", "--permits", "1/2", "--wait", "0") for _ in range(2)]
    gives(node, TAKEN, "lock", "pool", "--permits", "1/2", "--wait", "0", "--", "true")
    for held in sharers + permits:
        expect(held.signal(signal.SIGTERM).end() == 7, "a sharer")
    expect(read_json(node, "lock", "list") == [], "locks are left behind")


def test_a_broken_lock_ends_its_command_long_before_a_third_of_the_ttl(node):
    gives(node, NO, "lock", "break", "job")
    held = [Held(node, "job", "--ttl", "1h", "--shared"), Held(node, "job", "--ttl", "1h", "--shared", deaf=True)]
    expect(gives(node, 0, "lock", "break", "job", "--reason", "by hand") == "2\n", "lock break")
    expect([h.end() for h in held] == [LOST, LOST], "the lock was broken, but the command was not ended")


def test_nothing_outlives_its_lock(node):
    """Processes that have left the command's process group end too, whichever process of holdfast is killed."""
    def kill_inside(held):
        inside = subprocess.run(["pgrep", "-P", str(held.pid)], capture_output=True, text=True, check=True).stdout
        os.kill(int(inside.split()[0]), signal.SIGKILL)

    scripts = ("setsid sh -c 'setsid sleep 600 & echo $$ $!; exec sleep 600' & wait", "exec timeout 99999 sh -c 'echo $$; exec sleep 600'")
    for end in (subprocess.Popen.terminate, subprocess.Popen.kill, kill_inside, lambda held: gives(node, 0, "lock", "break", "l")):
        for script in scripts:
            with begin(node, "lock", "l", "--ttl", "1h", "--", "sh", "-c", script) as held:
                pids = read_tree(held)
                end(held)
                held.wait(60 * PATIENCE)
                wait_ended(pids)
            node.advance(3600)


def test_who_is_told_to_end_leaves_the_queue(node):
    first = Held(node, "n")
    waits = subprocess.Popen([HOLDFAST, "--nodes", node.addresses(), "lock", "n", "--ttl", "60s", "--", "echo", "never"], stdout=subprocess.PIPE)
    wait_for(lambda: read_json(node, "lock", "list")[0]["waiters"] == 1, 10, "another one in the queue")
    waits.terminate()
    expect(waits.communicate(timeout=10)[0] == b"" and waits.returncode == -signal.SIGTERM, "it ended with %s", waits.returncode)
    wait_for(lambda: read_json(node, "lock", "list")[0]["waiters"] == 0, 10, "an empty queue")
    first.signal(signal.SIGTERM).end()
    gives(node, 0, "lock", "n", "--wait", "0", "--", "true")


def test_a_lock_is_lost_while_the_node_is_paused_or_down(node):
    """The command ignores SIGTERM, and is still dead before the node is back and grants the lock to another."""
    for stop, undo in (node.pause, node.resume), (node.kill, node.start):
        held = Held(node, "job", "--ttl", "3s", deaf=True)
        stop()
        expect(held.end() == LOST, "no node replies, but the command was not ended as lost")
        undo()
        with node.ticking():
            gives(node, 0, "lock", "job", "--timeout", "1m", "--wait", "1m", "--", "true")


def test_two_exclude_each_other_through_kills_slow():
    return test_two_exclude_each_other_through_a_kill(n_kills=3)


def test_two_exclude_each_other_through_a_kill(n_kills=1):
    """flock(1) on a file tells at once when both are inside."""
    with Cluster() as c, tempfile.TemporaryDirectory() as d:
        tokens, codes, done = os.path.join(d, "tokens"), [], threading.Event()
        command = ["flock", "-n", "-E", "99", os.path.join(d, "inside"), "sh", "-c", 'echo $HOLDFAST_TOKEN >> "$0"', tokens]

        def worker():
            while not done.is_set():
                codes.append(tool(c, "lock", "job", "--", *command)[0])

        threads = [threading.Thread(target=worker) for _ in range(2)]
        for thread in threads:
            thread.start()
        try:
            for _ in range(n_kills):
                seen = codes.count(0)
                leader = c.wait_leader()
                leader.kill()
                wait_for(lambda: codes.count(0) >= seen + 6, 60, "commands under the lock go on")
                leader.start()
                c.wait_ready()
        finally:
            done.set()
            for thread in threads:
                thread.join()
        expect(set(codes) <= {0, TAKEN, LOST, FAILED}, "statuses %s", sorted(set(codes)))
        with open(tokens, encoding="ascii") as f:
            given = [int(t) for t in f]
        expect(given == sorted(set(given)), "tokens do not grow: %s", given)
        return "%d commands" % len(given)
