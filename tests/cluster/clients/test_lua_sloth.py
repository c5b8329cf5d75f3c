"""The Lua client in a Go host that runs workflows as Sloth Runner does: goroutines that share objects, as_state(),
adopt(), canceled tasks, files that load on first use, and the import of Sloth Runner's SQLite file."""
import contextlib
import os
import pathlib
import re
import select
import shutil
import signal
import socket
import sqlite3
import subprocess

import lua_programs as lua
from cli import answer, holdfast
from cluster import CLIENTS, TOP, Cluster, Unavailable, expect, wait_for
from lua_hosts import hold, holders, proceed, sessions, start, waiters
from lua_runtimes import GOPHER, REFERENCE
from shared_node import SharedNode

# all(n, fn) calls fn(1) to fn(n) in goroutines, and prints their results.
PRELUDE = """
io.stdout:setvbuf("no")
local function bound(fn, i) return function() return fn(i) end end
function all(n, fn)
  local handles = {}
  for i = 1, n do handles[i] = goroutine.async(bound(fn, i)) end
  for i = 1, n do print(select(2, goroutine.await(handles[i]))) end
end
"""
WARNING = re.compile(r"holdfast: lock '(.*)' was released because the task .* owner .*\n")


def start_workflow(c: Cluster, workflow: str, **variables: str) -> "subprocess.Popen[str]":
    return start(c, "-sloth", "-e", PRELUDE, "-e", workflow, **variables)


def expect_output(c: Cluster, workflow: str, *lines: str) -> None:
    output = lua.finish(start_workflow(c, workflow))
    expect(output.splitlines() == list(lines), "%s", output)


def warned_of(output: str) -> list[str]:
    return sorted(WARNING.findall(output))


def without_warnings(output: str) -> list[str]:
    return WARNING.sub("", output).splitlines()


def next_line(host: "subprocess.Popen[str]") -> str:
    """Skips the warnings of the bridge, which arrive at no fixed place."""
    assert host.stdout
    return next((line for line in host.stdout if not WARNING.match(line)), "")


# ---- Goroutines ----

SHARES_CLIENTS = """
local state = require "holdfast"
local get, other = state.get, state.connect({ namespace = "other" })
task(function()
  state.configure({ namespace = "flow" })
  assert(state.set("sum", 0))
  all(4, function(i)
    for n = 1, 25 do
      assert(state.set("k" .. i, { n, state.null }) and other.set("k" .. i, -n))
      local value = get("k" .. i)
      assert(value[1] == n and value[2] == state.null and other.get("k" .. i) == -n)
      assert(state.with_lock("sum", function() return state.set("sum", state.get("sum") + 1) end))
    end
    return select(2, pcall(state.get, state, "k")):match("use a dot")
  end)
end)
task(function() print(state.key("sum"), state.get("sum"), other.key("k")) end)
"""


def test_goroutines_share_clients_and_exclude_each_other(node: SharedNode) -> None:
    expect_output(node, SHARES_CLIENTS, *["use a dot"] * 4, "flow:sum\t100\tother:k")


SHARES_OBJECTS = """
local state = require "holdfast"
local queue, semaphore, latch = state.queue("q"), state.semaphore("s", 1), state.latch("l", 3)
local barrier, circuit, batch = state.barrier("b", 3), state.circuit("c"), queue.batch("batch")
local flow = state.define_workflow("flow", function() return 7 end)
local schedule, run = assert(state.schedule("nightly", "0 0 * * *", { queue = queue })), flow.start("first")
task(function()
  all(3, function(i)
    assert(barrier.await(60) and semaphore.acquire(60) and semaphore.release() and latch.count_down())
    assert(queue.put(i) and state.transaction(function(tx) tx.put(queue, i) tx.start(flow, i) return true end))
    assert(require("holdfast").schedule("s" .. i, "0 0 * * *", { queue = queue }))
    return circuit.call(function() return "called" end), type(batch.counts), schedule.get().cron, run.get().state
  end)
  print(latch.count(), queue.counts().waiting, flow.queue.counts().waiting)
  state.work({ flow, { queue, function() end } }, { until_empty = true })
  print(run.wait(1).result, queue.counts().waiting)

  queue.put("text")
  local job, iterator = queue.take(), state.scan()
  all(1, function() return job.payload, select(2, pcall(job.complete)):match("job.complete: .* Lua state") end)
  all(1, function() return select(2, pcall(iterator)):match("state.scan: .* Lua state") end)
  print(job.complete())
end)
"""


def test_goroutines_share_queues_and_other_objects(node: SharedNode) -> None:
    expect_output(node, SHARES_OBJECTS, *["called\tfunction\t0 0 * * *\tidle"] * 3, "0\t6\t4", "7\t0",
                  "text\tjob.complete: this job belongs to another Lua state",
                  "state.scan: this iterator belongs to another Lua state", "true")


SHARES_LOCKS = """
local state = require "holdfast"
task(function()
  local lock = assert(state.hold("a", { ttl = 600 }))
  all(2, function(i)
    return lock.alive(), state.set("k", i, { lock = lock }), lock.extend({ ttl = 6000 }), (state.try_lock("a"))
  end)
  print(state.lock_info("a").ttl > 600)
  all(1, function() return lock.release(), lock.alive(), select(2, pcall(state.set, "k", 3, { lock = lock })).code end)
  print(lock.alive(), state.try_lock("a") and state.unlock("a"))
end)
"""


def test_a_goroutine_uses_the_lock_of_its_task(node: SharedNode) -> None:
    expect_output(node, SHARES_LOCKS, *["true\ttrue\ttrue\tfalse"] * 2, "true", "true\tfalse\tlost", "false\ttrue")


# The function of a task sees the workflow's `os`, whichever state has loaded the module.
RUNS_A_FAILING_STEP = """
%s
local function try(i)
  local state = require "holdfast"
  pcall(state.once, "failed" .. i, function() return os.execute("exit 3") end)
  state.once("done" .. i, function() return true, "ok", { seconds = 1.5 } end)
  return state.exists("failed" .. i), state.exists("done" .. i)
end
task(function() print(try(0)) all(2, try) end)
"""


def test_once_sees_a_failed_command_in_every_state(node: SharedNode) -> None:
    for first_line in ('require "holdfast"', ""):
        node.call("FLUSHALL")
        expect_output(node, RUNS_A_FAILING_STEP % first_line, *["false\ttrue"] * 3)


# ---- as_state ----

WORKERS = 5
# Every worker has a session and a connection to the leader before the leader is killed.
AWAITS_THE_TEST = """
require("holdfast").as_state().increment("started")
io.stdout:setvbuf("no") print("ready") io.read()
"""


def test_tasks_survive_a_killed_leader_slow() -> None:
    with Cluster(3) as c:
        leader = c.wait_leader()
        workers = [start(c, "-sloth", "-e", AWAITS_THE_TEST, CLIENTS + "/tasks/shard.lua", SHARD=str(i))
                   for i in range(WORKERS)]
        for worker in workers:
            lua.expect_line(worker, "ready")
        leader.pause()  # The workers' first requests go to a leader that dies without replying.
        for worker in workers:
            proceed(worker)
        leader.kill()
        outputs = sorted(lua.finish(worker) for worker in workers)
        expect(outputs == [f"finished as number {i + 1}\n" for i in range(WORKERS)], "%s", outputs)


RAISES_EVERYWHERE = """
%s
local function code_of(client) return select(2, pcall(client.increment, "text")).code end
local function code() return code_of(state), code_of(require "state") end
task(function() %s state.set("text", "text") print(code()) all(1, code) end)
task(function() print(code()) state.increment("text") end)
"""


def test_as_state_raises_in_every_task_and_goroutine(node: SharedNode) -> None:
    line = 'require("holdfast").as_state()'
    for lines in ((line, ""), ("", line), ('local holdfast = require "holdfast"', "holdfast.as_state()")):
        output = lua.finish(start_workflow(node, RAISES_EVERYWHERE % lines)).splitlines()
        expect(output[:3] == ["wrong_type\twrong_type"] * 3 and output[3].endswith("a number (wrong_type)"),
               "%s", output)


# ---- adopt ----

ADOPTS = """
%s
task(function()
  %s
  local function count() return state.increment("n") > 0, require("state").increment("n") > 0 end
  print(count())
  all(2, count)
  require("library").run()
  print(require("holdfast").get("n") + 0, state.get("n") .. "", state.with_lock("a", function() return "locked" end))
end)
task(function() dofile("library.lua").run() print(require("state").get("n")) end)
"""
LIBRARY = """
return { run = function()
  state.increment("n")
  goroutine.await(goroutine.async(function() require("state").increment("n") end))
end }
"""


def test_adopt_takes_over_both_names_everywhere(node: SharedNode) -> None:
    line = 'require("holdfast").adopt()'
    with open(node.dir + "/library.lua", "w", encoding="utf-8") as f:
        f.write(LIBRARY)
    for lines in ((line, ""), ("", line), ('local holdfast = require "holdfast"', "holdfast.adopt()")):
        node.call("FLUSHALL")
        expect_output(node, ADOPTS % lines, *["true\ttrue"] * 3, "8\t8\tlocked", "10")


# Where Sloth Runner's increment returns 0 because it cannot count, the adopted function raises an error.
COUNTS_AS_SLOTH_RUNNER = """
local sloth = setmetatable({}, { __index = require("holdfast").adopt() })
function sloth.increment(...)
  local ok, result = pcall(state.increment, ...)
  assert(ok and result ~= 0 or result.code, tostring(result))
  return ok and result or 0
end
"""


def test_adopted_functions_return_text(node: SharedNode) -> None:
    with open(TOP + "/tests/lua/sloth/results.txt", encoding="utf-8") as f:
        expected = f.read()
    program = COUNTS_AS_SLOTH_RUNNER + f'io.write(dofile("{TOP}/tests/lua/sloth/results.lua")(sloth))'
    for runtime, namespace in ((GOPHER, ""), (REFERENCE, "flow")):
        output = lua.finish(start(node, "-e", program, runtime=runtime, HOLDFAST_NAMESPACE=namespace))
        differences = set(output.splitlines()) ^ set(expected.splitlines())
        expect(output == expected, "%s: %s", runtime.name, sorted(differences))


KEEPS_WHAT_SLOTH_LACKS = """
local holdfast = require "holdfast"
holdfast.adopt()
task(function()
  local lock = assert(state.hold("a"))
  lock.release()
  local fence = { lock = lock }
  local function code(...) return select(2, pcall(...)).code end
  print(code(state.set, "k", 1, fence), code(state.delete, "k", fence), (pcall(state.clear, "k*")))
  print(holdfast.set("k", true), holdfast.get("k") == true, state.get("k") == "true", holdfast.keys("k*")[1])
  state.command("RPUSH", "list", "item")
  print(code(state.increment, "list"), state.keys("list").list)
end)
"""


def test_adopt_keeps_fences_and_the_plain_module(node: SharedNode) -> None:
    expect_output(node, KEEPS_WHAT_SLOTH_LACKS, "lost\tlost\tfalse", "true\ttrue\ttrue\tk", "wrong_type\tnil")


COMPARES_TEXT = """
require("holdfast").adopt()
task(function()
  state.increment("v")
  print(state.wait("v", state.get("v"), 0), state.changed("v", state.get("v")))
  print(state.compare_swap("v", "2", "3"), state.compare_swap("v", state.get("v"), "2"), (state.get("v")))
end)
"""


def test_after_adopt_the_client_understands_sloth_runners_results(node: SharedNode) -> None:
    expect_output(node, COMPARES_TEXT, "1\tfalse", "false\ttrue\t2")


# ---- Canceled tasks ----

# No test may pass because Go's garbage collector has closed the pipes, or because a session has expired.
NO_HELP = dict(GOGC="off", HOLDFAST_SESSION_TTL="600")
IS_CANCELED = """
require("holdfast").adopt()
local function spin() print("running") while true do os.execute("sleep 0.02") end end
task(function() state.with_lock("a", spin) end)
task(function() assert(state.lock("a", 10)) spin() end)
task(function() assert(state.connect().lock("a", 10)) print("running") state.lock("taken", 600) end)
task(function() print((state.lock("a", 10))) io.read() end)
"""


def test_a_canceled_task_loses_its_locks(node: SharedNode) -> None:
    hold(node, "taken")
    host = start_workflow(node, IS_CANCELED, **NO_HELP)
    for is_waiting in (False, False, True):
        expect(next_line(host) == "running\n", "the task does not run")
        expect(holders(node, "a"), "the task has no lock")
        if is_waiting:
            wait_for(lambda: waiters(node, "taken"), 10, "the task to wait")
        host.send_signal(signal.SIGUSR1)
        line = next_line(host)
        expect(line.startswith("task failed"), "%r", line)
    expect(next_line(host) == "true\n", "the last task did not get the lock")
    expect(not waiters(node, "taken"), "the canceled task still waits")
    lua.finish(host)


EXECUTES = """
local state = require "holdfast"
local script = "trap 'sleep 0.3; echo >ended; exit' TERM; echo running; while :; do sleep 0.02; done"
task(function() state.with_lock("a", function(lock) lock.execute(script) end) end)
task(function() print(state.with_lock("a", function() return io.open("ended") ~= nil end, 60)) end)
"""


def test_the_command_of_a_canceled_task_ends_before_its_lock(node: SharedNode) -> None:
    host = start_workflow(node, EXECUTES, **NO_HELP)
    lua.expect_line(host, "running")
    host.send_signal(signal.SIGUSR1)
    output = lua.finish(host)
    expect(output.endswith("true\n"), "%r", output)


OUTLIVES_ITS_CONTEXT = """
local state = require "holdfast"
local whole_run = assert(state.hold("workflow"))
task(function()
  state.with_lock("task", function()
    os.execute("rm -r tmp; echo running; until [ -e go ]; do sleep 0.02; done")
  end)
end)
task(function() io.read() print(whole_run.alive(), whole_run.release()) end)
"""


def test_a_lock_stays_while_its_code_can_run() -> None:
    with Cluster(1) as c:
        os.mkdir(c.dir + "/tmp")
        host = start_workflow(c, OUTLIVES_ITS_CONTEXT, GOGC="off", HOLDFAST_SESSION_TTL="1.5", TMPDIR=c.dir + "/tmp")
        lua.expect_line(host, "running")
        host.send_signal(signal.SIGUSR1)
        wait_for(lambda: sum(s[b"age"] > 4000 for s in sessions(c)) == 2, 10, "both sessions to outlive their TTL")
        expect(holders(c, "task"), "the command runs without its lock")
        open(c.dir + "/go", "w", encoding="utf-8").close()
        wait_for(lambda: not holders(c, "task"), 5, "the task's lock to be released")
        proceed(host)
        output = WARNING.sub("", lua.finish(host))
        expect(output.startswith("task failed") and output.endswith("\ntrue\ttrue\n"), "%r", output)


# ---- Locks that a task leaves behind ----

LEAVES_LOCKS = """
%s
local function lock(name) return require("holdfast").lock(name, { reentrant = true }) end
task(function() assert(lock("first") and lock("first") and lock("released")) require("holdfast").unlock("released") end)
task(function() all(1, function() return lock("goroutine") == true end) end)
task(function()
  local state = require "holdfast"
  assert(state.semaphore("semaphore", 2).acquire() and state.election("election").campaign(1))
  assert(state.connect({ namespace = "other" }).lock("lease", { ttl = 600 }))
end)
task(function() return lock("last") end)
"""


def test_a_lock_that_ends_with_its_task_is_reported(node: SharedNode) -> None:
    for first_line in ('require("holdfast").as_state()', ""):
        output = lua.finish(start_workflow(node, LEAVES_LOCKS % first_line))
        names = ["election", "first", "goroutine", "last", "other:lease", "semaphore"]
        expect(warned_of(output) == names and without_warnings(output) == ["true"], "%s", output)


LEAVES_NOTHING = """
require("holdfast").as_state()
assert(state.lock("top level"))
task(function() state.with_lock("released", function() end) assert(not state.try_lock("top level")) end)
task(function() assert(state.lock("owned", { owner = "run", ttl = 600 })) end)
task(function() assert(state.lock("closed")) state.close() end)
task(function() assert(state.lock("expired", { ttl = 0.05 })) repeat until not state.is_locked("expired") end)
task(function() local lock = state.hold("elsewhere") all(1, function() return lock.release() end) end)
"""


def test_other_locks_are_not_reported(node: SharedNode) -> None:
    expect_output(node, LEAVES_NOTHING, "true")


def test_a_released_lock_costs_no_request_at_the_end_of_its_task() -> None:
    with Cluster(1) as c:
        expect_output(c, 'task(function() print(require("holdfast").with_lock("a", function() return 1 end)) end)', "1")
        wait_for(lambda: not sessions(c), 10, "the session to end")
        commands = c.nodes[0].info("commandstats")
        expect("cmdstat_session|list" in commands and "cmdstat_session|info" not in commands, "%s", commands)


def test_the_report_shares_a_file_or_a_socket_with_the_host(node: SharedNode) -> None:
    if os.geteuid() != 0:
        raise Unavailable("only root can be sure to have the permission to trace the host")
    command = [GOPHER.interpreter(), "-sloth", "-e", 'task(function() require("holdfast").lock("a") end) '
               'task(function() io.read() io.stderr:write("end") end)']
    environment = GOPHER.environment(node.addresses())
    reader, writer = socket.socketpair()
    with reader, writer, open(node.dir + "/log", "w+b", buffering=0) as log:
        for stderr in (log.fileno(), writer.fileno()):
            host = subprocess.Popen(command, stdin=subprocess.PIPE, stderr=stderr, env=environment)
            wait_for(lambda: os.fstat(stderr).st_size or select.select([reader], [], [], 0)[0], 20, "the warning")
            host.communicate()
        for output in (os.pread(log.fileno(), 1000, 0).decode(), reader.recv(1000).decode()):
            expect(warned_of(output) == ["a"] and without_warnings(output) == ["end"], "%r", output)


def test_an_outage_does_not_keep_the_output_of_the_host_open() -> None:
    with Cluster(1) as c:
        host = start_workflow(c, 'task(function() print((require("holdfast").lock("a"))) io.read() end)', **NO_HELP)
        lua.expect_line(host, "true")
        c.nodes[0].pause()
        output, _ = host.communicate(timeout=30)  # The client's timeout is 60 s.
        expect(output == "", "%r", output)


# ---- One deploy across tasks and agents ----

# Each step logs its token, and ends when the test creates a file.
STEP = """#!/bin/sh
echo "${0##*/} $HOLDFAST_TOKEN" >>steps
until [ -e "${0##*/}.$HOLDFAST_TOKEN" ]; do sleep 0.02; done
exit "$(cat "${0##*/}.$HOLDFAST_TOKEN")"
"""


class Deploys:
    """Runs the workflow of the guide."""

    def __init__(self, c: Cluster) -> None:
        self.c, self.dir, self.steps = c, pathlib.Path(c.dir), []
        guide = pathlib.Path(TOP, "docs/guides/embedded-lua.md").read_text(encoding="utf-8")
        self.dir.joinpath("deploy.sloth").write_text(re.findall(r"```lua\n([^`]*delegate_to[^`]*)```", guide)[0])
        self.dir.joinpath("steps").touch()
        for name in ("migrate-database", "install-release"):
            self.dir.joinpath(name).write_text(STEP)
            self.dir.joinpath(name).chmod(0o755)

    def start(self) -> "subprocess.Popen[str]":
        return start(self.c, "-sloth", "-e", f'dofile "{TOP}/tests/lua/sloth/workflow.lua"', "deploy.sloth",
                     PATH=f"{self.dir}:{os.environ['PATH']}", TMPDIR=str(self.dir), PWD=str(self.dir))

    def await_step(self, name: str) -> int:
        """Checks that only this step starts next, and returns its token."""
        def started() -> list[str]:
            return self.dir.joinpath("steps").read_text().splitlines()[len(self.steps):]
        wait_for(started, 20, name)
        expect(len(started()) == 1 and started()[0].startswith(name), "%s after %s", started(), self.steps)
        self.steps.append(started()[0])
        return int(self.steps[-1].split()[1])

    def end_step(self, status: int) -> None:
        self.dir.joinpath("status").write_text(str(status))
        self.dir.joinpath("status").rename(self.dir / self.steps[-1].replace(" ", "."))


def test_the_deploy_of_the_guide_excludes_another_run() -> None:
    with Cluster(1) as c:
        deploys = Deploys(c)
        runs, tokens = [deploys.start(), deploys.start()], []
        wait_for(lambda: waiters(c, "deploy"), 20, "the second run to wait")
        for name, status in (("migrate", 0), ("install", 3), ("migrate", 0), ("install", 0)):
            tokens.append(deploys.await_step(name))
            deploys.end_step(status)
        expect(tokens[0] == tokens[1] < tokens[2] == tokens[3], "%s", tokens)
        outputs = sorted(lua.finish(run) for run in runs)
        expect(outputs[0] == "" and re.fullmatch(r"task failed: .* status 3 \(failed\)\n", outputs[1]), "%s", outputs)
        expect(not holders(c, "deploy"), "the lock is still held")


def test_the_deploy_of_the_guide_stops_without_its_lock() -> None:
    with Cluster(1) as c:
        deploys = Deploys(c)
        run = deploys.start()
        deploys.await_step("migrate")
        c.nodes[0].call("LOCK", "BREAK", "deploy")
        output = lua.finish(run)
        expect(output.count("task failed") == 3 and output.count("(lost)") == 2, "%s", output)
        expect("install" not in deploys.dir.joinpath("steps").read_text(), "the agent has run its step")


# ---- Loading ----

LOADS_ON_FIRST_USE = """
local compiled, real_loadfile = {}, loadfile
function loadfile(path) compiled[#compiled + 1] = path return real_loadfile(path) end
require("holdfast").adopt()
local function names() return table.concat(compiled, " ") end
print(names():match("pipes") or names():match("options"))
task(function()
  state.set("k", 1)
  print(names():match("/jobs/") or names():match("/sync/") or names():match("json_reader"))
end)
task(function() local before = #compiled state.set("k", 2) print(#compiled - before) end)
task(function() package = "nginx" print(type(state.queue("q").put), names():match("jobs/queues")) end)
"""


def test_a_file_is_compiled_on_first_use_and_only_once(node: SharedNode) -> None:
    expect_output(node, LOADS_ON_FIRST_USE, "nil", "nil", "0", "function\tjobs/queues")


# ---- Import ----

def test_import_reads_the_sqlite_file(node: SharedNode) -> None:
    rows = {"version": "v1.2.3", "done": "true", "n": "41", "big": "1e+06", "empty": "", "bytes": "a\0Ä\n"}
    with contextlib.closing(sqlite3.connect(node.dir + "/sloth.db")) as db:
        db.execute("PRAGMA journal_mode = WAL")  # Sloth Runner never closes the file, so its rows are only in the WAL.
        db.execute("CREATE TABLE state (key TEXT PRIMARY KEY, value TEXT NOT NULL, created_at DATETIME)")
        db.executemany("INSERT INTO state (key, value) VALUES (?, ?)", rows.items())
        db.commit()
        shutil.copy(node.dir + "/sloth.db", node.dir + "/copy.db")
        holdfast(node, "import", "copy.db", status=8, says="together with state.db-wal")
        holdfast(node, "import", "sloth.db", "--ttl", 5, status=2, says="--ttl applies only")
        with open(node.dir + "/sloth.db", "rb") as f:
            holdfast(node, "import", "-", stdin=f, status=8, says="cannot be read from standard input")
        holdfast(node, "backup", "backup.db")
        holdfast(node, "import", "backup.db", status=8, says="use 'holdfast restore'")

        expect(answer(node, "import", "sloth.db", "--prefix", "ver")["written"] == 1, "--prefix was ignored")
        expect(answer(node, "import", "sloth.db")["written"] == len(rows) - 1, "not every key was written")
        expect(node.call("MGET", *rows) == [value.encode() for value in rows.values()], "the values differ")
        reads = 'task(function() print(state.get("done") == "true", state.increment("n")) end)'
        expect_output(node, 'require("holdfast").adopt() ' + reads, "true\t42")
