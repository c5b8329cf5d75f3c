"""process_tree.py - a command that is hard to stop, for the tests of supervised commands."""
from cluster import expect, wait_for

# Ignores SIGTERM, and starts a process in another session. Prints both process IDs in one line.
TREE = "trap '' TERM; setsid sleep 600 & echo $$ $!; exec sleep 600"


def read_tree(process):
    line = process.stdout.readline()
    expect(line.split() and all(word.isdigit() for word in line.split()), "expected process IDs, got %r", line)
    return [int(word) for word in line.split()]


def is_running(pid):
    try:
        with open("/proc/%d/stat" % pid, encoding="ascii") as stat:
            return stat.read().rpartition(") ")[2][0] not in "ZX"
    except (FileNotFoundError, ProcessLookupError):
        return False


def wait_ended(pids):
    wait_for(lambda: not any(map(is_running, pids)), 20, "the command and its descendant to end")
