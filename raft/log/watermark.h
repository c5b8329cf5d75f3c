/* watermark.h - the file "watermark", which records outside the log how far the log was fsynced.
 *
 * A segment cannot prove that its own end is missing. The watermark is written after each fsync of the log and before
 * the acknowledgment, but is itself fsynced only in the background. It therefore never claims more than is durable. It
 * is exact after the death of the process, and may lag after a power failure.
 *
 * The file has four slots, each in a sector of its own and with one writing thread. docs/internals/disk-formats.md
 * has the layout. A slot that is invalid, or belongs to another incarnation of the directory, reads as zeros. */
#pragma once
#include "raft/log/segment.h"

#define WATERMARK_NAME "watermark"

struct watermark_state {
    struct log_position end; /* The entries in the segments reach at least this far. */
    struct log_id last;      /* The last entry of the log at that position. */
    uint64_t first_segment;  /* The log has removed no segment with this or a higher number. */
    uint64_t meta_sequence;  /* The file "meta" has at least this sequence number. */
    struct log_id commit;    /* This entry was committed. */
};

struct watermark {
    struct io *io;
    struct io_file *file; /* NULL when closed. */
    uint64_t incarnation;
};

/* All functions return 0 or LOG_EIO, and io_error() has the message. */

/* A missing file reads as zeros. */
int watermark_read(struct io *io, uint64_t incarnation, struct watermark_state *ret);
/* Opens or creates the file. The caller makes its name durable. */
int watermark_open(struct watermark *w, struct io *io, uint64_t incarnation);
void watermark_close(struct watermark *w);

/* Each of these writes one slot, without an fsync. */
[[nodiscard]] int watermark_set_end(struct watermark *w, struct log_position end, struct log_id last);
[[nodiscard]] int watermark_set_first_segment(struct watermark *w, uint64_t number);
[[nodiscard]] int watermark_set_meta_sequence(struct watermark *w, uint64_t sequence);
[[nodiscard]] int watermark_set_commit(struct watermark *w, struct log_id commit);
[[nodiscard]] int watermark_sync(struct watermark *w);
