/* diskwatch.h - a thread that notices when the disk has stopped answering, whichever thread waits for it. The
 * I/O threads of the log write and fsync entries, the term and the vote. The event loop only reads. */
#pragma once
#include "raft/io_uv.h"

struct diskwatch;

/* Call silent() once, on the thread, when writes or syncs of io have been under way for timeout_ms without any of them
 * ending. It is not meant to return to what it was. -1: no memory, or no thread. */
int diskwatch_start(const struct io *io, uint64_t timeout_ms, void (*silent)(void *ctx, const char *why), void *ctx,
                    struct diskwatch **ret);
/* Wait for the thread to end. NULL is fine. io must still be there. */
void diskwatch_stop(struct diskwatch *w);

/* ---- How it tells a disk that has stopped answering from one that is slow ---- */

#define STALL_LOOK_MS_MAX 250 /* Between two looks no more than this counts. */

/* Zeroed: nothing was seen yet. */
struct stall {
    uint64_t progress, looked_ms, ms;
};

/* Look again. waiting: an answer is due; progress: a number that changes with each answer. For how
 * long, in ms, it has been waiting without any. A process that was itself stopped, or a machine that slept, looks once
 * when it wakes up: that does not count as the disk's silence. */
uint64_t stall_look(struct stall *s, uint64_t now_ms, bool waiting, uint64_t progress);
