/* commit_note.c - copies the last committed entry into the watermark, on the log's I/O thread and without an fsync.
 * The state file may lag by seconds, so after a crash only this note shows that later entries were committed. */
#include "raft/log/log_internal.h"
#include <stddef.h>

#define NOTE_EVERY_MS 10 /* The note that this suppresses is written by the next poll. */

#define log_of_job(j) ((struct log *)((char *)(j) - offsetof(struct log, commit_note.job)))

/* A failure costs only the note. The next write of the log meets the same fault, and reports it. */
static void write_note(struct io_job *job)
{
    struct log *l = log_of_job(job);
    (void)watermark_set_commit(&l->watermark, l->commit_note.written);
}

static void wrote_note(struct io_job *job)
{
    struct log *l = log_of_job(job);
    l->commit_note.is_running = false;
    l->watermark_sync.is_needed = true;
    if (l->closing)
        log_close_when_idle(l);
}

void commit_note_poll(struct log *l)
{
    struct commit_note *n = &l->commit_note;
    if (n->is_running || n->wanted.index == n->written.index || l->failed || l->closing)
        return;
    uint64_t now_ms = l->io->ops->now_ms(l->io);
    if (now_ms < n->next_ms)
        return;
    n->next_ms = now_ms + NOTE_EVERY_MS;
    n->written = n->wanted;
    n->is_running = true;
    n->job = (struct io_job){.run = write_note, .done = wrote_note};
    l->io->ops->submit(l->io, IO_LANE_LOG, &n->job);
}

void log_note_commit(struct log *l, struct log_id commit)
{
    l->commit_note.wanted = commit;
    commit_note_poll(l);
}

struct log_id log_noted_commit(const struct log *l)
{
    return l->found.commit;
}
