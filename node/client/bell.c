/* bell.c - a waker and two lists of IDs: one that collects, and one that the owner is reading. */
#include "node/client/bell.h"
#include "node/client/waker.h"
#include "store/base/buf.h"
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdlib.h>
#include <unistd.h>

struct ids {
    uint32_t *all;
    size_t n, cap;
};

struct bell {
    _Atomic size_t n_references;
    pid_t pid;
    struct ids taken;

    pthread_mutex_t mutex; /* Protects the fields below. */
    struct waker waker;
    struct ids rung;
};

int bell_open(struct bell **ret)
{
    struct bell *b = malloc(sizeof *b);
    if (b == NULL)
        return ENOMEM;
    *b = (struct bell){.n_references = 1, .pid = getpid(), .mutex = PTHREAD_MUTEX_INITIALIZER, .waker = WAKER_CLOSED};
    int error = waker_open(&b->waker);
    if (error == 0)
        *ret = b;
    else
        free(b);
    return error;
}

/* A forked child shares the socket with its parent, so each would receive the other's wakeups. The new socket gets the
 * old number if possible, because an event loop may remember it. The parent may have been changing the list. */
static void check_process(struct bell *b)
{
    if (b->pid == getpid())
        return;
    int old_fd = waker_is_intact(&b->waker) ? b->waker.fd : -1;
    b->pid = getpid();
    b->rung = (struct ids){0};
    pthread_mutex_init(&b->mutex, NULL);
    waker_close(&b->waker);
    if (waker_open(&b->waker) != 0 || old_fd < 0 || b->waker.fd == old_fd)
        return;
    int fresh = b->waker.fd;
    b->waker.fd = fcntl(fresh, F_DUPFD_CLOEXEC, old_fd);
    close(fresh);
}

struct bell *bell_share(struct bell *b)
{
    if (b != NULL) {
        check_process(b);
        b->n_references++;
    }
    return b;
}

void bell_close(struct bell *b)
{
    if (b == NULL || --b->n_references > 0)
        return;
    waker_close(&b->waker);
    if (b->pid == getpid())
        free(b->rung.all);
    free(b->taken.all);
    free(b);
}

int bell_fd(struct bell *b)
{
    check_process(b);
    pthread_mutex_lock(&b->mutex);
    if (!waker_is_intact(&b->waker) && waker_open(&b->waker) == 0 && b->rung.n > 0)
        waker_wake(&b->waker);
    pthread_mutex_unlock(&b->mutex);
    return b->waker.fd;
}

void bell_ring(struct bell *b, uint32_t id)
{
    pthread_mutex_lock(&b->mutex);
    if (b->rung.n == 0)
        waker_wake(&b->waker);
    if (vec_reserve(&b->rung.all, &b->rung.cap, b->rung.n + 1))
        b->rung.all[b->rung.n++] = id;
    pthread_mutex_unlock(&b->mutex);
}

const uint32_t *bell_take(struct bell *b, size_t *ret_n)
{
    check_process(b);
    pthread_mutex_lock(&b->mutex);
    struct ids rung = b->rung;
    waker_reset(&b->waker);
    b->rung = (struct ids){b->taken.all, 0, b->taken.cap};
    pthread_mutex_unlock(&b->mutex);
    b->taken = rung;
    *ret_n = rung.n;
    return rung.all;
}

int bell_listen(struct bell *b, uint16_t *ret_port)
{
    check_process(b);
    pthread_mutex_lock(&b->mutex);
    int error = waker_listen(&b->waker, ret_port);
    pthread_mutex_unlock(&b->mutex);
    return error;
}

bool bell_accept(struct bell *b, const char *secret, size_t len)
{
    pthread_mutex_lock(&b->mutex);
    bool is_connected = waker_accept(&b->waker, secret, len);
    pthread_mutex_unlock(&b->mutex);
    return is_connected;
}
