/* background_file.c - a write owns a copy of the contents, so it can outlive its file. */
#include "raft/io/background_file.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define AGAIN_MS 100

struct background_write {
    struct io_job job;            /* First, so that the callbacks can cast it. */
    struct background_file *file; /* NULL after its release. Not for the worker. */
    struct io *io;
    const char *name, *draft;
    uint64_t version;
    char error[IO_ERROR_MAX];
    size_t len;
    uint8_t bytes[];
};

static void run_write(struct io_job *job)
{
    struct background_write *w = (struct background_write *)job;
    int rc = io_replace_file(w->io, w->name, w->draft, w->bytes, w->len);
    snprintf(w->error, sizeof w->error, "%s", rc != 0 ? io_error() : "");
}

static void finish_write(struct io_job *job)
{
    struct background_write *w = (struct background_write *)job;
    struct background_file *f = w->file;
    if (f != NULL) {
        f->write = NULL;
        memcpy(f->error, w->error, sizeof f->error);
        if (w->error[0] == '\0')
            f->durable_version = w->version;
        else
            f->again_ms = f->io->ops->now_ms(f->io) + AGAIN_MS;
        background_file_poll(f);
    }
    free(w);
}

void background_file_poll(struct background_file *f)
{
    if (f->write != NULL || f->durable_version == f->version || f->io->ops->now_ms(f->io) < f->again_ms)
        return;
    struct background_write *w = malloc(sizeof *w + f->bytes_max);
    if (w == NULL)
        return; /* The next poll tries again. */
    *w = (struct background_write){.job = {.run = run_write, .done = finish_write},
                                   .file = f,
                                   .io = f->io,
                                   .name = f->name,
                                   .draft = f->draft,
                                   .version = f->version,
                                   .error = "the write did not run"};
    w->len = f->encode(f->ctx, w->bytes);
    f->write = w;
    f->io->ops->submit(f->io, f->lane, &w->job);
}

uint64_t background_file_change(struct background_file *f)
{
    f->version++;
    background_file_poll(f);
    return f->version;
}

void background_file_release(struct background_file *f)
{
    if (f->write != NULL)
        f->write->file = NULL;
    f->write = NULL;
}
