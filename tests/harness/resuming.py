"""resuming.py - lets the jobs of a recovered, restored or imported copy run."""
import subprocess

from cluster import HOLDFAST, Node, expect


def resume(node: Node) -> None:
    """Ends the grace period of a recovery, if there is one, and runs `holdfast resume`."""
    node.call("LOCK", "BREAK", "holdfast:recovery")
    done = subprocess.run([HOLDFAST, "--nodes", node.address(), "resume"], capture_output=True, text=True, check=False)
    expect(done.returncode == 0, "holdfast resume ended with %d: %s", done.returncode, done.stderr)
