"""An interrupted import, restore, export or backup leaves no file and no process behind, and says that it was partial."""
import glob
import json
import os
import signal
import subprocess

from cli import begin, holdfast
from cluster import Cluster, expect, wait_for
from stock import write

SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP, signal.SIGPIPE, signal.SIGKILL)
ENDLESS_AOF = b"*3\r\n$5\r\nDEBUG\r\n$5\r\nSLEEP\r\n$3\r\n600\r\n"


def start(c, *words, **how):
    """In a process group of its own, with the default signal handlers and its own TMPDIR."""
    def defaults():
        for signum in SIGNALS[:-1]:
            signal.signal(signum, signal.SIG_DFL)

    os.makedirs(os.path.join(c.dir, "tmp"), exist_ok=True)
    return begin(c, *words, env=dict(TMPDIR=os.path.join(c.dir, "tmp")), start_new_session=True, preexec_fn=defaults, **how)


def interrupt(c, process, signum, says):
    process.send_signal(signum)
    expect(process.wait(60) == -signum, "the status after %s: %s", signum, process.returncode)
    expect(signum == signal.SIGKILL or not os.listdir(os.path.join(c.dir, "tmp")), "files outlived the process after %s", signum)
    said = process.communicate(timeout=60)[0]
    expect("interrupted: " + says in said and not os.listdir(os.path.join(c.dir, "tmp")), "after %s: %s", signum, said[-300:])
    return said


def servers_in(directory):
    """The processes whose working directory is below that one."""
    links = subprocess.run(["readlink", *glob.glob("/proc/[0-9]*/cwd")], capture_output=True, text=True, errors="replace").stdout
    return [link for link in links.splitlines() if link.startswith(os.path.realpath(directory) + "/")]


def has_socket(process):
    return "socket:" in subprocess.run(["readlink", *glob.glob("/proc/%d/fd/*" % process.pid)], capture_output=True, text=True).stdout


def test_an_import_that_is_loading_a_dump():
    with Cluster(1) as c:
        path, tmp = write(os.path.join(c.dir, "slow.aof"), ENDLESS_AOF), os.path.join(c.dir, "tmp")
        for signum in SIGNALS:
            process = start(c, "import", path)
            wait_for(lambda: glob.glob(tmp + "/*/server0/socket") and servers_in(tmp), 30, "the temporary server")
            interrupt(c, process, signum, "no key was written")
            wait_for(lambda: not servers_in(tmp), 30, "the end of the temporary server")


def test_an_import_or_restore_that_is_writing():
    with Cluster(1, max_args=100) as c:
        node = c.nodes[0]
        node.call("EVAL", "for i = 1, 20000 do redis.call('SET', 'k' .. i, i) end", 0)
        holdfast(c, "backup", "b.db")
        first = holdfast(c, "export", "--backup", "b.db").split('"')[3]
        holdfast(c, "export", "all.jsonl")
        for words, database, key, says in ((("import", "all.jsonl"), 0, first, "the copy is partial: at least"),
                                           (("restore", "b.db"), 15, "holdfast:staged", "the restore is partial")):
            node.call("FLUSHALL")
            process = start(c, *words)
            with node.wire(60) as w:
                w.pipeline([("SELECT", database), ("WAITFOR", key, "TIMEOUT", 60000), ("CLIENT", "PAUSE", 600000, "WRITE")])
                interrupt(c, process, signal.SIGTERM, says)
                w.pipeline([("CLIENT", "UNPAUSE"), ("SELECT", 0), ("LOCK", "BREAK", "holdfast:loading")])


def test_the_next_run_deletes_a_half_built_value():
    with Cluster(1, max_args=100) as c, c.nodes[0].wire(60) as w:
        w.call("SET", "k", "v")
        holdfast(c, "backup", "b.db")
        w.pipeline([("DEL", "k"), ("SELECT", 3)])
        process = start(c, "import", write(os.path.join(c.dir, "in"), json.dumps(dict(key="list", value=[0] * 200000, database=3)).encode()))
        w.pipeline([("WAITFOR", "holdfast:loading", "TIMEOUT", 60000), ("CLIENT", "PAUSE", 600000, "WRITE")])
        interrupt(c, process, signal.SIGTERM, "the copy is partial")
        w.pipeline([("CLIENT", "UNPAUSE"), ("LOCK", "BREAK", "holdfast:loading")])
        expect(0 < w.call("TTL", "holdfast:loading") <= 60, "the TTL of the half-built value")
        holdfast(c, "restore", "b.db")
        expect(w.call("KEYS", "*") == [], "the half-built value is still there")


def test_an_export_or_backup():
    with Cluster(1) as c:
        node = c.nodes[0]
        node.call("EVAL", "for i = 1, 20000 do redis.call('SET', 'k' .. i, i) end", 0)
        process = start(c, "export", stderr=subprocess.DEVNULL)
        first = os.read(process.stdout.fileno(), 1).decode()  # The rest does not fit into the pipe.
        process.kill()
        partial = first + process.communicate(timeout=60)[0]
        expect(partial.endswith('{"incomplete":true}\n') and not os.listdir(os.path.join(c.dir, "tmp")), "the export ends with %r", partial[-60:])
        for content in (partial, partial[:partial.index("\n") + 1] + '{"incomplete":true}\n'):
            holdfast(c, "import", write(os.path.join(c.dir, "partial"), content.encode()), status=8)
        node.process.send_signal(signal.SIGSTOP)
        for command, signum in (("backup", signal.SIGINT), ("backup", signal.SIGKILL), ("export", signal.SIGHUP)):
            process = start(c, command, "tmp/out")
            wait_for(lambda: has_socket(process), 30, "a connection")
            expect(os.path.exists(os.path.join(c.dir, "tmp/out.part")), "no temporary file")
            interrupt(c, process, signum, "the %s was incomplete" % command)
        node.process.send_signal(signal.SIGCONT)
