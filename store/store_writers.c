/* store_writers.c - divides the names outside every prefix among the users who have no prefix.
 *
 * No row says which of these users it belongs to. Each of them is therefore charged with all of those bytes, except the
 * bytes that this node has seen another user add since its startup. Users with prefixes need no such estimate. */
#include "store/coordination/holdings.h"
#include "store/store_inspect.h"
#include "store/store_internal.h"

#define WRITERS_MAX 64 /* A further user replaces the one with the least data. */

struct writer {
    struct user_name user;
    uint64_t bytes;
};

static struct writer *writers_of(const struct store *s, size_t *ret_n)
{
    *ret_n = s->usage.writers.len / sizeof(struct writer);
    return (struct writer *)(void *)s->usage.writers.base;
}

/* Adds the user if necessary. NULL: out of memory. */
static struct writer *writer_of(struct store *s, struct bytes user)
{
    size_t n;
    struct writer *all = writers_of(s, &n), *least = all;
    for (size_t i = 0; i < n; i++) {
        if (bytes_equal(user_name_bytes(&all[i].user), user))
            return &all[i];
        least = all[i].bytes < least->bytes ? &all[i] : least;
    }
    if (n < WRITERS_MAX)
        least = (struct writer *)(void *)buf_extend(&s->usage.writers, sizeof *least);
    if (least != NULL)
        *least = (struct writer){.user = user_name_copy(user)};
    return least;
}

/* NULL: no writer has any bytes. */
static struct writer *largest_writer(const struct store *s)
{
    size_t n;
    struct writer *all = writers_of(s, &n), *largest = NULL;
    for (size_t i = 0; i < n; i++)
        largest = all[i].bytes > (largest != NULL ? largest->bytes : 0) ? &all[i] : largest;
    return largest;
}

/* Deleted bytes are taken from the caller first, and then from the largest writers. */
static void take_back(struct store *s, struct writer *caller, uint64_t bytes)
{
    struct writer *w = caller != NULL && caller->bytes > 0 ? caller : largest_writer(s);
    for (; w != NULL && bytes > 0; w = largest_writer(s)) {
        uint64_t taken = w->bytes < bytes ? w->bytes : bytes;
        w->bytes -= taken;
        bytes -= taken;
    }
}

uint64_t store_unprefixed_bytes(const struct store *s)
{
    return s->wants_size && s->usage.ledger != NULL ? usage_sum(s->usage.ledger->rest.bytes) : 0;
}

void store_note_writer(struct store *s, const struct caller *caller, uint64_t before)
{
    uint64_t after = store_unprefixed_bytes(s);
    if (after == before)
        return;
    struct bytes user = caller->name.len > 0 ? caller->name : bytes_of_text(USER_DEFAULT);
    struct writer *w = caller->is_client ? writer_of(s, user) : NULL;
    if (after < before)
        take_back(s, w, before - after);
    else if (w != NULL)
        w->bytes += after - before;
}

uint64_t store_unprefixed_bytes_of(const struct store *s, struct bytes user)
{
    size_t n;
    const struct writer *all = writers_of(s, &n);
    uint64_t bytes = store_unprefixed_bytes(s);
    for (size_t i = 0; i < n; i++)
        if (!bytes_equal(user_name_bytes(&all[i].user), user))
            bytes -= all[i].bytes < bytes ? all[i].bytes : bytes;
    return bytes;
}

void store_each_writer(const struct store *s, store_holder_fn *each, void *ctx)
{
    size_t n;
    const struct writer *all = writers_of(s, &n);
    uint64_t bytes[USAGE_KINDS];
    for (size_t i = 0; i < n; i++)
        if (all[i].bytes > 0 && teams_find(&s->usage.teams, user_name_bytes(&all[i].user)) == NULL)
            each(ctx, "data_bytes", user_name_bytes(&all[i].user), all[i].bytes);
    for (const struct team *team = s->usage.teams.first; team != NULL; team = team->next) {
        team_bytes(team, bytes);
        if (usage_sum(bytes) > 0 && !team->is_reader)
            each(ctx, "data_bytes", team->user, usage_sum(bytes));
    }
}
