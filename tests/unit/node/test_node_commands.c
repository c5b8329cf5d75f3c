/* test_node_commands.c - what holds for every row of the command table. */
#include "node/server/dispatch/table.h"
#include "node/settings/config.h"
#include "store/ops/op_table.h"
#include "node/server/commands/commands.h"
#include "tests/support/chance.h"
#include "tests/support/unit.h"
#include <stdcountof.h>
#include <stddef.h>
#include <string.h>

TEST(the_table_is_consistent)
{
    size_t n;
    commands_init();
    const struct command_row *rows = commands_table(&n);
    for (size_t i = 0; i < n; i++) {
        const struct command_row *row = &rows[i];
        bool is_container = (row->flags & ROW_CONTAINER) != 0;
        assert_ptr_equal(commands_find(row->name, strlen(row->name)), row);
        assert_true(is_container ? row->encode == NULL : (row->encode == NULL) != (row->run == NULL));
        assert_true(row->arity != 0);
        assert_true((row->first_key == 0 && row->key_count_at == 0 && row->streams_from == 0) ==
                    (row->key_use == KEYS_NONE));
        assert_false((row->flags & ROW_WRITE) != 0 && (row->flags & ROW_READONLY) != 0);
        if (command_row_is_sub(row)) {
            const char *bar = strchr(row->name, '|');
            const struct command_row *container = commands_find(row->name, (size_t)(bar - row->name));
            assert_non_null(container);
            assert_ptr_equal(commands_find_sub(container, bar + 1, strlen(bar + 1)), row);
        }
    }
    assert_ptr_equal(commands_find("GeT", 3), commands_find("get", 3));
    assert_null(commands_find("ge", 2));
    assert_null(commands_find("gett", 4));
    assert_null(commands_find("get\0", 4));
    assert_null(commands_find("", 0));
}

/* Whatever arguments a command is given, preparing it reads nothing outside them (the sanitizers watch). */
TEST(any_arguments_are_prepared)
{
    static const char *const words[] = {
        "",    "0",       "-1",    "1",       "9223372036854775807",  "ex",    "PXAT",  "nx",   "XX",
        "get", "keepttl", "ifeq",  "k",       "18446744073709551615", "count", "match", "type", "types",
        "int", "db",      "limit", "\xff\x00"};
    enum { WORDS = countof(words) };
    struct config config;
    char error[CONFIG_ERROR_MAX];
    enum config_action action;
    size_t n_rows;
    assert_int_equal(config_load(0, NULL, NULL, &config, &action, error), 0);
    commands_init();
    const struct command_row *rows = commands_table(&n_rows);
    uint64_t seed = 1;
    for (size_t i = 0; i < 200000; i++) {
        struct bytes args[8];
        struct encoding e = {.who = "", .level = LEVEL_NEWEST};
        const struct command_row *row = &rows[i % n_rows], *found;
        char *copies[8];
        size_t n = 1 + i / n_rows % 7;
        for (size_t a = 0; a < n; a++) {
            const char *word = a == 0 ? row->name : words[chance_draw(&seed) % WORDS];
            size_t len = strlen(word);
            copies[a] = test_malloc(len > 0 ? len : 1); /* So that one byte too far is seen. */
            memcpy(copies[a], word, len);
            args[a] = bytes_at(copies[a], len);
        }
        enum prepared prepared = commands_prepare(&config, args, n, &e, &found);
        if (prepared == PREPARED_DATA) {
            struct buf b = {0};
            assert_true(e.n_nums <= COMMAND_NUMS_MAX);
            assert_int_equal(command_add(&b, e.op, e.flags, e.nums, e.n_nums, e.args, e.n_args), 0);
            assert_int_equal(command_span(b.base, b.len), b.len);
            buf_release(&b);
        } else if (prepared == PREPARED_REFUSED) {
            assert_true(strlen(e.error) > 0 && strlen(e.error) < sizeof e.error);
        }
        for (size_t a = 0; a < n; a++)
            test_free(copies[a]);
    }
}

#define TRIES 20000
#define ARGS_MAX 6

/* The row's name, and arguments by chance: how many words these are. */
static size_t make_request(const struct command_row *row, uint64_t *seed, struct bytes ret[2 + ARGS_MAX])
{
    static const char *const words[] = {"0",      "1",     "k",   "count", "match",   "timeout",
                                        "exists", "store", "len", "+",     "streams", "ago"};
    const char *bar = strchr(row->name, '|');
    size_t n = 0;
    ret[n++] = bytes_at(row->name, strcspn(row->name, "|"));
    if (bar != NULL)
        ret[n++] = bytes_of_text(bar + 1);
    for (size_t left = chance_draw(seed) % (ARGS_MAX + 1); left > 0; left--) {
        const char *word = words[chance_draw(seed) % countof(words)];
        ret[n++] = bytes_of_text(word);
    }
    return n;
}

/* Else it would go through the log, be refused on a full disk and in EVAL_RO, and have no bound to its answer. */
TEST(read_only_rows_encode_no_writes)
{
    static const struct config limits = {.max_key_bytes = 1000, .max_value_bytes = 1000};
    size_t n_rows;
    uint64_t seed = 1;
    commands_init();
    const struct command_row *rows = commands_table(&n_rows), *found;
    for (const struct command_row *row = rows; row < rows + n_rows; row++) {
        size_t encoded = 0;
        if ((row->flags & ROW_READONLY) == 0 || row->encode == NULL)
            continue;
        if (row->reach == REACH_JOB && (row->flags & ROW_BLOCKING) != 0) { /* It waits in the log. */
            assert_true(op_is(row->op, TRAIT_FREES_SPACE) && (row->flags & ROW_NOSCRIPT) != 0);
            continue;
        }
        for (int i = 0; i < TRIES; i++) {
            struct bytes args[2 + ARGS_MAX];
            struct encoding e = {.who = "", .level = LEVEL_NEWEST};
            size_t n = make_request(row, &seed, args);
            if (commands_prepare(&limits, args, n, &e, &found) != PREPARED_DATA)
                continue;
            encoded++;
            if (op_is_write(e.op))
                fail_msg("%s is read-only, and op %d is a write", row->name, e.op);
        }
        if (encoded == 0)
            fail_msg("%s took none of the requests: make_request() lacks a word for it", row->name);
    }
}

int main(void)
{
    return unit_run(NULL, NULL);
}
