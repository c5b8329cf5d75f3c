"""The spellings of a command line that scripts rely on, checked by the request that reaches the node."""
import os
import subprocess

from cluster import HOLDFAST, PATIENCE, expect
from fakes import fakes

USAGE = 2


def run(line: str) -> tuple[int, str, list[str]]:
    """Return the exit status, standard error, and the requests. The node replies OK to everything."""
    requests = []

    def answer(args: list[str]) -> bytes:
        requests.append(" ".join(args))
        return b"+OK\r\n"

    with fakes(None) as (node,):
        node.answer = answer
        done = subprocess.run([HOLDFAST, *line.split()], env=dict(os.environ, HOLDFAST_NODES=node.address()),
                              capture_output=True, text=True, check=False, timeout=30 * PATIENCE)
    return done.returncode, done.stderr, requests


def test_accepted_spellings() -> None:
    for line, request in (
        ("--ttl 2 --nx set k v", "SET k v PX 2000 NX"),
        ("set k --ttl=1m v --ttl 1.5", "SET k v PX 1500"),
        ("--type get set k v", "VSET k v TYPE get"),
        ("set k 1 --type int --json", "VSET k 1 TYPE json"),
        ("set k 1 --json --type int", "VSET k 1 TYPE int"),
        ("incr k -5", "INCRBY k -5"),
        ("-- set --nx --", "SET --nx --"),
        ("del -yd3 k", "SELECT 3"),
        ("lock --reason -- break a", "LOCK BREAK a REASON --"),
        ("--state idle workflow --recent list", "WORKFLOW LIST STATE idle RECENT COUNT 1000"),
    ):
        _, errors, requests = run(line)
        expect(request in requests, "%s: sent %s: %s", line, requests, errors)


def test_rejected_spellings() -> None:
    for line, message in (
        ("--nx get k", "'get' does not accept --nx"),
        ("wait k v -o json", "'wait' does not accept --output"),
        ("queue cancel q --dead", "'queue cancel' does not accept --dead"),
        ("queue list --json", "use --output json"),
        ("queue jobs q --dead --state done", "use only one --state or --dead"),
        ("del --prefix a --prefix b", "use only one --prefix or --match"),
        ("set k v --ttl 0 --ttl 1", "invalid value '0' for --ttl"),
        ("--priority -1000001 queue put q x", "expected an integer from -1000000 to 1000000"),
        ("lock a true -x --help", "Usage: holdfast lock"),
    ):
        status, errors, requests = run(line)
        expect(status == USAGE and message in errors and not requests, "%s: status %d: %s", line, status, errors)


def test_an_abbreviation_is_rejected_with_the_full_name() -> None:
    for line, names in (
        ("set k v --tt 1", "--ttl"),
        ("set k v --tt=1", "--ttl"),
        ("--vers", "--version"),
        ("--reas x lock break a", "--reason"),
        ("status --wa", "--wait or --watch"),
        ("queue put q x --a 3", "--attempts"),
        # These are the full names of other commands' options.
        ("queue put q x --at 3", "--attempts"),
        ("workflow retry w --lim 2", "--limit"),
        ("drain --for", "--force"),
        ("drain 1 --for", "--force"),
        ("drain --for n1", "--force"),
        ("member remove --for 3", "--force"),
    ):
        status, errors, requests = run(line)
        advice = f"Options cannot be abbreviated. Did you mean {names}?"
        expect(status == USAGE and advice in errors and not requests, "%s: status %d: %s", line, status, errors)
