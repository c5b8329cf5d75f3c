/* test_store_generation.c - which cluster supersedes which. */
#include "store/base/generation.h"
#include "tests/support/unit.h"
#include <stddef.h>

#define ID "0123456789abcdef0123456789abcdef"
#define NOW_MS INT64_C(1800000000000)

static struct generation recovered(struct generation source, int64_t wall_ms)
{
    uint8_t id[GENERATION_ID_BYTES];
    generation_next_id(source, wall_ms, 0, false, id);
    return generation_of(id, 77);
}

TEST(a_recovery_supersedes_its_ancestors_with_any_clock)
{
    struct generation first = generation_from_hex(ID, "11"), second = recovered(first, NOW_MS);
    const struct generation line[] = {first, second, recovered(second, 0), recovered(first, NOW_MS + 1000)};
    for (size_t i = 0; i < 4; i++)
        for (size_t k = 0; k < 4; k++)
            assert_int_equal(generation_supersedes(line[i], line[k]), i > k);
}

TEST(other_clusters_are_not_superseded)
{
    struct generation later = recovered(generation_from_hex(ID, "11"), NOW_MS);
    assert_false(generation_supersedes(later, generation_from_hex(ID, "13")));
    assert_false(generation_supersedes(later, generation_from_hex("f" ID, "11")));
    assert_false(generation_supersedes(later, generation_from_hex("0123456789", "11")));
}

TEST(a_backup_may_predate_the_identity)
{
    assert_true(generation_supersedes(recovered(generation_from_hex(ID, ""), NOW_MS), generation_from_hex(ID, "11")));
}

int main(void)
{
    return unit_run(NULL, NULL);
}
