"""`holdfast setup`: the commands of docs/operating/setup.md, membership.md and the README as written, and operators' mistakes with them."""
import json
import os
import re
import tempfile

from certs import run
from cluster import HOLDFAST, TOP, Unavailable, expect, wait_for
from hosts.machines import TREE, Machines
from stock import read, write

NO, USAGE, UNAVAILABLE, REFUSED, OUTPUT, INPUT, TIMED_OUT = 1, 2, 3, 5, 7, 8, 9
SETTINGS = "/etc/holdfast/holdfast.conf"
SNAPSHOT = "find /etc/holdfast /var/lib/holdfast* -type f -exec cksum {} + 2>&1 | sort"
AS_USER = "setpriv --reuid 1234 --regid 1234 %s env HOME=/tmp/user "


def page_blocks(page: str, directory: str = "docs/operating") -> dict[str, list[str]]:
    sections = read("%s/%s/%s.md" % (TOP, directory, page)).decode().split("\n## ")[1:]
    found = {text.split("\n")[0]: re.findall(r"```sh\n(.*?)```", text, re.S) for text in sections}
    return {title: blocks for title, blocks in found.items() if blocks}


def install(m: Machines, host: str, bundle: str = "", options: str = "", status: int = 0, says: str = "") -> str:
    return m.run("ssh %s sudo holdfast setup install - %s <cluster/%s.bundle" % (host, options, bundle or host), status, says)


def start_cluster(m: Machines) -> None:
    m.run("holdfast setup create cluster n1 n2 n3")
    for host in ("n1", "n2", "n3"):
        install(m, host)
    m.on("n1", "holdfast set greeting hello")


def voters(m: Machines, host: str, profile: str = "") -> dict[int, str]:
    listed = json.loads(m.on(host, profile + " holdfast member list -o json"))
    return {member["id"]: member["peer_address"] for member in listed if member["role"] == "voter"}


def expect_healthy(m: Machines, host: str, ids: list[int], profile: str = "") -> None:
    m.on(host, profile + " holdfast status --wait 1m")
    expect(sorted(voters(m, host, profile)) == ids, "the voters are not %s: %s", ids, voters(m, host, profile))


def expect_refusal(m: Machines, host: str, bundle: str, says: str) -> None:
    before = m.on(host, SNAPSHOT)
    install(m, host, bundle, status=INPUT, says=says)
    expect(m.on(host, SNAPSHOT) == before, "a refused installation changed files on %s", host)


def served_certificate(m: Machines, host: str) -> str:
    return m.on("w1", "openssl s_client -connect %s:7401 </dev/null 2>/dev/null | openssl x509" % host)


def check_protection(m: Machines) -> None:
    modes = m.on("n1", "cd /etc/holdfast; stat -c '%U:%G %a' holdfast.conf node.key ca.crt client.conf /var/lib/holdfast/state.db")
    expect(modes.splitlines() == ["root:holdfast 640", "root:holdfast 640", "root:root 644", "root:root 644",
                                  "holdfast:holdfast 600"], "the files have %s", modes)
    m.on("n1", AS_USER % "--groups holdfast" + "holdfast get greeting", says="hello")
    m.on("n1", AS_USER % "--clear-groups" + "holdfast get greeting", USAGE, "use sudo")
    m.run("redis-cli --tls --cacert cluster/ca.crt -h n2 -p 7401 get greeting", NO, "NOAUTH")
    m.on("w1", "HOLDFAST_PROFILE=none holdfast --nodes n2:7401 get greeting", REFUSED, "TLS")
    m.on("w1", "printf 'GET /readyz HTTP/1.0\\r\\n\\r\\n' | openssl s_client -quiet -verify_return_error -verify_hostname n3 "
         "-CAfile /etc/holdfast/ca.crt -connect n3:7601 || true", says="200 OK")
    m.run("REDISCLI_AUTH=$(cat cluster/password) redis-cli --tls --cacert cluster/ca.crt -h n3 -p 7401 info holdfast", says="peer_auth:tls")


def check_load_balancer(m: Machines) -> None:
    """With the changes to haproxy.cfg that connecting.md describes."""
    write(m.shared + "/haproxy.cfg", read(TOP + "/deploy/haproxy.cfg").replace(b"#default-server check-ssl", b"default-server check-ssl"))
    m.on("w1", """echo 127.0.0.1 lb.example.org >>/etc/hosts; echo '    option log-health-checks' >>haproxy.cfg
        haproxy -db -dW -f haproxy.cfg &>/run/haproxy.log &""")
    wait_for(lambda: len(set(re.findall(r"n\d succeeded", m.on("w1", "cat /run/haproxy.log")))) == 3, 20, "HAProxy's checks to pass")
    m.on("w1", "HOLDFAST_PROFILE=/etc/holdfast/client.conf holdfast --nodes lb.example.org:6379 get greeting", says="hello")


def test_page() -> None:
    page, membership = page_blocks("setup"), page_blocks("membership")
    with Machines("n1", "n2", "n3", "n4", "n5", "w1") as m:
        create, installs = page.pop("Create the cluster")
        m.run(create)
        said = m.run(installs)
        expect(said.count("cannot serve clients") == 1 and said.count("is serving clients") == 2, "the installations said %s", said)
        m.run(*page_blocks("monitoring")["Web UI"])
        lua, redis = page.pop("Connect clients")
        expect(m.run(lua).endswith("hello\n"), "the Lua worker did not read the key")
        m.run(redis, says="PONG")
        check_protection(m)
        m.run("holdfast setup renew cluster --names lb.example.org,n1=192.0.2.1")
        for host in ("n1", "n2", "n3"):
            install(m, host)
        check_load_balancer(m)

        add, update = membership["Add a node"]
        m.run(add, says="as a voter")
        expect_healthy(m, "w1", [1, 2, 3, 4])
        m.on("w1", "holdfast --nodes n4 get greeting", REFUSED, "name the profile in HOLDFAST_PROFILE")
        m.on("w1", "HOLDFAST_PROFILE=/etc/holdfast/client.conf holdfast --nodes n4 get greeting", says="hello")
        m.run(update)
        install(m, "w1", "client")
        for host in "n1", "w1":
            m.on(host, "cat /etc/holdfast/client.conf", says="n1:7401,n2:7401,n3:7401,n4:7401\n")

        in_place, = membership["Replace a node"]
        m.reinstall("n3")
        m.run(*page_blocks("README", ".")["Replacing a member"], says="as a voter")
        m.on("n3", "holdfast setup stop; rm -r /var/lib/holdfast/*")
        m.run(in_place)
        m.run("holdfast setup replace cluster n2 n5")
        install(m, "n5")
        expect_healthy(m, "w1", [1, 4, 6, 7])
        m.rename("n4", "m4")
        m.run(*membership["Change an address"])
        m.run(*membership["Remove a node"])

        old = served_certificate(m, "n5")
        renew, = page.pop("Renew the certificates")
        m.run(renew.replace("n2", "n5"))
        wait_for(lambda: served_certificate(m, "n5") == read(m.shared + "/cluster/node-7.crt").decode() != old, 5, "the new certificate is served")
        expect("shutting down" not in m.on("n1", "cat /var/log/holdfast/holdfast.log"), "a renewal restarted the node")
        m.run(*page.pop("Stop and start a node"))
        m.on("n3", "holdfast setup restart; cat /etc/holdfast/client.conf", says="n1:7401,n3:7401,n5:7401\n")
        expect_healthy(m, "n5", [1, 6, 7])
        m.on("n3", "holdfast get greeting", says="hello")
        expect(not page, "the test does not run the sections %s", list(page))


def test_install_destroys_nothing() -> None:
    with Machines("n1", "n2") as m:
        m.run("holdfast setup create other n1; holdfast setup create cluster n1; cp other/n1.bundle cluster/other.bundle")
        m.run("head -c 1500 cluster/n1.bundle >cluster/cut.bundle; sed 's/n1:7401/n2:7401/' cluster/n1.bundle >cluster/changed.bundle")
        expect_refusal(m, "n1", "cut", "truncated or corrupt")
        expect_refusal(m, "n2", "changed", "truncated or corrupt")
        expect_refusal(m, "n2", "n1", "not an address of this machine")
        m.on("n1", AS_USER % "--clear-groups" + "holdfast setup install - <cluster/n1.bundle", INPUT, "sudo")

        m.on("n1", "printf 'max_clients = 77\\r\\nMembers = 1=a:1,\\r\\n  2=b:2' >>" + SETTINGS)
        expect_refusal(m, "n1", "n1", "sets members")
        install(m, "n1", options="--force", says="holdfast.conf.old")
        m.on("n1", "holdfast set owner first; tail -1 %s.old" % SETTINGS, says="2=b:2")
        m.on("n1", "sed -i s/^metrics_tls.*/metrics_tls=no/ " + SETTINGS)
        edited = m.on("n1", "cat " + SETTINGS, says="max_clients = 77\n")
        m.run("(printf '\\xef\\xbb\\xbf'; sed 's/$/\\r/' cluster/n1.bundle) >cluster/windows.bundle")
        install(m, "n1", "windows", says="is serving clients")
        m.run("holdfast setup renew cluster")
        install(m, "n1")
        install(m, "n1", "windows", says="newer bundle")
        m.on("n1", "cmp cluster/node-1.crt /etc/holdfast/node.crt")
        expect(m.on("n1", "cat " + SETTINGS) == edited, "an installation changed edited settings")

        m.on("n1", "holdfast setup stop")
        expect_refusal(m, "n1", "other", "not known to belong to this cluster")
        m.on("n1", "holdfast setup install other/client.bundle", INPUT, "another cluster")
        m.on("n1", "rm -r /etc/holdfast/{*.conf,*.crt,*.key,.[a-z]*}")
        expect_refusal(m, "n1", "other", "not known to belong to this cluster")
        install(m, "n1")
        m.on("n1", "holdfast get owner", says="first")
        install(m, "n1", "other", "--force", says="Moved the old data")
        m.on("n1", "holdfast get owner", NO)
        m.on("n1", "holdfast recover plan /var/lib/holdfast/replaced-*; cmp cluster/node-1.key /etc/holdfast/node.key.old*")

        m.on("n2", AS_USER % "--clear-groups" + "holdfast setup install - <other/client.bundle", says="/tmp/user/.config/holdfast/client.conf")
        m.on("n2", AS_USER % "--clear-groups" + "holdfast set k v")


def test_other_users_cannot_redirect_root() -> None:
    as_service = "setpriv --reuid holdfast --regid holdfast --clear-groups "
    with Machines("n1") as m:
        m.run("holdfast setup create cluster n1")
        m.on("n1", "mkdir /victim /tmp/planted; echo precious >/victim/file; chown holdfast /etc/holdfast /tmp/planted")
        expect_refusal(m, "n1", "n1", "chown root /etc/holdfast")
        m.on("n1", "chown root /etc/holdfast; chmod 775 /etc/holdfast")
        expect_refusal(m, "n1", "client", "chmod go-w /etc/holdfast")
        m.on("n1", "chmod 755 /etc/holdfast; " + as_service + "ln -s /victim/file /tmp/planted/ca.crt")
        m.on("n1", as_service + "sh -c 'echo known >/tmp/planted/password'; cp -r cluster /tmp/theirs; chown -R holdfast /tmp/theirs")
        for command in ("create /tmp/planted n1", "add /tmp/theirs n2", "install cluster/n1.bundle --force --into /tmp/planted",
                        "install cluster/client.bundle --force --into /tmp/planted"):
            m.on("n1", "holdfast setup " + command, INPUT, "belongs to the user holdfast")
        m.on("n1", "chown root /tmp/planted; chmod 1777 /tmp/planted; holdfast setup create /tmp/planted n1", INPUT, "all users can write")
        expect(m.on("n1", "chmod 755 /tmp/planted; ls -A /tmp/planted") == "ca.crt\npassword\n", "a refused command wrote files")
        m.on("n1", "rm /tmp/planted/password")
        install(m, "n1", "client", "--into /tmp/planted --force", OUTPUT, "symbolic link of another user")

        m.on("n1", "install -d -o holdfast /var/lib/holdfast")
        install(m, "n1")
        m.on("n1", "holdfast setup stop; sed -i 's,^data_dir.*,data_dir = /var/lib/holdfast/inner,' " + SETTINGS)
        m.on("n1", as_service + "ln -s /victim /var/lib/holdfast/inner")
        install(m, "n1", status=OUTPUT, says="chown -R")
        m.on("n1", "stat -c %U /victim /victim/file; cat /victim/file", says="root\nroot\nprecious\n")


def test_a_host_name_is_not_taken_for_another_node_slow() -> None:
    with Machines("n0", "n1") as m:
        m.run("holdfast setup create cluster n0 n1")
        install(m, "n0")
        install(m, "n1")
        for command in ("member remove n1", "member demote n1", "member replace n1", "drain n1 --force", "leader transfer n1"):
            m.on("n0", "holdfast " + command, USAGE, "node 1 is at n0:7501, and the host n1 runs node 2")
        m.on("n0", "holdfast member remove n0", REFUSED, "write n0:7501")
        without_profile = "HOLDFAST_PROFILE=none HOLDFAST_CA=cluster/ca.crt HOLDFAST_PASSWORD_FILE=cluster/password "
        m.on("n0", without_profile + "holdfast --nodes n0 member demote n1 --dry-run --force", USAGE, "n1 is ambiguous")
        for node in ("1", "n2", "n1:7501"):
            m.on("n0", "holdfast member demote --dry-run --force " + node)


def test_the_environment_file() -> None:
    check = "holdfastd --config %s --check" % SETTINGS
    with Machines("n1") as m:
        def with_file(text: bytes, command: str, status: int = 0, says: str = "") -> str:
            write(m.shared + "/env", text)
            return m.on("n1", "install -m 600 env /etc/holdfast/holdfast.env; " + command, status, says)

        for text, says in [(b"HOLDFAST_MAX_CLIENTS=lots", "holdfast.env: HOLDFAST_MAX_CLIENTS"),
                           (b"HOLDFAST_MAX_CLIENTS=5 # no comment\n", "'5 # no comment'"),
                           (b"HOLDFAST_MAX_CLINTS=5\n", "did you mean max_clients"),
                           (b"HOLDFAST_LOG_FILE = '/a b'\"/\\$c\\\n\\d\"e\\\nf\\  \r\n", "cannot open /a b/$c\\def : "),
                           ("HOLDFAST_MAX_CLIENTS=5\n".encode("utf-16"), "not UTF-8")]:
            with_file(text, check, NO, says)
        said = with_file(b"; a\r\n\r\n #b=\r\nHOLDFAST_MAX_CLIENTS=lots\r\nHOLDFAST_MAX_CLIENTS=\"5\"", check, says="1 from variables")
        expect("warning" not in said, "the check said %s", said)
        with_file(b"\nHOLDFAST_DATA_DIR=\xc2\xa0/x\n", check, NO, "HOLDFAST_DATA_DIR: the invisible or typographic character U+00A0")
        with_file(b"A='\n'\nexport HOLDFAST_MAX_CLIENTS=5\n", check, NO, "holdfast.env:3 has no effect")
        with_file(b"\xef\xbb\xbfHOLDFAST_MAX_CLIENTS=5\n", check, NO, "holdfast.env:1 has no effect")
        with_file(b"TLS_ONLY=yes\n", check, NO, "sets TLS_ONLY, which has no effect without the prefix")
        m.on("n1", "chmod 644 %s; " % SETTINGS + AS_USER % "--clear-groups" + check, says="which this user cannot read")

        m.run("holdfast setup create cluster n1")
        with_file(b"HOLDFAST_SEGMENT_BYTES=1m\nHOLDFAST_LOG_FILE=/tmp/log #1\n", "holdfast setup install cluster/n1.bundle; test -s '/tmp/log #1'")


def test_install_rejects_unreadable_settings_before_it_stops_the_node() -> None:
    """A running node writes to its data directory at any time, so the test compares its process ID instead."""
    snapshot = "find /etc/holdfast -type f -exec cksum {} + | sort && pgrep -x holdfastd"
    with Machines("n1") as m:
        m.run("holdfast setup create cluster n1")
        install(m, "n1")
        for line, fault in (r"# caf\xe9", "line 1 is not valid UTF-8"), (r"log_level = info\xc2\xa0", "U+00A0"):
            m.on("n1", f"LC_ALL=C sed -i '1s/.*/{line}/' {SETTINGS}")
            before = m.on("n1", snapshot)
            install(m, "n1", status=INPUT, says=fault)
            expect(m.on("n1", snapshot) == before, "a refused installation changed settings or restarted the node")
            m.on("n1", "holdfast set k v")


def test_install_with_sigchld_ignored() -> None:
    with Machines("n1") as m:
        m.run("holdfast setup create cluster n1")
        m.on("n1", "env --ignore-signal=CHLD holdfast setup install cluster/n1.bundle")


def test_directory() -> None:
    with tempfile.TemporaryDirectory() as top:
        cluster = top + "/my cluster"

        def setup(verb: str, *words: str, status: int = 0, says: str = "") -> None:
            run(HOLDFAST, "setup", verb, cluster, *words, status=status, says=says)

        def files() -> dict[str, bytes]:
            return {name: read(cluster + "/" + name) for name in os.listdir(cluster)}

        for machines in (["a,b,c"], ["a", "A"], ["a:7401", "a:7501"], ["a:80"], ["a:65400"], ["0.0.0.0"], ["::"], ["../a"], ["a\nb"], [""], [":7401"],
                         ["10.0.0.256"], ["*.example.org"], ["a" * 201], ["n%d" % i for i in range(17)]):
            setup("create", *machines, status=USAGE)
            expect(not os.path.exists(cluster), "%s left a directory", machines)
        setup("add", "a", status=INPUT, says="setup create")
        setup("create", "client", "FD00:0::1", "b:7401", "b:7402", says="<'%s/fd00++1.bundle'" % cluster)
        before = files()
        expect({name for name in before if name.endswith(".bundle")} == {name + ".bundle" for name in ("client", "client+7401", "fd00++1", "b+7401", "b+7402")},
               "the directory holds %s", list(before))
        for name, text in before.items():
            expect(name == "ca.key" or before["ca.key"].splitlines()[1] not in text, "%s contains the CA's key", name)
            is_secret = b"PRIVATE KEY" in text or before["password"].strip() in text
            expect(not is_secret or os.stat(cluster + "/" + name).st_mode & 0o077 == 0, "others can read %s", name)
        expect(b"PRIVATE KEY" not in before["client.bundle"], "the bundle for clients contains a key")

        setup("create", "x", status=INPUT, says="already holds a cluster")
        setup("add", "[fd00::1]:7401", status=USAGE, says="already listed")
        setup("replace", "b", status=INPUT, says="several nodes")
        setup("remove", "x", status=INPUT, says="no machine")
        expect(files() == before, "a refused command changed the directory")
        setup("remove", "b:7402")
        setup("add", "c", says="new node 5 ")
        write(cluster + "/ca.crt", before["ca.crt"] + before["ca.key"])
        setup("renew", status=INPUT, says="contains a private key")


def test_certificates_that_end_with_the_ca() -> None:
    with tempfile.TemporaryDirectory() as cluster:
        run(HOLDFAST, "cert", "authority", cluster, "--days", 20)
        run(HOLDFAST, "setup", "create", cluster, "n1", says="the CA expires on")
        run(HOLDFAST, "setup", "renew", cluster, status=INPUT, says="the CA expires on")
        run(HOLDFAST, "setup", "renew", cluster, "--accept-loss", says="the CA expires on")
        expect("expires" not in run(HOLDFAST, "setup", "renew", cluster, "--days", 10), "a full term got a note")
        run(HOLDFAST, "cert", "authority", cluster + "/next")
        write(cluster + "/ca.crt", read(cluster + "/ca.crt") + read(cluster + "/next/ca.crt"))
        run(HOLDFAST, "setup", "renew", cluster, says="the CA expires on")  # The first step of a rotation.


def test_outdated_bundles_and_lost_quorum_slow() -> None:
    with Machines("n1", "n2", "n3", "n4") as m:
        start_cluster(m)
        m.run("cp cluster/n3.bundle cluster/first.bundle")
        m.reinstall("n3")
        install(m, "n3", status=REFUSED, says="setup replace")
        m.run("holdfast setup replace cluster n3; cp cluster/n3.bundle cluster/second.bundle")
        install(m, "n3")
        install(m, "n3", says="is serving clients")
        install(m, "n3", "first", status=INPUT, says="outdated")
        m.reinstall("n3")
        install(m, "n3", "first", status=REFUSED, says="setup replace")
        install(m, "n3", "second", status=REFUSED, says="setup replace")

        m.run("holdfast setup replace cluster n2")
        install(m, "n2", options="--timeout 5s", status=REFUSED)  # Only two of the three nodes are up.
        m.on("n2", "holdfast set still serving")
        m.run("holdfast setup replace cluster n3")
        install(m, "n3")
        m.on("n1", "holdfast leader transfer 2")
        m.run("holdfast setup replace cluster n2")
        install(m, "n2", says="Moved the old data")
        expect_healthy(m, "n1", [1, 6, 7])

        m.on("n2", "holdfast setup stop; rm -r /var/lib/holdfast/*; holdfast setup start", INPUT, "is empty")
        m.on("n2", "timeout 3 setpriv --reuid holdfast --regid holdfast --clear-groups holdfastd --config %s || true" % SETTINGS)
        m.run("holdfast setup replace cluster n2")
        install(m, "n2", says="as a voter")

        m.run("holdfast setup add cluster n4")
        m.on("n2", "holdfast setup stop")
        m.on("n3", "holdfast setup stop")
        install(m, "n4", options="--timeout 2s", status=UNAVAILABLE, says="quorum")
        m.on("n2", "holdfast setup start")
        m.on("n3", "holdfast setup start")
        m.run("REDISCLI_AUTH=$(cat cluster/password) redis-cli --tls --cacert cluster/ca.crt -h n1 -p 7401 <<<$'%s'"
              % "acl setuser ops on >secret ~* &* +@all\\nacl setuser default off")
        install(m, "n4", says="as a voter")
        expect_healthy(m, "n4", [1, 6, 8, 9])


def test_recovery_slow() -> None:
    with Machines("n1", "n2", "n3") as m:
        start_cluster(m)
        for members, ids in (("1=n1:7501,2=n2:7501,3=n3:7501", [1, 4, 5]), ("1=n1:7501", [1, 6, 7])):
            m.on("n1", "holdfast backup backup-%d.db" % ids[1])
            for host in ("n1", "n2", "n3"):
                m.reinstall(host)
            recover = "rm -rf /var/lib/holdfast; holdfast recover apply backup-%d.db --into /var/lib/holdfast --members " % ids[1]
            m.on("n1", recover + "9=n1:7501")
            expect_refusal(m, "n1", "n1", "--members 1=n1:7501")
            m.on("n1", recover + members)
            install(m, "n1", says="is serving clients")
            for host in ("n2", "n3"):
                m.run("holdfast setup replace cluster " + host)
                install(m, host)
            expect_healthy(m, "n3", ids)
            m.on("n2", "holdfast get greeting", says="hello")


def test_recovery_from_a_backup_that_predates_replacements_slow() -> None:
    with Machines("n1", "n2", "n3", "n4") as m:
        start_cluster(m)
        m.on("n1", "holdfast backup backup.db; holdfast recover apply backup.db --into '/tmp/a b' --members n1:7501", says="'/tmp/a b' --listen")
        for old, new in (("n1", "n1"), ("n2", "n4")):
            m.run("holdfast setup replace cluster %s %s" % (old, new))
            install(m, new)
        for host in ("n1", "n2", "n3", "n4"):
            m.reinstall(host)
        recover = "holdfast recover apply backup.db --into /var/lib/holdfast --members %sn1:7501,n2:7501,n3:7501"
        m.on("n1", recover % "")
        expect_refusal(m, "n1", "n1", "empty that directory, and repeat 'holdfast recover apply' with --members 4=n1:7501")
        m.on("n1", "rm /var/lib/holdfast/*; " + recover % "4=")
        install(m, "n1", says="is serving clients")
        for host in ("n3", "n4"):
            m.run("holdfast setup replace cluster " + host)
            install(m, host)
        expect_healthy(m, "n4", [4, 6, 7])
        expect(len(json.loads(m.on("n4", "holdfast member list -o json"))) == 3, "a member of the backup is left as a learner")
        m.on("n4", "holdfast get greeting", says="hello")


def test_recovery_from_a_backup_that_predates_the_password_slow() -> None:
    with Machines("n1") as m:
        m.run("holdfast setup create cluster n1")
        install(m, "n1")
        m.run("REDISCLI_AUTH=$(cat cluster/password) redis-cli --tls --cacert cluster/ca.crt -h n1 -p 7401 acl setuser default '>second'")
        m.on("n1", "holdfast set greeting hello; holdfast backup backup.db")
        m.run("echo third >cluster/password; holdfast setup renew cluster")
        m.reinstall("n1")
        recover = "holdfast recover apply backup.db --into /var/lib/holdfast --members n1:7501"
        m.on("n1", recover)
        install(m, "n1", says="default: administrator")
        m.on("n1", "holdfast get greeting", says="hello")
        m.on("n1", "HOLDFAST_PASSWORD=second holdfast get greeting", REFUSED)
        m.on("n1", "holdfast setup stop; rm /var/lib/holdfast/*; %s --forget-users" % recover)
        install(m, "n1", says="is serving clients")
        m.on("n1", "holdfast get greeting", says="hello")


def test_first_bundles_join_a_recovered_cluster_slow() -> None:
    with Machines("n1", "n2", "n3") as m:
        start_cluster(m)
        m.on("n1", "holdfast backup backup.db")
        for host in ("n1", "n2", "n3"):
            m.reinstall(host)
        m.on("n1", "holdfast recover apply backup.db --into /var/lib/holdfast --members n1:7501,n2:7501,n3:7501")
        install(m, "n1", says="install the remaining bundles")
        install(m, "n3", says="as a voter")
        install(m, "n2", says="as a voter")
        install(m, "n2", says="is serving clients")
        expect_healthy(m, "n2", [1, 2, 3])
        m.on("n2", "holdfast get greeting", says="hello")
        m.reinstall("n2")
        install(m, "n2", status=REFUSED, says="setup replace")


def test_addresses_slow() -> None:
    with Machines("n1", "n2", "n3") as m:
        m.run("holdfast setup create cluster 10.79.0.1:6379 [fd79::2]:6379 fd79::3")
        for host, bundle in (("n1", "10.79.0.1+6379"), ("n2", "fd79++2+6379"), ("n3", "fd79++3")):
            install(m, host, bundle)
        m.on("n2", "holdfast set greeting hello")
        m.run("holdfast setup move cluster 10.79.0.1 n1; holdfast setup move cluster fd79::2 n2; holdfast setup move cluster fd79::3 n3")
        for host in ("n1", "n2", "n3"):
            install(m, host, says="member relocate")
        m.on("n3", "holdfast member relocate")
        expect_healthy(m, "n3", [1, 2, 3])
        expect(voters(m, "n3") == {1: "n1:7501", 2: "n2:7501", 3: "n3:7501"}, "the members are %s", voters(m, "n3"))
        m.on("n3", "holdfast get greeting", says="hello")

        m.run("holdfast setup move cluster n3 10.79.0.3")
        install(m, "n3", "10.79.0.3")
        expect_healthy(m, "n3", [1, 2, 3])
        m.on("n3", "holdfast member relocate", says="run: holdfast member update-address 3 10.79.0.3:7501\n")
        m.on("n3", "holdfast member update-address 3 10.79.0.3:7501")
        expect("update-address" not in m.on("n3", "holdfast member relocate"), "the advice outlived the change")


def test_several_nodes_on_one_machine_slow() -> None:
    with Machines("n1") as m:
        m.run("holdfast setup create cluster n1:7401 n1:7402 n1:7403")
        for port in (7401, 7402, 7403):
            install(m, "n1", "n1+%d" % port, says="holdfast-%d.conf" % port)
        m.on("n1", "holdfast setup stop", INPUT, "give the node's port")
        m.on("n1", "holdfast setup stop 7402; rm -r /var/lib/holdfast-7402")
        m.run("holdfast setup replace cluster n1:7402")
        install(m, "n1", "n1+7402")
        expect_healthy(m, "n1", [1, 3, 4])

        user, into = AS_USER % "--clear-groups", " --into '/tmp/a #b'"
        m.on("n1", user + "holdfast setup create /tmp/lab localhost")
        m.on("n1", user + "holdfast setup install /tmp/lab/localhost.bundle" + into, INPUT, "cannot listen on localhost:7401")
        m.on("n1", user + "holdfast setup create /tmp/lab2 localhost:8401")
        m.on("n1", user + "holdfast setup install /tmp/lab2/localhost+8401.bundle" + into, says="is serving clients")
        m.on("n1", "echo nonsense = 1 >>'/tmp/a #b/holdfast.conf'; " + user + "holdfast setup restart" + into, INPUT, "nonsense")
        m.on("n1", user + "HOLDFAST_PROFILE='/tmp/a #b/client.conf' holdfast set k v")


def test_unreachable_peer_port_slow() -> None:
    with Machines("n1", "n2") as m:
        m.run("holdfast setup create cluster n1 n2", says="tolerate no failure")
        m.on("n1", "echo HOLDFAST_PEER_LISTEN=127.0.0.1:7501 >>/etc/holdfast/holdfast.env")
        m.on("n2", "echo HOLDFAST_PEER_LISTEN=127.0.0.1:7501 >>/etc/holdfast/holdfast.env")
        install(m, "n1", says="No reply from n2:7401")
        install(m, "n2", options="--timeout 3s", status=TIMED_OUT, says="can reach n2:7501")


def test_prefix_and_systemd_slow() -> None:
    """A script stands in for systemctl, and runs the unit's ExecStart. tests/package runs the units under systemd."""
    if TREE:
        raise Unavailable("this test needs the built programs, but HOLDFAST_TREE is set")
    with Machines("n1") as m:
        m.run("holdfast setup create cluster n1")
        write(m.shared + "/systemctl", b"""#!/bin/bash
            echo "$*" >>/run/calls
            case $1-$4 in
            show-LoadState) echo loaded ;;
            show-DropInPaths) cat /run/drop-ins 2>/dev/null || true ;;
            stop-) [ ! -e /run/pid ] ;;
            show-MainPID) cat /run/pid 2>/dev/null || echo 0 ;;
            start-) setpriv --reuid holdfast --regid holdfast --clear-groups holdfastd --config /usr/local/etc/holdfast/holdfast.conf &>/run/log &
                    echo $! >/run/pid ;;
            esac""")
        m.on("n1", "mkdir -p /run/systemd/system; install systemctl /opt/holdfast/; install /opt/holdfast/holdfast{,d} /usr/local/bin/")
        said = m.on("n1", "/usr/local/bin/holdfast setup install cluster/n1.bundle", says="/usr/local/etc/holdfast/holdfast.conf")
        expect("without systemd" not in said and "is serving clients" in said, "the installation said %s", said)
        m.on("n1", "holdfast set k v; grep -v ^show /run/calls", says="enable --quiet holdfast\nstart --no-block holdfast\n")
        m.on("n1", "/usr/local/bin/holdfast setup restart", OUTPUT, "'systemctl stop holdfast' failed")
        m.on("n1", "echo max_clints = 5 >>/usr/local/etc/holdfast/holdfast.conf; /usr/local/bin/holdfast setup restart", INPUT, "max_clints")
        m.on("n1", "echo override.conf >/run/drop-ins; /usr/local/bin/holdfast setup restart", OUTPUT, "'systemctl stop holdfast' failed")


def test_growing_from_one_node_slow() -> None:
    with Machines("n1", "n2", "n3") as m:
        m.run("holdfast setup create cluster n1")
        install(m, "n1")
        m.run("holdfast setup add cluster n2; holdfast setup add cluster n3")
        install(m, "n3")
        expect("a later bundle was installed first" in install(m, "n2", status=REFUSED, says="setup replace DIR n2"), "the cause is missing")
        m.run("holdfast setup replace cluster n2")
        install(m, "n2")
        expect_healthy(m, "n1", [1, 3, 4])

        m.run("holdfast setup replace cluster n3 typo; holdfast setup replace cluster typo n3:8401")
        install(m, "n3", "n3+8401", says="as a voter")
        expect_healthy(m, "n1", [1, 4, 6])


def test_new_password_and_new_ca_slow() -> None:
    def renew_all() -> None:
        m.run("holdfast setup renew cluster")
        for host in ("n1", "n2", "n3"):
            install(m, host, says="is serving clients")

    with Machines("n1", "n2", "n3") as m:
        start_cluster(m)
        m.run("""export REDISCLI_AUTH=$(cat cluster/password); echo 'new secret' >cluster/password
            redis-cli --tls --cacert cluster/ca.crt -h n1 -p 7401 acl setuser default '>new secret'""")
        m.run("holdfast cert authority next; cat next/ca.crt >>cluster/ca.crt")
        renew_all()
        m.run("cp next/ca.key cluster/")
        renew_all()
        m.run("cp next/ca.crt cluster/")
        renew_all()
        m.on("n2", "holdfast setup restart; cmp next/ca.crt /etc/holdfast/ca.crt")
        expect_healthy(m, "n2", [1, 2, 3])


def test_old_copy_of_the_directory_slow() -> None:
    with Machines("n1", "n2", "n3", "n4") as m:
        start_cluster(m)
        m.run("cp -a cluster old; echo outdated >old/password; holdfast setup replace cluster n3 n4")
        install(m, "n4")
        install(m, "n1", "client")
        m.run("holdfast setup renew old; holdfast setup renew old; holdfast setup renew old")  # Its serial is now the higher one.
        m.on("n1", "holdfast setup install old/n1.bundle", says="it lists node 3, which has been replaced")
        m.on("n1", "HOLDFAST_PASSWORD_FILE=cluster/password holdfast get greeting; grep n4:7401 /etc/holdfast/client.conf")
        m.run("cp cluster/password old/; holdfast setup replace old n2 --offline")
        m.on("n2", "holdfast setup install old/n2.bundle", REFUSED, "node 4 is a member at n4:7501")
        expect_healthy(m, "n1", [1, 2, 4])


def test_full_disk_while_joining_slow() -> None:
    with Machines("n1", "n2") as m:
        m.run("holdfast setup create cluster n1")
        install(m, "n1")
        m.run("holdfast setup add cluster n2")
        m.on("n2", "mkdir /var/lib/holdfast; mount -t tmpfs -o size=4k tmpfs /var/lib/holdfast; echo >/var/lib/holdfast/.full")
        install(m, "n2", status=OUTPUT, says="No space left")
        m.on("n2", "mount -o remount,size=1g /var/lib/holdfast; holdfast setup start", INPUT, "repeat 'holdfast setup install'")
        install(m, "n2", says="as a voter")


def test_failed_starts_slow() -> None:
    with Machines("n1") as m:
        m.run("holdfast setup create cluster n1")
        install(m, "n1")
        m.on("n1", "holdfast setup stop; mkdir /tmp/log; mv /var/lib/holdfast/meta /tmp/log/")
        m.on("n1", "holdfast setup start", INPUT, "has no meta file")
        m.on("n1", "mv /tmp/log/* /var/lib/holdfast/; install -o holdfast /dev/null /var/lib/holdfast/turned-away")
        m.on("n1", "holdfast setup start", NO, "peers rejected this data directory")
        m.on("n1", "rm /var/lib/holdfast/turned-away; HOLDFAST_NODE_ID=9 HOLDFAST_NODES=n9 holdfast setup start", says="is serving clients")

        m.on("n1", "holdfast setup stop; openssl req -new -key cluster/node-1.key -subj /CN=n1 | "
             "openssl x509 -req -CA cluster/ca.crt -CAkey cluster/ca.key -days 0 -out /etc/holdfast/node.crt")
        m.on("n1", "holdfast setup start", INPUT, "expired")
        m.run("holdfast setup renew cluster")
        install(m, "n1", says="is serving clients")
