/* test_node_damage.c - what is kept of a damage, and for how long a node whose disk spoils one state after another
 * rests. */
#include "node/server/guards/damage.h"
#include "tests/support/unit.h"
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define MINUTE_MS 60000u
#define DAY_MS (24u * 60 * MINUTE_MS)

static void heal(struct damage *d, uint64_t now_ms)
{
    d->healed_ms = now_ms;
    d->healings++;
}

TEST(each_relapse_rests_longer)
{
    struct damage d = {0};
    uint64_t now_ms = DAY_MS, rest_ms = 0;
    for (unsigned i = 0; i < 20; i++) {
        damage_found(&d, now_ms, "a bad disk", "");
        uint64_t next_ms = damage_rest_ms(&d, now_ms);
        assert_true(i < 4 ? next_ms == 0 : next_ms >= rest_ms);
        assert_true(i != 4 || next_ms == MINUTE_MS);
        rest_ms = next_ms;
        assert_int_equal(damage_rest_ms(&d, now_ms + rest_ms), 0);
        now_ms += rest_ms + MINUTE_MS;
        heal(&d, now_ms);
        assert_int_equal(damage_rest_ms(&d, now_ms), 0);
    }
    assert_true(rest_ms > 60 * MINUTE_MS && rest_ms < DAY_MS);
    damage_found(&d, now_ms + DAY_MS, "another one", "");
    assert_int_equal(damage_rest_ms(&d, now_ms + DAY_MS), 0);
}

/* What is found while the state is missing still is no relapse. */
TEST(one_case_counts_once)
{
    struct damage d = {0};
    for (unsigned i = 0; i < 20; i++)
        damage_found(&d, DAY_MS + i, "killed while it healed", "");
    assert_int_equal(damage_rest_ms(&d, DAY_MS + 20), 0);
}

TEST(a_restart_does_not_forget_it)
{
    struct damage d = {.found_ms = DAY_MS, .relapses = 4, .healings = 5, .why = "a bad disk", .kept = "x"}, back;
    char dir[] = "/tmp/test_damage.XXXXXX", path[64];
    assert_non_null(mkdtemp(dir));
    assert_true(damage_store(dir, &d));
    damage_load(dir, &back);
    snprintf(path, sizeof path, "%s/" DAMAGE_FILE, dir);
    unlink(path);
    rmdir(dir);
    assert_memory_equal(&d, &back, sizeof d);
    assert_int_equal(damage_rest_ms(&back, DAY_MS + 20000), MINUTE_MS - 20000);
}

int main(void)
{
    return unit_run(NULL, NULL);
}
