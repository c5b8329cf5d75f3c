"""Client IDs with unusual nodes. The other cases are transcripts."""
from cluster import Cluster, expect


def test_a_connection_id_fits_a_double_whatever_the_node_id():
    c = Cluster(1)
    c.nodes[0].id = 2**32 - 1
    with c:
        expect(10**12 < (given := c.nodes[0].call("CLIENT", "ID")) < 2**53, "the ID is %d", given)
