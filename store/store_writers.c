/* store_writers.c - estimates how much of the data each user has written, so that users can share the quota.
 *
 * Keys have no owners. So each node adds up by how much the commands of each user have changed the size of the data.
 * The sums are not replicated, and begin at 0 when the node starts. They are kept only while there is a quota. */
#include "store/coordination/holdings.h"
#include "store/coordination/users.h"
#include "store/store_inspect.h"
#include "store/store_internal.h"

#define WRITERS_MAX 64 /* A further user replaces the one with the least data. */
#define JOB_RECORD_HEAD_BYTES 9

struct writer {
    struct user_name user;
    uint64_t bytes;
};

static struct writer *writers_of(const struct store *s, size_t *ret_n)
{
    *ret_n = s->writers.len / sizeof(struct writer);
    return (struct writer *)(void *)s->writers.base;
}

static struct writer *find_writer(const struct store *s, struct bytes user)
{
    size_t n;
    struct writer *all = writers_of(s, &n);
    for (size_t i = 0; i < n; i++)
        if (bytes_equal(user_name_bytes(&all[i].user), user))
            return &all[i];
    return NULL;
}

static struct writer *add_writer(struct store *s, struct bytes user)
{
    size_t n;
    const struct writer fresh = {.user = user_name_copy(user)};
    struct writer *all = writers_of(s, &n), *least = all;
    if (n < WRITERS_MAX)
        return buf_append(&s->writers, &fresh, sizeof fresh) ? find_writer(s, user) : NULL;
    for (size_t i = 1; i < n; i++)
        least = all[i].bytes < least->bytes ? &all[i] : least;
    *least = fresh;
    return least;
}

/* Whose data has the cluster or an administrator deleted? The first name in the command stands for all of them. It
 * belongs to the largest writer who is limited to such names, or else to the caller, or else to the largest writer. */
static struct writer *guess_owner(struct store *s, struct writer *caller)
{
    size_t n;
    struct user u;
    struct writer *all = writers_of(s, &n), *limited = NULL, *largest = NULL;
    struct bytes name = s->command.n_args > 0 ? s->command.args[0] : bytes_of_text("");
    if (s->command.op == OP_JOBS_DUE && name.len > JOB_RECORD_HEAD_BYTES)
        name = bytes_at(name.base + JOB_RECORD_HEAD_BYTES, name.len - JOB_RECORD_HEAD_BYTES);
    for (struct writer *w = all; n > 0; n--, w++) {
        largest = largest == NULL || w->bytes > largest->bytes ? w : largest;
        if ((limited == NULL || w->bytes > limited->bytes) && users_find(s->rows, user_name_bytes(&w->user), &u) &&
            !user_may_read_all(u.rights) && user_may_write(u.rights, name))
            limited = w;
    }
    return limited != NULL ? limited : caller != NULL ? caller : largest;
}

/* Nobody has more than there is, whatever the guesses were. */
static void limit_writers(struct store *s, uint64_t bytes)
{
    size_t n;
    struct writer *all = writers_of(s, &n);
    for (size_t i = 0; i < n; i++)
        all[i].bytes = all[i].bytes < bytes ? all[i].bytes : bytes;
}

void store_note_writer(struct store *s, const struct caller *caller)
{
    if (s->noted_bytes == 0 || s->dry_run != NULL)
        return;
    uint64_t before = s->noted_bytes, after = store_data_bytes(s);
    s->noted_bytes = after;
    if (after == before)
        return;
    struct bytes user = caller->name.len > 0 ? caller->name : bytes_of_text(USER_DEFAULT);
    struct writer *w = caller->is_client ? find_writer(s, user) : NULL;
    if (after > before) {
        if (w != NULL || (caller->is_client && (w = add_writer(s, user)) != NULL))
            w->bytes += after - before;
        return;
    }
    w = caller->rights.len > 0 ? w : guess_owner(s, w);
    if (w != NULL)
        w->bytes -= w->bytes < before - after ? w->bytes : before - after;
    limit_writers(s, after);
}

uint64_t store_written_by(struct store *s, struct bytes user)
{
    const struct writer *w = find_writer(s, user);
    return w != NULL && store_level(s) >= LEVEL_FIFTH && users_are_several(s->rows) ? w->bytes : 0;
}

uint64_t store_sessions_of(struct store *s, struct bytes user)
{
    struct outcome_buf unused = {0};
    struct family f = store_family(s, &unused, s->clock_ms);
    f.work.observer.progress = NULL; /* No command is running. */
    return holdings_of(&f, HOLDING_SESSIONS, user);
}

void store_each_writer(struct store *s, store_holder_fn *each, void *ctx)
{
    size_t n;
    const struct writer *all = writers_of(s, &n);
    for (size_t i = 0; i < n; i++)
        if (all[i].bytes > 0)
            each(ctx, "data_bytes", user_name_bytes(&all[i].user), all[i].bytes);
}
