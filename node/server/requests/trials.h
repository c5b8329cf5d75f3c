/* trials.h - the origin's part in trying scripts as reads (store/trial.h). Loop thread.
 *
 * If a trial ends because the script needs the log, the request returns to the queue as a write. The later reads of its
 * pipeline return with it, so they keep their order. The node then sends that script to the log at once for a while. */
#pragma once
#include "node/server/requests/request.h"

#define TRIALS_WRITERS 1024

struct trials {
    struct trial_writer {
        uint64_t key, until_ms;
    } writers[TRIALS_WRITERS]; /* Scripts that have needed the log, by their trial_key(). */
};

/* Makes a new read a trial if it has scripts. */
void trials_mark(struct request *r);
/* The outcome is REFUSAL_NEEDS_LOG. */
void trials_move(struct requests *q, struct request *r, struct bytes outcome);
