/* test_node_string_edit.c - large strings are changed in place from feature level 4, with the same results. */
#include "tests/support/job_words.h"
#include "store/context/savepoint.h"
#include "tests/support/unit.h"
#include "tests/support/user_rows.h"
#include <stdcountof.h>

#define LARGE_BYTES (4 << 20)
#define LINE_BYTES 400

static const struct row *row_of(struct coord *f, const char *key)
{
    return rows_get(f->store->rows, key, strlen(key));
}

/* ---- Results ---- */

/* Each ? is a number below 20,000. Offsets of bits have another digit. */
static const char *const commands[] = {
    "SETBIT s ?7 1",
    "SETBIT s ?7 0",
    "SETRANGE s ? ????????????????",
    "APPEND s ????????????????",
    "APPEND s ",
    "BITFIELD s INCRBY i64 ?3 ? SET u9 ?5 ? GET u8 ?0",
    "BITFIELD s OVERFLOW FAIL INCRBY u2 ?0 9",
    "PEXPIRE s 1?000",
    "PERSIST s",
    "PFADD h ?",
    "PFADD h ? ? ? ? ? ? ? ? ? ? ? ? ? ? ? ? ? ? ? ?",
};
static const char *const rare_commands[] = {"DEL s", "SET s ?", "VSET s ? TYPE int", "BITOP OR s s s",
                                            "COPY h s REPLACE"};

static void some_command(struct chance *chance, char line[LINE_BYTES])
{
    const char *at = chance_below(chance, 20) == 0 ? rare_commands[chance_below(chance, countof(rare_commands))]
                                                   : commands[chance_below(chance, countof(commands))];
    for (; *at != '\0'; at++)
        line += *at == '?' ? sprintf(line, "%d", 1 + (int)chance_below(chance, 19999)) : sprintf(line, "%c", *at);
}

/* Runs a few commands, and rolls them back if the script ends with an error, because it has called a job command. */
static void some_script(struct chance *chance, char line[LINE_BYTES])
{
    static const char *const calls[] = {"'SETBIT','s',%d7,1",   "'SETRANGE','s',%d,'abc'", "'APPEND','s',%d",
                                        "'PEXPIRE','s',1%d000", "'PFADD','h',%d",          "'SET','s',%d"};
    line += sprintf(line, "EVAL ");
    for (int i = 0; i < 5; i++) {
        const char *call = calls[chance_below(chance, countof(calls))], *number = strchr(call, '%');
        line += sprintf(line, "redis.call(%.*s%d%s);", (int)(number - call), call, 1 + (int)chance_below(chance, 19999),
                        number + 2);
    }
    sprintf(line, "%s 0", chance_below(chance, 2) == 0 ? "" : "redis.call('QUEUE','COMPLETE','q','none',1)");
}

static void assert_same_row(struct coord *f, struct coord *model, const char *key)
{
    const struct row *found = row_of(f, key), *expected = row_of(model, key);
    assert_int_equal(found == NULL, expected == NULL);
    if (found == NULL || expected == NULL)
        return;
    assert_true(bytes_equal(row_bytes(found), row_bytes(expected)));
    assert_int_equal(found->type, expected->type);
    assert_int_equal(found->expire_ms, expected->expire_ms);
    assert_false(expected->patchable);
}

static void assert_state_hash(struct coord *f)
{
    uint64_t sum = row_digest(row_of(f, "h"));
    const struct row *row = row_of(f, "s");
    assert_int_equal(rows_total(f->store->rows, SPACE_KEYS).hash, sum + (row == NULL ? 0 : row_digest(row)));
}

/* The model is at level 3, where every change replaces the string. */
TEST(patches_give_the_same_results_as_copies)
{
    struct coord *f = *state, *model;
    struct chance chance = {fixture_seed()};
    char line[LINE_BYTES] = "EVAL for\ti=1,2000\tdo\tredis.call('PFADD','h','x'..i)end 0";
    job_words_setup((void **)&model);
    for (int i = 0; i < 3000; i++) {
        run(f, "%s", line);
        run(model, "%s", line);
        if (strstr(line, "EVAL") == NULL && strstr(line, "VSET") == NULL) /* Error texts and versions differ. */
            assert_string_equal(f->text, model->text);
        assert_same_row(f, model, "s");
        assert_same_row(f, model, "h");
        assert_state_hash(f);
        if (chance_below(&chance, 100) == 0)
            coord_reopen(f);
        (chance_below(&chance, 3) == 0 ? some_script : some_command)(&chance, line);
    }
    coord_teardown((void **)&model);
}

TEST(a_patch_leaves_the_row_of_a_flush_unchanged)
{
    struct coord *f = *state;
    struct rows *rows;
    struct generation frozen;
    static const uint8_t zeros[ROW_PATCHABLE_BYTES_MIN];
    const struct rows_total empty[SPACE_N] = {0};
    const struct row_patch patch = {sizeof zeros, 7, bytes_of_text("x")};
    assert_int_equal(rows_open(f->store->db, 1 << 20, empty, &rows), 0);
    rows_put(rows, "s", 1, ROW_PATCHABLE, zeros, sizeof zeros, 1, ROW_NO_EXPIRY, 0);
    rows_freeze(rows, &frozen);
    const struct row *row = rows_patch_in(rows, SPACE_KEYS, "s", 1, &patch, 2, ROW_NO_EXPIRY, 0);
    const struct change *flushed = frozen.spaces[SPACE_KEYS].first[0];
    assert_int_equal(row->value[7], 'x');
    assert_int_equal(rows_state_hash(rows), row_digest(row));
    assert_memory_equal(flushed->row.value, zeros, sizeof zeros);
    assert_int_equal(flushed->digest, row_digest(&flushed->row));
    rows_thaw(rows);
    rows_close(rows);
}

TEST(operators_find_a_patchable_string_by_its_type)
{
    struct coord *f = *state;
    int64_t type;
    run(f, "SETRANGE s 9999 x");
    coord_reopen(f);
    assert_true(row_of(f, "s")->patchable);
    assert_int_equal(schema_number(f->store->db, "SELECT type FROM keys", &type), 0);
    assert_int_equal(type, VALUE_RAW);
}

/* ---- Costs ---- */

static void make_large(struct coord *f)
{
    run(f, "SETBIT s %d 1", 8 * (LARGE_BYTES - 1000));
}

TEST(a_script_can_patch_a_large_string_many_times)
{
    struct coord *f = *state;
    make_large(f);
    assert_string_equal(run(f, "EVAL for\ti=1,900\tdo\tredis.call('SETBIT','s',i,1);redis.call('APPEND','s','x');"
                               "redis.call('SETRANGE','s',i*999,'x');redis.call('BITFIELD','s','SET','u8',i*999,i);"
                               "redis.call('EXPIRE','s',i)end\treturn(1) 0"),
                        "1");
}

TEST(the_undo_log_of_a_patch_is_small)
{
    struct coord *f = *state;
    struct savepoint savepoint;
    struct bytes key = bytes_of_text("s");
    make_large(f);
    uint64_t before = store_fingerprint(f->store);
    struct op_context context = store_context(f->store, &f->out, f->clock_ms);
    savepoint_begin(&savepoint, &context);
    op_run(&context, &(struct command){.op = OP_SETBIT, .args = &key, .n_args = 1, .nums = {5, 1}, .n_nums = 2});
    key_set_expiry(&context, key, row_of(f, "s"), expiry_from_now(&context, 1000, 1));
    assert_in_range(savepoint.undo.len, 1, 200);
    savepoint_end(&savepoint, &context, true);
    assert_int_equal(store_fingerprint(f->store), before);
}

/* The script's undo log would exceed its limit if it noted the string in each round. */
TEST(a_string_that_is_replaced_and_patched_in_turn_is_noted_once)
{
    struct coord *f = *state;
    make_large(f);
    assert_string_equal(run(f, "EVAL for\ti=1,40\tdo\tredis.call('BITOP','OR','s','s');redis.call('APPEND','s','x');"
                               "redis.call('APPEND','s','x')end\treturn(1) 0"),
                        "1");
}

/* Applies one entry that sets a bit in each key, one for each letter, and returns whether it was cut short. */
static bool is_cut(struct coord *f, uint64_t seq, const char *keys)
{
    struct buf b = {0};
    enum store_applied applied;
    size_t n = strlen(keys), at = 0;
    batch_begin(&b, 1, 1, seq);
    for (size_t i = 0; i < n; i++)
        command_add(&b, OP_SETBIT, 0, (int64_t[]){(int64_t)(100 * seq + i), 1}, 2,
                    &(struct bytes){(const uint8_t *)keys + i, 1}, 1);
    batch_set_count(b.base, (uint32_t)n);
    batch_set_work_budget(b.base, 1000000);
    f->out.len = 0;
    assert_int_equal(store_apply(f->store, store_applied(f->store) + 1, 1, b.base, b.len, &f->out, &applied), 0);
    buf_release(&b);
    for (size_t i = 0; i < n && !outcome_is_refusal(f->out.base + at, f->out.len - at, REFUSAL_BATCH_CUT); i++)
        at += outcome_span(f->out.base + at, f->out.len - at);
    return at < f->out.len;
}

/* A patched string stays in memory until it is merged. */
TEST(an_entry_counts_each_patched_string_once)
{
    struct coord *f = *state;
    for (int key = 'a'; key <= 'f'; key++)
        run(f, "SETBIT %c %d 1", key, 8 * LARGE_BYTES);
    assert_false(is_cut(f, 1, "abababababababababab"));
    assert_true(is_cut(f, 2, "abcdef"));
}

int main(void)
{
    return unit_run(job_words_setup_level_4, coord_teardown);
}
