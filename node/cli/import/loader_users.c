/* loader_users.c - the users of a backup on their way into a cluster. Each is written with one ACL SETUSER, which is
 * atomic and can be repeated.
 *
 * Two users are never written: the one that this command has logged in as, and `default`, whose password belongs to the
 * settings of the cluster's nodes. So a restore cannot lock out its own connection or its operator.
 *
 * A password rotation keeps its deadline, so that an old backup does not revive an old password. If the deadline has
 * not passed, the user needs three commands, and is disabled until the old passwords have that deadline again.
 * A pending user is therefore four pieces: the name, the first rules, the arguments of ACL ROTATE, and the last rules.
 * The last two are usually empty. */
#include "node/cli/import/loader_internal.h"
#include "node/cli/transfer/cleanup.h"
#include <inttypes.h>

/* ---- Selecting ---- */

/* Does the user have key patterns, and do they match only names with that prefix? */
static bool is_limited_to(struct bytes text, const char *prefix)
{
    bool has_keys = false;
    uint8_t head[USER_BYTES_MAX];
    for (struct user_pattern p; user_next_pattern(&text, ACCESS_KEYS, &p); has_keys = true)
        if (p.glob.len > sizeof head || !bytes_begin(bytes_at(head, glob_prefix(p.glob, head)), prefix))
            return false;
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

static void add_joined(struct buf *pieces, struct bytes a, struct bytes b, struct bytes c)
{
    struct buf words = {0};
    buf_append(&words, a.base, a.len);
    buf_append(&words, b.base, b.len);
    buf_append(&words, c.base, c.len);
    pieces_add(pieces, buf_bytes(&words));
    pieces->failed |= words.failed;
    buf_release(&words);
}

static void add_pending(struct loader *l, const struct dump_user *user)
{
    struct buf *pending = &l->users.pending;
    const struct bytes none = bytes_of_text(""), text = user->text, rights = user_parse(text).rights;
    const struct bytes old = user->old_hashes.len > 0 ? user->old_hashes : bytes_at(text.base, 0);
    const struct bytes before = bytes_at(text.base, (size_t)(old.base - text.base));
    const struct bytes after = bytes_at(old.base + old.len, text.len - before.len - old.len);
    int64_t left_ms = user->rotation_left_ms - l->users.backup_age_ms;
    char grace[LOADER_NUMBER_BYTES];
    pieces_add(pending, user->name);
    if (old.len > 0 && left_ms > 0) {
        snprintf(grace, sizeof grace, " %" PRId64 " ", left_ms);
        add_joined(pending, old, rights, none);
        add_joined(pending, bytes_at(after.base, 1 + USER_HASH_CHARS), bytes_of_text(grace), user->awaited_hosts);
        add_joined(pending, before, bytes_at(after.base, after.len - rights.len), none);
        return;
    }
    if (old.len > 0)
        leave_out(l, OMIT_OLD_PASSWORD, user->name);
    add_joined(pending, before, after, none);
    pieces_add(pending, none);
    pieces_add(pending, none);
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
    if (user->has_recorded_hosts && !exists)
        leave_out(l, OMIT_USER_HOSTS, user->name);
    add_pending(l, user);
    return !u->pending.failed || job_fail(l->job, JOB_OUTPUT, "out of memory");
}

bool loader_users_open(struct loader *l, int64_t backup_age_ms)
{
    struct loader_users *u = &l->users;
    u->backup_age_ms = backup_age_ms > 0 ? backup_age_ms : 0;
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

static bool send_acl(struct loader *l, const char *verb, struct bytes name, bool resets, struct bytes words)
{
    ADD(l, "ACL", verb);
    loader_add(l, name);
    if (resets)
        ADD(l, "reset");
    for (struct bytes word; user_next_word(&words, &word);)
        loader_add(l, word);
    return loader_ask_unwrapped(l);
}

static bool write_user(struct loader *l, struct bytes name, size_t *at)
{
    struct bytes first, rotation, last;
    char message[USER_NAME_BYTES_MAX + 100];
    pieces_next(&l->users.pending, at, &first);
    pieces_next(&l->users.pending, at, &rotation);
    pieces_next(&l->users.pending, at, &last);
    snprintf(message, sizeof message, "the user '%.*s' %s", (int)name.len, name.base,
             rotation.len > 0 ? "may be disabled, and then needs --replace" : "may not have been restored");
    cleanup_set_message("%s; " USERS_ARE_PARTIAL, message, l->users.n_written);
    return (send_acl(l, "SETUSER", name, true, first) &&
            (rotation.len == 0 ||
             (send_acl(l, "ROTATE", name, false, rotation) && send_acl(l, "SETUSER", name, false, last)))) ||
           job_add_advice(l->job, message);
}

bool loader_users_write(struct loader *l)
{
    struct loader_users *u = &l->users;
    struct bytes name;
    for (size_t at = 0; !l->is_dry && pieces_next(&u->pending, &at, &name); u->n_written++) {
        u->has_begun = true;
        job_tell(l->job, "%" PRIu64 " users written", u->n_written);
        if (!write_user(l, name, &at))
            return false;
        buf_append(&u->names, " ", 1);
        buf_append(&u->names, name.base, name.len);
    }
    return true;
}

void loader_users_close(struct loader *l)
{
    resp_value_free(l->users.existing);
    buf_release(&l->users.pending);
}
