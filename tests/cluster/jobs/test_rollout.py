"""Runs lua/examples/rollout.lua while its workers crash. Mock hosts write a log, and only that log decides whether a
deploy was right: the state of the run merely says which of the two right outcomes to expect."""
import concurrent.futures
import os
import random
import subprocess
import threading

import lua_programs
from cluster import BUILD, PATIENCE, SEED, Cluster, expect, wait_for
from levels import wait_level
from replies import fields
from wire import ReplyError
from workers import Session

EXAMPLE = os.path.join(os.path.dirname(__file__), "../../../lua/examples/rollout.lua")
HOSTS = ["web%d" % i for i in range(1, 21)]
CRASHED = -9

# A host rejects the new version while it has a file named after it.
INSTALL = """#!/bin/sh
echo "begin $1 $2" >>"$HOSTS/log"
[ "$2" = v2 ] && [ -e "$HOSTS/$1" ] && exit 1
echo "installed $1 $2" >>"$HOSTS/log"
"""

# Kills the process just before or just after its n-th request. Half-steps count from 1.
CRASH = """
require("state.transport")
local n_left = tonumber(os.getenv("CRASH_AT"))
local function count(...)
  n_left = n_left - 1
  if n_left == 0 then os.execute("kill -9 $PPID") end
  return ...
end
local function intercept(methods, name)
  local send = methods[name]
  methods[name] = function(...) count() return count(send(...)) end
end
for _, meta in pairs(debug.getregistry()) do
  local methods = type(meta) == "table" and rawget(meta, "__index")
  for _, name in ipairs(type(methods) == "table" and methods.set_cleanup and { "read", "write", "wait" } or {}) do
    intercept(methods, name)
  end
end
intercept(require("state.session.loop"), "wait_unless")
local holdfast = require("holdfast")
local connect = holdfast.connect
function holdfast.connect(given)
  given.name, given.session_ttl = os.getenv("WORKER"), 600
  return connect(given)
end
"""

# The same host without a process, for the tests that deploy a hundred times.
QUICK_INSTALL = """
local function install(command)
  local hosts, host, version = os.getenv("HOSTS"), command[2], command[3]
  local log, is_broken = io.open(hosts .. "/log", "a"), version == "v2" and io.open(hosts .. "/" .. host)
  log:write("begin ", host, " ", version, "\\n", is_broken and "" or "installed " .. host .. " " .. version .. "\\n")
  log:close()
  assert(not is_broken, "rejected")
end
"""

PATCH = """  if w.patched("smoke") then
    w.step("smoke", function(step) step.execute({ INSTALL, "smoke", "test" }) end)
  end
  w.wait("approved\""""


def text_fields(reply):
    return {name: value.decode() if isinstance(value, bytes) else value for name, value in fields(reply or []).items()}


class Deploy:
    """One deploy in a namespace of its own, with its hosts."""

    def __init__(self, c, name):
        self.c, self.name, self.run = c, name, name + ":deploy:v2"
        self.client, self.lock = Session(c.nodes, random.Random(SEED), ttl_ms=3600000), threading.Lock()
        self.hosts = os.path.join(c.dir, name)
        os.mkdir(self.hosts)
        self.log("start")

    def log(self, line):
        with open(self.hosts + "/log", "a") as file:
            file.write(line + "\n")

    def lines(self):
        with open(self.hosts + "/log") as file:
            return [line.split() for line in file]

    def send(self, *command):
        with self.lock:
            return self.client.once(*command)

    def read(self, *command):
        with self.lock:
            return self.client.any(*command)

    def info(self, run=None):
        run = text_fields(self.read("WORKFLOW", "GET", run or self.run, "BRIEF", "COUNT", 1))
        return dict(run, step=text_fields(run.get("step")))

    def start_worker(self, worker, crash_at, code, version=None):
        env = dict(lua_programs.environment(self.c), HOLDFAST_NAMESPACE=self.name, HOSTS=self.hosts,
                   CRASH_AT=str(crash_at), HOLDFAST_PROGRAM=BUILD + "/holdfast", INSTALL=self.c.dir + "/install",
                   WORKER=self.name + "/" + worker)
        arguments = [version, "v1"] if version else []
        return subprocess.Popen(["lua5.4", "-e", CRASH, "%s/%s.lua" % (self.c.dir, code), *arguments], env=env,
                                stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                                preexec_fn=lua_programs.prepare_process)

    def start_again(self):
        """Deploys v2 under a new ID."""
        created = self.send("WORKFLOW", "CREATE", self.name + ":deploy", "INPUT", '{"version":"v2","previous":"v1"}',
                            "TYPE", "json")
        self.run = text_fields(created)["name"]

    def reap(self, process, worker):
        """Ends the sessions of a worker that has exited, as their TTL would. Returns whether it had crashed."""
        output = process.communicate(timeout=120 * PATIENCE)[0]
        expect(process.returncode in (0, CRASHED), "%s: exit status %d: %s", self.name, process.returncode, output)
        for session in map(text_fields, self.read("SESSION", "LIST")):
            if session["name"] == self.name + "/" + worker:
                self.read("SESSION", "CLOSE", session["id"])
        return process.returncode == CRASHED

    def approve_if_asked(self):
        """Sends the approval twice, as an impatient person does."""
        run = self.info()
        if run["step"].get("state") == "waiting" and not run["ending"]:
            self.log("approved")
            for _ in range(2):
                self.send("WORKFLOW", "SIGNAL", self.run, "approved")

    def judge(self, state):
        versions, is_approved = {}, False
        for n, line in enumerate(self.lines()):
            if line == ["approved"]:
                is_approved = versions.get("web1") == "v2"
            elif line[0] == "begin" and line[2] == "v1":
                is_approved = False
            elif line[0] == "begin" and line[1] in HOSTS[1:]:
                expect(is_approved, "%s: line %d lacks an approved canary: %s", self.name, n, self.lines())
            elif line[0] == "installed" and line[1] in HOSTS:
                versions[line[1]] = line[2]
        wanted = "v2" if state == "done" else "v1"
        wrong = [host for host in HOSTS if versions.get(host, "v1") != wanted]
        expect(not wrong, "%s is %s, but %s lack %s: %s", self.name, state, wrong, wanted, self.lines())


def prepare(c):
    wait_level(c)
    with open(EXAMPLE) as file:
        source = file.read()
    expect(source.count("\n") <= 30, "the example has %d lines", source.count("\n"))
    source = source.replace("attempts = 5, timeout", "attempts = 5, backoff = 0, keep = 0, keep_dead = 0, timeout")
    patched = source.replace('  w.wait("approved"', PATCH)
    expect(patched != source and "keep = 0" in source, "the example has changed")
    quick = QUICK_INSTALL + source.replace("job.execute(", "install(")
    files = {"install": INSTALL, "old.lua": source, "new.lua": patched, "quick.lua": quick}
    for name, text in files.items():
        with open(os.path.join(c.dir, name), "w") as file:
            file.write(text)
    os.chmod(c.dir + "/install", 0o755)


def crash_once(c, crash_at, fails):
    """Returns whether the first worker made so many requests."""
    deploy = Deploy(c, "%s%d" % ("bad" if fails else "good", crash_at))
    if fails:
        open(deploy.hosts + "/web4", "w").close()
    crashes = []
    for worker, at in ("first", crash_at), ("second", 0):
        process = deploy.start_worker(worker, at, "quick", None if "state" in deploy.info() else "v2")
        wait_for(lambda: process.poll() is not None or deploy.approve_if_asked(), 120, deploy.name + " ends")
        crashes.append(deploy.reap(process, worker))
    state = deploy.info()["state"]
    expect(state == ("failed" if fails else "done"), "%s is %s", deploy.name, deploy.info())
    deploy.judge(state)
    n_installs = sum(line[0] == "installed" for line in deploy.lines())
    expect(fails or n_installs <= len(HOSTS) + 1, "%s: installs were repeated: %s", deploy.name, deploy.lines())
    return crashes[0]


def test_a_deploy_and_a_rollback_survive_a_crash(node):
    prepare(node)
    with node.ticking():
        for crash_at, fails in (25, False), (40, True):
            expect(crash_once(node, crash_at, fails), "the worker made fewer than %d requests", crash_at // 2)


def test_a_repeated_deploy_waits_for_a_newer_one_and_a_rollback_touches_only_its_own_hosts(node):
    prepare(node)
    deploy, newer = Deploy(node, "overlap"), "overlap:deploy:v3"
    open(deploy.hosts + "/web1", "w").close()
    with node.ticking():
        deploy.reap(deploy.start_worker("first", 0, "quick", "v2"), "first")
        expect(deploy.info()["state"] == "failed", "v2 is %s", deploy.info())
        expect({line[1] for line in deploy.lines()[1:]} == {"web1"}, "other hosts were touched: %s", deploy.lines())
        os.remove(deploy.hosts + "/web1")
        worker = deploy.start_worker("second", 0, "quick", "v3")
        wait_for(lambda: deploy.info(newer)["step"].get("state") == "waiting", 30, "v3 awaits its approval")
        deploy.start_again()
        wait_for(lambda: deploy.info()["awaited-lock"], 30, "v2 waits for the lock")
        deploy.send("WORKFLOW", "SIGNAL", deploy.run, "approved")
        deploy.send("WORKFLOW", "SIGNAL", newer, "approved")
        deploy.reap(worker, "second")
    installed = [line[2] for line in deploy.lines() if line[0] == "installed"]
    expect(installed == ["v1"] + ["v3"] * 20 + ["v2"] * 20, "the deploys have overlapped: %s", deploy.lines())


def crash_everywhere(fails):
    with Cluster() as c, concurrent.futures.ThreadPoolExecutor(4) as pool:
        prepare(c)
        n = 0
        while all(pool.map(lambda at: crash_once(c, at, fails), range(n + 1, n + 9))):
            n += 8
        expect(n >= 40, "the worker made only %d requests", n // 2)
        return "more than %d crashes" % n


def test_a_deploy_survives_a_crash_before_and_after_every_request_slow():
    return crash_everywhere(fails=False)


def test_a_rollback_survives_a_crash_before_and_after_every_request_slow():
    return crash_everywhere(fails=True)


class Chaos(Deploy):
    """Three workers with old or new code crash at random, while a person cancels and retries."""

    def __init__(self, c, n):
        super().__init__(c, "chaos%d" % n)
        self.random, self.workers, self.n_started, self.n_crashes = random.Random("%d %d" % (SEED, n)), {}, 0, 0
        if n % 3 == 0:
            open(self.hosts + "/web1", "w").close()
        self.start_again()

    def keep_workers(self, is_calm):
        for name, process in list(self.workers.items()):
            if process.poll() is not None:
                self.n_crashes += self.reap(self.workers.pop(name), name)
        if len(self.workers) < 3:
            self.n_started += 1
            has_new = any(name.startswith("new") for name in self.workers)
            code = self.random.choice(["old", "new"]) if has_new else "new"
            crash_at = 0 if is_calm else self.random.randint(8, self.random.choice([40, 400]))  # A rollback is long.
            name = code + str(self.n_started)
            self.workers[name] = self.start_worker(name, crash_at, code)

    def remove_finished_jobs(self):
        """Does at once what retention does after 5 s."""
        for state in "done", "dead", "canceled":
            for job in self.read("QUEUE", "JOBS", self.name + ":installs", "STATE", state, "BRIEF")[1]:
                try:
                    self.send("QUEUE", "REMOVE", self.name + ":installs", text_fields(job)["id"])
                except ReplyError as e:  # Retention may have been faster.
                    expect(e.code == "NOTFOUND", "the removal has failed: %s", e)

    def retry(self):
        try:
            self.send("WORKFLOW", "RETRY", self.run)
        except ReplyError as e:
            expect(e.code == "REFUSED" and self.info()["state"] in ("failed", "canceled"), "the retry: %s", e)

    def meddle(self):
        if self.random.random() < 0.5:
            self.remove_finished_jobs()
        broken = os.path.join(self.hosts, self.random.choice(HOSTS[:6]))
        self.random.choice([
            lambda: self.send("WORKFLOW", "CANCEL", self.run),
            self.retry,
            lambda: self.send("QUEUE", "RETRYMANY", self.name + ":installs"),
            lambda: self.send("QUEUE", "RETRYMANY", self.name + ":deploy"),
            lambda: open(broken, "w").close(),
        ])()

    def advance(self, is_calm, ends):
        def step():
            self.keep_workers(is_calm)
            self.approve_if_asked()
            run = self.info()
            if run.get("state") == "stopped":
                self.send("WORKFLOW", "RETRY", self.run)
            return run.get("state") in ("done", "failed", "canceled") or "state" in run and ends()
        wait_for(step, 120, "%s advances" % self.name)

    def play(self):
        """Returns the outcomes that were judged."""
        outcomes = []
        for _ in range(6):
            goal = len(self.lines()) + self.random.randint(0, 24)
            self.advance(False, lambda: len(self.lines()) >= goal)
            state = self.info()["state"]
            if state in ("failed", "canceled"):
                self.judge(state)
                outcomes.append(state)
                self.start_again()
            self.meddle()
        if "web1" in os.listdir(self.hosts):
            self.advance(True, lambda: False)
        for host in set(HOSTS) & set(os.listdir(self.hosts)):
            os.remove(os.path.join(self.hosts, host))
        while "done" not in outcomes:
            self.advance(True, lambda: False)
            outcomes.append(self.info()["state"])
            self.judge(outcomes[-1])
            if outcomes[-1] != "done":
                self.start_again()
        for name, process in self.workers.items():
            self.reap(process, name)
        self.judge("done")
        return outcomes


def test_deploys_stay_right_through_cancels_retries_new_code_retention_and_a_killed_leader_slow():
    with Cluster() as c, concurrent.futures.ThreadPoolExecutor(4) as pool:
        prepare(c)
        deploys = [Chaos(c, n) for n in range(12)]
        plays = [pool.submit(deploy.play) for deploy in deploys]
        wait_for(lambda: len(deploys[3].lines()) > 8 or plays[3].done(), 120, "the deploys are under way")
        leader = c.wait_leader()
        leader.kill()
        outcomes = [outcome for play in plays for outcome in play.result()]
        leader.start()
        c.wait_same_state()
        n_crashes, n_undone = sum(deploy.n_crashes for deploy in deploys), len(outcomes) - len(deploys)
        expect(n_crashes > 0 and n_undone > 0, "%d crashes and %d rollbacks are too few", n_crashes, n_undone)
        return "%d crashes, %d rollbacks" % (n_crashes, n_undone)
