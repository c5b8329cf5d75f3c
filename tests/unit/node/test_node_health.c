/* test_node_health.c - the judgment of INFO fields that this version never sends. */
#include "node/health/health.h"
#include "tests/support/unit.h"
#include <stdlib.h>
#include <string.h>

#define SOUND_LEADER "role:leader\nnode_id:1\nready:1\ndisk_reserve:1\nmember_1:voter=1,linked=1,last_heard_ms=0\n"

static void expect_one_finding(const char *text, const char *finding, const char *advice)
{
    struct report *r = test_calloc(1, sizeof *r);
    struct resp_value info = {.type = RESP_BULK, .bytes = text, .len = strlen(text)};
    r->leader = -1;
    r->n_nodes = 1;
    report_read_info(r, &r->nodes[0], &info, 0, 0);
    report_conclude(r);
    assert_int_equal(r->n_findings, 1);
    assert_non_null(strstr(r->findings[0].text, finding));
    assert_non_null(strstr(r->findings[0].advice, advice));
    test_free(r);
}

TEST(an_unknown_resync_phase_is_a_finding)
{
    expect_one_finding(SOUND_LEADER "healing:3\n", "resync", "wait until node 1");
}

TEST(the_longest_time_does_not_overflow)
{
    expect_one_finding("role:follower\nnode_id:1\ndisk_reserve:1\nleaderless_ms:9223372036854775807\n",
                       "no leader for 2562047788015 h", "");
}

int main(void)
{
    return unit_run(NULL, NULL);
}
