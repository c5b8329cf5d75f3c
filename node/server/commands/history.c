/* history.c - HISTORY prefix FROM revision [COUNT n] [BLOCK ms] [WITHVALUES]: the changes of keys, from this
 * node's memory of them. It needs no look at the leader: a node that is behind answers fewer, and the reader goes on
 * where that ended.
 *
 * The exception is a blocking query for a revision that this node has not reached. Either the node lags, or the
 * revision comes from another cluster, such as a lost one that this cluster replaced. A barrier tells the two apart. */
#include "node/server/commands/history.h"
#include "node/server/requests/barriers.h"
#include "node/server/commands/commands_internal.h"
#include "node/server/conn/login.h"
#include "node/server/events/listeners.h"
#include "node/server/member/node.h"
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#define REPLY_BEFORE_ACCESS                                                                                            \
    "COMPACTED %llu is the revision at which this user got access to these changes; read the keys again, and watch "   \
    "from the present"
#define COUNT_DEFAULT 1000
#define BLOCK_MS_MAX ((int64_t)1 << 40)

/* What is asked; kept while it waits. */
struct history_query {
    struct history_watcher watcher;
    struct barrier barrier;
    size_t count;
    bool with_values;
    int proto;
    int64_t block_ms; /* -1: not at all; 0: for ever */
    uint8_t prefix[];
};

static struct history_wish wish_of(const struct history_query *w)
{
    return (struct history_wish){
        .database = w->watcher.database, .prefix = w->watcher.prefix, .with_values = w->with_values};
}

static void put_change(struct buf *out, const struct feed_item *item)
{
    resp_int(out, (int64_t)item->revision);
    resp_text(out, item->kind == FEED_CLEARED ? "flushall" : item->event);
    resp_bulk(out, item->key.base, item->key.len);
}

/* The value and its type; or nil and the reason. */
static void put_value(struct buf *out, int proto, struct history_value value)
{
    static const char *const reasons[] = {[HISTORY_VALUE_NONE] = "none",
                                          [HISTORY_VALUE_NOT_STRING] = "notstring",
                                          [HISTORY_VALUE_TOO_LARGE] = "toolarge",
                                          [HISTORY_VALUE_COMPACTED] = "compacted"};
    bool is_kept = value.state == HISTORY_VALUE_KEPT;
    if (is_kept)
        resp_bulk(out, value.bytes.base, value.bytes.len);
    else
        resp_nil(out, proto);
    resp_simple(out, is_kept ? value_type_name(value.type) : reasons[value.state]);
}

static void put_page(struct buf *out, const struct history_query *w, const struct history *h,
                     const struct history_page *page)
{
    struct history_values_cursor value_at = {0};
    struct history_cursor at = page->start;
    struct feed_item item;
    const struct history_wish wish = wish_of(w);
    resp_array(out, 2);
    resp_array(out, page->n);
    for (size_t i = 0; i < page->n && history_next(&at, &wish, &item); i++) {
        resp_array(out, w->with_values ? 5 : 3);
        put_change(out, &item);
        if (w->with_values)
            put_value(out, w->proto, history_values_find(&h->values, &value_at, &item));
    }
    resp_int(out, (int64_t)page->next);
}

static bool answer_or_advance(struct history_query *w, const struct history *h, struct buf *out, bool now)
{
    struct history_page page;
    const struct history_wish wish = wish_of(w);
    if (!now && w->watcher.from > h->revision && w->watcher.from > h->floor)
        return false;
    if (history_read(h, &wish, w->watcher.from, w->count, &page) != 0) {
        resp_errorf(out, REPLY_COMPACTED, (unsigned long long)h->floor + 1);
        return true;
    }
    w->watcher.from = page.next;
    if (page.n == 0 && !now && page.next > h->revision)
        return false;
    put_page(out, w, h, &page);
    return true;
}

static bool is_ahead(const struct history_query *w, const struct history *h)
{
    return w->watcher.from > h->revision + 1;
}

static void barrier_passed(struct barrier *b)
{
    struct history_query *w = (struct history_query *)(void *)((char *)b - offsetof(struct history_query, barrier));
    if (w->watcher.wake != NULL)
        w->watcher.wake(w->watcher.ctx);
}

bool history_query_answer(struct history_query *w, struct history *h, struct buf *out, bool now)
{
    if (w->barrier.has_passed && is_ahead(w, h)) {
        resp_errorf(out, REPLY_FUTURE_REVISION, (unsigned long long)w->watcher.from, (unsigned long long)h->revision);
        return true;
    }
    if (w->watcher.set != NULL && !now)
        return false;
    history_watcher_remove(&w->watcher, h->revision + 1);
    if (answer_or_advance(w, h, out, now))
        return true;
    if (history_watchers_add(&h->watchers, &w->watcher))
        return false;
    resp_error(out, REPLY_NO_MEMORY);
    return true;
}

void history_query_free(struct history_query *w)
{
    if (w == NULL)
        return;
    history_watcher_remove(&w->watcher, 0);
    barrier_cancel(&w->barrier);
    free(w);
}

static const char *take_options(const struct call *call, struct history_query *w)
{
    for (size_t i = 4; i < call->n; i++) {
        const struct bytes *option = &call->args[i];
        int64_t n;
        if (arg_is(option, "WITHVALUES"))
            w->with_values = true;
        else if (++i == call->n || !arg_int(&call->args[i], &n))
            return REPLY_SYNTAX;
        else if (arg_is(option, "COUNT") && n >= 1 && n <= HISTORY_COUNT_MAX)
            w->count = (size_t)n;
        else if (arg_is(option, "BLOCK") && n >= 0 && n <= BLOCK_MS_MAX)
            w->block_ms = n;
        else
            return REPLY_HISTORY_OPTION;
    }
    return NULL;
}

/* FROM 0 is from now on. */
static const char *take_question(const struct call *call, const struct history *h, struct history_query *w)
{
    int64_t from;
    if (!history_on(h))
        return REPLY_HISTORY_OFF;
    if (!arg_is(&call->args[2], "FROM"))
        return REPLY_SYNTAX;
    if (!arg_int(&call->args[3], &from) || from < 0)
        return REPLY_HISTORY_FROM;
    *w = (struct history_query){.watcher = {.database = call->facts->database,
                                            .prefix = bytes_at(w->prefix, call->args[1].len),
                                            .from = from > 0 ? (uint64_t)from : h->revision + 1},
                                .count = COUNT_DEFAULT,
                                .proto = call->proto,
                                .block_ms = -1};
    memcpy(w->prefix, call->args[1].base, call->args[1].len);
    return take_options(call, w);
}

struct history_query *history_query_begin(const struct call *call, struct history *h, struct requests *requests,
                                          uint64_t *ret_block_ms)
{
    struct history_query *w = malloc(sizeof *w + call->args[1].len);
    const char *wrong = w == NULL ? REPLY_NO_MEMORY : take_question(call, h, w);
    if (wrong != NULL)
        resp_error(call->out, wrong);
    else if (!history_query_answer(w, h, call->out, w->block_ms < 0 || call->in_exec)) {
        if (is_ahead(w, h))
            barrier_begin(requests, &w->barrier, UINT64_MAX, barrier_passed);
        *ret_block_ms = (uint64_t)w->block_ms;
        return w;
    }
    free(w);
    return NULL;
}

static bool answer(void *ctx, struct buf *out, int proto, struct node *node, bool now)
{
    (void)proto;
    if (requests_is_diverged(node_requests(node))) {
        resp_error(out, REPLY_DIVERGED);
        return true;
    }
    return history_query_answer(ctx, &node_listeners(node)->history, out, now);
}

static void release(void *ctx)
{
    history_query_free(ctx);
}

static void wake(void *conn)
{
    conn_wake(conn);
}

static void reject(const struct call *call, const char *error)
{
    resp_error(call->out, error);
    conn_note_failure(call->conn);
}

static bool allows_call(const void *ctx, struct bytes rights)
{
    const struct call *call = ctx;
    return rights_judge(rights, call->row, call->args, call->n).reason == DENIED_NOTHING &&
           (call->facts->database == 0 || rights_allow_any(rights, "select"));
}

/* The history has the names and values of deleted keys, so it begins when the user could first send this command. A
 * waiting query needs no further check, because a user that loses a permission is disconnected. */
static bool rejects_later_user(const struct call *call, const struct history *h)
{
    struct user u;
    int64_t from;
    const struct bytes name = bytes_of_text(login_user(call->conn));
    if (!arg_int(&call->args[3], &from) || from <= 0 || (uint64_t)from <= h->floor || !node_user(call->node, name, &u))
        return false;
    const struct history_wish wish = {.database = call->facts->database, .prefix = call->args[1]};
    uint64_t since =
        history_access_since(h, &wish, (uint64_t)from, &(struct history_reader){name, u.version, allows_call, call});
    if (since != 0)
        resp_errorf(call->out, REPLY_BEFORE_ACCESS, (unsigned long long)since);
    return since != 0;
}

/* A watcher first advances to this node's revision, because the other nodes may have crashed and lost their history. */
static void run_isolated(const struct call *call, const struct history *h)
{
    struct history_query *w = malloc(sizeof *w + call->args[1].len);
    if (w != NULL && take_question(call, h, w) == NULL && w->block_ms >= 0 && w->watcher.from > h->floor &&
        w->watcher.from <= h->revision)
        answer_or_advance(w, h, call->out, true);
    else
        reject(call, REPLY_ISOLATED);
    free(w);
}

static void run_history(struct call *call)
{
    struct history *h = &node_listeners(call->node)->history;
    uint64_t block_ms = 0;
    if (requests_is_diverged(node_requests(call->node))) {
        reject(call, REPLY_DIVERGED);
        return;
    }
    if (rejects_later_user(call, h))
        return;
    if (server_isolation(call->server)->is_isolated && !call->facts->readonly) {
        run_isolated(call, h);
        return;
    }
    struct history_query *w = history_query_begin(call, h, node_requests(call->node), &block_ms);
    if (w == NULL)
        return;
    w->watcher.wake = wake;
    w->watcher.ctx = call->conn;
    conn_wait(call->conn, (struct conn_wait){WAIT_WOKEN, answer, release, w}, block_ms);
}

const struct command_row history_commands[] = {
    {"history", -4, READ | ROW_BLOCKING | ROW_NOSCRIPT, NO_KEYS, LOCAL(run_history), "generic", "7.2.0",
     "O(N) in the number of changes scanned", "Return or wait for the changes to keys with a prefix, in order",
     "prefix FROM revision:int [COUNT count:int] [BLOCK milliseconds:int] [WITHVALUES]", .reach = REACH_PREFIX,
     .view = VIEW_HISTORY},
    {NULL},
};
