/* supervisor.c - one datagram a message, never waited for: what could not be sent is sent at the next tick. The ticks
 * come from the loop, so they end when it hangs; a node that only lacks a leader is alive. */
#include "node/server/supervisor.h"
#include "node/server/logging/log.h"
#include "node/server/member/status/status.h"
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define STARTING_TICK_MS 100
#define TICK_MS 1000
#define TICKS_PER_WATCHDOG 4

static bool tell(const struct supervisor *s, const char *message)
{
    return s->fd >= 0 && sendto(s->fd, message, strlen(message), MSG_NOSIGNAL, (const struct sockaddr *)&s->address,
                                s->address_len) >= 0;
}

static void tell_status(struct supervisor *s)
{
    struct node_status status;
    char why[METRICS_WHY_MAX], message[METRICS_WHY_MAX + sizeof "STATUS="];
    node_status(s->node, &status);
    bool ready = metrics_ready(&status, why);
    why[strcspn(why, "\n")] = '\0'; /* A second line would be a message of its own. */
    snprintf(message, sizeof message, "STATUS=%s", why);
    if (strcmp(why, s->status) != 0 && tell(s, message))
        strcpy(s->status, why);
    if (ready && !s->knows_ready)
        s->knows_ready = tell(s, "READY=1");
}

static void tell_alive(struct supervisor *s)
{
    char message[64];
    snprintf(message, sizeof message, "WATCHDOG_USEC=%" PRIu64, s->watchdog_us);
    if (!s->is_watching)
        s->is_watching = tell(s, message);
    tell(s, "WATCHDOG=1");
}

static void on_tick(uv_timer_t *timer)
{
    struct supervisor *s = timer->data;
    tell_status(s);
    uint64_t next_ms = s->knows_ready ? TICK_MS : STARTING_TICK_MS;
    if (s->watchdog_us != 0) {
        uint64_t due_ms = s->watchdog_us / 1000 / TICKS_PER_WATCHDOG + 1;
        next_ms = due_ms < next_ms ? due_ms : next_ms;
        tell_alive(s);
    }
    uv_timer_start(timer, on_tick, next_ms, 0);
}

static uint64_t watchdog_us(void)
{
    const char *us = getenv("WATCHDOG_USEC"), *pid = getenv("WATCHDOG_PID");
    return us != NULL && (pid == NULL || strtol(pid, NULL, 10) == getpid()) ? strtoull(us, NULL, 10) : 0;
}

static bool open_socket(struct supervisor *s, const char *name)
{
    size_t len = strlen(name);
    if ((name[0] != '/' && name[0] != '@') || len >= sizeof s->address.sun_path) {
        log_warning("NOTIFY_SOCKET is ignored: it must begin with / or @ and be shorter than %zu bytes",
                    sizeof s->address.sun_path);
        return false;
    }
    strcpy(s->address.sun_path, name);
    if (name[0] == '@')
        s->address.sun_path[0] = '\0';
    s->address_len = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + len);
    s->fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (s->fd < 0)
        log_warning("NOTIFY_SOCKET is ignored: %s", strerror(errno));
    return s->fd >= 0;
}

void supervisor_open(struct supervisor *s, uv_loop_t *loop, struct node *node)
{
    const char *name = getenv("NOTIFY_SOCKET");
    *s = (struct supervisor){.fd = -1, .address.sun_family = AF_UNIX, .node = node, .watchdog_us = watchdog_us()};
    if (name == NULL || !open_socket(s, name))
        return;
    uv_timer_init(loop, &s->timer);
    s->timer.data = s;
    uv_timer_start(&s->timer, on_tick, 0, 0);
}

void supervisor_stopping(struct supervisor *s)
{
    tell(s, "STOPPING=1");
}

void supervisor_close(struct supervisor *s)
{
    if (s->fd < 0)
        return;
    if (s->is_watching)
        tell(s, "WATCHDOG_USEC=0");
    uv_close((uv_handle_t *)&s->timer, NULL);
    close(s->fd);
    s->fd = -1;
}
