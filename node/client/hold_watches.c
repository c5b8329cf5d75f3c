/* hold_watches.c - each watch is a task of the lock watcher. */
#include "node/client/hold_watches.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

struct hold_watch {
    struct hashtable_link by_token;
    uint64_t token;
    struct client_task *task;
};

static struct hold_watch *watch_of(struct hashtable_link *link)
{
    return hashtable_entry(link, struct hold_watch, by_token);
}

/* A forked child leaks the watches, because the parent's thread may have been changing their tasks. */
static void check_process(struct hold_watches *w)
{
    pid_t pid = getpid();
    if (w->pid != pid)
        *w = (struct hold_watches){.pid = pid};
}

static struct hold_watch *find(const struct hold_watches *w, uint64_t token)
{
    struct hashtable_link *x = hashtable_first(&w->by_token, hash_of_number(token));
    while (x != nullptr && watch_of(x)->token != token)
        x = hashtable_next(x);
    return watch_of(x);
}

static void forget(struct hold_watches *w, struct hold_watch *x)
{
    hashtable_remove(&w->by_token, &x->by_token);
    free(x);
}

void hold_watches_add(struct hold_watches *w, struct client_queue *q, struct bytes name, uint64_t token)
{
    char digits[24];
    const char *const argv[] = {(const char *)name.base, digits};
    const size_t lens[] = {name.len, (size_t)snprintf(digits, sizeof digits, "%" PRIu64, token)};
    const struct client_job job = {.kind = CLIENT_JOB_WATCH_HOLD, .args = {2, argv, lens}};
    check_process(w);
    struct hold_watch *x = find(w, token) == nullptr && hashtable_reserve(&w->by_token) ? malloc(sizeof *x) : nullptr;
    if (x == nullptr)
        return;
    *x = (struct hold_watch){.token = token, .task = client_queue_submit(q, &job, nullptr, 0)};
    if (x->task != nullptr)
        hashtable_add(&w->by_token, &x->by_token, hash_of_number(token));
    else
        free(x);
}

void hold_watches_remove(struct hold_watches *w, uint64_t token)
{
    check_process(w);
    struct hold_watch *x = find(w, token);
    if (x == nullptr)
        return;
    client_task_cancel(x->task);
    forget(w, x);
}

/* Frees a task that is done. False: the watch has failed, which says nothing about the hold. */
static bool reports_end(struct client_task *task)
{
    struct client_result result;
    client_task_finish(task, &result);
    bool has_ended = result.reply != nullptr && result.reply->type == RESP_ARRAY;
    resp_value_free(result.reply);
    return has_ended;
}

size_t hold_watches_take_ended(struct hold_watches *w, uint64_t ret[static HOLD_WATCHES_ENDED_MAX])
{
    size_t n = 0;
    check_process(w);
    for (size_t i = 0; i < w->by_token.cap; i++)
        for (struct hold_watch *x = watch_of(w->by_token.list[i]), *next; x != nullptr; x = next) {
            next = watch_of(x->by_token.next);
            if (n == HOLD_WATCHES_ENDED_MAX || !client_task_is_done(x->task))
                continue;
            if (reports_end(x->task))
                ret[n++] = x->token;
            forget(w, x);
        }
    return n;
}

void hold_watches_release(struct hold_watches *w)
{
    check_process(w);
    for (size_t i = 0; i < w->by_token.cap; i++)
        while (w->by_token.list[i] != nullptr)
            hold_watches_remove(w, watch_of(w->by_token.list[i])->token);
    hashtable_release(&w->by_token);
}
