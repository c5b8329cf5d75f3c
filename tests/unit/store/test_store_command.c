/* test_store_command.c - commands and batches survive their encoding; damaged ones are refused without a step
 * outside. */
#include "store/codec/command.h"
#include "store/ops/op_table.h"
#include "tests/support/unit.h"
#include <stdlib.h>
#include <string.h>

#define BYTES(text) (bytes_at((text), sizeof(text) - 1))

static long add_sample(struct buf *b)
{
    const int64_t nums[] = {-1, INT64_MAX, INT64_MIN, 7};
    const struct bytes args[] = {BYTES("key"), BYTES(""), BYTES("va\0lue")};
    return command_add(b, OP_VSET, CMD_EXPIRE | CMD_GET, nums, 4, args, 3);
}

TEST(commands_read_back)
{
    struct buf b = {0};
    assert_int_equal(command_add(&b, OP_TICK, 0, NULL, 0, NULL, 0), 0);
    long at = add_sample(&b);
    assert_int_equal(at, 12);
    struct command c = {0};
    size_t used;
    assert_int_equal(command_decode(b.base, b.len, &c, &used), 0);
    assert_int_equal(used, 12);
    assert_int_equal(c.op, OP_TICK);
    assert_int_equal(c.n_args, 0);
    assert_int_equal(command_decode(b.base + at, b.len - (size_t)at, &c, &used), 0);
    assert_int_equal(used, b.len - (size_t)at);
    assert_int_equal(used, command_span(b.base + at, b.len - (size_t)at));
    assert_int_equal(c.op, OP_VSET);
    assert_int_equal(c.flags, CMD_EXPIRE | CMD_GET);
    assert_int_equal(c.n_nums, 4);
    assert_true(c.nums[0] == -1 && c.nums[1] == INT64_MAX && c.nums[2] == INT64_MIN && c.nums[3] == 7);
    assert_int_equal(c.n_args, 3);
    assert_int_equal(c.args[1].len, 0);
    assert_int_equal(c.args[2].len, 6);
    assert_memory_equal(c.args[2].base, "va\0lue", 6);
    command_release(&c);
    buf_release(&b);
}

TEST(cancelled_command_keeps_its_length)
{
    struct buf b = {0};
    add_sample(&b);
    size_t span = command_span(b.base, b.len);
    command_cancel(b.base);
    assert_int_equal(command_span(b.base, b.len), span);
    struct command c = {0};
    size_t used;
    assert_int_equal(command_decode(b.base, b.len, &c, &used), 0);
    assert_int_equal(c.op, OP_NOP);
    assert_int_equal(used, span);
    command_release(&c);
    buf_release(&b);
}

TEST(batch_headers_read_back)
{
    struct buf b = {0};
    batch_begin(&b, 3, 9, UINT64_MAX);
    batch_set_count(b.base, 70000);
    batch_stamp(b.base, 123456789012345);
    batch_set_value_max(b.base, 77);
    struct batch_header h;
    assert_int_equal(b.len, BATCH_HEADER_BYTES);
    assert_int_equal(batch_header_decode(b.base, b.len, &h), 0);
    assert_true(h.node == 3 && h.start == 9 && h.seq == UINT64_MAX && h.clock_ms == 123456789012345 && h.n == 70000);
    assert_true(h.value_bytes_max == 77);
    for (size_t cut = 0; cut < b.len; cut++)
        assert_int_equal(batch_header_decode(b.base, cut, &h), COMMAND_EMALFORMED);
    b.base[0] = BATCH_VERSION + 1;
    assert_int_equal(batch_header_decode(b.base, b.len, &h), COMMAND_EVERSION);
    b.base[0] = BATCH_VERSION;
    batch_set_work_budget(b.base, 300 * BATCH_BUDGET_UNIT);
    assert_int_equal(batch_header_decode(b.base, b.len, &h), 0);
    assert_int_equal(h.work_budget, 300 * BATCH_BUDGET_UNIT);
    b.base[1] = 1;
    assert_int_equal(batch_header_decode(b.base, b.len, &h), COMMAND_EMALFORMED);
    buf_release(&b);
}

/* Whatever decodes lies within the bytes given, down to its last arg. */
static void decode_within(struct command *c, const uint8_t *bytes, size_t len)
{
    size_t used = 0;
    if (command_decode(bytes, len, c, &used) != 0)
        return;
    assert_true(used <= len);
    for (uint32_t i = 0; i < c->n_args; i++)
        assert_true(c->args[i].base >= bytes && c->args[i].base + c->args[i].len <= bytes + used);
}

/* A peer could otherwise have every node end of an entry that none can read. */
TEST(arguments_fill_a_command)
{
    struct buf b = {0};
    struct bytes arg = {.base = (const uint8_t *)"key", .len = 3};
    command_add(&b, OP_DEL, 0, NULL, 0, &arg, 1);
    assert_int_equal(command_span(b.base, b.len), b.len);
    for (int change = -1; change <= 1; change += 2) {
        b.base[b.len - 3 - 4] += (uint8_t)change; /* The length of the only one. */
        assert_int_equal(command_span(b.base, b.len), 0);
        b.base[b.len - 3 - 4] -= (uint8_t)change;
    }
    buf_release(&b);
}

TEST(every_cut_is_malformed)
{
    struct buf b = {0};
    struct command c = {0};
    size_t used;
    add_sample(&b);
    for (size_t cut = 0; cut < b.len; cut++) {
        uint8_t *exact = malloc(cut > 0 ? cut : 1); /* So that a sanitizer sees a read past the cut. */
        memcpy(exact, b.base, cut);
        assert_int_equal(command_span(exact, cut), 0);
        assert_int_equal(command_decode(exact, cut, &c, &used), COMMAND_EMALFORMED);
        free(exact);
    }
    command_release(&c);
    buf_release(&b);
}

TEST(every_byte_flipped_stays_within)
{
    struct buf b = {0};
    struct command c = {0};
    add_sample(&b);
    uint8_t *copy = malloc(b.len);
    for (size_t at = 0; at < b.len; at++)
        for (int byte = 0; byte < 256; byte++) {
            memcpy(copy, b.base, b.len);
            copy[at] = (uint8_t)byte;
            decode_within(&c, copy, b.len);
        }
    free(copy);
    command_release(&c);
    buf_release(&b);
}

TEST(args_fill_the_body_exactly)
{
    struct buf b = {0};
    struct command c = {0};
    size_t used;
    const struct bytes args[] = {BYTES("key"), BYTES("value")};
    command_add(&b, OP_SET, 0, NULL, 0, args, 2);
    b.base[12] = 2; /* The first arg becomes one byte shorter: the rest no longer adds up. */
    assert_int_equal(command_decode(b.base, b.len, &c, &used), COMMAND_EMALFORMED);
    command_release(&c);
    buf_release(&b);
}

TEST(the_first_argument_is_found_without_decoding)
{
    struct buf b = {0};
    const int64_t nums[2] = {1, 2};
    const struct bytes args[2] = {{(const uint8_t *)"first", 5}, {(const uint8_t *)"second", 6}};
    size_t len = 0;
    long at = command_add(&b, OP_ONCE, 0, nums, 2, args, 2);
    assert_int_equal(at, 0);
    const uint8_t *first = command_first_arg(b.base, b.len, &len);
    assert_non_null(first);
    assert_int_equal(len, 5);
    assert_memory_equal(first, "first", 5);
    for (size_t cut = 0; cut < b.len; cut++)
        assert_null(command_first_arg(b.base, cut, &len));
    b.base[12 + 16] = 0xff; /* Its length: more than there is. */
    assert_null(command_first_arg(b.base, b.len, &len));
    b.len = 0;
    command_add(&b, OP_TICK, 0, NULL, 0, NULL, 0);
    assert_null(command_first_arg(b.base, b.len, &len));
    buf_release(&b);
}

TEST(commands_too_large_are_not_added)
{
    struct buf b = {0};
    add_sample(&b);
    size_t len = b.len;
    const struct bytes huge[] = {{.base = b.base, .len = UINT32_MAX}};
    assert_int_equal(command_add(&b, OP_GET, 0, NULL, 0, huge, 1), -1);
    assert_true(b.failed);
    assert_int_equal(b.len, len);
    assert_int_equal(command_span(b.base, b.len), len);
    buf_release(&b);
}

TEST(failed_growth_changes_nothing)
{
    struct buf b = {.base = NULL, .len = SIZE_MAX / 2 + 1, .cap = SIZE_MAX / 2 + 1};
    batch_begin(&b, 1, 1, 1);
    assert_true(b.failed);
    assert_int_equal(add_sample(&b), -1);
    assert_int_equal(b.len, SIZE_MAX / 2 + 1);
}

TEST(type_names_go_both_ways)
{
    for (int type = VALUE_RAW; type <= VALUE_NIL; type++)
        assert_int_equal(value_type_from_name(value_type_name(type), strlen(value_type_name(type))), type);
    assert_int_equal(value_type_from_name("JSON", 4), VALUE_JSON);
    assert_int_equal(value_type_from_name("in", 2), -1);
    assert_int_equal(value_type_from_name("ints", 4), -1);
    assert_int_equal(value_type_from_name("", 0), -1);
    assert_null(value_type_name(-1));
    assert_null(value_type_name(7));
}

TEST(reads_are_told_from_writes)
{
    assert_true(op_is_write(OP_NOP));
    assert_true(op_is_write(OP_VAPPEND));
    assert_true(op_is_write(127)); /* Unknown: the careful answer. */
    assert_false(op_is_write(OP_GET));
    assert_false(op_is_write(OP_LCS));
    assert_true(op_is_write(255));
    assert_true(op_answers_values(OP_GET, 0));
    assert_true(op_answers_values(OP_SET, CMD_GET));
    assert_true(op_answers_values(OP_GETDEL, 0));
    assert_false(op_answers_values(OP_SET, 0));
    assert_true(op_is(OP_APPEND, TRAIT_REBUILDS));
    assert_false(op_is(OP_SET, TRAIT_REBUILDS)); /* As long as the command. */
}

#define WIDE_FLAG (1u << 30)

static struct command decoded(const struct buf *b)
{
    struct command c = {0};
    size_t used;
    assert_int_equal(command_decode(b->base, b->len, &c, &used), 0);
    assert_int_equal(used, b->len);
    assert_int_equal(command_span(b->base, b->len), b->len);
    assert_int_equal(command_op_at(b->base, b->len), c.op);
    return c;
}

TEST(an_escaped_command_keeps_all_its_parts)
{
    const int64_t nums[COMMAND_NUMS_MAX] = {1, -2, 3, 4, 5, 6, 7, INT64_MIN};
    const struct bytes key = BYTES("key");
    for (uint8_t n = 0; n <= COMMAND_NUMS_MAX; n++) {
        struct buf b = {0};
        size_t len;
        assert_int_equal(command_add(&b, OP_SET, WIDE_FLAG | CMD_NX, nums, n, &key, 1), 0);
        command_set_database(b.base, 15);
        assert_true(command_stamp(&b, 0, BYTES("stamp")));
        assert_memory_equal(command_first_arg(b.base, b.len, &len), "key", 3);

        struct command c = decoded(&b);
        assert_true(c.is_escaped);
        assert_int_equal(c.op, OP_SET);
        assert_int_equal(c.flags, WIDE_FLAG | CMD_NX);
        assert_int_equal(c.database, 15);
        assert_int_equal(c.n_nums, n);
        assert_memory_equal(c.nums, nums, n * sizeof *nums);
        assert_true(c.n_args == 1 && bytes_equal(c.args[0], key));
        assert_true(bytes_equal(c.stamp, BYTES("stamp")));
        for (size_t cut = 1; cut < b.len; cut++) {
            assert_int_equal(command_decode(b.base, cut, &c, &len), COMMAND_EMALFORMED);
            assert_int_equal(command_op_at(b.base, cut), OP_ESCAPE);
        }
        command_release(&c);

        command_cancel(b.base);
        c = decoded(&b);
        assert_int_equal(c.op, OP_NOP);
        command_release(&c);
        buf_release(&b);
    }
}

TEST(an_op_of_a_later_version_has_no_row)
{
    const uint8_t wanted[] = {255, 1, 1, 0, 0, 0, 0, 0, 8, 0, 0, 0, 0x01, 0x70, 0, 0, 0, 0x40, 0, 0};
    struct buf b = {0};
    assert_int_equal(command_add(&b, (enum command_op)0x7001, WIDE_FLAG | CMD_NX, NULL, 0, NULL, 0), 0);
    assert_int_equal(b.len, sizeof wanted);
    assert_memory_equal(b.base, wanted, sizeof wanted);
    struct command c = decoded(&b);
    assert_int_equal(c.op, OP_ESCAPE);
    assert_null(op_table[c.op].run);
    command_release(&c);
    buf_release(&b);
}

int main(void)
{
    return unit_run(NULL, NULL);
}
