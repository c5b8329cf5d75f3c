/* proxy.h - stands between one worker and the node, and stops at the write at which the worker is to be killed.
 * The test and unknown processes also have a proxy, which never stops. */
#pragma once
#include "node/cli/local/local_node.h"
#include "node/cli/test/crashes.h"

constexpr int PROXY_OF_TEST = 0;
constexpr int PROXY_OF_UNKNOWN = -1;

struct proxy {
    /* Set these fields, and zero the rest. */
    int worker;   /* From 1, or one of the constants above. */
    int epoll_fd; /* Becomes ready when proxy_run() has work. */
    struct local_node *node;
    const struct resp_value *commands; /* The node's reply to COMMAND. */
    struct crashes *crashes;

    bool has_connected;
    bool has_asked_for_work;
    bool wants_crash;
    struct link *links;
    struct last_step last_step;
    int64_t *sessions;
    size_t n_sessions, sessions_cap;
};

/* Takes over an accepted connection. */
void proxy_add(struct proxy *p, int fd);
/* Forwards what has arrived. Once it has set `wants_crash`, it forwards nothing until proxy_reset(). */
void proxy_run(struct proxy *p);
/* Call this when the worker is gone. Drops its connections, and closes its sessions. Like proxy_close(), it first
 * waits for the outstanding replies that `crashes` needs. */
void proxy_reset(struct proxy *p);
void proxy_close(struct proxy *p);
