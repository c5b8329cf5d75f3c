#!/usr/bin/python3
"""Runs the cases of contract.txt against clients. README.md is the guide.

HOLDFAST_CLIENT selects the clients of the last release, by its version, or of another build directory."""
import argparse
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "harness"))
import clients  # noqa: E402
import releases  # noqa: E402
import suite  # noqa: E402


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*", metavar="CLIENT",
                        help=f"{', '.join(clients.BY_NAME)} or mixed (default: the first six and mixed)")
    parser.add_argument("-k", dest="part", default="", metavar="TEXT", help="run only the cases whose name has TEXT")
    parser.add_argument("--release", choices=[releases.LAST], help="use a node of this release")
    parser.add_argument("--round-trip", type=float, default=0, metavar="MS",
                        help="connect with TLS and a password, over a link with this round trip; needs root")
    parser.add_argument("--loss", type=float, default=0, metavar="PERCENT",
                        help="connect over such a link, which loses this share of the packets in each direction")
    given = parser.parse_args()
    link = suite.Link(given.round_trip, given.loss / 100) if given.round_trip or given.loss else None
    if link and given.release:
        parser.error("--release cannot be combined with --round-trip or --loss")
    names = given.names or [*(client.name for client in clients.USUAL), "mixed"]
    for name in set(names) - {*clients.BY_NAME, "mixed"}:
        parser.error(f"unknown client {name!r}")
    total = suite.Report()
    for name in names:
        report = suite.run(name, given.release, given.part, link)
        print(f"{name}: {report}", flush=True)
        total.n_passed += report.n_passed
        total.failures += report.failures
        total.skips += report.skips
    print(total.summary())
    return 0 if total.is_success() else 1


if __name__ == "__main__":
    sys.exit(main())
