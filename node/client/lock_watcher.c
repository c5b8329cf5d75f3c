/* lock_watcher.c - the thread sends new watches in rounds, and listens for their messages between the rounds. The
 * connection follows the group's heartbeat, which notices a failed node. A new connection gets all watches again.
 * The watch of a hold waits among the `young` at first, so that a short hold needs neither a request nor a connection.
 * Invariant: the connection has received the watches before `unsent`, or they are in the current round.
 * The pool's mutex protects everything but the connection and the fields after it, which belong to the thread. */
#include "node/client/lock_watcher.h"
#include "node/client/client_internal.h"
#include "node/client/waker.h"
#include "store/base/thread.h"
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define ROUND_WATCHES_MAX 256
#define EXPIRE_EVERY_MS 1000
#define RETRY_MS 50
#define YOUNG_MS 200
#define IDLE_MS_MAX 5000
#define DROPPED_MAX 1024 /* The node may keep this many dropped watches, and one more for each that is pending. */

struct lock_watcher {
    struct client_pool *pool;
    struct thread thread;
    struct waker waker;
    bool is_running;
    TAILQ_HEAD(, client_task) tasks; /* Oldest first. */
    TAILQ_HEAD(, client_task) young; /* Likewise. */
    struct hashtable index;          /* The tasks of both lists, by name and token. */
    struct client_task *unsent;
    struct client_task *round[ROUND_WATCHES_MAX]; /* NULL where a task has left. */
    int64_t used_ms;                              /* When a task last left. */

    struct leader_conn leader_conn;
    struct node_conn *conn;   /* The one that has the watches, or NULL. */
    size_t n_at_node;         /* Watches that the node has accepted, and has not reported on. */
    size_t n_sent, n_replied; /* Of the current round. */
    bool is_listening;
    bool awaits_grace_reply;
};

static thread_local struct lock_watcher *self;

/* ---- The watches ---- */

static struct bytes argument(const struct client_task *task, int i)
{
    return bytes_at(task->job.args.argv[i], task->job.args.lens[i]);
}

static uint64_t hash_of_watch(struct bytes name, struct bytes token)
{
    return hash_of(name) ^ hash_of_number(hash_of(token));
}

static bool watches_hold(const struct client_task *task)
{
    return task->job.kind == CLIENT_JOB_WATCH_HOLD;
}

static struct client_task *find(const struct lock_watcher *w, struct bytes name, struct bytes token, bool is_hold)
{
    for (struct hashtable_link *x = hashtable_first(&w->index, hash_of_watch(name, token)); x != NULL;
         x = hashtable_next(x)) {
        struct client_task *task = hashtable_entry(x, struct client_task, watch.in_index);
        if (bytes_equal(argument(task, 0), name) && bytes_equal(argument(task, 1), token) &&
            watches_hold(task) == is_hold)
            return task;
    }
    return NULL;
}

void lock_watcher_remove(struct lock_watcher *w, struct client_task *task)
{
    if (w->unsent == task)
        w->unsent = TAILQ_NEXT(task, link);
    if (w->round[task->watch.slot] == task)
        w->round[task->watch.slot] = NULL;
    if (task->watch.is_young)
        TAILQ_REMOVE(&w->young, task, link);
    else
        TAILQ_REMOVE(&w->tasks, task, link);
    LIST_REMOVE(task, watch.in_queue);
    hashtable_remove(&w->index, &task->watch.in_index);
    w->used_ms = channel_now_ms();
}

static void add_unsent(struct lock_watcher *w, struct client_task *task)
{
    TAILQ_INSERT_TAIL(&w->tasks, task, link);
    if (w->unsent == NULL) {
        w->unsent = task;
        waker_wake(&w->waker);
    }
}

static void promote_young(struct lock_watcher *w)
{
    int64_t before_ms = client_pool_now_ms(w->pool) - YOUNG_MS;
    for (struct client_task *task; (task = TAILQ_FIRST(&w->young)) != nullptr && task->submitted_ms <= before_ms;) {
        TAILQ_REMOVE(&w->young, task, link);
        task->watch.is_young = false;
        add_unsent(w, task);
    }
}

/* Takes ownership of the reply, which may be NULL. So may the task. */
static void finish(struct lock_watcher *w, struct client_task *task, struct resp_value *reply)
{
    if (task == NULL) {
        resp_value_free(reply);
        return;
    }
    lock_watcher_remove(w, task);
    task->result.reply = reply;
    client_task_complete(task);
}

static void fail(struct lock_watcher *w, struct client_task *task, int rc, const char *message)
{
    client_result_fail(&task->result, rc, message);
    finish(w, task, NULL);
}

static void expire(struct lock_watcher *w)
{
    int64_t now_ms = client_pool_now_ms(w->pool);
    for (struct client_task *task = TAILQ_FIRST(&w->tasks), *next; task != NULL; task = next) {
        next = TAILQ_NEXT(task, link);
        if (!watches_hold(task) &&
            now_ms - task->submitted_ms >= (int64_t)task->job.wait_ms + client_job_timeout_ms(&task->job))
            finish(w, task, NULL);
    }
}

/* ---- The thread ---- */

/* The channel calls this function whenever it waits. A new watch interrupts only the listening. */
static bool should_end(void)
{
    struct lock_watcher *w = self;
    pthread_mutex_lock(&w->pool->mutex);
    waker_open(&w->waker); /* The program may have closed it. */
    waker_reset(&w->waker);
    channel_wake_on(w->waker.fd);
    bool must_end = w->pool->is_stopping || (w->is_listening && w->unsent != NULL);
    pthread_mutex_unlock(&w->pool->mutex);
    return must_end;
}

/* A message is ["lock", name, token, state, granted]. Takes ownership of the value if it is one. */
static bool take_message(struct lock_watcher *w, struct resp_value *v)
{
    char token[24];
    if (v->type != RESP_ARRAY || v->n < 5 || !bytes_is_word(bytes_at(v->parts[0].bytes, v->parts[0].len), "lock"))
        return false;
    snprintf(token, sizeof token, "%" PRId64, v->parts[2].n);
    bool is_hold = bytes_is_word(bytes_at(v->parts[3].bytes, v->parts[3].len), "ended");
    w->n_at_node--;
    pthread_mutex_lock(&w->pool->mutex);
    finish(w, find(w, bytes_at(v->parts[1].bytes, v->parts[1].len), bytes_of_text(token), is_hold), v);
    pthread_mutex_unlock(&w->pool->mutex);
    return true;
}

/* Is this an error that another node, or another login, may not give? */
static bool needs_new_connection(const struct resp_value *reply)
{
    return leader_conn_reply_is(reply, "NOAUTH") ||
           (call_judge(reply, &(struct call){0}) == ATTEMPT_LATER && !leader_conn_reply_is(reply, "OVERLOADED"));
}

/* Any other error is the result of its watch. Takes ownership of the reply. */
static bool take_reply(struct lock_watcher *w, struct resp_value *reply)
{
    if (w->awaits_grace_reply) { /* The watches work even if the node rejects CLIENT LOCKGRACE. */
        w->awaits_grace_reply = false;
        resp_value_free(reply);
        return true;
    }
    bool is_served = w->n_replied++ < w->n_sent && !needs_new_connection(reply);
    if (!is_served || reply->type != RESP_ERROR) {
        resp_value_free(reply);
        return is_served;
    }
    w->n_at_node--;
    pthread_mutex_lock(&w->pool->mutex);
    finish(w, w->round[w->n_replied - 1], reply);
    pthread_mutex_unlock(&w->pool->mutex);
    return true;
}

/* If this process dies, its requests leave their queues. */
static void put_grace(struct lock_watcher *w, struct buf *out)
{
    char text[12];
    w->conn->lock_grace_ms = client_group_lock_grace_ms(w->leader_conn.group);
    snprintf(text, sizeof text, "%u", w->conn->lock_grace_ms);
    leader_conn_encode(out, 3, (const char *const[]){"CLIENT", "LOCKGRACE", text}, NULL);
    w->awaits_grace_reply = true;
}

static bool send_round(struct lock_watcher *w)
{
    struct buf out = {0};
    w->n_sent = w->n_replied = 0;
    if (w->conn->lock_grace_ms == 0)
        put_grace(w, &out);
    pthread_mutex_lock(&w->pool->mutex);
    for (; w->unsent != NULL && w->n_sent < ROUND_WATCHES_MAX; w->unsent = TAILQ_NEXT(w->unsent, link)) {
        const struct client_request *args = &w->unsent->job.args;
        const char *const argv[] = {"LOCK", "WATCH", args->argv[0], args->argv[1], "END"};
        const size_t lens[] = {strlen("LOCK"), strlen("WATCH"), args->lens[0], args->lens[1], strlen("END")};
        leader_conn_encode(&out, watches_hold(w->unsent) ? 5 : 4, argv, lens);
        w->unsent->watch.slot = w->n_sent;
        w->round[w->n_sent++] = w->unsent;
    }
    pthread_mutex_unlock(&w->pool->mutex);
    w->n_at_node += w->n_sent;
    bool is_sent = !out.failed && (out.len == 0 || channel_write(&w->conn->channel, out.text, out.len) == 0);
    buf_release(&out);
    return is_sent;
}

/* Waits once, for messages, replies, a new watch or a move of the heartbeat. False: the connection has failed. */
static bool listen_once(struct lock_watcher *w, int moves_fd)
{
    struct channel *channel = &w->conn->channel;
    struct pollfd fds[3] = {channel_pollfd(channel), {.fd = moves_fd, .events = POLLIN}};
    w->is_listening = w->n_replied == w->n_sent;
    channel_poll(fds, 2, channel_now_ms() + EXPIRE_EVERY_MS);
    w->is_listening = false;
    bool is_open = channel_advance(channel, fds[0].revents) == 0;
    for (struct resp_value *v; channel_take(channel, &v) == 0;) {
        if (v == NULL)
            return is_open;
        if (!take_message(w, v) && !take_reply(w, v))
            break;
    }
    return false;
}

/* Returns 0, or an enum client_err. If the heartbeat's node is out of reach, the watcher tries it again later. */
static int connect_to_home(struct lock_watcher *w)
{
    struct leader_conn *s = &w->leader_conn;
    struct exchange x = {.kind = EXCHANGE_AT_NODE, .deadline_ms = channel_now_ms() + EXPIRE_EVERY_MS};
    exchange_begin(&x, s);
    if (s->home >= 0 && node_list_is_trusted(&s->nodes, s->home))
        s->at = s->home;
    while (exchange_step(&x, s) == EXCHANGE_PENDING)
        ;
    exchange_end(&x, s);
    if (x.conn != NULL && s->home >= 0 && x.conn->node != s->home)
        node_list_shun(&s->nodes, s->home);
    w->conn = x.conn;
    w->n_at_node = w->n_sent = w->n_replied = 0;
    pthread_mutex_lock(&w->pool->mutex);
    w->unsent = TAILQ_FIRST(&w->tasks);
    pthread_mutex_unlock(&w->pool->mutex);
    if (x.rc != 0 && x.rc != CLIENT_EUNAVAILABLE)
        channel_pause(RETRY_MS);
    return x.rc;
}

static void disconnect(struct lock_watcher *w)
{
    leader_conn_disconnect(&w->leader_conn);
    w->conn = NULL;
}

/* Runs without the mutex. Returns 0, or an enum client_err. */
static int serve(struct lock_watcher *w)
{
    struct leader_conn *s = &w->leader_conn;
    int moves_fd = node_list_count_usable(&s->nodes) > 1 ? client_group_moves_fd(s->group) : -1;
    client_group_update(s->group, s);
    if (w->conn != NULL && s->home >= 0 && s->home != w->conn->node && node_list_is_trusted(&s->nodes, s->home))
        disconnect(w);
    if (w->conn == NULL)
        return connect_to_home(w);
    if ((w->n_replied < w->n_sent || send_round(w)) && listen_once(w, moves_fd))
        return 0;
    node_list_shun(&s->nodes, s->at);
    s->at = (s->at + 1) % s->nodes.n;
    disconnect(w);
    channel_pause(RETRY_MS);
    return CLIENT_EUNAVAILABLE;
}

static bool is_needed(const struct lock_watcher *w)
{
    return w->index.n > 0 || channel_now_ms() < w->used_ms + IDLE_MS_MAX;
}

/* Runs without the mutex, while there is neither a connection nor a watch to send. */
static int rest(struct lock_watcher *w)
{
    struct pollfd wake;
    w->is_listening = true;
    channel_poll(&wake, 0, channel_now_ms() + YOUNG_MS);
    w->is_listening = false;
    return 0;
}

static void *watcher_main(void *arg)
{
    struct lock_watcher *w = self = arg;
    struct client_pool *p = w->pool;
    channel_on_signal(should_end);
    pthread_mutex_lock(&p->mutex);
    for (int64_t expire_ms = 0; !p->is_stopping && is_needed(w);) {
        if (channel_now_ms() >= expire_ms) {
            expire(w);
            expire_ms = channel_now_ms() + EXPIRE_EVERY_MS;
        }
        if (w->n_at_node > 2 * w->index.n + DROPPED_MAX) /* Watches end only with their connection. */
            disconnect(w);
        promote_young(w);
        bool has_work = w->conn != nullptr || !TAILQ_EMPTY(&w->tasks);
        pthread_mutex_unlock(&p->mutex);
        int rc = has_work ? serve(w) : rest(w);
        pthread_mutex_lock(&p->mutex);
        while (rc == CLIENT_EDENIED && !TAILQ_EMPTY(&w->tasks))
            fail(w, TAILQ_FIRST(&w->tasks), rc, w->leader_conn.message);
    }
    disconnect(w);
    waker_close(&w->waker);
    w->is_running = false;
    pthread_cond_broadcast(&p->changed);
    pthread_mutex_unlock(&p->mutex);
    return NULL;
}

/* ---- The pool's side ---- */

static struct lock_watcher *watcher_new(struct client_pool *p, struct client_group *group)
{
    struct lock_watcher *w = calloc(1, sizeof *w);
    if (w == NULL)
        return NULL;
    w->pool = p;
    w->waker = WAKER_CLOSED;
    thread_init(&w->thread);
    TAILQ_INIT(&w->tasks);
    TAILQ_INIT(&w->young);
    leader_conn_init(&w->leader_conn, group);
    w->leader_conn.nodes.allows_learned = true;
    return w;
}

/* Returns 0 or an errno value. */
static int start(struct lock_watcher *w)
{
    thread_release(&w->thread); /* Joins the previous thread, which no longer needs the mutex. */
    thread_init(&w->thread);
    int error = waker_open(&w->waker);
    w->is_running = error == 0 && thread_start(&w->thread, watcher_main, w);
    return error != 0 || w->is_running ? error : EAGAIN;
}

void lock_watcher_add(struct client_pool *p, struct client_task *task)
{
    if (p->watcher == NULL)
        p->watcher = watcher_new(p, task->queue->client->group);
    struct lock_watcher *w = p->watcher;
    int error = w == NULL || !hashtable_reserve(&w->index) ? ENOMEM : w->is_running ? 0 : start(w);
    if (error != 0) {
        client_task_fail_to_start(task, error);
        client_task_complete(task);
        return;
    }
    LIST_INSERT_HEAD(&task->queue->watches, task, watch.in_queue);
    hashtable_add(&w->index, &task->watch.in_index, hash_of_watch(argument(task, 0), argument(task, 1)));
    task->watch.is_young = watches_hold(task);
    if (task->watch.is_young)
        TAILQ_INSERT_TAIL(&w->young, task, link);
    else
        add_unsent(w, task);
}

void lock_watcher_abort(struct lock_watcher *w, struct client_queue *q)
{
    while (!LIST_EMPTY(&q->watches))
        fail(w, LIST_FIRST(&q->watches), CLIENT_EUNAVAILABLE, "the wait has ended: the client was closed");
}

void lock_watcher_close(struct lock_watcher *w)
{
    if (w == NULL)
        return;
    while (!TAILQ_EMPTY(&w->tasks))
        lock_watcher_abort(w, TAILQ_FIRST(&w->tasks)->queue);
    while (!TAILQ_EMPTY(&w->young))
        lock_watcher_abort(w, TAILQ_FIRST(&w->young)->queue);
    waker_wake(&w->waker);
    while (w->is_running)
        pthread_cond_wait(&w->pool->changed, &w->pool->mutex);
    thread_release(&w->thread);
    waker_close(&w->waker);
    leader_conn_release(&w->leader_conn);
    hashtable_release(&w->index);
    free(w);
}
