"""`holdfast call`: arguments and output, which commands are retried, and which are rejected."""
import signal
import subprocess

import cli
from cluster import HOLDFAST, PATIENCE, Cluster, expect, wait_for
from job_shell import losing_reply, same
from logins import LockedCluster, set_user

NIL, USAGE, UNKNOWN, REFUSED = 1, 2, 4, 5


def call(nodes, *words, status=0, says=b"", stdin=b""):
    """Returns standard output. `says` must be in standard error."""
    done = subprocess.run([HOLDFAST, "--nodes", nodes, "--timeout", "30", "call", *map(str, words)], input=stdin,
                          capture_output=True, timeout=120 * PATIENCE, check=False)
    expect(done.returncode == status and says in done.stderr,
           "call %s exited with %d: %s", words, done.returncode, done.stderr)
    return done.stdout


def test_arguments_and_output(node):
    nodes = node.addresses()
    same(call(nodes, "--", "RPUSH", "l", "--help", "--", "-", "a\nb"), b"4\n")
    same(call(nodes, "LRANGE", "l", 0, -1), b"--help\n--\n-\na\\x0ab\n")
    same(call(nodes, "--stdin", "SET", "k", stdin=b"\0\xff\n"), b"OK\n")
    same(call(nodes, "--raw", "GET", "k"), b"\0\xff\n")
    same(call(nodes, "-d", 3, "--stdin=@", "SET", "k", "@", "EX", 600, stdin=b"three"), b"OK\n")
    same(call(nodes, "-d", 3, "MGET", "missing", "k"), b"\nthree\n")
    same(call(nodes, "-o", "json", "EVAL", "return {1, {'a', false}, {}}", 0), b'[1,["a",null],[]]\n')
    same(call(nodes, "SET", "k", "v", "NX", status=NIL), b"")
    same(call(nodes, "INCR", "l", status=REFUSED, says=b"WRONGTYPE"), b"")
    call(nodes, "NOSUCH", status=REFUSED, says=b"unknown command")
    call(nodes, "--stdin=@", "SET", "k", "v", status=USAGE, says=b"'@'")
    call(nodes, "ECHO", "--fenced", status=USAGE, says=b"'--fenced' comes after COMMAND")
    call(nodes, "RPUSH", "l", "a", "--database=3", status=USAGE, says=b"'--database' comes after COMMAND")
    same(cli.holdfast(node, "call", "--", "ECHO", "--fenced"), "--fenced\n")


def test_the_error_of_a_script_is_its_result(node):
    script = "redis.call('INCR', 'runs') return redis.error_reply(ARGV[1])"
    errors = ("TRYAGAIN later", "UNKNOWN what", "CLUSTERDOWN no leader within the deadline; nothing was done")
    for error in errors:
        call(node.addresses(), "EVAL", script, 0, error, status=REFUSED, says=b"holdfast: " + error.encode())
    same(call(node.addresses(), "GET", "runs"), b"3\n")


def test_commands_that_once_rejects_work_and_those_that_need_a_connection_do_not(node):
    nodes = node.addresses()
    session = int(call(nodes, "SESSION", "OPEN", "TTL", 600000))
    token = int(call(nodes, "LOCK", "ACQUIRE", "a", session))
    for command in (f"ONCE {session} 1 SET k 1", f"GUARD a {token} GET k", "getex k", "SORT l BY store",
                    "SORT l STORE m", "BITFIELD k GET u8 0", "CONFIG SET slowlog_max_len 5",
                    "ACL SETUSER someone", "PUBLISH c m", "QUEUE LIST"):
        call(nodes, *command.split())
    rejected = {"MULTI": b"EVAL", "subscribe c": b"holdfast watch", "SELECT 1": b"--database",
                "CLIENT REPLY OFF": b"Redis client", "LOCK ACQUIRE b -": b"holdfast lock",
                f"GUARD a {token} VSET k v SESSION -": b"SESSION OPEN"}
    for command, advice in rejected.items():
        call(nodes, *command.split(), status=USAGE, says=advice)
    same(len(node.call("SESSION", "LIST")), 1)


def test_a_write_whose_reply_is_lost_is_applied_once(node):
    for marker, command, output in ((b"a", ["INCR", "a"], b"1\n"),
                                    (b"b", ["EVAL", "return redis.call('INCR', KEYS[1])", 1, "b"], b"1\n"),
                                    (b"c", ["RPUSH", "c", "x"], b"1\n"),
                                    (b"c", ["BLPOP", "c", 1], b"c\nx\n")):
        with losing_reply(node, marker) as relay:
            same(call(relay.nodes, *command), output)
    with losing_reply(node, b"slowlog_max_len") as relay:
        call(relay.nodes, "CONFIG", "SET", "slowlog_max_len", 5, status=UNKNOWN)


def test_a_blocking_command_outlasts_the_timeout_and_a_failover():
    def is_blocked():
        return any(int(node.info("clients")["blocked_clients"]) > 0 for node in c.up())

    with Cluster() as c:
        call(c.addresses(), "--timeout", "%ds" % (2 * PATIENCE), "WAITFOR", "k", "TIMEOUT", int(2500 * PATIENCE),
             status=NIL)
        pop = cli.begin(c, "--timeout", 30, "call", "BLPOP", "l", 0)
        wait_for(is_blocked, 20, "BLPOP to wait")
        c.wait_leader().kill()
        call(c.addresses(), "RPUSH", "l", "a", "b")
        same((pop.communicate(timeout=60 * PATIENCE)[0], pop.returncode), ("l\na\n", 0))
        same(call(c.addresses(), "LLEN", "l"), b"1\n")

        pop = cli.begin(c, "--timeout", 30, "call", "BLPOP", "m", 0)
        wait_for(is_blocked, 20, "BLPOP to wait")
        pop.terminate()
        same((pop.communicate(timeout=60 * PATIENCE)[0], pop.returncode), ("", -signal.SIGTERM))
        call(c.addresses(), "RPUSH", "m", "a")
        same(call(c.addresses(), "LLEN", "m"), b"1\n")


def test_a_user_who_may_not_run_command_info():
    with LockedCluster(1) as c:
        set_user(c, "app", "reset on >secret ~* +get +incr")
        login = dict(HOLDFAST_USER="app", HOLDFAST_PASSWORD="secret")
        same([cli.holdfast(c, "call", name, "n", env=login) for name in ("INCR", "GET")], ["1\n", "1\n"])
        cli.holdfast(c, "call", "DEL", "n", env=login, status=REFUSED, says="NOPERM")
        cli.holdfast(c, "call", "GET", "n", env=dict(login, HOLDFAST_PASSWORD="no"), status=REFUSED, says="WRONGPASS")
