/* store_words.h - store_coord.h with commands written as users type them, and with scripts. */
#pragma once
#include "node/server/commands/commands.h"
#include "node/server/commands/scripts.h"
#include "node/server/dispatch/table.h"
#include "node/settings/config.h"
#include "store/store_internal.h"
#include "tests/support/store_coord.h"
#include <sqlite3.h>

#define WORDS_MAX 24
#define WALL_MS 1700000000000

static inline int words_setup(void **state)
{
    commands_init();
    coord_setup(state);
    struct coord *f = *state;
    f->options.script_host = &scripts_host;
    store_close(f->store);
    f->store = fixture_open(&f->options);
    coord_listen(f);
    return 0;
}

/* Appends the encoding of a request, which must be valid. */
static inline void words_encode(struct buf *b, const struct bytes *words, size_t n, int64_t wall_ms, uint64_t seed)
{
    static const struct config limits = {.max_key_bytes = 1000, .max_value_bytes = 64 << 20};
    struct encoding e = {.who = "test", .level = LEVEL_NEWEST};
    const struct command_row *row;
    assert_int_equal(commands_prepare_at(&limits, words, n, &e, &row, wall_ms, seed), PREPARED_DATA);
    assert_true(encoding_add(&e, b) >= 0);
}

/* Leaves the outcome in f->out, and returns its head. */
static inline struct outcome words_apply(struct coord *f, const struct bytes *words, size_t n, int64_t wall_ms,
                                         uint64_t seed)
{
    struct buf b = {0};
    struct outcome o;
    words_encode(&b, words, n, wall_ms, seed);
    coord_apply(f, &b, 1);
    buf_release(&b);
    assert_int_equal(outcome_span(f->out.base, f->out.len), f->out.len);
    outcome_next(f->out.base, f->out.len, &o);
    return o;
}

/* The result of this query on the state file, after a flush. */
static inline int64_t number_in_file(struct coord *f, const char *query)
{
    char path[FIXTURE_PATH];
    sqlite3 *db;
    int64_t n;
    fixture_path(path, f->dir, STORE_FILE);
    assert_int_equal(store_flush_now(f->store), 0);
    assert_int_equal(sqlite3_open_v2(path, &db, SQLITE_OPEN_READONLY, NULL), SQLITE_OK);
    assert_int_equal(schema_number(db, query, &n), 0);
    sqlite3_close(db);
    return n;
}

/* After the trash has been emptied, no part of a large value remains. */
static inline void assert_no_parts(struct coord *f)
{
    for (int i = 0; i < 1000 && rows_total(f->store->rows, SPACE_TRASH).count > 0; i++)
        coord_pass(f, 1);
    assert_int_equal(rows_total(f->store->rows, SPACE_PARTS).count, 0);
}

/* Run a command, as a client does that has chosen this database. Spaces separate its words, and a tab becomes a
 * space within its word. */
[[gnu::format(printf, 3, 4)]] static inline const char *say(struct coord *f, unsigned database, const char *format,
                                                            ...);
static inline const char *say(struct coord *f, unsigned database, const char *format, ...)
{
    static struct config limits = {.max_key_bytes = 1000, .max_value_bytes = 100000};
    struct bytes words[WORDS_MAX];
    struct encoding e = {.who = "test", .level = LEVEL_NEWEST, .database = database};
    const struct command_row *row;
    struct buf b = {0};
    char line[1024], *rest = line;
    size_t n = 0;
    va_list args;
    va_start(args, format);
    vsnprintf(line, sizeof line, format, args);
    va_end(args);
    for (char *word; (word = strsep(&rest, " ")) != NULL; n++) {
        for (char *tab; (tab = strchr(word, '\t')) != nullptr;)
            *tab = ' ';
        words[n] = bytes_of_text(word);
    }
    if (commands_prepare_at(&limits, words, n, &e, &row, WALL_MS, 1) != PREPARED_DATA) {
        snprintf(f->text, sizeof f->text, "%s", e.error);
        return f->text;
    }
    assert_true(encoding_add(&e, &b) >= 0);
    coord_apply(f, &b, 1);
    buf_release(&b);
    return coord_text(f);
}
