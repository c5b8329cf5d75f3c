"""The workloads of scripts. Below feature level 4, a replay runs each script again, with the library of that level."""
import itertools
import random
import re
from pathlib import Path

import edge_cases
import generator
import lua_cases
from cluster import TOP
from command_workloads import delete_schedules, is_small, random_commands, sections_of
from levels import NEWEST_LEVEL
from recorder import LEVEL_OF_EFFECTS, PASSWORD, Recorder, Words, in_script
from wire import ReplyError

LATER_LINES = 1000
LUA_CASES = 3000
CASES_PER_SCRIPT = 25
KEYS = [("SET", "text", "x" * 5000), ("RPUSH", "list", "a"), ("HSET", "hash", "f", "v"),
        ("LIMIT", "limit", "ALGO", "gcra", "RATE", 1, "PER", 10 ** 9), ("SADD", "set", "a"), ("ZADD", "zset", 1, "a"),
        ("XADD", "stream", 1, "f", "v")]
WRONG_ARGUMENTS = [(), ("?",), (-1,), ("?", "?"), (-1, -1), (0, "?", "?")]
# Calls the command ARGV with each key and each list of wrong arguments, and returns all replies.
FAILING_CALLS = """
local keys, tails, replies = %s, %s, {}
for _, key in ipairs(keys) do
  for _, tail in ipairs(tails) do
    redis.pcall('DEL', key[2])
    redis.pcall(unpack(key))
    local words = {unpack(ARGV)}
    words[#words + 1] = key[2]
    for _, word in ipairs(tail) do words[#words + 1] = word end
    replies[#replies + 1] = redis.pcall(unpack(words))
  end
end
return replies
"""
USER_RULES = ["~text +@read", "%W~* +@all -@dangerous"]
RECORDER_RULES = ("~guard:*", "+session|open", "+lock|acquire", "+once", "+eval")
CHECKED_CALLS = """
local words, replies = {unpack(ARGV)}, {}
for _, word in ipairs({'text', '1', 'list', 'x'}) do
  local _, is_allowed = pcall(redis.acl_check_cmd, unpack(words))
  replies[#replies + 1] = {is_allowed == true, redis.pcall(unpack(words))}
  words[#words + 1] = word
end
return replies
"""
# Each argument is the body of a function.
LUA_RUNNER = """
local results = {}
for i, case in ipairs(ARGV) do
  local f, why = loadstring('local twin, object, nested, collect, entries, about, json, less, name, show = ... ' ..
                            'return function(...) ' .. case .. ' end')
  results[i] = f and report(pcall(f(twin, object, nested, collect, entries, about, json, less, name, show))) or why
end
return results
"""
# Each byte of ARGV[1] costs one instruction, so the script finds the exact cost of everything else. It walks no
# table, because at level 3 the log entry's random seed decides whether a walk also pays for a resize.
EXACT_COST = """
local function name(i) return 'key:' .. i end
redis.call('RPUSH', 'list', 1, 2, 3, cjson.encode(1 / 3), cjson.encode(name(2 ^ 55)))
redis.call('LINDEX', 'list', 0)
redis.call('DEL', 'list', 2 ^ 55)
local s = ('x'):rep(2e4)
for i = 1, 2490 do tonumber(s) end
tonumber(ARGV[1])
"""
NAN = re.compile(r"0/0|nan")


def lua_table(rows: list[Words]) -> str:
    return "{%s}" % ", ".join("{%s}" % ", ".join(repr(str(word)) for word in row) for row in rows)


def all_commands() -> list[list[str]]:
    """The commands of this source tree. A script must not be able to call those that its release lacked."""
    sources = sorted(Path(TOP, "node/server/commands").glob("*.c"))
    names = re.findall(r'^    \{"([a-z_|-]+)", -?\d', "".join(p.read_text(encoding="utf-8") for p in sources), re.M)
    return [name.split("|") for name in names]


def load(recorder: Recorder, script: str) -> object:
    return recorder.send([("SCRIPT", "LOAD", script)])[0]


def run_later_commands(recorder: Recorder) -> None:
    """Lets scripts call commands with the options of all later levels."""
    for words in random_commands(recorder, NEWEST_LEVEL, LATER_LINES):
        recorder.store(*in_script(words))
    delete_schedules(recorder)
    for seed in range(len(generator.GROUPS)):
        calls = (call for step in generator.make_case(seed, list(generator.GROUPS)).steps for call in step.calls)
        recorder.store_all([in_script(call.arguments) for call in calls if is_small(call)])


def run_forbidden_calls(recorder: Recorder) -> None:
    """A script also sees which permissions a command needs."""
    for i, rules in enumerate(USER_RULES):
        recorder.log_in("default")
        recorder.send([("ACL", "SETUSER", f"user{i}", "on", ">" + PASSWORD, *rules.split(), *RECORDER_RULES)])
        recorder.log_in(f"user{i}")
        for command in all_commands():
            recorder.store("EVAL", CHECKED_CALLS, 0, *command)


def run_failing_calls(recorder: Recorder) -> None:
    """A script can store the text of an error, so the texts of its feature level must never change."""
    sha = load(recorder, FAILING_CALLS % (lua_table(list(KEYS)), lua_table(list(WRONG_ARGUMENTS))))
    for command in all_commands()[::1 if recorder.level < LEVEL_OF_EFFECTS else 10]:
        recorder.store("EVALSHA", sha, 0, *command)
        recorder.store(*in_script(command))
    if recorder.level < LEVEL_OF_EFFECTS:
        run_later_commands(recorder)
    if 2 <= recorder.level < LEVEL_OF_EFFECTS:
        run_forbidden_calls(recorder)


def run_lua_cases(recorder: Recorder) -> None:
    for script in itertools.chain(*sections_of("scripts.txt", recorder.level)):
        recorder.store("EVAL", script, 0)
    if recorder.level >= LEVEL_OF_EFFECTS:
        return

    rng = random.Random(recorder.level)
    sha = load(recorder, Path(TOP, "tests/compat/lua_prelude.lua").read_text(encoding="utf-8") + LUA_RUNNER)
    # Below level 3, the C library decides which of two NaNs an operation returns.
    cases = [case for case in (lua_cases.make_case(rng) for _ in range(LUA_CASES)) if len(NAN.findall(case)) < 2]
    for first in range(0, len(cases), CASES_PER_SCRIPT):
        recorder.store("EVALSHA", sha, 0, *cases[first:first + CASES_PER_SCRIPT])
    for _ in range(LUA_CASES // 20):
        recorder.store("EVAL", lua_cases.make_reply(rng), 0)
    for words in edge_cases.script_commands(recorder.level):
        recorder.store(*recorder.storable(words))


def find_exact_limit(recorder: Recorder) -> None:
    """Runs the script that only just stays within the limit of work, and the one that only just exceeds it."""
    passes, fails = 0, 1 << 19
    while fails - passes > 1:
        middle = (passes + fails) // 2
        reply = recorder.store("EVAL", EXACT_COST, 0, "x" * middle)
        passes, fails = (passes, middle) if isinstance(reply, ReplyError) else (middle, fails)


def run_into_limits(recorder: Recorder) -> None:
    for script in itertools.chain(*sections_of("limits.txt", recorder.level)):
        recorder.store("EVAL", script, 0)
    if 2 <= recorder.level < LEVEL_OF_EFFECTS:
        find_exact_limit(recorder)
