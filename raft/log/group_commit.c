/* group_commit.c - headers are encoded beside the entries and written together with the payloads where they lie:
 * nothing is copied. A turn makes the new file durable under its name before any record goes into it; the file before
 * it was synced by the group before. Failure: rc and why are set, and the group's file must not be written again,
 * unless it was for want of space: then all of the group is, from where it began. */
#include "raft/log/group_commit.h"
#include <assert.h>
#include <stdio.h>
#include <string.h>

#define PAGE_BYTES 4096

void group_commit_add(struct group_commit *g, const struct log_entry *e)
{
    assert(g->n < GROUP_ENTRIES_MAX);
    if (e->blob != NULL)
        blob_ref(e->blob);
    g->entries[g->n++] = *e;
}

void group_commit_clear(struct group_commit *g)
{
    for (size_t i = 0; i < g->n; i++)
        blob_unref(g->entries[i].blob);
    g->n = 0;
}

/* ---- Turning to a new file ---- */

static int open_new(struct group_commit *g, struct io_file **ret)
{
    const struct io_ops *ops = g->io->ops;
    int rc = g->spare[0] != '\0' ? ops->open(g->io, g->spare, IO_READ | IO_WRITE, ret) : IO_ENOENT;
    if (rc != IO_ENOENT)
        return rc;
    g->spare[0] = '\0'; /* There is none, or somebody has taken it away. */
    g->header.prepared = false;
    rc = ops->unlink(g->io, SEGMENT_NAME_NEW); /* Left by a crash. */
    if (rc != 0 && rc != IO_ENOENT)
        return rc;
    rc = ops->open(g->io, SEGMENT_NAME_NEW, IO_READ | IO_WRITE | IO_CREATE, ret);
    if (rc == 0 && g->allocate_bytes > 0)
        ops->allocate(*ret, g->allocate_bytes); /* Full: go on with what is left, and fail only when a write does. */
    return rc;
}

static int write_header(struct group_commit *g)
{
    uint8_t bytes[SEGMENT_HEADER_BYTES];
    g->seed = g->chain = segment_header_encode(bytes, &g->header);
    struct iovec iov = {bytes, sizeof bytes};
    int rc = g->io->ops->pwritev(g->file, &iov, 1, 0);
    return rc == 0 ? g->io->ops->sync(g->file) : rc;
}

static int turn(struct group_commit *g)
{
    struct io_file *file;
    int rc = open_new(g, &file);
    if (rc != 0)
        return rc;
    if (g->file != NULL)
        g->io->ops->close(g->file);
    g->file = file;
    g->number = g->header.number;
    g->offset = SEGMENT_HEADER_BYTES;
    rc = write_header(g);
    if (rc != 0)
        return rc;
    char name[SEGMENT_NAME_BYTES];
    segment_name(name, g->number);
    rc = g->io->ops->rename(g->io, g->spare[0] != '\0' ? g->spare : SEGMENT_NAME_NEW, name);
    return rc == 0 ? g->io->ops->sync_dir(g->io) : rc;
}

/* ---- Writing records ---- */

/* Encode one record's head behind `pad` zeros that end the record before. */
static void encode_one(struct group_commit *g, size_t i, size_t pad, uint64_t synced)
{
    const struct log_entry *e = &g->entries[i];
    uint8_t *head = g->heads[i];
    memset(head, 0, RECORD_ALIGN);
    struct record r = {.previous_crc = g->chain,
                       .len = (uint32_t)e->len,
                       .type = e->type,
                       .segment = g->number,
                       .index = g->first_index + i,
                       .term = e->term,
                       .synced = synced};
    const uint8_t *payload = e->len > 0 ? e->blob->bytes + e->offset : NULL;
    record_encode(head + RECORD_ALIGN, &r, g->seed, payload);
    g->chain = r.crc;
    g->iov[2 * i] = (struct iovec){head + RECORD_ALIGN - pad, pad + RECORD_HEADER_BYTES};
    g->iov[2 * i + 1] = (struct iovec){(void *)payload, e->len};
}

/* A page that is begun is written whole: for a part of it the kernel would first read it from the disk. */
static size_t rest_of_page(const struct group_commit *g, uint64_t start)
{
    uint64_t end = (g->offset + PAGE_BYTES - 1) / PAGE_BYTES * PAGE_BYTES;
    return end - start >= PAGE_BYTES && end <= g->allocate_bytes ? (size_t)(end - g->offset) : 0;
}

static int write_records(struct group_commit *g)
{
    static uint8_t zeros[RECORD_ALIGN + PAGE_BYTES];
    uint64_t start = g->offset;
    uint32_t chain = g->chain;
    size_t pad = 0;
    for (size_t i = 0; i < g->n; i++) {
        encode_one(g, i, pad, start);
        uint64_t bytes = record_bytes(g->entries[i].len);
        pad = (size_t)(bytes - RECORD_HEADER_BYTES - g->entries[i].len);
        g->offset += bytes;
    }
    g->iov[2 * g->n] = (struct iovec){zeros, pad + rest_of_page(g, start)};
    int rc = g->io->ops->pwritev(g->file, g->iov, (int)(2 * g->n + 1), start);
    uint64_t before_us = g->io->ops->now_us(g->io);
    if (rc == 0)
        rc = g->io->ops->sync(g->file);
    g->synced_us = g->io->ops->now_us(g->io);
    g->sync_us = g->synced_us - before_us;
    if (rc != 0) {
        g->offset = start;
        g->chain = chain;
    }
    return rc;
}

static int finish(struct group_commit *g, int rc)
{
    if (rc == 0)
        return 0;
    char name[SEGMENT_NAME_BYTES];
    segment_name(name, g->turn ? g->header.number : g->number);
    snprintf(g->why, sizeof g->why, "log file %s: %s", name, io_error());
    return rc == IO_ENOSPC ? LOG_ENOSPC : LOG_EIO;
}

static int raise_watermark(struct group_commit *g)
{
    struct log_id last = {g->header.base_term, g->header.base_index};
    if (g->n > 0)
        last = (struct log_id){g->entries[g->n - 1].term, g->first_index + g->n - 1};
    int rc = watermark_set_end(g->watermark, (struct log_position){g->number, g->offset}, last);
    if (rc != 0)
        snprintf(g->why, sizeof g->why, "the file " WATERMARK_NAME ": %s", io_error());
    return rc;
}

void group_commit_run(struct group_commit *g)
{
    int rc = g->turn && !g->turned ? turn(g) : 0;
    g->turned = g->turn && rc == 0;
    if (rc == 0 && g->n > 0)
        rc = write_records(g);
    g->rc = finish(g, rc);
    if (g->rc == 0 && g->watermark != NULL)
        g->rc = raise_watermark(g);
    g->ran = true;
}

int group_commit_mark(struct group_commit *g, uint64_t last_index)
{
    struct record r = {
        .previous_crc = g->chain, .type = RECORD_MARK, .segment = g->number, .index = last_index, .synced = g->offset};
    uint8_t head[RECORD_HEADER_BYTES];
    memset(head, 0, sizeof head);
    record_encode(head, &r, g->seed, NULL);
    struct iovec iov = {head, sizeof head};
    int rc = g->io->ops->pwritev(g->file, &iov, 1, g->offset);
    if (rc == 0)
        rc = g->io->ops->sync(g->file);
    if (rc != 0)
        return rc == IO_ENOSPC ? LOG_ENOSPC : LOG_EIO;
    g->chain = r.crc;
    g->offset += record_bytes(0);
    return 0;
}
