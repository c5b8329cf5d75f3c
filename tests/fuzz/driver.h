/* driver.h - runs requests, inline or in RESP, through the real encoders and a store, and checks every result.
 *
 * The driver has its own SELECT, MULTI and EXEC, and ignores the other commands that a node answers by itself. The
 * arguments $session and $token stand for the last session ID and token that the store has returned. These requests
 * do the work of the cluster:
 *
 *     @level N     raises the feature level. Unless this is the first request, the store starts at LEVEL_NEWEST
 *     @wait MS     advances the clock, and runs the timers that have expired
 *     @time MS     corrects the cluster's Unix time
 *     @take        takes what was offered to the last blocked client
 *     @leave       disconnects the last blocked client
 *     @login HASH  sends further commands as the user default, with the password that has this hash
 *     @restart     restarts the node that sends the requests
 *     @flush       writes all changes to the state file
 *
 * Encoders get a fixed wall clock and random seed, as they do in scripts. They therefore read no time zone files. */
#pragma once
#include "node/server/dispatch/encoding.h"
#include "store/codec/user.h"
#include "store/store.h"

#define DRIVER_QUEUED_MAX 8

struct driver {
    struct store *store; /* Borrowed. Set it, and zero the rest. */
    unsigned database;
    bool restarts; /* The next batch is the first after a restart. */
    int64_t session, token, waiter;
    char proof[USER_PROOF_CHARS]; /* Of @login. */
    bool is_in_multi;
    uint32_t n_queued;
    struct buf queued;

    /* The last request, apart from the driver's own. */
    struct buf encoded;             /* Empty: it was not encoded. */
    char error[ENCODING_ERROR_MAX]; /* The error of the encoder or the store, or "". */
};

void driver_run(struct driver *d, struct bytes requests);
void driver_release(struct driver *d);
