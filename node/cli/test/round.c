/* round.c - one loop serves the proxies, restarts the workers and skips time, until the test exits.
 * The test starts when all workers ask for work, so that their queues and schedules exist by then. */
#include "node/cli/test/round.h"
#include "node/cli/process/child.h"
#include "node/cli/process/stop_request.h"
#include "node/cli/test/process_tree.h"
#include "node/cli/test/proxy.h"
#include "node/cli/transfer/cleanup.h"
#include "store/base/escape.h"
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/stat.h>
#include <unistd.h>

#define TICK_MS 5
#define NODE_START_MS 30000
#define NODE_POLL_MS 2
#define RESTART_PAUSE_MS 20 /* A worker that exits whenever its queue is empty must not spin. */
#define WORKER_START_MS 2000
#define STOP_GRACE_MS 5000
#define RUNNING (-1) /* In place of an exit status. */

struct worker {
    struct process_tree process;
    struct proxy proxy;
    int64_t start_ms; /* When to start it, if it does not run. */
};

struct round {
    const struct round_options *options;
    struct crashes *crashes;
    struct local_node node;
    struct resp_value *commands;
    struct process_tree test;
    struct worker *workers;
    size_t n_workers; /* Those whose proxy must be closed. */
    int epoll_fd, null_fd;
    int64_t began_ms, skip_ms, stop_ms;
    bool has_reported_event;
};

[[gnu::format(printf, 3, 4)]] static int say(const struct round *r, int status, const char *format, ...)
{
    char text[BUFSIZ], line[BUFSIZ];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    dprintf(r->options->output_fd >= 0 ? r->options->output_fd : STDERR_FILENO, "holdfast: %s\n",
            escape_line(bytes_of_text(text), line, sizeof line));
    return status;
}

static int start(struct round *r, struct process_tree *process, char *const *argv, const struct local_port *port)
{
    char nodes[64];
    int fd = r->options->output_fd;
    bool is_foreground = process == &r->test && fd < 0;
    const int streams[] = {is_foreground ? STDIN_FILENO : r->null_fd, fd >= 0 ? fd : STDOUT_FILENO,
                           fd >= 0 ? fd : STDERR_FILENO};
    snprintf(nodes, sizeof nodes, "HOLDFAST_NODES=%s", port->address);
    char *separate = process == &r->test ? NULL : "HOLDFAST_SEPARATE_WRITES=1";
    struct spawn command = {argv, .variables = (char *[]){nodes, separate, NULL}, .streams = streams};
    if (!process_tree_start(process, &command, is_foreground))
        return say(r, CTL_NOT_RUN, "cannot create a process: %s", strerror(errno));
    return RUNNING;
}

static void report_event(struct round *r)
{
    if (r->has_reported_event || r->crashes->what[0] == '\0')
        return;
    r->has_reported_event = true;
    say(r, RUNNING, "%s", r->crashes->what);
}

static int run_worker(struct round *r, struct worker *w)
{
    const char *command = r->options->workers[w - r->workers];
    if (w->process.keeper == 0 && channel_now_ms() >= w->start_ms)
        return start(r, &w->process, (char *[]){"/bin/sh", "-c", (char *)command, NULL}, &w->proxy.port);
    proxy_run(&w->proxy);
    if (w->proxy.wants_crash) {
        process_tree_kill(&w->process);
        proxy_reset(&w->proxy);
    } else if (w->process.keeper != 0 && !process_tree_is_running(&w->process)) {
        if (w->process.status != 0)
            return say(r, CTL_NO, "worker %d exited with status %d: %s", w->proxy.worker, w->process.status, command);
        proxy_reset(&w->proxy);
        w->proxy.has_asked_for_work = true;
        w->start_ms = channel_now_ms() + RESTART_PAUSE_MS;
    }
    report_event(r);
    return RUNNING;
}

static int run_test(struct round *r)
{
    if (r->test.keeper != 0)
        return process_tree_is_running(&r->test) ? RUNNING : r->test.status;
    for (size_t i = 0; i < r->n_workers; i++)
        if (!r->workers[i].proxy.has_asked_for_work && channel_now_ms() < r->began_ms + WORKER_START_MS)
            return RUNNING;
    return start(r, &r->test, r->options->command, &r->node.ports[PORT_CLIENT]);
}

/* With MAX 0, the node only learns the number of workers. `test advance` then also waits for a worker that still
 * executes a step of a canceled run. */
static int skip_time(struct round *r)
{
    const struct round_options *o = r->options;
    char command[48];
    size_t n_running = 0;
    if (!(o->skips_time || o->cancels) || r->test.keeper == 0 || channel_now_ms() < r->skip_ms)
        return RUNNING;
    for (size_t i = 0; i < r->n_workers; i++)
        n_running += r->workers[i].process.keeper != 0;
    snprintf(command, sizeof command, "CLOCK SKIP WORKERS %zu%s", n_running, o->skips_time ? "" : " MAX 0");
    struct resp_value *reply = local_node_ask(&r->node, command);
    int status = RUNNING;
    if (reply != NULL && reply->type == RESP_ERROR)
        status = say(r, CTL_REFUSED, "cannot skip time: %s", reply->bytes);
    r->skip_ms = reply != NULL && reply->type == RESP_INT && reply->n > 0 ? 0 : channel_now_ms() + TICK_MS;
    resp_value_free(reply);
    return status;
}

/* After a signal, the test gets some time to clean up. */
static int obey_stop_request(struct round *r)
{
    int signum = stop_request_signal();
    if (signum == 0)
        return RUNNING;
    if (r->test.keeper != 0 && r->stop_ms == 0) {
        r->stop_ms = channel_now_ms() + STOP_GRACE_MS;
        bool has_reached_test =
            r->options->output_fd < 0 && child_has_terminal() && (signum == SIGINT || signum == SIGQUIT);
        if (!has_reached_test)
            kill(r->test.keeper, signum);
    }
    return channel_now_ms() < r->stop_ms ? RUNNING : CTL_SIGNALLED + signum;
}

static int run_turn(struct round *r)
{
    int64_t timeout_ms = r->options->timeout_ms;
    int status = obey_stop_request(r);
    for (size_t i = 0; status == RUNNING && i < r->n_workers; i++)
        status = run_worker(r, &r->workers[i]);
    if (status == RUNNING)
        status = run_test(r);
    if (status == RUNNING && !local_node_child_is_running(&r->node))
        status = say(r, CTL_UNAVAILABLE, "the test's node exited with status %d", r->node.status);
    if (status == RUNNING && timeout_ms != 0 && channel_now_ms() - r->began_ms > timeout_ms)
        status =
            say(r, CTL_TIMED_OUT, "the test did not finish within %g s (see --timeout)", (double)timeout_ms / 1000);
    return status == RUNNING ? skip_time(r) : status;
}

/* Returns false with errno. */
static bool open_proxies(struct round *r)
{
    if (r->options->n_workers == 0)
        return true;
    r->commands = local_node_ask(&r->node, "COMMAND");
    r->workers = calloc(r->options->n_workers, sizeof *r->workers);
    bool is_open = r->commands != NULL && r->workers != NULL;
    while (is_open && r->n_workers < r->options->n_workers) {
        struct proxy *p = &r->workers[r->n_workers++].proxy;
        *p = (struct proxy){(int)r->n_workers, r->epoll_fd, &r->node, r->commands, r->crashes};
        is_open = proxy_open(p);
    }
    return is_open;
}

static int run(struct round *r)
{
    struct epoll_event events[64];
    int status = RUNNING;
    r->epoll_fd = epoll_create1(EPOLL_CLOEXEC);
    r->null_fd = open("/dev/null", O_RDONLY | O_CLOEXEC);
    if (r->epoll_fd < 0 || r->null_fd < 0 || !open_proxies(r))
        status = say(r, CTL_UNAVAILABLE, "cannot prepare the test: %s", strerror(errno));
    r->began_ms = channel_now_ms();
    while (status == RUNNING && (status = run_turn(r)) == RUNNING)
        epoll_wait(r->epoll_fd, events, countof(events), TICK_MS);
    process_tree_kill(&r->test);
    for (size_t i = 0; i < r->n_workers; i++) {
        process_tree_kill(&r->workers[i].process);
        proxy_close(&r->workers[i].proxy);
    }
    report_event(r);
    free(r->workers);
    resp_value_free(r->commands);
    close(r->null_fd);
    close(r->epoll_fd);
    return status;
}

/* The node's clock runs at the real pace, and can jump. */
static enum ctl_exit start_node(struct local_node *n)
{
    // clang-format off
    static const char *const settings[] = {"--manual-clock", "yes", "--manual-clock-runs", "yes",
                                           "--segment-bytes", "1m", "--disk-reserve-bytes", "0", NULL};
    // clang-format on
    if (!local_port_open(&n->ports[PORT_CLIENT]) || !local_port_open(&n->ports[PORT_PEER]))
        return ctl_say(CTL_UNAVAILABLE, "cannot start a node: %s", strerror(errno));
    enum ctl_exit status = local_node_start(n, settings, false);
    int64_t end_ms = channel_now_ms() + NODE_START_MS;
    for (; status == CTL_OK && !local_node_is_ready(n, 1, true); channel_pause(NODE_POLL_MS))
        if (!local_node_child_is_running(n) || channel_now_ms() > end_ms)
            status = local_node_report(n, "did not start");
    return status;
}

int round_run(const struct round_options *o, struct crashes *crashes)
{
    struct round r = {o, crashes};
    if (mkdir(o->node_directory, 0700) != 0 || mkdir(o->scratch_directory, 0700) != 0)
        return say(&r, CTL_OUTPUT, "cannot create the test's directories: %s", strerror(errno));
    setenv(ROUND_SCRATCH_VARIABLE, o->scratch_directory, true);
    local_node_init(&r.node, o->node_directory, 1);
    crashes->cancels_on = o->cancels ? &r.node : NULL;
    int status = start_node(&r.node);
    if (status == CTL_OK)
        status = run(&r);
    local_node_close(&r.node);
    cleanup_remove_tree(o->node_directory);
    cleanup_remove_tree(o->scratch_directory);
    return status;
}
