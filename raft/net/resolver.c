/* resolver.c - a table of names, and a detached thread for each lookup in progress.
 * getaddrinfo() cannot be canceled, and takes 5 s for each dead name server. A thread pool would let slow names delay
 * other work, and joining the threads would delay the exit.
 * Invariants: the table is accessed only under the mutex; a name has at most one lookup, and stays in the table until
 * that lookup ends. */
#include "raft/net/resolver.h"
#include <errno.h>
#include <netdb.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define NAMES_MAX 256
#define HOST_BYTES_MAX 256
#define FIND_AGE_MS 100   /* A younger result needs no new lookup. */
#define PEEK_AGE_MS 30000 /* The same for resolver_peek(). */
#define REFRESH_MS 25     /* After this much of a lookup, the previous result is used. */
#define FALLBACK_MS 900   /* The C library waits at least 1 s for a name server. */
#define SETTLE_MS 100

struct name {
    char host[HOST_BYTES_MAX];
    int rc;                 /* RESOLVER_PENDING until the first result. 0 while there are addresses. */
    struct endpoints found; /* With port 0. */
    bool is_running;
    int64_t started_ms, ended_ms;
};

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t ended = PTHREAD_COND_INITIALIZER;
static struct name names[NAMES_MAX];
static unsigned n_names;

/* ---- Addresses ---- */

socklen_t endpoint_len(const union endpoint *e)
{
    return e->any.sa_family == AF_INET ? sizeof e->v4 : sizeof e->v6;
}

static bool contains(const struct endpoints *list, const union endpoint *e)
{
    for (unsigned i = 0; i < list->n; i++)
        if (memcmp(&list->all[i], e, endpoint_len(e)) == 0)
            return true;
    return false;
}

static unsigned count_common(const struct endpoints *a, const struct endpoints *b)
{
    unsigned n = 0;
    for (unsigned i = 0; i < a->n; i++)
        n += contains(b, &a->all[i]);
    return n;
}

int endpoint_try_bind(const union endpoint *e)
{
    int fd = socket(e->any.sa_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return errno;
    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
    int error = bind(fd, &e->any, endpoint_len(e)) == 0 ? 0 : errno;
    close(fd);
    return error;
}

bool endpoints_overlap(const struct endpoints *a, const struct endpoints *b)
{
    return count_common(a, b) > 0;
}

bool endpoint_is_loopback(const union endpoint *e)
{
    if (e->any.sa_family == AF_INET)
        return ntohl(e->v4.sin_addr.s_addr) >> IN_CLASSA_NSHIFT == IN_LOOPBACKNET;
    const struct in6_addr *a = &e->v6.sin6_addr;
    return IN6_IS_ADDR_LOOPBACK(a) || (IN6_IS_ADDR_V4MAPPED(a) && a->s6_addr[12] == IN_LOOPBACKNET);
}

void endpoint_set_port(union endpoint *e, const char *port)
{
    *(e->any.sa_family == AF_INET ? &e->v4.sin_port : &e->v6.sin6_port) = htons((uint16_t)atoi(port));
}

static int ask_system(const char *host, int flags, struct endpoints *ret)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_PASSIVE | flags};
    struct addrinfo *list;
    int rc = getaddrinfo(host[0] != '\0' ? host : NULL, "0", &hints, &list);
    if (rc != 0)
        return rc;
    ret->n = 0;
    for (const struct addrinfo *a = list; a != NULL && ret->n < RESOLVER_ENDPOINTS_MAX; a = a->ai_next) {
        union endpoint e = {.v6 = {0}};
        memcpy(&e, a->ai_addr, a->ai_addrlen);
        if (!contains(ret, &e))
            ret->all[ret->n++] = e;
    }
    freeaddrinfo(list);
    return 0;
}

bool resolver_is_numeric(const char *host)
{
    struct endpoints unused;
    return ask_system(host, AI_NUMERICHOST, &unused) == 0;
}

/* ---- Locking, fork() and exit() ---- */

static int64_t now_ms(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

static void wait_until(int64_t ms)
{
    pthread_cond_clockwait(&ended, &mutex, CLOCK_MONOTONIC, &(struct timespec){ms / 1000, ms % 1000 * 1000000});
}

static void unlock(void)
{
    pthread_mutex_unlock(&mutex);
}

/* A lookup first reads files, with locks and streams of the C library that neither fork() nor exit() respects. Both
 * therefore wait for young lookups. An older lookup is waiting for the network. */
static void lock_settled(void)
{
    pthread_mutex_lock(&mutex);
    for (unsigned i = 0; i < n_names; i++)
        while (names[i].is_running && now_ms() < names[i].started_ms + SETTLE_MS)
            wait_until(names[i].started_ms + SETTLE_MS);
}

static void before_exit(void)
{
    lock_settled();
    unlock();
}

static void in_child(void)
{
    for (unsigned i = 0; i < n_names; i++)
        names[i].is_running = false;
    pthread_cond_init(&ended, NULL);
    unlock();
}

static void install_handlers(void)
{
    pthread_atfork(lock_settled, unlock, in_child);
    atexit(before_exit);
}

static void lock(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, install_handlers);
    pthread_mutex_lock(&mutex);
}

/* ---- Lookups ---- */

/* A slow "no such name" proves nothing: it comes from a fallback name server, which may not know private names. */
static bool is_deleted(const struct name *name, int rc)
{
    return (rc == EAI_NONAME || rc == EAI_NODATA) && now_ms() - name->started_ms < FALLBACK_MS;
}

static void *look_up(void *arg)
{
    struct name *name = arg;
    struct endpoints found = {0};
    int rc = ask_system(name->host, 0, &found);
    lock();
    if (rc == 0 && (found.n != name->found.n || count_common(&found, &name->found) != found.n))
        name->found = found;
    if (is_deleted(name, rc))
        name->found.n = 0;
    name->rc = name->found.n > 0 ? 0 : rc;
    name->is_running = false;
    name->ended_ms = now_ms();
    pthread_cond_broadcast(&ended);
    unlock();
    return NULL;
}

/* A process that cannot start a thread does the lookup on the calling thread. */
static void start(struct name *name)
{
    pthread_t thread;
    sigset_t all, before;
    name->is_running = true;
    name->started_ms = now_ms();
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    int error = pthread_create(&thread, NULL, look_up, name);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (error == 0) {
        pthread_detach(thread);
        return;
    }
    unlock();
    look_up(name);
    lock();
}

/* A full table drops the name with the oldest result. NULL: every name has a lookup in progress. */
static struct name *find_or_add(const char *host)
{
    struct name *oldest = NULL;
    for (struct name *name = names; name < names + n_names; name++) {
        if (strcmp(name->host, host) == 0)
            return name;
        if (!name->is_running && (oldest == NULL || name->ended_ms < oldest->ended_ms))
            oldest = name;
    }
    struct name *added = n_names < NAMES_MAX ? &names[n_names++] : oldest;
    if (added != NULL) {
        *added = (struct name){.rc = RESOLVER_PENDING};
        strcpy(added->host, host);
    }
    return added;
}

struct query {
    unsigned age_ms, refresh_ms, wait_ms;
};

static int ask_table(const char *host, struct query q, struct endpoints *ret)
{
    int64_t deadline_ms = now_ms() + q.wait_ms;
    struct name *name = find_or_add(host);
    if (name != NULL && !name->is_running && (name->rc == RESOLVER_PENDING || now_ms() >= name->ended_ms + q.age_ms))
        start(name);
    while (name != NULL && strcmp(name->host, host) == 0) { /* The slot can be reused during a wait. */
        int64_t usable_ms = name->rc == RESOLVER_PENDING ? INT64_MAX : name->started_ms + q.refresh_ms;
        if (!name->is_running || now_ms() >= usable_ms) {
            *ret = name->found;
            return name->rc;
        }
        if (now_ms() >= deadline_ms)
            return RESOLVER_PENDING;
        wait_until(usable_ms < deadline_ms ? usable_ms : deadline_ms);
    }
    return EAI_AGAIN;
}

static int resolve(const char *host, const char *port, struct query q, struct endpoints *ret)
{
    int rc = ask_system(host, AI_NUMERICHOST, ret);
    if (rc != 0 && strlen(host) < HOST_BYTES_MAX) {
        lock();
        rc = ask_table(host, q, ret);
        unlock();
    }
    for (unsigned i = 0; rc == 0 && i < ret->n; i++)
        endpoint_set_port(&ret->all[i], port);
    return rc;
}

int resolver_find(const char *host, const char *port, unsigned wait_ms, struct endpoints *ret)
{
    return resolve(host, port, (struct query){FIND_AGE_MS, REFRESH_MS, wait_ms}, ret);
}

int resolver_peek(const char *host, const char *port, struct endpoints *ret)
{
    struct endpoints unused;
    return resolve(host, port, (struct query){.age_ms = PEEK_AGE_MS}, ret != NULL ? ret : &unused);
}

static bool is_local(const union endpoint *e)
{
    int fd = socket(e->any.sa_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return false;
    bool is_bound = bind(fd, &e->any, endpoint_len(e)) == 0;
    close(fd);
    return is_bound;
}

static bool lacks_ipv6(void)
{
    int fd = socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return errno == EAFNOSUPPORT;
    close(fd);
    return false;
}

int resolver_find_local(const char *host, const char *port, union endpoint *ret)
{
    struct endpoints found;
    int rc = resolver_find(strcmp(host, "::") == 0 && lacks_ipv6() ? "0.0.0.0" : host, "0", UINT32_MAX, &found);
    if (rc != 0)
        return rc;
    unsigned i = 0;
    while (found.n > 1 && i < found.n && !is_local(&found.all[i]))
        i++;
    *ret = found.all[i < found.n ? i : 0];
    endpoint_set_port(ret, port);
    return 0;
}

const char *resolver_strerror(int rc)
{
    return rc == RESOLVER_PENDING ? "timed out resolving the host name" : gai_strerror(rc);
}
