/* daemon.c - the life of a node: log, loop; the cluster side, then the client side; and an orderly end.
 *
 *     start: log_begin -> http_open -> whereabouts_await -> node_open -> server_open -> loop
 *     end:   SIGTERM, SIGINT or SHUTDOWN -> stop listening -> node_drain -> newcomers -> server_close -> node_close
 *            a damaged state -> the same -> the program anew, which gets its state from another node
 *
 * A second signal does not hurry it: the drain is bounded by the request deadline. SIGHUP opens the log file anew,
 * and reads the settings again. Exit statuses are in exit.h. */
#include "node/server/daemon.h"
#include "node/server/commands/commands.h"
#include "node/server/commands/scripts.h"
#include "node/server/logging/audit_file.h"
#include "node/server/conn/conn.h"
#include "node/server/conn/server.h"
#include "node/server/logging/exit.h"
#include "node/server/logging/log.h"
#include "node/server/member/lifecycle/lifecycle.h"
#include "node/server/member/node.h"
#include "node/server/member/status/status.h"
#include "node/server/guards/restore_files.h"
#include "node/server/monitor/http.h"
#include "node/server/monitor/job_census.h"
#include "node/server/monitor/metrics.h"
#include "node/server/web/page.h"
#include "node/server/reload.h"
#include "node/settings/config.h"
#include "node/server/supervisor.h"
#include "node/server/tls/trust.h"
#include "node/server/whereabouts.h"
#include "raft/io/io.h"
#include "store/base/buf.h"
#include "store/base/disk.h"
#include <errno.h>
#include <signal.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <uv.h>

#define NEWCOMERS_LOOK_MS 5

struct daemon {
    uv_loop_t loop;
    struct config config;
    struct node *node;
    struct server *server;
    struct http *http;      /* NULL: not asked for. */
    struct page *page;      /* Likewise. */
    uv_signal_t signals[3]; /* SIGTERM, SIGINT, SIGHUP */
    uv_timer_t newcomers;
    struct reload reload;
    struct supervisor supervisor;
    bool draining;
    bool heals; /* It ends only to start again, without the state that was damaged. */
};

/* ---- Signals before there is a loop: a start may take long, or wait for others ---- */

static volatile sig_atomic_t hung_up;

/* Nothing has been promised yet, and what is half written is as after a power failure. */
static void on_early_signal(int signum)
{
    if (signum == SIGHUP)
        hung_up = 1;
    else
        _exit(NODE_EXIT_DRAINED);
}

void daemon_take_early_signals(void)
{
    static const int signums[] = {SIGTERM, SIGINT, SIGHUP};
    const struct sigaction then = {.sa_handler = on_early_signal, .sa_flags = SA_RESTART};
    for (size_t i = 0; i < countof(signums); i++)
        sigaction(signums[i], &then, NULL);
}

static void close_signals(struct daemon *d)
{
    for (size_t i = 0; i < countof(d->signals); i++)
        uv_close((uv_handle_t *)&d->signals[i], NULL);
}

static void on_server_closed(void *ctx)
{
    struct daemon *d = ctx;
    d->server = NULL;
    close_signals(d);
    supervisor_close(&d->supervisor);
    uv_stop(&d->loop); /* The cluster side's handles are still open; node_close() ends them. */
}

/* Refused, a request can go to another node; cut off, nobody knows what became of it. */
static void close_behind_newcomers(uv_timer_t *timer)
{
    struct daemon *d = timer->data;
    if (server_has_newcomer(d->server))
        return;
    uv_close((uv_handle_t *)timer, NULL);
    page_stop(d->page);
    http_close(d->http);
    job_census_close(server_census(d->server));
    server_set_census(d->server, NULL);
    node_on_script_query(d->node, NULL, NULL);
    server_close(d->server, on_server_closed, d);
}

static bool is_ready(const struct node_status *status)
{
    char why[METRICS_WHY_MAX];
    return metrics_ready(status, why);
}

static void on_drained(void *ctx)
{
    struct daemon *d = ctx;
    log_info("drained: no requests are in flight");
    uv_timer_init(&d->loop, &d->newcomers);
    d->newcomers.data = d;
    uv_timer_start(&d->newcomers, close_behind_newcomers, 0, NEWCOMERS_LOOK_MS);
}

static void drain(struct daemon *d, const char *why)
{
    if (!d->heals)
        supervisor_stopping(&d->supervisor);
    if (d->draining)
        return;
    d->draining = true;
    log_info("%s: shutting down; rejecting new clients", why);
    server_stop_listening(d->server);
    node_drain(d->node, on_drained, d);
}

static void on_shutdown(void *ctx)
{
    struct daemon *d = ctx;
    d->heals = false;
    drain(d, "SHUTDOWN");
}

static void on_damaged(void *ctx)
{
    struct daemon *d = ctx;
    d->heals = !d->draining;
    drain(d, "the state or the log is corrupt");
}

static void reread(struct daemon *d)
{
    log_reopen();
    trust_reread();
    if (!d->draining)
        reload_settings(&d->reload, d->node);
}

static void on_signal(uv_signal_t *handle, int signum)
{
    struct daemon *d = handle->data;
    if (signum == SIGHUP) {
        reread(d);
        return;
    }
    d->heals = false;
    drain(d, signum == SIGTERM ? "SIGTERM" : "SIGINT");
}

static void watch_signals(struct daemon *d)
{
    static const int signums[] = {SIGTERM, SIGINT, SIGHUP};
    for (size_t i = 0; i < countof(signums); i++) {
        uv_signal_init(&d->loop, &d->signals[i]);
        d->signals[i].data = d;
        uv_signal_start(&d->signals[i], on_signal, signums[i]);
        uv_unref((uv_handle_t *)&d->signals[i]);
    }
    signal(SIGPIPE, SIG_IGN);
    if (hung_up)
        reread(d);
}

static int start_log(const struct config *config)
{
    enum log_level level = (enum log_level)log_level_from_name(config->log_level);
    int err = audit_file_check(config);
    if (err != 0) {
        fprintf(stderr, "holdfastd: audit_file: cannot open %s: %s\n", config->audit_file, strerror(err));
        return NODE_EXIT_USAGE;
    }
    log_set_json(config->log_json);
    int rc = log_begin(config->log_file, level);
    if (rc == 0)
        return 0;
    fprintf(stderr, "holdfastd: log_file: cannot open %s: %s\n", config->log_file, strerror(-rc));
    return NODE_EXIT_USAGE;
}

static int say_error(const struct config *config, int status, const char *error)
{
    if (status == NODE_EXIT_DATA_DIR)
        log_error("cannot start with data_dir %s: %s", config->data_dir, error);
    else
        log_error("cannot start: %s", error);
    return status;
}

static char **arguments;

/* Executes the same program (whatever its file has become) with the same arguments. A supervisor sees one process. */
static int start_again(char **environment)
{
    log_flush();
    execve("/proc/self/exe", arguments, environment);
    fprintf(stderr, "holdfastd: cannot restart: %s; start the node again\n", strerror(errno));
    return NODE_EXIT_DATA_DIR;
}

/* The new program would inherit the blocked signals of the calling thread. */
static void restart_from_thread(void)
{
    sigset_t none;
    sigemptyset(&none);
    pthread_sigmask(SIG_SETMASK, &none, NULL);
    start_again(environ);
    _exit(NODE_EXIT_INTERNAL);
}

/* Signals stay blocked until daemon_restore_files() is done. setenv() would be unsafe while other threads run. */
static void restart_with(char *variable)
{
    sigset_t all;
    size_t n = 0;
    while (environ[n] != NULL)
        n++;
    char **environment = calloc(n + 2, sizeof *environment);
    if (environment == NULL)
        return;
    environment[0] = variable;
    memcpy(environment + 1, environ, n * sizeof *environ);
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, NULL);
    start_again(environment);
    free(environment);
}

bool daemon_restore_files(int *ret_status)
{
    sigset_t none;
    if (getenv(RESTORE_FILES_VARIABLE) != NULL)
        log_take_stderr();
    *ret_status = restore_files_inherited();
    log_flush();
    sigemptyset(&none);
    pthread_sigmask(SIG_SETMASK, &none, NULL);
    return *ret_status == RESTORE_FILES_CONTINUE;
}

static int serve(struct daemon *d)
{
    char error[CONFIG_ERROR_MAX] = "";
    http_open(&d->config, error, &d->http); /* So early it may fail: it is tried again. */
    d->config.metrics_listens = d->http != NULL;
    whereabouts_await(&d->config);
    commands_init();
    const struct node_clients clients = {
        .conns = &conn_calls, .scripts = &scripts_host, .restart = restart_from_thread, .restart_with = restart_with};
    int status = node_open(&d->loop, &d->config, &clients, error, &d->node);
    if (status != 0) {
        http_close(d->http);
        return say_error(&d->config, status, error);
    }
    d->config = *node_config(d->node); /* A node that joined was told its id. */
    if (d->http == NULL)
        status = http_open(&d->config, error, &d->http);
    if (status != 0) {
        say_error(&d->config, status, error);
        node_close(d->node);
        return status;
    }
    status = server_open(&d->loop, d->node, error, &d->server);
    if (status != 0) {
        say_error(&d->config, status, error);
        http_close(d->http);
        node_close(d->node);
        return status;
    }
    server_set_census(d->server, job_census_open(d->server));
    server_isolation(d->server)->is_ready = is_ready;
    d->page = page_open(d->server, d->http != NULL);
    http_serve(d->http, &d->loop, d->node, d->server, page_site(d->page));
    node_on_script_query(d->node, scripts_ask_node, d->server);
    server_on_shutdown(d->server, on_shutdown, d);
    node_on_damaged(d->node, on_damaged, d);
    supervisor_open(&d->supervisor, &d->loop, d->node);
    watch_signals(d);
    log_info("holdfastd " HOLDFAST_VERSION ", node %llu of cluster '%s', serves clients on %s",
             (unsigned long long)d->config.node_id, d->config.cluster_name, d->config.listen);
    disk_sync_bans = io_sync_bans = 1;
    uv_run(&d->loop, UV_RUN_DEFAULT);
    disk_sync_bans = io_sync_bans = 0;
    node_close(d->node);
    page_close(d->page);
    log_info(d->heals ? "restarting to resync the state or the log" : "shutdown complete");
    return NODE_EXIT_DRAINED;
}

static int run(const struct config *config, char **argv)
{
    struct daemon *d = calloc(1, sizeof *d);
    if (d == NULL || uv_loop_init(&d->loop) != 0) {
        fprintf(stderr, "holdfastd: out of memory\n");
        free(d);
        return NODE_EXIT_INTERNAL;
    }
    d->config = *config;
    arguments = argv;
    reload_init(&d->reload, argv, config);
    int status = serve(d);
    bool heals = status == NODE_EXIT_DRAINED && d->heals;
    uv_run(&d->loop, UV_RUN_NOWAIT); /* Close callbacks that are still due. */
    if (uv_loop_close(&d->loop) == 0)
        free(d); /* Else handles in it are still open, and the process ends anyway. */
    buf_reset_spare();
    log_flush();
    return heals ? start_again(environ) : status;
}

int daemon_run(const struct config *config, char **argv)
{
    int status = start_log(config);
    return status != 0 ? status : run(config, argv);
}
