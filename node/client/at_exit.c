/* at_exit.c - a list of clients and an atexit() handler.
 * Invariant: the list is accessed only under the mutex, which fork() waits for. */
#include "node/client/at_exit.h"
#include <openssl/crypto.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

struct at_exit {
    struct at_exit *next, **link; /* `link` is the pointer that points to this entry. */
    struct client *client;
    struct client_queue *queue;
    struct client_task *closing;
    _Atomic pthread_t thread; /* The last thread that used the client. */
};

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static struct at_exit *entries;

static void lock(void)
{
    pthread_mutex_lock(&mutex);
}

static void unlock(void)
{
    pthread_mutex_unlock(&mutex);
}

static bool needs_closing(const struct at_exit *entry)
{
    return pthread_equal(entry->thread, pthread_self()) &&
           ((entry->queue != NULL && client_queue_has_threads(entry->queue)) || client_session(entry->client) != 0);
}

static struct at_exit *next_entry(void)
{
    lock();
    struct at_exit *entry = entries;
    while (entry != NULL && !needs_closing(entry))
        entry = entry->next;
    unlock();
    return entry;
}

static bool is_pooled(const struct at_exit *entry)
{
    return entry->queue != NULL && !client_is_prepared(entry->client) && needs_closing(entry);
}

/* Thousands of coroutines may have sessions. Their pool closes those in pipelines, once their requests have ended. */
static void close_pooled_sessions(void)
{
    const struct client_job job = {.kind = CLIENT_JOB_END_SESSION};
    lock();
    for (struct at_exit *entry = entries; entry != NULL; entry = entry->next)
        if (is_pooled(entry))
            client_queue_stop_pool(entry->queue);
    for (struct at_exit *entry = entries; entry != NULL; entry = entry->next)
        if (is_pooled(entry))
            entry->closing = client_queue_submit(entry->queue, &job, NULL, 0);
    for (struct at_exit *entry = entries; entry != NULL; entry = entry->next)
        if (entry->closing != NULL) {
            client_queue_wait_idle(entry->queue, CLIENT_TIMEOUT_MS_DEFAULT);
            client_task_cancel(entry->closing);
        }
    unlock();
}

static void close_sessions(void)
{
    if (next_entry() == NULL)
        return;
    fflush(NULL); /* exit() flushes only after this handler, and the next holder must see what was written. */
    close_pooled_sessions();
    for (struct at_exit *entry = next_entry(); entry != NULL; entry = next_entry()) {
        if (entry->queue != NULL)
            client_queue_stop_pool(entry->queue);
        client_abandon_call(entry->client); /* A signal handler may be exiting in the middle of one. */
        client_leave_session(entry->client);
    }
}

/* Exit handlers run in reverse order. OpenSSL is initialized first, so that it is still usable in our handler. */
static void install(void)
{
    OPENSSL_init_crypto(OPENSSL_INIT_LOAD_CRYPTO_STRINGS, NULL);
    pthread_atfork(lock, unlock, unlock);
    atexit(close_sessions); /* If this fails, sessions end by their TTL. */
}

struct at_exit *at_exit_add(struct client *client, struct client_queue *queue)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    struct at_exit *entry = calloc(1, sizeof *entry);
    if (entry == NULL)
        return NULL;
    pthread_once(&once, install);
    entry->client = client;
    entry->queue = queue;
    at_exit_claim(entry);
    lock();
    entry->next = entries;
    entry->link = &entries;
    if (entries != NULL)
        entries->link = &entry->next;
    entries = entry;
    unlock();
    return entry;
}

void at_exit_claim(struct at_exit *entry)
{
    entry->thread = pthread_self();
}

void at_exit_remove(struct at_exit *entry)
{
    if (entry == NULL)
        return;
    lock();
    *entry->link = entry->next;
    if (entry->next != NULL)
        entry->next->link = entry->link;
    unlock();
    free(entry);
}
