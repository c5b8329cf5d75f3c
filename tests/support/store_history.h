/* store_history.h - the fixture of tests about whole files: an open store, and entries by chance to apply to it. */
#pragma once
#include "tests/support/store_fixture.h"

#define ENTRIES 400

struct fixture {
    char dir[FIXTURE_PATH], path[FIXTURE_PATH], copy[FIXTURE_PATH]; /* The state file, and a place for a copy. */
    struct store_options options;
    struct store *store;
    struct history history;
    struct chance chance;
};

static inline int setup(void **state)
{
    struct fixture *f = calloc(1, sizeof *f);
    f->chance.state = fixture_seed();
    f->history = history_make(chance_next(&f->chance), ENTRIES);
    fixture_dir(f->dir);
    fixture_path(f->path, f->dir, STORE_FILE);
    fixture_path(f->copy, f->dir, "copy.db");
    f->options = fixture_options(f->dir);
    f->store = fixture_open(&f->options);
    *state = f;
    return 0;
}

static inline int teardown(void **state)
{
    struct fixture *f = *state;
    store_close(f->store);
    history_release(&f->history);
    fixture_remove_dir(f->dir);
    free(f);
    return 0;
}
