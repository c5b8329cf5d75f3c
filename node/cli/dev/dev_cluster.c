/* dev_cluster.c - the directory has the nodes' files, and the file "ports" with a line for each node. The lock on
 * the directory belongs to a running `holdfast dev`. */
#include "node/cli/dev/dev_cluster.h"
#include "node/cli/process/stop_request.h"
#include "node/cli/spawn/proc_stat.h"
#include "store/base/file.h"
#include "store/base/text_file.h"
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/file.h>
#include <unistd.h>

#define POLL_MS 20
#define READY_MS 60000 /* A large log is replayed in this time. */
#define STOP_MS 15000
#define RESTART_MS 5000 /* Long enough to watch a failover. */

static int port_number(const struct local_node *n, int kind)
{
    return ntohs(n->ports[kind].endpoint.sin_port);
}

/* ---- The directory ---- */

static const char *ports_path(const struct dev_cluster *c, char ret[PATH_MAX])
{
    snprintf(ret, PATH_MAX, "%.4080s/ports", c->directory);
    return ret;
}

static enum ctl_exit load_ports(struct dev_cluster *c)
{
    char path[PATH_MAX], text[128], *at = text;
    if (!text_file_read_state(ports_path(c, path), text, sizeof text) && errno != EILSEQ)
        return errno == ENOENT ? CTL_OK : ctl_say(CTL_INPUT, "cannot read %s: %s", path, strerror(errno));
    int n = 0;
    for (long port; n < DEV_SIZE_MAX * N_PORTS && (port = strtol(at, &at, 10)) > 0 && port <= UINT16_MAX; n++)
        local_port_init(&c->nodes[n / N_PORTS].ports[n % N_PORTS], (int)port);
    if ((n != N_PORTS && n != DEV_SIZE_MAX * N_PORTS) || strcmp(at, "\n") != 0)
        return ctl_say(CTL_INPUT, "%s was not written by 'holdfast dev'; use another --dir", path);
    c->size = n / N_PORTS;
    c->has_saved_ports = true;
    return CTL_OK;
}

static enum ctl_exit save_ports(const struct dev_cluster *c)
{
    char path[PATH_MAX], text[128] = "";
    for (const struct local_node *n = c->nodes; n < c->nodes + c->size; n++)
        sprintf(text + strlen(text), "%d %d %d\n", port_number(n, PORT_CLIENT), port_number(n, PORT_PEER),
                port_number(n, PORT_WEB));
    if (!file_replace(ports_path(c, path), bytes_of_text(text), 0644))
        return ctl_say(CTL_OUTPUT, "cannot write %s: %s", path, strerror(errno));
    return CTL_OK;
}

enum ctl_exit dev_cluster_open(struct dev_cluster *c, const char *directory)
{
    char path[PATH_MAX];
    *c = (struct dev_cluster){.lock_fd = -1};
    for (int i = 0; i < DEV_SIZE_MAX; i++)
        local_node_init(&c->nodes[i], c->directory, i + 1);
    if (realpath(directory, c->directory) == NULL ||
        (c->lock_fd = open(c->directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC)) < 0)
        return ctl_say(CTL_INPUT, "cannot use the directory %s: %s", directory, strerror(errno));
    if (flock(c->lock_fd, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK)
        return ctl_say(CTL_INPUT, "%s is in use by another 'holdfast dev'; stop that with Ctrl-C, or use another --dir",
                       c->directory);
    for (int i = 0; i < DEV_SIZE_MAX; i++) /* deploy/run of version 0.4 wrote no ports file. */
        if (access(local_node_path(&c->nodes[i], ".log", path), F_OK) == 0)
            c->size = i == 0 ? 1 : DEV_SIZE_MAX;
    return load_ports(c);
}

enum ctl_exit dev_cluster_configure(struct dev_cluster *c, int size, int port)
{
    int saved_port = port_number(&c->nodes[0], PORT_CLIENT);
    if (size != 0 && c->size != 0 && size != c->size)
        return ctl_say(CTL_INPUT, "%s was made with --size %d, not %d; omit --size, or use another --dir", c->directory,
                       c->size, size);
    if (port != 0 && c->has_saved_ports && port != saved_port)
        return ctl_say(CTL_INPUT, "%s was made for port %d, not %d; omit --port, or use another --dir", c->directory,
                       saved_port, port);
    if (port == 0 && c->size != 0 && !c->has_saved_ports)
        return ctl_say(CTL_INPUT,
                       "%s has nodes, but no file 'ports'; give their first port with --port, or use another --dir",
                       c->directory);
    if (c->size == 0)
        c->size = size != 0 ? size : 1;
    for (int i = 0; i < c->size && port != 0 && !c->has_saved_ports; i++)
        for (int kind = 0; kind < N_PORTS; kind++)
            local_port_init(&c->nodes[i].ports[kind], port + kind * DEV_PORT_STEP + i);
    return CTL_OK;
}

/* ---- Finding running nodes ---- */

/* The node of another user counts as locked, because its lock cannot be tested. */
static bool is_locked(const struct local_node *n)
{
    char path[PATH_MAX];
    int fd = open(local_node_path(n, "/lock", path), O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return errno == EACCES;
    bool is_held = flock(fd, LOCK_SH | LOCK_NB) != 0;
    close(fd);
    return is_held;
}

/* Returns the process in the node's pid file if that is a holdfastd, and otherwise 0. */
static pid_t recorded_pid(const struct local_node *n)
{
    char path[PATH_MAX], text[32];
    file_read_text(local_node_path(n, ".pid", path), text, sizeof text);
    pid_t pid = (pid_t)strtol(text, NULL, 10);
    snprintf(path, sizeof path, "/proc/%d/comm", pid);
    file_read_text(path, text, sizeof text);
    return strcmp(text, "holdfastd\n") == 0 ? pid : 0;
}

/* A stale pid file may name a node with another data directory. An exiting process shows no arguments. */
static bool has_process(const struct local_node *n)
{
    char path[PATH_MAX], arguments[3 * PATH_MAX];
    pid_t pid = recorded_pid(n);
    snprintf(path, sizeof path, "/proc/%d/cmdline", pid);
    ssize_t len = file_read_into(path, arguments, sizeof arguments);
    local_node_path(n, "", path);
    return len >= 0 && (len == 0 || memmem(arguments, (size_t)len, path, strlen(path) + 1) != NULL) &&
           proc_stat_of(pid).state != PROCESS_EXITED;
}

/* A node that exits releases its lock before its log file and its ports. */
static bool is_running(const struct local_node *n)
{
    return is_locked(n) || has_process(n);
}

int dev_cluster_count_running(const struct dev_cluster *c)
{
    int n = 0;
    for (int i = 0; i < DEV_SIZE_MAX; i++)
        n += is_running(&c->nodes[i]);
    return n;
}

/* ---- Starting ---- */

static enum ctl_exit reserve_ports(struct local_node *n)
{
    for (int kind = 0; kind < N_PORTS; kind++) {
        if (local_port_open(&n->ports[kind]))
            continue;
        int port = port_number(n, kind);
        if (errno == EADDRINUSE)
            return ctl_say(CTL_UNAVAILABLE,
                           "port %d is in use; stop the program that 'sudo ss -ltnp sport = :%d' shows, or start a new "
                           "cluster on other ports",
                           port, port);
        return ctl_say(CTL_UNAVAILABLE, "cannot listen on %s: %s", n->ports[kind].address, strerror(errno));
    }
    return CTL_OK;
}

static enum ctl_exit start_node(const struct dev_cluster *c, struct local_node *n, bool is_detached)
{
    char members[128] = "";
    for (int i = 0; i < c->size; i++)
        sprintf(members + strlen(members), "%s%d=%s", i > 0 ? "," : "", i + 1, c->nodes[i].ports[PORT_PEER].address);
    // clang-format off
    const char *const settings[] = {"--members", members, "--metrics-listen", n->ports[PORT_WEB].address,
        "--web-login-without-password", "yes", NULL};
    // clang-format on
    enum ctl_exit status = reserve_ports(n);
    return status == CTL_OK ? local_node_start(n, settings, is_detached) : status;
}

static enum ctl_exit report_exit(const struct local_node *n)
{
    char what[48];
    snprintf(what, sizeof what, "exited with status %d", n->status);
    return local_node_report(n, what);
}

/* A node that has just been killed may still be exiting, so every turn looks for nodes to start. */
static enum ctl_exit start_missing(struct dev_cluster *c, bool is_detached)
{
    enum ctl_exit status = CTL_OK;
    for (struct local_node *n = c->nodes; status == CTL_OK && n < c->nodes + c->size; n++) {
        if (n->child == 0 && !is_running(n))
            status = start_node(c, n, is_detached);
        else if (n->child != 0 && !local_node_child_is_running(n))
            status = report_exit(n);
    }
    return status;
}

/* Not a failure, because the cluster still serves the reads and deletes that a user needs to free space. */
static void warn_of_full_disk(struct dev_cluster *c)
{
    bool is_full = false;
    for (int i = 0; i < c->size && !is_full; i++)
        is_full = local_node_is_short_of_disk(&c->nodes[i]);
    if (is_full)
        ctl_note("the disk of %s is nearly full, so writes fail with MISCONF; free some space, or start a "
                 "cluster in a directory on another disk",
                 c->directory);
}

/* Nodes that run already may be of an older version, which keeps the feature level down. */
enum ctl_exit dev_cluster_start(struct dev_cluster *c, bool is_detached)
{
    enum ctl_exit status = CTL_OK;
    if (access(c->directory, W_OK) != 0)
        return ctl_say(CTL_OUTPUT, "cannot write to %s: %s", c->directory, strerror(errno));
    bool needs_level = dev_cluster_count_running(c) == 0;
    for (int i = 0; status == CTL_OK && i < c->size; i++)
        if (!is_running(&c->nodes[i]))
            status = reserve_ports(&c->nodes[i]);
    if (status == CTL_OK && !c->has_saved_ports)
        status = save_ports(c);
    int64_t end_ms = channel_now_ms() + READY_MS;
    while (status == CTL_OK && (status = start_missing(c, is_detached)) == CTL_OK && stop_request_signal() == 0) {
        int n_ready = 0;
        while (n_ready < c->size && local_node_is_ready(&c->nodes[n_ready], c->size, needs_level))
            n_ready++;
        if (n_ready == c->size)
            break;
        if (channel_now_ms() > end_ms)
            status = local_node_report(&c->nodes[n_ready], "did not become ready within 60 s");
        channel_pause(POLL_MS);
    }
    if (status == CTL_OK && stop_request_signal() == 0)
        warn_of_full_disk(c);
    for (int i = 0; i < c->size; i++)
        channel_close(&c->nodes[i].channel);
    return status;
}

enum ctl_exit dev_cluster_supervise(struct dev_cluster *c)
{
    int64_t restart_ms[DEV_SIZE_MAX] = {0};
    enum ctl_exit status = CTL_OK;
    for (; status == CTL_OK && stop_request_signal() == 0; channel_pause(POLL_MS)) {
        for (int i = 0; status == CTL_OK && i < c->size; i++) {
            struct local_node *n = &c->nodes[i];
            if (n->child == 0 && channel_now_ms() >= restart_ms[i])
                status = start_node(c, n, false);
            if (n->child == 0 || local_node_child_is_running(n))
                continue;
            if (n->status != 0 && n->status != CTL_SIGNALLED + SIGKILL)
                return report_exit(n);
            ctl_note("node %d %s; restarting it in %d s", n->id, n->status == 0 ? "has shut down" : "was killed",
                     RESTART_MS / 1000);
            restart_ms[i] = channel_now_ms() + RESTART_MS;
        }
    }
    return status;
}

/* ---- Stopping ---- */

static enum ctl_exit signal_node(const struct local_node *n, int signum)
{
    char path[PATH_MAX];
    if (!is_running(n))
        return CTL_OK;
    pid_t pid = recorded_pid(n);
    if ((pid != 0 && kill(pid, signum) == 0) || !is_running(n))
        return CTL_OK;
    if (pid != 0)
        return ctl_say(CTL_INPUT, "cannot stop node %d (process %d); run this command as its user, or as root", n->id,
                       pid);
    return ctl_say(CTL_INPUT, "cannot stop node %d, because %s does not name its process", n->id,
                   local_node_path(n, ".pid", path));
}

static enum ctl_exit signal_and_wait(const struct dev_cluster *c, int signum)
{
    enum ctl_exit status = CTL_OK;
    for (int i = 0; status == CTL_OK && i < DEV_SIZE_MAX; i++)
        status = signal_node(&c->nodes[i], signum);
    int64_t end_ms = channel_now_ms() + STOP_MS;
    while (status == CTL_OK && dev_cluster_count_running(c) > 0 && channel_now_ms() < end_ms)
        channel_pause(POLL_MS);
    return status;
}

enum ctl_exit dev_cluster_stop(struct dev_cluster *c)
{
    char path[PATH_MAX];
    enum ctl_exit status = signal_and_wait(c, SIGTERM);
    if (status == CTL_OK && dev_cluster_count_running(c) > 0) {
        ctl_note("a node did not stop within %d s; killing it", STOP_MS / 1000);
        status = signal_and_wait(c, SIGKILL);
    }
    if (status == CTL_OK && dev_cluster_count_running(c) > 0)
        status = ctl_say(CTL_UNAVAILABLE, "a node in %s still runs after SIGKILL", c->directory);
    for (int i = 0; status == CTL_OK && i < c->size; i++)
        unlink(local_node_path(&c->nodes[i], ".pid", path));
    return status;
}

void dev_cluster_close(struct dev_cluster *c, bool leaves_nodes)
{
    for (int i = 0; i < DEV_SIZE_MAX; i++) {
        if (leaves_nodes)
            c->nodes[i].child = 0;
        local_node_close(&c->nodes[i]);
    }
    if (c->lock_fd >= 0)
        close(c->lock_fd);
}
