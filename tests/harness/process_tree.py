"""process_tree.py - a command that is hard to stop, for the tests of supervised commands."""
import sys

from cluster import expect, wait_for

# Ignores SIGTERM, and starts a process in another session. Prints both process IDs in one line.
TREE = "trap '' TERM; setsid sleep 600 & echo $$ $!; exec sleep 600"

# Ignores SIGTERM, and exits its main thread. Another thread then starts a child, and prints both process IDs to stderr.
WITHOUT_MAIN_THREAD = [sys.executable, "-c", """
import ctypes, os, signal, subprocess, threading
libc, main = ctypes.CDLL(None), ctypes.c_ulong(threading.get_ident())
def work():
    libc.pthread_join(main, None)
    child = subprocess.Popen(["sleep", "600"])
    os.write(2, b"%d %d\\n" % (os.getpid(), child.pid))
    threading.Event().wait(600)
signal.signal(signal.SIGTERM, signal.SIG_IGN)
threading.Thread(target=work).start()
libc.pthread_exit(None)
"""]


def read_tree(process):
    line = process.stdout.readline()
    expect(line.split() and all(word.isdigit() for word in line.split()), "expected process IDs, got %r", line)
    return [int(word) for word in line.split()]


def is_running(pid):
    try:
        with open("/proc/%d/stat" % pid, encoding="ascii") as stat:
            fields = stat.read().rpartition(") ")[2].split()
            return fields[0] not in "ZX" or int(fields[17]) > 1  # The state is only that of the main thread.
    except (FileNotFoundError, ProcessLookupError):
        return False


def wait_ended(pids):
    wait_for(lambda: not any(map(is_running, pids)), 20, "the command and its descendant to end")
