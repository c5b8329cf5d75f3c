/* blocking.h - runs a job on the calling thread. The program's signal handlers run meanwhile, and may make nested calls.
 * The job ends early if a handler raises an error, as that for Ctrl-C does. */
#pragma once
#include "lua/native/interrupt.h"
#include "node/client/client_queue.h"

struct blocking_options {
    struct interrupt watch;
    struct client_queue *queue; /* Its pending tasks run first. */
    const bool *is_closed;      /* A signal handler has closed the client, which ends the job. */
    int64_t until_ms;           /* The job is interrupted at this time of channel_now_ms(). 0: no limit. */
    struct client_request undo; /* A write that is sent if the job was interrupted. argc is 0 if there is none. */
};

void blocking_run(struct client *c, struct client_job *job, const struct blocking_options *options,
                  struct client_result *ret);
