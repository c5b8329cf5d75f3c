/* test_node_facade.c - when the subscribers of Sentinel are notified of a new leader. The commands of the facade are
 * tested in tests/transcripts/connections/discovery.txt. */
#include "node/server/member/status/facade.h"
#include "tests/support/unit.h"

TEST(only_another_leader_is_told_of)
{
    struct facade_watch w = {0};
    char said[FACADE_SWITCH_MAX] = "";
    assert_false(facade_follow(&w, 1, "10.0.0.1:7401", 10, "m", said)); /* The first that is seen. */
    assert_false(facade_follow(&w, 0, "", 20, "m", said));
    assert_int_equal(w.lost_ms, 20);
    assert_false(facade_follow(&w, 0, "", 30, "m", said));
    assert_int_equal(w.lost_ms, 20);
    assert_false(facade_follow(&w, 1, "10.0.0.1:7401", 40, "m", said)); /* The same again. */
    assert_false(facade_follow(&w, 2, "", 50, "m", said));              /* Where is it? */
    assert_true(facade_follow(&w, 2, "[fd00::2]:7402", 60, "m", said));
    assert_string_equal(said, "m 10.0.0.1 7401 fd00::2 7402");
    assert_false(facade_follow(&w, 2, "[fd00::2]:7402", 70, "m", said));
}

int main(void)
{
    return unit_run(NULL, NULL);
}
