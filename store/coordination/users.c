/* users.c - a user is one row: its key the name, its value the text, wall_ms when it was narrowed. Every change of any
 * user writes the default user's row, too: so that is there if any is, and its version is that of them all. */
#include "store/coordination/users.h"
#include "store/base/little.h"
#include "store/context/notify.h"
#include "store/context/op_hooks.h"
#include "store/coordination/rotation.h"
#include "store/coordination/session_kill.h"
#include "store/coordination/settings_row.h"
#include <stdio.h>
#include <xxhash.h>

static bool is_default(struct bytes name)
{
    return bytes_equal(name, bytes_of_text(USER_DEFAULT));
}

static struct user user_of(const struct row *row)
{
    struct user u = user_from_value(row_bytes(row));
    u.version = row->version;
    u.narrowed = (uint64_t)row->wall_ms;
    return u;
}

bool users_find(struct rows *rows, struct bytes name, struct user *ret)
{
    if (rows_total(rows, SPACE_USERS).count == 0) {
        *ret = user_parse(bytes_of_text(USER_TEXT_DEFAULT));
        return is_default(name);
    }
    const struct row *row = rows_get_in(rows, SPACE_USERS, name.base, name.len);
    if (row != NULL)
        *ret = user_of(row);
    return row != NULL;
}

struct visit {
    void (*each)(void *ctx, struct bytes name, const struct user *u);
    void *ctx;
};

static bool visit_row(void *ctx, const struct row *row)
{
    const struct visit *v = ctx;
    const struct user u = user_of(row);
    v->each(v->ctx, bytes_at(row->key, row->key_len), &u);
    return true;
}

void users_each(struct rows *rows, void (*each)(void *ctx, struct bytes name, const struct user *u), void *ctx)
{
    const struct user first = user_parse(bytes_of_text(USER_TEXT_DEFAULT));
    if (rows_total(rows, SPACE_USERS).count == 0)
        each(ctx, bytes_of_text(USER_DEFAULT), &first);
    else
        rows_walk_in(rows, SPACE_USERS, 0, visit_row, &(struct visit){each, ctx});
}

bool users_are_several(struct rows *rows)
{
    struct user u;
    uint64_t n = rows_total(rows, SPACE_USERS).count;
    return n > 2 || (n == 2 && users_find(rows, bytes_of_text(USER_DEFAULT), &u) && u.on);
}

uint32_t users_tag(struct bytes name)
{
    return is_default(name) ? 0 : (uint32_t)(XXH3_64bits(name.base, name.len) % CALLER_TAG_MAX) + 1;
}

/* ---- Stamps ---- */

static bool is_logged_in(const struct user *u, struct bytes stamp, unsigned level)
{
    struct bytes proof = bytes_at(stamp.base + 8, USER_PROOF_CHARS);
    if (bytes_equal(proof, bytes_of_text(USER_PROOF_SELF)) &&
        (level < LEVEL_SEVENTH || little_u64(stamp.base) >= u->version))
        return true;
    return u->on && (u->nopass || user_has_hash(u, proof));
}

static struct bytes stamp_or_default(struct bytes stamp)
{
    static const char unstamped[] = "\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0" USER_DEFAULT;
    return stamp.len >= USER_STAMP_HEAD ? stamp : bytes_at(unstamped, sizeof unstamped - 1);
}

bool users_stamp_is_of_machine(const struct op_context *cx, struct bytes stamp)
{
    return cx->level >= LEVEL_SEVENTH && user_stamp_node(stamp) != 0;
}

/* While the user default has no password, the setting requirepass stands in. */
static bool has_replaced_password(struct op_context *cx, struct bytes stamp, struct user *u)
{
    if (cx->level < LEVEL_SEVENTH || !u->nopass || !is_default(user_stamp_name(stamp)))
        return false;
    bool is_replaced = settings_row_has_replaced(cx->rows, bytes_at(stamp.base + 8, USER_PROOF_CHARS));
    return !users_find(cx->rows, user_stamp_name(stamp), u) || is_replaced; /* The lookup has invalidated `u`. */
}

static bool stamp_holds(struct op_context *cx, struct bytes stamp, struct user *ret, enum refusal *ret_why)
{
    *ret_why = REFUSAL_LOGGED_OUT;
    if (!users_find(cx->rows, user_stamp_name(stamp), ret) || !is_logged_in(ret, stamp, cx->level) ||
        has_replaced_password(cx, stamp, ret))
        return false;
    *ret_why = REFUSAL_RIGHTS_CHANGED;
    return little_u64(stamp.base) >= ret->narrowed;
}

bool users_stamp_holds(struct op_context *cx, struct bytes stamp, enum refusal *ret_why)
{
    struct user u;
    return users_stamp_is_of_machine(cx, stamp) || stamp_holds(cx, stamp_or_default(stamp), &u, ret_why);
}

bool users_admit(struct op_context *cx, const struct command *c)
{
    struct user u;
    enum refusal why;
    cx->caller = (struct caller){.is_client = !op_row_is(&cx->hooks->ops[c->op], TRAIT_NO_USER)};
    if (!cx->caller.is_client || (c->stamp.len == 0 && rows_total(cx->rows, SPACE_USERS).count == 0))
        return true;
    if (users_stamp_is_of_machine(cx, c->stamp)) {
        cx->caller.stamp = c->stamp;
        return true;
    }
    struct bytes stamp = stamp_or_default(c->stamp), name = user_stamp_name(stamp);
    if (!stamp_holds(cx, stamp, &u, &why)) {
        op_refuse(cx, why);
        return false;
    }
    op_charge_from_sixth(cx, u.text.len / WORK_PART_BYTES_A_UNIT);
    cx->caller.stamp = c->stamp;
    if (!is_default(name)) {
        cx->caller.name = name;
        cx->caller.created = u.created;
        cx->caller.tag = users_tag(name);
    }
    if (!user_may_all(&u))
        cx->caller.rights = op_scratch_copy(cx, SCRATCH_RIGHTS, u.rights);
    return true;
}

struct author users_author(const struct op_context *cx)
{
    return cx->caller.is_client ? user_stamp_author(cx->caller.stamp) : (struct author){0};
}

/* ---- What the caller may see ---- */

static bool charge_rules(void *cx, uint64_t steps)
{
    op_charge_from_sixth(cx, steps / 2);
    return true;
}

bool users_rights_allow(struct op_context *cx, struct bytes rights, char access, const struct bytes *name)
{
    return user_may_access(rights, access, name, &(struct glob_meter){charge_rules, cx});
}

bool users_caller_may(struct op_context *cx, char access, const struct bytes *name)
{
    return cx->caller.rights.len == 0 || users_rights_allow(cx, cx->caller.rights, access, name);
}

bool users_caller_sees(struct op_context *cx, struct bytes name)
{
    return cx->level < LEVEL_THIRD || users_caller_may(cx, 'R', &name);
}

bool users_caller_sees_all(struct op_context *cx)
{
    return cx->level < LEVEL_THIRD || users_caller_may(cx, 'R', NULL);
}

bool users_caller_is_reader(const struct op_context *cx)
{
    return cx->level >= LEVEL_FIFTH && cx->caller.rights.len > 0 && user_is_reader(cx->caller.rights);
}

bool users_caller_lists(struct op_context *cx, struct bytes key)
{
    if (!user_hides_names(cx->caller.rights))
        return true;
    work_add(&cx->work, cx->caller.rights.len);
    return users_caller_may(cx, 'R', &key);
}

/* ---- Changes ---- */

static void put(struct op_context *cx, struct bytes name, struct buf *value, uint64_t narrowed)
{
    if (value->failed)
        cx->out->failed = true;
    else
        rows_put_in(cx->rows, SPACE_USERS, name.base, name.len, 0, value->base, value->len, ++*cx->revision,
                    ROW_NO_EXPIRY, (int64_t)narrowed);
    buf_release(value);
}

static void note_change(struct op_context *cx)
{
    struct user u;
    struct buf value = {0};
    if (!users_find(cx->rows, bytes_of_text(USER_DEFAULT), &u))
        return;
    user_to_value(&u, &value);
    put(cx, bytes_of_text(USER_DEFAULT), &value, u.narrowed);
}

void users_put(struct op_context *cx, struct bytes name, const struct user *u)
{
    struct buf value = {0};
    struct user before;
    user_to_value(u, &value);
    if (cx->level >= LEVEL_SEVENTH && is_default(name) && !value.failed && users_find(cx->rows, name, &before)) {
        const struct user after = user_from_value(buf_bytes(&value));
        settings_row_revoke(cx, &before, &after);
    }
    note_change(cx);
    put(cx, name, &value, u->narrowed);
}

/* Tools replace all rights in order to add one. That must not disconnect the user's clients, or fail their requests. */
static bool narrows(struct op_context *cx, const struct user *before, const struct user_draft *draft)
{
    struct bytes rights = user_parse(bytes_at(draft->text, draft->len)).rights;
    return draft->narrows && (cx->level < LEVEL_SEVENTH ||
                              !user_rights_cover(rights, before->rights, &(struct glob_meter){charge_rules, cx}));
}

static struct bytes usable_rights(struct user u)
{
    return user_is_locked_out(&u) ? bytes_of_text("") : u.rights;
}

static void users_set(struct op_context *cx, const struct command *c)
{
    struct user u = {0};
    struct user_draft draft, updated;
    if (cx->level < LEVEL_DATABASES || c->args[0].len > USER_NAME_BYTES_MAX) {
        op_refuse(cx, REFUSAL_UNKNOWN_COMMAND);
        return;
    }
    struct bytes rules = settings_row_update_rules(cx, c->args[1], &updated);
    bool is_new = !users_find(cx->rows, c->args[0], &u);
    const char *why = user_change_metered(is_new ? bytes_of_text(USER_TEXT_NEW) : u.text, rules,
                                          &(struct glob_meter){charge_rules, cx}, &draft);
    static_assert(USERS_MAX == 10000, "as is said here");
    if (is_new && rows_total(cx->rows, SPACE_USERS).count >= USERS_MAX)
        why = "too many users (limit: 10000)";
    if (why != NULL) {
        outcome_refusal(cx->out, REFUSAL_USER_RULE, why, strlen(why));
        return;
    }
    uint64_t version = *cx->revision + 2; /* The row of the default user is written first. */
    const struct user before = u;
    u.text = bytes_at(draft.text, draft.len);
    if (is_new)
        u.created = cx->level >= LEVEL_THIRD ? version : 0;
    if (is_new || narrows(cx, &before, &draft))
        u.narrowed = version;
    struct bytes old_rights = is_new ? bytes_of_text("") : usable_rights(before);
    if (!bytes_equal(old_rights, usable_rights(user_parse(u.text))))
        notify_access(cx, c->args[0], old_rights);
    rotation_put_user(cx, c->args[0], &before, &u);
    outcome_ok(cx->out);
}

static void users_delete(struct op_context *cx, const struct command *c)
{
    struct user u;
    int64_t n = 0;
    for (uint32_t i = 0; i < c->n_args; i++) {
        if (is_default(c->args[i]) || !users_find(cx->rows, c->args[i], &u))
            continue;
        n += rows_delete_in(cx->rows, SPACE_USERS, c->args[i].base, c->args[i].len);
        session_kill_begin(cx, c->args[i]);
    }
    if (n > 0)
        note_change(cx);
    outcome_int(cx->out, n);
}

/* The password is one of the settings, so both change atomically. A rotation to that password continues. */
static void change_settings(struct op_context *cx, const struct command *c)
{
    struct user u;
    char rules[sizeof "resetpass #" + USER_HASH_CHARS];
    struct bytes rule = c->args[1];
    if (cx->level < LEVEL_SEVENTH || rule.len > 1 + USER_HASH_CHARS) {
        op_refuse(cx, REFUSAL_UNKNOWN_COMMAND);
        return;
    }
    settings_row_patch(cx, c->args[0]);
    if (rule.len == 0 || !users_find(cx->rows, bytes_of_text(USER_DEFAULT), &u) || u.nopass ||
        (rule.len == 1 + USER_HASH_CHARS && user_has_hash(&u, bytes_at(rule.base + 1, USER_HASH_CHARS)))) {
        outcome_ok(cx->out);
        return;
    }
    snprintf(rules, sizeof rules, "resetpass %.*s", (int)rule.len, rule.base);
    users_set(cx, &(struct command){.args = (struct bytes[]){bytes_of_text(USER_DEFAULT), bytes_of_text(rules)}});
}

const struct op_row users_ops[] = {
    {OP_USER_SET, users_set, 2, 2, 0, ANY_KIND, TRAIT_FREES_SPACE | TRAIT_ALONE | TRAIT_USERS},
    {OP_USER_DEL, users_delete, 1, ARGS_ANY, 0, ANY_KIND, TRAIT_FREES_SPACE | TRAIT_ALONE | TRAIT_USERS},
    {OP_SETTINGS, change_settings, 2, 2, 0, ANY_KIND, TRAIT_FREES_SPACE | TRAIT_ALONE | TRAIT_USERS},
    {0},
};
