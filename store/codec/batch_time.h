/* batch_time.h - from feature level 5, the leader appends its Unix time to each batch that it puts into the log. The
 * state machine ignores that time. Only `holdfast recover` reads it. */
#pragma once
#include "store/base/little.h"
#include "store/codec/command.h"

#define BATCH_VERSION_TIMED 3
#define BATCH_TIME_BYTES 8

/* The batch must have version BATCH_VERSION, and space for BATCH_TIME_BYTES after `len`. Returns the new length. */
static inline size_t batch_time_append(uint8_t *batch, size_t len, uint64_t unix_ms)
{
    batch[0] = BATCH_VERSION_TIMED;
    little_put_u64(batch + len, unix_ms);
    return len + BATCH_TIME_BYTES;
}

/* These two need a batch with a valid header. */
static inline size_t batch_commands_end(struct bytes batch)
{
    return batch.base[0] == BATCH_VERSION_TIMED ? batch.len - BATCH_TIME_BYTES : batch.len;
}

/* 0: the batch has no time. */
static inline int64_t batch_time_ms(struct bytes batch)
{
    return batch.base[0] == BATCH_VERSION_TIMED ? (int64_t)little_u64(batch.base + batch_commands_end(batch)) : 0;
}
