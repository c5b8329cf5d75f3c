"""Fetches the source of Debian 12's Redis, whose test suite redis_suite.py runs.

Debian 13 has Redis 8, whose suite tests commands that Holdfast does not claim to have. So the source comes from
Debian 12's archive on either release. apt runs with a list of sources and a state directory of its own, so it needs no
root and leaves the machine's configuration unchanged.
"""
import glob
import os
import subprocess
import sys
import tempfile

VERSION = "7.0.15"
RELEASE = "bookworm"
KEYRING = "/usr/share/keyrings/debian-archive-keyring.gpg"


def run(arguments: list[str], directory: str) -> str:
    done = subprocess.run(arguments, cwd=directory, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    if done.returncode != 0:
        sys.exit(f"{done.stdout}cannot fetch the source of Redis {VERSION}: '{' '.join(arguments)}' failed")
    return done.stdout


def archive_address() -> str:
    """Returns the address of the Debian archive that this machine uses."""
    addresses = run(["apt-get", "indextargets", "--format", "$(REPO_URI)", "Label: Debian"], "/").split()
    if not addresses:
        sys.exit("cannot fetch the source of Redis: apt knows no Debian archive; run 'apt-get update'")
    return addresses[0]


def download(directory: str) -> str:
    """Downloads the source package into an empty directory, and returns the path of Redis's own archive."""
    for name in ("lists/partial", "cache", "empty"):
        os.makedirs(os.path.join(directory, name))
    with open(os.path.join(directory, "sources.list"), "w", encoding="utf-8") as file:
        file.write(f"deb-src [signed-by={KEYRING}] {archive_address()} {RELEASE} main\n")
    places = {"Etc::SourceList": "sources.list", "Etc::SourceParts": "empty", "State::Lists": "lists", "Cache": "cache"}
    apt = ["apt-get", *(f"-oDir::{option}={directory}/{name}" for option, name in places.items())]
    run([*apt, "update", "--error-on=any"], directory)
    run([*apt, "source", "--download-only", "redis"], directory)
    archives = glob.glob(os.path.join(directory, f"redis_{VERSION}.orig.tar.*"))
    if not archives:
        sys.exit(f"Debian '{RELEASE}' no longer has Redis {VERSION}; update VERSION in {__file__}")
    return archives[0]


def fetch(cache: str) -> str:
    """Returns the directory of the source, which is downloaded unless the cache has it."""
    source = os.path.join(cache, f"redis-{VERSION}")
    if not os.path.isdir(source):
        os.makedirs(cache, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=cache) as directory:
            run(["tar", "--extract", "--no-same-owner", "--file", download(directory)], directory)
            os.rename(os.path.join(directory, f"redis-{VERSION}"), source)
    return source
