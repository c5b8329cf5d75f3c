"""Three machines of machines.py that run the package's unit, with stand-ins for systemctl, journalctl and dpkg.

Machine 1 has the address of the name n1, and can move to that of m1 or p1."""
import re
import shlex
from pathlib import Path

from cluster import HARNESS, TOP
from hosts.machines import Machines

NUMBERS = (1, 2, 3)
PREFIXES = "nmp"


class PackagedSite(Machines):
    shared_at, working_directory, programs, umask = "/srv", "/root", "/usr/local/bin", 0o022
    tools = Machines.tools | {
        "journalctl": "exec cat /run/journal",
        "dpkg": f'to={programs}/holdfastd; [ -e /run/installed ] || umount -l $to; >/run/installed; install "$2" $to',
    }

    def __init__(self) -> None:
        super().__init__(*(f"n{i}" for i in NUMBERS))
        self.prefix = "n"  # Of the machines' current names.

    def __exit__(self, *how: object) -> None:
        with self.stack:
            for name, machine in self.by_name.items() if any(how) else ():
                lines = machine.run("journalctl | tail").splitlines()
                print(f"    --- last lines of {name}", *lines, sep="\n    ")

    def start(self) -> None:
        super().start()
        self.machines = {i: self.by_name[f"n{i}"] for i in NUMBERS}
        self.add_tool("systemctl", Path(HARNESS, "hosts/fake_systemctl.py").read_text(encoding="utf-8"))
        words = {"SETTINGS_DIR": "/etc/holdfast", "NODE": "holdfast", "CMAKE_INSTALL_FULL_BINDIR": self.programs}
        template = Path(TOP, "deploy/holdfast.service.in").read_text(encoding="utf-8")
        unit = re.sub(r"@([A-Z_]+)@", lambda found: words.get(found[1], ""), template)
        for machine in self.by_name.values():
            machine.run(f"""mkdir -p /run/systemd/system /usr/local/etc; mount --bind /etc /usr/local/etc
                touch /run/journal; echo {shlex.quote(unit)} >/etc/holdfast.service""")

    def hosts_file(self, name: str) -> str:
        lines = (f"10.79.{k}.{i} {prefix}{i}\n" for k, prefix in enumerate(PREFIXES) for i in NUMBERS)
        return "127.0.0.1 localhost\n" + "".join(lines)

    def move(self) -> None:
        """Gives every machine its next name and address, and takes the old address away."""
        k = PREFIXES.index(self.prefix) + 1
        for i, machine in self.machines.items():
            machine.ip("address flush dev eth0", f"address add 10.79.{k}.{i}/16 dev eth0")
            self.by_name[f"{PREFIXES[k]}{i}"] = self.by_name.pop(f"{self.prefix}{i}")
        self.prefix = PREFIXES[k]
