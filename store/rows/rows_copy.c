/* rows_copy.c - the rows of a copy are dirty, which pins them. The flag that eviction would use records the reads. */
#include "store/rows/rows_copy.h"
#include "store/rows/item.h"

static struct item *item_of_row(const struct row *row)
{
    return (struct item *)((const char *)row - offsetof(struct item, change.row));
}

static bool copy_row(void *copy, const struct row *row)
{
    rows_put_in(copy, row->space, row->key, row->key_len, row_stored_type(row), row->value, row->value_len,
                row->version, row->expire_ms, row->wall_ms);
    if (rows_failed(copy))
        return false;
    item_of_row(rows_get_in(copy, row->space, row->key, row->key_len))->referenced = false;
    return true;
}

int rows_copy(struct rows *r, sqlite3 *db, struct rows **ret)
{
    static const struct rows_total empty[SPACE_N];
    struct rows *copy = NULL;
    int rc = rows_open(db, 0, empty, &copy);
    for (enum space space = 0; rc == 0 && space < SPACE_N; space++) {
        rows_walk_in(r, space, 0, copy_row, copy);
        rc = rows_error(rows_failed(r) ? r : copy);
    }
    if (rc == 0)
        *ret = copy;
    else
        rows_close(copy);
    return rc;
}

bool rows_copy_was_read(const struct row *row)
{
    return item_of_row(row)->referenced;
}
