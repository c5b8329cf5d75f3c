"""sides.py - the servers that are compared, each on loopback and on the disk of TMPDIR, and one measurement of one of them."""
import argparse
import contextlib
import dataclasses
import glob
import http.client
import json
import os
import resource
import signal
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "..", "harness"))
from cluster import BUILD, IMPATIENT, TOP, Cluster, die_with_parent, free_ports, wait_for  # noqa: E402
from wire import Wire  # noqa: E402

DRIVER = os.path.join(BUILD, "bench_driver")
COMPILE = [*os.environ.get("CC", "cc").split(), "-std=gnu23", "-O2", "-Wall", "-D_GNU_SOURCE", "-I", TOP]
Figures = dict[str, float]


def prepare() -> None:
    """Packages, the driver, and Holdfast unless HOLDFAST_BUILD names a build."""
    steps = [[TOP + "/deploy/install", "build", "bench"]]
    if "HOLDFAST_BUILD" not in os.environ:
        steps += [["cmake", "-S", TOP, "--preset", "release", "-B", BUILD], ["cmake", "--build", BUILD]]
    steps += [[*COMPILE, "-o", DRIVER, *glob.glob(HERE + "/driver*.c"), "-lnghttp2"]]
    for step in steps:
        subprocess.run(step, check=True, stdout=sys.stderr)
    if subprocess.check_output(["stat", "-f", "-c", "%T", tempfile.gettempdir()], text=True).strip() in ("tmpfs", "ramfs"):
        tempfile.tempdir = BUILD  # A sync must reach a disk.
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)


def count(text: str) -> int:
    """An argument."""
    if not text.isdigit() or int(text) < 1:
        raise argparse.ArgumentTypeError("'%s' is no whole number of 1 or more" % text)
    return int(text)


def words_of(path: str) -> list[str]:
    with open(path) as f:
        return f.read().split()


def disk_bytes() -> float:
    """Written to the device, by anybody: a file system's journal counts, too."""
    device = os.stat(tempfile.gettempdir()).st_dev
    path = "/sys/dev/block/%d:%d/stat" % (os.major(device), os.minor(device))
    return 512 * int(words_of(path)[6]) if os.path.exists(path) else float("nan")


def cpu_us_of(pid: int) -> float:
    return sum(int(n) for n in words_of("/proc/%d/stat" % pid)[13:17]) * 1e6 / os.sysconf("SC_CLK_TCK")


def scheduled_us(pid: int, thread: object = "*") -> float:
    """The CPU time of the running threads, or of one. It is much more precise than that of cpu_us_of()."""
    total = 0
    for path in glob.glob("/proc/%d/task/%s/schedstat" % (pid, thread)):
        with contextlib.suppress(OSError):
            total += int(words_of(path)[0])
    return total / 1000


def resident_mib(pid: int) -> float:
    return int(words_of("/proc/%d/statm" % pid)[1]) * resource.getpagesize() / (1 << 20)


def percentile(values: list[float], part: float) -> float:
    return sorted(values)[int(part * (len(values) - 1))] if values else float("nan")


def wait_merged(c: Cluster, bytes_left: int = 0) -> None:
    wait_for(lambda: all(int(n.info()["dirty_bytes"]) <= bytes_left for n in c.up()), 3600, "the merges to finish")


@dataclasses.dataclass
class Side:
    dialect: str
    pids: Callable[[], list[int]]
    ports: Callable[[], list[int]]  # The leader's first.
    cluster: Cluster | None = None

    def cpu_us(self) -> float:
        return sum(map(cpu_us_of, self.pids()))

    def leader_pid(self) -> int:
        """The process whose command line names the leader's port."""
        if self.cluster:
            return self.cluster.wait_leader().process.pid
        port = ":%d" % self.ports()[0]
        return next(pid for pid in self.pids() if port in " ".join(words_of("/proc/%d/cmdline" % pid)))

    def load(self, work: str, clients: int, pipeline: int, keys: int, seconds: float, at: slice = slice(1)) -> list[str]:
        return [DRIVER, self.dialect, work, *map(str, (clients, pipeline, keys, seconds, *self.ports()[at]))]

    def measure(self, line: list[str]) -> Figures:
        cpu, disk = self.cpu_us(), disk_bytes()
        found = json.loads(subprocess.check_output(line))
        done = max(found["done"], 1)
        return dict(found, cpu=(self.cpu_us() - cpu) / done, disk=(disk_bytes() - disk) / done, mib=sum(map(resident_mib, self.pids())))

    def fill(self, keys: int) -> Figures:
        return self.measure(self.load("fill", *((256, 1) if self.dialect == "etcd" else (8, 128)), keys, 86400))


@contextlib.contextmanager
def running(lines: list[str]) -> Iterator[Callable[[], list[int]]]:
    with contextlib.ExitStack() as stack:
        pids = []
        for line in lines:
            folder = stack.enter_context(tempfile.TemporaryDirectory(ignore_cleanup_errors=True))
            pids.append(stack.enter_context(subprocess.Popen(
                ["sh", "-c", "exec " + line], cwd=folder, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
                preexec_fn=die_with_parent, process_group=0)).pid)
            stack.callback(os.killpg, pids[-1], signal.SIGKILL)
        yield lambda: pids


def wait_for_spares(c: Cluster) -> None:
    wait_for(lambda: len(glob.glob(c.dir + "/*/spare-0*")) >= 2 * len(c.nodes), 60, "the files that new nodes prepare for their logs")


def wear_in(side: Side, keys: int) -> None:
    """Until a log is cut for the first time, it has no old files to use again, and writes zeros into new ones."""
    wait_for(lambda: side.fill(keys) and all(int(n.info()["first_index"]) > 1 for n in side.cluster.up()), 600, "the logs to be cut")


@contextlib.contextmanager
def holdfast(**settings: str) -> Iterator[Side]:
    with Cluster(**dict(IMPATIENT, tcp_backlog=2048, **settings)) as c:
        wait_for_spares(c)
        yield Side("resp", lambda: [n.process.pid for n in c.up()], lambda: [n.port for n in [c.wait_leader()] + c.followers()], c)


DURABLE = " --bind 127.0.0.1 --port %d --save '' --appendonly yes --appendfsync always --tcp-backlog 2048 --repl-diskless-sync-delay 0"


@contextlib.contextmanager
def redis() -> Iterator[Side]:
    port, = free_ports(1)
    with running(["redis-server" + DURABLE % port]) as pids:
        wait_for(lambda: Wire(port).call("PING"), 20, "Redis")
        yield Side("resp", pids, lambda: [port])


@contextlib.contextmanager
def valkey() -> Iterator[Side]:
    ports = free_ports(3)
    with running(["valkey-server" + DURABLE % p + (p != ports[0]) * (" --replicaof 127.0.0.1 %d" % ports[0]) for p in ports]) as pids:
        wait_for(lambda: Wire(ports[0]).pipeline([("SET", "k", 1), ("WAITAOF", 1, 2, 2000)])[1] == [1, 2], 20, "Valkey's replicas")
        yield Side("waitaof", pids, lambda: ports)


def etcd_leads(port: int) -> bool:
    with contextlib.suppress(OSError), contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=10)) as web:
        web.request("GET", "/metrics")
        return b"\netcd_server_is_leader 1" in web.getresponse().read()
    return False


@contextlib.contextmanager
def etcd(links: dict[int, int] | None = None) -> Iterator[Side]:
    """`links` maps the port that each member advertises to its peers to the port on which it listens."""
    links = links or {port: port for port in free_ports(3)}
    ports, url = free_ports(len(links)), "http://127.0.0.1:"
    line = ("etcd --name n{0} --listen-client-urls {url}{1} --advertise-client-urls {url}{1} --listen-peer-urls {url}{2}"
            " --initial-advertise-peer-urls {url}{0} --initial-cluster " + ",".join(f"n{link}={url}{link}" for link in links))

    def leader_first() -> list[int]:
        leader = wait_for(lambda: next(filter(etcd_leads, ports), None), 20, "etcd's leader")
        return sorted(ports, key=lambda port: port != leader)

    with running([line.format(link, port, links[link], url=url) for link, port in zip(links, ports)]) as pids:
        yield Side("etcd", pids, leader_first)
