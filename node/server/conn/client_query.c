/* client_query.c - one pass over the connections, or over the lines that describe those of another node. */
#include "node/server/conn/client_query.h"
#include "node/server/conn/login.h"
#include "node/server/conn/old_logins.h"
#include "node/server/dispatch/arg.h"
#include "node/server/events/pubsub.h"
#include <stdlib.h>

int client_query_compare_ids(const void *a, const void *b)
{
    int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;
    return (x > y) - (x < y);
}

static bool matches_id_and_type(const struct client_query *q, int64_t id, bool is_subscribed)
{
    return (q->ids == NULL || bsearch(&id, q->ids, q->n_ids, sizeof id, client_query_compare_ids) != NULL) &&
           (q->type == CLIENT_ANY || q->type == (is_subscribed ? CLIENT_PUBSUB : CLIENT_NORMAL));
}

static bool matches(const struct client_query *q, struct conn *c, uint64_t now_ms)
{
    const struct conn_facts *f = conn_facts(c);
    const char *const texts[CLIENT_TEXTS] = {f->address, f->local_address, login_user(c)};
    if (!matches_id_and_type(q, (int64_t)f->id, pubsub_is_subscribed(conn_subscriptions(c))))
        return false;
    for (size_t i = 0; i < CLIENT_TEXTS; i++)
        if (q->texts[i] != NULL && !bytes_equal(*q->texts[i], bytes_of_text(texts[i])))
            return false;
    return !(q->skips_caller && c == q->caller) && (now_ms - f->created_ms) / 1000 >= q->min_age_s;
}

static void act(const struct client_query *q, struct conn *c, struct client_result *result)
{
    switch (q->action) {
    case CLIENT_LIST:
        conn_put_description(c, &result->lines);
        return;
    case CLIENT_KILL:
        result->count++;
        if (c == q->caller)
            conn_close_after_output(c);
        else
            conn_close(c);
        return;
    case CLIENT_UNBLOCK:
    case CLIENT_UNBLOCK_ERROR:
        result->count += conn_unblock(c, q->action == CLIENT_UNBLOCK_ERROR);
        return;
    case CLIENT_OLD_LOGINS:
        return;
    }
}

void client_query_run(const struct client_query *q, struct server *s, struct client_result *result)
{
    uint64_t now_ms = uv_now(server_loop(s));
    if (q->action == CLIENT_OLD_LOGINS && q->texts[CLIENT_USER] != nullptr) {
        old_logins_describe(s, *q->texts[CLIENT_USER], &result->lines);
        return;
    }
    for (struct conn *c = server_first_conn(s), *next; c != NULL; c = next) {
        next = server_next_conn(c);
        if (matches(q, c, now_ms))
            act(q, c, result);
    }
}

/* The value after the first `name` in a line, up to the next space. Client names cannot contain spaces. */
static struct bytes field_of(struct bytes line, const char *name)
{
    const uint8_t *at = memmem(line.base, line.len, name, strlen(name)), *end = line.base + line.len;
    at = at != NULL ? at + strlen(name) : end;
    const uint8_t *space = memchr(at, ' ', (size_t)(end - at));
    return bytes_at(at, (size_t)((space != NULL ? space : end) - at));
}

void client_query_add_lines(const struct client_query *q, struct bytes lines, struct client_result *result)
{
    for (const uint8_t *end; (end = memchr(lines.base, '\n', lines.len)) != NULL;) {
        struct bytes line = bytes_at(lines.base, (size_t)(end + 1 - lines.base));
        struct bytes id_text = field_of(line, "id="), flags = field_of(line, " flags=");
        int64_t id;
        if (q->action == CLIENT_OLD_LOGINS ||
            (arg_int(&id_text, &id) && matches_id_and_type(q, id, memchr(flags.base, 'P', flags.len) != NULL)))
            buf_append(&result->lines, line.base, line.len);
        lines = bytes_at(end + 1, lines.len - line.len);
    }
}
