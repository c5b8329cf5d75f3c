"""Runs the commands of docs/operating/runbook.md, as written, after the incident that each heading describes.

A machine is a directory and two ports. systemd is reduced to the unit's command and its environment file, and a package
to its daemon. Each code block begins with a comment that names the machines on which it runs."""
import os
import re
import shutil
import signal
import subprocess

from cli import answer, holdfast
from cluster import BUILD, HOLDFASTD, TOP, Cluster, Node, expect, free_ports, wait_for
from members import members, voters
from stock import read, write
from releases import release_prefix
from test_disk import SmallDisks, fill
from test_upgrade import refusal

RUNBOOK = read(os.path.join(TOP, "docs", "operating", "runbook.md")).decode()
PAGE = dict(re.findall(r"^## (.*)\n((?:(?!## ).*\n)*)", RUNBOOK, re.MULTILINE))
BLOCK = re.compile(r"^ *```sh\n(.*?)^ *```$", re.MULTILINE | re.DOTALL)
OWN_VARIABLE = b"HOLDFAST_MAX_ARGS=5000"  # The operator's own line in holdfast.env, without a line end.


def commands_of(heading):
    """Pairs of a machine's number and a command, in the order in which an operator types them."""
    for block in BLOCK.findall(PAGE[heading]):
        comment, *lines = [line.strip() for line in block.replace("\\\n", "").splitlines()]
        expect(re.fullmatch(r"# On (any machine|n\d(, n\d)*):", comment), "a block of '%s' names no machine: %s", heading, comment)
        for number in re.findall(r"\d", comment) or ["1"]:
            yield from ((int(number), line) for line in lines)


class Machine(Node):
    def set_up(self, program):
        settings = dict(self.cluster.settings, node_id=self.id, listen=self.address(), members=self.cluster.members())
        write(self.dir + ".conf", "".join("%s = %s\n" % (name.replace("-", "_"), value) for name, value in settings.items()).encode())
        write(self.dir + ".env", OWN_VARIABLE)
        os.chmod(self.dir + ".env", 0o644)
        os.symlink(program, self.dir + ".program")

    def arguments(self):
        variables = read(self.dir + ".env").decode().split()
        return ["env", *variables, self.dir + ".program", "--config", self.dir + ".conf", "--data-dir", self.dir]

    def systemctl(self, verb):
        if verb != "start":
            self.kill(signal.SIGTERM)
        if verb != "stop":
            self.port = int(re.search(rb"^listen = .*:(\d+)", read(self.dir + ".conf"), re.MULTILINE)[1])
            self.start()
            self.id = int(wait_for(self.info, 20, "%s to answer" % self.name)["node_id"])

    def check_variables(self):
        text, mode = read(self.dir + ".env"), os.stat(self.dir + ".env").st_mode
        expect(OWN_VARIABLE in text.splitlines(), "the operator's variable is gone: %s", text)
        expect(b"TOKEN" not in text or mode & 0o077 == 0, "a token in a file with mode %o", mode)

    def lose(self):
        self.kill()
        shutil.rmtree(self.dir)
        os.mkdir(self.dir)


class Site(Cluster):
    program = HOLDFASTD

    def make_nodes(self, n):
        ports = free_ports(4 * n)
        names = ["%s%d:%d" % (host, i + 1, port) for host in "nm" for port in (7401, 7501) for i in range(n)]
        self.words = {name: "127.0.0.1:%d" % port for name, port in zip(names, ports)}
        self.words.update({"/srv/new/holdfast.deb": HOLDFASTD, "/srv/old/holdfast.deb": self.program, "/srv": self.dir})
        return [Machine(self, i + 1, ports[i], ports[n + i]) for i in range(n)]

    def start(self):
        for n in self.nodes:
            n.set_up(self.program)
        super().start()
        self.nodes[0].call("MSET", "jobs:1", "a", "cache:1", "b")
        return self

    def type(self, node, line):
        if re.fullmatch(r"systemctl (start|stop|restart)( --no-block)? holdfast", line):
            return node.systemctl(line.split()[1])
        line = re.sub(r"^dpkg -i (.*)", r"install \1 %s.program" % node.dir, line)
        words = {"/var/lib/holdfast": node.dir, "/etc/holdfast/holdfast": node.dir,
                 "journalctl -u holdfast": "cat " + node.log, **self.words}
        line = re.sub("|".join(map(re.escape, words)), lambda found: words[found[0]], line)
        patient = 'holdfast() { "%s/holdfast" --timeout 30 "$@"; }; ' % BUILD
        done = subprocess.run(["bash", "-ec", patient + line], env=dict(os.environ, HOLDFAST_NODES=self.addresses()), cwd=self.dir,
                              stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=180)
        return expect(done.returncode == 0, "%s: %s", line, done.stdout + done.stderr)

    def follow(self, heading):
        commands = list(commands_of(heading))
        expect(commands, "'%s' has no commands", heading)
        for number, line in commands:
            node = self.nodes[number - 1]
            self.type(node, line)
            node.check_variables()
        expect(not any(b"JOIN" in read(n.dir + ".env") for n in self.nodes), "settings for joining are left")
        wait_for(lambda: len(voters(self.wait_ready())) == 3 and answer(self, "status", status=None)["well"], 20, "all to be well")
        expect(all(n.call("GET", "jobs:1") == b"a" and n.call("INCR", "after") for n in self.nodes), "the data")


def test_every_heading_is_followed():
    untried = [h for h, text in PAGE.items() if BLOCK.search(text) and 'follow("%s")' % h not in read(__file__).decode()]
    expect(len(PAGE) > 7 and not untried, "no test follows %s", untried)


def test_one_node():
    with Site() as c:
        c.nodes[2].lose()
        holdfast(c, "status", status=None, says="holdfast member replace n3")
        c.follow("One node is lost")
        c.nodes[2].systemctl("restart")
        expect(voters(c.wait_ready()) == [1, 2, 4], "it starts again with its old settings")


def test_most_nodes():
    with Site() as c:
        c.nodes[1].lose()
        c.wait_ready().call("SET", "last", 1)
        c.nodes[2].lose()
        wait_for(lambda: "holdfast recover plan" in holdfast(c, "check", "--quick", status=None), 10, "the advice")
        c.follow("Most nodes are lost")
        expect(c.nodes[2].call("GET", "last") == b"1", "the last write")


def test_all_nodes():
    with Site() as c:
        c.follow("Backups")
        for n in c.nodes:
            n.lose()
        c.follow("All nodes are lost")


class SmallSite(Site, SmallDisks):
    pass


def test_a_full_disk():
    with SmallSite(segment_bytes="256k", disk_reserve_bytes="1m") as c:
        for n in c.nodes:
            os.rename(fill(n), n.dir + "/state.db.damaged-7")
        wait_for(lambda: "MISCONF" in refusal(c.nodes[0], "SET", "k", 1), 20, "writes to be refused")
        c.follow("A disk is full")


def test_new_addresses():
    with Site() as c:
        c.follow("Addresses change")
        listed = [m["peer_address"].decode() for m in members(c.wait_leader()).values()]
        expect(listed == [c.words["m%d:7501" % i] for i in (1, 2, 3)], "the cluster looks for them at %s", listed)


def test_a_wrong_delete():
    with Site() as c:
        c.follow("Backups")
        c.nodes[0].call("SET", "jobs:2", "after the backup")
        c.wait_same_state()
        c.nodes[1].call("FLUSHALL")
        c.words["4711"] = re.search(r"after index (\d+): FLUSHALL", c.nodes[1].log_text())[1]
        c.follow("Keys were deleted by mistake")
        expect(c.nodes[0].call("MGET", "jobs:2", "cache:1") == [b"after the backup", None], "what came back")


def test_a_bad_upgrade():
    class OldSite(Site):
        program = release_prefix("0.1")[-1]

    with OldSite() as c:
        c.follow("An upgrade goes wrong")
        os.rename(c.dir + "/before-upgrade.db", c.dir + "/backup.db")
        for n in c.nodes:
            expect(n.info()["holdfast_version"] == "0.1.0", "%s did not go back", n)
            n.lose()
        c.follow("All nodes are lost")
