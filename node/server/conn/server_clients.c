/* server_clients.c - the list of all connections, in order of arrival, and their IDs. */
#include "node/server/conn/conn_internal.h"

#define NEWCOMER_MS 250
#define POLLS_UP_TO_PERCENT 80 /* Of max_clients. The alert about that limit fires at 90%. */

/* Each node has a range of 10^12 connection ids. All ranges lie below 2^53, because a client that keeps an id in a
 * double would round a larger one to the id of another connection. The number of ranges is prime, so that node ids
 * such as 10001 and 20001 do not share a range. */
uint64_t server_first_id(uint64_t node_id)
{
    const uint64_t n_ranges = 8999, range = 1000000000000;
    return ((node_id - 1) % n_ranges + 1) * range + 1;
}

bool server_gave_id(const struct server *s, uint64_t id)
{
    return id >= server_first_id(s->node_id) && id < s->next_id;
}

size_t server_n_clients(const struct server *s)
{
    return s->n_conns;
}

struct conn *server_first_conn(const struct server *s)
{
    return TAILQ_FIRST(&s->conns);
}

struct conn *server_next_conn(const struct conn *c)
{
    return TAILQ_NEXT(c, links.all);
}

uint64_t server_add_conn(struct server *s, struct conn *c)
{
    TAILQ_INSERT_TAIL(&s->conns, c, links.all);
    if (s->unchecked == NULL)
        s->unchecked = c;
    shares_add(c);
    s->n_conns++;
    s->n_handles++;
    return s->next_id++;
}

void server_remove_conn(struct server *s, struct conn *c)
{
    server_remove_blocked(s, c);
    shares_remove(c);
    if (c->links.is_poll)
        LIST_REMOVE(c, links.poll);
    if (s->unchecked == c)
        s->unchecked = server_next_conn(c);
    TAILQ_REMOVE(&s->conns, c, links.all); /* The link keeps its successor, so a walk of the list can continue. */
    s->n_conns--;
}

struct conn *server_oldest_unauthenticated(struct server *s)
{
    while (s->unchecked != NULL && (s->unchecked->life != CONN_OPEN || conn_is_authenticated(s->unchecked)))
        s->unchecked = server_next_conn(s->unchecked);
    return s->unchecked;
}

bool server_has_newcomer(const struct server *s)
{
    const struct conn *last = TAILQ_LAST(&s->conns, conn_list);
    return last != NULL && uv_now(s->loop) < last->facts.created_ms + NEWCOMER_MS;
}

/* ---- Connections that only poll for the members ---- */

static bool has_room_for_polls(const struct server *s)
{
    return s->n_conns * 100 <= (size_t)s->config->max_clients * POLLS_UP_TO_PERCENT;
}

bool server_keep_poll(struct server *s, struct conn *c)
{
    if (!c->links.is_poll && c->life == CONN_OPEN) {
        c->links.is_poll = true;
        LIST_INSERT_HEAD(&s->polls, c, links.poll);
    }
    return has_room_for_polls(s);
}

struct conn *server_surplus_poll(const struct server *s)
{
    return has_room_for_polls(s) ? NULL : LIST_FIRST(&s->polls);
}

/* A client polls again at once when its connection closes. The old nodes may be gone before its next regular poll. */
void server_announce_new_member(struct server *s)
{
    while (s->newest_peer != node_newest_peer(s->node) && !LIST_EMPTY(&s->polls))
        conn_finish(LIST_FIRST(&s->polls), "the cluster has a new member");
    s->newest_peer = node_newest_peer(s->node);
}
