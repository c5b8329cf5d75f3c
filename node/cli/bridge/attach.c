/* attach.c - finds or starts the bridge of a host.
 * The bridge listens on an abstract socket that is named after its host. Binding that name is the election: of several
 * processes that find no bridge, one binds the name and forks, and the others connect. The kernel frees the name when
 * the bridge exits, so nothing stale is left behind. */
#include "node/cli/bridge/bridge.h"
#include "node/cli/bridge/server.h"
#include "node/client/channel.h"
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#define ATTACH_MS_MAX 30000
#define RETRY_MS 2
#define LISTENER_FD 3

struct name {
    struct sockaddr_un address;
    socklen_t len;
};

enum outcome { ATTACHED, NO_BRIDGE, FAILED };

static struct name name_of(const struct host *host)
{
    struct name name = {.address.sun_family = AF_UNIX};
    struct stat pid_namespace = {0}; /* Containers can share a network namespace, and repeat each other's pids. */
    if (stat("/proc/self/ns/pid", &pid_namespace) != 0)
        pid_namespace.st_ino = 0;
    int len = snprintf(name.address.sun_path + 1, sizeof name.address.sun_path - 1,
                       "holdfast-bridge/%d/%lu/%lu/%ld/%llu", BRIDGE_PROTOCOL, (unsigned long)geteuid(),
                       (unsigned long)pid_namespace.st_ino, (long)host->pid, (unsigned long long)host->start_ticks);
    name.len = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + (size_t)len);
    return name;
}

static enum outcome fail(const char *what, char line[BRIDGE_LINE_MAX])
{
    snprintf(line, BRIDGE_LINE_MAX, "%s: %s", what, strerror(errno));
    return FAILED;
}

/* Runs in the child. The bridge keeps none of the host's descriptors, and leaves the host's process group so that
 * Ctrl-C and Ctrl-Z do not reach it. */
[[noreturn]] static void become_bridge(int listener, const struct host *inherited)
{
    struct host host;
    int kept = fcntl(listener, F_DUPFD, LISTENER_FD + 1), null = open("/dev/null", O_RDWR);
    bool ok = kept >= 0 && null >= 0 && setsid() >= 0;
    for (int fd = 0; ok && fd < LISTENER_FD; fd++)
        ok = dup2(null, fd) == fd;
    if (!ok || dup2(kept, LISTENER_FD) != LISTENER_FD)
        _exit(1);
    closefrom(LISTENER_FD + 1);
    if (!host_open(&host, inherited->pid) || host.start_ticks != inherited->start_ticks)
        _exit(1);
    _exit(server_run(LISTENER_FD, &host) ? 0 : 1);
}

/* Does nothing if another process has just bound the name. */
static enum outcome start_bridge(const struct name *name, const struct host *host, char line[BRIDGE_LINE_MAX])
{
    int listener = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK, 0);
    if (listener < 0)
        return fail("cannot create a socket", line);
    enum outcome outcome = NO_BRIDGE;
    pid_t child = -1;
    if (bind(listener, (const struct sockaddr *)&name->address, name->len) != 0)
        outcome = errno == EADDRINUSE ? NO_BRIDGE : fail("cannot bind the bridge's socket", line);
    else if (listen(listener, SOMAXCONN) != 0 || (child = fork()) < 0)
        outcome = fail("cannot start the bridge", line);
    if (child == 0)
        become_bridge(listener, host);
    close(listener);
    return outcome;
}

static enum outcome receive_greeting(int fd, char line[BRIDGE_LINE_MAX])
{
    if (!server_is_same_user(fd)) {
        snprintf(line, BRIDGE_LINE_MAX, "the bridge's socket belongs to another user");
        return FAILED;
    }
    ssize_t len = recv(fd, line, BRIDGE_LINE_MAX - 1, 0);
    if (len <= 0) /* The bridge was killed, or the time is up. */
        return NO_BRIDGE;
    line[len] = '\0';
    return strncmp(line, SERVER_GREETING, strlen(SERVER_GREETING)) == 0 ? ATTACHED : FAILED;
}

static enum outcome ask_bridge(const struct name *name, char line[BRIDGE_LINE_MAX])
{
    const struct timeval timeout = {.tv_sec = ATTACH_MS_MAX / 1000};
    int fd = socket(AF_UNIX, SOCK_SEQPACKET, 0);
    if (fd < 0)
        return fail("cannot create a socket", line);
    setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout);
    setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
    enum outcome outcome = NO_BRIDGE;
    if (connect(fd, (const struct sockaddr *)&name->address, name->len) == 0)
        outcome = receive_greeting(fd, line);
    else if (errno != ECONNREFUSED && errno != EAGAIN && errno != EINTR)
        outcome = fail("cannot connect to the bridge", line);
    close(fd);
    return outcome;
}

/* In the /proc of another PID namespace, the pids of the host and the bridge would name unrelated processes. */
static bool proc_shows_own_pids(void)
{
    char shown[24] = "", own[24];
    snprintf(own, sizeof own, "%ld", (long)getpid());
    return readlink("/proc/self", shown, sizeof shown - 1) > 0 && strcmp(shown, own) == 0;
}

bool bridge_attach(pid_t host_pid, char ret_line[BRIDGE_LINE_MAX])
{
    if (!proc_shows_own_pids()) {
        snprintf(ret_line, BRIDGE_LINE_MAX,
                 "/proc is missing or belongs to another PID namespace; mount a new /proc for the host");
        return false;
    }
    struct host host;
    if (!host_open(&host, host_pid)) {
        snprintf(ret_line, BRIDGE_LINE_MAX, "cannot read /proc/%ld/stat: %s", (long)host_pid, strerror(errno));
        return false;
    }
    struct name name = name_of(&host);
    int64_t deadline_ms = channel_now_ms() + ATTACH_MS_MAX;
    enum outcome outcome = ask_bridge(&name, ret_line);
    for (int pause_ms = 0; outcome == NO_BRIDGE && channel_now_ms() < deadline_ms; pause_ms = RETRY_MS) {
        poll(NULL, 0, pause_ms);
        outcome = start_bridge(&name, &host, ret_line);
        if (outcome == NO_BRIDGE)
            outcome = ask_bridge(&name, ret_line);
    }
    if (outcome == NO_BRIDGE)
        snprintf(ret_line, BRIDGE_LINE_MAX, "the bridge did not reply within %d s", ATTACH_MS_MAX / 1000);
    host_close(&host);
    return outcome == ATTACHED;
}
