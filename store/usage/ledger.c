/* ledger.c - a part of a large value or of a tree has no name, only the id that its owner's row stores. So the ledger
 * sums the parts of each id in a part set, and charges that sum to an account while some row owns the id. The owner and
 * its parts may then appear and disappear in any order, as they do in the walk, in a rename and in a rollback. */
#include "store/usage/ledger.h"
#include "store/context/parts.h"
#include "store/usage/row_owner.h"
#include <stdlib.h>

#define ROW_OVERHEAD_BYTES 64 /* About what the other columns and the indexes take. */
#define SMALL_ROW_BYTES 1024

/* A row with a name, and where its bytes are charged. */
struct charge {
    struct account *account; /* NULL: there is no such row. */
    uint64_t key_hash;
    uint8_t space, kind;
};

struct part_set {
    struct hashtable_link link;
    uint64_t bytes;
    struct charge owner;
    struct charge heir; /* In the middle of a rename, a copy or a rollback, a second row has the id. */
};

/* ---- Accounts ---- */

static size_t position_of(enum space space)
{
    return space == SPACE_KEYS ? 0 : (size_t)space - SPACE_MORE_KEYS + 1;
}

/* Negative amounts wrap. */
static inline void add(struct charge to, uint64_t bytes)
{
    for (struct account *a = to.account; a != NULL; a = a->parent) {
        a->bytes[to.kind] += bytes;
        if (to.kind <= USAGE_COLLECTIONS)
            a->by_space[position_of(to.space)][to.kind] += bytes;
    }
}

/* Any prefix of the name is also a prefix of the last account that sorts before the name. */
static struct account *search(struct ledger *l, struct bytes name)
{
    size_t low = 0, high = l->n_accounts;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (bytes_compare(l->accounts[middle].prefix, name) <= 0)
            low = middle + 1;
        else
            high = middle;
    }
    struct account *a = low > 0 ? &l->accounts[low - 1] : &l->all;
    while (a != &l->all && !bytes_have_prefix(name, a->prefix))
        a = a->parent;
    return a;
}

struct account *ledger_find(struct ledger *l, struct bytes name)
{
    if (l->recent->is_parent || !bytes_have_prefix(name, l->recent->prefix))
        l->recent = search(l, name);
    return l->recent == &l->all ? &l->rest : l->recent;
}

/* ---- Part sets ---- */

static struct hashtable *table_of(struct ledger *l, uint64_t id)
{
    return &l->part_sets[(id & PARTS_OF_JOBS) != 0];
}

/* Creates the set if there is none. Different ids have different hashes. NULL: out of memory. */
static struct part_set *part_set_of(struct ledger *l, uint64_t id)
{
    uint64_t hash = hash_finish(id * 0x9e3779b97f4a7c15u);
    struct hashtable_link *link = hashtable_first(table_of(l, id), hash);
    struct part_set *set = hashtable_entry(link, struct part_set, link);
    if (set == NULL && hashtable_reserve(table_of(l, id)) && (set = calloc(1, sizeof *set)) != NULL)
        hashtable_add(table_of(l, id), &set->link, hash);
    l->has_failed |= set == NULL;
    return set;
}

static void drop_if_unused(struct hashtable *table, struct part_set *set)
{
    if (set->bytes > 0 || set->owner.account != NULL)
        return;
    hashtable_remove(table, &set->link);
    free(set);
}

static void add_owner(struct part_set *set, struct charge row)
{
    if (set->owner.account != NULL) {
        set->heir = row;
        return;
    }
    set->owner = row;
    add(row, set->bytes);
}

static void remove_owner(struct part_set *set, struct charge row)
{
    if (set->owner.key_hash == row.key_hash && set->owner.space == row.space) {
        add(set->owner, -set->bytes);
        set->owner = set->heir;
        add(set->owner, set->bytes);
    }
    set->heir = (struct charge){0};
}

/* Forgets the owners in this space, or for SPACE_PARTS the parts. SPACE_N: both, in all spaces. */
static void clear_part_sets(struct hashtable *table, enum space space)
{
    for (size_t i = 0; i < table->cap; i++) {
        for (struct hashtable_link *link = table->list[i], *next; link != NULL; link = next) {
            struct part_set *set = hashtable_entry(link, struct part_set, link);
            next = link->next;
            if (space == SPACE_N || space == set->owner.space)
                set->owner.account = NULL;
            if (space == SPACE_N || space == SPACE_PARTS) {
                add(set->owner, -set->bytes);
                set->bytes = 0;
            }
            drop_if_unused(table, set);
        }
    }
}

/* ---- Rows ---- */

static void charge_owner(struct ledger *l, const struct row *row, uint64_t bytes, bool is_added)
{
    struct row_owner owner;
    struct charge to = {0};
    row_owner_read(row, &owner);
    if (owner.has_name)
        to = (struct charge){ledger_find(l, owner.name), row->key_hash, row->space, (uint8_t)owner.kind};
    add(to, bytes);
    for (size_t i = 0; i < owner.n_ids; i++) {
        struct part_set *set = part_set_of(l, owner.ids[i]);
        if (set == NULL)
            return;
        if (owner.has_name) {
            (is_added ? add_owner : remove_owner)(set, to);
        } else {
            set->bytes += bytes;
            add(set->owner, bytes);
        }
        drop_if_unused(table_of(l, owner.ids[i]), set);
    }
}

/* Most changes are those of strings, which take a shortcut. */
static inline void count_row(struct ledger *l, const struct row *row, bool is_added)
{
    uint64_t size = ROW_OVERHEAD_BYTES + row->key_len + row->value_len, bytes = is_added ? size : -size;
    l->space_bytes[row->space] += bytes;
    if (space_has_keys(row->space) && row->type <= VALUE_STR)
        add((struct charge){ledger_find(l, bytes_at(row->key, row->key_len)), 0, row->space, USAGE_KEYS}, bytes);
    else
        charge_owner(l, row, bytes, is_added);
}

static void row_changed(void *ctx, const struct row *row, bool is_added)
{
    struct ledger *l = ctx;
    if (row->space < l->next_space || (row->space == l->next_space && row->key_hash < l->next_hash))
        count_row(l, row, is_added);
}

static void clear_account(struct account *a, enum space space)
{
    for (int kind = USAGE_KEYS; kind <= USAGE_COLLECTIONS; kind++) {
        a->bytes[kind] -= a->by_space[position_of(space)][kind];
        a->by_space[position_of(space)][kind] = 0;
    }
}

/* The spaces of locks, waits and jobs are never cleared while a ledger is open. */
static void space_cleared(void *ctx, enum space space)
{
    struct ledger *l = ctx;
    l->space_bytes[space] = 0;
    if (space_has_keys(space) || space == SPACE_PARTS)
        clear_part_sets(table_of(l, 0), space);
    if (!space_has_keys(space))
        return;
    clear_account(&l->all, space);
    clear_account(&l->rest, space);
    for (size_t i = 0; i < l->n_accounts; i++)
        clear_account(&l->accounts[i], space);
}

/* ---- The walk ---- */

struct step {
    struct ledger *ledger;
    size_t n_left;
    bool is_paused;
};

/* Rows with the same hash are counted in the same step. */
static bool visit(void *ctx, const struct row *row)
{
    struct step *s = ctx;
    size_t weight = 1 + row->value_len / SMALL_ROW_BYTES;
    s->is_paused = s->n_left == 0 && row->key_hash >= s->ledger->next_hash;
    if (s->is_paused)
        return false;
    count_row(s->ledger, row, true);
    s->ledger->next_hash = row->key_hash + 1;
    s->n_left -= weight < s->n_left ? weight : s->n_left;
    return true;
}

void ledger_advance(struct ledger *l, size_t n)
{
    struct step s = {l, n};
    for (; !ledger_is_complete(l); l->next_space++, l->next_hash = 0) {
        if (rows_total(l->rows, (enum space)l->next_space).count > 0)
            rows_walk_in(l->rows, (enum space)l->next_space, l->next_hash, visit, &s);
        if (s.is_paused || rows_failed(l->rows))
            return;
    }
}

/* ---- Opening and closing ---- */

struct ledger *ledger_open(struct rows *rows, const struct bytes *prefixes, size_t n)
{
    size_t text_len = 0;
    for (size_t i = 0; i < n; i++)
        text_len += prefixes[i].len;
    struct ledger *l = calloc(1, sizeof *l + n * sizeof *l->accounts + text_len);
    if (l == NULL)
        return NULL;
    l->rows = rows;
    l->meter = (struct rows_meter){row_changed, space_cleared, l};
    l->accounts = (struct account *)(l + 1);
    l->recent = l->rest.parent = &l->all;
    l->all.prefix = bytes_of_text("");
    for (uint8_t *text = (uint8_t *)(l->accounts + n); l->n_accounts < n; l->n_accounts++) {
        struct account *a = &l->accounts[l->n_accounts];
        a->prefix = bytes_at(text, prefixes[l->n_accounts].len);
        text = mempcpy(text, prefixes[l->n_accounts].base, a->prefix.len);
        a->parent = search(l, a->prefix);
        a->parent->is_parent = true;
    }
    rows_add_meter(rows, &l->meter);
    return l;
}

void ledger_close(struct ledger *l)
{
    if (l == NULL)
        return;
    rows_remove_meter(l->rows, &l->meter);
    for (size_t i = 0; i < 2; i++) {
        clear_part_sets(&l->part_sets[i], SPACE_N);
        hashtable_release(&l->part_sets[i]);
    }
    free(l);
}

bool ledger_has_prefixes(const struct ledger *l, const struct bytes *prefixes, size_t n)
{
    bool is_same = l != NULL && l->n_accounts == n;
    for (size_t i = 0; is_same && i < n; i++)
        is_same = bytes_equal(l->accounts[i].prefix, prefixes[i]);
    return is_same;
}
