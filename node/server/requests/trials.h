/* trials.h - the origin's part in trying scripts as reads (store/trial.h). Loop thread.
 *
 * If a trial ends because the script needs the log, the request moves to the queue of writes. The later reads of its
 * connection move with it, so they keep their order. The node then sends that script to the log at once for a while. */
#pragma once
#include "node/server/requests/held.h"

#define TRIALS_WRITERS 1024

struct trials {
    struct trial_writer {
        uint64_t key, until_ms;
    } writers[TRIALS_WRITERS]; /* Scripts that have needed the log, by their trial_key(). */
    bool has_moved;            /* A request has moved to the writes since they were last sent. */
};

/* Makes the encoded read a trial if it has scripts. */
void trials_mark(const struct requests *q, uint8_t *command, size_t len);
/* The outcome is REFUSAL_NEEDS_LOG. Takes over h, which is the oldest unanswered request of its connection. */
void trials_move(struct requests *q, struct held *h, struct bytes outcome);
