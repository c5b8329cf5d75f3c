/* quota.c - see quota.h. */
#include "node/server/requests/requests_internal.h"
#include "store/base/share.h"
#include "store/codec/user.h"
#include "store/ops/op_table.h"
#include <inttypes.h>
#include <stdio.h>

/* A user beyond its limit still needs sessions, locks and queues to finish its work, but must not leak them. */
#define SESSIONS_PAST_LIMIT 1000
#define ALLOWANCE_PART 100 /* Its locks, and its queues, may each take this part of the limit. */
#define ALLOWANCE_BYTES_MIN (16u << 10)

#define GROWTH_FACTOR 4 /* Short elements have a large overhead, and a key may have versions. */
#define GROWTH_BYTES 1024
#define PROGRAM_GROWTH_BYTES (16u << 10)
#define COPY_GROWTH_BYTES (1u << 20) /* For commands such as COPY and SETRANGE. */

static struct bytes user_of(const uint8_t *command)
{
    return user_stamp_author(command_stamp_at(command)).user;
}

static bool has_shares(const struct requests *q)
{
    return q->owner->quota_bytes != 0 && store_has_several_users(q->store);
}

/* ---- Who is beyond a limit ---- */

/* Above the quota, share_allows() would blame every user. Only those who hold much of it are restricted further. */
static uint64_t shared_bytes(const struct requests *q)
{
    uint64_t quota = q->owner->quota_bytes, used = store_data_bytes(q->store);
    return used < quota ? used : quota - quota / 20 - 1;
}

static bool is_nearly_full(const struct requests *q)
{
    return has_shares(q) && !share_allows(shared_bytes(q), shared_bytes(q), q->owner->quota_bytes);
}

static bool exceeds_share(struct requests *q, const struct store_usage *u)
{
    return is_nearly_full(q) && !share_allows(store_share_of(q->store, u), shared_bytes(q), q->owner->quota_bytes);
}

static void read_standing(struct requests *q, struct bytes user, struct quota_standing *ret)
{
    const struct store_usage *u = &ret->usage;
    ret->requests = q;
    store_usage(q->store, user, &ret->usage);
    if (u->quota != 0 && u->quota_used >= u->quota)
        ret->excess = EXCESS_OF_QUOTA;
    else
        ret->excess = exceeds_share(q, u) ? EXCESS_OF_SHARE : EXCESS_NONE;
}

/* A user beyond its share still gets locks and queues, until they alone exceed the share. */
static bool exceeds_allowance(const struct quota_standing *s, enum usage_kind kind)
{
    uint64_t bytes = s->usage.bytes[kind];
    uint64_t limit = s->excess == EXCESS_OF_QUOTA ? s->usage.quota : s->requests->owner->quota_bytes;
    if (bytes < ALLOWANCE_BYTES_MIN || bytes < limit / ALLOWANCE_PART)
        return false;
    return s->excess == EXCESS_OF_QUOTA || !share_allows(bytes, shared_bytes(s->requests), limit);
}

/* These ops work on a full disk, although they can create rows without end. */
static bool may_leak(enum command_op op)
{
    return op == OP_SESSION_OPEN || op == OP_LOCK_ACQUIRE || op == OP_LOCK_REQUEST || op == OP_QUEUE_CONFIG ||
           op == OP_QUEUE_PAUSE;
}

static bool leaks(void *ctx, const struct command *c)
{
    const struct quota_standing *s = ctx;
    if (!may_leak(c->op))
        return false;
    if (c->op == OP_SESSION_OPEN)
        return store_sessions_of(s->requests->store, s->usage.user) >= SESSIONS_PAST_LIMIT;
    if (c->op == OP_LOCK_ACQUIRE || c->op == OP_LOCK_REQUEST)
        return exceeds_allowance(s, USAGE_LOCKS);
    return exceeds_allowance(s, USAGE_JOBS) && c->n_args > 0 && !store_has_queue(s->requests->store, c->args[0]);
}

/* For a user beyond a limit. Restricts a script that it allows. */
static bool allows(struct quota_standing *s, uint8_t *command, size_t len)
{
    enum command_op op = op_inside(command, len);
    if (op_is(op, TRAIT_NO_USER))
        return true;
    if (op != OP_EVAL && op != OP_SCRIPT_LOAD)
        return !op_encoded_adds_data(bytes_at(command, len), &(struct op_filter){leaks, s});
    admission_restrict_command(command, len);
    return admission_allows(&(struct shortage){.admits_scripts = true}, bytes_at(command, len));
}

static struct exceeded_quota cluster_quota(const struct requests *q)
{
    return (struct exceeded_quota){store_data_bytes(q->store), q->owner->quota_bytes};
}

static struct bytes describe(const struct quota_standing *s, char text[QUOTA_ERROR_BYTES])
{
    const struct store_usage *u = &s->usage;
    const struct exceeded_quota e = cluster_quota(s->requests);
    if (s->excess == EXCESS_OF_QUOTA)
        snprintf(text, QUOTA_ERROR_BYTES,
                 "MISCONF quota exceeded: the data of user '%.*s' takes %" PRIu64 " bytes, and its quota is %" PRIu64
                 "; delete data, release locks or raise the quota",
                 (int)u->quota_user.len, (const char *)u->quota_user.base, u->quota_used, u->quota);
    else
        snprintf(text, QUOTA_ERROR_BYTES, e.data_bytes > e.quota_bytes ? REPLY_OVER_QUOTA : REPLY_OVER_SHARE,
                 (unsigned long long)e.data_bytes, (unsigned long long)e.quota_bytes);
    return bytes_of_text(text);
}

/* ---- On the client's node ---- */

size_t quota_estimate_growth(struct requests *q, const struct request *r)
{
    if ((!store_has_user_quota(q->store) && !has_shares(q)) ||
        (op_is(r->op, TRAIT_READS | TRAIT_FREES_SPACE | TRAIT_NO_USER) && !may_leak(r->op)))
        return 0;
    size_t bytes = GROWTH_FACTOR * r->command_len;
    if (op_is(r->op, TRAIT_HEAVY | TRAIT_REBUILDS))
        return bytes + COPY_GROWTH_BYTES;
    return bytes + (op_is(r->op, TRAIT_PROGRAM) ? PROGRAM_GROWTH_BYTES : GROWTH_BYTES);
}

/* How much the user may have pending. A share shrinks as the last tenth fills, so little may be pending there. */
static uint64_t headroom(struct requests *q, struct bytes user)
{
    struct store_usage u;
    uint64_t room = UINT64_MAX, quota = q->owner->quota_bytes, data_bytes = store_data_bytes(q->store);
    store_usage(q->store, user, &u);
    if (u.quota != 0)
        room = u.is_counted ? elapsed(u.quota_used, u.quota) : 0;
    if (!has_shares(q))
        return room;
    uint64_t available = u.is_counted ? elapsed(data_bytes, quota) : 0, ample = elapsed(quota / 10, available);
    uint64_t share_room = ample > available / 8 ? ample : available / 8;
    return share_room < room ? share_room : room;
}

bool pipeline_is_near_quota(struct pipeline *p)
{
    struct requests *q = p->requests;
    if (p->last->growth_bytes == 0 || p->last->may_block)
        return false;
    if (p->n == 1 || p->headroom_index != store_applied(q->store)) {
        p->headroom_bytes = headroom(q, user_of(p->last->bytes.base));
        p->headroom_index = store_applied(q->store);
    }
    return q->quota.growth_bytes[p->user_slot] >= p->headroom_bytes;
}

bool quota_reject_script(struct requests *q, struct request *r, const struct request_result *result)
{
    struct quota_standing s;
    struct outcome_buf error = {0};
    char text[QUOTA_ERROR_BYTES];
    read_standing(q, user_of(r->bytes.base), &s);
    if (s.excess == EXCESS_NONE)
        return false;
    struct bytes message = describe(&s, text);
    struct request_result rejection = *result;
    outcome_refusal(&error, REFUSAL_TEXT, message.base, message.len);
    rejection.outcome = bytes_at(error.base, error.len);
    rejection.failure = error.failed ? REQUEST_NO_MEMORY : REQUEST_OK;
    pipeline_finish(r, &rejection);
    outcome_buf_release(&error);
    return true;
}

/* ---- On the leader ---- */

/* Returns the error, or an empty text. The size of a command stands for what it adds, as if it overwrote nothing. */
static struct bytes judge(struct quota_standing *s, uint8_t *command, size_t len, char text[QUOTA_ERROR_BYTES])
{
    if (s->excess != EXCESS_NONE)
        return allows(s, command, len) ? bytes_of_text("") : describe(s, text);
    uint64_t room = len > STORE_SMALL_WRITE_BYTES ? store_write_room(s->requests->store, s->usage.user) : UINT64_MAX;
    if (len <= room || !op_encoded_adds_data(bytes_at(command, len), NULL))
        return bytes_of_text("");
    snprintf(text, QUOTA_ERROR_BYTES,
             "MISCONF quota exceeded: the write has %zu bytes, and the quota has space for %" PRIu64
             "; write less, delete data or raise the quota",
             len, room);
    return bytes_of_text(text);
}

bool quota_has_limits(const struct requests *q)
{
    return store_has_user_quota(q->store) || is_nearly_full(q);
}

struct bytes quota_judge(struct requests *q, struct quota_standing *s, uint8_t *command, size_t len,
                         char text[QUOTA_ERROR_BYTES])
{
    const struct bytes stamp = command_stamp_at(command);
    if (s->requests == nullptr || !bytes_equal(stamp, s->stamp))
        read_standing(q, user_of(command), s);
    s->stamp = stamp;
    return judge(s, command, len, text);
}
