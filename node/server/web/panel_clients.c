/* panel_clients.c - one pass over the connections, as the server makes each second anyway. Those are shown that have
 * waited for longest, and as many of the others that have asked most. */
#include "node/server/conn/conn.h"
#include "node/server/dispatch/table.h"
#include "node/server/member/status/onlooker.h"
#include "node/server/web/panels.h"
#include <inttypes.h>

#define CLIENTS_RANKED 10

enum line { LINE_WRITES, LINE_READS, LINE_LOCK, LINE_LIST, LINE_KEY, LINES };
static const char *const line_names[LINES] = {"writes", "reads", "lock", "list", "key"};

struct ranking {
    struct ranked {
        struct conn *conn;
        uint64_t score;
        const char *waits; /* NULL: it is not blocked; else the score says for how many microseconds. */
    } top[CLIENTS_RANKED];
    size_t n;
};

struct census {
    struct node *node;
    uint64_t now_us;
    struct ranking blocked, busy;
    uint64_t n[LINES], oldest_us[LINES];
};

static void rank(struct ranking *r, struct ranked one)
{
    size_t at = r->n;
    while (at > 0 && one.score > r->top[at - 1].score)
        at--;
    if (at == CLIENTS_RANKED)
        return;
    r->n += r->n < CLIENTS_RANKED;
    memmove(r->top + at + 1, r->top + at, (r->n - 1 - at) * sizeof one);
    r->top[at] = one;
}

static enum line line_of(const struct request *oldest)
{
    static const enum line lines[] = {
        [WAITS_FOR_LOCK] = LINE_LOCK, [WAITS_FOR_ELEMENT] = LINE_LIST, [WAITS_FOR_KEY] = LINE_KEY};
    if (oldest != NULL && oldest->state == REQUEST_BLOCKED)
        return lines[oldest->wait];
    return oldest != NULL && oldest->path == PATH_LOG ? LINE_WRITES : LINE_READS;
}

static void count(struct census *all, struct conn *c)
{
    const struct pipeline *p = conn_pipeline(c);
    enum line line = line_of(p->first);
    uint64_t us = p->n > 0 ? (uint64_t)panel_age(p->first->begun_us, all->now_us) : 0;
    all->n[line] += p->n;
    if (us > all->oldest_us[line])
        all->oldest_us[line] = us;
    if (line == LINE_WRITES || line == LINE_READS)
        rank(&all->busy, (struct ranked){c, conn_facts(c)->commands});
    else
        rank(&all->blocked, (struct ranked){c, us, line_names[line]});
}

static json_t *client_json(const struct ranked *one, uint64_t now_ms)
{
    const struct conn_facts *f = conn_facts(one->conn);
    return json_pack("{so so so sI ss? sI ss? sI}", "id", json_sprintf("%" PRIu64, f->id), "address",
                     panel_text(bytes_of_text(f->address)), "name", panel_text(bytes_of_text(f->name)), "commands",
                     (json_int_t)f->commands, "last", f->last_inner_row != NULL ? f->last_inner_row->name : NULL,
                     "age_ms", panel_age(f->created_ms, now_ms), "waits", one->waits, "quiet_ms",
                     one->waits != NULL ? (json_int_t)(one->score / 1000) : panel_age(f->last_ms, now_ms));
}

static void append_clients(json_t *list, const struct ranking *r, uint64_t now_ms)
{
    for (size_t i = 0; i < r->n; i++)
        json_array_append_new(list, client_json(&r->top[i], now_ms));
}

json_t *panel_clients(struct server *s)
{
    struct census all = {.node = server_node(s), .now_us = requests_now_us(node_requests(server_node(s)))};
    json_t *top = json_array(), *queues = json_object();
    for (struct conn *c = server_first_conn(s); c != NULL; c = server_next_conn(c))
        count(&all, c);
    append_clients(top, &all.busy, node_now_ms(all.node));
    append_clients(top, &all.blocked, node_now_ms(all.node));
    for (unsigned i = 0; i < LINES; i++)
        json_object_set_new(queues, line_names[i],
                            json_pack("{sI sI}", "n", (json_int_t)all.n[i], "oldest_us", (json_int_t)all.oldest_us[i]));
    return json_pack("{sI sI so so}", "n", (json_int_t)server_n_clients(s), "max",
                     (json_int_t)server_config(s)->max_clients, "top", top, "queues", queues);
}
