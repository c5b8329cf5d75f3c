/* local_node.c - runs the holdfastd that is installed alongside this program. The node binds its ports with
 * SO_REUSEADDR, so they can stay reserved meanwhile, and nodes that start at the same time cannot collide. */
#include "node/cli/local/local_node.h"
#include "node/cli/spawn/spawn.h"
#include "node/cli/transfer/cleanup.h"
#include "node/cli/transfer/dialog.h"
#include "node/client/descriptor.h"
#include "node/client/fields.h"
#include "store/base/escape.h"
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#define TIMEOUT_MS 30000
#define ARGUMENTS_MAX 32
#define LOG_TAIL_BYTES 1500

/* ---- Ports ---- */

void local_port_init(struct local_port *p, int number)
{
    *p = (struct local_port){-1, {AF_INET, htons((uint16_t)number), {htonl(INADDR_LOOPBACK)}}};
    snprintf(p->address, sizeof p->address, "127.0.0.1:%d", number);
}

bool local_port_open(struct local_port *p)
{
    ino_t inode;
    socklen_t len = sizeof p->endpoint;
    if (p->fd >= 0)
        return true;
    p->fd = descriptor_open_socket(AF_INET, SOCK_STREAM, &inode);
    if (p->fd < 0 || setsockopt(p->fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)) != 0 ||
        bind(p->fd, (struct sockaddr *)&p->endpoint, len) != 0 ||
        getsockname(p->fd, (struct sockaddr *)&p->endpoint, &len) != 0)
        return false;
    snprintf(p->address, sizeof p->address, "127.0.0.1:%d", ntohs(p->endpoint.sin_port));
    return true;
}

void local_port_close(struct local_port *p)
{
    if (p->fd >= 0)
        close(p->fd);
    p->fd = -1;
}

/* ---- Preparations ---- */

static bool may_inherit(struct bytes variable)
{
    static const char *const harmless[] = {
        "HOLDFAST_PROGRAM=", "HOLDFAST_TRANSPORT=", "HOLDFAST_RAISE=", "HOLDFAST_TIMEOUT=", "HOLDFAST_SESSION_TTL="};
    for (size_t i = 0; i < countof(harmless); i++)
        if (bytes_begin(variable, harmless[i]))
            return true;
    return !bytes_begin(variable, "HOLDFAST_") && !bytes_begin(variable, "REDISCLI_AUTH=");
}

void local_node_isolate_environment(void)
{
    char **kept = environ;
    for (char **v = environ; *v != NULL; v++)
        if (may_inherit(bytes_of_text(*v)))
            *kept++ = *v;
    *kept = NULL;
    setenv("HOLDFAST_PROFILE", "none", true);
}

const char *local_node_program(void)
{
    static char program[PATH_MAX]; /* Found only once, because an upgrade or a build may replace this program. */
    char self[PATH_MAX];
    if (program[0] == '\0' && realpath("/proc/self/exe", self) != NULL)
        snprintf(program, sizeof program, "%s/holdfastd", dirname(self));
    if (program[0] == '\0')
        ctl_say(CTL_INPUT, "cannot find this program through /proc/self/exe: %s", strerror(errno));
    else if (access(program, X_OK) != 0)
        ctl_say(CTL_INPUT, "cannot run the server %s: %s; install the package 'holdfast', or use the archive", program,
                strerror(errno));
    else
        return program;
    return NULL;
}

bool local_node_make_directory(const char *fallback, char ret[PATH_MAX])
{
    char parent[PATH_MAX];
    const char *wanted = getenv("TMPDIR");
    wanted = wanted != NULL && wanted[0] != '\0' ? wanted : access(fallback, W_OK) == 0 ? fallback : "/tmp";
    if (realpath(wanted, parent) == NULL || snprintf(ret, PATH_MAX, "%.4000s/holdfast-throwaway-XXXXXX", parent) < 0 ||
        mkdtemp(ret) == NULL) {
        ret[0] = '\0';
        ctl_say(CTL_OUTPUT, "cannot create a directory in %s: %s; set TMPDIR", wanted, strerror(errno));
        return false;
    }
    cleanup_add_path(ret);
    return true;
}

/* ---- The process ---- */

void local_node_init(struct local_node *n, const char *directory, int id)
{
    *n = (struct local_node){id, directory};
    for (int i = 0; i < N_PORTS; i++)
        local_port_init(&n->ports[i], 0);
    channel_init(&n->channel);
}

const char *local_node_path(const struct local_node *n, const char *suffix, char ret[PATH_MAX])
{
    snprintf(ret, PATH_MAX, "%s/n%d%s", n->directory, n->id, suffix);
    return ret;
}

/* In a session of its own, the node gets no signals from the terminal. The child writes the pid file, so that no node
 * runs without one. */
static void prepare(const void *node)
{
    char path[PATH_MAX];
    setsid();
    cleanup_join();
    int fd = open(local_node_path(node, ".pid", path), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644);
    if (fd < 0 || dprintf(fd, "%d\n", getpid()) < 0) {
        dprintf(STDERR_FILENO, "cannot write %s: %s\n", path, strerror(errno));
        _exit(CTL_OUTPUT);
    }
    spawn_redirect(STDIN_FILENO, "/dev/null", O_RDONLY);
}

static void on_exec_error(const void *node)
{
    (void)node;
    dprintf(STDERR_FILENO, "cannot execute holdfastd: %s\n", strerror(errno));
}

enum ctl_exit local_node_start(struct local_node *n, const char *const *settings, bool is_detached)
{
    char id[12], data[PATH_MAX], log[PATH_MAX];
    snprintf(id, sizeof id, "%d", n->id);
    // clang-format off
    const char *argv[ARGUMENTS_MAX] = {local_node_program(), "--node-id", id, "--data-dir", local_node_path(n, "", data),
        "--listen", n->ports[PORT_CLIENT].address, "--peer-listen", n->ports[PORT_PEER].address};
    // clang-format on
    if (argv[0] == NULL)
        return CTL_INPUT;
    for (const char **at = argv; *settings != NULL; at++)
        if (*at == NULL)
            *at = *settings++;
    int fd = open(local_node_path(n, ".log", log), O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0640);
    if (fd < 0 || (fd = descriptor_above_standard(fd)) < 0)
        return ctl_say(CTL_OUTPUT, "cannot write %s: %s", log, strerror(errno));
    char *const variables[] = {"HOLDFAST_PROFILE", "NOTIFY_SOCKET", "CREDENTIALS_DIRECTORY", NULL};
    pid_t pid = spawn_start(&(struct spawn){(char **)argv, .variables = variables, .streams = (int[]){fd, fd, fd},
                                            .dies_with_parent = !is_detached, prepare, on_exec_error, n});
    enum ctl_exit status = pid > 0 ? CTL_OK : ctl_say(CTL_UNAVAILABLE, "cannot start a node: %s", strerror(errno));
    n->child = pid > 0 ? pid : 0;
    close(fd);
    return status;
}

bool local_node_child_is_running(struct local_node *n)
{
    int status;
    if (n->child != 0 && waitpid(n->child, &status, WNOHANG) == n->child) {
        n->child = 0;
        n->status = WIFEXITED(status) ? WEXITSTATUS(status) : CTL_SIGNALLED + WTERMSIG(status);
    }
    return n->child != 0;
}

enum ctl_exit local_node_report(const struct local_node *n, const char *what)
{
    char path[PATH_MAX], text[LOG_TAIL_BYTES + 1] = "";
    int fd = open(local_node_path(n, ".log", path), O_RDONLY | O_CLOEXEC);
    bool is_cut = fd >= 0 && lseek(fd, -LOG_TAIL_BYTES, SEEK_END) > 0;
    bool has_text = fd >= 0 && read(fd, text, LOG_TAIL_BYTES) > 0;
    if (fd >= 0)
        close(fd);
    const char *line_end = is_cut ? strchr(text, '\n') : NULL;
    ctl_say(CTL_UNAVAILABLE, "node %d %s; its log %s", n->id, what, has_text ? "ends with:" : "is empty");
    escape_print(stderr, bytes_of_text(line_end != NULL ? line_end + 1 : text), ESCAPE_LINES);
    return CTL_UNAVAILABLE;
}

void local_node_close(struct local_node *n)
{
    channel_close(&n->channel);
    if (n->child != 0) {
        kill(n->child, SIGKILL);
        spawn_wait(n->child);
        n->child = 0;
    }
    for (int i = 0; i < N_PORTS; i++)
        local_port_close(&n->ports[i]);
}

/* ---- Requests ---- */

bool local_node_connect(struct local_node *n, struct channel *ret)
{
    struct address address;
    const char *text = n->ports[PORT_CLIENT].address;
    bool is_open = address_parse(text, strlen(text), &address) &&
                   channel_connect(ret, &address, channel_now_ms() + TIMEOUT_MS) == 0;
    n->n_connections += is_open;
    return is_open;
}

struct resp_value *local_node_ask_with(struct local_node *n, const char *command, struct bytes arg)
{
    struct dialog request = {0}; /* Only encodes the command. */
    struct resp_value *reply = NULL;
    int64_t deadline_ms = channel_now_ms() + TIMEOUT_MS;
    if (!channel_is_open(&n->channel) && !local_node_connect(n, &n->channel))
        return NULL;
    dialog_add(&request, command, arg);
    if (request.out.failed || channel_send(&n->channel, request.out.base, request.out.len, deadline_ms) != 0 ||
        channel_receive(&n->channel, deadline_ms, &reply) != 0)
        channel_close(&n->channel);
    buf_release(&request.out);
    return reply;
}

struct resp_value *local_node_ask(struct local_node *n, const char *command)
{
    return local_node_ask_with(n, command, DIALOG_NO_ARG);
}

static bool is_connected(const char *info, int size, bool needs_level)
{
    int64_t leader, level, known;
    int n_linked = 0;
    for (const char *at = info; (at = strstr(at, ",linked=1,")) != NULL; at++)
        n_linked++;
    return n_linked >= size && fields_number(info, "leader_id", &leader) && leader != 0 &&
           (!needs_level || (fields_number(info, "feature_level", &level) &&
                             fields_number(info, "feature_level_known", &known) && level == known));
}

/* A kept cluster may have been given a password. It then shows nothing but that it accepts clients. */
bool local_node_is_ready(struct local_node *n, int size, bool needs_level)
{
    struct resp_value *info = local_node_ask(n, "INFO holdfast"), *found = NULL;
    if (info != NULL && info->type == RESP_BULK && is_connected(info->bytes, size, needs_level))
        found = local_node_ask(n, "EXISTS ready");
    bool is_ready = (found != NULL && found->type == RESP_INT) ||
                    (info != NULL && info->type == RESP_ERROR && bytes_begin(bytes_of_text(info->bytes), "NOAUTH"));
    resp_value_free(info);
    resp_value_free(found);
    return is_ready;
}

bool local_node_is_short_of_disk(struct local_node *n)
{
    int64_t has_reserve = 1;
    struct resp_value *info = local_node_ask(n, "INFO holdfast");
    if (info != NULL && info->type == RESP_BULK)
        fields_number(info->bytes, "disk_reserve", &has_reserve);
    resp_value_free(info);
    return !has_reserve;
}
