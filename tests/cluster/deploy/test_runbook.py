"""Runs the commands of docs/operating/runbook.md, as written, after the incident that each heading describes.

Each code block begins with a comment that names its machines. The recipes of other pages that the runbook links to are
run too, and manually configured clusters take the steps of manual-configuration.md in place of `holdfast setup`. Only
the values of the examples are replaced, as an operator would: host names, node IDs and the log index. The tests named
*_slow run every recipe twice on every kind of cluster."""
import json
import os
import re
import shutil
from functools import partial

from cluster import BUILD, HOLDFASTD, TOP, expect, wait_for
from hosts.machines import WORKSTATION
from hosts.packaged_site import NUMBERS, PackagedSite
from manual_blocks import parse, transcript
from releases import LAST, release_build
from stock import read


def sections_of(page):
    text = read("%s/docs/operating/%s.md" % (TOP, page)).decode()
    return dict(re.findall(r"^## (.*)\n((?:(?!## ).*\n)*)", text, re.MULTILINE))


PAGE, MANUAL, MEMBERSHIP, BACKUPS, UPGRADING = map(sections_of, ("runbook", "manual-configuration", "membership", "backups", "upgrading"))
BLOCK = re.compile(r"^ *```sh\n(.*?)^ *```$", re.MULTILINE | re.DOTALL)
COMMENT = re.compile(r" *# On (any machine|your workstation|[nm]\d(?:, [nm]\d)*)(?: \((TLS)\))?:\n")
OWN_VARIABLE = "HOLDFAST_MAX_ARGS=5000"  # The operator's own line in holdfast.env, without a line end.
SMALL_FILES = "HOLDFAST_SEGMENT_BYTES=256k\nHOLDFAST_DISK_RESERVE_BYTES=1m\n"
CONF, DATA = "/etc/holdfast/holdfast.conf", "/var/lib/holdfast"


def steps_of(heading):
    """The text of a recipe, including the steps that it takes from another."""
    more = re.search(r"Continue with step (\d) of \[(.*?)\]", PAGE[heading])
    first = re.search(r"Begin with step 1 of \[(.*?)\]", PAGE[heading])
    before = PAGE[first[1]].split("\n2. ")[0] + "\n" if first else ""
    return before + PAGE[heading] + (PAGE[more[2]].split("\n%s. " % more[1])[1] if more else "")


def block_on(machines, commands):
    return "```sh\n# On %s:\n%s\n```\n" % (machines, commands)


def blocks_on(machines, text):
    """The blocks of a page that names no machines in comments."""
    return "".join(block_on(machines, commands) for commands in BLOCK.findall(text))


class Site(PackagedSite):
    marks = ()  # The marks of the blocks that apply.
    replacement = change_of_addresses = ""  # The recipes.
    last_skipped_id = 0

    def start(self):
        super().start()
        for machine in self.machines.values():
            machine.run("printf '%s' >/etc/holdfast/holdfast.env" % (SMALL_FILES + OWN_VARIABLE))
        self.create_cluster()
        self.holdfast("status --wait 2m")
        self.holdfast("set jobs:1 a")

    def create_cluster(self):
        raise NotImplementedError

    def nodes(self):
        return ",".join("%s%d:7401" % (self.prefix, i) for i in NUMBERS)

    def holdfast(self, words, on=1, **expected):
        return self.machines[on].run("holdfast --timeout 30 " + words, **expected)

    def ids(self):
        """The node ID of each machine."""
        members = json.loads(self.holdfast("-o json member list"))
        return {int(m["peer_address"][1]): m["id"] for m in members}

    def lose(self, *numbers):
        for i in numbers:
            self.machines[i].run("systemctl kill holdfast; rm -rf %s/*" % DATA)

    def run_blocks(self, text, order=NUMBERS, words=None, old_prefix=None):
        """Machine order[0] plays the part of n1, and so on."""
        hosts = {"n": old_prefix or self.prefix, "m": self.prefix}
        for block in BLOCK.findall(text):
            comment = COMMENT.match(block)
            expect(comment, "a block names no machine: %s", block)
            if comment[2] and comment[2] not in self.marks:
                continue
            script = block
            if words:
                script = re.sub("|".join(map(re.escape, words)), lambda found: words[found[0]], script)
            script = re.sub(r"\b([nm])(\$i)", lambda found: hosts[found[1]] + found[2], script)
            script = re.sub(r"(?:\b|(?<=\\b))([nm])([123])\b", lambda f: "%s%d" % (hosts[f[1]], order[int(f[2]) - 1]), script)
            numbers = re.findall(r"\d", comment[1]) or ["1"]
            for machine in [self.by_name[WORKSTATION]] if "workstation" in comment[1] else [self.machines[order[int(i) - 1]] for i in numbers]:
                machine.run(script)

    def adapt(self, recipe):
        return recipe

    def take_steps(self, recipe, **how):
        expect(BLOCK.search(recipe), "the recipe has no commands: %s", recipe)
        self.run_blocks(recipe, **how)
        self.check()

    def follow(self, heading, **how):
        expect(BLOCK.search(PAGE[heading]), "'%s' has no commands", heading)
        self.take_steps(self.adapt(steps_of(heading)), **how)

    def check(self):
        status = json.loads(self.holdfast("-o json status --wait 2m 2>/dev/null"))
        expect(status["voters"] == 3 and status["nodes_up"] == 3, "%s", status)
        for i, machine in self.machines.items():
            machine.run("""test "$(holdfast --timeout 30 --nodes %s%d:7401 get jobs:1)" = a
                grep -qx %s /etc/holdfast/holdfast.env
                test -z "$(grep JOIN /etc/holdfast/holdfast.env; find %s ! -user holdfast)"
                """ % (self.prefix, i, OWN_VARIABLE, DATA))

    def reload(self):
        """Each node takes an edited setting, and the checks of the unit and of the manual accept its files."""
        for machine in self.machines.values():
            before = machine.run("journalctl").count("reload: changed max_clients")
            machine.run("sed -i /^max_clients/d %s; echo max_clients = %d >>%s; systemctl reload holdfast" % (CONF, 500 + before, CONF))
            machine.run("holdfastd --config %s --check" % CONF)
            wait_for(lambda m=machine, n=before: m.run("journalctl").count("reload: changed max_clients") > n, 10, "the setting to change")

    def restart(self):
        for machine in self.machines.values():
            machine.run("systemctl restart holdfast")
        self.check()


class Plain(Site):
    """Configured as manual-configuration.md describes."""
    replacement = MANUAL["Replace a node"] + MANUAL["Add a node"]
    change_of_addresses = MANUAL["Change addresses"]
    first_version = None
    secrets = "password peer-secret"  # The arguments of `holdfast protect`.

    def adapt(self, recipe):
        """As in the section "Recover a cluster"."""
        def by_hand(block):
            if "holdfast setup install" in block[1]:
                return block_on("n1", "timeout 10m systemctl start holdfast") + MANUAL["Add a node"].replace("# On n3:", "# On n2, n3:")
            order = re.search(r"holdfast setup recover cluster n1(.*)", block[1])
            if not order:
                return block[0]
            steps = BLOCK.search(MANUAL["Recover a cluster"])[0]
            if "backup.db" in order[1]:
                return re.sub(r"old=.*\n", "", steps).replace(" $old", order[1])
            emptying = block_on("n2, n3", "rm -rf %s/*" % DATA) if "/srv/n2" in order[1] else ""
            return steps.replace("apply $old", "apply $old" + order[1]) + "\n" + emptying

        return BLOCK.sub(by_hand, recipe)

    def settings(self, i):
        return ["node_id = %d" % i, "listen = n%d:7401" % i, "members = 1=n1:7501,2=n2:7501,3=n3:7501"]

    def create_cluster(self):
        self.variables.update(HOLDFAST_NODES=self.nodes(), HOLDFAST_PASSWORD_FILE="/etc/holdfast/password")
        for i, machine in self.machines.items():
            if self.first_version:
                shutil.copy(self.first_version, self.shared + "/first.deb")
                machine.run("dpkg -i /srv/first.deb")
            machine.run("printf '%%s\\n' '%s' >%s" % ("' '".join(self.settings(i)), CONF))
            if self.secrets:
                self.copy_secrets(self.secrets, to=i)
                machine.run("holdfast protect %s %s" % (CONF, self.secrets))
            machine.run(re.search(r".*/bootstrap\n", MANUAL["Start a cluster"])[0] + "systemctl enable --now --no-block holdfast")

    def copy_secrets(self, names, to):
        if to != 1:
            self.run("for name in %s; do ssh n1 cat /etc/holdfast/$name >$name; scp $name n%d:/etc/holdfast/; done" % (names, to))

    def move(self):
        super().move()
        self.variables["HOLDFAST_NODES"] = self.nodes()


class Secured(Plain):
    """With a password, and with TLS for peers and clients."""
    marks = ("TLS",)
    secrets = ""

    def settings(self, i):
        return super().settings(i) + [
            "tls_ca_file = /etc/holdfast/ca.crt", "tls_cert_file = /etc/holdfast/node-%d.crt" % i, "tls_only = yes",
            "tls_key_file = /etc/holdfast/node-%d.key" % i, "peer_tls = require", "requirepass_file = /etc/holdfast/password"]

    def create_cluster(self):
        self.run("""holdfast cert authority certs; echo hush-hush >password
            for i in 1 2 3; do
              holdfast cert node certs $i n$i
              scp password certs/ca.crt certs/node-$i.* n$i:/etc/holdfast/
              ssh n$i 'cd /etc/holdfast; chown holdfast password ca.crt node-*'
            done""")
        self.variables["HOLDFAST_CA"] = "/etc/holdfast/ca.crt"
        super().create_cluster()


class Wildcard(Secured):
    """Listens on all interfaces, as the settings reference describes for a host name that resolves to loopback."""

    def settings(self, i):
        kept = [line for line in super().settings(i) if not line.startswith("listen")]
        return kept + ["listen = 0.0.0.0:7401", "advertise = n%d:7401" % i, "peer_listen = 0.0.0.0:7501"]


class Setup(Site):
    """Created as setup.md describes. The operator's shell has no variables."""
    replacement = blocks_on("your workstation", MEMBERSHIP["Replace a node"])
    change_of_addresses = block_on("your workstation", """for i in 1 2 3; do holdfast setup move cluster n$i m$i; done
        for i in 1 2 3; do ssh m$i sudo holdfast setup install - <cluster/m$i.bundle; done""") + block_on(
        "any machine", "holdfast --nodes m1:7401,m2:7401,m3:7401 member relocate --wait 10m")  # membership.md has this in prose.

    def create_cluster(self):
        self.run("""holdfast setup create cluster n1 n2 n3
            for host in n1 n2 n3; do ssh $host sudo holdfast setup install - <cluster/$host.bundle; done""")


# ---- The incidents ----

def advice_names(site, heading, on=1):
    anchor = "runbook.md#" + heading.lower().replace(" ", "-")
    wait_for(lambda: anchor in site.machines[on].run("holdfast status", status=None), 20, "the advice to name " + anchor)


def one_node(site, lost=3):
    order = sorted(NUMBERS, key=lambda i: i == lost)
    before = site.ids()
    site.lose(lost)
    advice_names(site, "One node is lost", on=order[0])
    unused = max(*before.values(), site.last_skipped_id) + 1
    site.take_steps(site.replacement, order=order, words={"certs 4": "certs %d" % unused, "node-4": "node-%d" % unused})
    expect(site.ids() == {**before, lost: unused}, "the members are %s", site.ids())


def most_nodes(site, survivor=1):
    order = sorted(NUMBERS, key=lambda i: i != survivor)
    site.lose(order[1])
    last = site.holdfast("incr last", on=survivor)  # Only the survivor and the last node to be lost have this write.
    site.lose(order[2])
    advice_names(site, "Most nodes are lost", on=survivor)
    site.follow("Most nodes are lost", order=order)
    expect(site.holdfast("get last") == last, "the last write is lost")


def backups(site):
    site.machines[1].run("rm -f /srv/backup.db")  # A backup from before a recovery is never replaced.
    site.take_steps(blocks_on("any machine", BACKUPS["Create a backup"] + BACKUPS["Recover a cluster"]))


def all_nodes(site):
    site.holdfast("queue put mail x")
    backups(site)
    if not isinstance(site, Setup):
        site.last_skipped_id = max(*site.ids().values(), site.last_skipped_id) + 100
    site.lose(*NUMBERS)
    site.machines[1].run("rmdir " + DATA)  # As on a machine where no node has run.
    advice_names(site, "All nodes are lost")
    site.follow("All nodes are lost")
    expect(json.loads(site.holdfast("-o json queue list"))["paused"], "the queue is not paused")
    site.holdfast("lock break holdfast:recovery", status=None)  # Only saves time.
    site.follow("Resume jobs after a recovery")
    expect(not json.loads(site.holdfast("-o json queue list"))["paused"], "the queue is still paused")


def failed_entry(site):
    shutil.copy(BUILD + "/buggy_holdfastd", site.shared + "/buggy.deb")
    for machine in site.machines.values():
        machine.run("dpkg -i /srv/buggy.deb; systemctl restart holdfast")
    site.holdfast("--timeout 2 set bug:abort x", status=None)

    def reported():
        for machine in site.machines.values():
            machine.run("systemctl start --no-block holdfast")
        return re.search(r"crashed while applying log entry (\d+), command (\d+)", site.machines[1].run("holdfast status", status=None))

    site.follow("A log entry cannot be applied", words={"4711:2": "%s:%s" % wait_for(reported, 30, "the status to name the entry").groups()})


def corrupt_files(site):
    site.holdfast("set last write")
    site.follow("Every node has corrupt files")
    expect(site.holdfast("get last").strip() == "write", "the last write is lost")


def new_addresses(site):
    old, words = site.prefix, {}
    for i, node_id in site.ids().items():
        words.update({"certs %d" % i: "certs %d" % node_id, "certs/node-%d" % i: "certs/node-%d" % node_id})
    site.move()
    site.take_steps(site.change_of_addresses, words=words, old_prefix=old)
    site.holdfast("member list", says="%s3:7501" % site.prefix)


def wrong_delete(site):
    backups(site)
    value = site.holdfast("incr jobs:2")
    site.holdfast("check --quick")  # All nodes have applied the write.
    before = {i: len(machine.run("journalctl")) for i, machine in site.machines.items()}
    moment = site.machines[1].run("date -u +%FT%T.%3NZ").strip()
    site.holdfast("del --prefix jobs: --yes")
    logged = "".join(machine.run("journalctl")[before[i]:] for i, machine in site.machines.items())
    site.take_steps(blocks_on("any machine", BACKUPS["Restore into a running cluster"]))
    expect(re.search(r"after index \d+", logged), "the audit log names no index: %s", logged)
    site.follow("Keys were deleted by mistake", words={"2026-12-30 14:00:05 UTC": moment})
    expect(site.holdfast("get jobs:2") == value, "the write after the backup did not come back")


def full_disk(site):
    for machine in site.machines.values():
        machine.run("""mountpoint -q {0} && exit
            systemctl stop holdfast; cp -a {0} /var/tmp/data
            mount -t tmpfs -o size=48m disk {0}; cp -aT /var/tmp/data {0}
            systemctl start holdfast""".format(DATA))
    site.holdfast("set cache:1 b")
    for machine in site.machines.values():
        machine.run("cat /dev/zero >%s/state.db.damaged-7" % DATA, status=1)
    wait_for(lambda: "MISCONF" in site.holdfast("set k 1", status=None), 20, "writes to be refused")
    site.follow("A disk is full")
    site.holdfast("set k 1")


def bad_upgrade(site):
    for name, program in (("new", HOLDFASTD), ("old", getattr(site, "first_version", None) or HOLDFASTD)):
        os.makedirs("%s/%s" % (site.shared, name), exist_ok=True)
        shutil.copy(program, "%s/%s/holdfast.deb" % (site.shared, name))
    site.take_steps(UPGRADING["Upgrade a cluster"] + UPGRADING["Rolling back"])


# The sections whose examples operating_pages() does not run.
NOT_FOR_SETUP = {
    "monitoring": ("Web UI",),  # test_setup.py runs this and the next.
    "membership": ("Add a node", "Replace a node", "Change an address", "Remove a node"),
    "backups": ("Scheduled backups", "Recover a cluster"),  # The first needs systemd, and backups() runs the second.
}


def examples_of(page):
    text = read("%s/docs/operating/%s.md" % (TOP, page)).decode()
    for section in re.split(r"(?m)^##+ ", text)[1:]:
        heading = section.split("\n")[0]
        for block in parse(page, section) if heading not in NOT_FOR_SETUP[page] else ():
            if block.language == "console":
                yield from (command for command, _ in transcript(block))
            elif block.language == "sh":
                yield block.code


def operating_pages(site):
    """The examples of the other operating pages, on the workstation. n3 runs Prometheus."""
    n3 = site.machines[3]
    site.run("holdfast setup install cluster/client.bundle; mkdir /srv/backups; holdfast set config:1 a")
    site.run("REDISCLI_AUTH=$(cat cluster/password) redis-cli --tls --cacert cluster/ca.crt -h n1 -p 7401 acl setuser app")
    for page in ("monitoring", "backups", "membership"):
        for example in examples_of(page):
            site.run("set -o pipefail\n" + example.replace("ssh mon ", "ssh n3 "))
            if "holdfast drain" in example:
                site.machines[2].run("systemctl restart holdfast; holdfast status --wait 2m")
        if page == "monitoring":
            n3.run("install -d -o nobody /run/series\n"
                   "setpriv --reuid nobody prometheus --config.file=/etc/prometheus/prometheus.yml "
                   "--storage.tsdb.path=/run/series &>/run/prometheus.log &")
    site.run("""set -o pipefail; holdfast backup /srv/backups --keep 48; holdfast restore /srv/backup.db --only-users
        sqlite3 /srv/backup.db 'SELECT key, value FROM keys WHERE type < 7'
        grep -v '"key":"config:old' config.jsonl | holdfast import - --partial
        holdfast member list; holdfast member token; holdfast leader transfer n2""")
    query = "sleep 0.5; curl -sf localhost:9090/api/v1/query -d 'query=count(holdfast_ready)'"  # Each poll starts processes.
    wait_for(lambda: ',"3"]' in n3.run(query, status=None), 60, "Prometheus to scrape all nodes")
    n3.run("curl -sf localhost:9090/api/v1/rules", says="HoldfastNoLeader")
    site.check()


def play(kind, *incidents):
    with kind() as site:
        for incident in incidents:
            incident(site)
            site.reload()


def mixed(site):
    """The replaced node has a stale node_id, and is then the only survivor."""
    one_node(site)
    site.reload()
    most_nodes(site, survivor=3)
    site.reload()
    new_addresses(site)


def go_back(kind, times=1):
    class Old(kind):
        first_version = release_build(LAST) + "/holdfastd"

    with Old() as site:
        for _ in range(times):
            bad_upgrade(site)
        nodes = json.loads(site.holdfast("-o json status"))["nodes"]
        expect({n["version"] for n in nodes} == {LAST + ".0"}, "the nodes did not go back: %s", nodes)
        site.machines[1].run("mv /srv/before-upgrade.db /srv/backup.db")
        site.lose(*NUMBERS)
        shutil.copy(release_build(LAST) + "/holdfast", site.shared + "/old/holdfast")
        site.follow("All nodes are lost", words={"holdfast recover": "/srv/old/holdfast recover"})


# ---- The tests ----

def test_every_heading_is_followed():
    untried = [h for h, text in PAGE.items() if BLOCK.search(text) and 'follow("%s"' % h not in read(__file__).decode()]
    expect(len(PAGE) > 7 and not untried, "no test follows %s", untried)


def test_a_cluster_with_only_a_password_is_protected_one_node_at_a_time():
    """Each node takes a write after each of its restarts. n2 returns to the last release once."""
    class Old(Plain):
        first_version, secrets = release_build(LAST) + "/holdfastd", "password"

    rounds = BLOCK.findall(MANUAL["Protect a running cluster"])
    with Old() as site:
        shutil.copy(HOLDFASTD, site.shared + "/new.deb")
        site.machines[1].run("printf '\\nHOLDFAST_FEATURE_LEVEL_MAX=1' >>/etc/holdfast/holdfast.env")
        for script in rounds:
            for i, machine in site.machines.items():
                if script is rounds[0]:
                    machine.run("dpkg -i /srv/new.deb; holdfastd --config %s --check" % CONF, 1, "protect-a-running-cluster")
                    site.copy_secrets("peer-secret", to=i)
                elif i == 2:
                    machine.run("dpkg -i /srv/%s.deb" % ("first" if script is rounds[1] else "new"))
                machine.run(script)
                site.holdfast("--nodes n%d:7401 incr restarts" % i, on=i)
        site.check()
        expect("open to other machines" not in site.holdfast("status"), "a port is still open")


def test_no_page_waits_in_a_shell_loop():
    for directory, _, names in os.walk(os.path.join(TOP, "docs")):
        for name in (name for name in names if name.endswith(".md")):
            loops = re.findall(r"^[ $]*(?:until|while) .*; do sleep.*", read(os.path.join(directory, name)).decode(), re.MULTILINE)
            expect(not loops, "%s has a loop without a time limit: %s", name, loops)


def everything_twice(kind):
    play(kind, one_node, one_node, most_nodes, most_nodes, all_nodes, all_nodes, wrong_delete, wrong_delete, new_addresses,
         new_addresses, bad_upgrade, bad_upgrade, full_disk, full_disk)


def everything_mixed(kind):
    play(kind, mixed, Site.restart, lambda site: one_node(site, lost=1), lambda site: most_nodes(site, survivor=2), all_nodes,
         wrong_delete, mixed, Site.restart)


test_plain_backups = partial(play, Plain, all_nodes, wrong_delete, full_disk)
test_setup_lost_nodes = partial(play, Setup, operating_pages, most_nodes)
test_setup_failed_entry_slow = partial(play, Setup, failed_entry)
test_secured_failed_entry_slow = partial(play, Secured, failed_entry)
test_setup_corrupt_files_slow = partial(play, Setup, corrupt_files)
test_plain_upgrade = partial(go_back, Plain)
test_plain_twice_slow = partial(everything_twice, Plain)
test_secured_twice_slow = partial(everything_twice, Secured)
test_setup_twice_slow = partial(everything_twice, Setup)
test_plain_mixed_slow = partial(everything_mixed, Plain)
test_secured_mixed_slow = partial(everything_mixed, Secured)
test_wildcard_mixed_slow = partial(everything_mixed, Wildcard)
test_setup_mixed_slow = partial(everything_mixed, Setup)
test_secured_upgrade_slow = partial(go_back, Secured, times=2)


def test_other_operating_pages_on_a_secured_cluster_slow():
    """Changes of members, backups and users on a manually configured cluster, and the recipes after them."""
    with Secured() as site:
        n1, n3 = site.machines[1], site.machines[3]
        n1.run("holdfast leader transfer n2; holdfast drain n2")
        site.machines[2].run("systemctl restart holdfast; holdfast status --wait 2m")
        site.holdfast("member remove n3")
        site.lose(3)
        site.run("holdfast cert node certs 4 n3; scp certs/node-4.* n3:/etc/holdfast/")
        n3.run("""chown holdfast /etc/holdfast/node-4.*; sed -i '/^node_id/d; /^members/d; s/node-3/node-4/' {0}
            printf '%s\\n' 'peer_listen = n3:7501' 'join = n1:7401' "join_token = $(holdfast member token)" >>{0}
            systemctl start holdfast; holdfast status --wait 2m""".format(CONF))
        n1.run("""mkdir /srv/backups; holdfast backup /srv/backups --keep 48; holdfast export --prefix jobs: jobs.jsonl
            holdfast del jobs:1; holdfast import jobs.jsonl; holdfast restore /srv/backups/*.db --prefix jobs: --replace; holdfast check""")
        redis = 'REDISCLI_AUTH=%s redis-cli -e --tls --cacert $HOLDFAST_CA -h n1 -p 7401 '
        n1.run(redis % "hush-hush" + "ACL SETUSER default '>new'")
        n1.run(redis % "new" + "ACL SETUSER default '<hush-hush'")
        n1.run(redis % "new" + "ACL SETUSER ops on '>secret' '~*' '&*' +@all")
        n1.run(redis % "new" + "ACL SETUSER default off; echo secret >/srv/ops")
        before = dict(site.variables)
        site.variables.update(HOLDFAST_USER="ops", HOLDFAST_PASSWORD_FILE="/srv/ops")
        for incident in (one_node, most_nodes, Site.reload):
            incident(site)
        site.variables = before  # Nobody can log in.
        site.lose(2, 3)
        site.follow("Most nodes are lost", words={"--into": "--forget-users --into"})
