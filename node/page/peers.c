/* peers.c - the loop leaves an order, the thread asks one member after the other and leaves each answer, the loop takes
 * those at its next look. The lock is held only to hand these over. The thread begins with the first order, and hangs
 * up when no more come. An answer counts only if it names the member and its cluster: from here, an address that a node
 * advertises may lead to another. */
#include "node/page/peers.h"
#include "node/client/channel.h"
#include "node/client/fields.h"
#include "store/thread/thread.h"
#include <stdio.h>
#include <stdlib.h>

#define PEERS_PATIENCE_MS 2000
#define PEERS_REST_MS 1000
#define PEERS_KEPT_MS 10000 /* Answers, and connections that are not used. */

struct answer {
    uint64_t id, at_ms; /* id 0: there is none. */
    struct resp_value *info, *slow;
};

struct peers {
    struct thread thread;
    struct answer taken[NODE_MEMBERS_MAX];     /* The loop's. */
    struct channel channels[NODE_MEMBERS_MAX]; /* The thread's. */
    /* Under the lock: */
    bool ordered;
    struct node_status order;
    struct answer left[NODE_MEMBERS_MAX];
};

static void answer_release(struct answer *a)
{
    resp_value_free(a->info);
    resp_value_free(a->slow);
    *a = (struct answer){0};
}

static void answer_move(struct answer *to, struct answer *from)
{
    answer_release(to);
    *to = *from;
    *from = (struct answer){0};
}

/* ---- The thread ---- */

static bool reach(struct channel *ch, const char *where, int64_t deadline_ms)
{
    struct address address;
    if (channel_is_open(ch) && channel_is_quiet(ch))
        return true;
    channel_close(ch);
    return address_parse(where, strlen(where), &address) && channel_connect(ch, &address, deadline_ms) == 0;
}

static bool ask(struct channel *ch, const char *where, struct answer *a)
{
    char words[128];
    int len = snprintf(words, sizeof words, "INFO holdfast clients\r\nSLOWLOG PHASES %d\r\n", PEERS_SLOW_MAX);
    int64_t deadline_ms = channel_now_ms() + PEERS_PATIENCE_MS;
    return reach(ch, where, deadline_ms) && channel_send(ch, words, (size_t)len, deadline_ms) == 0 &&
           channel_receive(ch, deadline_ms, &a->info) == 0 && channel_receive(ch, deadline_ms, &a->slow) == 0;
}

static bool is_sound(const struct answer *a, const char *cluster_id)
{
    char cluster[64];
    int64_t id;
    return a->info->type == RESP_BULK && a->slow->type == RESP_ARRAY && fields_number(a->info->bytes, "node_id", &id) &&
           (uint64_t)id == a->id && fields_copy(a->info->bytes, "cluster_id", cluster, sizeof cluster) &&
           strcmp(cluster, cluster_id) == 0;
}

static void ask_member(struct peers *p, const struct node_status *order, size_t i)
{
    const struct node_member *m = &order->members[i];
    struct answer a = {.id = m->id};
    if (m->id == order->id || !m->linked || !ask(&p->channels[i], m->client_address, &a) ||
        !is_sound(&a, order->cluster_id)) {
        channel_close(&p->channels[i]);
        answer_release(&a);
        return;
    }
    a.at_ms = thread_now_ms();
    thread_lock(&p->thread);
    answer_move(&p->left[i], &a);
    thread_unlock(&p->thread);
}

/* False: none came for a long time, or the thread is to stop. */
static bool await_order(struct peers *p, struct node_status *ret)
{
    uint64_t until_ms = thread_now_ms() + PEERS_KEPT_MS;
    thread_lock(&p->thread);
    while (!p->ordered && !p->thread.stopping && thread_wait_until(&p->thread, until_ms))
        ;
    bool ordered = p->ordered;
    *ret = p->order;
    p->ordered = false;
    thread_unlock(&p->thread);
    return ordered;
}

static void hang_up(struct peers *p)
{
    for (size_t i = 0; i < NODE_MEMBERS_MAX; i++)
        channel_close(&p->channels[i]);
}

static void *run(void *ctx)
{
    struct peers *p = ctx;
    struct node_status order;
    do {
        if (!await_order(p, &order)) {
            hang_up(p);
            continue;
        }
        for (size_t i = 0; i < order.n_members && thread_sleep_ms(&p->thread, 0); i++)
            ask_member(p, &order, i);
    } while (thread_sleep_ms(&p->thread, PEERS_REST_MS));
    return NULL;
}

/* ---- The loop ---- */

static void hand_over(struct peers *p, const struct node_status *status)
{
    thread_lock(&p->thread);
    for (size_t i = 0; i < NODE_MEMBERS_MAX; i++)
        if (p->left[i].id != 0)
            answer_move(&p->taken[i], &p->left[i]);
    p->order = *status;
    p->ordered = true;
    thread_wake(&p->thread);
    thread_unlock(&p->thread);
}

void peers_look(struct peers *p, const struct node_status *status, struct peers_told *ret)
{
    hand_over(p, status);
    if (!p->thread.running && status->n_members > 1)
        thread_start(&p->thread, run, p); /* Or at the next look. */
    *ret = (struct peers_told){0};
    for (size_t i = 0; i < status->n_members; i++) {
        const struct answer *a = &p->taken[i];
        if (a->id != status->members[i].id || !status->members[i].linked || thread_now_ms() - a->at_ms > PEERS_KEPT_MS)
            continue;
        ret->info[i] = a->info->bytes;
        ret->slow[i] = a->slow;
    }
}

struct peers *peers_open(void)
{
    struct peers *p = calloc(1, sizeof *p);
    if (p == NULL)
        return NULL;
    thread_init(&p->thread);
    for (size_t i = 0; i < NODE_MEMBERS_MAX; i++)
        channel_init(&p->channels[i]);
    return p;
}

void peers_close(struct peers *p)
{
    if (p == NULL)
        return;
    thread_release(&p->thread);
    hang_up(p);
    for (size_t i = 0; i < NODE_MEMBERS_MAX; i++) {
        answer_release(&p->taken[i]);
        answer_release(&p->left[i]);
    }
    free(p);
}
