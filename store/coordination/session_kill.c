/* session_kill.c - a walk over all sessions, since those from before feature level 5 are in no index. Until the walk
 * ends, a record with the user's name and an expired timer holds
 *
 *     u64 revision    sessions that were opened after it stay
 *     u64 hash        where the walk continues */
#include "store/coordination/session_kill.h"
#include "store/base/little.h"
#include "store/codec/user.h"
#include "store/coordination/session.h"
#include "store/text/number.h"

#define RECORD_HEAD_BYTES 9
#define STEP_SESSIONS_MAX 64
#define STEP_ROWS_MAX 1024
#define WORK_MAX (10000 * WORK_A_US) /* After so much, the rest is left for the next entry. */

struct walk {
    struct op_context *cx;
    struct bytes user;
    uint64_t revision, hash;
    bool has_more;
    size_t n_rows, n_found;
    uint64_t found[STEP_SESSIONS_MAX];
};

static const struct row *find_record(struct op_context *cx, struct bytes user, uint8_t *key)
{
    little_put_u64(key, 0);
    key[RECORD_HEAD_BYTES - 1] = SESSION_KILL_ROW;
    memcpy(key + RECORD_HEAD_BYTES, user.base, user.len);
    return rows_get_in(cx->rows, SPACE_JOBS, key, RECORD_HEAD_BYTES + user.len);
}

static bool collect(void *ctx, const struct row *row)
{
    struct walk *w = ctx;
    int64_t id = 0;
    w->hash = row->key_hash;
    w->has_more = w->n_found == STEP_SESSIONS_MAX || w->n_rows++ == STEP_ROWS_MAX;
    work_add(&w->cx->work, WORK_ROW_WALKED);
    if (!w->has_more && session_belongs_to(row, w->user) && number_read_int(row->key, row->key_len, &id) &&
        !session_is_newer(w->cx, (uint64_t)id, w->revision))
        w->found[w->n_found++] = (uint64_t)id;
    return !w->has_more;
}

/* Continues until the work meter reaches `work_end`. */
static void walk(struct op_context *cx, struct bytes user, uint64_t revision, uint64_t hash, uint64_t work_end)
{
    uint8_t key[RECORD_HEAD_BYTES + USER_NAME_BYTES_MAX], value[16];
    struct walk w = {.cx = cx, .user = user, .revision = revision, .hash = hash, .has_more = true};
    while (w.has_more && cx->work.done < work_end) {
        uint64_t first_hash = w.hash;
        size_t n_ended = 0;
        w.has_more = false;
        w.n_rows = w.n_found = 0;
        rows_walk_in(cx->rows, SPACE_SESSIONS, first_hash, collect, &w);
        while (n_ended < w.n_found && (n_ended == 0 || cx->work.done < work_end))
            session_end_by_id(cx, w.found[n_ended++]);
        if (n_ended < w.n_found) {
            w.has_more = true;
            w.hash = first_hash;
        }
    }
    const struct row *row = find_record(cx, user, key);
    little_put_u64(value, revision);
    little_put_u64(value + 8, w.hash);
    if (w.has_more)
        space_put(cx, SPACE_JOBS, bytes_at(key, RECORD_HEAD_BYTES + user.len), row, VALUE_RAW,
                  bytes_at(value, sizeof value), expiry_from_now(cx, 0, 0));
    else if (row != NULL)
        space_delete(cx, SPACE_JOBS, bytes_at(key, RECORD_HEAD_BYTES + user.len), row);
}

void session_kill_begin(struct op_context *cx, struct bytes user)
{
    /* A command that removes many users has one budget for all of them. */
    uint64_t work_at_start = cx->work.limit != 0 ? cx->work.limit - WORK_COMMAND_MAX : cx->work.done;
    if (cx->level >= LEVEL_FIFTH && rows_total(cx->rows, SPACE_SESSIONS).count > 0)
        walk(cx, user, *cx->revision, 0, work_at_start + WORK_MAX);
}

void session_kill_timer(struct op_context *cx, struct bytes user)
{
    uint8_t key[RECORD_HEAD_BYTES + USER_NAME_BYTES_MAX];
    const struct row *row = find_record(cx, user, key);
    if (row != NULL)
        walk(cx, user, little_u64(row->value), little_u64(row->value + 8), cx->work.done + WORK_MAX);
}
