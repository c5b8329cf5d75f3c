"""A seed of the simulator takes the same course on both processors, with the same state hash after every entry."""
import os
import re
import subprocess

from cluster import BUILD, expect
from emulated import EMULATED

RUNS = ["1 4", "--anything 1 3", "--types 1 2", "--jobs 1 2", "--operators 1 1", "--lose-pages 1 1"]


def digests(program: str, arguments: str) -> list[str]:
    done = subprocess.run([program, "-v", *arguments.split()], text=True, errors="replace", capture_output=True)
    expect(done.returncode == 0, "%s %s failed: %s", program, arguments, done.stdout[-1000:] + done.stderr[-1000:])
    return re.findall(r"^seed \d+: .* digest \w+$", done.stdout, re.MULTILINE)


def test_seeds_have_the_same_digest() -> str:
    seeds = 0
    for arguments in RUNS:
        x86, arm = digests(os.path.join(BUILD, "tests", "sim"), arguments), digests(os.path.join(EMULATED, "sim"), arguments)
        expect(x86 and x86 == arm, "sim %s: %s on x86-64, but %s on arm64", arguments, x86, arm)
        seeds += len(x86)
    return "%d seeds" % seeds
