/* client_group.c - a list of reference-counted groups, newest first.
 * One mutex protects the list and its groups, and fork() waits for it. Nothing uses the network under the mutex. */
#include "node/client/client_group.h"
#include "node/client/cipher.h"
#include "node/client/heartbeat.h"
#include "node/client/waker.h"
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>
#include <unistd.h>

#define RELOAD_EVERY_MS 100
#define CLOSE_SKIP_MS 100
#define LOCK_GRACE_MS_MIN 2000
#define RETRANSMISSION_MS 1000 /* Of a lost SYN. */
#define LATENCY_STEP_MS 200    /* One sample raises a latency to at most twice its value, plus this. */

struct client_group {
    LIST_ENTRY(client_group) link;
    unsigned n_clients;
    struct client_options given;
    struct client_config config;
    int64_t reload_ms; /* The files are not read again before this time. */
    struct addresses members;
    char cluster[CLUSTER_TEXT_MAX]; /* The cluster of those members. */
    struct address preferred, home; /* See struct leader_conn. */
    _Atomic uint64_t version;       /* Grows when the fields above may have changed. */
    _Atomic bool was_served;
    _Atomic int64_t close_failed_ms;
    struct tls_context *tls;
    struct heartbeat *heartbeat; /* NULL: not started in this process. */
    struct waker moves[2]; /* moves[n_moves % 2] becomes readable when `home` changes. The other one already is. */
    unsigned n_moves;
    _Atomic int64_t latency_ms[N_LATENCIES];
};

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static LIST_HEAD(, client_group) groups;
static bool is_exiting;

static void lock(void)
{
    pthread_mutex_lock(&mutex);
}

static void unlock(void)
{
    pthread_mutex_unlock(&mutex);
}

/* ---- Opening and closing ---- */

static void in_child(void)
{
    for (struct client_group *g = LIST_FIRST(&groups); g != NULL; g = LIST_NEXT(g, link)) {
        heartbeat_abandon(g->heartbeat);
        g->heartbeat = NULL;
        g->preferred = g->home = (struct address){0};
        g->version++;
        waker_close(&g->moves[0]);
        waker_close(&g->moves[1]);
    }
    unlock();
}

static void watch_forks(void)
{
    pthread_atfork(lock, unlock, in_child);
}

static void group_free(struct client_group *g)
{
    heartbeat_close(g->heartbeat);
    waker_close(&g->moves[0]);
    waker_close(&g->moves[1]);
    cipher_forget(g->tls);
    client_options_release(&g->given);
    explicit_bzero(&g->config.login, sizeof g->config.login);
    free(g);
}

/* Under the mutex. With a NULL config, only the options must match. */
static struct client_group *join(const struct client_options *given, const struct client_config *config)
{
    for (struct client_group *g = LIST_FIRST(&groups); g != NULL; g = LIST_NEXT(g, link))
        if (client_options_equal(&g->given, given) && (config == NULL || client_config_equal(&g->config, config))) {
            g->n_clients++;
            return g;
        }
    return NULL;
}

static int join_or_insert(struct client_group *g, bool is_extra, char why[CLIENT_CONFIG_WHY_MAX],
                          struct client_group **ret)
{
    lock();
    *ret = is_extra ? join(&g->given, NULL) : NULL;
    unlock();
    if (*ret != NULL)
        return 0;
    int rc = client_config_load(&g->config, &g->given, why);
    lock();
    if (rc == 0 && (*ret = join(&g->given, &g->config)) == NULL) {
        g->n_clients = 1;
        LIST_INSERT_HEAD(&groups, g, link);
        *ret = g;
    }
    unlock();
    return rc;
}

int client_group_open(const struct client_options *options, char why[CLIENT_CONFIG_WHY_MAX], struct client_group **ret)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    struct client_group *joined = NULL, *g = calloc(1, sizeof *g);
    if (g == NULL)
        return CLIENT_ENOMEM;
    g->moves[0] = g->moves[1] = WAKER_CLOSED;
    for (int i = 0; i < N_LATENCIES; i++)
        g->latency_ms[i] = -1;
    pthread_once(&once, watch_forks);
    int rc =
        client_options_capture(options, &g->given) ? join_or_insert(g, options->is_extra, why, &joined) : CLIENT_ENOMEM;
    if (joined != g)
        group_free(g);
    if (rc == 0)
        *ret = joined;
    return rc;
}

struct client_group *client_group_share(struct client_group *g)
{
    lock();
    g->n_clients++;
    unlock();
    return g;
}

void client_group_close(struct client_group *g)
{
    if (g == NULL)
        return;
    lock();
    bool is_last = --g->n_clients == 0;
    if (is_last)
        LIST_REMOVE(g, link);
    unlock();
    if (is_last)
        group_free(g);
}

/* ---- The configuration ---- */

const struct client_options *client_group_options(const struct client_group *g)
{
    return &g->given;
}

const struct profile *client_group_profile(const struct client_group *g)
{
    return &g->config.profile;
}

bool client_group_guesses_nodes(const struct client_group *g)
{
    return g->given.nodes == NULL && g->given.only_node == NULL && g->config.profile.path[0] == '\0';
}

struct tls_context **client_group_tls(struct client_group *g)
{
    return &g->tls;
}

bool client_group_find_staged_password(struct client_group *g, char *ret, size_t cap)
{
    lock();
    bool has_file =
        g->config.password_file[0] != '\0' && (size_t)snprintf(ret, cap, "%s.new", g->config.password_file) < cap;
    unlock();
    return has_file && access(ret, F_OK) == 0;
}

static void update(const struct client_group *g, struct leader_conn *s)
{
    node_list_update(&s->nodes, &g->config.nodes, &g->members);
    memcpy(s->members_cluster, g->cluster, sizeof g->cluster);
    if (!s->is_heartbeat && g->home.name[0] != '\0') {
        s->preferred = node_list_find(&s->nodes, g->preferred.name);
        s->home = node_list_find(&s->nodes, g->home.name);
    } else {
        s->home = -1;
    }
    s->login_version += s->certs.ca[0] == '\0' && g->config.certs.ca[0] != '\0';
    s->certs = g->config.certs;
    s->group_version = g->version;
}

void client_group_configure(struct client_group *g, struct leader_conn *s)
{
    lock();
    for (int i = 0; i < g->config.nodes.n; i++)
        node_list_add(&s->nodes, &g->config.nodes.all[i]);
    s->login = g->config.login;
    s->database = g->config.database;
    update(g, s);
    unlock();
}

void client_group_update(struct client_group *g, struct leader_conn *s)
{
    if (s->group_version == g->version)
        return;
    lock();
    update(g, s);
    unlock();
}

static void reload(struct client_group *g, bool with_login)
{
    client_config_reload(&g->config, &g->given, with_login);
    g->reload_ms = channel_now_ms() + RELOAD_EVERY_MS;
    g->version++;
}

void client_group_reload(struct client_group *g)
{
    lock();
    if (channel_now_ms() >= g->reload_ms)
        reload(g, false);
    unlock();
}

bool client_group_reload_login(struct client_group *g, struct client_login *login)
{
    lock();
    reload(g, client_login_equal(login, &g->config.login));
    bool has_changed = !client_login_equal(login, &g->config.login);
    *login = g->config.login;
    unlock();
    return has_changed;
}

/* ---- The members ---- */

void client_group_set_members(struct client_group *g, const char *cluster, const struct addresses *members)
{
    lock();
    if (!cluster_supersedes(g->cluster, cluster)) {
        g->members = *members;
        snprintf(g->cluster, sizeof g->cluster, "%s", cluster);
        g->version++;
    }
    unlock();
}

/* ---- The heartbeat ---- */

/* No thread may be inside OpenSSL when the exit handler of that library runs. */
static void stop_heartbeats(void)
{
    lock();
    is_exiting = true;
    struct client_group *g = LIST_FIRST(&groups);
    while (g != NULL) {
        struct heartbeat *h = g->heartbeat;
        g->n_clients++; /* Another thread may close the last client meanwhile. */
        unlock();
        heartbeat_stop(h);
        lock();
        g = LIST_NEXT(g, link);
    }
    unlock();
}

static void watch_exit(void)
{
    atexit(stop_heartbeats);
}

struct heartbeat *client_group_heartbeat(struct client_group *g, const struct leader_conn *like,
                                         const struct node_conn *c)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, watch_exit);
    lock();
    if (g->heartbeat == NULL && (!is_exiting || c == NULL)) /* An exit handler may still open a session. */
        g->heartbeat = heartbeat_open(like, c);
    struct heartbeat *h = g->heartbeat;
    unlock();
    return h;
}

void client_group_set_home(struct client_group *g, const struct address *home, bool is_preferred)
{
    lock();
    bool has_moved = strcmp(g->home.name, home->name) != 0;
    g->version += has_moved || (is_preferred && strcmp(g->preferred.name, home->name) != 0);
    g->home = *home;
    if (is_preferred)
        g->preferred = *home;
    if (has_moved) {
        waker_wake(&g->moves[g->n_moves++ % 2]);
        waker_reset(&g->moves[g->n_moves % 2]);
    }
    unlock();
}

int client_group_moves_fd(struct client_group *g)
{
    lock();
    struct waker *w = &g->moves[g->n_moves % 2];
    waker_open(w);
    int fd = w->fd;
    unlock();
    return fd;
}

/* ---- What the requests have shown ---- */

/* Two threads may overwrite each other's sample, which does no harm. */
void client_group_note_latency(struct client_group *g, enum latency kind, int64_t ms)
{
    int64_t old_ms = g->latency_ms[kind], least_ms = old_ms * 3 / 4, most_ms = 2 * old_ms + LATENCY_STEP_MS;
    if (old_ms >= 0)
        ms = ms < least_ms ? least_ms : ms > most_ms ? most_ms : ms;
    if (ms != old_ms)
        g->latency_ms[kind] = ms;
}

int64_t client_group_latency_ms(const struct client_group *g, enum latency kind)
{
    return g->latency_ms[kind];
}

unsigned client_group_lock_grace_ms(const struct client_group *g)
{
    int64_t ms = RETRANSMISSION_MS + 5 * g->latency_ms[LATENCY_ROUND_TRIP];
    return ms > LOCK_GRACE_MS_MIN ? (unsigned)ms : LOCK_GRACE_MS_MIN;
}

void client_group_set_served(struct client_group *g)
{
    if (!g->was_served) /* Most calls then leave the cache line shared. */
        g->was_served = true;
}

bool client_group_was_served(const struct client_group *g)
{
    return g->was_served;
}

void client_group_set_close_failed(struct client_group *g)
{
    g->close_failed_ms = channel_now_ms();
}

bool client_group_close_has_just_failed(const struct client_group *g)
{
    return g->close_failed_ms != 0 && channel_now_ms() - g->close_failed_ms < CLOSE_SKIP_MS;
}
