/* test_node_refused_peers.c - of the nodes that were turned away the last few are kept. */
#include "node/server/member/peers/refused_peers.h"
#include "tests/support/unit.h"
#include <string.h>

static const struct refused_peer *refused_peer_of(const struct refused_peers *r, uint64_t id)
{
    for (size_t i = 0; i < REFUSED_PEERS_MAX; i++)
        if (r->list[i].id == id)
            return &r->list[i];
    return NULL;
}

TEST(refused_peers_are_the_last_ones)
{
    struct refused_peers r = {0};
    for (uint64_t id = 1; id <= REFUSED_PEERS_MAX + 2; id++)
        refused_peers_note(&r, id, "why", 1000 * id);
    assert_null(refused_peer_of(&r, 1));
    assert_null(refused_peer_of(&r, 2));
    refused_peers_note(&r, 3, "another", 99000);
    assert_string_equal(refused_peer_of(&r, 3)->why, "another");
    refused_peers_note(&r, 99, "new", 99001); /* 4 is the oldest now. */
    assert_null(refused_peer_of(&r, 4));
    assert_non_null(refused_peer_of(&r, 3));
    refused_peers_forget(&r, 3);
    refused_peers_forget(&r, 12345);
    assert_null(refused_peer_of(&r, 3));
}

int main(void)
{
    return unit_run(NULL, NULL);
}
