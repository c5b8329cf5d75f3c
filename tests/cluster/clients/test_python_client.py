"""The Python client: its values, errors, settings, failover, threads and forks."""
import asyncio
import math
import os
import re
import signal
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import lua_programs as lua
import python_programs as python
from certs import TlsCluster
from cluster import IMPATIENT, TOP, Cluster, expect, wait_for
from job_shell import losing_reply, same
from logins import PASSWORD, LockedCluster, set_user
from python_programs import connect, holdfast, raises
from recovery import kill_all, recovered

# Each Python value, and the same value in Lua.
VALUES = [
    ("", '""'), ("12", '"12"'), ("true", '"true"'), ("grüß\0\r\n", r'"grüß\0\r\n"'), (b"\xff\0\xc3", r'"\255\0\195"'),
    (0, "0"), (2**63 - 1, "math.maxinteger"), (-2**63, "math.mininteger"), (2**53 + 1, "(1 << 53) + 1"),
    (1.0, "1.0"), (-0.0, "-0.0"), (0.1 + 0.2, "0.1 + 0.2"), (1e15, "1e15"), (5e-324, "5e-324"),
    (math.inf, "1 / 0"), (math.nan, "0 / 0"), (True, "true"), (False, "false"),
    ({}, "{}"), ([], "state.array({})"), ([None, [], {}], "{ state.null, state.array({}), {} }"),
    ([1, 1.0, 1e100, 2**63 - 1, False], "{ 1, 1.0, 1e100, math.maxinteger, false }"),
    ({"B": '"\\\x1f\x7f\n/', "a": {"é": "😀"}}, r'{ a = { ["é"] = "😀" }, B = "\"\\\31\127\n/" }'),
]
IN_LUA = "local values = { %s } " % ", ".join(text for _, text in VALUES)


def test_python_and_lua_store_the_same_bytes(node):
    raw = ("12", "-0", "012", "1.5", "1.50", "1e+20", "9223372036854775808", "1_0", "inf", " 1")
    with connect(node, namespace="app") as client:
        lua.run(node, IN_LUA + "for i, v in ipairs(values) do assert(state.set('lua' .. i, v)) end",
                HOLDFAST_NAMESPACE="app")
        for i, (value, _) in enumerate(VALUES, 1):
            client.set(f"python{i}", value)
            same(node.call("VGET", f"app:python{i}")[:2], node.call("VGET", f"app:lua{i}")[:2])
            same(repr(client.get(f"lua{i}")), repr(value))
        for i, text in enumerate(raw, 1):
            node.call("SET", f"app:raw{i}", text)
        lua.run(node, "for i = 1, %d do assert(state.set('read' .. i, state.get('raw' .. i))) end" % len(raw),
                HOLDFAST_NAMESPACE="app")
        for i in range(1, len(raw) + 1):
            same(repr(client.get(f"raw{i}")), repr(client.get(f"read{i}")))


def test_python_and_lua_exchange_payloads_and_results(node):
    wanted = [repr(value) for value, _ in VALUES]
    with connect(node) as client:
        to_lua, to_python, seen = client.queue("to-lua"), client.queue("to-python"), []
        ids = [to_lua.put(value) for value, _ in VALUES]
        program = lua.start(node, IN_LUA + """
            assert(state.queue("to-lua").work(function(job) job.complete(job.payload) end, { until_empty = true }))
            local queue = state.queue("to-python")
            for i, id in ipairs(assert(queue.put_many(values))) do
              assert(state.set("result" .. i, assert(queue.wait(id, 60)).result))
            end""")
        to_python.work(lambda job: seen.append(repr(job.payload)) or job.complete(job.payload), limit=len(VALUES))
        lua.finish(program)
        same(seen, wanted)
        same([repr(to_lua.result(job_id)) for job_id in ids], wanted)
        same([repr(client.get(f"result{i + 1}")) for i in range(len(VALUES))], wanted)


def test_invalid_arguments_send_nothing(node):
    cycle = []
    cycle.append(cycle)
    with connect(node) as client:
        for value, kind, text in ((None, TypeError, "None"), (2**63, ValueError, "limit: 64"),
                                  ([-2**63 - 1], ValueError, "limit: 64"), ([b"\xff"], ValueError, "UTF-8"),
                                  (["\ud800"], UnicodeEncodeError, ""), ([math.nan], ValueError, "nan"),
                                  ({1: 2}, TypeError, "keys"), ({1}, TypeError, "set"), (cycle, ValueError, "cycle")):
            with raises(kind, text):
                client.set("k", value)
        for ttl, kind in ((0, ValueError), (math.nan, ValueError), ("5", TypeError), (True, TypeError)):
            with raises(kind, "ttl"):
                client.set("k", 1, ttl=ttl)
        for command, text in ((("select", 1), "SELECT"), (("MULTI",), "MULTI"), (("SET k 1",), "separate"),
                              (("LOCK", "ACQUIRE", "l", "-"), "client.session()")):
            with raises(ValueError, text):
                client.write(*command)
        with raises(ValueError, "if_absent and if_present"):
            client.set("k", 1, if_absent=True, if_present=True)
        with raises(TypeError, "nodes: expected strings"):
            holdfast.Client([("127.0.0.1", node.port)])
        for call in (client.queue("q").work, lambda function: client.define_workflow("w", function)):
            with raises(TypeError, "async"):
                call(asyncio.sleep)
        same(node.call("DBSIZE"), 0)


def test_read_rejects_exactly_the_writes_that_write_can_send(node):
    def is_rejected(name):
        try:
            holdfast._commands.check_repeatable(name.split("|"))
        except ValueError:
            return True
        return False

    with connect(node) as client:
        commands = [each for command in client.read("COMMAND") for each in command[9] or [command]]
        writes = {name for name, _, flags, *_ in commands if "write" in flags and not re.match("once|session", name)}
        rejected = {name for name, *_ in commands if is_rejected(name)}
        same(rejected ^ writes, {"eval", "evalsha", "publish", "spublish", "sort"})
        with raises(ValueError, "INCR can write"):
            client.read("incr", "n")
        with raises(ValueError, "SORT can write"):
            client.read("SORT", "n", "STORE", "m")
        same(client.read("SORT", "n"), [])


def test_errors_have_the_codes_of_the_lua_client():
    with open(TOP + "/node/client/codes.c") as source:
        rows = re.findall(r'\{"([A-Z][^"]*)", "(\w+)"\}', source.read())
    expect(len(rows) > 25, "the table of codes was not found")
    same([(text, holdfast._errors.from_reply(text + "x").code) for text, _ in rows], rows)
    with Cluster(1) as c, connect(c) as client:
        client.set("text", "a")
        client.set("most", 2**63 - 1)
        full = client.queue("q", max_jobs=1)
        full.put(1)
        for kind, text, call in (
                (holdfast.WrongType, "", lambda: client.increment("text")),
                (holdfast.Refused, "overflow", lambda: client.increment("most")),
                (holdfast.Refused, "already exists", lambda: client.set("text", "b", if_absent=True)),
                (holdfast.Refused, "version 1", lambda: client.set("most", "b", if_version=1)),
                (holdfast.TooLarge, "", lambda: client.queue("other").put("x" * 600000)),
                (holdfast.QueueFull, "", lambda: full.put(2)),
                (holdfast.NotFound, "", lambda: full.result("nothing")),
                (holdfast.Timeout, "job 'auto-1' of queue 'q'", lambda: full.result("auto-1", wait=0.01)),
                (holdfast.SessionExpired, "", lambda: client.write("LOCK", "RELEASE", "l", 999999)),
                (holdfast.CommandError, "NOSCRIPT", lambda: client.write("EVALSHA", "0" * 40, 0))):
            with raises(kind, text):
                call()
    with raises(holdfast.Unavailable, "closed"):
        client.get("text")


def test_a_write_whose_reply_is_lost_is_applied_once(node):
    with losing_reply(node, b"VINCR") as relay, holdfast.Client(relay.nodes, profile="none") as client:
        same([client.increment("n"), client.increment("n")], [1, 2])
    with losing_reply(node, b"VINCR", hangs=True) as relay:
        with holdfast.Client(relay.nodes, profile="none", timeout=2) as client:
            with raises(holdfast.Unknown):
                client.increment("n")
            same(client.increment("n"), 4)
    with losing_reply(node, b"SETUSER", hangs=True) as relay:
        with holdfast.Client(relay.nodes, profile="none", timeout=1) as client, raises(holdfast.Unknown):
            client.read("ACL", "SETUSER", "app")
    with holdfast.Client(node.addresses(), profile="none", timeout=0.3) as client:
        node.kill()
        with raises(holdfast.Unavailable, node.address()):
            client.increment("n")


def test_a_script_that_imitates_a_refusal_is_not_reported_as_unapplied(node):
    script = "redis.call('INCR', 'n') return redis.error_reply(ARGV[1] .. ' later')"
    codes = ("TRYAGAIN", "MISCONF", "READONLY", "UNBLOCKED", "SESSIONEXPIRED", "UNKNOWN", "NOAUTH",
             "OVERLOADED busy; nothing was done")
    with connect(node, timeout=10) as client, client.lock("l") as lock:
        for code in codes:
            for fence in (None, lock):
                with raises(holdfast.CommandError, code + " later"):
                    client.write("EVAL", script, 0, code, lock=fence)
        same(client.get("n"), 2 * len(codes))
        with raises(holdfast.CommandError, "TRYAGAIN"):
            client.read("EVAL_RO", "return redis.error_reply('TRYAGAIN later')", 0)


def test_threads_write_once_while_leaders_freeze_and_die():
    """The client is given one node, and learns the others."""
    with Cluster(**IMPATIENT) as c, ThreadPoolExecutor(8) as pool:
        leader = c.wait_leader()
        with holdfast.Client(leader.address(), profile="none", timeout=60, session_ttl=60) as client:
            def count(is_stopped):
                seen = [client.increment("n", lock=lock)]
                while not is_stopped():
                    seen.append(client.increment("n", lock=lock))
                return seen

            def await_progress():
                target = client.get("n", 0) + 50
                wait_for(lambda: client.get("n", 0) > target, 30, "more writes")

            with client.lock("job") as lock:
                stops = []
                counters = [pool.submit(count, lambda: stops) for _ in range(8)]
                try:
                    await_progress()
                    leader.pause()
                    await_progress()
                    leader.resume()
                    c.wait_leader().kill()
                    await_progress()
                finally:
                    stops.append(True)
                seen = sorted(n for counter in counters for n in counter.result())
            same(seen, list(range(1, client.get("n") + 1)))


def test_a_client_keeps_to_one_cluster_and_follows_a_recovery():
    with Cluster(1) as c, Cluster(1) as other:
        with holdfast.Client([c.addresses(), other.addresses()], profile="none", timeout=1) as client:
            wait_for(lambda: client.set("k", 1), 20, "a write")
            kill_all(c)
            with raises(holdfast.Unavailable, "different clusters"):
                client.get("k")
        c.nodes[0].start()
        c.wait_ready()
        future = c.newcomer(7)
        c.newcomer = lambda _: future
        with holdfast.Client([c.addresses(), future.address()], profile="none", timeout=60) as client:
            same(client.increment("k"), 2)
            c.nodes[0].kill()
            recovered(c, c.nodes[0].dir)
            same(client.increment("k"), 3)


FORKS = """
import threading
client.set("parent", "parent")
client.set("child", "child")

def hammer(name):
    for _ in range(200):
        assert client.get(name) == name
        client.increment("n")

with client.lock("l") as lock:
    busy = threading.Thread(target=hammer, args=["parent"])
    busy.start()
    child = os.fork()
    if child == 0:
        hammer("child")
        print(lock.alive())
        sys.exit(0)
    print(os.waitpid(child, 0)[1])
    busy.join()
    lock.check()
print(client.get("n"))
"""


def test_a_forked_child_has_its_own_connections_and_sessions(node):
    same(python.run(node, FORKS, PYTHONWARNINGS="ignore", HOLDFAST_TIMEOUT="60"), "False\n0\n400\n")
    same(node.call("SESSION", "LIST"), [])


CHILDREN = """
import multiprocessing, threading

def child(has_thread):
    lock = client.hold("l", wait=0)
    client.set("up", 1, ephemeral=True)
    if has_thread:
        threading.Thread(target=lambda: threading.main_thread().join() or print(lock.alive(), client.get("up"))).start()

for has_thread in (False, True):
    process = multiprocessing.get_context("fork").Process(target=child, args=[has_thread])
    process.start()
    process.join()
    print(client.read("SESSION", "LIST"))
"""


def test_a_child_of_multiprocessing_closes_its_sessions_after_its_last_thread(node):
    same(python.run(node, CHILDREN, HOLDFAST_SESSION_TTL="600", HOLDFAST_TIMEOUT="60"), "[]\nTrue 1\n[]\n")


def test_an_ephemeral_key_lives_as_long_as_its_process():
    with Cluster(1) as c:
        node = c.nodes[0]
        for how in (signal.SIGINT, signal.SIGKILL):
            program = python.start(c, "client.set('up', 1, ephemeral=True); print('set'); input()",
                                   HOLDFAST_SESSION_TTL="1 sec 500ms")
            python.expect_line(program, "set")
            node.call("BLPOP", "nothing", 2)
            same(node.call("GET", "up"), b"1")
            program.send_signal(how)
            python.finish(program, -how)
            wait_for(lambda: node.call("GET", "up") is None, 10, "the key to be deleted")


def save(path, text):
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path, "w") as file:
        file.write(text)
    return path


def user_of_new_client(variables):
    try:
        with mock.patch.dict(os.environ, variables), holdfast.Client() as client:
            return client.read("ACL", "WHOAMI")
    except holdfast.Error as error:
        return error.code


def test_python_and_lua_read_the_same_profile():
    with LockedCluster(1) as c:
        set_user(c, "app", "on >secret ~* +@all")
        address = c.addresses()
        save(c.dir + "/holdfast/app.password", "secret\r\n")
        profile = save(c.dir + "/holdfast/client.conf",
                       f"# Ours\r\nNodes = {address} ; one\n user: 'app'\npassword_file = app.password\n")
        alias = address.replace("127.0.0.1", "localhost")
        for wanted, variables in (
                ("app", {"HOLDFAST_NODES": ""}), ("app", {}), ("denied", {"HOLDFAST_PROFILE": "none"}),
                ("denied", {"HOLDFAST_NODES": alias}), ("app", {"HOLDFAST_NODES": alias, "HOLDFAST_PROFILE": profile}),
                ("denied", {"HOLDFAST_USER": "default"}), ("denied", {"HOLDFAST_PASSWORD": "wrong"}),
                ("default", {"HOLDFAST_USER": "default", "HOLDFAST_PASSWORD": PASSWORD})):
            variables = {"XDG_CONFIG_HOME": c.dir, "HOLDFAST_PROFILE": "", "HOLDFAST_NODES": address} | variables
            in_lua = lua.run(c, "local who, _, code = state.command('ACL', 'WHOAMI') print(who or code)",
                             HOLDFAST_RAISE="0", **variables)
            same((variables, user_of_new_client(variables), in_lua), (variables, wanted, wanted + "\n"))
        python.run(c, "client.set('k', 1)", HOLDFAST_PROFILE=profile, HOLDFAST_DATABASE="3", HOLDFAST_NAMESPACE="ns")
        same(c.nodes[0].wire().pipeline([("SELECT", 3), ("GET", "ns:k")])[1], b"1")
        for text, fault in (("user = app", "nodes: the list of nodes is empty"), ("nodes = a:b", "not host:port"),
                            ("nodes = a\npassword = x", "line 2: unknown name"), ("nodes = a\nnodes = b", "twice"),
                            ("nodes = a\nca = missing.crt", "readable file"), ("nodes", "name = value")):
            with raises(ValueError, fault):
                holdfast.Client(profile=save(c.dir + "/bad.conf", text))
        with raises(ValueError, "HOLDFAST_CA"):
            holdfast.Client(address, profile="none", ca="")


def test_a_waiting_worker_follows_a_changed_password():
    with LockedCluster(1) as c:
        set_user(c, "app", "on >old ~* +@all -@dangerous")
        path = save(c.dir + "/password", "old")
        worker = python.start(c, "client.queue('q').work(lambda job: print(job.payload), limit=1)",
                              HOLDFAST_USER="app", HOLDFAST_PASSWORD_FILE=path)
        python.await_blocked(c, 1)
        set_user(c, "app", ">new")
        save(path, "new")
        set_user(c, "app", "<old")
        c.nodes[0].call("QUEUE", "PUT", "q", "hello")
        same(python.finish(worker), "hello\n")


def test_tls_verifies_the_ca_and_the_name():
    with TlsCluster(1) as c:
        files = {"ca": c.authority.ca, "cert": c.user + ".crt", "key": c.user + ".key", "profile": "none"}
        with holdfast.Client(c.addresses(), timeout=60, **files) as client:
            value = os.urandom(900000) + b"\xff"
            client.set("k", value)
            expect(client.get("k") == value, "the value has changed")
        other_ca = type(c.authority)(c.dir + "/other").ca
        for nodes, changes in ((f"localhost:{c.nodes[0].port}", {}), (c.addresses(), {"ca": other_ca})):
            with holdfast.Client(nodes, timeout=1, **files | changes) as client:
                with mock.patch.dict(os.environ, SSL_CERT_FILE=c.authority.ca):  # The system's CAs do not count.
                    with raises(holdfast.Unavailable, "certificate verify failed"):
                        client.get("k")
