/* loader_users.c - the users of a backup on their way into a cluster. Each is written with one ACL SETUSER, which is
 * atomic and can be repeated.
 *
 * Two users are never written: the one that this command has logged in as, and `default`, whose password belongs to the
 * settings of the cluster's nodes. So a restore cannot lock out its own connection or its operator. */
#include "node/cli/import/loader_internal.h"
#include "node/cli/transfer/cleanup.h"
#include <inttypes.h>

/* ---- Selecting ---- */

/* Does the glob pattern match only names with that prefix? */
static bool is_within(struct bytes pattern, const char *prefix)
{
    for (size_t at = 0; *prefix != '\0'; prefix++, at++) {
        bool is_escaped = at + 1 < pattern.len && pattern.base[at] == '\\';
        at += is_escaped;
        if (at == pattern.len || pattern.base[at] != (uint8_t)*prefix ||
            (!is_escaped && strchr("*?[", *prefix) != NULL))
            return false;
    }
    return true;
}

static bool is_limited_to(struct bytes text, const char *prefix)
{
    bool has_keys = false;
    for (struct bytes word; user_next_word(&text, &word);) {
        if (user_word_kind(word) != WORD_KEYS)
            continue;
        size_t head = word.base[0] == '~' ? strlen("~") : strlen("%R~");
        if (!is_within(bytes_at(word.base + head, word.len - head), prefix))
            return false;
        has_keys = true;
    }
    return has_keys;
}

static bool has_user(const struct loader *l, struct bytes name)
{
    for (int64_t i = 0; i < l->users.existing->n; i++)
        if (bytes_equal(name, bytes_at(l->users.existing->parts[i].bytes, l->users.existing->parts[i].len)))
            return true;
    return false;
}

static bool leave_out(struct loader *l, enum omission reason, struct bytes name)
{
    omissions_add(&l->sink->omissions, reason, name);
    return true;
}

static bool take_user(void *ctx, const struct dump_user *user)
{
    struct loader *l = ctx;
    struct loader_users *u = &l->users;
    const char *prefix = l->sink->prefix;
    if (prefix != NULL && prefix[0] != '\0' && !is_limited_to(user->text, prefix))
        return leave_out(l, OMIT_USER_PREFIX, user->name);
    l->sink->read.n[CONTENT_USERS]++;
    if (bytes_equal(user->name, bytes_of_text(u->own_name)))
        return leave_out(l, OMIT_OWN_USER, user->name);
    bool exists = has_user(l, user->name);
    if (exists && !l->replaces)
        return leave_out(l, OMIT_USER_EXISTS, user->name);
    if (!exists && (uint64_t)l->users.existing->n + ++u->n_new > USERS_MAX)
        return job_fail(l->job, JOB_REFUSED, "the cluster would have too many users (limit: %d)", USERS_MAX);
    pieces_add(&u->pending, user->name);
    pieces_add(&u->pending, user->text);
    return !u->pending.failed || job_fail(l->job, JOB_OUTPUT, "out of memory");
}

bool loader_users_open(struct loader *l)
{
    struct loader_users *u = &l->users;
    ADD(l, "ACL", "WHOAMI");
    if (!loader_ask(l, false, 0))
        return false;
    snprintf(u->own_name, sizeof u->own_name, "%.*s", (int)l->reply->len, l->reply->bytes);
    ADD(l, "ACL", "USERS");
    if (!loader_ask(l, false, 0))
        return l->job->fault == JOB_REFUSED && job_add_advice(l->job, "only an administrator can restore users");
    if (l->reply->type != RESP_ARRAY)
        return job_fail(l->job, JOB_REFUSED, "%s: unexpected reply to ACL USERS", client_node(l->client));
    u->existing = l->reply;
    l->reply = NULL;
    l->sink->put_user = take_user;
    return true;
}

/* ---- Writing ---- */

static void add_rules(struct loader *l, struct bytes text)
{
    for (struct bytes word; user_next_word(&text, &word);)
        loader_add(l, word);
}

/* It is sent as a read, because ONCE cannot wrap it and a repetition does no harm. */
static bool write_user(struct loader *l, struct bytes name, struct bytes text)
{
    ADD(l, "ACL", "SETUSER");
    loader_add(l, name);
    ADD(l, "reset");
    add_rules(l, text);
    return loader_ask(l, false, 0);
}

bool loader_users_write(struct loader *l)
{
    struct loader_users *u = &l->users;
    struct bytes name, text;
    char advice[USER_NAME_BYTES_MAX + 40];
    for (size_t at = 0; !l->is_dry && pieces_next(&u->pending, &at, &name) && pieces_next(&u->pending, &at, &text);) {
        u->has_begun = true;
        cleanup_set_message(USERS_ARE_PARTIAL, u->n_written);
        job_tell(l->job, "%" PRIu64 " users written", u->n_written);
        snprintf(advice, sizeof advice, "the user '%.*s' was not restored", (int)name.len, name.base);
        if (!write_user(l, name, text))
            return job_add_advice(l->job, advice);
        u->n_written++;
    }
    return true;
}

void loader_users_close(struct loader *l)
{
    resp_value_free(l->users.existing);
    buf_release(&l->users.pending);
}
