"""packaged_site.py - three machines with the package's paths, user and unit, and a workstation that reaches them with ssh.

A machine is a set of network, mount and process namespaces, with its own /etc, /var, /run and /usr/local. All share /srv.
Machine 1 has the address of the name n1, and can move to that of m1 or p1. Needs root; nothing outlives the site."""
import contextlib
import os
import re
import shutil
import subprocess
import tempfile

from cluster import BUSY, HOLDFAST, HOLDFASTD, PATIENCE, TOP, Unavailable, die_with_parent, expect
from faults.network import own_network, run
from stock import read, write

NUMBERS = (1, 2, 3)
PREFIXES = "nmp"
WAIT_S = 60 * PATIENCE * BUSY
ETC = {
    "passwd": "root:x:0:0::/var/root:/bin/sh\nholdfast:x:961:961::/var/lib/holdfast:/usr/sbin/nologin\n",
    "group": "root:x:0:\nholdfast:x:961:\n",
    "nsswitch.conf": "passwd: files\ngroup: files\nhosts: files\n",
    "hosts": "127.0.0.1 localhost\n" + "".join("10.79.%d.%d %s%d\n" % (k, i, p, i) for k, p in enumerate(PREFIXES) for i in NUMBERS),
}
TOOLS = {
    "ssh": 'host=$1; shift; exec sh "/srv/enter-${host#?}" bash -ec "$*"',
    "scp": 'to=${@: -1}; for file in "${@:1:$#-1}"; do ssh "${to%:*}" "umask 077; cat >${to#*:}${file##*/}" <"$file"; done',
    "sudo": 'exec "$@"',
    "journalctl": "exec cat /var/log/journal",
    "dpkg": 'touch /run/installed; exec install "$2" /usr/local/bin/holdfastd',
}
MOUNTS = """cd "$0"
for name in etc var run; do mount --bind $name /$name; done
mount --bind ../srv /srv
mount --bind local /usr/local
echo; while read -r; do :; done"""


def unit_text():
    words = {"SETTINGS_DIR": "/etc/holdfast", "NODE": "holdfast", "CMAKE_INSTALL_FULL_BINDIR": "/usr/local/bin"}
    return re.sub(r"@([A-Z_]+)@", lambda found: words.get(found[1], ""), read(TOP + "/deploy/holdfast.service.in").decode())


class Machine:
    def __init__(self, site, name, namespaces):
        self.site, self.dir = site, os.path.join(site.dir, name)
        self.make_files()
        self.anchor = subprocess.Popen(["unshare", "--mount", *namespaces, "bash", "-ec", MOUNTS, self.dir], stdin=subprocess.PIPE,
                                       stdout=subprocess.PIPE, preexec_fn=die_with_parent)
        site.stack.callback(self.anchor.communicate)
        if self.anchor.stdout.readline() != b"\n":
            raise Unavailable("this user may not create namespaces")
        inside = ["--net", "--pid=/proc/%d/ns/pid_for_children" % self.anchor.pid] if namespaces else []
        self.enter = ["nsenter", "-t", str(self.anchor.pid), "--mount", *inside, "env", "--chdir=/var/root"]

    def make_files(self):
        for path in ("etc/holdfast", "var/lib", "var/log", "var/tmp", "var/root", "run/systemd/system", "local"):
            os.makedirs(os.path.join(self.dir, path))
        for name, text in {**ETC, "holdfast.service": unit_text()}.items():
            write(os.path.join(self.dir, "etc", name), text.encode())
        shutil.copy("/etc/ld.so.cache", self.dir + "/etc")
        shutil.copytree(self.site.dir + "/bin", self.dir + "/local/bin", copy_function=os.link)
        os.symlink("/etc", self.dir + "/local/etc")

    def run(self, script, status=0, says=""):
        """Runs a script as root, and returns its output. It must exit with `status` (None: any), and print `says`."""
        kept = {name: value for name, value in os.environ.items() if name.endswith("SAN_OPTIONS")}
        done = subprocess.run([*self.enter, "bash", "-ec", script], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, errors="replace", timeout=WAIT_S, check=False,
                              env=dict(kept, PATH="/usr/local/bin:/usr/bin:/usr/sbin", HOME="/var/root", **self.site.variables))
        expect(status in (None, done.returncode) and says in done.stdout, "%s\nexited with %d: %s", script, done.returncode, done.stdout)
        return done.stdout

    def journal(self):
        path = self.dir + "/var/log/journal"
        return read(path).decode(errors="replace") if os.path.exists(path) else ""


class PackagedSite:
    def __init__(self):
        self.stack = contextlib.ExitStack()
        self.variables = {}  # The operator's environment, on all machines.
        self.prefix = "n"  # Of the machines' current names.
        self.machines = {}

    def __enter__(self):
        try:
            self.build()
            self.install()
        except BaseException as e:
            self.__exit__(type(e), e, None)
            raise
        return self

    def __exit__(self, kind, error, trace):
        for number, machine in self.machines.items() if error else ():
            print("    --- last lines of machine %d" % number, *machine.journal().splitlines()[-10:], sep="\n    ")
        self.stack.close()

    def install(self):
        """Configures and starts the cluster."""
        raise NotImplementedError

    def build(self):
        self.stack.callback(os.umask, os.umask(0o022))
        self.dir = self.stack.enter_context(tempfile.TemporaryDirectory(prefix="holdfast-test-"))
        self.stack.enter_context(own_network())
        self.make_programs()
        run("ip", "link", "add", "lan", "up", "type", "bridge", on_error=Unavailable)
        run("ip", "address", "add", "10.79.0.254/16", "dev", "lan")
        self.workstation = Machine(self, "workstation", [])
        for i in NUMBERS:
            machine = self.machines[i] = Machine(self, str(i), ["--net", "--pid", "--kill-child", "--mount-proc"])
            write("%s/srv/enter-%d" % (self.dir, i), ('exec %s "$@"' % " ".join(machine.enter)).encode())
            run("ip", "link", "add", "to%d" % i, "up", "master", "lan", "type", "veth", "peer", "eth0", "netns", str(machine.anchor.pid))
            machine.run("ip link set lo up; ip link set eth0 up; ip address add 10.79.0.%d/16 dev eth0" % i)

    def make_programs(self):
        for name in ("bin", "srv"):
            os.mkdir(os.path.join(self.dir, name))
        for name, path in (("holdfast", HOLDFAST), ("holdfastd", HOLDFASTD), ("systemctl", TOP + "/tests/harness/hosts/fake_systemctl.py")):
            shutil.copyfile(path, os.path.join(self.dir, "bin", name))
        for name, text in TOOLS.items():
            write(os.path.join(self.dir, "bin", name), b"#!/bin/bash -e\n" + text.encode())
        for name in os.listdir(self.dir + "/bin"):
            os.chmod(os.path.join(self.dir, "bin", name), 0o755)

    def move(self):
        """Gives every machine its next name and address, and takes the old address away."""
        k = PREFIXES.index(self.prefix) + 1
        self.prefix = PREFIXES[k]
        for i, machine in self.machines.items():
            machine.run("ip address flush dev eth0; ip address add 10.79.%d.%d/16 dev eth0" % (k, i))
