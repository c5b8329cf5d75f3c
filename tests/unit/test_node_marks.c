/* test_node_marks.c - the hashes at round indexes, and the nodes that were turned away: both keep the last few. */
#include "node/member/refused_peers.h"
#include "node/cluster/compare.h"
#include <setjmp.h>
#include <stdarg.h>
#include <cmocka.h>
#include <string.h>

static uint64_t hash_at(const struct marks *m, uint64_t index)
{
    for (size_t i = 0; i < MARKS_KEPT; i++)
        if (m->list[i].index == index)
            return m->list[i].hash;
    return 0;
}

static void marks_are_the_last_round_indexes(void **state)
{
    struct marks m = {0};
    const uint64_t last = (uint64_t)MARKS_EVERY * (MARKS_KEPT + 3) + 7;
    (void)state;
    for (uint64_t index = 1; index <= last; index++)
        marks_note(&m, index, index + 1);
    for (uint64_t k = 4; k <= MARKS_KEPT + 3; k++)
        assert_int_equal(hash_at(&m, k * MARKS_EVERY), k * MARKS_EVERY + 1);
    assert_int_equal(hash_at(&m, (uint64_t)3 * MARKS_EVERY), 0);
    marks_forget(&m);
    assert_int_equal(hash_at(&m, (uint64_t)MARKS_EVERY * MARKS_KEPT), 0);
}

static const struct refused_peer *rebuff_of(const struct refused_peers *r, uint64_t id)
{
    for (size_t i = 0; i < REFUSED_PEERS_MAX; i++)
        if (r->list[i].id == id)
            return &r->list[i];
    return NULL;
}

static void refused_peers_are_the_last_ones(void **state)
{
    struct refused_peers r = {0};
    (void)state;
    for (uint64_t id = 1; id <= REFUSED_PEERS_MAX + 2; id++)
        refused_peers_note(&r, id, "why", 1000 * id);
    assert_null(rebuff_of(&r, 1));
    assert_null(rebuff_of(&r, 2));
    refused_peers_note(&r, 3, "another", 99000);
    assert_string_equal(rebuff_of(&r, 3)->why, "another");
    refused_peers_note(&r, 99, "new", 99001); /* 4 is the oldest now. */
    assert_null(rebuff_of(&r, 4));
    assert_non_null(rebuff_of(&r, 3));
    refused_peers_forget(&r, 3);
    refused_peers_forget(&r, 12345);
    assert_null(rebuff_of(&r, 3));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(marks_are_the_last_round_indexes),
        cmocka_unit_test(refused_peers_are_the_last_ones),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
