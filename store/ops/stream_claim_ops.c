/* stream_claim_ops.c - XCLAIM and XAUTOCLAIM: a consumer takes over pending entries. Both stop claiming when their
 * reply has STREAM_DELIVERY_BYTES_MAX, because a write cannot be rejected halfway. */
#include "store/text/number.h"
#include "store/ops/stream_ops.h"
#include "store/context/footprint.h"

#define XCLAIM_IDS_AT 4
#define XAUTOCLAIM_ATTEMPTS_A_CLAIM 10
#define OPTION_SHOWN_MAX 200

struct claim {
    int64_t min_idle_ms;
    struct stream_time delivered;
    int64_t deliveries; /* Negative: one more than before, unless just_id is set. */
    bool just_id, force;
    struct outcome_buf *out; /* Receives the claimed entries, */
    size_t at;               /* from this offset on. */
    uint32_t n_claimed;
};

static bool open_group(struct op_context *cx, const struct command *c, struct stream_visit *v)
{
    if (stream_open_existing(cx, c->args[0], &v->stream) && stream_group_find(&v->stream, c->args[1], &v->group))
        return stream_check_name(cx, c->args[2]);
    stream_refuse_no_group(cx, NO_KEY_OR_GROUP, c->args[0], c->args[1]);
    return false;
}

static bool has_space(const struct claim *claim)
{
    return claim->out->len - claim->at < STREAM_DELIVERY_BYTES_MAX;
}

static bool is_idle(const struct stream_visit *v, const struct claim *claim, const struct stream_pending *pending)
{
    return stream_idle_ms(v->stream.value.cx, pending->delivered) >= claim->min_idle_ms;
}

/* The stream has the entry. */
static void take(struct stream_visit *v, struct claim *claim, const struct stream_pending *pending)
{
    struct stream_entry entry;
    uint64_t deliveries = pending->deliveries + (!claim->just_id && pending->deliveries < INT64_MAX);
    stream_visit_take(v, pending->id, claim->delivered,
                      claim->deliveries >= 0 ? (uint64_t)claim->deliveries : deliveries);
    if (!claim->just_id && stream_get(&v->stream, pending->id, &entry))
        stream_reply_entry(claim->out, &v->stream, entry);
    else
        stream_reply_id(claim->out, pending->id);
    claim->n_claimed++;
}

/* ---- XCLAIM ---- */

struct claim_options {
    int64_t wall_ms;
    int64_t idle_ms; /* Of the claimed entries. */
    struct stream_id last_id;
};

static bool read_int(struct op_context *cx, struct bytes arg, const char *what, int64_t *ret)
{
    bool is_valid = number_read_int(arg.base, arg.len, ret);
    if (!is_valid)
        outcome_refusal(cx->out, REFUSAL_STREAM_CLAIM_ARGUMENT, what, strlen(what));
    return is_valid;
}

/* Returns how many of the n args the option has. 0: the command is refused. */
static uint32_t read_option(struct op_context *cx, const struct bytes *args, uint32_t n, struct claim *claim,
                            struct claim_options *o)
{
    int64_t time_ms;
    if (bytes_is_word(args[0], "force") || bytes_is_word(args[0], "justid")) {
        *(bytes_is_word(args[0], "force") ? &claim->force : &claim->just_id) = true;
        return 1;
    }
    if (n > 1 && bytes_is_word(args[0], "idle"))
        return read_int(cx, args[1], "IDLE option", &o->idle_ms) ? 2 : 0;
    if (n > 1 && bytes_is_word(args[0], "retrycount"))
        return read_int(cx, args[1], "RETRYCOUNT option", &claim->deliveries) ? 2 : 0;
    if (n > 1 && bytes_is_word(args[0], "time")) {
        if (!read_int(cx, args[1], "TIME option", &time_ms))
            return 0;
        o->idle_ms = time_ms >= 0 && time_ms < o->wall_ms ? o->wall_ms - time_ms : 0;
        return 2;
    }
    if (n > 1 && bytes_is_word(args[0], "lastid")) {
        if (stream_id_read(args[1], &o->last_id))
            return 2;
        op_refuse(cx, REFUSAL_STREAM_INVALID_ID);
        return 0;
    }
    outcome_refusal(cx->out, REFUSAL_STREAM_CLAIM_OPTION, args[0].base,
                    args[0].len < OPTION_SHOWN_MAX ? args[0].len : OPTION_SHOWN_MAX);
    return 0;
}

/* Returns the position after the last ID. 0: the command is refused. */
static uint32_t read_claim(struct op_context *cx, const struct command *c, struct claim *claim, struct claim_options *o)
{
    struct stream_id id;
    uint32_t end = XCLAIM_IDS_AT;
    if (!read_int(cx, c->args[3], "min-idle-time", &claim->min_idle_ms))
        return 0;
    while (end < c->n_args && stream_id_read(c->args[end], &id))
        end++;
    for (uint32_t i = end, taken; i < c->n_args; i += taken)
        if ((taken = read_option(cx, c->args + i, c->n_args - i, claim, o)) == 0)
            return 0;
    if (end - XCLAIM_IDS_AT <= STREAM_CLAIM_IDS_MAX)
        return end;
    op_refuse_limit(cx, REFUSAL_STREAM_TOO_MANY_IDS, STREAM_CLAIM_IDS_MAX);
    return 0;
}

static void claim_id(struct stream_visit *v, struct claim *claim, struct stream_id id)
{
    struct stream_pending pending = {.id = id, .deliveries = 1};
    if (!stream_has(&v->stream, id))
        stream_pending_delete(&v->group, id);
    else if (stream_pending_find(&v->group, id, &pending) ? is_idle(v, claim, &pending) : claim->force)
        take(v, claim, &pending);
}

static void stream_op_claim(struct op_context *cx, const struct command *c)
{
    struct stream_visit v;
    struct stream_id id;
    struct claim claim = {.deliveries = -1, .out = cx->out, .at = cx->out->len};
    struct claim_options o = {.wall_ms = c->nums[0]};
    uint32_t end = open_group(cx, c, &v) ? read_claim(cx, c, &claim, &o) : 0;
    if (end == 0)
        return;
    stream_visit_begin(&v, c->args[2], o.wall_ms);
    int64_t idle_ms = o.idle_ms > 0 && o.idle_ms <= o.wall_ms ? o.idle_ms : 0; /* Redis ignores other times. */
    claim.delivered = (struct stream_time){v.now.clock_ms - idle_ms, v.now.wall_ms - idle_ms};
    if (stream_id_less(v.group.last_id, o.last_id))
        v.group.last_id = o.last_id;
    outcome_array(cx->out, 0);
    for (uint32_t i = XCLAIM_IDS_AT;
         i < end && footprint_may_continue(cx) && has_space(&claim) && stream_id_read(c->args[i], &id); i++)
        claim_id(&v, &claim, id);
    outcome_array_recount(cx->out, claim.at, claim.n_claimed);
    stream_visit_end(&v);
}

/* ---- XAUTOCLAIM ---- */

struct sweep {
    struct claim claim;
    struct outcome_buf claimed, deleted;
    uint32_t n_deleted;
    uint64_t count, attempts_left;
};

static bool may_inspect(const struct sweep *s)
{
    return s->attempts_left > 0 && s->claim.n_claimed + s->n_deleted < s->count && has_space(&s->claim);
}

static void inspect(struct stream_visit *v, struct sweep *s, const struct stream_pending *pending)
{
    s->attempts_left--;
    if (!stream_has(&v->stream, pending->id)) {
        stream_pending_delete(&v->group, pending->id);
        stream_reply_id(&s->deleted, pending->id);
        s->n_deleted++;
    } else if (is_idle(v, &s->claim, pending)) {
        take(v, &s->claim, pending);
    }
}

/* Returns the first pending ID that was not inspected, or 0-0. Each batch is found by ID, because ranks change. */
static struct stream_id sweep_from(struct stream_visit *v, struct sweep *s, struct stream_id start)
{
    struct stream_pending batch[STREAM_PENDING_BATCH];
    size_t got;
    do {
        struct stream_span span = stream_pending_span(&v->group, 0, start, STREAM_ID_MAX);
        stream_span_limit(&span, s->attempts_left + 1);
        got = stream_pending_read(&v->group, 0, &span, STREAM_PENDING_BATCH, batch);
        for (size_t i = 0; i < got; i++) {
            start = batch[i].id;
            if (!may_inspect(s))
                return start;
            inspect(v, s, &batch[i]);
        }
    } while (got > 0 && stream_id_increment(&start));
    return STREAM_ID_MIN;
}

static void reply_collected(struct outcome_buf *out, struct outcome_buf *items, uint32_t n)
{
    outcome_array(out, n);
    outcome_append(out, items->base, items->len);
    out->failed = out->failed || items->failed;
    outcome_buf_release(items);
}

static void stream_op_autoclaim(struct op_context *cx, const struct command *c)
{
    struct stream_visit v;
    if (!open_group(cx, c, &v))
        return;
    stream_visit_begin(&v, c->args[2], c->nums[5]);
    struct sweep s = {.count = (uint64_t)c->nums[3], .attempts_left = STREAM_BATCH_MAX};
    if (s.count < STREAM_BATCH_MAX / XAUTOCLAIM_ATTEMPTS_A_CLAIM)
        s.attempts_left = s.count * XAUTOCLAIM_ATTEMPTS_A_CLAIM;
    s.claim = (struct claim){
        .min_idle_ms = c->nums[0], .delivered = v.now, .deliveries = -1, .just_id = c->nums[4] != 0, .out = &s.claimed};
    struct stream_id next = sweep_from(&v, &s, stream_id_of_nums(&c->nums[1]));
    stream_visit_end(&v);
    outcome_array(cx->out, 3);
    stream_reply_id(cx->out, next);
    reply_collected(cx->out, &s.claimed, s.claim.n_claimed);
    reply_collected(cx->out, &s.deleted, s.n_deleted);
}

/* Consumers go on with a full disk, because they must finish entries before these can be trimmed. */
const struct op_row stream_claim_ops[] = {
    {OP_XCLAIM, stream_op_claim, 5, ARGS_ANY, 1, KIND_STREAM,
     TRAIT_ANSWERS_VALUES | TRAIT_FREES_SPACE | TRAIT_QUIET | TRAIT_HEAVY | TRAIT_MANY_ROWS, .event = "xclaim"},
    {OP_XAUTOCLAIM, stream_op_autoclaim, 3, 3, 6, KIND_STREAM,
     TRAIT_ANSWERS_VALUES | TRAIT_FREES_SPACE | TRAIT_QUIET | TRAIT_HEAVY, .event = "xautoclaim"},
    {0},
};
