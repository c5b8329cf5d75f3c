/* test_node_no_hash_seed.c - a store with a Lua library whose hash seed cannot be set. */
#include "tests/support/job_words.h"
#include "store/script/frozen/hash_seed.h"
#include "tests/support/unit.h"
#include "tests/support/store_read.h"

typeof(hash_seed_set) __wrap_hash_seed_set;

bool __wrap_hash_seed_set(void *block, size_t size, lua_Alloc allocate, void *ctx, unsigned seed)
{
    (void)block;
    (void)size;
    (void)allocate;
    (void)ctx;
    (void)seed;
    return false;
}

TEST(scripts_run_from_level_4)
{
    struct coord *f = *state;
    coord_raise_level(f, LEVEL_FOURTH);
    assert_string_equal(run(f, "EVAL return\tredis.call('INCR','n') 0"), "1");
    coord_reopen(f);
    assert_string_equal(run(f, "EVAL_RO return\tredis.call('STRLEN','n') 0"), "1");
}

static void add_script(struct buf *b, enum command_op op)
{
    const struct bytes args[] = {bytes_of_text("return 1"), bytes_of_text("0")};
    command_add(b, op, CMD_NX, (const int64_t[]){0, 0}, 2, args, 2);
}

TEST(an_older_script_fails_a_read_and_stops_the_log)
{
    struct coord *f = *state;
    struct buf b = {0};
    enum store_applied became;
    size_t used;
    add_script(&b, OP_EVAL_RO);
    f->out.len = 0;
    assert_int_equal(store_read(f->store, b.base, b.len, 0, &f->out, &used), 0);
    assert_true(outcome_is_refusal(f->out.base, f->out.len, REFUSAL_SCRIPT));

    uint64_t applied = store_applied(f->store);
    b.len = 0;
    batch_begin(&b, 9, 1, 1);
    add_script(&b, OP_EVAL);
    batch_set_count(b.base, 1);
    assert_int_equal(store_apply(f->store, applied + 1, 1, b.base, b.len, &f->out, &became), STORE_EVERSION);
    assert_contains(store_error(f->store), "has a script of feature level 3, and this node cannot set the hash seed");
    assert_false(store_is_damaged(f->store));
    assert_int_equal(store_applied(f->store), applied);
    buf_release(&b);
}

int main(void)
{
    return unit_run(job_words_setup, coord_teardown);
}
