/* member_poll.c - the thread sleeps before its first request, so a short program never opens the connection. */
#include "node/client/member_poll.h"
#include "node/client/waker.h"
#include "store/base/clock.h"
#include "store/base/thread.h"
#include <poll.h>
#include <stdlib.h>

#define FIRST_POLL_MS 200
#define PAUSE_MS_MIN 20
#define POLL_EVERY_MS 1000
#define PAUSE_MS_MAX 32000

struct member_poll {
    struct leader_conn leader_conn;
    struct thread thread;
    struct waker waker; /* Under the thread's lock. */
    _Atomic bool is_stopping;
};

static _Thread_local struct member_poll *self;

/* Also replaces a descriptor that the program has closed. */
static bool is_stopping(void)
{
    thread_lock(&self->thread);
    waker_open(&self->waker);
    channel_wake_on(self->waker.fd);
    thread_unlock(&self->thread);
    return self->is_stopping;
}

/* Tries each node at most once. A node without a leader may be cut off or removed, so the next round asks another.
 * Returns true if the next round must wait longer: nodes log failed logins, and a new connection for every poll is
 * expensive. */
static bool poll_once(struct leader_conn *s)
{
    int rc = CLIENT_EUNAVAILABLE;
    for (int i = 0; rc == CLIENT_EUNAVAILABLE && i < node_list_count_usable(&s->nodes) && !is_stopping(); i++) {
        s->check_ms = 0;
        rc = leader_conn_open(s, channel_now_ms() + CLIENT_TIMEOUT_MS_DEFAULT);
        if (rc == 0 && s->knows_leader)
            leader_conn_served(s);
        if (rc != 0 || !s->knows_leader || !s->keeps_poll)
            leader_conn_move_on(s, rc != 0);
    }
    return rc == 0 ? !s->keeps_poll : cause_is_denial(s->cause) || s->cause == CAUSE_MAX_CLIENTS;
}

/* Clients that started together must not connect together. */
static unsigned with_jitter(unsigned ms)
{
    return ms - (unsigned)(clock_boot_ns() % (ms / 4));
}

/* Ends early if the node closes the connection, as it does when a member joins. False: the thread must stop. */
static bool pause_for(struct member_poll *p, unsigned ms)
{
    int64_t until_ms = channel_now_ms() + with_jitter(ms);
    for (int64_t left_ms; !is_stopping() && (left_ms = until_ms - channel_now_ms()) > 0;) {
        struct pollfd fds[] = {{p->waker.fd, POLLIN}, {p->leader_conn.channel.fd, POLLRDHUP}};
        if (poll(fds, 2, left_ms < POLL_EVERY_MS ? (int)left_ms : POLL_EVERY_MS) > 0)
            break;
    }
    return thread_sleep_ms(&p->thread, PAUSE_MS_MIN) && !p->is_stopping;
}

static void *poll_main(void *arg)
{
    struct member_poll *p = self = arg;
    channel_on_signal(is_stopping);
    for (unsigned pause_ms = FIRST_POLL_MS; pause_for(p, pause_ms);) {
        if (!poll_once(&p->leader_conn) || pause_ms < POLL_EVERY_MS)
            pause_ms = POLL_EVERY_MS;
        else if (pause_ms < PAUSE_MS_MAX)
            pause_ms *= 2;
    }
    return NULL;
}

struct member_poll *member_poll_start(const struct leader_conn *like)
{
    struct member_poll *p = calloc(1, sizeof *p);
    if (p == NULL)
        return NULL;
    leader_conn_init_like(&p->leader_conn, like);
    p->leader_conn.is_poll = true;
    p->leader_conn.search_ms = 1; /* A slow first search of the client must not postpone those of the poll. */
    thread_init(&p->thread);
    p->waker = WAKER_CLOSED;
    if (waker_open(&p->waker) == 0 && thread_start(&p->thread, poll_main, p))
        return p;
    member_poll_stop(p);
    return NULL;
}

void member_poll_stop(struct member_poll *p)
{
    if (p == NULL)
        return;
    thread_lock(&p->thread);
    p->is_stopping = true;
    waker_wake(&p->waker);
    thread_unlock(&p->thread);
    thread_release(&p->thread);
    waker_close(&p->waker);
    leader_conn_release(&p->leader_conn);
    free(p);
}

void member_poll_abandon(struct member_poll *p)
{
    if (p == NULL)
        return;
    waker_close(&p->waker);
    channel_abandon(&p->leader_conn.channel);
}
