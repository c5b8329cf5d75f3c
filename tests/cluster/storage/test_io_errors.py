"""One system call fails, by strace's fault injection. The program must stop and name the error."""
import collections
import os
import re
import shutil

from certs import run
from cluster import HOLDFAST, Cluster, Unavailable, expect, wait_for
from state_file import stop

EXIT_DISK, EXIT_OUTPUT = 4, 7
LOOKUPS = "%%stat,openat,getdents64,?access,faccessat,?faccessat2"


def strace(c, calls, fault=None):
    """A command prefix that traces the main thread into the file `trace`. LeakSanitizer does not work under ptrace."""
    if shutil.which("strace") is None:
        raise Unavailable("strace is not installed")
    no_leaks = "ASAN_OPTIONS=%s:detect_leaks=0" % os.environ.get("ASAN_OPTIONS", "")
    inject = ["-e", "inject=" + fault] if fault else []
    return ["strace", "-D", "-y", "-E", no_leaks, "-o", os.path.join(c.dir, "trace"), "-e", "trace=" + calls] + inject


def traced_calls(c):
    """Yields the name of each call, its number among the calls of that name, and its line."""
    counts = collections.Counter()
    with open(os.path.join(c.dir, "trace"), encoding="utf-8") as f:
        for line in f:
            name = line.partition("(")[0].lstrip("0123456789 ")  # With -f, a process ID comes first.
            counts[name] += 1
            yield name, counts[name], line


def distinct(calls):
    """The first of each kind: calls that differ only in descriptors, buffers or results are alike."""
    kinds = {}
    for call in calls:
        kinds.setdefault(re.sub(r"\d+<|{.*}|0x\w+| += .*", "", call[2]), call)
    return list(kinds.values())


def lookups_of_a_startup(c, node):
    """The calls that touch the data directory before the event loop first waits."""
    node.prefix = strace(c, LOOKUPS + ",?epoll_wait,epoll_pwait")
    node.start()
    wait_for(lambda: node.call("PING"), 10, "the node to start")
    node.kill()
    wait_for(lambda: any("+++" in line for _, _, line in traced_calls(c)), 10, "strace to finish")
    for name, number, line in traced_calls(c):
        if name.startswith("epoll"):
            return
        if re.search(re.escape(node.dir) + '[/">]', line):
            yield name, number, line


def test_failed_lookup_at_startup(step=8):
    with Cluster(1) as c:
        node, saved, wrong = c.nodes[0], os.path.join(c.dir, "saved"), []
        node.call("SET", "k", "v")
        node.kill()
        shutil.copytree(node.dir, saved)
        lookups = distinct(lookups_of_a_startup(c, node))
        expect(len(lookups) > 20, "too few calls were traced: %s", lookups)
        for name, number, line in lookups[::step]:
            shutil.rmtree(node.dir)
            shutil.copytree(saved, node.dir)
            os.remove(node.log)
            node.prefix = strace(c, name, "%s:error=EIO:when=%d" % (name, number))
            node.start()
            wait_for(lambda: not node.alive() or "serves clients" in node.log_text(), 10, "the startup to end")
            status = node.kill()
            if status != EXIT_DISK or "Input/output error" not in node.log_text():
                wrong.append("%s  status %d: %s" % (line, status, node.log_text()[-150:]))
        expect(not wrong, "these failed calls were mishandled:\n%s", "".join(wrong))


def test_every_failed_lookup_at_startup_slow():
    test_failed_lookup_at_startup(step=1)


def test_failed_creation_of_the_state_file():
    with Cluster(1) as c:
        node = c.nodes[0]
        node.kill()
        shutil.rmtree(node.dir)
        node.prefix = strace(c, "openat", "openat:error=EIO:when=1") + ["-P", os.path.join(node.dir, "state.db")]
        status = node.start().wait_exit()
        expect(status == EXIT_DISK and "Input/output error" in node.log_text(), "status %d: %s", status, node.log_text())


def test_recover_names_the_error_of_a_failed_sync():
    with Cluster(1) as c:
        node, into = c.nodes[0], os.path.join(c.dir, "new")
        node.call("SET", "k", "v")
        stop(node)

        def recover(*trace, **expected):
            shutil.rmtree(into, ignore_errors=True)
            run(*strace(c, *trace), "-f", HOLDFAST, "recover", "apply", node.dir, "--into", into, **expected)

        recover("fsync,fdatasync")
        syncs = distinct(call for call in traced_calls(c) if call[0].endswith("sync"))
        expect(len(syncs) > 5, "too few calls were traced: %s", syncs)
        for name, number, _ in syncs:
            recover(name, "%s:error=ENOSPC:when=%d" % (name, number), status=EXIT_OUTPUT, says="No space left on device")


def test_cert_names_the_error_of_a_failed_sync() -> None:
    with Cluster(1) as c:
        into = os.path.join(c.dir, "new")

        def create_ca(*trace: str, **expected: object) -> None:
            shutil.rmtree(into, ignore_errors=True)
            run(*strace(c, *trace), HOLDFAST, "cert", "authority", os.path.join(into, "ca"), **expected)

        create_ca("fsync")
        syncs = [number for name, number, _ in traced_calls(c) if name == "fsync"]
        expect(len(syncs) > 3, "too few calls were traced: %s", syncs)
        for number in syncs:
            create_ca("fsync", "fsync:error=EIO:when=%d" % number, status=EXIT_OUTPUT, says="Input/output error")


def test_backup_does_not_take_an_unreadable_backup_for_a_foreign_file():
    with Cluster(1) as c:
        path = os.path.join(c.dir, "backup.db")
        backup = [HOLDFAST, "--nodes", c.addresses(), "backup", path]
        run(*backup)
        failing = strace(c, "pread64", "pread64:error=EIO:when=1") + ["-P", path]
        expect("remove" not in run(*failing, *backup, status=EXIT_OUTPUT, says="cannot be read"), "the advice is to remove the backup")
