/* tracker.h - CLIENT TRACKING of one connection: which of its reads are tracked, and when its invalidations are sent.
 * The table of keys is in node/server/events/tracking.h. Every function accepts a connection that does not track.
 * Loop thread. */
#pragma once
#include "node/server/conn/conn.h"
#include "node/server/events/tracking.h"

enum tracker_mode {
    TRACKER_ALL_READS,
    TRACKER_OPTIN,  /* Only the reads after CLIENT CACHING YES. */
    TRACKER_OPTOUT, /* All reads but those after CLIENT CACHING NO. */
    TRACKER_BCAST,  /* No reads, but all keys with the client's prefixes. */
};

struct tracker {
    struct tracking_client client;
    struct conn *conn;
    enum tracker_mode mode;
    bool has_caching;      /* CLIENT CACHING applies to the next command or transaction. */
    struct conn *redirect; /* The connection that gets the invalidations, or NULL. Referenced. */
    bool is_redirect_broken;
    bool has_written;       /* A write was answered, and this node may not have applied it yet. */
    uint64_t user_narrowed; /* login_narrowed() when the client's cache was last known to be permitted. */
};

/* NULL: tracking is off. */
struct tracker *conn_tracker(const struct conn *c);
/* Turns tracking on, if it is off. Nothing may be unanswered. NULL: out of memory. */
struct tracker *tracker_open(struct conn *c);
/* Turns tracking off, and drops the invalidations that were not sent. */
void tracker_close(struct conn *c);
/* Call after adding prefixes. False: its user now has more than its share of TRACKING_PREFIXES_BYTES_MAX. */
bool tracker_prefixes_fit_share(struct conn *c);
/* target: NULL for the connection itself. */
void tracker_redirect(struct tracker *t, struct conn *target);
/* As CLIENT GETREDIR reports it: -1 if tracking is off, and 0 without REDIRECT. */
int64_t tracker_redirect_id(const struct conn *c);
/* May the invalidations of c be sent to the target? Both must be logged in as the same user. */
bool tracker_may_redirect(struct conn *c, struct conn *target);
/* The client must drop its whole cache. */
void tracker_flush(struct conn *c);
/* Invalidates the keys that the transaction has read, for CLIENT TRACKING ON inside it. */
void tracker_invalidate_transaction(struct conn *c);

/* ---- For the other files of this module ---- */

/* The parsed request has been submitted. */
void tracker_request_sent(struct conn *c, const struct command_row *row, bool may_block);
/* The transaction is about to be submitted. */
void tracker_sending_transaction(struct conn *c);
/* Call it before the request's reply is written. It may close the connection. */
void tracker_request_ended(struct conn *c, const struct request *r, const struct request_result *result);
/* The parsed request has been run, sent, queued or rejected. */
void tracker_request_parsed(struct conn *c);
/* Adds the invalidations that are due to the output. Call it only between replies. It may close the connection. */
void tracker_send(struct conn *c);
/* Flushes the client's cache if its user has lost a permission. */
void tracker_review_login(struct conn *c);
/* The connection has closed. */
void tracker_connection_closed(struct conn *c);
/* Call once a second. Flushes all caches if this node has not caught up with the leader since the last call. */
void trackers_tick(struct server *s);
