/* rotation.c - the field `rotation` of a user consists of words, each followed by a blank:
 *
 *     DEADLINE HASH  NAME ADDRESS PROOF  NAME ADDRESS PROOF ...
 *
 * HASH is the new password. A user's hashes are in the order in which they were added, so the old passwords are those
 * before HASH. Removing HASH by hand therefore cancels the rotation, and a password added by hand survives it.
 * Repeating a password with ACL SETUSER makes it neither old nor new.
 * PROOF is the start of the hash of the password that the host has. A host with the PROOF "-" has no recorded
 * installation, and is listed only for the current rotation. */
#include "store/coordination/rotation.h"
#include "store/coordination/settings_row.h"
#include "store/coordination/users.h"
#include "store/text/number.h"

#define NONE "-"
#define SEARCH_EVERY_MS 1000
#define RETIRE_BATCH_MAX 100
#define HASH_BYTES_A_UNIT 4
#define WORK_HOST_BYTE 4 /* Of the host names that a rotation expects. */

enum host_state { HOST_CURRENT, HOST_AWAITED, HOST_REJECTED, HOST_OBSOLETE };

struct host {
    struct bytes name, address, proof;
};

/* Borrows from the user's row. */
struct rotation {
    struct user user;
    int64_t deadline_ms;
    struct bytes hash, hosts;
    struct bytes old_hashes; /* Empty: no rotation is in progress. */
    struct work *work;       /* NULL outside a command. */
};

static bool is_none(struct bytes word)
{
    return bytes_equal(word, bytes_of_text(NONE));
}

static struct bytes hashes_before(const struct user *u, struct bytes hash)
{
    const uint8_t *first = NULL;
    for (struct bytes text = u->text, word; user_next_word(&text, &word) && user_word_kind(word) <= WORD_HASH;) {
        if (first == NULL && user_word_kind(word) == WORD_HASH)
            first = word.base;
        if (first != NULL && bytes_equal(word, hash))
            return bytes_at(first, (size_t)(word.base - first));
    }
    return bytes_of_text("");
}

static struct rotation rotation_of(const struct user *u)
{
    struct rotation r = {.user = *u, .hosts = u->rotation.len > 0 ? u->rotation : bytes_of_text("")};
    struct bytes deadline;
    if (user_next_word(&r.hosts, &deadline))
        (void)number_read_int(deadline.base, deadline.len, &r.deadline_ms); /* This file has written it. */
    user_next_word(&r.hosts, &r.hash);
    r.old_hashes = hashes_before(u, r.hash);
    return r;
}

static bool next_host(struct bytes *hosts, struct host *ret)
{
    return user_next_word(hosts, &ret->name) && user_next_word(hosts, &ret->address) &&
           user_next_word(hosts, &ret->proof);
}

static bool is_old(const struct rotation *r, struct bytes proof)
{
    if (r->work != NULL) /* Also covers the search among the other hashes that may follow. */
        work_add(r->work, (r->user.text.len - r->user.rights.len) / HASH_BYTES_A_UNIT);
    for (struct bytes text = r->old_hashes, word; user_next_word(&text, &word);)
        if (bytes_have_prefix(bytes_at(word.base + 1, word.len - 1), proof))
            return true;
    return false;
}

static enum host_state state_of(const struct rotation *r, const struct host *h)
{
    if (is_none(h->proof))
        return r->old_hashes.len > 0 ? HOST_AWAITED : HOST_OBSOLETE;
    if (is_old(r, h->proof))
        return HOST_AWAITED;
    bool is_valid = h->proof.len == USER_PROOF_CHARS && (r->user.nopass || user_has_hash(&r->user, h->proof));
    return is_valid ? HOST_CURRENT : HOST_REJECTED;
}

static uint32_t count_hosts(const struct rotation *r, enum host_state state)
{
    uint32_t n = 0;
    struct host h;
    for (struct bytes hosts = r->hosts; next_host(&hosts, &h);)
        n += state_of(r, &h) == state;
    return n;
}

struct bytes rotation_new_hash(const struct user *u)
{
    if (u->rotation.len == 0)
        return bytes_of_text("");
    const struct rotation r = rotation_of(u);
    return r.old_hashes.len > 0 ? r.hash : bytes_of_text("");
}

bool rotation_replaces(const struct user *u, struct bytes hex)
{
    const struct rotation r = rotation_of(u);
    return is_old(&r, hex);
}

static bool is_installed(const struct rotation *r)
{
    return count_hosts(r, HOST_AWAITED) == 0 && count_hosts(r, HOST_CURRENT) > 0;
}

bool rotation_is_installed(const struct user *u)
{
    const struct rotation r = rotation_of(u);
    return is_installed(&r);
}

/* ---- Writing ---- */

static void put_word(struct buf *b, struct bytes word)
{
    buf_append(b, word.base, word.len);
    buf_append(b, " ", 1);
}

struct rotation_summary rotation_summarize(const struct user *u, struct buf *ret_awaited)
{
    const struct rotation r = rotation_of(u);
    struct rotation_summary summary = {.old_hashes = r.old_hashes, .deadline_ms = r.deadline_ms};
    struct host h;
    for (struct bytes hosts = r.hosts; next_host(&hosts, &h);) {
        summary.has_recorded_hosts |= !is_none(h.proof);
        if (state_of(&r, &h) == HOST_AWAITED)
            put_word(ret_awaited, h.name);
    }
    return summary;
}

static void put_host(struct buf *b, const struct host *h)
{
    put_word(b, h->name);
    put_word(b, h->address);
    put_word(b, h->proof);
}

/* Removes the old passwords. The user's text is then in `draft`. */
static void retire(struct rotation *r, struct user_draft *draft)
{
    const struct bytes text = r->user.text, old = r->old_hashes;
    if (old.len > 0) {
        size_t head = (size_t)(old.base - text.base);
        draft->len = text.len - old.len;
        memcpy(mempcpy(draft->text, text.base, head), old.base + old.len, draft->len - head);
        r->user.text = bytes_at(draft->text, draft->len);
        r->user.rights = user_parse(r->user.text).rights;
    }
    r->old_hashes.len = 0;
}

static void encode(const struct rotation *r, bool keeps_rejected, struct buf *ret)
{
    char deadline[NUMBER_INT_BYTES_MAX];
    struct host h;
    bool is_pending = r->old_hashes.len > 0;
    ret->len = 0;
    put_word(ret, bytes_at(deadline, number_write_int(deadline, is_pending ? r->deadline_ms : 0)));
    put_word(ret, is_pending ? r->hash : bytes_of_text(NONE));
    for (struct bytes hosts = r->hosts; next_host(&hosts, &h);)
        if (state_of(r, &h) != HOST_OBSOLETE && (keeps_rejected || state_of(r, &h) != HOST_REJECTED))
            put_host(ret, &h);
}

static void refuse(struct op_context *cx, const char *why)
{
    outcome_refusal(cx->out, REFUSAL_ROTATION, why, strlen(why));
}

/* Returns false, and replies with an error, if the hosts have grown past the limit. */
static bool save(struct op_context *cx, struct bytes name, struct rotation *r)
{
    struct buf words = {0};
    encode(r, true, &words);
    if (words.len > USER_ROTATION_BYTES_MAX)
        encode(r, false, &words);
    work_add(&cx->work, words.len);
    cx->out->failed = cx->out->failed || words.failed;
    static_assert(USER_ROTATION_BYTES_MAX == 128 << 10, "as the refusal says");
    bool fits = words.len <= USER_ROTATION_BYTES_MAX || words.len <= r->user.rotation.len;
    if (!fits) {
        op_refuse(cx, REFUSAL_TOO_MANY_HOSTS);
    } else {
        r->user.rotation = buf_bytes(&words);
        users_put(cx, name, &r->user);
    }
    buf_release(&words);
    return fits;
}

/* Adding a hash again moves it to the end. So these rules leave only old hashes before the new one. */
static void write_order_rules(const struct rotation *before, const struct user *changed, struct user_draft *ret)
{
    ret->len = 0;
    for (int pass = 0; pass < 2; pass++)
        for (struct bytes text = changed->text, word; user_next_word(&text, &word);)
            if (user_word_kind(word) == WORD_HASH && bytes_equal(word, before->hash) == (pass == 0) &&
                !is_old(before, bytes_at(word.base + 1, word.len - 1))) {
                *(uint8_t *)mempcpy(ret->text + ret->len, word.base, word.len) = ' ';
                ret->len += word.len + 1;
            }
}

void rotation_put_user(struct op_context *cx, struct bytes name, const struct user *before, const struct user *changed)
{
    struct user_draft rules, ordered;
    struct user u = *changed;
    struct rotation r = before->rotation.len > 0 ? rotation_of(before) : (struct rotation){0};
    if (r.old_hashes.len == 0) {
        users_put(cx, name, changed);
        return;
    }
    r.work = &cx->work;
    write_order_rules(&r, changed, &rules);
    if (user_change(changed->text, bytes_at(rules.text, rules.len), &ordered) == NULL)
        u.text = bytes_at(ordered.text, ordered.len);
    u.rights = user_parse(u.text).rights;
    u.nopass = user_parse(u.text).nopass;
    r = rotation_of(&u);
    r.work = &cx->work;
    save(cx, name, &r); /* The hosts have not grown. If no old password is left, this also erases the deadline. */
}

/* ---- Ops ---- */

static bool demand(struct op_context *cx, struct bytes name, struct rotation *ret)
{
    struct user u;
    if (cx->level < LEVEL_FOURTH) {
        op_refuse(cx, REFUSAL_UNKNOWN_COMMAND);
        return false;
    }
    if (!users_find(cx->rows, name, &u)) {
        refuse(cx, "no such user");
        return false;
    }
    *ret = rotation_of(&u);
    ret->work = &cx->work;
    work_add(&cx->work, u.rotation.len);
    return true;
}

static struct bytes last_word(struct bytes text)
{
    struct bytes last = bytes_of_text(NONE);
    for (struct bytes word; user_next_word(&text, &word);)
        last = word;
    return last;
}

static void add_expected(const struct rotation *r, struct bytes names, struct buf *ret)
{
    struct host h;
    for (struct bytes hosts = r->hosts; next_host(&hosts, &h);)
        if (!is_none(h.proof))
            put_host(ret, &h);
    for (struct bytes name; user_next_word(&names, &name);)
        put_host(ret, &(struct host){name, bytes_of_text(NONE), bytes_of_text(NONE)});
    buf_append(ret, " ", 1);
}

/* A second rotation could only postpone the first one's deadline, or cut its hosts off. So it must be immediate. */
static void rotation_begin(struct op_context *cx, const struct command *c)
{
    struct rotation r;
    struct user_draft before, added, after, updated;
    struct buf hosts = {0};
    struct bytes rules = settings_row_update_rules(cx, c->args[1], &updated);
    struct bytes hash = last_word(c->args[1]);
    int64_t grace_ms = c->nums[0];
    if (!demand(cx, c->args[0], &r))
        return;
    if (grace_ms > 0 && r.old_hashes.len > 0 && bytes_equal(hash, r.hash)) {
        outcome_int(cx->out, count_hosts(&r, HOST_AWAITED));
        return;
    }
    if (grace_ms > 0 && count_hosts(&r, HOST_AWAITED) > 0) {
        op_refuse(cx, REFUSAL_ROTATION_PENDING);
        return;
    }
    retire(&r, &before);
    const char *why = user_change(r.user.text, rules, &added);
    if (why != NULL) {
        refuse(cx, why);
        return;
    }
    const struct user changed = user_parse(bytes_at(added.text, added.len));
    r.user.text = changed.text;
    r.user.rights = changed.rights;
    r.user.nopass = changed.nopass;
    r.hash = hash;
    r.old_hashes = hashes_before(&r.user, hash);
    r.deadline_ms = expiry_from_now(cx, grace_ms > 0 ? grace_ms : 0, 0).ms;
    if (grace_ms <= 0)
        retire(&r, &after);
    op_charge_from_sixth(cx, c->args[2].len * WORK_HOST_BYTE);
    add_expected(&r, c->args[2], &hosts);
    cx->out->failed = cx->out->failed || hosts.failed;
    r.hosts = hosts.failed ? r.hosts : buf_bytes(&hosts);
    uint32_t n_awaited = count_hosts(&r, HOST_AWAITED);
    if (save(cx, c->args[0], &r))
        outcome_int(cx->out, n_awaited);
    buf_release(&hosts);
}

/* With a second argument, the leader has found the old passwords unused in the rotation to that hash. Its proposal may be
 * applied after a change of the rotation. */
static bool may_retire(const struct op_context *cx, const struct command *c, const struct rotation *r)
{
    if (c->n_args > 1)
        return cx->level >= LEVEL_SEVENTH && bytes_equal(c->args[1], r->hash) && is_installed(r);
    return c->nums[0] == 0 || (uint64_t)r->deadline_ms <= cx->clock_ms;
}

static void rotation_retire(struct op_context *cx, const struct command *c)
{
    struct rotation r;
    struct user_draft draft;
    if (!demand(cx, c->args[0], &r))
        return;
    if (r.old_hashes.len == 0 || !may_retire(cx, c, &r)) {
        outcome_int(cx->out, 0);
        return;
    }
    retire(&r, &draft);
    if (save(cx, c->args[0], &r))
        outcome_int(cx->out, 1);
}

static bool is_proof(struct bytes proof)
{
    for (size_t i = 0; i < proof.len; i++)
        if (proof.base[i] < '0')
            return false;
    return proof.len == USER_PROOF_CHARS;
}

/* Cloned machines can have the same name, so a recorded host is identified by its name and address. */
static void update_hosts(const struct rotation *r, const struct host *installed, struct buf *ret)
{
    struct host h;
    for (struct bytes hosts = r->hosts; next_host(&hosts, &h);) {
        bool is_replaced = is_none(h.proof) ? !is_old(r, installed->proof) : bytes_equal(h.address, installed->address);
        if (!is_replaced || !bytes_equal(h.name, installed->name))
            put_host(ret, &h);
    }
    if (installed->address.len > 0)
        put_host(ret, installed);
    buf_append(ret, " ", 1);
}

/* A negative left_ms means that the caller's password is not being replaced. */
static void reply_installed(struct op_context *cx, uint32_t n_awaited, int64_t left_ms)
{
    outcome_map(cx->out, 2);
    outcome_bulk_text(cx->out, "awaited");
    outcome_int(cx->out, n_awaited);
    outcome_bulk_text(cx->out, "password-left-ms");
    if (left_ms < 0)
        outcome_nil(cx->out);
    else
        outcome_int(cx->out, left_ms);
}

static int64_t time_left_ms(const struct rotation *r, uint64_t now_ms)
{
    return (uint64_t)r->deadline_ms > now_ms ? r->deadline_ms - (int64_t)now_ms : 0;
}

static void rotation_installed(struct op_context *cx, const struct command *c)
{
    struct rotation r;
    struct user_draft draft;
    struct buf hosts = {0};
    struct bytes name = cx->caller.name.len > 0 ? cx->caller.name : bytes_of_text(USER_DEFAULT);
    struct host h = {.name = c->args[0], .address = c->n_args > 1 ? c->args[1] : bytes_of_text("")};
    if (c->stamp.len >= USER_STAMP_HEAD)
        h.proof = bytes_at(c->stamp.base + 8, USER_PROOF_CHARS);
    if (!is_proof(h.proof)) {
        refuse(cx, "this connection has not logged in with a password, or has changed its own user");
        return;
    }
    if (!demand(cx, name, &r))
        return;
    if (h.address.len == 0 && r.old_hashes.len == 0) {
        reply_installed(cx, 0, -1);
        return;
    }
    update_hosts(&r, &h, &hosts);
    cx->out->failed = cx->out->failed || hosts.failed;
    r.hosts = hosts.failed ? r.hosts : buf_bytes(&hosts);
    uint32_t n_awaited = count_hosts(&r, HOST_AWAITED);
    int64_t left_ms = is_old(&r, h.proof) ? time_left_ms(&r, cx->clock_ms) : -1;
    if (cx->level < LEVEL_SEVENTH && n_awaited == 0 && !is_old(&r, h.proof))
        retire(&r, &draft);
    if (save(cx, name, &r))
        reply_installed(cx, n_awaited, left_ms);
    buf_release(&hosts);
}

static void reply_host(struct op_context *cx, const struct host *h, enum host_state state)
{
    static const char *const states[] = {"current", "awaited", "rejected"};
    outcome_map(cx->out, 3);
    outcome_bulk_text(cx->out, "host");
    outcome_bulk(cx->out, h->name.base, h->name.len);
    outcome_bulk_text(cx->out, "address");
    if (is_none(h->proof))
        outcome_nil(cx->out);
    else
        outcome_bulk(cx->out, h->address.base, h->address.len);
    outcome_bulk_text(cx->out, "state");
    outcome_bulk_text(cx->out, states[state]);
}

static void rotation_hosts(struct op_context *cx, const struct command *c)
{
    struct rotation r;
    struct host h;
    uint32_t n = 0;
    if (!demand(cx, c->args[0], &r))
        return;
    outcome_map(cx->out, 3);
    outcome_bulk_text(cx->out, "rotation-left-ms");
    if (r.old_hashes.len == 0)
        outcome_nil(cx->out);
    else
        outcome_int(cx->out, time_left_ms(&r, cx->now_ms));
    outcome_bulk_text(cx->out, "old-passwords");
    outcome_int(cx->out, (int64_t)(r.old_hashes.len / (USER_HASH_CHARS + strlen("# "))));
    outcome_bulk_text(cx->out, "hosts");
    size_t at = cx->out->len;
    outcome_array(cx->out, 0);
    for (struct bytes hosts = r.hosts; next_host(&hosts, &h);) {
        if (state_of(&r, &h) == HOST_OBSOLETE)
            continue;
        reply_host(cx, &h, state_of(&r, &h));
        n++;
    }
    outcome_array_recount(cx->out, at, n);
}

#define CHANGES (TRAIT_FREES_SPACE | TRAIT_ALONE | TRAIT_USERS)
const struct op_row rotation_ops[] = {
    {OP_USER_ROTATE, rotation_begin, 3, 3, 1, ANY_KIND, CHANGES},
    {OP_USER_RETIRE, rotation_retire, 1, 2, 1, ANY_KIND, CHANGES},
    {OP_USER_INSTALLED, rotation_installed, 1, 2, 0, ANY_KIND, CHANGES},
    {OP_USER_HOSTS, rotation_hosts, 1, 1, 0, ANY_KIND, TRAIT_READS | TRAIT_NO_SCRIPT},
    {0},
};

/* ---- The leader's timer ---- */

int64_t rotation_timer_next_ms(const struct rotation_timer *t, struct rows *rows)
{
    const struct rows_total users = rows_total(rows, SPACE_USERS);
    if (users.count == 0)
        return INT64_MAX;
    int64_t search_ms = users.hash != t->users_hash ? t->searched_ms + SEARCH_EVERY_MS : INT64_MAX;
    return search_ms < t->next_ms ? search_ms : t->next_ms;
}

struct search {
    struct rotation_timer *timer;
    struct buf *commands;
    uint32_t n;
};

static void search_user(void *ctx, struct bytes name, const struct user *u)
{
    struct search *s = ctx;
    const struct rotation r = rotation_of(u);
    if (r.old_hashes.len == 0)
        return;
    bool is_due = r.deadline_ms <= s->timer->searched_ms;
    if (is_due && s->n < RETIRE_BATCH_MAX)
        s->n += command_add(s->commands, OP_USER_RETIRE, 0, (const int64_t[]){1}, 1, &name, 1) >= 0;
    /* The proposal may be lost. */
    int64_t next_ms = is_due ? s->timer->searched_ms + SEARCH_EVERY_MS : r.deadline_ms;
    if (next_ms < s->timer->next_ms)
        s->timer->next_ms = next_ms;
}

uint32_t rotation_timer_fire(struct rotation_timer *t, struct rows *rows, int64_t clock_ms, struct buf *ret)
{
    struct search s = {.timer = t, .commands = ret};
    if (rotation_timer_next_ms(t, rows) > clock_ms)
        return 0;
    *t = (struct rotation_timer){rows_total(rows, SPACE_USERS).hash, clock_ms, INT64_MAX};
    users_each(rows, search_user, &s);
    return s.n;
}
