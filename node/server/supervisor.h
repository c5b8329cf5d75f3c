/* supervisor.h - what systemd is told: that the node serves, in the words of /readyz; that its loop turns; that it
 * ends. Without NOTIFY_SOCKET nothing is done. Loop thread. Source: sd_notify(3). */
#pragma once
#include "node/server/monitor/metrics.h"
#include <sys/un.h>

struct supervisor {
    int fd; /* -1: there is none. */
    struct sockaddr_un address;
    socklen_t address_len;
    struct node *node;
    uv_timer_t timer;
    uint64_t watchdog_us; /* 0: none */
    bool is_watching;     /* It has been told to expect signs of life. */
    bool knows_ready;
    char status[METRICS_WHY_MAX]; /* As told last. */
};

void supervisor_open(struct supervisor *s, uv_loop_t *loop, struct node *node);
/* The process is about to end for good. */
void supervisor_stopping(struct supervisor *s);
/* The watchdog rests from here on: closing the state, and starting again to heal it, may take long.
 * s must live until the loop has turned once more. */
void supervisor_close(struct supervisor *s);
