/* round.c - one loop serves the proxies, restarts the workers and skips time, until the test exits.
 * The test starts when all workers ask for work, so that their queues and schedules exist by then. */
#include "node/cli/test/round.h"
#include "node/cli/process/child.h"
#include "node/cli/process/stop_request.h"
#include "node/cli/test/router.h"
#include "node/cli/transfer/cleanup.h"
#include "node/client/fields.h"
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

struct round {
    const struct round_options *options;
    struct crashes *crashes;
    struct local_node node;
    struct resp_value *commands;
    struct router router;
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

static int start(struct round *r, struct party *party, char *const *argv)
{
    char nodes[64];
    int fd = r->options->output_fd;
    bool is_test = party == r->router.test, is_foreground = is_test && fd < 0;
    const struct local_port *port = is_test && !r->options->has_points ? &r->node.ports[PORT_CLIENT] : &party->port;
    const int streams[] = {is_foreground ? STDIN_FILENO : r->null_fd, fd >= 0 ? fd : STDOUT_FILENO,
                           fd >= 0 ? fd : STDERR_FILENO};
    snprintf(nodes, sizeof nodes, "HOLDFAST_NODES=%s", port->address);
    char *separate = is_test ? NULL : "HOLDFAST_SEPARATE_WRITES=1";
    struct spawn command = {argv, .variables = (char *[]){nodes, separate, NULL}, .streams = streams};
    if (!process_tree_start(&party->process, &command, is_foreground))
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

static int run_worker(struct round *r, struct party *w)
{
    const char *command = r->options->workers[w - r->router.parties];
    if (w->process.keeper == 0 && channel_now_ms() >= w->start_ms)
        return start(r, w, (char *[]){"/bin/sh", "-c", (char *)command, NULL});
    proxy_run(&w->proxy);
    if (w->proxy.wants_crash) {
        router_end_worker(&r->router, w);
    } else if (w->process.keeper != 0 && !process_tree_is_running(&w->process)) {
        if (w->process.status != 0)
            return say(r, CTL_NO, "worker %d exited with status %d: %s", w->proxy.worker, w->process.status, command);
        router_end_worker(&r->router, w);
        w->proxy.has_asked_for_work = true;
        w->start_ms = channel_now_ms() + RESTART_PAUSE_MS;
    }
    report_event(r);
    return RUNNING;
}

static int run_test(struct round *r)
{
    struct party *test = r->router.test;
    proxy_run(&test->proxy);
    proxy_run(&r->router.unknown->proxy);
    if (test->process.keeper != 0)
        return process_tree_is_running(&test->process) ? RUNNING : test->process.status;
    for (const struct party *w = r->router.parties; w < test; w++)
        if (!w->proxy.has_asked_for_work && channel_now_ms() < r->began_ms + WORKER_START_MS)
            return RUNNING;
    return start(r, test, r->options->command);
}

/* With MAX 0, the node only learns the number of workers. `test advance` then also waits for a worker that still
 * executes a step of a canceled run. */
static int skip_time(struct round *r)
{
    const struct round_options *o = r->options;
    char command[48];
    size_t n_running = 0;
    if (!(o->skips_time || o->cancels) || r->router.test->process.keeper == 0 || channel_now_ms() < r->skip_ms)
        return RUNNING;
    for (size_t i = 0; i < o->n_workers; i++)
        n_running += r->router.parties[i].process.keeper != 0;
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
    pid_t keeper = r->router.test->process.keeper;
    if (keeper != 0 && r->stop_ms == 0) {
        r->stop_ms = channel_now_ms() + STOP_GRACE_MS;
        bool has_reached_test =
            r->options->output_fd < 0 && child_has_terminal() && (signum == SIGINT || signum == SIGQUIT);
        if (!has_reached_test)
            kill(keeper, signum);
    }
    return channel_now_ms() < r->stop_ms ? RUNNING : CTL_SIGNALLED + signum;
}

static int run_turn(struct round *r)
{
    int64_t timeout_ms = r->options->timeout_ms;
    int status = obey_stop_request(r);
    router_accept(&r->router);
    for (size_t i = 0; status == RUNNING && i < r->options->n_workers; i++)
        status = run_worker(r, &r->router.parties[i]);
    if (status == RUNNING)
        status = run_test(r);
    if (status == RUNNING && !local_node_child_is_running(&r->node))
        status = say(r, CTL_UNAVAILABLE, "the test's node exited with status %d", r->node.status);
    if (status == RUNNING && timeout_ms != 0 && channel_now_ms() - r->began_ms > timeout_ms)
        status =
            say(r, CTL_TIMED_OUT, "the test did not finish within %g s (see --timeout)", (double)timeout_ms / 1000);
    return status == RUNNING ? skip_time(r) : status;
}

/* Returns -1 if the node does not report the number. The test may have ended this process's connection. */
static int64_t count_received_connections(struct local_node *node)
{
    int64_t n;
    struct resp_value *info = local_node_ask(node, "INFO stats");
    if (info == nullptr)
        info = local_node_ask(node, "INFO stats");
    if (info == nullptr || info->type != RESP_BULK || !fields_number(info->bytes, "total_connections_received", &n))
        n = -1;
    resp_value_free(info);
    return n;
}

/* A round that has passed proves nothing about a write that no worker's proxy has seen. */
static int check_coverage(struct round *r)
{
    if (r->crashes->missed_write[0] != '\0')
        return say(r, CTL_NO, "%s", r->crashes->missed_write);
    int64_t n_received = count_received_connections(&r->node);
    if (n_received < 0)
        return say(r, CTL_NO, "cannot count the node's connections; the default user must be able to run INFO");
    if (n_received > r->node.n_connections)
        return say(r, CTL_NO,
                   "a process has connected directly to the node at %s, where no %s can be tested; "
                   "use HOLDFAST_NODES or the advertised address",
                   r->node.ports[PORT_CLIENT].address, r->options->event);
    for (const struct party *w = r->router.parties; r->crashes->lists_points && w < r->router.test; w++)
        if (!w->proxy.has_connected)
            return say(r, CTL_NO,
                       "no %s was tested, because worker %d never connected to HOLDFAST_NODES; "
                       "start a program that is no worker from the test's command",
                       r->options->event, w->proxy.worker);
    return CTL_OK;
}

static int run(struct round *r)
{
    struct epoll_event events[64];
    int status;
    r->commands = local_node_ask(&r->node, "COMMAND");
    if (r->commands == nullptr)
        return local_node_report(&r->node, "did not reply");
    for (size_t i = 0; i < r->router.n_parties; i++)
        r->router.parties[i].proxy.commands = r->commands;
    r->began_ms = channel_now_ms();
    while ((status = run_turn(r)) == RUNNING)
        epoll_wait(r->epoll_fd, events, countof(events), TICK_MS);
    return status == CTL_OK && r->options->has_points ? check_coverage(r) : status;
}

/* The node's clock runs at the real pace, and can jump. */
static enum ctl_exit start_node(struct round *r)
{
    struct local_node *n = &r->node;
    const struct local_port *advertised = r->options->has_points ? &r->router.unknown->port : &n->ports[PORT_CLIENT];
    // clang-format off
    const char *const settings[] = {"--manual-clock", "yes", "--manual-clock-runs", "yes",
                                    "--segment-bytes", "1m", "--disk-reserve-bytes", "0",
                                    "--cluster-facade", r->options->has_cluster_facade ? "yes" : "no",
                                    "--advertise", advertised->address, nullptr};
    // clang-format on
    if (r->options->has_points)
        router_hide_node(&r->router, n);
    if ((!r->options->has_points && !local_port_open(&n->ports[PORT_CLIENT])) || !local_port_open(&n->ports[PORT_PEER]))
        return ctl_say(CTL_UNAVAILABLE, "cannot start a node: %s", strerror(errno));
    enum ctl_exit status = local_node_start(n, settings, false);
    int64_t end_ms = channel_now_ms() + NODE_START_MS;
    for (; status == CTL_OK && !local_node_is_ready(n, 1, true); channel_pause(NODE_POLL_MS))
        if (!local_node_child_is_running(n) || channel_now_ms() > end_ms)
            status = local_node_report(n, "did not start");
    return status;
}

static int prepare(struct round *r)
{
    r->epoll_fd = epoll_create1(EPOLL_CLOEXEC);
    r->null_fd = open("/dev/null", O_RDONLY | O_CLOEXEC);
    const struct proxy model = {.epoll_fd = r->epoll_fd, .node = &r->node, .crashes = r->crashes};
    if (r->epoll_fd < 0 || r->null_fd < 0 || !router_open(&r->router, r->options->n_workers, &model))
        return say(r, CTL_UNAVAILABLE, "cannot prepare the test: %s", strerror(errno));
    return start_node(r);
}

int round_run(const struct round_options *o, struct crashes *crashes)
{
    struct round r = {o, crashes};
    if (mkdir(o->node_directory, 0700) != 0 || mkdir(o->scratch_directory, 0700) != 0)
        return say(&r, CTL_OUTPUT, "cannot create the test's directories: %s", strerror(errno));
    setenv(ROUND_SCRATCH_VARIABLE, o->scratch_directory, true);
    local_node_init(&r.node, o->node_directory, 1);
    crashes->cancels_on = o->cancels ? &r.node : NULL;
    int status = prepare(&r);
    if (status == CTL_OK)
        status = run(&r);
    router_close(&r.router);
    report_event(&r);
    resp_value_free(r.commands);
    close(r.null_fd);
    close(r.epoll_fd);
    local_node_close(&r.node);
    cleanup_remove_tree(o->node_directory);
    cleanup_remove_tree(o->scratch_directory);
    return status;
}
