/* test_node_scrubber.c - how a node paces its periodic scrubs. The linker's --wrap replaces the scrub itself with one
 * that never ends. */
#include "node/server/guards/scrubber.h"
#include "tests/support/unit.h"
#include <stddef.h>

struct scrub {
    bool is_gentle, is_busy;
};

static struct scrub fake;

int __wrap_scrub_start(const char *dir, const uint8_t *cluster_id, bool gentle, struct scrub **ret);
void __wrap_scrub_set_pace(struct scrub *s, bool is_busy);
void __wrap_scrub_report(struct scrub *s, struct scrub_report *ret);

int __wrap_scrub_start(const char *dir, const uint8_t *cluster_id, bool gentle, struct scrub **ret)
{
    (void)dir, (void)cluster_id;
    fake = (struct scrub){.is_gentle = gentle};
    *ret = &fake;
    return 0;
}

void __wrap_scrub_set_pace(struct scrub *s, bool is_busy)
{
    s->is_busy = is_busy;
}

void __wrap_scrub_report(struct scrub *s, struct scrub_report *ret)
{
    (void)s;
    *ret = (struct scrub_report){.state = SCRUB_RUNNING};
}

TEST(the_pace_of_a_periodic_scrub_follows_the_load)
{
    struct scrubber s;
    scrubber_init(&s, "unused", NULL, 3600, 0);
    uint64_t now_ms = s.at_ms;
    scrubber_tick(&s, now_ms, 0, false);
    assert_true(fake.is_gentle);
    scrubber_tick(&s, now_ms + 100, 0, true);
    assert_true(fake.is_busy);
    scrubber_tick(&s, now_ms + 200, 0, false);
    assert_false(fake.is_busy);
}

int main(void)
{
    return unit_run(NULL, NULL);
}
