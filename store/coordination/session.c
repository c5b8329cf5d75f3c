/* session.c - a session is one row: its key is the id in decimal, its expiry when it ends, wall_ms its time to live,
 * and its value
 *
 *     u64 acknowledged    serials up to here are forgotten
 *     u64 last serial     the highest one run
 *     u40 opened          on the replicated clock
 *     u24 owner           the tag of the user who opened it (struct caller)
 *     u32 n answers, u32 n locks, u8 length of the name, the name
 *     locks               u16 length, name: in the order in which they were asked for. From level 3, a single
 *                         empty name means that the names are spread over other rows (session_locks.h)
 *     owner's name        from level 3, unless it is the default user: u64 0 (the serial of no answer), u32 length,
 *                         u64 revision that created the user (struct user), the name. Without it, the owner is a user
 *                         from before level 3 that has the tag
 *     answers             u64 serial, u32 length, outcome: in the order in which they were run
 *
 * so a command done once costs one change of one row beside its own. Rows are ours: their digest has been checked, and
 * a value that does not parse is a bug, asserted. schema.c shows some of it to shells: places there are places here.
 * Whether a session is over only OP_SESSION_EXPIRED decides; a due one that is renewed before that lives on. */
#include "store/coordination/session.h"
#include "store/base/little.h"
#include "store/context/notify.h"
#include "store/coordination/job_hooks.h"
#include "store/text/number.h"
#include "store/coordination/holdings.h"
#include "store/coordination/lock.h"
#include "store/context/session_keys.h"
#include "store/coordination/session_kill.h"
#include "store/coordination/session_locks.h"
#include "store/coordination/session_row.h"
#include "store/coordination/users.h"
#include "store/coordination/wait.h"
#include <assert.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define SESSION_ID_OFFSETS UINT64_C(1000000000000) /* Keeps ids within the 14 digits that scripts print exactly. */

/* A session's id as its row's key. */
struct session_key {
    char text[NUMBER_INT_BYTES_MAX];
    struct bytes bytes;
};

static void key_of(uint64_t id, struct session_key *ret)
{
    size_t len = number_write_int(ret->text, (int64_t)id);
    ret->bytes = bytes_at(ret->text, len);
}

static const uint8_t spread_mark[LOCK_HEAD_BYTES];

static const struct row *session_row(struct op_context *cx, const struct session_key *key)
{
    return rows_get_in(cx->rows, SPACE_SESSIONS, key->bytes.base, key->bytes.len);
}

static bool is_callers(const struct op_context *cx, const struct row *row)
{
    struct session s = session_parse(row);
    return s.owner == cx->caller.tag && s.owner_created == cx->caller.created &&
           (s.owner_name.len == 0 || bytes_equal(s.owner_name, cx->caller.name));
}

/* Empty if the session was opened below level 3, and not by the default user. */
static struct bytes user_of(const struct session *s)
{
    return s->owner == 0 ? bytes_of_text(USER_DEFAULT) : s->owner_name;
}

bool session_belongs_to(const struct row *row, struct bytes user)
{
    struct session s = session_parse(row);
    return user_of(&s).len > 0 ? bytes_equal(user_of(&s), user) : s.owner == users_tag(user);
}

/* A session names locks, so the sessions of other users are shown only to a user who may read all keys. */
static bool is_visible(struct op_context *cx, const struct row *row)
{
    return users_caller_sees_all(cx) || is_callers(cx, row);
}

/* The row of a live session, or NULL with the refusal answered. Its id is no secret, but the answers it remembers are,
 * and so only its own user may use it, or one who may do everything. */
static const struct row *session_demand(struct op_context *cx, uint64_t id, struct session_key *ret_key)
{
    key_of(id, ret_key);
    const struct row *row = session_row(cx, ret_key);
    if (row == NULL)
        op_refuse(cx, REFUSAL_SESSION_EXPIRED);
    else if (cx->nesting.command->op == OP_SESSION_INFO ? !is_visible(cx, row)
                                                        : cx->caller.rights.len > 0 && !is_callers(cx, row))
        op_refuse(cx, REFUSAL_FOREIGN_SESSION);
    else
        return row;
    return NULL;
}

static struct expiry renewed(const struct op_context *cx, int64_t ttl_ms)
{
    return expiry_from_now(cx, ttl_ms, ttl_ms);
}

static void renew(struct op_context *cx, const struct session_key *key, const struct row *row)
{
    space_set_expiry(cx, SPACE_SESSIONS, key->bytes, row, renewed(cx, row->wall_ms));
}

/* ---- Building a value ---- */

struct builder {
    uint8_t *base;
    size_t len;
};

static void build(struct builder *b, const void *bytes, size_t len)
{
    if (len > 0)
        memcpy(b->base + b->len, bytes, len);
    b->len += len;
}

static void build_answer(struct builder *b, const struct answer *a)
{
    uint8_t head[ANSWER_HEAD_BYTES];
    little_put_u64(head, a->serial);
    little_put_u32(head + 8, (uint32_t)a->outcome.len);
    build(b, head, sizeof head);
    build(b, a->outcome.base, a->outcome.len);
}

static void build_owner(struct builder *b, const struct session *s)
{
    uint8_t head[OWNER_HEAD_BYTES] = {0};
    little_put_u32(head + 8, (uint32_t)s->owner_name.len);
    little_put_u64(head + 12, s->owner_created);
    build(b, head, sizeof head);
    build(b, s->owner_name.base, s->owner_name.len);
}

static void build_head(struct builder *b, const struct session *s)
{
    uint8_t head[AT_NAME];
    little_put_u64(head + AT_ACKNOWLEDGED, s->acknowledged);
    little_put_u64(head + AT_LAST_SERIAL, s->last_serial);
    little_put_u64(head + AT_OPENED, (s->opened_ms & OPENED_MASK) | s->owner << OPENED_BITS);
    little_put_u32(head + AT_N_ANSWERS, s->n_answers);
    little_put_u32(head + AT_N_LOCKS, s->n_locks);
    head[AT_NAME_LEN] = (uint8_t)s->name.len;
    build(b, head, sizeof head);
    build(b, s->name.base, s->name.len);
    build(b, s->locks.base, s->locks.len);
    if (s->owner_name.len > 0)
        build_owner(b, s);
}

static size_t session_bytes(const struct session *s)
{
    size_t owner_bytes = s->owner_name.len > 0 ? OWNER_HEAD_BYTES + s->owner_name.len : 0;
    return AT_NAME + s->name.len + s->locks.len + owner_bytes + s->answers.len;
}

/* ---- Opening and ending ---- */

static int64_t clamp_ttl(int64_t ms)
{
    return ms < SESSION_TTL_MS_MIN ? SESSION_TTL_MS_MIN : ms > SESSION_TTL_MS_MAX ? SESSION_TTL_MS_MAX : ms;
}

/* The revision that the session's row gets, plus an offset that differs from cluster to cluster. Without the offset, a
 * client of a lost cluster could renew or close another client's session in the cluster that replaced it. */
static uint64_t next_session_id(const struct op_context *cx)
{
    return *cx->revision + 1 + cx->identity % SESSION_ID_OFFSETS;
}

bool session_is_newer(const struct op_context *cx, uint64_t id, uint64_t revision)
{
    return id > revision + cx->identity % SESSION_ID_OFFSETS;
}

static bool demand_room(struct op_context *cx)
{
    char text[sizeof(struct holdings_reason) + 128];
    uint64_t used = rows_total(cx->rows, SPACE_SESSIONS).count;
    if (holdings_allow(cx, HOLDING_SESSIONS, used, SESSIONS_MAX))
        return true;
    if (used >= SESSIONS_MAX) {
        op_refuse(cx, REFUSAL_TOO_MANY_SESSIONS);
        return false;
    }
    snprintf(text, sizeof text, "OVERLOADED the cluster has too many sessions (limit: %d)%s; nothing was done",
             SESSIONS_MAX, holdings_reason(cx, HOLDING_SESSIONS, used, SESSIONS_MAX).text);
    outcome_refusal(cx->out, REFUSAL_TEXT, text, strlen(text));
    return false;
}

static void session_open(struct op_context *cx, const struct command *c)
{
    struct session_key key;
    uint8_t value[AT_NAME + SESSION_NAME_BYTES_MAX + OWNER_HEAD_BYTES + USER_NAME_BYTES_MAX];
    struct builder b = {.base = value};
    struct session s = {.opened_ms = cx->clock_ms, .owner = cx->caller.tag, .name = c->args[0]};
    uint64_t id = next_session_id(cx);
    if (!demand_room(cx))
        return;
    if (s.name.len > SESSION_NAME_BYTES_MAX)
        s.name.len = SESSION_NAME_BYTES_MAX;
    if (cx->level >= LEVEL_THIRD) {
        s.owner_name = cx->caller.name;
        s.owner_created = cx->caller.created;
    }
    if (users_stamp_is_of_machine(cx, cx->caller.stamp)) { /* No change of the default user revokes this session. */
        s.owner_name = bytes_of_text(USER_DEFAULT);
        s.owner_created = USER_STAMP_NODE;
    }
    assert(s.owner_name.len <= USER_NAME_BYTES_MAX); /* The user exists. */
    key_of(id, &key);
    build_head(&b, &s);
    space_put(cx, SPACE_SESSIONS, key.bytes, NULL, VALUE_RAW, (struct bytes){.base = value, .len = b.len},
              renewed(cx, clamp_ttl(c->nums[0])));
    holdings_add(cx, HOLDING_SESSIONS, key.bytes);
    outcome_int(cx->out, (int64_t)id);
}

bool session_times(struct rows *rows, uint64_t id, uint64_t *ret_ttl_ms, uint64_t *ret_expire_ms)
{
    struct session_key key;
    key_of(id, &key);
    const struct row *row = rows_get_in(rows, SPACE_SESSIONS, key.bytes.base, key.bytes.len);
    if (row == NULL)
        return false;
    *ret_ttl_ms = (uint64_t)row->wall_ms;
    *ret_expire_ms = (uint64_t)row->expire_ms;
    return true;
}

static void session_keepalive(struct op_context *cx, const struct command *c)
{
    struct session_key key;
    const struct row *row = session_demand(cx, (uint64_t)c->nums[0], &key);
    if (row == NULL)
        return;
    renew(cx, &key, row);
    outcome_ok(cx->out);
}

static void drop_spread_locks(struct op_context *cx, uint64_t id)
{
    for (struct session_lock first = {0}; session_locks_next(cx, id, &first); first.number = 0) {
        session_locks_remove(cx, id, bytes_at(first.name, first.len));
        lock_drop_session(cx, bytes_at(first.name, first.len), id);
    }
}

/* The row goes first, so that nobody finds a session that is ending; then what it owns, in the order of asking. */
static void session_end(struct op_context *cx, struct bytes key, const struct row *row)
{
    int64_t id = 0;
    struct session s = session_parse(row);
    uint8_t *locks = op_allocate(cx, s.locks.len);
    if (locks == NULL)
        return;
    (void)number_read_int(row->key, row->key_len, &id); /* A session's key is its ID. */
    if (s.locks.len > 0)
        memcpy(locks, s.locks.base, s.locks.len);
    uint8_t name[SESSION_NAME_BYTES_MAX];
    memcpy(name, s.name.base, s.name.len);
    bool spread = is_spread(&s);
    uint32_t n = spread ? 0 : s.n_locks;
    const struct user_name user = user_name_copy(user_of(&s));
    space_delete(cx, SPACE_SESSIONS, key, row);
    holdings_remove(cx, HOLDING_SESSIONS, user_name_bytes(&user), key);
    if (spread)
        drop_spread_locks(cx, (uint64_t)id);
    for (const uint8_t *at = locks; n > 0; n--, at += LOCK_HEAD_BYTES + lock_at(at).len)
        lock_drop_session(cx, lock_at(at), (uint64_t)id);
    wait_drop_session(cx, (uint64_t)id);
    session_keys_expire(cx, (uint64_t)id);
    cx->hooks->jobs->session_ended(cx, (uint64_t)id, bytes_at(name, s.name.len));
    free(locks);
}

void session_end_by_id(struct op_context *cx, uint64_t id)
{
    struct session_key key;
    key_of(id, &key);
    const struct row *row = session_row(cx, &key);
    if (row != NULL)
        session_end(cx, key.bytes, row);
}

uint32_t session_lock_count(const struct row *row)
{
    return session_parse(row).n_locks;
}

static void session_close(struct op_context *cx, const struct command *c)
{
    struct session_key key;
    const struct row *row = session_demand(cx, (uint64_t)c->nums[0], &key);
    if (row == NULL)
        return;
    session_end(cx, key.bytes, row);
    outcome_ok(cx->out);
}

/* True when it ended. One that has been renewed since it was named lives on. */
static bool expire_one(struct op_context *cx, struct bytes key, struct bytes version)
{
    const struct row *row = rows_get_in(cx->rows, SPACE_SESSIONS, key.base, key.len);
    if (row == NULL || version.len != 8)
        return false;
    if (row->version == little_u64(version.base) && row_has_expired(cx, row)) {
        session_end(cx, key, row);
        return true;
    }
    space_note_expiry(cx, SPACE_SESSIONS, key, row->expire_ms);
    return false;
}

static void session_expired(struct op_context *cx, const struct command *c)
{
    int64_t n = 0;
    for (uint32_t i = 0; i + 1 < c->n_args; i += 2)
        n += expire_one(cx, c->args[i], c->args[i + 1]);
    outcome_int(cx->out, n);
}

/* ---- Owning ---- */

bool session_touch(struct op_context *cx, uint64_t id)
{
    struct session_key key;
    const struct row *row = session_demand(cx, id, &key);
    if (row == NULL)
        return false;
    renew(cx, &key, row);
    return true;
}

bool session_owner_is_revoked(struct op_context *cx, uint64_t id, uint64_t revision)
{
    struct session_key key;
    struct user u;
    uint8_t name[USER_NAME_BYTES_MAX];
    if (cx->level < LEVEL_THIRD || rows_total(cx->rows, SPACE_USERS).count == 0)
        return false;
    key_of(id, &key);
    const struct row *row = session_row(cx, &key);
    if (row == NULL)
        return false;
    struct session s = session_parse(row);
    struct bytes owner = user_of(&s);
    if (owner.len == 0 || s.owner_created == USER_STAMP_NODE)
        return false; /* The session was opened below level 3, or by a machine. */
    assert(owner.len <= sizeof name);
    memcpy(name, owner.base, owner.len); /* Reading the user may evict the session's row. */
    return !users_find(cx->rows, bytes_at(name, owner.len), &u) || u.created != s.owner_created ||
           u.narrowed > revision || (!u.on && u.version > revision);
}

/* Where the lock's entry begins in the list; the list's length when it is not there. */
static size_t find_lock(const struct session *s, struct bytes lock)
{
    size_t at = 0;
    while (at < s->locks.len && !bytes_equal(lock_at(s->locks.base + at), lock))
        at += LOCK_HEAD_BYTES + lock_at(s->locks.base + at).len;
    return at;
}

/* Writes the row with the locks of *s, and without the bytes from `at` to `end` of its answers. Its expiry stays. */
static void rewrite(struct op_context *cx, const struct session_key *key, const struct row *row, struct session *s,
                    size_t at, size_t end)
{
    struct builder b = {.base = op_allocate(cx, session_bytes(s))};
    if (b.base == NULL)
        return;
    build_head(&b, s);
    build(&b, s->answers.base, at);
    build(&b, s->answers.base + end, s->answers.len - end);
    space_put(cx, SPACE_SESSIONS, key->bytes, row, VALUE_RAW, (struct bytes){.base = b.base, .len = b.len},
              expiry_of_row(row));
    free(b.base);
}

/* Writes the row of a session whose lock names are spread. The row is looked up again, as other rows were touched. */
static void put_spread(struct op_context *cx, const struct session_key *key, uint32_t n_locks)
{
    const struct row *row = session_row(cx, key);
    if (row == NULL)
        return;
    struct session s = session_parse(row);
    s.n_locks = n_locks;
    s.locks = bytes_at(spread_mark, n_locks > 0 ? sizeof spread_mark : 0);
    rewrite(cx, key, row, &s, 0, 0);
}

static void spread_locks(struct op_context *cx, uint64_t id, struct bytes names)
{
    for (size_t at = 0; at < names.len; at += LOCK_HEAD_BYTES + lock_at(names.base + at).len)
        session_locks_add(cx, id, lock_at(names.base + at));
}

static bool own_spread(struct op_context *cx, uint64_t id, const struct session_key *key, uint32_t n_locks,
                       struct bytes lock)
{
    if (session_locks_has(cx, id, lock))
        return true;
    if (n_locks >= SESSION_LOCKS_MAX)
        return false;
    session_locks_add(cx, id, lock);
    put_spread(cx, key, n_locks + 1);
    return true;
}

bool session_own(struct op_context *cx, uint64_t id, struct bytes lock)
{
    struct session_key key;
    key_of(id, &key);
    const struct row *row = session_row(cx, &key);
    if (row == NULL)
        return true; /* Only when reading failed: the store stops. */
    struct session s = session_parse(row);
    if (is_spread(&s))
        return own_spread(cx, id, &key, s.n_locks, lock);
    if (find_lock(&s, lock) < s.locks.len)
        return true;
    if (s.n_locks >= SESSION_LOCKS_MAX)
        return false;
    struct builder b = {.base = op_allocate(cx, s.locks.len + LOCK_HEAD_BYTES + lock.len)};
    if (b.base == NULL)
        return true;
    uint8_t head[LOCK_HEAD_BYTES];
    little_put_u16(head, (uint16_t)lock.len);
    build(&b, s.locks.base, s.locks.len);
    build(&b, head, sizeof head);
    build(&b, lock.base, lock.len);
    s.locks = (struct bytes){.base = b.base, .len = b.len};
    s.n_locks++;
    if (cx->level >= LEVEL_THIRD && s.n_locks > SESSION_LOCKS_PACKED_MAX) {
        spread_locks(cx, id, s.locks);
        put_spread(cx, &key, s.n_locks);
    } else {
        rewrite(cx, &key, row, &s, 0, 0);
    }
    free(b.base);
    return true;
}

void session_disown(struct op_context *cx, uint64_t id, struct bytes lock)
{
    struct session_key key;
    key_of(id, &key);
    const struct row *row = session_row(cx, &key);
    if (row == NULL)
        return; /* It is ending. */
    struct session s = session_parse(row);
    if (is_spread(&s)) {
        if (session_locks_remove(cx, id, lock))
            put_spread(cx, &key, s.n_locks - 1);
        return;
    }
    size_t at = find_lock(&s, lock), len = LOCK_HEAD_BYTES + lock.len;
    if (at == s.locks.len)
        return;
    struct builder b = {.base = op_allocate(cx, s.locks.len)};
    if (b.base == NULL)
        return;
    build(&b, s.locks.base, at);
    build(&b, s.locks.base + at + len, s.locks.len - at - len);
    s.locks = (struct bytes){.base = b.base, .len = b.len};
    s.n_locks--;
    rewrite(cx, &key, row, &s, 0, 0);
    free(b.base);
}

struct bytes session_name(struct op_context *cx, uint64_t id)
{
    struct session_key key;
    key_of(id, &key);
    const struct row *row = session_row(cx, &key);
    return row == NULL ? (struct bytes){.len = 0} : session_parse(row).name;
}

void session_put_name(struct op_context *cx, uint64_t id)
{
    struct bytes name = session_name(cx, id);
    outcome_bulk(cx->out, name.base, name.len);
}

/* ---- Once ---- */

/* Drop answers from the front until those left are within bounds and past what is acknowledged, with `more` bytes to
 * come. A serial dropped though it was not acknowledged is past, too: it must not run again. */
static void make_room(struct session *s, size_t more)
{
    struct answer a;
    size_t at = 0, left = 0;
    while (left = at, answer_next(s->answers, &at, &a)) {
        bool room = s->n_answers < SESSION_ANSWERS_MAX && s->answers.len - left + more <= SESSION_ANSWERS_BYTES_MAX;
        if (a.serial > s->acknowledged && room)
            break;
        s->n_answers--;
        if (a.serial > s->acknowledged)
            s->acknowledged = a.serial;
    }
    s->answers.base += left;
    s->answers.len -= left;
}

/* Serials may come out of order, so some behind the front can be acknowledged as well: those go when they are met. */
static void remember(struct op_context *cx, const struct session_key *key, uint64_t serial, uint64_t ack, size_t mark)
{
    const struct row *row = session_row(cx, key);
    if (row == NULL || cx->out->failed)
        return; /* Reading failed or memory ran out: the store stops. */
    uint8_t not_kept[16];
    struct outcome_buf out = {.base = not_kept, .cap = sizeof not_kept};
    struct answer a = {.serial = serial, .outcome = {.base = cx->out->base + mark, .len = cx->out->len - mark}};
    if (a.outcome.len + ANSWER_HEAD_BYTES > SESSION_ANSWERS_BYTES_MAX) {
        outcome_refusal(&out, REFUSAL_ANSWER_NOT_KEPT, NULL, 0);
        a.outcome = (struct bytes){.base = not_kept, .len = out.len};
    }
    struct session s = session_parse(row);
    if (ack > s.acknowledged)
        s.acknowledged = ack;
    make_room(&s, ANSWER_HEAD_BYTES + a.outcome.len);
    s.n_answers++;
    if (serial > s.last_serial)
        s.last_serial = serial;
    struct builder b = {.base = op_allocate(cx, session_bytes(&s) + ANSWER_HEAD_BYTES + a.outcome.len)};
    if (b.base == NULL)
        return;
    build_head(&b, &s);
    build(&b, s.answers.base, s.answers.len);
    build_answer(&b, &a);
    space_put(cx, SPACE_SESSIONS, key->bytes, row, VALUE_RAW, (struct bytes){.base = b.base, .len = b.len},
              renewed(cx, row->wall_ms));
    free(b.base);
}

/* An answer too large to be kept is one that says so. */
void session_settle(struct op_context *cx, uint64_t id, uint64_t serial, struct bytes outcome)
{
    struct session_key key;
    struct answer a;
    uint8_t not_kept[16];
    struct outcome_buf out = {.base = not_kept, .cap = sizeof not_kept};
    key_of(id, &key);
    const struct row *row = session_row(cx, &key);
    if (row == NULL)
        return;
    struct session s = session_parse(row);
    size_t end = 0, at = 0;
    bool found = false;
    while (!found && (at = end, answer_next(s.answers, &end, &a)))
        found = a.serial == serial;
    if (!found)
        return;
    if (s.answers.len - (end - at) + ANSWER_HEAD_BYTES + outcome.len > SESSION_ANSWERS_BYTES_MAX) {
        outcome_refusal(&out, REFUSAL_ANSWER_NOT_KEPT, NULL, 0);
        outcome = (struct bytes){.base = not_kept, .len = out.len};
    }
    a = (struct answer){.serial = serial, .outcome = outcome};
    struct builder b = {.base = op_allocate(cx, session_bytes(&s) + ANSWER_HEAD_BYTES + outcome.len)};
    if (b.base == NULL)
        return;
    build_head(&b, &s);
    build(&b, s.answers.base, at);
    build_answer(&b, &a);
    build(&b, s.answers.base + end, s.answers.len - end);
    space_put(cx, SPACE_SESSIONS, key.bytes, row, VALUE_RAW, (struct bytes){.base = b.base, .len = b.len},
              expiry_of_row(row));
    free(b.base);
}

/* Is it that this token's answer comes later? */
static bool is_later(const struct answer *a, uint64_t *ret_token)
{
    struct outcome o;
    bool later = outcome_next(a->outcome.base, a->outcome.len, &o) > 0 && o.tag == OUTCOME_LATER;
    if (later)
        *ret_token = (uint64_t)o.n;
    return later;
}

/* Where that stands among the answers. */
static bool find_later(const struct session *s, uint64_t token, size_t *ret_at, size_t *ret_end)
{
    struct answer a;
    uint64_t found = 0;
    *ret_end = 0;
    while (*ret_at = *ret_end, answer_next(s->answers, ret_end, &a))
        if (is_later(&a, &found) && found == token)
            return true;
    return false;
}

bool session_still_waits(struct rows *rows, uint64_t id, uint64_t token)
{
    struct session_key key;
    size_t at, end;
    key_of(id, &key);
    const struct row *row = rows_get_in(rows, SPACE_SESSIONS, key.bytes.base, key.bytes.len);
    if (row == NULL)
        return false;
    struct session s = session_parse(row);
    return find_later(&s, token, &at, &end);
}

uint64_t session_version(struct rows *rows, uint64_t id, int64_t *ret_ttl_ms)
{
    struct session_key key;
    key_of(id, &key);
    const struct row *row = rows_get_in(rows, SPACE_SESSIONS, key.bytes.base, key.bytes.len);
    if (row != NULL)
        *ret_ttl_ms = row->wall_ms;
    return row == NULL ? 0 : row->version;
}

static bool forget_wait(struct op_context *cx, const struct session_key *key, const struct row *row, uint64_t token)
{
    size_t at, end;
    struct session s = session_parse(row);
    if (!find_later(&s, token, &at, &end))
        return false;
    s.n_answers--;
    rewrite(cx, key, row, &s, at, end);
    return true;
}

bool session_forget_wait(struct op_context *cx, uint64_t id, uint64_t token)
{
    struct session_key key;
    key_of(id, &key);
    const struct row *row = session_row(cx, &key);
    return row != NULL && forget_wait(cx, &key, row, token);
}

/* Forgotten, it may be asked again, and runs anew: it has left nothing behind. */
static void session_once_leave(struct op_context *cx, const struct command *c)
{
    struct session_key key;
    key_of((uint64_t)c->nums[0], &key);
    const struct row *row = session_row(cx, &key);
    if (row == NULL || row->version != (uint64_t)c->nums[2] || !forget_wait(cx, &key, row, (uint64_t)c->nums[1])) {
        outcome_int(cx->out, 0);
        return;
    }
    if (c->args[0].len > 0)
        lock_leave(cx, c);
    else
        wait_leave(cx, &(struct command){.op = OP_WAIT_LEAVE, .n_nums = 1, .nums = {c->nums[1]}});
}

static void tell_asked_again(const struct op_context *cx, const struct answer *a)
{
    struct store_event e = {.kind = STORE_ASKED_AGAIN};
    if (is_later(a, &e.token))
        notify_store_event(cx, &e);
}

static void refuse_past(struct op_context *cx, uint64_t upto)
{
    char detail[NUMBER_INT_BYTES_MAX];
    outcome_refusal(cx->out, REFUSAL_SERIAL_PAST, detail, number_write_int(detail, (int64_t)upto));
}

/* If the stamp names the connection (store/codec/user.h) and that has no name, the session's name takes its place. */
static bool run_as_session(struct op_context *cx, struct bytes command, struct bytes name)
{
    uint8_t named[USER_STAMP_HEAD + 3 * (1 + AUTHOR_TEXT_BYTES_MAX)];
    const struct bytes stamp = cx->caller.stamp;
    name.len = name.len < AUTHOR_TEXT_BYTES_MAX ? name.len : AUTHOR_TEXT_BYTES_MAX;
    if (stamp.len > USER_STAMP_HEAD && stamp.base[stamp.len - 1] == 0 && stamp.len + name.len <= sizeof named) {
        memcpy(named, stamp.base, stamp.len);
        memcpy(named + stamp.len, name.base, name.len);
        cx->caller.stamp = bytes_at(named, stamp.len + name.len);
    }
    bool ran = op_run_nested(cx, command);
    cx->caller.stamp = stamp;
    return ran;
}

/* The text of a refusal, or "" for any other outcome. A script may return any text after it has written. */
static struct bytes refusal_text(struct bytes outcome)
{
    static const char *const texts[] = {
#define REFUSAL(name, code, text) [code] = text,
#include "store/codec/refusals.h"
#undef REFUSAL
    };
    struct outcome o;
    if (outcome_next(outcome.base, outcome.len, &o) == 0 || o.tag != OUTCOME_REFUSAL || o.n == REFUSAL_SCRIPT)
        return bytes_of_text("");
    if (o.n == REFUSAL_TEXT)
        return bytes_at(o.bytes, o.len);
    return bytes_of_text((size_t)o.n < countof(texts) && texts[o.n] != nullptr ? texts[o.n] : "");
}

/* Nodes send these codes without asking the session. So every client already takes them as the fate of one copy of its
 * request: it retries under the same serial, and reports an unknown outcome if another copy is unaccounted for. Any
 * other refusal settles the serial for all copies, because a client passes it on to its caller at once. */
bool session_answer_is_temporary(struct bytes outcome)
{
    static const char *const codes[] = {"CLUSTERDOWN ", "TRYAGAIN ",   "LOADING ",
                                        "UNBLOCKED ",   "OVERLOADED ", "MISCONF "};
    struct bytes text = refusal_text(outcome);
    for (size_t i = 0; i < countof(codes); i++)
        if (bytes_begin(text, codes[i]))
            return true;
    return false;
}

/* A retry runs the command anew if it was refused for the moment, whether at once or at the end of a wait. Returns the
 * session's row, or nullptr if the store stops. */
static const struct row *forget_temporary(struct op_context *cx, const struct session_key *key, const struct row *row,
                                          uint64_t serial)
{
    struct answer a;
    struct session s = session_parse(row);
    if (cx->level < LEVEL_SEVENTH || !find_answer(&s, serial, &a) || !session_answer_is_temporary(a.outcome))
        return row;
    size_t at = (size_t)(a.outcome.base - s.answers.base);
    s.n_answers--;
    rewrite(cx, key, row, &s, at - ANSWER_HEAD_BYTES, at + a.outcome.len);
    return cx->out->failed ? nullptr : session_row(cx, key);
}

/* An administrator may use the sessions of others, but an answer may hold a value that was deleted before the
 * administrator existed. */
static bool predates_caller(const struct op_context *cx, uint64_t id, const struct row *row)
{
    return cx->level >= LEVEL_SEVENTH && !is_callers(cx, row) && !session_is_newer(cx, id, cx->caller.created);
}

static void session_once(struct op_context *cx, const struct command *c)
{
    struct session_key key;
    struct answer a;
    uint64_t serial = (uint64_t)c->nums[1], ack = (uint64_t)c->nums[2];
    const struct row *row = session_demand(cx, (uint64_t)c->nums[0], &key);
    if (row == NULL || (row = forget_temporary(cx, &key, row, serial)) == nullptr)
        return;
    struct session s = session_parse(row);
    bool is_answered = find_answer(&s, serial, &a);
    if (is_answered && predates_caller(cx, (uint64_t)c->nums[0], row)) {
        op_refuse(cx, REFUSAL_FOREIGN_SESSION);
    } else if (is_answered) {
        size_t mark = cx->out->len;
        outcome_append(cx->out, a.outcome.base, a.outcome.len);
        outcome_later_again(cx->out, mark);
        tell_asked_again(cx, &a);
        renew(cx, &key, row);
    } else if (serial <= s.acknowledged) {
        refuse_past(cx, s.acknowledged);
        renew(cx, &key, row);
    } else {
        size_t mark = cx->out->len;
        cx->nesting.once_session = (uint64_t)c->nums[0];
        cx->nesting.once_serial = serial;
        bool ran = run_as_session(cx, c->args[0], s.name);
        cx->nesting.once_session = cx->nesting.once_serial = 0;
        if (!ran || cx->out->failed ||
            outcome_is_refusal(cx->out->base + mark, cx->out->len - mark, REFUSAL_SCRIPT_NO_SPACE))
            return;
        outcome_later_keep(cx->out, mark);
        remember(cx, &key, serial, ack, mark);
    }
}

/* ---- Telling ---- */

/* Five pairs. */
static void put_summary(struct op_context *cx, const struct row *row, const struct session *s)
{
    int64_t id = 0;
    (void)number_read_int(row->key, row->key_len, &id); /* A session's key is its ID. */
    outcome_int_field(cx->out, "id", id);
    outcome_bulk(cx->out, "name", 4);
    outcome_bulk(cx->out, s->name.base, s->name.len);
    outcome_int_field(cx->out, "ttl", row->wall_ms);
    outcome_int_field(cx->out, "left", expiry_left_ms(cx, row));
    outcome_int_field(cx->out, "age", cx->now_ms > s->opened_ms ? (int64_t)(cx->now_ms - s->opened_ms) : 0);
}

/* One pair from feature level 5. */
static void put_user(struct op_context *cx, struct bytes user)
{
    if (cx->level < LEVEL_FIFTH)
        return;
    outcome_bulk(cx->out, "user", 4);
    if (user.len > 0)
        outcome_bulk(cx->out, user.base, user.len);
    else
        outcome_nil(cx->out);
}

static void put_lock_names(struct op_context *cx, uint64_t id, const struct session *s)
{
    outcome_array(cx->out, s->n_locks);
    if (is_spread(s)) {
        for (struct session_lock lock = {0}; session_locks_next(cx, id, &lock);)
            outcome_bulk(cx->out, lock.name, lock.len);
        return;
    }
    const uint8_t *at = s->locks.base;
    for (uint32_t i = 0; i < s->n_locks; i++, at += LOCK_HEAD_BYTES + lock_at(at).len)
        outcome_bulk(cx->out, lock_at(at).base, lock_at(at).len);
}

static void session_info(struct op_context *cx, const struct command *c)
{
    struct session_key key;
    uint64_t id = (uint64_t)c->nums[0];
    const struct row *row = session_demand(cx, id, &key);
    if (row == NULL)
        return;
    struct session s = session_parse(row);
    bool shows_keys = cx->level >= LEVEL_THIRD, shows_jobs = cx->level >= LEVEL_FOURTH;
    const struct user_name user = user_name_copy(user_of(&s));
    outcome_map(cx->out, 9 + shows_keys + shows_jobs + (cx->level >= LEVEL_FIFTH));
    put_summary(cx, row, &s);
    outcome_int_field(cx->out, "acknowledged", (int64_t)s.acknowledged);
    outcome_int_field(cx->out, "last-serial", (int64_t)s.last_serial);
    outcome_int_field(cx->out, "answers", s.n_answers);
    outcome_bulk(cx->out, "locks", 5);
    put_lock_names(cx, id, &s);
    if (shows_keys)
        outcome_int_field(cx->out, "keys", (int64_t)session_keys_count(cx, id));
    if (shows_jobs)
        outcome_int_field(cx->out, "jobs", (int64_t)cx->hooks->jobs->count_held(cx, id));
    put_user(cx, user_name_bytes(&user));
}

struct listing {
    struct op_context *cx;
    uint32_t n;
    bool sees_all;
    const struct bytes *user; /* NULL: any. */
};

static bool list_one(void *ctx, const struct row *row)
{
    struct listing *l = ctx;
    if ((!l->sees_all && !is_callers(l->cx, row)) || (l->user != NULL && !session_belongs_to(row, *l->user)))
        return op_step(l->cx, WORK_ROW_WALKED);
    struct session s = session_parse(row);
    outcome_map(l->cx->out, 6 + (l->cx->level >= LEVEL_FIFTH));
    put_summary(l->cx, row, &s);
    outcome_int_field(l->cx->out, "locks", s.n_locks);
    put_user(l->cx, user_of(&s));
    l->n++;
    return op_step(l->cx, WORK_ROW_WALKED);
}

static void session_list(struct op_context *cx, const struct command *c)
{
    struct listing l = {.cx = cx, .sees_all = users_caller_sees_all(cx), .user = c->n_args > 0 ? c->args : NULL};
    size_t at = cx->out->len;
    if (l.user != NULL && cx->level < LEVEL_FIFTH) {
        op_refuse(cx, REFUSAL_UNKNOWN_COMMAND);
        return;
    }
    if (l.user != NULL && !l.sees_all && !bytes_equal(*l.user, users_author(cx).user)) {
        static const char denial[] =
            "NOPERM listing the sessions of another user needs the permission to read all keys";
        outcome_refusal(cx->out, REFUSAL_TEXT, denial, strlen(denial));
        return;
    }
    outcome_array(cx->out, 0);
    rows_walk_in(cx->rows, SPACE_SESSIONS, 0, list_one, &l);
    outcome_array_recount(cx->out, at, l.n);
}

static bool count_one(void *ctx, const struct row *row)
{
    struct listing *l = ctx;
    l->n += session_belongs_to(row, *l->user);
    work_add(&l->cx->work, WORK_ROW_WALKED);
    return true;
}

static void session_kill(struct op_context *cx, const struct command *c)
{
    struct listing l = {.cx = cx, .user = c->args};
    if (cx->level < LEVEL_FIFTH) {
        op_refuse(cx, REFUSAL_UNKNOWN_COMMAND);
        return;
    }
    if (c->args[0].len > 0 && c->args[0].len <= USER_NAME_BYTES_MAX) {
        rows_walk_in(cx->rows, SPACE_SESSIONS, 0, count_one, &l);
        session_kill_begin(cx, c->args[0]);
    }
    outcome_int(cx->out, l.n);
}

const struct op_row session_ops[] = {
    {OP_SESSION_OPEN, session_open, 1, 1, 1, ANY_KIND, TRAIT_FREES_SPACE | TRAIT_ALONE},
    {OP_SESSION_KEEPALIVE, session_keepalive, 0, 0, 1, ANY_KIND, TRAIT_FREES_SPACE | TRAIT_ALONE},
    {OP_SESSION_CLOSE, session_close, 0, 0, 1, ANY_KIND, TRAIT_FREES_SPACE | TRAIT_ALONE},
    {OP_SESSION_EXPIRED, session_expired, 2, ARGS_ANY, 0, ANY_KIND, TRAIT_ALONE},
    {OP_ONCE, session_once, 1, 1, 3, ANY_KIND, TRAIT_ALONE | TRAIT_FRAME},
    {OP_ONCE_LEAVE, session_once_leave, 1, 1, 3, ANY_KIND, TRAIT_FREES_SPACE | TRAIT_ALONE | TRAIT_NO_USER},
    {OP_SESSION_INFO, session_info, 0, 0, 1, ANY_KIND, TRAIT_READS},
    {OP_SESSION_LIST, session_list, 0, 1, 0, ANY_KIND, TRAIT_READS},
    {OP_SESSION_KILL, session_kill, 1, 1, 0, ANY_KIND, TRAIT_FREES_SPACE | TRAIT_ALONE | TRAIT_HEAVY},
    {0},
};
