/* local_node.c - runs the holdfastd that is installed alongside this program. The node binds its ports with
 * SO_REUSEADDR, so they can stay reserved meanwhile, and nodes that start at the same time cannot collide. */
#include "node/cli/test/local_node.h"
#include "node/client/descriptor.h"
#include "node/client/fields.h"
#include "store/base/file.h"
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdlib.h>
#include <unistd.h>

#define TIMEOUT_MS 30000
#define POLL_MS 2

bool local_port_open(struct local_port *p)
{
    ino_t inode;
    socklen_t len = sizeof p->endpoint;
    p->endpoint = (struct sockaddr_in){.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    p->fd = descriptor_open_socket(AF_INET, SOCK_STREAM, &inode);
    if (p->fd < 0 || setsockopt(p->fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)) != 0 ||
        bind(p->fd, (struct sockaddr *)&p->endpoint, len) != 0 ||
        getsockname(p->fd, (struct sockaddr *)&p->endpoint, &len) != 0)
        return false;
    snprintf(p->address, sizeof p->address, "127.0.0.1:%d", ntohs(p->endpoint.sin_port));
    return true;
}

static bool may_inherit(struct bytes variable)
{
    static const char *const harmless[] = {
        "HOLDFAST_PROGRAM=", "HOLDFAST_TRANSPORT=", "HOLDFAST_RAISE=", "HOLDFAST_TIMEOUT=", "HOLDFAST_SESSION_TTL="};
    for (size_t i = 0; i < sizeof harmless / sizeof *harmless; i++)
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

bool local_node_connect(const struct local_node *n, struct channel *ret)
{
    struct address address;
    return address_parse(n->port.address, strlen(n->port.address), &address) &&
           channel_connect(ret, &address, channel_now_ms() + TIMEOUT_MS) == 0;
}

struct resp_value *local_node_ask(struct local_node *n, const char *command)
{
    char line[128];
    struct resp_value *reply;
    int64_t deadline_ms = channel_now_ms() + TIMEOUT_MS;
    snprintf(line, sizeof line, "%s\r\n", command);
    if (!channel_is_open(&n->channel) && !local_node_connect(n, &n->channel))
        return NULL;
    if (channel_send(&n->channel, line, strlen(line), deadline_ms) == 0 &&
        channel_receive(&n->channel, deadline_ms, &reply) == 0)
        return reply;
    channel_close(&n->channel);
    return NULL;
}

/* A new cluster raises its feature level only after it has begun to serve. */
static bool is_ready(struct local_node *n)
{
    int64_t ready, level, known;
    struct resp_value *info = local_node_ask(n, "INFO holdfast");
    bool is_complete = info != NULL && info->type == RESP_BULK && fields_number(info->bytes, "ready", &ready) &&
                       fields_number(info->bytes, "feature_level", &level) &&
                       fields_number(info->bytes, "feature_level_known", &known);
    resp_value_free(info);
    return is_complete && ready == 1 && level == known;
}

static bool start(struct local_node *n, char *program, const char *directory, const char *log)
{
    char data[PATH_MAX];
    snprintf(data, sizeof data, "%s/data", directory);
    // clang-format off
    char *const argv[] = {program, "--data-dir", data, "--listen", n->port.address, "--peer-listen", n->peer_port.address,
                          "--manual-clock", "yes", "--manual-clock-runs", "yes",
                          "--segment-bytes", "1m", "--disk-reserve-bytes", "0", NULL};
    // clang-format on
    char *const variables[] = {"HOLDFAST_PROFILE", "NOTIFY_SOCKET", "CREDENTIALS_DIRECTORY", NULL};
    int fd = descriptor_above_standard(open(log, O_RDWR | O_CREAT | O_CLOEXEC, 0600));
    if (fd < 0)
        return false;
    struct spawn command = {argv, .variables = variables, .streams = (int[]){fd, fd, fd}};
    bool has_started = process_tree_start(&n->process, &command, false);
    close(fd);
    return has_started;
}

enum ctl_exit local_node_open(struct local_node *n, const char *directory)
{
    static char program[PATH_MAX]; /* Found only once, because an upgrade or a build may replace this program. */
    char self[PATH_MAX], log[PATH_MAX], text[BUFSIZ] = "";
    *n = (struct local_node){.port.fd = -1, .peer_port.fd = -1};
    channel_init(&n->channel);
    if (program[0] == '\0') {
        if (realpath("/proc/self/exe", self) == NULL)
            return ctl_say(CTL_INPUT, "cannot find this program through /proc/self/exe: %s", strerror(errno));
        snprintf(program, sizeof program, "%s/holdfastd", dirname(self));
    }
    snprintf(log, sizeof log, "%s/node.log", directory);
    if (access(program, X_OK) != 0)
        return ctl_say(CTL_INPUT, "cannot run %s: %s; install the package 'holdfast'", program, strerror(errno));
    if (!local_port_open(&n->port) || !local_port_open(&n->peer_port) || !start(n, program, directory, log))
        return ctl_say(CTL_UNAVAILABLE, "cannot start a node: %s", strerror(errno));
    for (int64_t end_ms = channel_now_ms() + TIMEOUT_MS; !is_ready(n); channel_pause(POLL_MS)) {
        if (!process_tree_is_running(&n->process) || channel_now_ms() > end_ms) {
            file_read_text(log, text, sizeof text);
            return ctl_say(CTL_UNAVAILABLE, "the node did not start; its log is:\n%s", text);
        }
    }
    return CTL_OK;
}

void local_node_close(struct local_node *n)
{
    channel_close(&n->channel);
    process_tree_kill(&n->process);
    if (n->port.fd >= 0)
        close(n->port.fd);
    if (n->peer_port.fd >= 0)
        close(n->peer_port.fd);
}
