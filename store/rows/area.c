/* area.c - how a table grows, and what becomes of memory that is no longer needed.
 * The table doubles a few buckets at a time: bucket i of the older table becomes 2i and 2i+1 of the newer one, in
 * order, so that buckets stand in the order of the hashes, as SQLite's rows do. */
#include "store/rows/area.h"
#include "store/rows/name_tree.h"
#include "store/rows/recall.h"
#include "store/rows/schema.h"
#include "store/rows/state_file.h"
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define ROWS_TABLE_BITS_MIN 4
#define ROWS_TABLE_BITS_MAX 40
#define ROWS_MIGRATE_STEP 4 /* Buckets moved to the larger table with each insertion. */

static struct table *table_new(unsigned bits)
{
    struct table *t = calloc(1, sizeof *t + (sizeof t->buckets[0] << bits));
    if (t != NULL)
        t->bits = bits;
    return t;
}

static void table_discard(struct table *t, struct trash *trash)
{
    t->next = trash->tables;
    trash->tables = t;
}

static void bucket_migrate(struct area *a, size_t i)
{
    struct item *next;
    for (struct item *it = a->older->buckets[i]; it != NULL; it = next) {
        next = it->next;
        struct item **to = &a->table->buckets[table_bucket(a->table, it->change.row.key_hash)];
        it->next = *to;
        *to = it;
    }
    a->older->buckets[i] = NULL;
}

static void table_migrate(struct area *a, struct trash *trash)
{
    size_t end = (size_t)1 << a->older->bits;
    for (int i = 0; i < ROWS_MIGRATE_STEP && a->migrated < end; i++)
        bucket_migrate(a, a->migrated++);
    if (a->migrated < end)
        return;
    table_discard(a->older, trash);
    a->older = NULL;
}

/* Without memory for a larger table the chains just get longer. */
static void table_grow(struct area *a)
{
    if (a->items >> a->table->bits == 0 || a->table->bits == ROWS_TABLE_BITS_MAX)
        return;
    struct table *larger = table_new(a->table->bits + 1);
    if (larger == NULL)
        return;
    a->older = a->table;
    a->table = larger;
    a->migrated = 0;
}

void area_link(struct area *a, struct item *it, struct trash *trash)
{
    if (a->older == NULL)
        table_grow(a);
    if (a->older != NULL)
        table_migrate(a, trash);
    struct item **bucket = bucket_of(a, it->change.row.key_hash);
    it->next = *bucket;
    *bucket = it;
    a->items++;
}

bool area_clear(struct area *a, struct trash *trash)
{
    struct table *fresh = table_new(ROWS_TABLE_BITS_MIN);
    if (fresh == NULL)
        return false;
    table_discard(a->table, trash);
    if (a->older != NULL)
        table_discard(a->older, trash);
    a->table = fresh;
    a->older = NULL;
    a->items = 0;
    a->resident = 0;
    a->total = (struct rows_total){0};
    a->bytes = 0;
    memset(a->held, 0, sizeof a->held);
    a->dirty = (struct changes){.wipe = true};
    a->hand = 0;
    return true;
}

int area_open(struct area *a, sqlite3 *db, enum space space, const struct rows_total *total)
{
    a->db = db;
    a->space = space;
    a->total = *total;
    a->table = table_new(ROWS_TABLE_BITS_MIN);
    return a->table == NULL ? STORE_ENOMEM : 0;
}

int area_prepare_get(struct area *a, sqlite3_stmt **ret)
{
    int rc = a->get != NULL ? 0 : schema_prepare_get(a->db, a->space, &a->get);
    *ret = a->get;
    return rc;
}

void area_close(struct area *a, struct trash *trash)
{
    sqlite3_finalize(a->get);
    sqlite3_finalize(a->walk);
    if (a->table != NULL)
        table_discard(a->table, trash);
    if (a->older != NULL)
        table_discard(a->older, trash);
}

size_t area_table_bytes(const struct area *a)
{
    size_t buckets = (size_t)1 << a->table->bits;
    if (a->older != NULL)
        buckets += (size_t)1 << a->older->bits;
    return buckets * sizeof a->table->buckets[0];
}

void trash_join(struct trash *to, struct trash *from)
{
    if (from->items != NULL) {
        from->items_last->next = to->items;
        if (to->items == NULL)
            to->items_last = from->items_last;
        to->items = from->items;
    }
    while (from->tables != NULL) {
        struct table *t = from->tables;
        from->tables = t->next;
        t->next = to->tables;
        to->tables = t;
    }
    if (from->recall != NULL) {
        assert(to->recall == NULL);
        to->recall = from->recall;
    }
    to->names = name_tree_join(to->names, from->names);
    *from = (struct trash){0};
}

static void table_free(struct table *t)
{
    for (size_t i = 0; i < (size_t)1 << t->bits; i++) {
        struct trash items = {.items = t->buckets[i]};
        trash_free(&items);
    }
    free(t);
}

void trash_free(struct trash *t)
{
    recall_free(t->recall);
    t->recall = NULL;
    name_tree_free(t->names);
    t->names = NULL;
    while (t->items != NULL) {
        struct item *it = t->items;
        t->items = it->next;
        item_free(it);
    }
    while (t->tables != NULL) {
        struct table *table = t->tables;
        t->tables = table->next;
        table_free(table);
    }
}
