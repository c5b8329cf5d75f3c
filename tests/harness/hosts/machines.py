"""Machines for the tests of `holdfast setup`. Each has its own network, processes and root file system, and no systemd.

The root is a private overlay of this machine's, with the built programs in /opt/holdfast. If HOLDFAST_TREE names a
Debian tree with the packages, lua5.4 and redis-tools installed, that tree is the root instead. Needs root."""
import os
import shlex
import shutil
import subprocess
import tempfile

from cluster import BUILD, BUSY, PATIENCE, TOP, Unavailable, die_with_parent, expect
from faults.network import leave_network, return_to, run

TREE = os.environ.get("HOLDFAST_TREE")
WORKSTATION = "workstation"
HOME = "/home/admin"  # The same directory on all machines, and the working directory of all commands.

BOOT = """
mount -t tmpfs tmpfs "$base"; cd "$base"; mkdir upper work root
mount -t overlay overlay -o "lowerdir=$tree,upperdir=upper,workdir=work" root
mount --rbind /dev root/dev; mount -t proc proc root/proc; mount -t tmpfs -o mode=755 tmpfs root/run
mkdir -p "root$home"; mount --bind "$shared" "root$home"
if [ "$tree" = / ]; then
    rm -rf root/etc/holdfast root/usr/local/etc/holdfast root/var/lib/holdfast* root/var/log/holdfast*
    mkdir -p root/opt/holdfast/lua root/etc/holdfast; mount --bind "$build/lua" root/opt/holdfast/lua
    for program in holdfast holdfastd; do touch root/opt/holdfast/$program; mount --bind "$build/$program" root/opt/holdfast/$program; done
    cp "$top/deploy/holdfast.conf" root/etc/holdfast/
    echo HOLDFAST_SEGMENT_BYTES=1m | tee root/etc/holdfast/holdfast{,-7401,-7402,-7403}.env >/dev/null
    grep -q ^holdfast: root/etc/passwd || { echo holdfast:x:901:901::/:/bin/false >>root/etc/passwd; echo holdfast:x:901: >>root/etc/group; }
fi
rm -f root/etc/hosts root/etc/nsswitch.conf
printf '%s\\n' 'passwd: files' 'group: files' 'hosts: files' >root/etc/nsswitch.conf
printf '%s' "$hosts" >root/etc/hosts
echo; exec cat
"""


class Machines:
    """Runs shell commands on a workstation, where `ssh NAME COMMAND` reaches the machines. As on Debian, a machine's
    own name resolves to 127.0.1.1. Machine number N has the addresses 10.79.0.N and fd79::N."""

    def __init__(self, *names: str):
        self.names = [*names, WORKSTATION]
        self.anchors: dict[str, subprocess.Popen[bytes]] = {}
        self.boots = 0

    def __enter__(self) -> "Machines":
        self.outside = leave_network()
        self.dir = tempfile.mkdtemp(prefix="holdfast-machines-")
        self.shared = self.dir + "/shared"
        try:
            os.mkdir(self.shared)
            os.mkdir(self.dir + "/base")
            run("ip", "link", "add", "switch", "up", "type", "bridge", on_error=Unavailable)
            for name in self.names:
                self.boot(name)
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *how: object) -> None:
        for name in list(self.anchors):
            self.destroy(name)
        return_to(self.outside)
        shutil.rmtree(self.dir)

    def boot(self, name: str) -> None:
        """Starts the machine with the packages freshly installed."""
        hosts = "127.0.0.1 localhost\n" + "".join(
            "%s %s\n" % ("127.0.1.1" if other == name else "10.79.0.%d" % i, other) for i, other in enumerate(self.names, 1))
        variables = dict(base=self.dir + "/base", tree=TREE or "/", home=HOME, shared=self.shared, build=os.path.abspath(BUILD), top=TOP, hosts=hosts)
        anchor = subprocess.Popen(["unshare", "--net", "--mount", "--pid", "--kill-child", "bash", "-ec", BOOT], env=dict(os.environ, **variables),
                                  stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, preexec_fn=die_with_parent, umask=0o022)
        self.anchors[name] = anchor
        said = anchor.stdout.readline()
        if said != b"\n":
            raise Unavailable("cannot create a machine: %s" % said.decode().strip())
        self.boots += 1
        link, number = "m%d" % self.boots, self.names.index(name) + 1
        run("ip", "link", "add", link, "up", "master", "switch", "type", "veth",
            "peer", "name", "eth0", "address", "02:00:00:00:00:%02x" % number, "netns", str(anchor.pid))
        run("nsenter", "-t", str(anchor.pid), "-n", "ip", "-batch", "-",
            text="link set lo up\nlink set eth0 up\naddr add 10.79.0.%d/24 dev eth0\naddr add fd79::%d/64 dev eth0 nodad\n" % (number, number))

    def destroy(self, name: str) -> None:
        """Ends the machine's first process, and with it all its processes and files."""
        self.anchors.pop(name).communicate()

    def reinstall(self, name: str) -> None:
        self.destroy(name)
        self.boot(name)

    def rename(self, old: str, new: str) -> None:
        self.run("for host in %s; do ssh $host \"sed -i 's/ %s$/ %s/' /etc/hosts\"; done" % (" ".join(self.anchors), old, new))
        self.names[self.names.index(old)] = new
        self.anchors[new] = self.anchors.pop(old)

    def enter(self, name: str) -> str:
        """The start of a shell command that runs the rest on the machine, as root."""
        pid = self.anchors[name].pid
        variables = ["HOME=/root", "PATH=/opt/holdfast:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"]
        variables += [] if TREE else ["LUA_PATH=/opt/holdfast/lua/?.lua", "LUA_CPATH=/opt/holdfast/lua/?.so"]
        variables += ["%s=%s" % item for item in os.environ.items() if item[0].endswith("SAN_OPTIONS")]
        return shlex.join(["nsenter", "-t", str(pid), "-n", "-m", "--pid=/proc/%d/ns/pid_for_children" % pid,
                           "chroot", self.dir + "/base/root", "env", "-i", "-C", HOME, *variables])

    def attempt(self, commands: str) -> subprocess.CompletedProcess[str]:
        cases = "".join('%s) %s bash -ec "$*";; ' % (name, self.enter(name)) for name in self.anchors)
        prelude = """ssh() { local host=$1; shift; [ "$1" != sudo ] || shift; case $host in %s *) return 255;; esac; }
            holdfast() { %s holdfast "$@"; }
            redis-cli() { %s REDISCLI_AUTH="$REDISCLI_AUTH" redis-cli -e "$@"; }
        """ % (cases, self.enter(WORKSTATION), self.enter(WORKSTATION))
        return subprocess.run(["bash", "-ec", prelude + commands], cwd=self.shared, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, timeout=120 * PATIENCE * BUSY, check=False, umask=0o077)

    def run(self, commands: str, status: int = 0, says: str = "") -> str:
        """Returns the output, which must contain `says`."""
        done = self.attempt(commands)
        expect(done.returncode == status and says in done.stdout, "%s: expected status %d and %r, got status %d:\n%s", commands, status, says,
               done.returncode, done.stdout)
        return done.stdout

    def on(self, name: str, commands: str, status: int = 0, says: str = "") -> str:
        return self.run("ssh %s %s" % (name, shlex.quote(commands)), status, says)
