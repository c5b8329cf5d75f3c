/* test_node_metrics.c - the text that scrapers read, and the reasons for which a node is not ready. */
#include "node/server/monitor/metrics.h"
#include "tests/support/unit.h"
#include <stdio.h>
#include <string.h>

static int render(void **state)
{
    static struct buf text;
    *state = &text;
    return 0;
}

static int forget(void **state)
{
    struct buf *text = *state;
    buf_release(text);
    *text = (struct buf){0};
    return 0;
}

static bool holds(struct buf *text, const char *line)
{
    buf_append(text, "", 1);
    text->len--;
    const char *at = strstr(text->text, line);
    return at != NULL && (at == text->text || at[-1] == '\n');
}

TEST(histogram_counts_up_to_each_end)
{
    struct buf *text = *state;
    struct histogram h = {0};
    histogram_record(&h, 16);
    histogram_record(&h, 17);
    histogram_record(&h, 1500000);
    metrics_histogram(text, "x_seconds", "family=\"string\"", &h);
    assert_true(holds(text, "x_seconds_bucket{family=\"string\",le=\"0.000016\"} 1\n"));
    assert_true(holds(text, "x_seconds_bucket{family=\"string\",le=\"0.000032\"} 2\n"));
    assert_true(holds(text, "x_seconds_bucket{family=\"string\",le=\"1.048576\"} 2\n"));
    assert_true(holds(text, "x_seconds_bucket{family=\"string\",le=\"2.097152\"} 3\n"));
    assert_true(holds(text, "x_seconds_bucket{family=\"string\",le=\"+Inf\"} 3\n"));
    assert_true(holds(text, "x_seconds_sum{family=\"string\"} 1.500033\n"));
    assert_true(holds(text, "x_seconds_count{family=\"string\"} 3\n"));
}

TEST(histogram_without_labels)
{
    struct buf *text = *state;
    const struct histogram none = {0};
    metrics_histogram(text, "x_seconds", "", &none);
    assert_true(holds(text, "x_seconds_bucket{le=\"0.000016\"} 0\n"));
    assert_true(holds(text, "x_seconds_sum 0.000000\n"));
    assert_true(holds(text, "x_seconds_count 0\n"));
}

static void expect_ready(struct node_status *s, bool draining, bool ready, const char *word)
{
    char why[METRICS_WHY_MAX];
    s->draining = draining;
    assert_int_equal(metrics_ready(s, why), ready);
    if (strstr(why, word) == NULL)
        fail_msg("'%s' does not say '%s'", why, word);
}

TEST_WITH(ready_says_why, NULL, NULL)
{
    struct node_status s = {.id = 1, .leader = 2, .n_members = 2, .raft.has_reserve = true, .behind = 1000000};
    s.members[0] = (struct node_member){.id = 1, .voter = true, .linked = true};
    s.members[1] = (struct node_member){.id = 2, .voter = true, .linked = true};
    expect_ready(&s, false, false, "catching up after startup, 1000000 entries behind");
    struct node_status old = s;
    old.behind = 0;
    old.feature_level = 3;
    expect_ready(&old, false, false, "the feature level is 3");
    s.caught_up = true;
    expect_ready(&s, false, true, "ready, but 1000000 entries behind");
    s.behind = 0;
    expect_ready(&s, false, true, "ready");
    expect_ready(&s, true, false, "draining");
    s.members[1].linked = false;
    expect_ready(&s, false, false, "no connection to the leader, node 2");
    s.leader = 1;
    expect_ready(&s, false, false, "won the election");
    s.raft.ready = true;
    s.raft.has_reserve = false;
    expect_ready(&s, false, true, "disk space");
    s.leader = 0;
    expect_ready(&s, false, false, "no leader");
}

int main(void)
{
    return unit_run(render, forget);
}
