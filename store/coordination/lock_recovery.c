/* lock_recovery.c - a hold of the recovery is its lock's only holder, and ends by expiring. lock.c then removes it. */
#include "store/coordination/lock_recovery.h"
#include "store/base/little.h"
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

static constexpr char OWNER[] = "recovery";

static bool find_hold(struct op_context *cx, struct bytes name, struct lock_record *ret)
{
    struct lock l;
    const struct row *row = cx->level >= LEVEL_SEVENTH ? lock_row(cx->rows, name) : nullptr;
    if (row == nullptr)
        return false;
    lock_summary(row, &l, ret);
    return ret->session == 0 && lock_peek(cx->rows, name, ret->token, ret) && (ret->flags & RECORD_OF_RECOVERY) != 0 &&
           !lock_record_expired(cx, ret);
}

/* On the replicated clock. 0: there is no grace period. */
static int64_t grace_end_ms(struct op_context *cx)
{
    struct lock_record hold;
    return find_hold(cx, bytes_of_text(LOCK_RECOVERY_NAME), &hold) ? hold.until_ms : 0;
}

static void assign(const struct op_context *cx, struct lock_record *r, int64_t until_ms)
{
    r->until_ms = until_ms;
    r->since_ms = cx->clock_ms;
    r->flags = RECORD_OF_RECOVERY;
    r->owner_len = sizeof OWNER - 1;
    memcpy(r->owner, OWNER, r->owner_len);
}

bool lock_recovery_hold(struct op_context *cx, struct bytes name, uint32_t permits, int64_t until_ms)
{
    struct lock l;
    if (lock_row(cx->rows, name) != nullptr || !lock_load(cx, name, &l))
        return false;
    struct lock_record r = {.token = ++*cx->revision, .permits = permits, .depth = 1, .holds = true};
    assign(cx, &r, until_ms);
    l.permits = permits;
    lock_add(cx, &l, &r);
    lock_save(cx, &l);
    return true;
}

void lock_recovery_precede(struct op_context *cx, struct bytes name, uint32_t permits)
{
    int64_t end_ms = grace_end_ms(cx);
    if (end_ms != 0)
        lock_recovery_hold(cx, name, permits, end_ms);
}

bool lock_recovery_inherit(struct op_context *cx, struct lock *l, struct lock_record *hold)
{
    int64_t end_ms = hold->holds ? grace_end_ms(cx) : 0;
    if (end_ms == 0)
        return false;
    assign(cx, hold, end_ms);
    lock_update(cx, l, hold);
    lock_save(cx, l);
    return true;
}

/* ---- Ending the grace period ---- */

static void refuse(struct op_context *cx, const char *code, int64_t end_ms)
{
    char text[320];
    int len = snprintf(text, sizeof text,
                       "%s clients of the cluster before the recovery may rely on their locks and jobs for another "
                       "%" PRId64 " s; wait, or stop those clients and break the lock '" LOCK_RECOVERY_NAME "'",
                       code, (end_ms - (int64_t)cx->clock_ms + 999) / 1000);
    outcome_refusal(cx->out, REFUSAL_TEXT, text, (size_t)len);
}

bool lock_recovery_demand_over(struct op_context *cx)
{
    int64_t end_ms = grace_end_ms(cx);
    if (end_ms != 0)
        refuse(cx, "TRYAGAIN", end_ms);
    return end_ms == 0;
}

/* A walk must not look up other rows. */
static bool collect_name(void *names, const struct row *row)
{
    uint8_t len[sizeof(uint32_t)];
    little_put_u32(len, row->key_len);
    return buf_append(names, len, sizeof len) && buf_append(names, row->key, row->key_len);
}

void lock_collect_names(struct op_context *cx, struct buf *ret)
{
    rows_walk_in(cx->rows, SPACE_LOCKS, 0, collect_name, ret);
    cx->out->failed |= ret->failed;
}

struct bytes lock_next_name(const struct buf *names, size_t *at)
{
    struct bytes name = bytes_at(names->base + *at + sizeof(uint32_t), little_u32(names->base + *at));
    *at += sizeof(uint32_t) + name.len;
    return name;
}

static bool is_grace_lock(struct bytes name)
{
    return bytes_equal(name, bytes_of_text(LOCK_RECOVERY_NAME));
}

static void expire_other_holds(struct op_context *cx)
{
    struct buf names = {0};
    struct lock l;
    struct lock_record hold;
    lock_collect_names(cx, &names);
    for (size_t at = 0; !names.failed && at < names.len;) {
        struct bytes name = lock_next_name(&names, &at);
        if (is_grace_lock(name) || !find_hold(cx, name, &hold) || !lock_load(cx, name, &l))
            continue;
        hold.until_ms = (int64_t)cx->clock_ms;
        lock_update(cx, &l, &hold);
    }
    buf_release(&names);
}

bool lock_recovery_admit_break(struct op_context *cx, struct bytes name)
{
    struct lock_record hold;
    int64_t end_ms = find_hold(cx, name, &hold) ? grace_end_ms(cx) : 0;
    if (end_ms == 0)
        return true;
    if (!is_grace_lock(name)) {
        refuse(cx, "REFUSED", end_ms);
        return false;
    }
    expire_other_holds(cx);
    return true;
}
