/* loader_jobs.c - queues, workflows and schedules on their way into a cluster. Each kind waits in a spool file of its
 * own, so that the kinds are written in the order of enum item_kind. A spool holds the records of IMPORTJOBS, each as
 * a struct spooled and the arguments as pieces. A head is spooled after its parts. */
#include "node/cli/import/loader_internal.h"
#include "node/cli/transfer/cleanup.h"
#include <inttypes.h>
#include <stdcountof.h>

#define FRAME_BYTES 256 /* ONCE, GUARD, IMPORTJOBS and the counts of a record. */

struct spooled {
    uint64_t n_args, len;
    uint64_t is_queue, n_jobs; /* For the head of a queue; else 0. */
};

/* ---- Reading the source ---- */

/* Replaces `ret` with the item's pairs of a field and a value. Returns the number of pairs. */
static int encode_fields(const struct job_item *item, struct buf *ret)
{
    int n = 0;
    ret->len = 0;
    for (const struct field_row *row = job_item_fields(item->kind); row->name != NULL; row++) {
        if (!item->has[row->field])
            continue;
        n++;
        pieces_add(ret, bytes_of_text(row->name));
        if (row->type == FIELD_IS_TEXT)
            pieces_add(ret, item->text[row->field]);
        else if (row->type == FIELD_IS_CHOICE)
            pieces_add(ret, bytes_of_text(row->choices[item->number[row->field]]));
        else
            pieces_add_int(ret, item->number[row->field]);
    }
    return n;
}

/* --skip does not apply, because a queue without one of its jobs is not a copy. */
static bool check_size(struct loader *l, const struct job_item *item, const struct buf *fields, int n_fields)
{
    int64_t longest = 0;
    for (size_t i = 0; i < ITEM_FIELDS; i++)
        longest = (int64_t)item->text[i].len > longest ? (int64_t)item->text[i].len : longest;
    const struct {
        const char *setting;
        int64_t needed, max;
    } limits[] = {{"max_value_bytes", longest, l->value_max},
                  {"max_request_bytes", (int64_t)fields->len + FRAME_BYTES, l->bytes_max},
                  {"max_args", 2 * n_fields + LOADER_SLACK_ARGS, l->args_max}};
    for (size_t i = 0; i < countof(limits); i++)
        if (limits[i].needed > limits[i].max)
            return job_fail(l->job, JOB_INPUT,
                            "a %s record of '%.*s' exceeds %s (%" PRId64 "): raise that setting to at least %" PRId64,
                            job_item_kind_name(item->kind), RECORD_SHOWN(item->text[FIELD_NAME]), limits[i].setting,
                            limits[i].max, limits[i].needed);
    return true;
}

static bool spool(struct loader *l, enum item_kind kind, const struct buf *fields, int n_fields)
{
    struct loader_jobs *j = &l->jobs;
    struct draft *d = &j->spools[j->head];
    if (d->file == NULL && !draft_open_unnamed(l->job, d))
        return false;
    j->record.len = 0;
    pieces_add(&j->record, bytes_of_text(job_item_kind_name(kind)));
    pieces_add_int(&j->record, j->n_parts);
    pieces_add_int(&j->record, n_fields);
    buf_append(&j->record, fields->text, fields->len);
    if (j->record.failed || fields->failed)
        return job_fail(l->job, JOB_OUTPUT, "out of memory");
    const struct spooled head = {ITEM_FRAME_ARGS + 2 * (uint64_t)n_fields, j->record.len, kind == ITEM_QUEUE,
                                 kind == ITEM_QUEUE ? j->n_head_jobs : 0};
    j->n_records[j->head]++;
    return (fwrite(&head, sizeof head, 1, d->file) == 1 && fwrite(j->record.text, j->record.len, 1, d->file) == 1) ||
           draft_fail(l->job, d);
}

static bool end_head(struct loader *l)
{
    struct loader_jobs *j = &l->jobs;
    bool ok = j->n_head_fields == 0 || spool(l, j->head, &j->head_fields, j->n_head_fields);
    j->n_head_fields = 0;
    j->n_parts = 0;
    j->n_head_jobs = 0;
    return ok;
}

static struct job_item adjust_head(const struct loader *l, const struct job_item *item)
{
    struct job_item head = *item;
    if (l->pauses && (head.kind == ITEM_QUEUE || head.kind == ITEM_SCHEDULE)) {
        if (head.number[FIELD_PAUSED] != 0)
            l->was_paused(l->ctx, head.kind == ITEM_SCHEDULE, head.text[FIELD_NAME]);
        head.has[FIELD_PAUSED] = true;
        head.number[FIELD_PAUSED] = 1;
    }
    return head;
}

bool loader_jobs_take(void *ctx, const struct job_item *item)
{
    struct loader *l = ctx;
    struct loader_jobs *j = &l->jobs;
    if (item->kind < ITEM_HEADS) {
        if (!end_head(l))
            return false;
        j->head = item->kind;
        j->n_heads[j->head]++;
        j->n++;
        const struct job_item head = adjust_head(l, item);
        j->n_head_fields = encode_fields(&head, &j->head_fields);
        return check_size(l, item, &j->head_fields, j->n_head_fields);
    }
    int n_fields = encode_fields(item, &j->part_fields);
    bool ok = check_size(l, item, &j->part_fields, n_fields) && spool(l, item->kind, &j->part_fields, n_fields);
    j->n_parts++;
    j->n_head_jobs += item->kind == ITEM_JOB;
    return ok;
}

/* ---- Writing ---- */

static bool is_empty_list(const struct resp_value *reply)
{
    return reply->type == RESP_ARRAY && reply->n == 2 && reply->parts[1].n == 0;
}

bool loader_jobs_check_empty(struct loader *l)
{
    static const enum item_kind listed[] = {ITEM_QUEUE, ITEM_WORKFLOW, ITEM_SCHEDULE};
    for (size_t i = 0; l->jobs.n > 0 && i < countof(listed); i++) {
        const char *kind = job_item_kind_name(listed[i]);
        ADD(l, kind, "LIST", "COUNT", "1");
        if (!loader_ask(l, false, 0))
            return false;
        if (!is_empty_list(l->reply))
            return job_fail(l->job, JOB_REFUSED,
                            "the cluster has a %s, but a full restore requires an empty cluster. Use --replace to "
                            "overwrite the " JOB_KINDS " that the backup has, --prefix '' to keep them, or "
                            "--database to restore only keys",
                            kind);
    }
    return true;
}

static bool flush(struct loader *l)
{
    if (l->n_args == 0)
        return true;
    l->jobs.has_begun = true;
    cleanup_set_message("the copy is partial: the keys are in place, but only some " JOB_KINDS
                        "; run the same command again%s to write the rest",
                        l->retry_options);
    if (!loader_ask(l, true, 0))
        return false;
    struct loader_jobs *j = &l->jobs;
    j->n_written += (uint64_t)l->reply->n;
    j->n_jobs_written += (uint64_t)l->reply->n == j->n_sent_queues ? j->n_sent_jobs : 0;
    j->n_sent_queues = j->n_sent_jobs = 0;
    return true;
}

static bool write_next(struct loader *l, struct draft *d)
{
    struct loader_jobs *j = &l->jobs;
    struct buf *record = &j->record;
    struct spooled head;
    record->len = 0;
    if (fread(&head, sizeof head, 1, d->file) != 1 || !buf_reserve(record, head.len) ||
        fread(record->text, head.len, 1, d->file) != 1)
        return job_fail_errno(l->job, JOB_OUTPUT, d->path);
    record->len = head.len;
    if (!loader_has_room(l, (int)head.n_args, record->len) && !flush(l))
        return false;
    if (l->n_args == 0)
        ADD(l, "GUARD", LOADER_NAME, l->token, "IMPORTJOBS", l->replaces ? "REPLACE" : "KEEP");
    struct bytes piece;
    for (size_t at = 0; pieces_next(record, &at, &piece);)
        loader_add(l, piece);
    j->n_sent_queues += head.is_queue;
    j->n_sent_jobs += head.n_jobs;
    return !(head.is_queue && j->may_keep_queues) || flush(l);
}

/* The spools are flushed before the first key is written, so that a full disk changes nothing. */
bool loader_jobs_end(struct loader *l)
{
    if (!end_head(l))
        return false;
    for (struct draft *d = l->jobs.spools; d < l->jobs.spools + ITEM_HEADS; d++)
        if (d->file != NULL && (fflush(d->file) != 0 || fseek(d->file, 0, SEEK_SET) != 0))
            return draft_fail(l->job, d);
    return true;
}

static bool write_kind(struct loader *l, enum item_kind kind)
{
    struct draft *d = &l->jobs.spools[kind];
    uint64_t n = l->jobs.n_records[kind];
    for (uint64_t i = 0; i < n; i++) {
        job_tell(l->job, "%" PRIu64 " of %" PRIu64 " %s records written", i, n, job_item_kind_name(kind));
        if (!write_next(l, d))
            return false;
    }
    return flush(l);
}

/* IMPORTJOBS returns only the number of queues that it wrote. If it may keep some, each queue needs a request of its
 * own to show whose jobs were written. A user who may not list the queues gets the same. */
static bool probe_queues(struct loader *l)
{
    if (l->replaces || l->jobs.n_heads[ITEM_QUEUE] == 0)
        return true;
    ADD(l, "QUEUE", "LIST", "COUNT", "1");
    l->jobs.may_keep_queues = !loader_ask(l, false, 0) || !is_empty_list(l->reply);
    return loader_ignore_refusal(l);
}

/* A claim of SCHEDULE DUE that exists is newer than the backup's, so keeping it loses nothing. */
bool loader_jobs_write(struct loader *l, bool is_full)
{
    for (enum item_kind kind = 0; kind < ITEM_HEADS; kind++) {
        uint64_t before = l->jobs.n_written;
        if ((kind == ITEM_QUEUE && !probe_queues(l)) || !write_kind(l, kind))
            return false;
        l->jobs.n_heads_written[kind] = l->jobs.n_written - before;
        if (is_full && kind != ITEM_DUE && l->jobs.n_heads_written[kind] < l->jobs.n_heads[kind])
            return job_fail(l->job, JOB_REFUSED,
                            "during the restore, another client created a %s that the backup has too: stop that client",
                            job_item_kind_name(kind));
    }
    return true;
}

void loader_jobs_close(struct loader *l)
{
    for (size_t i = 0; i < ITEM_HEADS; i++)
        draft_close(&l->jobs.spools[i]);
    buf_release(&l->jobs.head_fields);
    buf_release(&l->jobs.part_fields);
    buf_release(&l->jobs.record);
}
