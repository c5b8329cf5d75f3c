/* background_file.h - a small file that is replaced as a whole on an I/O thread, so that its fsyncs never stall the
 * event loop. Changes during a write go into the next write, and a failed write is repeated later. Loop thread. */
#pragma once
#include "raft/io/io.h"

struct background_file {
    /* Set by the owner, with the other fields zero. */
    struct io *io;
    enum io_lane lane;
    const char *name, *draft; /* As for io_replace_file(). Static strings. */
    size_t bytes_max;
    size_t (*encode)(const void *ctx, uint8_t *ret); /* Returns the length of the contents. */
    const void *ctx;

    uint64_t version, durable_version; /* They count the changes. */
    char error[IO_ERROR_MAX];          /* Of the last write; empty if that succeeded. */
    uint64_t again_ms;
    struct background_write *write; /* NULL: none is running. */
};

/* Notes that the contents have changed, and starts to write them. Returns their version. */
uint64_t background_file_change(struct background_file *f);
/* Repeats a failed write. Call it periodically. */
void background_file_poll(struct background_file *f);
/* A running write finishes by itself, and later changes are lost. */
void background_file_release(struct background_file *f);
