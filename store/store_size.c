/* store_size.c - the size of the data, for the quota. The rows count by how much it has changed since startup. One scan
 * of the state file, on the merger's thread, supplies the rest. Unlike the file's size, the result is the same on all
 * nodes, and falls with every delete. */
#include "store/store_internal.h"

#define ROW_OVERHEAD_BYTES 64 /* About what the other columns and the indexes take. */

static bool is_sized(const struct store *s)
{
    for (size_t i = 0; i < SPACE_N; i++)
        if (s->rows == NULL || !rows_total(s->rows, (enum space)i).is_sized)
            return false;
    return true;
}

void store_want_size(struct store *s)
{
    s->wants_size = true;
}

bool store_must_measure(const struct store *s)
{
    return s->wants_size && !is_sized(s);
}

void store_note_merged_size(struct store *s, const struct merge *m)
{
    for (size_t i = 0; i < SPACE_N; i++) {
        if (m->n_runs > 0)
            s->merged_bytes[i] = m->runs[m->n_runs - 1].meta.totals[i].bytes;
        if (m->measures)
            rows_set_initial_bytes(s->rows, (enum space)i, m->space_bytes[i] - s->merged_bytes[i]);
    }
}

uint64_t store_data_bytes(const struct store *s)
{
    uint64_t bytes = 0;
    for (size_t i = 0; s->rows != NULL && i < SPACE_N; i++) {
        struct rows_total total = rows_total(s->rows, (enum space)i);
        if (!total.is_sized)
            return 0;
        bytes += total.bytes + total.count * ROW_OVERHEAD_BYTES;
    }
    return bytes;
}
