/* server.c - each connection to the socket gets one message, which names a new pair of pipes.
 * Workers are detached threads. They learn of the host's exit from `exit_fd`, and the main thread waits until their
 * count is 0. */
#include "node/cli/bridge/server.h"
#include "node/cli/bridge/bridge.h"
#include "node/cli/bridge/worker.h"
#include "node/client/keepalive.h"
#include "store/base/entropy.h"
#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#define HOST_POLL_MS 100 /* Without a pidfd. */
#define ACCEPT_RETRY_MS 50
#define EXIT_POLL_MS 5
#define EXIT_MS_MAX 5000 /* Sessions that are still open then expire by their TTL. */
#define STACK_BYTES (1 << 20)

static struct {
    const struct host *host;
    int exit_fd;
    _Atomic unsigned n_workers;
} server;

bool server_is_same_user(int fd)
{
    struct ucred peer;
    socklen_t len = sizeof peer;
    return getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &len) == 0 && peer.uid == geteuid();
}

static bool host_is_running(void)
{
    return host_state(server.host) == PROCESS_RUNNING;
}

/* Each Lua state sends its own settings, so the environment of the state that started the bridge must not apply. */
static void forget_settings(void)
{
    size_t n = 0;
    for (size_t i = 0; environ[i] != NULL; i++)
        if (strncmp(environ[i], "HOLDFAST_", strlen("HOLDFAST_")) != 0)
            environ[n++] = environ[i];
    environ[n] = NULL;
}

/* A service manager sends SIGTERM to the host and the bridge together. The host may still need its locks to shut down
 * cleanly, so the bridge exits only after the host. */
static void prepare_process(void)
{
    static const int ignored[] = {SIGPIPE, SIGHUP, SIGINT, SIGTERM};
    struct rlimit files;
    for (size_t i = 0; i < countof(ignored); i++)
        signal(ignored[i], SIG_IGN);
    if (getrlimit(RLIMIT_NOFILE, &files) == 0) {
        files.rlim_cur = files.rlim_max;
        setrlimit(RLIMIT_NOFILE, &files);
    }
    forget_settings();
    keepalive_renew_only_if(host_is_running);
}

static void *worker_main(void *pipes)
{
    worker_run(pipes, server.host);
    pipes_close(pipes);
    server.n_workers--;
    return NULL;
}

/* Returns 0 or an errno value. On success the thread owns the pipes. */
static int start_worker(struct pipes *pipes)
{
    pthread_attr_t attributes;
    pthread_t thread;
    pthread_attr_init(&attributes);
    pthread_attr_setdetachstate(&attributes, PTHREAD_CREATE_DETACHED);
    pthread_attr_setstacksize(&attributes, STACK_BYTES);
    server.n_workers++;
    int error = pthread_create(&thread, &attributes, worker_main, pipes);
    server.n_workers -= error != 0;
    pthread_attr_destroy(&attributes);
    return error;
}

/* The greeting also goes into the reply pipe, so that Lua can check that it has opened the right file. */
static int greet(struct pipes *pipes, char line[BRIDGE_LINE_MAX])
{
    unsigned long long nonce;
    long pid = getpid();
    entropy_fill(&nonce, sizeof nonce);
    int len = snprintf(line, BRIDGE_LINE_MAX, SERVER_GREETING "%016llx %zu /proc/%ld/fd/%d /proc/%ld/fd/%d\n", nonce,
                       pipes_capacity(pipes), pid, pipes_request_fd(pipes), pid, pipes_reply_fd(pipes));
    bool sent = pipes_send(pipes, line, (size_t)len);
    line[len - 1] = '\0';
    return sent ? 0 : EPIPE;
}

static void serve(int connection)
{
    char line[BRIDGE_LINE_MAX];
    struct pipes *pipes = pipes_open(server.exit_fd);
    int error = pipes == NULL ? errno : greet(pipes, line);
    if (pipes != NULL && error == 0)
        error = start_worker(pipes);
    if (pipes == NULL || error != 0) {
        pipes_close(pipes);
        snprintf(line, sizeof line, "the bridge serves %u Lua states and cannot add one: %s", server.n_workers,
                 strerror(error));
    }
    send(connection, line, strlen(line), MSG_NOSIGNAL | MSG_DONTWAIT);
}

static void accept_one(int listener)
{
    int connection = accept(listener, NULL, NULL);
    if (connection < 0) {
        poll(NULL, 0, ACCEPT_RETRY_MS); /* Out of descriptors, probably. */
        return;
    }
    if (server_is_same_user(connection))
        serve(connection);
    close(connection);
}

static void stop_workers(void)
{
    int64_t deadline_ms = channel_now_ms() + EXIT_MS_MAX;
    eventfd_write(server.exit_fd, 1);
    while (server.n_workers > 0 && channel_now_ms() < deadline_ms)
        poll(NULL, 0, EXIT_POLL_MS);
}

bool server_run(int listener, const struct host *host)
{
    server.host = host;
    server.exit_fd = eventfd(0, 0);
    if (server.exit_fd < 0)
        return false;
    prepare_process();
    for (bool has_exited = false; !has_exited;) {
        struct pollfd fds[] = {{.fd = listener, .events = POLLIN}, {.fd = host->pid_fd, .events = POLLIN}};
        poll(fds, 2, host->pid_fd >= 0 ? -1 : HOST_POLL_MS);
        if (fds[0].revents != 0)
            accept_one(listener);
        has_exited = fds[1].revents != 0 || host_state(host) == PROCESS_EXITED;
    }
    stop_workers();
    return true;
}
