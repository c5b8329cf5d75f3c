/* test_store_escape.c - the state machine runs escaped commands from feature level 4 on, and rejects them before. */
#include "store/ops/op_table.h"
#include "tests/support/store_coord.h"
#include "tests/support/unit.h"

#define WIDE_FLAG (1u << 30) /* It has no meaning, but a command with it is escaped. */
#define KEY .args = {{(const uint8_t *)"k", 1}}, .n_args = 1

static const struct coord_command increment = {OP_INCRBY, WIDE_FLAG, 1, {5}, KEY}, get = {OP_GET, WIDE_FLAG, KEY};

TEST(an_escaped_command_needs_level_four)
{
    struct coord *f = *state;
    coord_raise_level(f, LEVEL_THIRD);
    assert_string_equal(coord_run(f, &increment), "!9");
    assert_string_equal(coord_read(f, &get), "!9");

    coord_raise_level(f, LEVEL_FOURTH);
    assert_string_equal(coord_run(f, &increment), "5");
    coord_reopen(f);
    assert_string_equal(coord_read(f, &get), "'5'");
    assert_string_equal(coord_run(f, &(struct coord_command){OP_END, KEY}), "!9");
}

TEST(an_escaped_command_can_be_nested)
{
    struct coord *f = *state;
    struct buf inner = {0}, outer = {0};
    coord_raise_level(f, LEVEL_FOURTH);
    coord_encode(&inner, &increment);
    struct bytes nested = bytes_at(inner.base, inner.len);
    assert_string_equal(coord_run(f, &(struct coord_command){OP_EXEC, 0, 1, {2}, {nested, nested}, 2}), "[5 10]");

    int64_t session = atoll(coord_run(f, &(struct coord_command){OP_SESSION_OPEN, 0, 1, {10000}, KEY}));
    const struct coord_command once = {OP_ONCE, WIDE_FLAG, 3, {session, 1, 0}, {nested}, 1};
    assert_string_equal(coord_run(f, &once), "15");
    assert_string_equal(coord_run(f, &once), "15");
    coord_encode(&outer, &once);
    assert_int_equal(op_inside(outer.base, outer.len), OP_INCRBY);
    buf_release(&inner);
    buf_release(&outer);
}

int main(void)
{
    return unit_run(coord_setup, coord_teardown);
}
