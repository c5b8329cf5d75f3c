/* watermark.c - see watermark.h */
#include "raft/log/watermark.h"
#include "raft/log/crc32c.h"
#include "raft/io/le.h"
#include <string.h>

#define WATERMARK_VERSION 1
#define SECTOR_BYTES 512
#define SLOT_VALUES 4
#define SLOT_HEAD_BYTES 16
#define SLOT_BYTES (SLOT_HEAD_BYTES + 8 * SLOT_VALUES)

enum slot { SLOT_END, SLOT_FIRST_SEGMENT, SLOT_META_SEQUENCE, SLOT_COMMIT, SLOTS };

static uint64_t slot_value(const uint8_t *slot, uint64_t incarnation, size_t i)
{
    bool is_valid = le32_get(slot) == crc32c(0, slot + 4, SLOT_BYTES - 4) && le32_get(slot + 4) == WATERMARK_VERSION &&
                    le64_get(slot + 8) == incarnation;
    return is_valid ? le64_get(slot + SLOT_HEAD_BYTES + 8 * i) : 0;
}

int watermark_read(struct io *io, uint64_t incarnation, struct watermark_state *ret)
{
    uint8_t slots[SLOTS][SECTOR_BYTES];
    memset(slots, 0, sizeof slots);
    long len = io_read_file(io, WATERMARK_NAME, slots, sizeof slots);
    if (len < 0 && len != IO_ENOENT)
        return LOG_EIO;
    ret->end.segment = slot_value(slots[SLOT_END], incarnation, 0);
    ret->end.offset = slot_value(slots[SLOT_END], incarnation, 1);
    ret->last.term = slot_value(slots[SLOT_END], incarnation, 2);
    ret->last.index = slot_value(slots[SLOT_END], incarnation, 3);
    ret->first_segment = slot_value(slots[SLOT_FIRST_SEGMENT], incarnation, 0);
    ret->meta_sequence = slot_value(slots[SLOT_META_SEQUENCE], incarnation, 0);
    ret->commit.term = slot_value(slots[SLOT_COMMIT], incarnation, 0);
    ret->commit.index = slot_value(slots[SLOT_COMMIT], incarnation, 1);
    return 0;
}

int watermark_open(struct watermark *w, struct io *io, uint64_t incarnation)
{
    *w = (struct watermark){.io = io, .incarnation = incarnation};
    int rc = io->ops->open(io, WATERMARK_NAME, IO_READ | IO_WRITE, &w->file);
    if (rc == IO_ENOENT)
        rc = io->ops->open(io, WATERMARK_NAME, IO_READ | IO_WRITE | IO_CREATE, &w->file);
    if (rc == 0)
        rc = io->ops->allocate(w->file, SLOTS * SECTOR_BYTES);
    return rc == 0 ? 0 : LOG_EIO;
}

void watermark_close(struct watermark *w)
{
    if (w->file != NULL)
        w->io->ops->close(w->file);
    w->file = NULL;
}

/* On a full copy-on-write file system even an overwrite fails. The slot then lags, which must not stop the node. */
static int write_slot(struct watermark *w, enum slot slot, const uint64_t values[SLOT_VALUES])
{
    uint8_t bytes[SLOT_BYTES];
    le32_put(bytes + 4, WATERMARK_VERSION);
    le64_put(bytes + 8, w->incarnation);
    for (size_t i = 0; i < SLOT_VALUES; i++)
        le64_put(bytes + SLOT_HEAD_BYTES + 8 * i, values[i]);
    le32_put(bytes, crc32c(0, bytes + 4, SLOT_BYTES - 4));
    int rc = w->io->ops->pwritev(w->file, &(struct iovec){bytes, sizeof bytes}, 1, (uint64_t)slot * SECTOR_BYTES);
    return rc == 0 || rc == IO_ENOSPC ? 0 : LOG_EIO;
}

int watermark_set_end(struct watermark *w, struct log_position end, struct log_id last)
{
    return write_slot(w, SLOT_END, (uint64_t[SLOT_VALUES]){end.segment, end.offset, last.term, last.index});
}

int watermark_set_first_segment(struct watermark *w, uint64_t number)
{
    return write_slot(w, SLOT_FIRST_SEGMENT, (uint64_t[SLOT_VALUES]){number});
}

int watermark_set_meta_sequence(struct watermark *w, uint64_t sequence)
{
    return write_slot(w, SLOT_META_SEQUENCE, (uint64_t[SLOT_VALUES]){sequence});
}

int watermark_set_commit(struct watermark *w, struct log_id commit)
{
    return write_slot(w, SLOT_COMMIT, (uint64_t[SLOT_VALUES]){commit.term, commit.index});
}

int watermark_sync(struct watermark *w)
{
    return w->io->ops->sync(w->file) == 0 ? 0 : LOG_EIO;
}
