/* workers.h - the load generator of coordination.py. A worker has one connection and at most one open request. */
#pragma once
#include <stddef.h>
#include <stdint.h>

#define LOCK_NAME "bench-lock"
#define WATCHED_KEY "config:color"
#define VALUE_BYTES 128

enum request {
    REQUEST_NONE,
    REQUEST_OPEN,
    REQUEST_RENEW,
    REQUEST_ACQUIRE,
    REQUEST_RELEASE,
    REQUEST_WATCH,
    REQUEST_PUT
};

struct worker {
    int fd;
    enum request request;          /* The open one. */
    uint64_t session;              /* The ID of its session or lease. */
    uint64_t seen;                 /* The sequence number of the last write that its watch reported. */
    uint64_t sent_ns, received_ns; /* Unix time. */
    void *own;                     /* Belongs to the protocol. */
};

/* Any error reply ends the program. Each other reply goes to worker_replied(), with a number:
 *
 *     OPEN      the ID of the session
 *     ACQUIRE   a number that must grow from one holder to the next
 *     WATCH     0 when the watch has started, and then the sequence number in the next value */
struct protocol {
    const char *name;
    unsigned renew_step_ms; /* The system's own client rounds the interval between renewals up to a multiple of this. */
    void (*send)(struct worker *w); /* Sends w->request. */
    void (*receive)(struct worker *w, const char *bytes, size_t len);
};
extern const struct protocol protocol_resp, protocol_etcd;

extern unsigned workers_ttl_s;
extern char workers_value[VALUE_BYTES + 1]; /* For PUT: a sequence number in decimal, with leading zeros. */

void worker_write(const struct worker *w, const void *bytes, size_t len);
void worker_replied(struct worker *w, uint64_t number);
