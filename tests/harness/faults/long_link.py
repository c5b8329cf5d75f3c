"""A link that delays and loses IP packets. A process copies the packets between two TUN devices.

Handshakes are delayed like any other packet, and the kernel's TCP recovers from the losses. Needs root."""
import collections
import contextlib
import fcntl
import os
import random
import select
import struct
import subprocess
import sys
import time
from collections.abc import Iterator

from cluster import HARNESS, SEED, Unavailable, die_with_parent, expect
from faults.detour import IFF_NO_PI, IFF_TUN, PACKET_BYTES_MAX, TUNSETIFF
from faults.network import Namespaces, run

NEAR_ADDRESSES, FAR_ADDRESSES = "10.80.%d.1", "10.80.%d.2"  # By the number of the link.
NEAR_ADDRESS = NEAR_ADDRESSES % 0
QUEUE_PACKETS = 10000  # A busy machine must not add losses of its own.


def open_device(name: str) -> int:
    try:
        device = os.open("/dev/net/tun", os.O_RDWR)
        fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", name.encode(), IFF_TUN | IFF_NO_PI))
    except OSError as error:
        raise Unavailable(f"cannot create a TUN device: {error}") from error
    return device


class FarEnd(Namespaces):
    relay: subprocess.Popen[str]

    def set_round_trip(self, ms: float) -> None:
        """Packets that are in flight keep their delay."""
        print(ms / 2000, file=self.relay.stdin, flush=True)
        assert self.relay.stdout
        expect(self.relay.stdout.readline() == "ok\n", "the relay of the link is not running")


@contextlib.contextmanager
def long_link(round_trip_ms: float, loss: float, number: int = 0) -> Iterator[FarEnd]:
    """Yields a new network namespace, whose only route leads over the link to the caller's namespace.

    The caller must be in a private namespace. `loss` is the share of packets that is lost in each direction.
    Each link of one namespace needs its own `number`."""
    near = f"near{number}"
    with contextlib.ExitStack() as stack:
        far = stack.enter_context(contextlib.closing(FarEnd()))
        devices = []
        for name in (near, "far"):
            devices.append(open_device(name))
            stack.callback(os.close, devices[-1])
        run("ip", "link", "set", "far", "netns", str(far.pid))
        run("ip", "link", "set", near, "up", "txqueuelen", str(QUEUE_PACKETS))
        run("ip", "address", "add", NEAR_ADDRESSES % number + "/24", "dev", near)
        far.ip("link set lo up", f"link set far up txqueuelen {QUEUE_PACKETS}",
               f"address add {FAR_ADDRESSES % number}/24 dev far", "route add default dev far")
        arguments = map(str, (*devices, loss, SEED))
        far.relay = stack.enter_context(subprocess.Popen([sys.executable, "-m", __name__, *arguments], cwd=HARNESS,
                                                         pass_fds=devices, stdin=subprocess.PIPE, text=True,
                                                         stdout=subprocess.PIPE, preexec_fn=die_with_parent))
        stack.callback(far.relay.kill)
        far.set_round_trip(round_trip_ms)
        yield far


def relay(near: int, far: int, loss: float, seed: int) -> None:
    """A line on standard input sets the delay of each direction, in seconds."""
    other_end = {near: far, far: near}
    rng = {near: random.Random(f"near {seed}"), far: random.Random(f"far {seed}")}
    in_flight: collections.deque[tuple[float, int, bytes]] = collections.deque()  # Arrival time, device and packet.
    delay_s = 0.0
    while True:
        wait_s = max(0, in_flight[0][0] - time.monotonic()) if in_flight else None
        for device in select.select([sys.stdin.fileno(), near, far], [], [], wait_s)[0]:
            if device not in other_end:
                delay_s = float(input())
                print("ok", flush=True)
                continue
            packet = os.read(device, PACKET_BYTES_MAX)
            if rng[device].random() >= loss:
                in_flight.append((time.monotonic() + delay_s, other_end[device], packet))
        while in_flight and in_flight[0][0] <= time.monotonic():
            os.write(*in_flight.popleft()[1:])


if __name__ == "__main__":
    relay(int(sys.argv[1]), int(sys.argv[2]), float(sys.argv[3]), int(sys.argv[4]))
