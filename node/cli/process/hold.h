/* hold.h - runs a command while this process holds something: a lock or an ephemeral key. */
#pragma once
#include "node/cli/base/outage.h"
#include "node/cli/process/holdwatch.h"

// clang-format off
#define OPTION_HOLD_TTL OPTION_TTL("Set the session's TTL, from 100ms to 1d (default: HOLDFAST_SESSION_TTL, or 10 s).")
// clang-format on

/* What the cluster has replied about a hold. */
enum hold_state { HOLD_HELD, HOLD_GONE, HOLD_UNKNOWN };

struct hold;

struct hold_kind {
    const char *noun;    /* For messages, such as "lock". */
    const char *revoked; /* For messages: how such a hold ends before it expires. */
    /* Acquires the hold through ctl->client, and sets h->session. A failure has been reported. */
    enum ctl_exit (*acquire)(const struct ctl *ctl, struct hold *h);
    /* Runs on another thread, with a client that has no session. */
    enum hold_state (*ask)(struct client *client, const struct hold *h);
    /* Gives up the hold, and returns its state just before that. */
    enum hold_state (*release)(const struct hold *h);
    /* NULL: the hold ends with the session. Otherwise it outlives the session, --ttl is its lease, and ask() extends
     * the lease. Returns the end of the lease as in channel_now_ms(), on any thread. */
    int64_t (*lease_end_ms)(const struct hold *h);
};

struct hold {
    /* Set by the caller. */
    const struct hold_kind *kind;
    const char *name;
    char **variables; /* For the command, as in struct spawn. acquire() may still complete them. */
    void *ctx;

    /* Set by hold_run(). */
    struct client *client;
    uint64_t session;      /* After acquire(). */
    int64_t ttl_ms;        /* Of the lease, or else of the session. */
    int64_t wait_until_ms; /* The end of --wait; INT64_MAX: none. */
    struct holdwatch *watch;
};

/* Uses the options --ttl and --wait. Returns the command's exit status, or CTL_LOCK_LOST if the hold did not last until
 * the command ended, or a status from 121 to 123 if acquire() failed. After a signal, it may end this process by that
 * signal. If `command` is NULL, it leaves a hold with a lease in place, and returns the status of acquire(). */
enum ctl_exit hold_run(struct ctl *ctl, struct hold *h, char **command);
/* For how long the hold is certain to last, unless it is revoked. */
int64_t hold_left_ms(const struct hold *h);
/* For acquire(): how long to keep trying while the cluster is unavailable. */
struct outage hold_outage(const struct ctl *ctl, const struct hold *h);
/* For acquire(): reports a client's error, unless a signal has caused it. */
enum ctl_exit hold_failed(const struct ctl *ctl, int rc);
