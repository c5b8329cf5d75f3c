/* lock_watcher.c - the thread sends new watches in rounds, and listens for their messages between the rounds. Once a
 * second it probes its node with a read that needs a quorum. A new connection gets all watches again.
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
#define PROBE_EVERY_MS 1000
#define REPLY_MS_MAX 1500
#define RETRY_MS 50
#define IDLE_MS_MAX 5000
#define DROPPED_MAX 1024 /* The node may keep this many dropped watches, and one more for each that is pending. */

struct lock_watcher {
    struct client_pool *pool;
    struct thread thread;
    struct waker waker;
    bool is_running;
    TAILQ_HEAD(, client_task) tasks; /* Oldest first. */
    struct hashtable index;          /* The same tasks, by name and token. */
    struct client_task *unsent;
    struct client_task *round[ROUND_WATCHES_MAX]; /* NULL where a task has left. */
    int64_t used_ms;                              /* When a task last left. */

    struct leader_conn leader_conn;
    size_t n_at_node; /* Watches that the node has accepted, and has not reported on. */
    bool is_listening;
    int64_t probe_ms;
};

static _Thread_local struct lock_watcher *self;

/* ---- The watches ---- */

static struct bytes argument(const struct client_task *task, int i)
{
    return bytes_at(task->job.args.argv[i], task->job.args.lens[i]);
}

static uint64_t hash_of_watch(struct bytes name, struct bytes token)
{
    return hash_of(name) ^ hash_of_number(hash_of(token));
}

static struct client_task *find(const struct lock_watcher *w, struct bytes name, struct bytes token)
{
    for (struct hashtable_link *x = hashtable_first(&w->index, hash_of_watch(name, token)); x != NULL;
         x = hashtable_next(x)) {
        struct client_task *task = hashtable_entry(x, struct client_task, watch.in_index);
        if (bytes_equal(argument(task, 0), name) && bytes_equal(argument(task, 1), token))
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
    TAILQ_REMOVE(&w->tasks, task, link);
    LIST_REMOVE(task, watch.in_queue);
    hashtable_remove(&w->index, &task->watch.in_index);
    w->used_ms = channel_now_ms();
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
        if (now_ms - task->submitted_ms >= (int64_t)task->job.wait_ms + client_job_timeout_ms(&task->job))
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

/* A message is ["lock", name, token, state, granted]. */
static bool take_message(struct resp_value *v)
{
    struct lock_watcher *w = self;
    char token[24];
    if (v->type != RESP_ARRAY || v->n < 5 || !bytes_is_word(bytes_at(v->parts[0].bytes, v->parts[0].len), "lock"))
        return false;
    snprintf(token, sizeof token, "%" PRId64, v->parts[2].n);
    w->n_at_node--;
    pthread_mutex_lock(&w->pool->mutex);
    finish(w, find(w, bytes_at(v->parts[1].bytes, v->parts[1].len), bytes_of_text(token)), v);
    pthread_mutex_unlock(&w->pool->mutex);
    return true;
}

static size_t begin_round(struct lock_watcher *w, struct buf *out)
{
    struct channel *channel = &w->leader_conn.channel;
    size_t n = 0;
    pthread_mutex_lock(&w->pool->mutex);
    if (channel->take_message == NULL) { /* The connection is new. */
        channel->take_message = take_message;
        w->unsent = TAILQ_FIRST(&w->tasks);
        w->n_at_node = 0;
    }
    for (; w->unsent != NULL && n < ROUND_WATCHES_MAX; w->unsent = TAILQ_NEXT(w->unsent, link)) {
        const struct client_request *args = &w->unsent->job.args;
        leader_conn_encode(out, 4, (const char *const[]){"LOCK", "WATCH", args->argv[0], args->argv[1]},
                           (const size_t[]){strlen("LOCK"), strlen("WATCH"), args->lens[0], args->lens[1]});
        w->unsent->watch.slot = n;
        w->round[n++] = w->unsent;
    }
    pthread_mutex_unlock(&w->pool->mutex);
    w->n_at_node += n;
    return n;
}

/* Is this an error that another node, or another login, may not give? An older node does not know LOCK WATCH. */
static bool needs_new_connection(const struct resp_value *reply)
{
    return leader_conn_reply_is(reply, "ERR unknown") || leader_conn_reply_is(reply, "NOAUTH") ||
           (call_judge(reply, &(struct call){0}) == ATTEMPT_LATER && !leader_conn_reply_is(reply, "OVERLOADED"));
}

/* Any other error is the result of its watch. */
static bool receive_reply(struct lock_watcher *w, size_t slot)
{
    struct resp_value *reply = NULL;
    bool is_served = channel_receive(&w->leader_conn.channel, channel_now_ms() + REPLY_MS_MAX, &reply) == 0 &&
                     !needs_new_connection(reply);
    if (!is_served || reply->type != RESP_ERROR) {
        resp_value_free(reply);
        return is_served;
    }
    w->n_at_node--;
    pthread_mutex_lock(&w->pool->mutex);
    finish(w, w->round[slot], reply);
    pthread_mutex_unlock(&w->pool->mutex);
    return true;
}

static bool send_round(struct lock_watcher *w)
{
    struct buf out = {0};
    size_t n = begin_round(w, &out);
    bool is_served = !out.failed && (n == 0 || channel_send(&w->leader_conn.channel, out.text, out.len,
                                                            channel_now_ms() + REPLY_MS_MAX) == 0);
    buf_release(&out);
    for (size_t slot = 0; is_served && slot < n; slot++)
        is_served = receive_reply(w, slot);
    return is_served;
}

/* Receives messages until there is a watch to send, or the next probe is due. */
static bool await_messages(struct lock_watcher *w)
{
    struct resp_value *unexpected = NULL;
    w->is_listening = true;
    int rc = channel_receive(&w->leader_conn.channel, w->probe_ms, &unexpected);
    w->is_listening = false;
    resp_value_free(unexpected);
    return rc == CHANNEL_EDEADLINE;
}

/* See pulse.c for the choice of the command. */
static bool probe(struct leader_conn *s)
{
    static const char *const request[] = {"DBSIZE"};
    struct resp_value *reply = NULL;
    bool is_served = leader_conn_ask(s, s->at, &s->channel, 1, request, channel_now_ms() + REPLY_MS_MAX, &reply) == 0 &&
                     !needs_new_connection(reply);
    if (is_served && reply->type != RESP_ERROR)
        leader_conn_served(s);
    resp_value_free(reply);
    return is_served;
}

/* Runs without the mutex. Returns 0, or an enum client_err. */
static int serve(struct lock_watcher *w, bool is_probe_due)
{
    struct leader_conn *s = &w->leader_conn;
    int rc = leader_conn_open(s, channel_now_ms() + CLIENT_TIMEOUT_MS_DEFAULT);
    if (rc == 0 && send_round(w) && (!is_probe_due || probe(s)) && await_messages(w))
        return 0;
    leader_conn_move_on(s, true);
    channel_pause(RETRY_MS);
    return rc != 0 ? rc : CLIENT_EUNAVAILABLE;
}

static bool is_needed(const struct lock_watcher *w)
{
    return w->index.n > 0 || (channel_is_open(&w->leader_conn.channel) && channel_now_ms() < w->used_ms + IDLE_MS_MAX);
}

static void *watcher_main(void *arg)
{
    struct lock_watcher *w = self = arg;
    struct client_pool *p = w->pool;
    channel_on_signal(should_end);
    pthread_mutex_lock(&p->mutex);
    w->probe_ms = channel_now_ms() + PROBE_EVERY_MS;
    while (!p->is_stopping && is_needed(w)) {
        bool is_probe_due = channel_now_ms() >= w->probe_ms;
        if (is_probe_due) {
            expire(w);
            w->probe_ms = channel_now_ms() + PROBE_EVERY_MS;
        }
        if (w->n_at_node > 2 * w->index.n + DROPPED_MAX) /* Watches end only with their connection. */
            channel_close(&w->leader_conn.channel);
        pthread_mutex_unlock(&p->mutex);
        int rc = serve(w, is_probe_due);
        pthread_mutex_lock(&p->mutex);
        while (rc == CLIENT_EDENIED && !TAILQ_EMPTY(&w->tasks))
            fail(w, TAILQ_FIRST(&w->tasks), rc, w->leader_conn.message);
    }
    channel_close(&w->leader_conn.channel);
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
    TAILQ_INSERT_TAIL(&w->tasks, task, link);
    LIST_INSERT_HEAD(&task->queue->watches, task, watch.in_queue);
    hashtable_add(&w->index, &task->watch.in_index, hash_of_watch(argument(task, 0), argument(task, 1)));
    if (w->unsent == NULL) {
        w->unsent = task;
        waker_wake(&w->waker);
    }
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
    waker_wake(&w->waker);
    while (w->is_running)
        pthread_cond_wait(&w->pool->changed, &w->pool->mutex);
    thread_release(&w->thread);
    waker_close(&w->waker);
    leader_conn_release(&w->leader_conn);
    hashtable_release(&w->index);
    free(w);
}
