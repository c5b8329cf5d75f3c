#!/usr/bin/python3
"""Compares Holdfast with redis-server and valkey-server on generated commands.

Each seed gives one case of about 100 commands. The replies, keyspace events and final contents on a follower of three
nodes must equal those of Redis or of Valkey. A case that differs is reduced to the commands that matter, and printed.
"""
import argparse
import contextlib
import re
import sys
from typing import Callable, ContextManager, Iterator, Optional, Sequence

import servers
from generator import GROUPS, Case, Step, make_case
from observe import Observer, commands_of
from servers import Command, Reply
from verdict import Difference, Verdict, judge

REFERENCES = ("redis-server", "valkey-server")
REDUCTION_RUNS_MAX = 60
SHOWN_ITEMS_MAX = 24

Run = Callable[[Case], Verdict]


def show_bytes(value: bytes) -> str:
    text = re.sub(r"(\\x..|.)\1{15,}", lambda run: f"{run[1]}{{{len(run[0]) // len(run[1])}}}", repr(value)[2:-1])
    text = text if len(text) <= 200 else f"{text[:200]}... ({len(value)} bytes)"
    return text if text and " " not in text else f'"{text}"'


def show_items(items: Sequence[str], start: int = 0) -> str:
    rest = len(items) - start - SHOWN_ITEMS_MAX
    return " ".join([f"({start} more)"] * (start > 0) + list(items[start:start + SHOWN_ITEMS_MAX])
                    + [f"({rest} more)"] * (rest > 0))


def show_command(command: Command) -> str:
    return show_items([show_bytes(argument) for argument in command])


def show_reply(reply: Reply, other: Optional[Reply] = None) -> str:
    """Formats a reply. Of a long reply, shows the part where it begins to differ from `other`."""
    kind = reply.kind.decode()
    if not reply.is_aggregate():
        return kind + (show_bytes(reply.value) if isinstance(reply.value, bytes) else str(reply.value))
    others = other.value if other is not None and other.is_aggregate() else ()
    equal = next((i for i, (a, b) in enumerate(zip(reply.value, others)) if a != b), 0)
    items = [show_reply(item, others[i] if i < len(others) else None) for i, item in enumerate(reply.value)]
    return f"{kind}[{show_items(items, max(0, equal - 2) if len(items) > SHOWN_ITEMS_MAX else 0)}]"


def signature(difference: Difference) -> tuple[object, ...]:
    """Differences with equal signatures probably have the same cause."""
    ours = difference.ours
    errors = [reply.value[:24] if reply.is_error() else None for reply in (ours.reply, difference.valkey)]
    return (ours.what, ours.call.name(), *errors)


def reduce_case(case: Case, difference: Difference, run: Run) -> tuple[Case, Difference]:
    """Removes steps, in ever smaller runs, as long as the case still shows the same kind of difference."""
    steps = case.steps[:difference.ours.step + 1]
    size, runs = len(steps), 0
    while size > 1:
        size, start = (size + 1) // 2, 0
        while start < len(steps) and runs < REDUCTION_RUNS_MAX:
            runs += 1
            fewer: list[Step] = steps[:start] + steps[start + size:]
            found = run(Case(case.protocol, fewer)).difference
            if found is not None and signature(found) == signature(difference):
                steps, difference = fewer, found
            else:
                start += size
    return Case(case.protocol, steps), difference


def report(seed: int, case: Case, difference: Difference) -> None:
    ours = difference.ours
    print(f"FAIL seed {seed}, RESP{case.protocol}: {ours.what} of {show_command(ours.call.arguments)}")
    for step in case.steps:
        for command in commands_of(step):
            print("    >", show_command(command))
    print("    holdfast:", show_reply(ours.reply, difference.valkey))
    print("    redis:   ", show_reply(difference.redis, ours.reply))
    print("    valkey:  ", show_reply(difference.valkey, ours.reply), flush=True)


@contextlib.contextmanager
def comparison(subject: ContextManager[int]) -> Iterator[Run]:
    """Starts the server under test and the references, and yields a function that runs a case on all three."""
    with contextlib.ExitStack() as stack:
        ports = [stack.enter_context(server) for server in (subject, *map(servers.reference, REFERENCES))]
        observers = [stack.enter_context(contextlib.closing(Observer(port))) for port in ports]
        yield lambda case: judge(*(observer.run(case) for observer in observers))


def compare(run: Run, seeds: range, groups: list[str]) -> tuple[int, int]:
    """Reports each kind of difference once. Returns the number of failed cases, and of observations compared."""
    failed, compared, reported = 0, 0, set()
    for seed in seeds:
        case = make_case(seed, groups)
        try:
            verdict = run(case)
        except Exception:
            print(f"FAIL seed {seed}: the case did not complete")
            raise
        compared += verdict.compared
        if verdict.difference is not None:
            failed += 1
            if signature(verdict.difference) not in reported:
                reported.add(signature(verdict.difference))
                report(seed, *reduce_case(case, verdict.difference, run))
    return failed, compared


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seed", type=int, default=1, help="the first seed (default: 1)")
    parser.add_argument("--cases", type=int, default=1, help="the number of seeds (default: 1)")
    parser.add_argument("--group", action="append", choices=list(GROUPS), help="use only these command groups")
    parser.add_argument("--server", choices=("valkey-server",),
                        help="test this server instead of Holdfast, to check the test")
    options = parser.parse_args()
    print(", ".join(f"{program} {servers.version_of(program)}" for program in REFERENCES))
    with comparison(servers.reference(options.server) if options.server else servers.holdfast()) as run:
        seeds = range(options.seed, options.seed + options.cases)
        failed, compared = compare(run, seeds, options.group or list(GROUPS))
    print(f"{compared} replies, event lists and values compared")
    print(f"{options.cases - failed} passed, {failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
