"""`holdfast setup recover`, and the users after any recovery. The nodes are installed with --into."""
import hashlib
import json
import re
from pathlib import Path

from cluster import expect, wait_for
from hosts.machines import Machines

REFUSED, INPUT = 5, 8
INTO = "--into /root/node"
ADMIN = "HOLDFAST_PROFILE=cluster/client.conf holdfast "


def install(m: Machines, host: str, options: str = "", status: int = 0, says: str = "") -> str:
    return m.on(host, f"holdfast setup install cluster/{host}.bundle {INTO} {options}", status, says)


def recover(m: Machines, host: str, says: str = "") -> str:
    """Installs the bundle with the order. Returns the report."""
    said = install(m, host, "--force", says=says)
    expect("May be missing" in said and "is serving clients" in said, "the report is %s", said)
    return said


def start_cluster(m: Machines, *hosts: str) -> None:
    m.run("holdfast setup create cluster --offline " + " ".join(hosts))
    for host in hosts:
        install(m, host)
    wait_for(lambda: "Created" in m.run("holdfast user add shop --prefix shop: || true"), 20, "a new user")
    m.run(ADMIN + "set shop:greeting hello")


def stop(m: Machines, *hosts: str) -> None:
    for host in hosts:
        m.on(host, "holdfast setup stop " + INTO)


def lose(m: Machines, *hosts: str) -> None:
    for host in hosts:
        m.reinstall(host)


def acl(m: Machines, words: str) -> None:
    m.run(ADMIN + "call ACL " + words)


def expect_logins(m: Machines, accepted: str, rejected: str = "") -> None:
    """Each word is USER:PASSWORD_FILE, or USER for the file in the directory."""
    for logins, status in (accepted, 0), (rejected, REFUSED):
        for user, _, file in (login.partition(":") for login in logins.split()):
            file = file or ("cluster/password" if user == "default" else f"cluster/users/{user}.password")
            m.run(f"HOLDFAST_PASSWORD_FILE={file} {ADMIN} --user {user} call ACL WHOAMI || "
                  f"HOLDFAST_PASSWORD_FILE={file} {ADMIN} --user {user} get shop:greeting", status)


def expect_voters(m: Machines, n: int) -> None:
    status = json.loads(m.run(ADMIN + "status --wait 1m -o json"))
    expect(status["voters"] == status["nodes_listed"] == n, "the status is %s", status)
    m.run(ADMIN + "get shop:greeting", says="hello")


def change_users_after_a_backup(m: Machines) -> None:
    m.run("""holdfast user add fired --role admin --all-keys; cp cluster/users/fired.password fired
        holdfast user add idle --prefix shop:; holdfast user add demoted --role admin --all-keys
        cp cluster/users/shop.password leaked; cp cluster/password leaked-default; echo by-hand >hand""")
    acl(m, "SETUSER hand on '>by-hand' '~*' +@all")
    m.run(ADMIN + """backup backup.db
        holdfast user remove fired; holdfast user disable idle; holdfast user change demoted --role reader
        holdfast user rotate shop --now; holdfast user rotate default --now; holdfast user add hired --prefix shop:
        cmp leaked cluster/users/shop.password.old; cmp leaked-default cluster/password.old""")


def test_a_backup_gets_the_users_of_today() -> None:
    with Machines("n1", "n2") as m:
        start_cluster(m, "n1", "n2")
        change_users_after_a_backup(m)
        m.run("holdfast user add ops --role admin --all-keys; holdfast user disable default --user ops")
        m.run("holdfast setup recover cluster n1", REFUSED, "is serving clients")
        lose(m, "n1", "n2")

        m.run("holdfast setup recover cluster n1")
        install(m, "n1", status=INPUT, says="has no data to recover")
        m.run("holdfast setup recover cluster n1 $PWD/backup.db")
        said = recover(m, "n1")
        for line in "fired: removed", "hand: DISABLED", "hired: created", "default: as in the dir":
            expect(line in said, "%r is not in %s", line, said)
        install(m, "n2", says="as a voter")
        expect_voters(m, 2)
        expect_logins(m, "ops shop hired demoted",
                      "default default:leaked-default shop:leaked fired:fired idle hand:hand")
        m.run("holdfast user show demoted", says="reader")
        expect("the user" not in m.run(ADMIN + "status"), "the cluster differs from the directory")

        m.on("n2", "HOLDFAST_PROFILE=/root/node/client.conf holdfast set shop:greeting again")
        install(m, "n1", says="is serving clients")
        m.run(ADMIN + "get shop:greeting", says="again")
        lose(m, "n1")
        install(m, "n1", status=REFUSED, says="already has its new ID")


def test_a_survivor_keeps_what_is_newer_than_the_directory() -> None:
    with Machines("n1", "n2", "n3") as m:
        start_cluster(m, "n1", "n2", "n3")
        m.run("""holdfast user add gone --prefix shop:; holdfast user add changed --prefix shop:; echo by-hand >hand
            cp cluster/users/shop.password old; holdfast user rotate shop; holdfast setup replace cluster n2""")
        install(m, "n2")
        acl(m, "SETUSER hand on '>by-hand' '~*' +@all")
        acl(m, "SETUSER changed resetpass '>by-hand'")
        acl(m, "DELUSER gone")
        m.run(ADMIN + "queue put mail x; " + ADMIN + "check --quick")
        stop(m, "n3")
        lose(m, "n1")

        m.run("holdfast setup recover cluster n2")
        said = recover(m, "n2", says="Moved the old data")
        expect("changed: kept, but REJECTS" in said and "hand: kept" in said, "the report is %s", said)
        m.on("n3", f"holdfast setup start {INTO} || true")
        wait_for(lambda: "superseded" in m.on("n3", "ls /root/node/data"), 30, "the old node to exit")
        for host in "n3", "n1":
            install(m, host, says="as a voter")
        expect_voters(m, 3)
        expect_logins(m, "default shop shop:old hand:hand changed:hand", "changed gone")
        expect(json.loads(m.run(ADMIN + "queue list -o json"))["paused"], "the queue is not paused")


def test_two_survivors_of_five_slow() -> None:
    hosts = "n1", "n2", "n3", "n4", "n5"
    with Machines(*hosts) as m:
        start_cluster(m, *hosts)
        m.run("holdfast user add fired --role admin --all-keys; cp cluster/users/fired.password fired")
        m.run(ADMIN + "check --quick")
        stop(m, "n1")
        m.run("holdfast user remove fired; cp cluster/password leaked; " + ADMIN + "check --quick || true")
        stop(m, "n2")
        m.run("holdfast user rotate default --now")
        lose(m, "n3", "n4", "n5")
        for host in "n1", "n2":
            m.on(host, "holdfast setup start " + INTO)
        m.run("HOLDFAST_PASSWORD_FILE=leaked holdfast setup recover cluster n1", REFUSED, "n2:7401 has later writes")
        m.run("holdfast setup recover cluster n2")
        install(m, "n2", says="no lock is granted")
        for host in "n5", "n1", "n4", "n3":
            install(m, host, says="as a voter")
        expect_voters(m, 5)
        expect_logins(m, "default shop", "fired:fired default:leaked")


def test_recover_apply_and_a_directory_of_version_0_4() -> None:
    by_hand = "rm -r /root/node/data/*; holdfast recover apply backup.db --into /root/node/data --members n1:7501"
    with Machines("n1") as m:
        start_cluster(m, "n1")
        change_users_after_a_backup(m)
        stop(m, "n1")
        said = m.on("n1", by_hand, says="These users are disabled")
        expect("fired" in said and "install this machine's" in said and "holdfastd" not in said, "it said %s", said)
        install(m, "n1", says="fired: removed")
        expect_logins(m, "default shop hired", "default:leaked-default shop:leaked fired:fired idle")

        m.run(ADMIN + "restore backup.db --only-users --replace", says="holdfast user enable fired")
        expect_logins(m, "default", "shop:leaked fired:fired")
        for user in "fired", "idle", "shop":
            acl(m, f"SETUSER {user} on")
        for command in ADMIN + "status", "holdfast user list":
            said = m.run(command, says="the user fired was removed from the directory, but can log in")
            expect("idle has other permissions" in said and "shop has another password" in said, "it said %s", said)
        said = m.run("holdfast user show shop")
        expect("write" not in said, "the advice is %s", said)
        m.run(said[said.index("holdfast user rotate shop --now"):])
        expect_logins(m, "shop", "shop:leaked")

        forget_record(m)
        stop(m, "n1")
        m.run("holdfast setup recover cluster n1 $PWD/backup.db --only-copies")
        recover(m, "n1", says="hired: NOT CREATED")
        expect_logins(m, "default", "shop default:leaked-default fired:fired")
        m.run("holdfast user enable shop")
        expect_logins(m, "shop", "shop:leaked")
        recorded = json.loads(Path(m.shared, "cluster/users.json").read_text(encoding="utf-8"))["users"]
        expect(sorted(recorded) == ["default", "demoted", "idle", "shop"], "the record has %s", recorded)


def test_a_known_loss_stops_the_installation() -> None:
    with Machines("n1") as m:
        start_cluster(m, "n1")
        m.run(ADMIN + "set shop:precious intact-value")
        stop(m, "n1")
        m.on("n1", "cd /root/node/data; rm log-*; sed -i s/intact-value/broken-value/g state.db*; cksum * >~/before")
        m.run("holdfast setup recover cluster n1")
        install(m, "n1", "--force", REFUSED, "key 'shop:precious'")
        m.on("n1", "cd /root/node/data; cksum * | cmp - ~/before")
        install(m, "n1", "--accept-loss", says="key 'shop:precious'")
        expect_voters(m, 1)


def test_later_writes_of_a_running_node_are_a_loss() -> None:
    with Machines("n1", "n2", "n3") as m:
        start_cluster(m, "n1", "n2", "n3")
        stop(m, "n1")
        m.run(ADMIN + "set a 1")
        stop(m, "n3")
        m.run("holdfast setup recover cluster n1")
        install(m, "n1", status=REFUSED, says="according to another node")
        m.run("holdfast setup recover cluster n1 --accept-loss")
        recover(m, "n1", says="according to another node")


def test_neither_advice_nor_a_recovery_brings_a_credential_back() -> None:
    with Machines("n1") as m:
        start_cluster(m, "n1")
        m.run("""for user in off gone narrow; do holdfast user add $user --prefix shop:; done
            cp -r cluster/users leaked; cp cluster/password leaked/default; echo by-hand >hand""")
        for change in "SETUSER shop resetpass '>by-hand'", "SETUSER off off", "DELUSER gone", "SETUSER narrow -set":
            acl(m, change)
        commands = re.findall(r": (holdfast user .*)", m.run(ADMIN + "status"))
        expect(len(commands) == 4, "the advice is %s", commands)
        m.run("\n".join(command + " || true" for command in commands))
        expect("the user" not in m.run(ADMIN + "status"), "the cluster still differs from the directory")
        expect_logins(m, "shop narrow", " ".join(f"{user}:leaked/{user}.password" for user in ("shop", "off", "gone")))
        m.run("holdfast user show narrow", says="-set")

        m.run(ADMIN + f"call CONFIG SET requirepass by-hand; HOLDFAST_PASSWORD_FILE=hand {ADMIN} backup backup.db")
        lose(m, "n1")
        m.run("holdfast setup recover cluster n1 $PWD/backup.db")
        recover(m, "n1", says="the new password in /root/node/data/default.password")
        m.on("n1", "cp /root/node/data/default.password new")
        expect_logins(m, "default:new shop narrow", "default:hand default:leaked/default off")


def test_a_backup_that_is_newer_than_the_directory_revives_nothing() -> None:
    with Machines("n1") as m:
        start_cluster(m, "n1")
        m.run("""for user in off narrow changed; do holdfast user add $user --prefix shop:; done; echo by-hand >hand
            holdfast user rotate default --now""")
        for change in "off off", "narrow -set", "changed resetpass '>by-hand'":
            acl(m, "SETUSER " + change)
        m.run(ADMIN + "backup backup.db")
        lose(m, "n1")
        m.run("holdfast setup recover cluster n1 $PWD/backup.db")
        recover(m, "n1", says="narrow: DISABLED, because it differs")
        expect_logins(m, "default shop", "off narrow changed changed:hand")
        m.on("n1", "test ! -e /root/node/data/default.password")


def forget_record(m: Machines) -> None:
    """Makes the directory look like one of version 0.4."""
    Path(m.shared, "cluster/users.json").unlink()


def test_a_directory_of_version_0_4_overrides_older_data() -> None:
    with Machines("n1") as m:
        start_cluster(m, "n1")
        stop(m, "n1")
        m.on("n1", f"cp -a /root/node/data /root/lagging; holdfast setup start {INTO}")
        m.run("""cp cluster/users/shop.password leaked; holdfast user rotate shop --now
            holdfast user add ops --role admin --all-keys; holdfast user disable default --user ops""")
        forget_record(m)
        stop(m, "n1")
        m.run("holdfast setup recover cluster n1 /root/lagging --only-copies")
        recover(m, "n1", says="ops: administrator")
        expect_logins(m, "ops shop", "default shop:leaked")


def test_what_a_recovery_would_undo_or_end_is_reported() -> None:
    with Machines("n1") as m:
        start_cluster(m, "n1")
        m.run(ADMIN + "backup backup.db; holdfast user rotate shop; holdfast user add other --prefix other:")
        m.on("n1", "HOLDFAST_PROFILE=/root/node/client.conf holdfast user disable other", says="a recovery may undo")
        lose(m, "n1")
        m.run("holdfast setup recover cluster n1 $PWD/backup.db")
        recover(m, "n1", says="Its password rotation has ended")


def test_a_recovery_is_not_undone_by_half() -> None:
    with Machines("n1", "n2", "n3") as m:
        start_cluster(m, "n1", "n2", "n3")
        m.run("holdfast setup recover cluster n1 --offline")
        install(m, "n1", status=REFUSED, says="holdfast setup undo")
        install(m, "n2", says="as a voter")
        before = Path(m.shared, "cluster/cluster.json").read_bytes()
        m.run("holdfast setup undo cluster", REFUSED, "nothing was changed")
        expect(Path(m.shared, "cluster/cluster.json").read_bytes() == before, "the directory has changed")


def test_old_locks_stay_held_and_an_order_expires() -> None:
    with Machines("n1") as m:
        start_cluster(m, "n1")
        m.run(ADMIN + "lock shop:lock --ttl 1h -- holdfast backup backup.db")
        lose(m, "n1")
        m.run("holdfast setup recover cluster n1 $PWD/backup.db")
        bundle = Path(m.shared, "cluster/n1.bundle")
        intact = bundle.read_text(encoding="utf-8")
        fields = json.loads(intact)
        del fields["checksum"]
        fields["recovery"]["expires"] -= 25 * 3600
        digest = hashlib.sha256(json.dumps(fields, separators=(",", ":"), sort_keys=True).encode())
        bundle.write_text(json.dumps({**fields, "checksum": digest.hexdigest()[:32]}), encoding="utf-8")
        install(m, "n1", status=INPUT, says="older than 24 hours")
        bundle.write_text(intact, encoding="utf-8")
        recover(m, "n1", says="for up to 1h")
        m.run(ADMIN + "lock info shop:lock", says="recovery")


def test_new_machines_enforce_the_policy() -> None:
    def expect_policy(host: str) -> None:
        said = m.run(ADMIN + f"--nodes {host}:7401 call INFO holdfast")
        for line in "data_quota_bytes:1g", "audit_file:set", "web_actions:no", "tls_client_certs:yes":
            expect(f"policy_{line}" in said.split(), "%s lacks %s: %s", host, line, said)

    with Machines("n1", "n2", "n3") as m:
        start_cluster(m, "n1")
        m.run("holdfast cert user cluster ops")
        certificate = {"HOLDFAST_CERT": "cluster/user-ops.crt", "HOLDFAST_KEY": "cluster/user-ops.key"}
        m.variables.update(certificate)
        m.on("n1", f"""mkdir /root/audit; printf '%s\\n' 'data_quota_bytes = 1g' 'web_actions = no' \\
            'audit_file = /root/audit/events' 'tls_client_certs = yes' >>/root/node/holdfast.conf
            holdfast setup restart {INTO}""")
        m.run("holdfast setup add cluster n2")
        install(m, "n2", status=8, says="audit_file, but this node cannot enforce it")
        m.on("n2", "mkdir /root/audit")
        m.on("n3", "mkdir /root/audit")
        m.run("holdfast setup replace cluster n1 n3")
        install(m, "n3", says="as a voter")
        expect_policy("n3")
        m.run(ADMIN + "status --wait 1m", says=": healthy")
        m.run(ADMIN + "backup backup.db")

        lose(m, "n1", "n2", "n3")
        m.variables.clear()
        m.run("holdfast setup recover cluster n2 $PWD/backup.db")
        recover(m, "n2", says="tls_client_certs = yes")
        m.variables.update(certificate)
        expect_policy("n2")
