/* fill.h - turns the calls of dump_file() into the rows of a database. */
#pragma once
#include "node/cli/import/sink.h"
#include "node/cli/sql/database.h"

/* Set `database` and `selection`, and zero the rest. */
struct sql_fill {
    struct sql_database *database;
    struct sink *selection; /* Decides which keys and names are wanted. */
    int64_t time_ms;        /* Of the snapshot. */

    /* The key whose parts are arriving. Its name is in `name`. */
    struct dump_key key;
    struct buf name, field, entry; /* The field or member that awaits its value or score, and the stream entry's ID. */
    enum stream_item item;
    int64_t n_parts, size; /* n_parts begins again with each item of a stream. */

    /* The step whose attempts and items are arriving. The position is 0 before a run's first step. */
    struct buf step;
    int64_t position, n_items;
};

/* Returns the calls that fill the database's wanted tables. A failure sets the job's fault. */
struct dump_calls sql_fill_calls(struct sql_fill *f);
void sql_fill_release(struct sql_fill *f);
