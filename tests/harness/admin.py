"""Runs an operator's commands against the nodes that are up."""
import os
import subprocess

from cluster import HOLDFAST, PATIENCE, TOP, Cluster, expect

ROLLING_RESTART = os.path.join(TOP, "deploy", "rolling-restart")
CTL_REFUSED, CTL_PROTOCOL = 5, 6


def tool(c: Cluster, *args: object, deadline_s: float = 30) -> tuple[int, str, str]:
    """holdfast with these arguments: exit status, output, what it said on stderr."""
    done = subprocess.run([HOLDFAST, "--nodes", ",".join(n.address() for n in c.up())] + [str(a) for a in args],
                          capture_output=True, text=True, timeout=deadline_s * PATIENCE, check=False)
    return done.returncode, done.stdout, done.stderr


def must(c: Cluster, *args: object) -> str:
    code, out, err = tool(c, *args)
    expect(code == 0, "holdfast %s: status %d: %s", args, code, err)
    return out


def refused(c: Cluster, *args: object, word: str) -> None:
    code, _, err = tool(c, *args)
    expect(code == CTL_REFUSED, "holdfast %s: status %d, not %d: %s", args, code, CTL_REFUSED, err)
    expect(word in err, "holdfast %s does not say '%s': %s", args, word, err)
