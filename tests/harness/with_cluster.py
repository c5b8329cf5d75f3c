#!/usr/bin/python3
"""with_cluster.py [--manual-clock] COMMAND... - start three nodes, run the command with HOLDFAST_NODES naming them, stop
the nodes. The exit code is the command's; 1 when a node did not live to the end.

--manual-clock starts a single node instead, whose time moves only with CLOCK ADVANCE."""
import os
import subprocess
import sys

from cluster import HOLDFAST, IMPATIENT, Cluster, Failed
from runner import SEGMENT_BYTES
from shared_node import SharedNode


def main():
    is_manual = sys.argv[1:2] == ["--manual-clock"]
    command = sys.argv[1 + is_manual:]
    if not command:
        sys.exit(__doc__)
    small = dict(segment_bytes=SEGMENT_BYTES, disk_reserve_bytes=SEGMENT_BYTES)
    try:
        with SharedNode(**small) if is_manual else Cluster(**small, **IMPATIENT) as c:
            variables = dict(os.environ, HOLDFAST_NODES=c.addresses(), HOLDFAST_PROGRAM=os.path.abspath(HOLDFAST))
            code = subprocess.call(command, env=variables)
    except Failed as e:
        print("with_cluster.py: %s" % e)
        return 1
    return code


if __name__ == "__main__":
    sys.exit(main())
