/* stored.c - a call moves a script to the end of the list only when the script has reached the older half. A script that
 * is in use is thus never evicted, and calling it almost never writes the list. */
#include "store/script/stored.h"
#include "store/coordination/holdings.h"
#include "store/coordination/users.h"
#include "store/script/script.h"
#include <string.h>

#define READER_SCRIPTS_MAX 100 /* Further scripts that a reader loads can be evicted, like those of EVAL. */
#define LIST_KEY "evictable"
#define LIST_BYTES_MAX ((size_t)SCRIPT_KEPT_BY_EVAL_MAX * SCRIPT_SHA_LEN)

enum { CHANGE_EVAL = 'E', CHANGE_LOAD = 'L' };

const struct row *stored_find(struct op_context *cx, const char *sha)
{
    return rows_get_in(cx->rows, SPACE_SCRIPTS, sha, SCRIPT_SHA_LEN);
}

/* Borrowed from its row. */
static struct bytes find_list(struct op_context *cx)
{
    const struct row *row = rows_get_in(cx->rows, SPACE_SCRIPTS, LIST_KEY, strlen(LIST_KEY));
    return row != NULL ? row_bytes(row) : bytes_of_text("");
}

/* The offset of the SHA-1 in the list, or the length of the list. */
static size_t find_in_list(struct bytes list, const char *sha)
{
    for (size_t end = list.len; end >= SCRIPT_SHA_LEN; end -= SCRIPT_SHA_LEN)
        if (memcmp(list.base + end - SCRIPT_SHA_LEN, sha, SCRIPT_SHA_LEN) == 0)
            return end - SCRIPT_SHA_LEN;
    return list.len;
}

uint64_t stored_count_permanent(struct op_context *cx)
{
    size_t n_evictable = find_list(cx).len / SCRIPT_SHA_LEN;
    return rows_total(cx->rows, SPACE_SCRIPTS).count - n_evictable - (n_evictable > 0);
}

static void put(struct op_context *cx, struct bytes key, struct bytes value)
{
    ++*cx->revision;
    rows_put_in(cx->rows, SPACE_SCRIPTS, key.base, key.len, 0, value.base, value.len, *cx->revision, ROW_NO_EXPIRY, 0);
}

static void drop(struct op_context *cx, struct bytes key)
{
    ++*cx->revision;
    rows_delete_in(cx->rows, SPACE_SCRIPTS, key.base, key.len);
}

bool stored_add_old(struct op_context *cx, const char *sha, struct bytes source, uint64_t max)
{
    if (stored_find(cx, sha) != NULL)
        return true;
    if (source.len > SCRIPT_SOURCE_BYTES_MAX || rows_total(cx->rows, SPACE_SCRIPTS).count >= max)
        return false;
    put(cx, bytes_at(sha, SCRIPT_SHA_LEN), source);
    return true;
}

static void plan(char kind, const char *sha, struct bytes source, struct buf *change)
{
    buf_append(change, &kind, 1);
    buf_append(change, sha, SCRIPT_SHA_LEN);
    buf_append(change, source.base, source.len);
}

void stored_plan_eval(struct op_context *cx, const char *sha, struct bytes source, struct buf *change)
{
    if (stored_find(cx, sha) == NULL) {
        if (source.len <= SCRIPT_SOURCE_BYTES_MAX)
            plan(CHANGE_EVAL, sha, source, change);
        return;
    }
    struct bytes list = find_list(cx);
    if (list.len - find_in_list(list, sha) > LIST_BYTES_MAX / 2)
        plan(CHANGE_EVAL, sha, bytes_of_text(""), change);
}

bool stored_plan_load(struct op_context *cx, const char *sha, struct bytes source, struct buf *change)
{
    bool exists = stored_find(cx, sha) != NULL;
    struct bytes list = find_list(cx);
    if (exists && find_in_list(list, sha) == list.len)
        return true;
    bool is_evictable = users_caller_is_reader(cx) && holdings_of_caller(cx, HOLDING_SCRIPTS) >= READER_SCRIPTS_MAX;
    if (source.len > SCRIPT_SOURCE_BYTES_MAX ||
        (!is_evictable && !holdings_allow(cx, HOLDING_SCRIPTS, stored_count_permanent(cx), SCRIPT_KEPT_MAX)))
        return false;
    plan(is_evictable ? CHANGE_EVAL : CHANGE_LOAD, sha, exists ? bytes_of_text("") : source, change);
    return true;
}

/* Removes the script from the list. If it is evictable, it then goes to the end, and may push the first one out. */
static void update_list(struct op_context *cx, const char *sha, bool is_evictable)
{
    struct buf list = {0};
    struct bytes old = find_list(cx);
    size_t at = find_in_list(old, sha), after = at < old.len ? at + SCRIPT_SHA_LEN : at;
    if (at == old.len && !is_evictable)
        return;
    buf_append(&list, old.base, at);
    buf_append(&list, old.base + after, old.len - after);
    buf_append(&list, sha, is_evictable ? SCRIPT_SHA_LEN : 0);
    size_t evicted = list.len > LIST_BYTES_MAX ? SCRIPT_SHA_LEN : 0;
    cx->out->failed = cx->out->failed || list.failed;
    if (evicted > 0)
        drop(cx, bytes_at(list.base, evicted));
    if (list.len > 0)
        put(cx, bytes_of_text(LIST_KEY), bytes_at(list.base + evicted, list.len - evicted));
    else
        drop(cx, bytes_of_text(LIST_KEY));
    buf_release(&list);
}

void stored_apply(struct op_context *cx, struct bytes change)
{
    const size_t head = 1 + SCRIPT_SHA_LEN;
    if (change.len < head)
        return;
    const char *sha = (const char *)change.base + 1;
    if (stored_find(cx, sha) == NULL)
        put(cx, bytes_at(sha, SCRIPT_SHA_LEN), bytes_at(change.base + head, change.len - head));
    update_list(cx, sha, change.base[0] == CHANGE_EVAL);
    if (change.base[0] == CHANGE_LOAD)
        holdings_add(cx, HOLDING_SCRIPTS, bytes_at(sha, SCRIPT_SHA_LEN));
}
