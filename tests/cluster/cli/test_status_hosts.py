"""After a replacement, node IDs and host names differ. The advice of `holdfast status` must still work as printed."""
import re

from cluster import expect
from hosts.machines import Machines


def test_the_advice_starts_a_replaced_node_slow() -> None:
    with Machines("n1", "n2", "n3") as m:
        m.run("holdfast setup create cluster n2 n1 n3")
        m.run("for host in n1 n2 n3; do ssh $host sudo holdfast setup install - <cluster/$host.bundle; done")
        m.run("holdfast setup replace cluster n3; ssh n3 sudo holdfast setup install - <cluster/n3.bundle")
        m.on("n1", "holdfast status --wait 1m")
        m.on("n3", "holdfast setup stop")
        for host in ("n1", "n2"):
            m.on(host, "holdfast setup stop")
        # After this restart, no node knows the client address of n3.
        m.run("ssh n1 sudo holdfast setup start & ssh n2 sudo holdfast setup start; wait")
        said = m.on("n1", "holdfast status --wait 2s", 1, "! node 4 (n3:7401) does not respond")
        expect(re.search(r"^n4 +down +n3:7401", said, re.M) and said.count("n4") == 1, "the ID in a message: %s", said)
        m.run(re.search(r"start node 4 on the host n3 [^']*'([^']*)'", said)[1])
        m.on("n1", "holdfast status --wait 1m")
        m.run("""export HOLDFAST_PROFILE=$PWD/cluster/client.conf
            holdfast rolling-restart --quick -- sh -c 'ssh $HOLDFAST_NODE_HOST sudo holdfast setup start'""",
              says="node 1 (n2:7401): restarted")
