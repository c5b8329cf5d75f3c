#!/usr/bin/python3
"""secure.py - what TLS and a password cost: SET and GET by redis-benchmark, at the leader of three nodes (with TLS between
them, too) and at one Redis with appendfsync always. The four take turns, so that a change of the machine's mood hits all.
HOLDFAST_BUILD names another build, TMPDIR the disk."""
import argparse
import collections
import contextlib
import csv
import shlex
import statistics
import tempfile
from collections.abc import Iterator

import sides
from certs import Authority, run
from cluster import Cluster, free_ports, wait_for

PASSWORD = "only-for-this-benchmark"
WARM_REQUESTS = 3000
COMMANDS = ("SET", "GET")


def way_to(port: int, authority: Authority | None) -> list[str]:
    """Options of redis-cli and redis-benchmark."""
    return ["-p", str(port)] + (["--tls", "--cacert", authority.ca, "-a", PASSWORD] if authority else [])


def says(way: list[str], command: str, words: str) -> bool:
    return words in run("redis-cli", *way, *command.split(), status=None)


@contextlib.contextmanager
def holdfast(authority: Authority | None) -> Iterator[list[str]]:
    with contextlib.closing(Cluster(tls_only="yes", peer_tls="require", requirepass=PASSWORD) if authority else Cluster()) as c:
        for n in c.nodes:
            n.start(**(authority.settings(authority.node(n.id)) if authority else {}))
        ways = [way_to(n.port, authority) for n in c.nodes]
        wait_for(lambda: all(says(way, "SET k v", "OK") for way in ways), 10, "three nodes")
        sides.wait_for_spares(c)
        yield wait_for(lambda: next((way for way in ways if says(way, "INFO holdfast", "role:leader")), None), 10, "a leader")


@contextlib.contextmanager
def redis(authority: Authority | None) -> Iterator[list[str]]:
    port, = free_ports(1)
    line = "redis-server" + sides.DURABLE % (0 if authority else port)
    if authority:
        line += " --tls-port {0} --tls-cert-file {1}.crt --tls-key-file {1}.key --tls-auth-clients no --requirepass {2}".format(
            port, shlex.quote(authority.node(1)), PASSWORD)
    with sides.running([line]):
        wait_for(lambda: says(way_to(port, authority), "SET k v", "OK"), 10, "Redis")
        yield way_to(port, authority)


def per_second(way: list[str], command: str, n: int, args: argparse.Namespace) -> float:
    said = run("redis-benchmark", *way, "-t", command, "-n", n, "-c", args.clients, "-P", args.pipeline, "-d", 100, "-r", 1000, "--csv")
    return next(float(row[1]) for row in csv.reader(said.splitlines()) if row[:1] == [command])


def measure(authority: Authority, args: argparse.Namespace) -> dict[tuple[str, str, bool], list[float]]:
    rates = collections.defaultdict(list)
    for server, locked in [(s, locked) for s in (holdfast, redis) for locked in (False, True)] * args.rounds:
        with server(authority if locked else None) as way:
            for command in COMMANDS:
                warm = per_second(way, command, WARM_REQUESTS * args.pipeline, args)
                n = int(max([warm, *rates[server.__name__, command, False]]) * args.seconds)  # Of a few, handshakes would take most.
                rates[server.__name__, command, locked].append(per_second(way, command, n, args))
    return rates


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=sides.count, default=3)
    parser.add_argument("--seconds", type=float, default=2, help="of one plain measurement, about")
    parser.add_argument("--clients", type=sides.count, default=50)
    parser.add_argument("--pipeline", type=sides.count, default=1)
    args = parser.parse_args()
    sides.prepare()
    with tempfile.TemporaryDirectory() as folder:
        rates = measure(Authority(folder), args)
    print("Requests a second, median (least to most) of %d; %d clients, pipelines of %d, 100 bytes.\n" % (args.rounds, args.clients, args.pipeline))
    print("| | plain | TLS and password | ratio |\n| --- | --- | --- | --- |")
    for command in COMMANDS:
        median = {(name, locked): statistics.median(r) for (name, of, locked), r in rates.items() if of == command}
        for name in "holdfast", "redis":
            cells = ["%.0f (%.0f to %.0f)" % (statistics.median(r), min(r), max(r)) for r in (rates[name, command, False], rates[name, command, True])]
            print("| %s, %s | %s | %s | %.2f |" % (command, name, *cells, median[name, True] / median[name, False]))
        print("| %s, holdfast / redis | %.2f | %.2f | |" % (command, *(median["holdfast", x] / median["redis", x] for x in (False, True))))


if __name__ == "__main__":
    main()
