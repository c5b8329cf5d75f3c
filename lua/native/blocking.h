/* blocking.h - runs a job on the calling thread, and ends it early after Ctrl-C. */
#pragma once
#include "lua/native/interrupt.h"
#include "node/client/client_thread.h"

#define BLOCKING_CLEANUP_MS 1000 /* After Ctrl-C, for releasing a lock or leaving a queue. */

struct blocking_options {
    struct interrupt watch;
    struct client_thread *thread; /* Its pending tasks run first. NULL: the client has no thread. */
    int64_t until_ms;             /* The job is interrupted at this time of channel_now_ms(). 0: no limit. */
    struct client_request undo;   /* A write that is sent if the job was interrupted. argc is 0 if there is none. */
};

void blocking_run(struct client *c, struct client_job *job, const struct blocking_options *options,
                  struct client_result *ret);
