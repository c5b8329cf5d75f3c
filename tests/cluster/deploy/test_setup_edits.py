"""`holdfast setup` keeps or reports what an operator has changed, and fails if a node does not use its bundle."""
import glob
import hashlib
import json
import os
import re
import shutil
import tempfile
from pathlib import Path

import yaml
from certs import Ca, run
from clocks import LIBRARIES
from cluster import HOLDFAST, TOP, expect
from hosts.machines import Machines
from hosts.packaged_site import PackagedSite
from recordings import releases_from, unpack
from releases import LAST, release_build

USAGE, REFUSED, INPUT = 2, 5, 8
SETTINGS, VARIABLES = "/etc/holdfast/holdfast.conf", "/etc/holdfast/holdfast.env"
SNAPSHOT = "cd /etc/holdfast; ls -A | sort | xargs cksum; stat -c '%n %U:%G %a' * .*installed"
INSTALL = "holdfast setup install cluster/n1.bundle"


class Directory(tempfile.TemporaryDirectory):
    def __enter__(self):
        self.path = Path(self.name, "cluster")
        return self

    def setup(self, verb, *words, **expected):
        return run(HOLDFAST, "setup", verb, self.path, *words, **expected)

    def text(self, name):
        return (self.path / name).read_text()

    def edit(self, name, old, new):
        expect(old in self.text(name), "%s lacks %r", name, old)
        (self.path / name).write_text(self.text(name).replace(old, new, 1))

    def files(self):
        return {path.name: path.read_bytes() for path in self.path.iterdir()}

    def expect_refusal(self, verb, *words, says):
        before = self.files()
        self.setup(verb, *words, status=INPUT, says=says)
        expect(self.files() == before, "a refused %s changed the directory", verb)

    def expect_names(self, bundle, *names):
        Path(self.name, "bundled.crt").write_text(json.loads(self.text(bundle + ".bundle"))["cert"])
        shown = run("openssl", "x509", "-noout", "-ext", "subjectAltName", "-in", self.name + "/bundled.crt")
        found = re.findall(r"(?:DNS|IP Address):([^,\s]+)", shown)
        expect(sorted(found) == sorted(names), "%s is valid for %s, not for %s", bundle, found, names)
        run("openssl", "verify", "-CAfile", self.path / "browser.crt", self.name + "/bundled.crt")

    def targets(self):
        job, = yaml.safe_load(self.text("prometheus.yml"))["scrape_configs"]
        return job["static_configs"][0]["targets"]


# ---- The cluster's directory ----

def test_further_names_survive_every_command():
    with Directory() as d:
        for names in ("", "a,", "a b", "a:7401", "n9=a", "=a", "a.*", "10.0.0.256", "URI:urn:holdfast:node:2",
                      "a" * 254, ",".join("a%d" % i for i in range(32))):
            d.setup("create", "n1", "--names", names, status=USAGE)
            expect(not d.path.exists(), "%r left a directory", names)
        d.setup("create", "n1", "--names", "a", "--names", "b", status=USAGE, says="commas")

        d.setup("create", "n1", "n2", "n3", "--names", "LB.example.org,n1=192.0.2.1")
        run(HOLDFAST, "cert", "node", d.path, 2, "n2", "lb.example.org", "fd00::2")
        expect("Saved" not in d.setup("renew"), "a certificate of 'holdfast cert' counts as an edit")
        d.expect_names("n1", "n1", "lb.example.org", "192.0.2.1")
        d.expect_names("n2", "n2", "lb.example.org", "FD00:0:0:0:0:0:0:2")
        d.setup("move", "n1", "m1")
        d.setup("replace", "m1")
        d.setup("replace", "m1", "p1", says="is valid for p1,lb.example.org,192.0.2.1")
        d.expect_names("p1", "p1", "lb.example.org", "192.0.2.1")
        d.setup("add", "n4", "--names", "*.n4.example.org", says="all subdomains of n4.example.org")
        d.expect_names("n4", "n4", "lb.example.org", "*.n4.example.org")

        before = d.files()
        for names in ("typo", "n3", "n3=192.0.2.1"):
            d.setup("renew", "--drop-names", names, status=USAGE, says="not a further name")
        expect(d.files() == before, "a rejected command changed the directory")
        d.setup("renew", "--drop-names", "lb.example.org", says="Import it into your browser")
        d.expect_names("p1", "p1", "192.0.2.1")
        browser = d.text("browser.crt")
        expect("browser" not in d.setup("renew") and d.text("browser.crt") == browser, "browser.crt has changed")


def test_prometheus_gets_the_token_and_the_nodes_get_its_hash():
    def token():
        job, = yaml.safe_load(d.text("prometheus.yml"))["scrape_configs"]
        found = job["authorization"]["credentials"]
        bundled = json.loads(d.text("n1.bundle"))["metrics_token_hash"]
        expect(bundled == hashlib.sha256(found.encode()).hexdigest(), "the bundle has the hash %s", bundled)
        holders = {name for name, content in d.files().items() if found.encode() in content}
        expect(holders == {"metrics_token", "prometheus.yml"}, "the token is in %s", holders)
        return found

    with Directory() as d:
        d.setup("create", "n1")
        tokens = [token()]
        d.setup("renew")
        expect(token() == tokens[0], "the token has changed")
        os.remove(d.path / "metrics_token")
        d.setup("renew", says="Put a new token")
        tokens.append(token())
        os.remove(d.path / "metrics_token")  # As version 0.6 has left the directory.
        d.edit("prometheus.yml", re.search(r" *authorization:.*\n", d.text("prometheus.yml"))[0], "")
        d.setup("renew", says="Put a new token")
        expect(token() not in tokens and d.targets() == ["n1:7601"], "%s", d.text("prometheus.yml"))
        d.edit("prometheus.yml", re.search(r"authorization:.*", d.text("prometheus.yml"))[0], "basic_auth: {}")
        d.setup("renew", says="lacks the token")


def test_edits_in_the_directory_are_kept_or_reported():
    with Directory() as d:
        d.setup("create", "n1", "n2", "fd00::3")
        expect(d.text("alerts.yml") == Path(TOP, "deploy/monitoring/alerts.yml").read_text(), "the rules differ")
        d.edit("cluster.json", '"id": 2,', '"id": 2, "rack": "b",')
        d.edit("prometheus.yml", "15s", "5s")
        d.edit("alerts.yml", "for: 30s", "for: 31s")
        d.edit("n1.bundle", '"password_hash": "', '"password_hash": "mine')
        other = Ca(d.name + "/other")
        d.edit("ca.crt", "END CERTIFICATE-----\n", "END CERTIFICATE-----\n" + Path(other.ca).read_text())
        said = d.setup("replace", "n2", "n4")
        expect(json.loads(d.text("fd00++3.bundle"))["ca"] == d.text("ca.crt"), "a bundle lacks the edit of ca.crt")
        for words in ("'rack'", "n1.bundle was edited",
                      "Kept %s/alerts.yml" % d.path, "Copy it to Prometheus"):
            expect(words in said, "%r is missing from %s", words, said)
        expect(d.targets() == ["n1:7601", "[fd00::3]:7601", "n4:7601"], "the targets are %s", d.targets())

        run(HOLDFAST, "cert", "node", other.dir, 1, "n1", "public")
        for name in ("node-1.crt", "node-1.key"):
            shutil.copy(other.dir + "/" + name, d.path)
        d.edit("node-3.crt", "END CERTIFICATE-----\n", "END CERTIFICATE-----\n" + Path(other.ca).read_text())
        os.remove(d.path / "node-4.crt")
        d.edit("prometheus.yml", "# holdfast setup updates", "#")
        d.expect_refusal("renew", says="a longer chain")
        said = d.setup("renew", "--accept-loss")
        for words in ("a longer chain", "prometheus.yml was not"):
            expect(words in said, "%r is missing from %s", words, said)
        d.expect_names("n1", "n1", "public")
        for name, words in (("n1.bundle.old", "mine"), ("cluster.json", "rack"), ("prometheus.yml", ": 5s"),
                            ("alerts.yml", "31s"), ("n4.bundle", Path(other.ca).read_text().split("\n")[3])):
            expect(words in d.text(name), "%s has lost %r", name, words)

        unknown = Ca(d.name + "/unknown").node(1)
        for ending in (".crt", ".key"):
            shutil.copy(unknown + ending, d.path)
        d.setup("renew", says="node-1.crt.old")
        expect(d.text("node-1.key.old") == Path(unknown + ".key").read_text(), "the operator's key is lost")

        d.edit("cluster.json", '"id": 3', '"id": 1')
        d.setup("renew", status=INPUT, says="the same ID")
        d.edit("cluster.json", '"id": 1', '"id": 9')
        d.edit("ca.crt", Path(other.ca).read_text().split("\n")[3], "")
        d.setup("renew", status=INPUT, says="corrupt")


def test_a_new_certificate_loses_nothing():
    with Directory() as d:
        d.setup("create", "n1", "n2", "--names", "n1=public")
        os.remove(d.path / "node-1.crt")
        d.setup("renew")
        d.expect_names("n1", "n1", "public")

        run("openssl", "req", "-x509", "-newkey", "ed25519", "-noenc", "-subj", "/CN=node-2", "-addext",
            "subjectAltName=DNS:n2", "-out", d.path / "node-2.crt", "-keyout", d.path / "node-2.key")
        d.expect_refusal("renew", says="another type of key")
        d.expect_refusal("move", "n2", "m2", says="--accept-loss")
        d.setup("replace", "n2", says="another type of key")

        for name in "node-1.crt", "n1.bundle":
            os.remove(d.path / name)
        d.expect_refusal("renew", says="only the names that all nodes share")


def test_own_targets_of_prometheus_must_have_a_new_machine():
    with Directory() as d:
        d.setup("create", "n1")
        d.edit("prometheus.yml", "# holdfast setup updates", "#")
        d.expect_refusal("add", "n2", says="n2:7601 would not be monitored")
        d.expect_refusal("move", "n1", "n2", says="n2:7601 would not be monitored")
        d.edit("prometheus.yml", '"n1:7601"', '"n1:7601", "n2:7601"')
        d.setup("add", "n2")
        d.setup("add", "n3", "--accept-loss")
        d.setup("replace", "n1", "n4", says="prometheus.yml was not updated")


def test_a_directory_of_a_release():
    for version in releases_from(3):
        with Directory() as d:
            unpack(version, "setup", d.name)
            shutil.copy(d.path / "node-1.crt", d.name + "/installed.crt")
            expect("Saved" not in d.setup("renew"), "an unchanged directory of %s counts as edited", version)
            run("openssl", "verify", "-CAfile", d.path / "browser.crt", d.name + "/installed.crt")
            expect(d.targets() == ["n1:7601"], "the targets of %s are %s", version, d.targets())


def test_the_last_release_can_use_a_renewed_directory():
    old = release_build(LAST) + "/holdfast"
    with Directory() as d:
        run(old, "setup", "create", d.path, "n1", "10.0.0.2")
        expect("Saved" not in d.setup("renew"), "an unchanged directory counts as edited")
        expect(d.targets() == ["n1:7601", "10.0.0.2:7601"], "the targets are %s", d.targets())
        run(old, "setup", "add", d.path, "n3")


# ---- A machine ----

def expect_unchanged(machine, status, says, command=INSTALL):
    before = machine.run(SNAPSHOT + " || true")
    machine.run(command, status, says)
    expect(machine.run(SNAPSHOT + " || true") == before, "a failed installation changed files")


def check_rejected_renewals(site):
    n1 = site.by_name["n1"]

    def renew(script="", clock="+0"):
        n1.run("%s\nLD_PRELOAD=%s FAKETIME=%s holdfast setup renew cluster --days 1" % (script, library, clock))

    library = glob.glob(LIBRARIES)[0]
    n1.run("holdfast setup create cluster n1")
    n1.run(INSTALL)
    renew(clock="+2d")
    expect_unchanged(n1, INPUT, "the bundle's certificate: the certificate is not yet valid")

    renew("cp -p /etc/holdfast/node.crt /etc/own.crt; echo HOLDFAST_TLS_CERT_FILE=/etc/own.crt >>" + VARIABLES)
    expect_unchanged(n1, INPUT, "holdfast.env sets tls_cert_file to /etc/own.crt")
    n1.run("holdfast setup restart; sed -i /CERT_FILE/d " + VARIABLES)
    n1.run(INSTALL, REFUSED, "has not loaded /etc/holdfast/node.crt")
    n1.run("holdfast setup restart; " + INSTALL, says="is serving clients")

    renew("echo second >cluster/password; echo max_clints = 5 >>" + SETTINGS)
    n1.run(INSTALL, INPUT, "max_clints")
    n1.run("holdfast set k v; sed -i /max_clints/d %s; %s" % (SETTINGS, INSTALL))
    n1.run("HOLDFAST_PASSWORD=second holdfast get k")


def test_install_fails_if_the_node_does_not_use_the_bundle():
    with Machines("n1") as m:
        check_rejected_renewals(m)


def test_install_fails_under_systemd_slow():
    with PackagedSite() as site:
        check_rejected_renewals(site)


def test_edits_on_a_machine_are_kept_or_reported():
    with Machines("n1") as m:
        n1 = m.by_name["n1"]
        n1.run("holdfast setup create cluster n1; echo HOLDFAST_REQUIREPASS=mine >>" + VARIABLES)
        expect_unchanged(n1, INPUT, "holdfast.env sets requirepass")
        n1.run("sed -i s/REQUIREPASS=mine/METRICS_TLS=no/ %s; %s" % (VARIABLES, INSTALL), says="sets metrics_tls to no")

        own = "cp -r cluster own; holdfast cert node own 1 %s; cat own/node-1.crt >/etc/holdfast/node.crt; "
        n1.run(own % "n1 public")
        expect_unchanged(n1, INPUT, "Delete it to use the bundle's certificate")
        n1.run("cat own/node-1.key >/etc/holdfast/node.key; " + INSTALL, says="Kept your version")
        n1.run("holdfast setup renew cluster")
        expect_unchanged(n1, INPUT, "--names public")
        n1.run("holdfast setup renew cluster --names public; " + INSTALL)
        n1.run("chmod 600 /etc/holdfast/node.key; holdfast setup renew cluster; " + INSTALL, says="and 600")

        n1.run("holdfast cert authority next; cp next/ca.* cluster/; holdfast setup renew cluster")
        n1.run(INSTALL, says="did not trust before")
        n1.run("sed -i 's/^metrics_listen.*/metrics_listen = 127.0.0.1:9000/' " + SETTINGS)
        n1.run("holdfast setup move cluster n1 10.79.0.1; holdfast setup install cluster/10.79.0.1.bundle",
               says="metrics_listen from 127.0.0.1:9000 to 10.79.0.1:7601")


def test_a_changed_password_of_a_user_is_reported():
    with Directory() as d:
        d.setup("create", "n1")
        (d.path / "users").mkdir()
        (d.path / "users/shop.password").write_text("first\n")
        expect("has changed" not in d.setup("renew"), "a note about a new user")
        (d.path / "users/shop.password").write_text("mine\n")
        d.setup("renew", says="shop.password has changed")
        expect('"first"' in d.text("users/shop.bundle.old") and '"mine"' in d.text("users/shop.bundle"), "the bundles")
        expect("has changed" not in d.setup("renew"), "a second note")


def test_install_sets_a_leader_priority_and_a_new_bundle_keeps_it() -> None:
    with Machines("n1") as m:
        m.run("holdfast setup create cluster n1")
        m.run("holdfast setup install cluster/client.bundle --leader-priority 1", status=2, says="the bundle of a node")
        for option, priority in ("--leader-priority 10", 10), ("--leader-priority 20", 20), ("", 20):
            m.run("ssh n1 sudo holdfast setup install - %s <cluster/n1.bundle" % option)
            m.on("n1", "holdfast status --output json", says='"leader_priority": %d' % priority)
            m.run("holdfast setup renew cluster")
