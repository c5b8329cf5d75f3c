/* cipher.c - OpenSSL has locks for the whole process. One that the keepalive thread held at a fork() would stay locked
 * in the child for ever: so fork() waits until no thread is inside. None waits for the network there. */
#include "node/client/cipher.h"
#include <pthread.h>
#include <stdio.h>

static pthread_rwlock_t inside = PTHREAD_RWLOCK_WRITER_NONRECURSIVE_INITIALIZER_NP;

static void before_fork(void)
{
    pthread_rwlock_wrlock(&inside);
}

static void leave(void)
{
    pthread_rwlock_unlock(&inside);
}

static void in_child(void)
{
    inside = (pthread_rwlock_t)PTHREAD_RWLOCK_WRITER_NONRECURSIVE_INITIALIZER_NP;
}

static void watch_forks(void)
{
    pthread_atfork(before_fork, leave, in_child);
}

static void enter(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, watch_forks);
    pthread_rwlock_rdlock(&inside);
}

struct tls_stream *cipher_open(const struct tls_files *files, struct tls_context **last_good, const char *host,
                               char why[TLS_WHY_MAX])
{
    static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER; /* Protects *last_good. */
    struct tls_context *fresh, *own = NULL, **current = last_good != NULL ? last_good : &own;
    snprintf(why, TLS_WHY_MAX, "out of memory");
    enter();
    int rc = tls_context_open(TLS_CLIENT, files, NULL, why, &fresh);
    pthread_mutex_lock(&mutex);
    if (rc == 0) {
        tls_context_close(*current);
        *current = fresh;
    }
    struct tls_stream *s = *current != NULL ? tls_stream_dial_host(*current, host) : NULL;
    pthread_mutex_unlock(&mutex);
    tls_context_close(own);
    leave();
    return s;
}

void cipher_forget(struct tls_context *last_good)
{
    if (last_good == NULL)
        return;
    enter();
    tls_context_close(last_good);
    leave();
}

void cipher_close(struct tls_stream *s)
{
    if (s == NULL)
        return;
    enter();
    tls_stream_close(s);
    leave();
}

int cipher_read(struct tls_stream *s, const char *bytes, size_t len, struct buf *to)
{
    long n = 0;
    enter();
    tls_stream_feed(s, bytes, len);
    while (buf_reserve(to, TLS_RECORD_BYTES) && (n = tls_stream_read(s, to->text + to->len, TLS_RECORD_BYTES)) > 0)
        to->len += (size_t)n;
    tls_stream_feed(s, NULL, 0);
    leave();
    return n < 0 ? (int)n : 0;
}

int cipher_write(struct tls_stream *s, const void *bytes, size_t len)
{
    enter();
    int rc = tls_stream_write(s, bytes, len);
    leave();
    return rc;
}
