/* tx.c - a transaction's memory. Queued arguments are copies, since the buffers they came in are gone by EXEC. They
 * are turned into the log's language only then: a time to live counts from there.
 * The bytes of all copies together are bounded by what one request may have, for that is what EXEC sends on. */
#include "node/server/conn/tx.h"
#include "node/server/dispatch/table.h"
#include "store/base/buf.h"
#include "store/base/little.h"
#include "store/codec/outcome.h"
#include "store/ops/op_table.h"
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define TX_WATCH_BYTES 32 /* What a watch counts toward the size limit, in addition to its key. */

void tx_unwatch(struct tx *t)
{
    t->n_seen = 0;
    tx_drop_unseen(t);
    hashtable_release(&t->watches_by_key);
    free(t->watches);
    t->watches = NULL;
    t->watches_cap = 0;
    t->watch_failed = false;
}

void tx_reset(struct tx *t)
{
    struct tx_command *next;
    for (struct tx_command *c = t->first; c != NULL; c = next) {
        next = c->next;
        free(c->error);
        free(c);
    }
    tx_unwatch(t);
    buf_release(&t->encoded);
    *t = (struct tx){0};
}

static size_t copy_bytes(const struct bytes *args, size_t n)
{
    size_t bytes = sizeof(struct tx_command) + n * sizeof *args;
    for (size_t i = 0; i < n; i++)
        bytes += args[i].len;
    return bytes;
}

static void copy_args(struct tx_command *c, const struct bytes *args, size_t n)
{
    char *to = (char *)(c->args + n);
    for (size_t i = 0; i < n; i++) {
        if (args[i].len > 0)
            memcpy(to, args[i].base, args[i].len);
        c->args[i] = bytes_at(to, args[i].len);
        to += args[i].len;
    }
    c->n = n;
}

int tx_queue(struct tx *t, const struct command_row *row, const struct bytes *args, size_t n, size_t bytes_max)
{
    size_t bytes = copy_bytes(args, n);
    assert(t->queueing && t->step == TX_IDLE);
    if (t->n_commands == EXEC_COMMANDS_MAX)
        return TX_ECOMMANDS;
    if (bytes > bytes_max || t->bytes > bytes_max - bytes)
        return TX_EBYTES;
    struct tx_command *c = malloc(bytes);
    if (c == NULL)
        return TX_ENOMEM;
    *c = (struct tx_command){.row = row};
    copy_args(c, args, n);
    if (t->last != NULL)
        t->last->next = c;
    else
        t->first = c;
    t->last = c;
    t->n_commands++;
    t->bytes += bytes;
    /* QUEUE WAIT is a read for its user, but its op is a write, because it waits in the log. */
    t->may_write |=
        row->reach == REACH_JOB ? op_is_write(row->op) : (row->flags & ROW_READONLY) == 0 && row->encode != NULL;
    return 0;
}

static bool is_watched(const struct tx *t, unsigned database, const struct bytes *key)
{
    for (struct hashtable_link *x = hashtable_first(&t->watches_by_key, hash_of(*key)); x != NULL;
         x = hashtable_next(x)) {
        const struct tx_watch *w = hashtable_entry(x, struct tx_watch, link);
        if (w->version[EXEC_VERSION_BYTES] == database && w->len == key->len &&
            memcmp(w->key, key->base, key->len) == 0)
            return true;
    }
    return false;
}

int tx_watch(struct tx *t, unsigned database, const struct bytes *key, size_t bytes_max)
{
    size_t bytes = TX_WATCH_BYTES + key->len;
    if (is_watched(t, database, key))
        return 0;
    if (t->n_watches == EXEC_COMMANDS_MAX)
        return TX_ECOMMANDS;
    if (bytes > bytes_max || t->bytes > bytes_max - bytes)
        return TX_EBYTES;
    if (!vec_reserve(&t->watches, &t->watches_cap, t->n_watches + 1) || !hashtable_reserve(&t->watches_by_key))
        return TX_ENOMEM;
    struct tx_watch *w = malloc(sizeof *w + key->len);
    if (w == NULL)
        return TX_ENOMEM;
    *w = (struct tx_watch){.len = key->len, .version = {[EXEC_VERSION_BYTES] = (uint8_t)database}};
    memcpy(w->key, key->base, key->len);
    hashtable_add(&t->watches_by_key, &w->link, hash_of(*key));
    t->watches[t->n_watches++] = w;
    t->bytes += bytes;
    return 0;
}

void tx_drop_unseen(struct tx *t)
{
    while (t->n_watches > t->n_seen) {
        struct tx_watch *w = t->watches[--t->n_watches];
        hashtable_remove(&t->watches_by_key, &w->link);
        t->bytes -= TX_WATCH_BYTES + w->len;
        free(w);
    }
}

bool tx_take_versions(struct tx *t, const uint8_t *outcome, size_t len)
{
    struct outcome o;
    size_t at = outcome_next(outcome, len, &o);
    if (at == 0 || o.tag != OUTCOME_ARRAY || (size_t)o.n != t->n_watches - t->n_seen)
        return false;
    for (size_t i = t->n_seen; i < t->n_watches; i++) {
        size_t took = outcome_next(outcome + at, len - at, &o);
        if (took == 0 || o.tag != OUTCOME_INT)
            return false;
        little_put_u64(t->watches[i]->version, (uint64_t)o.n);
        at += took;
    }
    t->n_seen = t->n_watches;
    return true;
}

static struct bytes watch_key(const struct tx_watch *w)
{
    return (struct bytes){.base = w->key, .len = w->len};
}

struct bytes *tx_unseen_keys(const struct tx *t)
{
    size_t n = t->n_watches - t->n_seen;
    struct bytes *keys = malloc((n + 1) * sizeof *keys);
    for (size_t i = 0; keys != NULL && i < n; i++)
        keys[i] = watch_key(t->watches[t->n_seen + i]);
    return keys;
}

struct bytes *tx_exec_args(const struct tx *t, size_t *ret_n)
{
    struct bytes *args = malloc((t->n_data + 2 * t->n_watches + 1) * sizeof *args);
    size_t n = 0;
    if (args == NULL)
        return NULL;
    for (const struct tx_command *c = t->first; c != NULL; c = c->next)
        if (c->kind == TX_DATA)
            args[n++] = (struct bytes){.base = t->encoded.base + c->at, .len = c->len};
    assert(n == t->n_data);
    for (size_t i = 0; i < t->n_watches; i++) {
        args[n++] = watch_key(t->watches[i]);
        /* A cluster that has only database 0 may have nodes that know of no other. */
        size_t len = EXEC_VERSION_BYTES + (t->watches[i]->version[EXEC_VERSION_BYTES] != 0);
        args[n++] = (struct bytes){.base = t->watches[i]->version, .len = len};
    }
    *ret_n = n;
    return args;
}
