"""`holdfast setup` compares its directory with the cluster, takes changes back, and can be repeated."""
import contextlib
import json
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

from certs import run
from cluster import HOLDFAST, expect, free_ports, wait_for

USAGE, UNAVAILABLE, REFUSED, INPUT = 2, 3, 5, 8
SAME = "lists the same members"
# Stands for a node that is slow to exit after the kernel has released its lock.
SLOW_NODE = """
import fcntl, signal, sys, time
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
with open(sys.argv[1], "r+") as lock:
    fcntl.lockf(lock, fcntl.LOCK_EX)
    print("locked", flush=True)
    signal.sigtimedwait([signal.SIGTERM], 120)
time.sleep(1)
"""


class Site:
    """A cluster's directory. Machine i has its own port, and its own directory for --into."""

    def __init__(self, top: str) -> None:
        self.top = Path(top)
        self.dir = self.top / "cluster"
        self.ports = free_ports(206)[:6]

    def host(self, i: int) -> str:
        return f"127.0.0.1:{self.ports[i]}"

    def bundle(self, i: int) -> Path:
        return self.dir / f"127.0.0.1+{self.ports[i]}.bundle"

    def tool(self, *words: object, status: int | None = 0, says: str = "") -> str:
        return run(HOLDFAST, "--timeout", 30, *words, status=status, says=says, HOLDFAST_OFFLINE="",
                   HOLDFAST_PROFILE=str(self.dir / "client.conf"))

    def setup(self, verb: str, *words: object, status: int = 0, says: str = "") -> str:
        return self.tool("setup", verb, self.dir, *words, status=status, says=says)

    def install(self, i: int, bundle: Path | None = None, status: int = 0, says: str = "") -> str:
        into = self.top / f"m{i}"
        into.mkdir(0o700, exist_ok=True)
        (into / f"holdfast-{self.ports[i]}.env").write_text("HOLDFAST_SEGMENT_BYTES=1m\n")
        return self.tool("setup", "install", bundle or self.bundle(i), "--into", into, status=status, says=says)

    def control(self, verb: str, i: int, status: int | None = 0, says: str = "") -> str:
        return self.tool("setup", verb, self.ports[i], "--into", self.top / f"m{i}", status=status, says=says)

    def start(self, n: int) -> None:
        self.setup("create", *map(self.host, range(n)))
        for i in range(n):
            self.install(i)

    def files(self) -> dict[Path, tuple[bytes, int]]:
        return {path: (path.read_bytes(), path.stat().st_mtime_ns) for path in self.dir.rglob("*") if path.is_file()}

    def ids(self) -> list[int]:
        return [machine["id"] for machine in json.loads((self.dir / "cluster.json").read_text())["machines"]]

    def expect_no_change(self, *words: object, status: int = 0, says: str = "") -> None:
        before = self.files()
        self.tool(*words, status=status, says=says)
        expect(self.files() == before, "%s changed the directory", words)

    def changes(self, *words: object) -> bool:
        line = [HOLDFAST, *map(str, words), "--if-not-exists", "--json"]
        return bool(json.loads(subprocess.run(line, capture_output=True, check=True).stdout)["changed"])


@contextlib.contextmanager
def site() -> Iterator[Site]:
    with tempfile.TemporaryDirectory() as top:
        s = Site(top)
        try:
            yield s
        finally:
            for into in s.top.glob("m?"):
                s.control("stop", int(into.name[1]), status=None)


def test_an_old_copy_of_the_directory_does_not_undo_a_rotation() -> None:
    with site() as s:
        s.start(1)
        old = s.top / "old"
        shutil.copytree(s.dir, old)
        s.tool("user", "rotate", "default", "--now", "--dir", s.dir)
        s.install(0)
        for _ in range(3):  # Its serial is then the higher one.
            s.tool("setup", "renew", old, "--offline")
        s.install(0, old / s.bundle(0).name)
        s.control("restart", 0)
        s.tool("status", status=1, says="has no effect")
        for _ in range(4):
            s.setup("renew")
        s.install(0)
        s.tool("status", "--wait", "20s", says=": healthy")


def test_a_mistaken_replacement_is_taken_back() -> None:
    with site() as s:
        s.start(3)
        s.setup("renew", says=SAME)
        said = s.setup("replace", s.host(1), says="is a healthy voter")
        expect("sets its data aside" in said and "setup undo" in said and "quorum" not in said, "%s", said)
        s.setup("replace", s.host(1), s.host(3), says="when the new node has caught up")
        s.setup("renew", says="is a healthy voter")
        s.install(0)  # This host now has a profile in which node 2 is replaced.
        s.setup("undo", s.host(3), status=1, says="is a healthy voter")  # Node 4 has yet to join, so 5 is not revoked.
        s.setup("undo", says=SAME)
        s.expect_no_change("setup", "undo", s.dir, status=INPUT, says="nothing to undo")
        expect(s.ids() == [1, 2, 3] and not s.bundle(3).exists(), "the directory lists %s", s.ids())
        s.setup("renew")
        for i in range(3):
            said = s.install(i)
            expect("old copy" not in said and "Moved" not in said and "Started" not in said, "%s", said)
        expect(s.host(1) in (s.top / "m0/client.conf").read_text(), "a profile lacks the node that came back")

        s.setup("replace", s.host(2), says="bundle for node 6 ")
        s.setup("remove", s.host(1), says="node 2 at 127.0.0.1:%d is still a member" % (s.ports[1] + 100))
        s.install(2, says="Moved the old data")
        s.expect_no_change("setup", "undo", s.dir, s.host(2), status=REFUSED, says="already installed")
        s.setup("undo", says=SAME)


def test_outdated_directory_and_installed_changes() -> None:
    with site() as s:
        s.start(2)
        old = shutil.copytree(s.dir, s.top / "old")
        said = s.setup("add", s.host(2), says="adds it as a voter")
        expect("users/USER.bundle" in said and "outdated" not in said, "%s", said)
        s.install(2)
        s.expect_no_change("setup", "undo", s.dir, status=REFUSED, says="already installed")
        listed = (old / "cluster.json").read_text()
        for verb, *words in ("renew",), ("add", s.host(3)), ("move", s.host(0), s.host(3)):
            s.tool("setup", verb, old, *words, status=INPUT, says="would lack node 3")
        expect((old / "cluster.json").read_text() == listed, "a refused command changed the directory")
        s.tool("setup", "renew", old, "--accept-loss", says="but the directory does not list it")
        s.tool("setup", "replace", old, s.host(1), says="bundle for node 4 ")
        s.tool("setup", "undo", old, "--offline", says="Withdrew")
        (old / "password").write_text("former\n")
        s.tool("setup", "renew", old, says="rejects the login")

        s.setup("move", s.host(2), s.host(4), says="restarts the node at")
        s.setup("undo", says=SAME)
        s.setup("move", s.host(2), s.host(4))
        s.install(2, s.bundle(4))
        s.expect_no_change("setup", "undo", s.dir, status=REFUSED, says="already installed")

        s.setup("remove", s.host(4))
        s.tool("member", "remove", 3)
        wait_for(lambda: SAME in s.setup("renew"), 10, "the removal to show")
        s.expect_no_change("setup", "undo", s.dir, status=REFUSED, says="cannot come back")


def test_quorum_and_unreachable_cluster() -> None:
    with site() as s:
        s.start(3)
        s.control("stop", 2)
        wait_for(lambda: "Node 3 is down" in (said := s.setup("renew")) and "quorum" not in said, 10, "a new quorum")
        s.setup("replace", s.host(0), says="would lose its quorum without node 1")
        s.install(0, status=REFUSED, says="quorum")
        s.setup("undo")
        s.setup("remove", s.host(1), says="would lose its quorum without node 2")
        s.setup("undo")
        expect("quorum" not in s.setup("replace", s.host(2), says="is down. Installing"), "a right step got a note")
        s.control("stop", 1)
        wait_for(lambda: "has no quorum" in s.setup("renew"), 10, "the leader to step down")
        s.control("stop", 0)
        s.setup("renew", says="could not be reached")
        s.expect_no_change("setup", "undo", s.dir, status=UNAVAILABLE, says="add --offline")
        s.setup("undo", "--offline", says="lists node 3")


def test_stop_waits_for_the_exit_of_the_process() -> None:
    with site() as s:
        s.start(1)
        s.control("stop", 0)
        lock = s.top / "m0/.node.lock"
        with subprocess.Popen([sys.executable, "-c", SLOW_NODE, lock], stdout=subprocess.PIPE) as node:
            expect(node.stdout and node.stdout.readline() == b"locked\n", "the lock was not taken")
            s.control("stop", 0)
            expect(node.poll() == 0, "'setup stop' has returned before the node has exited")


def test_undo_before_the_first_installation() -> None:
    with site() as s:
        s.setup("create", s.host(0), s.host(1))
        s.setup("remove", s.host(1), says="was not compared")
        s.setup("move", s.host(0), s.host(2))
        s.setup("add", s.host(0))
        s.setup("remove", s.host(2))
        s.setup("add", s.host(2))
        s.setup("move", s.host(2), s.host(1))
        s.expect_no_change("setup", "undo", s.dir, "a,b", status=USAGE)
        s.setup("undo", s.host(1), "--offline")
        s.setup("remove", s.host(2))
        s.expect_no_change("setup", "undo", s.dir, s.host(0), "--offline", status=INPUT, says="a later change")
        for _ in range(6):
            s.setup("undo", "--offline")
        expect(s.ids() == [1, 2], "the directory lists %s", s.ids())
        expect(json.loads(s.bundle(1).read_text())["bootstraps"], "an initial member would not bootstrap")
        s.setup("add", s.host(3), says="new node 5 ")
        s.setup("recover", s.host(0), "--offline")
        s.setup("undo", s.host(1), "--offline")
        expect(s.ids() == [1, 2, 5] and "recovery" not in json.loads(s.bundle(0).read_text()), "a recovery remains")


def test_create_and_add_can_be_repeated() -> None:
    with site() as s:
        create = ("setup", "create", s.dir, s.host(0), s.host(1), "--names", "lb")
        add = ("setup", "add", s.dir, s.host(2), "--days", 9)
        expect(s.changes(*create) and s.changes(*add), "a first command reported no change")
        s.setup("replace", s.host(1))
        s.setup("renew", "--names", "more")
        before = s.files()
        expect(not s.changes(*create) and not s.changes(*add) and s.files() == before, "a repetition made a change")
        s.expect_no_change(*create, "--if-not-exists", says="Unchanged:")
        s.expect_no_change(*create, s.host(2), "--if-not-exists", "-o", "json", says='"changed"')
        s.expect_no_change(*create, status=INPUT, says="--if-not-exists")
        s.expect_no_change(*add, status=USAGE, says="already listed")
        for other in (*create, s.host(3)), create[:-2], (*create[:4], *create[5:]), (*create, "--days", 5), add[:-2]:
            s.expect_no_change(*other, "--if-not-exists", status=INPUT, says="nothing was changed")

        (s.dir / "changes.json").unlink()  # As in a directory of version 0.4.
        s.expect_no_change(*create, s.host(2), "--if-not-exists", says="Unchanged:")
        s.expect_no_change(*add, "--names", "new", "--if-not-exists", status=INPUT, says="other names")
        s.setup("renew", "--days", 9)
        s.expect_no_change(*add, "--if-not-exists", says="Unchanged:")
        s.expect_no_change(*add[:-1], 10, "--if-not-exists", status=INPUT, says="other names or days")


def test_files_that_an_editor_has_saved() -> None:
    with site() as s:
        s.setup("create", s.host(0))
        for i, encoding in enumerate(("utf-8-sig", "utf-16"), 1):
            for path in (s.dir / name for name in ("changes.json", "users.json", "cluster.json")):
                path.write_text(json.dumps(json.loads(path.read_bytes()), indent=1), encoding, newline="\r\n")
            s.setup("add", s.host(i), "--offline")
        s.setup("undo", "--offline")
        s.setup("undo", "--offline")
        expect(s.ids() == [1], "a change was forgotten: %s", s.ids())
        for text in "", "{}", '[{"command":':
            (s.dir / "changes.json").write_text(text)
            for verb, *words in ("add", s.host(3)), ("replace", s.host(0)), ("undo",):
                s.expect_no_change("setup", verb, s.dir, *words, status=INPUT, says="changes.json is unreadable")
        s.setup("renew", "--offline")


def test_users_and_worker_hosts() -> None:
    with site() as s:
        s.start(2)
        add = ("user", "add", "a", "--dir", s.dir)
        worker = (*add, "--prefix", "a:")
        custom = ("user", "add", "b", "--dir", s.dir, "--rules", "+GET %rw~B* %r~c* &news +@HASH")
        for words in worker, custom:
            expect(s.changes(*words) and not s.changes(*words), "%s is not reported as changed once", words)
            s.expect_no_change(*words, "--if-not-exists", says="Unchanged:")
        (s.top / "secret").write_text("another\n")
        for other in ((*add, "--all-keys"), (*worker, "--role", "reader"), (*worker, "--rules", "+lock|break"),
                      (*custom[:-1], "+GET %rw~b* %r~c* &news +@HASH"), (*worker, "--password-file", s.top / "secret")):
            s.expect_no_change(*other, "--if-not-exists", status=REFUSED, says="other p")
        s.expect_no_change(*worker, status=REFUSED, says="exists, and nothing was changed")

        into = ("--into", s.top / "worker")
        s.tool("setup", "install", s.dir / "users/a.bundle", *into)
        s.setup("add", s.host(2))
        for bundle in "client.bundle", "users/b.bundle":
            said = s.tool("setup", "install", s.dir / bundle, *into, status=INPUT, says="users/a.bundle")
            expect("--force" not in said, "%s", said)
        (s.top / "worker/backup.env").write_text("export KEEP=100\n")
        s.tool("setup", "install", s.dir / "users/a.bundle", *into, says="backup.env:1 has no effect")
        expect(s.host(2) in (s.top / "worker/client.conf").read_text(), "the user's bundle lacks the new address")

        (s.dir / "users/a.bundle").unlink()
        s.expect_no_change(*worker, "--if-not-exists", status=REFUSED, says="missing or outdated")
        s.tool("user", "disable", "a")
        s.expect_no_change(*worker, "--if-not-exists", status=REFUSED, says="disabled")


def test_lines_without_effect_fail() -> None:
    with site() as s:
        s.start(2)
        variables = s.top / f"m0/holdfast-{s.ports[0]}.env"
        install = ("setup", "install", s.bundle(0), "--into", s.top / "m0")
        for line, says in (("export HOLDFAST_MAX_CLIENTS=77", ".env:1 has no effect"),
                           ("HOLDFAST_DATA_DIR=/elsewhere", "sets data_dir to /elsewhere"),
                           ("HOLDFAST_REQUIREPASS_HASH=" + 64 * "a", "another requirepass_hash"),
                           ("MAX_CLIENTS=77", "without the prefix HOLDFAST_")):
            variables.write_text(line + "\n")
            expect("Installed" not in s.tool(*install, status=INPUT, says=says), "%s was refused too late", line)
        for verb in "restart", "start":
            s.control(verb, 0, status=INPUT, says="without the prefix HOLDFAST_")
        s.install(0)

        s.setup("replace", s.host(1), s.host(2))
        (s.top / "m2").mkdir(0o700)
        (s.top / f"m2/holdfast-{s.ports[2]}.env").write_text("HOLDFAST_SEGMENT_BYTES=1m\nMAX_CLIENTS=77\n")
        s.tool("setup", "install", s.bundle(2), "--into", s.top / "m2", says="as a voter")


def test_a_bundle_of_a_client_takes_effect_or_fails() -> None:
    with site() as s:
        s.start(2)
        s.tool("user", "add", "ops", "--role", "admin", "--all-keys")
        old = shutil.copytree(s.dir, s.top / "old")
        s.setup("replace", s.host(1), s.host(2))
        s.tool("setup", "install", s.dir / "users/ops.bundle", "--into", s.top / "m0", says="only the addresses")
        expect(s.host(2) in (s.top / "m0/client.conf").read_text(), "the profile lacks the new address")
        expect(not list(s.top.glob("m0/*password*")), "a node's machine has a password")

        into = ("--into", s.top / "worker")
        s.tool("setup", "install", s.dir / "client.bundle", *into)
        for _ in range(3):  # Its serial is then the higher one.
            s.tool("setup", "renew", old, "--offline")
        s.tool("setup", "install", old / "client.bundle", *into, status=INPUT, says="an old copy")


def test_enable_brings_nothing_revoked_back() -> None:
    with site() as s:
        s.start(2)
        names = "gone", "leaked", "narrow", "same"
        for name in names:
            s.tool("user", "add", name, "--prefix", "a:")
        backup = dict(re.findall(r'user (\S+) on ([^"\n]*)', s.tool("call", "ACL", "LIST")))
        s.tool("user", "remove", "gone")
        s.tool("user", "rotate", "leaked", "--now")
        s.tool("user", "change", "narrow", "--role", "reader")
        for name in names:
            s.tool("call", "ACL", "SETUSER", name, "reset", "off", *backup[name].split())

        listed = s.tool("user", "list")
        for name, says in ("gone", "was removed"), ("leaked", "has another password"), ("narrow", "has other perm"):
            expect(f"{name} {says}" in listed, "the list lacks %s: %s", name, listed)
            s.tool("user", "disable", name)
            s.tool("user", "rotate", name, status=REFUSED, says="--now")
            s.tool("user", "enable", name, status=REFUSED, says=says)
            s.tool("user", "rotate", name, "--now", says="holdfast user enable " + name)
        s.tool("user", "enable", "narrow", status=REFUSED, says="holdfast user change narrow")
        s.tool("user", "change", "narrow", "--role", "reader")
        for name in names:
            s.tool("user", "enable", name)
        expect("the user" not in s.tool("user", "list"), "the cluster still differs from the directory")

        s.tool("user", "disable", "same")
        on_node = {"HOLDFAST_PROFILE": str(s.top / "m0/client.conf")}
        run(HOLDFAST, "user", "enable", "same", status=REFUSED, says="--dir DIR", **on_node)
        run(HOLDFAST, "user", "enable", "same", "--yes", **on_node)
        for verb, *words in ("remove",), ("disable",), ("enable",), ("rotate", "--now"), ("change", "--all-keys"):
            s.tool("user", verb, "nobody", *words, status=1, says="there is no user")


def test_a_rotation_leaves_no_host_behind() -> None:
    with site() as s:
        s.start(2)
        s.tool("user", "add", "a", "--prefix", "a:")
        install = ("setup", "install", shutil.copy(s.dir / "users/a.bundle", s.top), "--into", s.top / "worker")
        s.tool(*install)
        s.tool("user", "rotate", "a")
        s.tool("user", "rotate", "a", "--finish", status=REFUSED, says="these hosts")
        s.tool(*install, status=REFUSED, says="has the old password")
        s.tool("user", "rotate", "a", "--finish", "--force", says="now rejects")


def test_the_profile_gets_a_login_that_works() -> None:
    with site() as s:
        s.start(2)
        for name in "one", "two":
            s.tool("call", "ACL", "SETUSER", name, "on", ">secret", "~*", "&*", "+@all")
        (s.top / "secret").write_text("secret\n")
        disable = (HOLDFAST, "user", "disable", "--dir", s.dir)
        run(*disable, "default", "--user", "one", HOLDFAST_PASSWORD_FILE=str(s.top / "secret"))
        s.tool("call", "ACL", "WHOAMI", says="one")
        run(*disable, "one", "--user", "two", status=INPUT, says="still logs in as one", HOLDFAST_PASSWORD="secret")
        expect(json.loads((s.dir / "users.json").read_text())["users"]["one"]["rules"].startswith("off"), "no record")
