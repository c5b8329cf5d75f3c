#!/usr/bin/python3
"""detour.py - packets that come late, and so after others that were sent after them. Of those that arrive in a network
namespace nftables sends some round by a device that ends in a process here, which holds each for a time of its own and
hands it back. The rest goes straight on. What TCP makes of that is the kernel's own. Needs root.

Run by itself it is that process, in the namespace where it is started."""
import fcntl
import heapq
import os
import random
import select
import struct
import subprocess
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from cluster import SEED, Unavailable, die_with_parent
from faults.network import need_nftables, run

DEVICE, OWN_ADDRESS, FAR_ADDRESS = "detour", "10.79.0.1/24", "10.79.0.2"
# Well above the time between two packets of one connection, well below an election.
LATE_S = 0.03
PACKET_BYTES_MAX = 65535
# From linux/if_tun.h.
TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x0001, 0x1000
# It gives back what this machine sent to itself, which the kernel takes from no device unless told to.
TAKES_ALL = {"route_localnet": 1, "accept_local": 1, "rp_filter": 0}
TABLE = """
table ip late {
  chain in {
    type filter hook input priority 0;
    %s
  }
}
"""


class Detour:
    """While it is open, of the packets that arrive in a namespace and are one of `which`, in nftables' words, so many of a
    thousand come late. prefix: of a command line, to execute the rest in that namespace."""

    def __init__(self, which, per_thousand, prefix=()):
        self.prefix = prefix
        rule = 'iifname != "%s" %%s numgen random mod 1000 < %d dup to %s device "%s" drop' % (DEVICE, per_thousand, FAR_ADDRESS, DEVICE)
        self.table = TABLE % "\n    ".join(rule % packets for packets in which)

    def __enter__(self):
        need_nftables(self.prefix)
        self.process = subprocess.Popen([*self.prefix, sys.executable, os.path.abspath(__file__)], stdout=subprocess.PIPE,
                                        stderr=subprocess.STDOUT, text=True, preexec_fn=die_with_parent)
        try:
            said = self.process.stdout.readline().strip()
            if said != "ready":
                raise Unavailable("no device for late packets: %s" % said)
            run(*self.prefix, "nft", "-f", "-", text=self.table)
        except BaseException:
            self.end_process()
            raise
        return self

    def __exit__(self, *unused):
        """What it still holds is lost."""
        run(*self.prefix, "nft", "delete", "table", "ip", "late")
        self.end_process()

    def end_process(self):
        self.process.kill()
        self.process.wait()
        self.process.stdout.close()


def make_device():
    device = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", DEVICE.encode(), IFF_TUN | IFF_NO_PI))
    for name, value in TAKES_ALL.items():
        with open("/proc/sys/net/ipv4/conf/%s/%s" % (DEVICE, name), "w", encoding="ascii") as f:
            f.write("%d\n" % value)
    run("ip", "addr", "add", OWN_ADDRESS, "dev", DEVICE)
    run("ip", "link", "set", DEVICE, "up", "mtu", str(PACKET_BYTES_MAX))
    return device


def hold_back(device, chance):
    held = []  # (when it goes on, packet)
    while True:
        left = max(0, held[0][0] - time.monotonic()) if held else None
        if select.select([device], [], [], left)[0]:
            heapq.heappush(held, (time.monotonic() + chance.random() * LATE_S, os.read(device, PACKET_BYTES_MAX)))
        while held and held[0][0] <= time.monotonic():
            os.write(device, heapq.heappop(held)[1])


def main():
    try:
        device = make_device()
    except (OSError, Unavailable) as e:
        sys.exit(str(e))
    print("ready", flush=True)
    hold_back(device, random.Random(SEED))


if __name__ == "__main__":
    main()
