/* client_thread.c - a queue, and a thread that makes blocking calls.
 * The channel calls should_end() at least four times a second while it waits, and at once when wake_fd is readable.
 * That function interrupts a cancelled task, and fails queued tasks whose timeout has expired.
 * Invariants: wake_fd is readable only while the running task is interrupted. A task that is not done belongs to a
 * live client_thread. The thread's lock is taken before a task's mutex. */
#include "node/client/client_thread.h"
#include "node/client/channel.h"
#include "node/client/descriptor.h"
#include "store/base/clock.h"
#include "store/base/thread.h"
#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/queue.h>
#include <unistd.h>

struct client_task {
    TAILQ_ENTRY(client_task) link;
    struct client_thread *owner;
    struct client_job job; /* Its arguments follow this struct, in the same allocation. */
    int64_t submitted_ms;
    int done_fd;
    bool is_cancelled; /* Under the thread's lock. The thread frees the task. */
    struct client_result result;

    pthread_mutex_t mutex; /* Makes is_done and done_fd change together, even after the thread is closed. */
    bool is_done;
};

struct client_thread {
    struct client *client;
    pid_t pid;   /* The process that the fields below belong to. */
    int wake_fd; /* An eventfd; -1 while there is no thread. */

    struct thread thread; /* Its lock protects the fields below. */
    TAILQ_HEAD(, client_task) queue;
    int64_t expiry_ms; /* No queued task times out before this. */
    struct client_task *running;
    bool is_interrupted; /* The running task must end. */
};

static _Thread_local struct client_thread *self;

/* ---- Tasks ---- */

static struct client_task *task_new(const struct client_job *job, int64_t now_ms)
{
    size_t n = (size_t)job->args.argc, bytes = n * (sizeof(char *) + sizeof(size_t));
    for (size_t i = 0; i < n; i++)
        bytes += job->args.lens[i];
    struct client_task *task = malloc(sizeof *task + bytes);
    if (task == NULL)
        return NULL;
    const char **argv = (const char **)(task + 1);
    size_t *lens = (size_t *)(argv + n);
    char *text = (char *)(lens + n);
    for (size_t i = 0; i < n; i++) {
        lens[i] = job->args.lens[i];
        argv[i] = memcpy(text, job->args.argv[i], lens[i]);
        text += lens[i];
    }
    *task = (struct client_task){.job = *job, .submitted_ms = now_ms, .mutex = PTHREAD_MUTEX_INITIALIZER};
    task->job.args = (struct client_request){job->args.argc, argv, lens};
    return task;
}

static void task_free(struct client_task *task)
{
    resp_value_free(task->result.reply);
    pthread_mutex_destroy(&task->mutex);
    free(task);
}

static int64_t task_expiry_ms(const struct client_task *task)
{
    return task->submitted_ms + client_job_timeout_ms(&task->job);
}

/* The owner may free the task as soon as this function returns. */
static void task_complete(struct client_task *task)
{
    pthread_mutex_lock(&task->mutex);
    task->is_done = true;
    eventfd_write(task->done_fd, 1);
    pthread_mutex_unlock(&task->mutex);
}

/* ---- The thread. Except for should_end() and thread_main(), these functions are called under the lock. ---- */

static void expire_queued(struct client_thread *t)
{
    int64_t now_ms = client_clock_ms(t->client);
    if (now_ms < t->expiry_ms)
        return;
    t->expiry_ms = INT64_MAX;
    for (struct client_task *task = TAILQ_FIRST(&t->queue), *next; task != NULL; task = next) {
        next = TAILQ_NEXT(task, link);
        if (task_expiry_ms(task) <= now_ms) {
            TAILQ_REMOVE(&t->queue, task, link);
            client_job_time_out(&task->job, client_message(t->client), &task->result);
            task_complete(task);
        } else if (task_expiry_ms(task) < t->expiry_ms) {
            t->expiry_ms = task_expiry_ms(task);
        }
    }
}

static bool should_end(void)
{
    thread_lock(&self->thread);
    expire_queued(self);
    bool is_interrupted = self->is_interrupted;
    thread_unlock(&self->thread);
    if (is_interrupted)
        client_interrupt(self->client);
    return is_interrupted;
}

/* Closing a session is never interrupted. It takes a second at most, and the locks would stay until the TTL. */
static void interrupt_running(struct client_thread *t)
{
    if (t->running == NULL || t->running->job.kind == CLIENT_JOB_END_SESSION)
        return;
    t->is_interrupted = true;
    eventfd_write(t->wake_fd, 1);
}

static void fail_as_stopped(struct client_task *task, int rc)
{
    client_result_fail(&task->result, rc,
                       rc == CLIENT_EUNKNOWN ? "the outcome is unknown: the client was closed before the reply arrived"
                                             : "the request was not executed: the client was closed");
}

static void end_running(struct client_thread *t)
{
    struct client_task *task = t->running;
    int rc = task->result.rc;
    if (t->is_interrupted) {
        eventfd_read(t->wake_fd, &(eventfd_t){0});
        client_resume(t->client);
        if (rc == CLIENT_EUNKNOWN || rc == CLIENT_EUNAVAILABLE)
            fail_as_stopped(task, rc);
    }
    t->is_interrupted = false;
    t->running = NULL;
    if (task->is_cancelled)
        task_free(task);
    else
        task_complete(task);
}

static void run_first(struct client_thread *t)
{
    struct client_task *task = TAILQ_FIRST(&t->queue);
    TAILQ_REMOVE(&t->queue, task, link);
    t->running = task;
    task->job.delay_ms = client_elapsed_ms(t->client, task->submitted_ms);
    thread_unlock(&t->thread);
    client_job_run(&task->job, t->client, &task->result);
    thread_lock(&t->thread);
    end_running(t);
}

static void *thread_main(void *arg)
{
    struct client_thread *t = self = arg;
    channel_on_signal(should_end);
    channel_wake_on(t->wake_fd);
    thread_lock(&t->thread);
    while (!t->thread.stopping) {
        expire_queued(t);
        if (TAILQ_EMPTY(&t->queue)) {
            thread_wake(&t->thread); /* For client_thread_wait_idle(). */
            thread_wait(&t->thread);
        } else {
            run_first(t);
        }
    }
    thread_unlock(&t->thread);
    return NULL;
}

/* ---- The owner ---- */

/* Sets up the state without a thread. */
static void reset(struct client_thread *t)
{
    if (t->wake_fd >= 0)
        close(t->wake_fd);
    *t = (struct client_thread){.client = t->client, .pid = getpid(), .wake_fd = -1, .expiry_ms = INT64_MAX};
    thread_init(&t->thread);
    TAILQ_INIT(&t->queue);
}

/* A forked child leaks the tasks, because the parent's thread may have been changing them. */
static void check_process(struct client_thread *t)
{
    if (t->pid != getpid())
        reset(t);
}

struct client_thread *client_thread_open(struct client *c)
{
    struct client_thread *t = malloc(sizeof *t);
    if (t == NULL)
        return NULL;
    t->client = c;
    t->wake_fd = -1;
    reset(t);
    return t;
}

static int start(struct client_thread *t)
{
    if (t->wake_fd < 0)
        t->wake_fd = descriptor_open_event();
    if (t->wake_fd < 0)
        return errno;
    client_share(t->client);
    return thread_start(&t->thread, thread_main, t) ? 0 : EAGAIN;
}

void client_thread_stop(struct client_thread *t)
{
    if (t == NULL)
        return;
    check_process(t);
    thread_lock(&t->thread);
    for (struct client_task *task = TAILQ_FIRST(&t->queue), *next; task != NULL; task = next) {
        next = TAILQ_NEXT(task, link);
        fail_as_stopped(task, CLIENT_EUNAVAILABLE);
        task_complete(task);
    }
    TAILQ_INIT(&t->queue);
    interrupt_running(t);
    thread_unlock(&t->thread);
    thread_release(&t->thread);
    reset(t);
}

void client_thread_close(struct client_thread *t)
{
    if (t == NULL)
        return;
    client_thread_stop(t);
    thread_release(&t->thread);
    free(t);
}

bool client_thread_is_running(const struct client_thread *t)
{
    return t != NULL && t->thread.running;
}

static bool is_idle(const struct client_thread *t)
{
    return t->running == NULL && TAILQ_EMPTY(&t->queue);
}

bool client_thread_wait_idle(struct client_thread *t, unsigned ms)
{
    uint64_t until_ms = clock_monotonic_ms() + ms;
    check_process(t);
    thread_lock(&t->thread);
    while (!is_idle(t) && thread_wait_until(&t->thread, until_ms))
        ;
    bool idle = is_idle(t);
    thread_unlock(&t->thread);
    return idle;
}

int client_thread_submit(struct client_thread *t, const struct client_job *job, int done_fd, struct client_task **ret)
{
    check_process(t);
    int error = t->thread.running ? 0 : start(t);
    if (error != 0)
        return error;
    struct client_task *task = task_new(job, client_clock_ms(t->client));
    if (task == NULL)
        return ENOMEM;
    task->owner = t;
    task->done_fd = done_fd;
    thread_lock(&t->thread);
    TAILQ_INSERT_TAIL(&t->queue, task, link);
    if (task_expiry_ms(task) < t->expiry_ms)
        t->expiry_ms = task_expiry_ms(task);
    thread_wake(&t->thread);
    thread_unlock(&t->thread);
    *ret = task;
    return 0;
}

bool client_task_is_done(struct client_task *task)
{
    pthread_mutex_lock(&task->mutex);
    bool is_done = task->is_done;
    pthread_mutex_unlock(&task->mutex);
    return is_done;
}

void client_task_finish(struct client_task *task, struct client_result *ret)
{
    assert(task->is_done);
    *ret = task->result;
    task->result.reply = NULL;
    task_free(task);
}

/* Returns false if the task is running, and so cannot be freed yet. */
static bool withdraw(struct client_thread *t, struct client_task *task)
{
    thread_lock(&t->thread);
    bool is_running = t->running == task;
    if (is_running) {
        task->is_cancelled = true;
        interrupt_running(t);
    } else if (!client_task_is_done(task)) {
        TAILQ_REMOVE(&t->queue, task, link);
    }
    thread_unlock(&t->thread);
    return !is_running;
}

void client_task_cancel(struct client_task *task)
{
    if (client_task_is_done(task) || withdraw(task->owner, task))
        task_free(task);
}
