/* loader_users.c - the users of a backup on their way into a cluster. Each is written with one ACL SETUSER, which is
 * atomic and can be repeated.
 *
 * Two users are never written: the one that this command has logged in as, and `default`, whose password belongs to the
 * settings of the cluster's nodes. So a restore cannot lock out its own connection or its operator.
 *
 * A backup may have a user that was removed since, or a password or permission that was revoked. So a user is written
 * disabled, unless the cluster's directory confirms it. For a user that the cluster has, the cluster is the better
 * witness: an identical user stays as it is, and any other one is replaced by a disabled one.
 *
 * A password rotation keeps its deadline, so that an old backup does not revive an old password. If the deadline has
 * not passed, the user needs three commands, and is disabled until the old passwords have that deadline again.
 * A pending user is therefore five pieces: the name, a closing rule that is empty or "off", the first rules, the
 * arguments of ACL ROTATE, and the last rules. The last two are usually empty. */
#include "node/cli/import/loader_internal.h"
#include "node/cli/transfer/cleanup.h"
#include "store/codec/user_same.h"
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

/* Sets *ret to the user's line of ACL LIST, without "user NAME ". */
static bool find_existing(const struct loader *l, struct bytes name, struct bytes *ret)
{
    for (int64_t i = 0; i < l->users.existing->n; i++) {
        struct bytes word;
        *ret = bytes_at(l->users.existing->parts[i].bytes, l->users.existing->parts[i].len);
        if (user_next_word(ret, &word) && user_next_word(ret, &word) && bytes_equal(word, name))
            return true;
    }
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

/* The text of a user, on both sides of the old passwords of a rotation. */
struct split_user {
    struct bytes before, old, after;
};

static struct split_user split(const struct dump_user *user)
{
    const struct bytes text = user->text, old = user->old_hashes.len > 0 ? user->old_hashes : bytes_at(text.base, 0);
    const struct bytes before = bytes_at(text.base, (size_t)(old.base - text.base));
    return (struct split_user){before, old, bytes_at(old.base + old.len, text.len - before.len - old.len)};
}

static int64_t rotation_left_ms(const struct loader *l, const struct dump_user *user)
{
    return user->old_hashes.len > 0 ? user->rotation_left_ms - l->users.backup_age_ms : 0;
}

/* The text that the user has today, if nobody has changed it since the backup. */
static struct bytes current_text(const struct loader *l, const struct dump_user *user, uint8_t room[USER_BYTES_MAX])
{
    const struct split_user s = split(user);
    if (rotation_left_ms(l, user) > 0 || user->text.len > USER_BYTES_MAX)
        return user->text;
    memcpy(room, s.before.base, s.before.len);
    memcpy(room + s.before.len, s.after.base, s.after.len);
    return bytes_at(room, s.before.len + s.after.len);
}

static void add_pending(struct loader *l, const struct dump_user *user, bool disables)
{
    struct buf *pending = &l->users.pending;
    const struct bytes none = bytes_of_text(""), rights = user_parse(user->text).rights;
    const struct split_user s = split(user);
    int64_t left_ms = rotation_left_ms(l, user);
    char grace[LOADER_NUMBER_BYTES];
    pieces_add(pending, user->name);
    pieces_add(pending, bytes_of_text(disables ? "off" : ""));
    if (left_ms > 0) {
        snprintf(grace, sizeof grace, " %" PRId64 " ", left_ms);
        add_joined(pending, s.old, rights, none);
        add_joined(pending, bytes_at(s.after.base, 1 + USER_HASH_CHARS), bytes_of_text(grace), user->awaited_hosts);
        add_joined(pending, s.before, bytes_at(s.after.base, s.after.len - rights.len), none);
        return;
    }
    if (s.old.len > 0)
        leave_out(l, OMIT_OLD_PASSWORD, user->name);
    add_joined(pending, s.before, s.after, none);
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
    uint8_t room[USER_BYTES_MAX];
    struct bytes existing, text = current_text(l, user, room);
    bool exists = find_existing(l, user->name, &existing);
    if (exists && !l->replaces)
        return leave_out(l, OMIT_USER_EXISTS, user->name);
    struct user_draft enabled;
    const struct bytes stored = text;
    if (u->are_from_recovery && user_change(stored, bytes_of_text("on"), &enabled) == nullptr)
        text = bytes_at(enabled.text, enabled.len);
    if (exists && (user_is_same(text, existing) || user_is_same(stored, existing)))
        return leave_out(l, OMIT_USER_SAME, user->name);
    if (!exists && (uint64_t)l->users.existing->n + ++u->n_new > USERS_MAX)
        return job_fail(l->job, JOB_REFUSED, "the cluster would have too many users (limit: %d)", USERS_MAX);
    if (user->has_recorded_hosts && !exists)
        leave_out(l, OMIT_USER_HOSTS, user->name);
    /* The directory records a rotation when it begins, and not when its time runs out. */
    bool is_confirmed =
        !exists && (u->is_confirmed(l->ctx, user->name, text) || u->is_confirmed(l->ctx, user->name, user->text));
    u->n_replaced += exists;
    add_pending(l, user, user_parse(text).on && !is_confirmed);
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
    ADD(l, "ACL", "LIST");
    if (!loader_ask(l, false, 0))
        return l->job->fault == JOB_REFUSED && job_add_advice(l->job, "only an administrator can restore users");
    if (l->reply->type != RESP_ARRAY)
        return job_fail(l->job, JOB_REFUSED, "%s: unexpected reply to ACL LIST", client_node(l->client));
    u->existing = l->reply;
    l->reply = NULL;
    l->sink->put_user = take_user;
    return true;
}

/* ---- Writing ---- */

struct pending_user {
    struct bytes name, closing, first, rotation, last;
};

static bool next_pending(const struct loader *l, size_t *at, struct pending_user *ret)
{
    const struct buf *p = &l->users.pending;
    return pieces_next(p, at, &ret->name) && pieces_next(p, at, &ret->closing) && pieces_next(p, at, &ret->first) &&
           pieces_next(p, at, &ret->rotation) && pieces_next(p, at, &ret->last);
}

static bool send_acl(struct loader *l, const char *verb, const struct pending_user *user, bool resets,
                     struct bytes words)
{
    ADD(l, "ACL", verb);
    loader_add(l, user->name);
    if (resets)
        ADD(l, "reset");
    for (struct bytes word; user_next_word(&words, &word);)
        loader_add(l, word);
    if (user->closing.len > 0 && strcmp(verb, "SETUSER") == 0)
        loader_add(l, user->closing);
    return loader_ask_unwrapped(l);
}

static bool write_user(struct loader *l, const struct pending_user *user)
{
    char message[USER_NAME_BYTES_MAX + 100];
    l->users.has_begun = true;
    job_tell(l->job, "%" PRIu64 " users written", l->users.n_written);
    snprintf(message, sizeof message, "the user '%.*s' %s", (int)user->name.len, user->name.base,
             user->rotation.len > 0 ? "may be incomplete, and then needs --replace" : "may not have been restored");
    cleanup_set_message("%s; " USERS_ARE_PARTIAL, message, l->users.n_written);
    return (send_acl(l, "SETUSER", user, true, user->first) &&
            (user->rotation.len == 0 || (send_acl(l, "ROTATE", user, false, user->rotation) &&
                                         send_acl(l, "SETUSER", user, false, user->last)))) ||
           job_add_advice(l->job, message);
}

bool loader_users_write(struct loader *l)
{
    struct loader_users *u = &l->users;
    struct pending_user user;
    for (size_t at = 0; next_pending(l, &at, &user); u->n_written++) {
        if (!l->is_dry && !write_user(l, &user))
            return false;
        if (user.closing.len > 0)
            pieces_add(&u->disabled, user.name);
    }
    return !u->disabled.failed || job_fail(l->job, JOB_OUTPUT, "out of memory");
}

void loader_users_close(struct loader *l)
{
    resp_value_free(l->users.existing);
    buf_release(&l->users.pending);
}
