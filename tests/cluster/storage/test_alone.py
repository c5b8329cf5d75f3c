"""The only member of its cluster: its state is the only one there is, and is not given up for one that nobody has."""
import os
import shutil
import signal

from cluster import PATIENCE, Cluster, expect, wait_for
from recovery import restart
from state_file import SETTINGS, copy_of, fill, state_of, stop

EXIT_DATA_DIR = 2


def test_started_without_standard_files():
    """As some supervisors do: it logs to nowhere, not into a file or pipe of its own."""
    with Cluster(1) as c:
        node = c.nodes[0]
        stop(node)
        node.prefix = ["sh", "-c", 'exec "$@" <&- >&- 2>&-', "sh"]
        node.start()
        c.wait_ready()
        expect([os.readlink("/proc/%d/fd/%d" % (node.process.pid, fd)) for fd in range(3)] == ["/dev/null"] * 3, "its standard files")
        expect(node.kill(signal.SIGTERM) == 0, "its exit status")


def test_log_larger_than_memory():
    """All that the state file has yet to get is applied again, but not held in memory for that."""
    with Cluster(1, flush_interval_ms=60000, log_memory_bytes="4m") as c:
        node = c.nodes[0]
        with node.wire(60) as w:
            for i in range(100):
                w.call("SET", "k", "%d" % i + "v" * 1000000)
        restart(node)
        with open("/proc/%d/status" % node.process.pid) as f:
            peak_mib = int(next(line for line in f if line.startswith("VmHWM")).split()[1]) >> 10
        expect(node.call("GET", "k").startswith(b"99v"), "the last value")
        expect(peak_mib < PATIENCE * 50, "the start took %d MiB", peak_mib)


def test_copy_put_back_alone():
    """Without its state, and the beginning of the log gone, it does not start, and says so; with a copy in a new
    directory it goes on from there: what is written is done, and done once."""
    with Cluster(1, **SETTINGS) as c:
        fill(c)
        node = c.nodes[0]
        for _ in range(3):  # Starts that the copy will know of.
            stop(node)
            node.start()
            c.wait_ready()
            expect(node.call("INCR", "count") > 0, "a counter")
        copy = os.path.join(c.dir, "copy.db")
        wait_for(lambda: int(node.info()["dirty_bytes"]) == 0, 10, "all that was written in the state file")
        copy_of(node, copy)
        stop(node)
        with open(state_of(node), "wb") as f:
            f.write(b"no database at all" * 400)
        for words in ("was corrupt and was renamed to state.db.damaged-0", "is missing or was quarantined"):
            node.start()
            expect(node.wait_exit() == EXIT_DATA_DIR and words in node.log_text(), "it does not say: %s", words)
        shutil.rmtree(node.dir)
        os.mkdir(node.dir)
        shutil.copy(copy, state_of(node))
        node.start()
        c.wait_ready()
        expect(node.call("INCR", "count") == 4 and node.call("INCR", "count") == 5, "writes after the copy was put back")
        restart(node)
        expect(node.call("INCR", "count") == 6, "a write after another start")
