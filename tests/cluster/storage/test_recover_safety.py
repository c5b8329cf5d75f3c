"""A recovered state is safe however it is started: old locks stay held, jobs are paused and old users disabled."""
import os
import re
import shutil
import signal
import subprocess
from pathlib import Path
from typing import Any

from cli import holdfast
from cluster import BUILD, Cluster, Node, expect
from levels import NEWEST_LEVEL, wait_level
from logins import PASSWORD, LockedCluster, set_user, stranger
from recordings import archive_path, releases_from, unpack
from recovery import GRACE_LOCK, kill_all, recovered
from releases import LAST, release_build
from replies import fields

EXIT_REFUSED = 5
ADMIN = {"HOLDFAST_PASSWORD": PASSWORD}


def holder(node: Node, lock: str) -> Any:
    return node.call("LOCK", "ACQUIRE", lock, node.call("SESSION", "OPEN", "TTL", 3_600_000))


def recover_in_place(c: Cluster, *words: object) -> str:
    node = c.nodes[0]
    kill_all(c)
    node.dir += ".new"
    return holdfast(c, "recover", "apply", *words, "--into", node.dir, "--members", c.members())


def test_a_lease_outlasts_the_recovery() -> None:
    with Cluster(1) as c:
        holdfast(c, "lock", "acquire", "deploy", "--owner", "first", "--ttl", "300s")
        said = recover_in_place(c, c.nodes[0].dir)
        expect("old holders: 1, for up to 5m" in said and "no lock is granted" not in said, "%s", said)
        c.nodes[0].start()
        node = c.wait_ready()
        expect(holder(node, "deploy") is None and holder(node, "other"), "only the old lock must be held")


def test_a_lease_after_the_recovered_index_counts_too() -> None:
    with Cluster(1) as c:
        c.nodes[0].call("SET", "k", "before")
        index = c.nodes[0].info()["applied_index"]
        holdfast(c, "lock", "acquire", "deploy", "--owner", "first", "--ttl", "300s")
        holder(c.nodes[0], "of a session")
        said = recover_in_place(c, c.nodes[0].dir, "--until", index)
        expect("old holders: 2, for up to 1h" in said, "%s", said)
        c.nodes[0].start()
        left_ms = fields(fields(c.wait_ready().call("LOCK", "INFO", "deploy"))["holders"][0])["left"]
        expect(200_000 < left_ms <= 300_000, "the lease has %d ms left", left_ms)


def test_a_bare_copy_of_the_state_file_is_a_loss() -> None:
    with Cluster(1) as c:
        c.nodes[0].call("SET", "k", "acknowledged")
        c.nodes[0].kill(signal.SIGTERM)
        shutil.copy(Path(c.nodes[0].dir, "state.db"), Path(c.dir, "copy.db"))
        holdfast(c, "recover", "plan", "copy.db", status=EXIT_REFUSED, says="was not made by 'holdfast backup'")


def test_a_backup_begins_with_a_grace_period_and_paused_jobs() -> None:
    with Cluster(1) as c:
        old = c.nodes[0]
        old.call("QUEUE", "PUT", "charges", "x")
        holder(old, "known")
        holdfast(c, "backup", "b.db")
        said = recover_in_place(c, "b.db")
        c.nodes[0].start()
        node = c.wait_ready()
        session = node.call("SESSION", "OPEN")
        expect(holder(node, "granted after the backup") is None, "a lock was granted")
        expect(node.call("QUEUE", "TAKE", "charges", session) is None, "a job ran again")
        holdfast(c, "status", says="grants no lock for another")
        holdfast(c, "resume", "--dry-run", says="resuming has to wait")
        for command in re.findall(f"holdfast (lock break {GRACE_LOCK}|resume)", said):
            holdfast(c, *command.split())
        expect(holder(node, "known") and node.call("QUEUE", "TAKE", "charges", session), "the advice fails: %s", said)


def logs_in(node: Node, user: str, password: str) -> bool:
    with stranger(node) as w:
        return w.pipeline([("AUTH", user, password)])[0] in ("OK", b"OK")


def test_the_users_of_a_backup_are_disabled() -> None:
    with LockedCluster(1) as c:
        set_user(c, "fired", "on >fired ~* +@all")
        set_user(c, "rotating", "on >old >new ~* +@all")
        set_user(c, "idle", "off >idle ~* +@all")
        holdfast(c, "backup", "b.db", env=ADMIN)
        kill_all(c)
        (node,), said = recovered(c, "b.db")
        made = said["made"]
        expect(sorted(made["disabled_users"]) == ["fired", "rotating"] and not made["password_file"], "%s", made)
        expect(not logs_in(node, "fired", "fired") and not logs_in(node, "rotating", "new"), "a user logs in")
        holdfast(c, "--nodes", node.address(), "user", "enable", "rotating", env=ADMIN)
        expect(logs_in(node, "rotating", "new") and not logs_in(node, "rotating", "old"), "the replaced password works")
        node.kill()
        (node,), said = recovered(c, c.nodes[0].dir, ids=(8,))
        expect(logs_in(node, "fired", "fired") and not said["made"]["disabled_users"], "a survivor is not trusted")


def test_the_operator_can_always_log_in() -> None:
    for rules in "resetpass >leaked", "off", "-@all +get":
        with LockedCluster(1) as c:
            node = c.nodes[0]
            set_user(c, "ops", "on >ops ~* &* +@all")
            c.login = ("ops", "ops")
            node.call("ACL", "SETUSER", "default", *rules.split())
            login = {"HOLDFAST_USER": "ops", "HOLDFAST_PASSWORD": "ops"}
            holdfast(c, "backup", "b.db", env=login)
            said = recover_in_place(c, "b.db")
            file = Path(node.dir, "default.password")
            c.login = (file.read_text("ascii").strip(),)
            expect(file.stat().st_mode & 0o777 == 0o600 and c.login[0] not in said, "the password is exposed")
            node.start()
            c.wait_ready()
            for user, password in ("default", PASSWORD), ("default", "leaked"), ("ops", "ops"):
                expect(not logs_in(node, user, password), "%s logs in with %s", user, password)
            pasted = next(line for line in said.splitlines() if str(file) in line)
            environment = dict(os.environ, HOLDFAST_NODES=c.addresses(), **login)
            subprocess.run(["sh", "-ec", f"{pasted}; {BUILD}/holdfast user enable ops"], env=environment, check=True,
                           capture_output=True)
            expect(logs_in(node, "ops", "ops"), "the user is still disabled")


def test_a_node_that_holds_the_level_starts_on_the_recovered_state() -> None:
    with Cluster(1, feature_level_max=NEWEST_LEVEL - 1) as c:
        wait_level(c, NEWEST_LEVEL - 1).call("SET", "k", "v")
        expect("all nodes need version" in recover_in_place(c, c.nodes[0].dir), "the new level is not reported")
        c.nodes[0].start()
        expect(wait_level(c).call("APPEND", "k", "w") == 2, "the key")


def test_a_directory_that_the_last_release_has_recovered_slow() -> None:
    with Cluster(1, feature_level_max=NEWEST_LEVEL - 1) as c:
        node = wait_level(c, NEWEST_LEVEL - 1)
        node.call("SET", "k", "v")
        holdfast(c, "backup", "b.db")
        node.kill()
        node.dir += ".new"
        subprocess.run([release_build(LAST) + "/holdfast", "recover", "apply", c.dir + "/b.db", "--into", node.dir,
                        "--members", c.members()], check=True, capture_output=True)
        node.start()
        expect(c.wait_ready().call("GET", "k") == b"v", "the key")


def test_the_copies_of_every_release_slow() -> None:
    for version in releases_from(1):
        for name, copy in ("killed", ""), ("stopped", ""), ("backup-and-export", "/backup"):
            if not archive_path(version, name).exists():
                continue
            with Cluster(1) as c:
                kill_all(c)
                unpack(version, name, c.dir + "/old")
                (node,), said = recovered(c, "old" + copy, ends_waits=True)
                expect(said["made"]["needs_version"] and int(node.info()["feature_level"]) == NEWEST_LEVEL, "%s", said)
                expect(node.call("GET", "count") == b"9007199254740993" and holder(node, "new"), "%s %s", version, name)
                holdfast(c, "--nodes", node.address(), "check")
