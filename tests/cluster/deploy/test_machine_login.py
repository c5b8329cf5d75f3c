"""A machine holds only its node's certificate, which logs in exactly while that node is a member."""
import json
from pathlib import Path

from cluster import TOP, expect, wait_for
from hosts.machines import Machines
from releases import LAST, release_build

USAGE, REFUSED, INPUT = 2, 5, 8
ADMIN = "HOLDFAST_PROFILE=cluster/client.conf holdfast "
NODE = "/etc/holdfast/node"
AS_NOBODY = "setpriv --reuid 1234 --regid 1234 --clear-groups env HOME=/nonexistent "


def install(m, host, bundle="", **expected):
    return m.on(host, f"holdfast setup install cluster/{bundle or host}.bundle", **expected)


def start_cluster(m, *hosts):
    m.run("holdfast setup create cluster " + " ".join(hosts))
    for host in hosts:
        install(m, host)
    m.on(hosts[0], "holdfast --timeout 60 set greeting hello")


def redis(stem, host, command):
    return f"redis-cli --tls --cacert cluster/ca.crt --cert {stem}.crt --key {stem}.key -h {host} -p 7401 {command}"


def expect_no_password(m, host, passwords="cluster/password"):
    m.on(host, f"cat {passwords} >/root/wanted; ! grep -rlFf /root/wanted /etc/holdfast /var/{{lib,log}}/holdfast")


def expect_locked_out(m, host, member):
    """Tries the profile, and then every word of the machine's files as a password, at the client and HTTP ports."""
    for command in "get greeting", "set greeting gone", "member list", "backup /root/b.db", "call ACL USERS":
        m.on(host, f"HOLDFAST_PROFILE=/etc/holdfast/client.conf holdfast --nodes {member} {command}", REFUSED)
    m.on(host, redis(NODE, member, "get greeting"), 1, "was removed or replaced")
    m.on(host, redis(NODE, member, f"member join x {host}:7501 id 99"), 1)
    said = m.on(host, f"""grep -rhoaE '\\b[0-9a-f]{{64}}\\b' /etc/holdfast | sort -u | while read -r word; do
        {redis(NODE, member, "auth $word")} || true; done""", says="WRONGPASS")
    expect("OK" not in said, "a word of the machine's files is a password: %s", said)
    m.on(host, f"printf 'GET /api/keys HTTP/1.0\\r\\n\\r\\n' | openssl s_client -quiet -cert /etc/holdfast/node.crt "
               f"-key /etc/holdfast/node.key -connect {member}:7601 2>&1 | grep -E '^HTTP/1.. 40'")
    expect_no_password(m, host)


def test_a_replaced_or_removed_machine_is_locked_out():
    with Machines("n1", "n2", "n3") as m:
        start_cluster(m, "n1", "n2")
        m.on("n2", "holdfast backup old.db; holdfast member token >token")
        for name, arguments in ("blpop", " jobs 0"), ("subscribe", " news"):
            m.on("n2", "(%s || true; touch %s.ended) &>/dev/null &" % (redis(NODE, "n1", name + arguments), name))
        wait_for(lambda: m.on("n1", redis(NODE, "n1", "client list")).count("user=node:2") == 2, 20,
                 "two waiting connections")
        expect("can still log in" not in m.run("holdfast setup replace cluster n2 n3"), "a warning about a password")
        m.run(redis("cluster/node-3", "n1", "get greeting"), 1, "NOPERM")
        m.run(redis("cluster/node-3", "n1", "member token"), 1, "NOPERM")
        m.run(redis("cluster/node-3", "n1", "member join x n3:7501 id 4"), 1, "token")
        install(m, "n3", says="as a voter")
        for name in "blpop", "subscribe":
            wait_for(Path(m.shared, name + ".ended").exists, 20, "the end of " + name)
        expect_locked_out(m, "n2", "n1")
        m.on("n2", redis(NODE, "n1", "member join $(grep -oE '[0-9a-f]{32,}' token) n2:7501"), 1, "token")

        m.on("n1", "holdfast member remove 3")  # The highest ID must not look like one that has yet to join.
        m.run("holdfast setup remove cluster n3")
        expect_locked_out(m, "n3", "n1")

        m.on("n3", """holdfast setup stop
            holdfast recover apply /var/lib/holdfast --into /root/own --members 3=n3:7501 --supersede --accept-loss
            holdfastd --config /etc/holdfast/holdfast.conf --data-dir /root/own --log-level debug &>own.log &""")
        wait_for(lambda: "superseded cluster: " in m.run("cat own.log"), 30, "a dial of the peer port")
        m.on("n1", "holdfast status --wait 1m; holdfast get greeting", says="hello")


def test_a_machine_that_left_before_it_joined_cannot_join():
    with Machines("n1", "n2", "n3") as m:
        start_cluster(m, "n1")
        for number, withdrawal in enumerate(("undo cluster", "remove cluster n2"), 2):
            m.run("holdfast setup add cluster n2; cp cluster/n2.bundle cluster/copy.bundle")
            m.run("holdfast setup " + withdrawal, says=f"Node {number} never joined")
            install(m, "n2", "copy", status=REFUSED, says="rejects its certificate")

        m.run("holdfast setup add cluster n2; holdfast setup add cluster n3; cp cluster/n3.bundle cluster/copy.bundle")
        command = m.run("holdfast setup remove cluster n3", 1, "when the other new nodes").split("  holdfast call")[1]
        install(m, "n2", says="as a voter")
        m.on("n1", "holdfast call" + command.splitlines()[0])
        install(m, "n3", "copy", status=REFUSED, says="rejects its certificate")


def test_a_removed_machine_stays_out_after_a_recovery_and_without_a_password():
    with Machines("n1", "n2") as m:
        start_cluster(m, "n1", "n2")
        m.on("n1", "holdfast call ACL SETUSER guest on nopass +@all; holdfast member remove 2")
        m.on("n1", "holdfast backup /root/b.db; holdfast setup stop")
        for source in "/root/b.db", "/var/lib/holdfast":
            m.on("n1", f"""new=$(mktemp -d); holdfast recover apply {source} --into $new --members 1=n1:7501 --clone
                sed /^requirepass_hash/d /etc/holdfast/holdfast.conf >/root/conf
                holdfastd --config /root/conf --data-dir $new --tls-client-certs yes &>own.log & echo $! >pid""")
            m.on("n1", "holdfast --nodes n1 --timeout 60 get greeting", says="hello")
            m.on("n2", redis(NODE, "n1", "get greeting"), 1, "was removed or replaced")
            m.on("n2", redis(NODE, "n1", "auth guest x"), 1, "WRONGPASS")
            m.on("n2", redis(NODE, "n1", "member join x n2:7501 id 2"), 1, "token")
            m.on("n1", "kill -KILL $(cat pid)")
            wait_for(lambda: ":7401" not in m.on("n1", "ss -Hlnt"), 20, "the node to exit")


def test_a_machine_that_came_and_went_after_the_backup_stays_out():
    with Machines("n1", "n2") as m:
        start_cluster(m, "n1")
        m.on("n1", "holdfast backup /root/b.db")
        m.run("holdfast setup add cluster n2")
        install(m, "n2")
        m.on("n2", "holdfast setup stop")
        m.on("n1", """holdfast setup stop; holdfast recover apply /root/b.db --into /root/new --members 1=n1:7501
            holdfastd --config /etc/holdfast/holdfast.conf --data-dir /root/new &>own.log &""")
        m.on("n1", "holdfast --nodes n1 --timeout 60 get greeting", says="hello")
        m.on("n2", redis(NODE, "n1", "member join x n2:7501 id 2"), 1, "token")


def test_the_leader_rejects_a_write_that_was_admitted_before_the_removal():
    with Machines("n1", "n2", "n3") as m:
        start_cluster(m, "n1", "n2", "n3")
        m.on("n1", "holdfast status --wait 1m; holdfast leader transfer 1")
        m.on("n1", "holdfast member demote 2; holdfast member demote 3")
        m.on("n2", redis(NODE, "n2", "config set request_timeout_ms 60000") + "; ip route add blackhole 10.79.0.1/32")
        m.on("n3", "(%s || true; touch answered) &>reply &" % redis(NODE, "n2", "set greeting late"))
        wait_for(lambda: "cmd=set" in m.on("n2", redis(NODE, "n2", "client list")), 20, "the write to be admitted")
        m.on("n1", "holdfast member remove 3")
        m.on("n2", "ip route del blackhole 10.79.0.1/32")
        wait_for(Path(m.shared, "answered").exists, 60, "the reply")
        m.on("n1", "cat reply; holdfast get greeting", says="hello")


def test_only_the_certificate_of_a_node_logs_in():
    with Machines("n1") as m:
        start_cluster(m, "n1")
        m.run("holdfast cert user cluster ann; holdfast setup create other n1; holdfast user add shop --prefix shop:")
        for stem in "cluster/user-ann", "other/node-1":
            m.run(redis(stem, "n1", "get greeting"), 1, "NOAUTH")
            m.run("REDISCLI_AUTH=$(cat cluster/password) " + redis(stem, "n1", "get greeting"), says="hello")
        m.run(f"cp -r {TOP}/deploy/python python; chmod -R a+rX python; chmod a+rx .")
        python = "PYTHONPATH=python /usr/bin/python3 -Bc 'import holdfast; print(holdfast.Client().get(\"%s\"))'"
        for read in "holdfast get %s", python, "lua5.4 -e 'print(require(\"holdfast\").get(\"%s\"))'":
            m.on("n1", read % "greeting", says="hello")
            m.on("n1", "! HOLDFAST_USER=shop " + read % "greeting")
            m.on("n1", AS_NOBODY + "HOLDFAST_PASSWORD=$(cat cluster/password) " + read % "greeting", says="hello")
        m.on("n1", AS_NOBODY + "holdfast get greeting", USAGE, "use sudo")

        m.on("n1", """openssl rand -hex 32 >/etc/peer; chmod a+r /etc/peer; cd /etc/holdfast
            printf 'HOLDFAST_%s\\n' PEER_TLS=no PEER_SECRET_FILE=/etc/peer TLS_CLIENT_CERTS=yes >>holdfast.env""")
        m.on("n1", "holdfast setup restart; holdfast get greeting", REFUSED, "NOAUTH")


def test_a_machine_needs_no_user_at_either_level():
    with Machines("n1", "n2") as m:
        m.on("n1", "echo HOLDFAST_FEATURE_LEVEL_MAX=6 >>/etc/holdfast/holdfast.env")
        start_cluster(m, "n1")
        m.run("holdfast user add ops --role admin --all-keys; holdfast user disable default --user ops")
        m.run("holdfast setup add cluster n2")
        install(m, "n2", says="as a voter")
        for bundle in "client", "users/ops":
            m.on("n1", f"holdfast setup install --force cluster/{bundle}.bundle")
        m.on("n1", "grep n2:7401 /etc/holdfast/client.conf")
        work = "holdfast lock l -- holdfast set k v; holdfast backup /root/b/; holdfast export /root/$RANDOM.jsonl"
        m.on("n2", "mkdir /root/b; " + work)
        m.on("n1", "sed -i /LEVEL_MAX/d /etc/holdfast/holdfast.env; holdfast setup restart")
        wait_for(lambda: "feature_level:7" in m.on("n2", "holdfast call INFO holdfast"), 30, "feature level 7")
        m.on("n2", "holdfast call ACL SETUSER default reset; holdfast versions keep k; " + work)
        m.on("n2", "holdfast call EVAL 'return redis.call(\"get\", \"k\")' 0; holdfast versions list k", says="node:2")
        m.run("for host in n1 n2; do ssh $host cat /var/log/holdfast/holdfast.log; done", says="as node:2")
        first, second = (m.on("n2", "holdfast call SESSION OPEN TTL 600000").split()[-1] for _ in range(2))
        m.on("n2", f"""holdfast call LOCK ACQUIRE door {first}; holdfast call LOCK REQUEST door {second} WAIT 600000
            holdfast call ACL SETUSER other; holdfast call SESSION CLOSE {first}
            holdfast call LOCK INFO door | grep {second}""")
        for host in "n1", "n2":
            expect_no_password(m, host, "cluster/password cluster/users/ops.password")
        m.on("n1", "holdfast setup stop")
        m.on("n2", "holdfast member list", says="n1:7501")


def test_machines_of_the_last_release_give_up_their_passwords():
    with Machines("n1", "n2") as m:
        m.run(f"mkdir old; cp {release_build(LAST)}/holdfast{{,d}} old/; chmod -R a+rX .")
        m.run("old/holdfast setup create cluster n1")
        m.on("n1", "old/holdfast setup install cluster/n1.bundle; holdfast set greeting hello")
        m.run("old/holdfast user add ops --role admin --all-keys; old/holdfast user disable default --user ops")
        m.on("n1", "old/holdfast setup install --force cluster/users/ops.bundle; cp /etc/holdfast/password{,.old2}")
        m.run("cp cluster/n1.bundle cluster/first.bundle; holdfast setup add cluster n2; holdfast setup renew cluster")
        install(m, "n1", status=REFUSED, says="upgrade and restart all nodes")
        install(m, "n2", status=REFUSED, says="must be upgraded")

        m.on("n1", "echo HOLDFAST_FEATURE_LEVEL_MAX=6 >>/etc/holdfast/holdfast.env; holdfast setup restart")
        for bundle in "n1", "first":
            install(m, "n1", bundle, says="is serving clients")
            expect_no_password(m, "n1", "cluster/password cluster/users/ops.password")
        m.on("n1", "setpriv --reuid 1234 --regid 1234 --groups holdfast env HOME=/ holdfast get greeting", says="hello")
        m.run("holdfast user enable default")
        m.run("HOLDFAST_PASSWORD_FILE=cluster/password " + ADMIN + "--user default get greeting")

        said = m.run("holdfast setup replace cluster n2")
        for user in "default", "ops":
            expect(f"holdfast user rotate {user} --dir cluster" in said, "the replacement said %s", said)
            m.run(f"holdfast user rotate {user} --dir cluster --now")
        expect("can still log in" not in m.run("holdfast setup replace cluster n2"), "the warning stays")
        expect("password" not in json.loads(Path(m.shared, "cluster/n2.bundle").read_text()), "a password")

        # The way back, as upgrading.md describes it.
        m.run("old/holdfast setup renew cluster --offline")
        m.on("n1", """old/holdfast setup stop; rm /etc/holdfast/client.conf
            sed -i 's,^requirepass_hash.*,requirepass_file = /etc/holdfast/password,' /etc/holdfast/holdfast.conf
            sed -i /^metrics_token_hash/d /etc/holdfast/holdfast.conf
            old/holdfast setup install cluster/n1.bundle --force""", says="is serving clients")
        m.run("holdfast user rotate default", says="<cluster/n1.bundle")
        install(m, "n1", "client", status=INPUT, says="install the node's own bundle")
