"""Machines with Holdfast installed, and a workstation that reaches them with ssh. Needs root.

Each machine has its own network, processes and root file system, and no systemd. The root is a private overlay of this
machine's, with the built programs. If HOLDFAST_TREE names a Debian tree that tests/package/run.sh has prepared,
that tree is the root instead."""
import contextlib
import os
import shlex
import subprocess
import tempfile
from pathlib import Path
from typing import TypeVar

from cluster import BUILD, BUSY, PATIENCE, TOP, expect
from faults.network import Namespaces, add_bridge, own_network

TREE = os.environ.get("HOLDFAST_TREE")
WORKSTATION = "workstation"
Self = TypeVar("Self", bound="Machines")

BOOT = """
mount -t tmpfs tmpfs "$dir/base"; cd "$dir/base"; mkdir upper work root
mount -t overlay overlay -o "lowerdir=$tree,upperdir=upper,workdir=work" root; cd root
empty() { mkdir -p "$1"; mount -t tmpfs -o mode=755 tmpfs "$1"; }
bind() { mkdir -p "$2"; mount --rbind "$1" "$2"; }
bind /dev dev; mount -t proc proc proc; empty run; empty root
bind "$dir/shared" ".$shared"; bind "$dir/tools" opt/tools
if [ "$tree" = / ]; then
    rm -rf etc/holdfast usr/local/etc/holdfast var/lib/holdfast* var/log/holdfast*
    empty ".$programs"; bind "$build/lua" opt/holdfast/lua
    for name in holdfast holdfastd; do touch ".$programs/$name"; mount --bind "$build/$name" ".$programs/$name"; done
    mkdir etc/holdfast; cp "$top/deploy/holdfast.conf" etc/holdfast/
    echo HOLDFAST_SEGMENT_BYTES=1m | tee etc/holdfast/holdfast{,-7401,-7402,-7403}.env >/dev/null
    if ! grep -q ^holdfast: etc/passwd; then
        echo holdfast:x:901:901::/:/bin/false >>etc/passwd; echo holdfast:x:901: >>etc/group
    fi
fi
rm -f etc/hosts etc/nsswitch.conf
printf '%s\\n' 'passwd: files' 'group: files' 'hosts: files' >etc/nsswitch.conf
printf '%s' "$hosts" >etc/hosts
"""


class Machine(Namespaces):
    def __init__(self, site: "Machines", name: str) -> None:
        self.site = site
        # The workstation must see the other machines' processes to enter their namespaces.
        processes = [] if name == WORKSTATION else ["--pid", "--kill-child"]
        super().__init__("--mount", *processes, boot=BOOT, dir=site.dir, tree=TREE or "/", shared=site.shared_at,
                         programs=site.programs, build=os.path.abspath(BUILD), top=TOP, hosts=site.hosts_file(name))

    def enter(self) -> list[str]:
        """The start of a command line that runs the rest on this machine, as root."""
        variables = {name: value for name, value in os.environ.items() if name.endswith("SAN_OPTIONS")}
        variables.update(self.site.variables, HOME="/root",
                         PATH="/opt/tools:/opt/holdfast:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin")
        if not TREE:
            variables.update(LUA_PATH="/opt/holdfast/lua/?.lua", LUA_CPATH="/opt/holdfast/lua/?.so")
        return [*self.prefix, "--mount", f"--pid=/proc/{self.pid}/ns/pid_for_children",
                "chroot", self.site.dir + "/base/root",
                "env", "-i", "-C", self.site.working_directory, *map("=".join, variables.items())]

    def run(self, script: str, status: int | None = 0, says: str = "") -> str:
        """Returns the output of the script, which must exit with `status` (None: any), and print `says`."""
        routes = [f"ENTER_{name}={shlex.join(machine.enter())}" for name, machine in self.site.by_name.items()]
        done = subprocess.run([*self.enter(), *routes, "bash", "-ec", script], stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, errors="replace",
                              timeout=120 * PATIENCE * BUSY, check=False, umask=self.site.umask)
        expect(status in (None, done.returncode) and says in done.stdout,
               "%s: expected status %s and %r, got status %d:\n%s", script, status, says, done.returncode, done.stdout)
        return done.stdout


class Machines:
    """Machine number N has the addresses 10.79.0.N and fd79::N."""
    shared_at = "/home/admin"  # Where all machines see the directory `shared`.
    working_directory = shared_at
    programs = "/opt/holdfast"
    umask = 0o077
    tools = {  # Shell scripts that replace these programs.
        "ssh": 'route=ENTER_$1; shift; eval "exec ${!route:?unknown host}" \'bash -ec "$*"\'',
        "scp": 'to=${@: -1}; for f in "${@:1:$#-1}"; do ssh "${to%:*}" "umask 077; cat >${to#*:}${f##*/}" <"$f"; done',
        "sudo": 'exec "$@"',
        "redis-cli": 'exec /usr/bin/redis-cli -e "$@"',
    }

    def __init__(self, *names: str) -> None:
        self.names = [*names, WORKSTATION]
        self.by_name: dict[str, Machine] = {}
        self.variables: dict[str, str] = {}  # The operator's environment, on all machines.
        self.stack = contextlib.ExitStack()

    def __enter__(self: Self) -> Self:
        try:
            self.start()
        except BaseException as error:
            self.__exit__(type(error), error, None)
            raise
        return self

    def __exit__(self, *how: object) -> None:
        self.stack.close()

    def start(self) -> None:
        self.stack.callback(os.umask, os.umask(0o022))
        self.stack.enter_context(own_network())
        self.dir = self.stack.enter_context(tempfile.TemporaryDirectory(prefix="holdfast-machines-"))
        self.shared = self.dir + "/shared"
        for name in ("base", "shared", "tools"):
            Path(self.dir, name).mkdir()
        for name, text in self.tools.items():
            self.add_tool(name, "#!/bin/bash -e\n" + text)
        add_bridge("switch")
        for name in self.names:
            self.boot(name)

    def add_tool(self, name: str, text: str) -> None:
        path = Path(self.dir, "tools", name)
        path.write_text(text, encoding="utf-8")
        path.chmod(0o755)

    def hosts_file(self, name: str) -> str:
        """As on Debian, a machine's own name resolves to 127.0.1.1."""
        return "127.0.0.1 localhost\n" + "".join(
            f"127.0.1.1 {name}\n" if other == name else f"10.79.0.{i} {other}\n"
            for i, other in enumerate(self.names, 1))

    def boot(self, name: str) -> None:
        """Starts the machine with the packages freshly installed."""
        machine = self.by_name[name] = Machine(self, name)
        self.stack.callback(machine.close)
        number = self.names.index(name) + 1
        machine.connect("switch", f"m{machine.pid}", "eth0", f"10.79.0.{number}/16")
        machine.ip(f"address add fd79::{number}/64 dev eth0 nodad")

    def reinstall(self, name: str) -> None:
        self.by_name[name].close()
        self.boot(name)

    def rename(self, old: str, new: str) -> None:
        for machine in self.by_name.values():
            machine.run(f"sed -i 's/ {old}$/ {new}/' /etc/hosts")
        self.names[self.names.index(old)] = new
        self.by_name[new] = self.by_name.pop(old)

    def on(self, name: str, script: str, status: int = 0, says: str = "") -> str:
        return self.by_name[name].run(script, status, says)

    def run(self, script: str, status: int = 0, says: str = "") -> str:
        return self.on(WORKSTATION, script, status, says)
