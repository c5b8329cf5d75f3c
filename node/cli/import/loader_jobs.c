/* loader_jobs.c - queues, workflows and schedules on their way into a cluster. Each kind waits in a spool file of its
 * own, so that the kinds are written in the order of enum item_kind. A spool holds the records of IMPORTJOBS, each as
 * a struct spooled and its fields as pieces. A head is spooled after its parts. */
#include "node/cli/import/job_report.h"
#include "node/cli/import/loader_internal.h"
#include "node/cli/import/loader_old_jobs.h"
#include "node/cli/transfer/cleanup.h"
#include "node/client/leader_conn.h"
#include <inttypes.h>
#include <stdcountof.h>

#define FRAME_BYTES 256 /* ONCE, GUARD, IMPORTJOBS and the counts of a record. */

struct spooled {
    uint64_t kind, n_fields, len;
    int64_t earlier_parts, earlier_previewed_parts;
    uint64_t is_paused_by_command;
};

/* The other parts follow their job or run, so a preview does not need them. */
static bool is_previewed(enum item_kind kind)
{
    return kind < ITEM_HEADS || kind == ITEM_JOB || kind == ITEM_STEP;
}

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
    if (fields->failed)
        return job_fail(l->job, JOB_OUTPUT, "out of memory");
    const struct spooled head = {kind,       (uint64_t)n_fields,   fields->len,
                                 j->n_parts, j->n_previewed_parts, j->is_head_paused_by_command};
    j->n_records[j->head]++;
    return (fwrite(&head, sizeof head, 1, d->file) == 1 && fwrite(fields->text, fields->len, 1, d->file) == 1) ||
           draft_fail(l->job, d);
}

static bool end_head(struct loader *l)
{
    struct loader_jobs *j = &l->jobs;
    bool ok = j->n_head_fields == 0 || spool(l, j->head, &j->head_fields, j->n_head_fields);
    j->n_head_fields = 0;
    j->n_parts = 0;
    j->n_previewed_parts = 0;
    return ok;
}

/* A user may lack the permission for INFO, so this tries an option that needs feature level 7. */
static bool probe_level(struct loader *l)
{
    ADD(l, "IMPORTJOBS", "KEEP", "DRYRUN", "queue", "0", "1", "name", LOADER_NAME);
    if (loader_ask(l, true, 0))
        return true;
    l->jobs.is_old_level = l->reply != NULL && leader_conn_reply_is(l->reply, "ERR");
    return l->jobs.is_old_level && loader_ignore_refusal(l);
}

static bool take_head(struct loader *l, const struct job_item *item)
{
    struct loader_jobs *j = &l->jobs;
    struct job_item head = *item;
    if (!(j->n == 0 ? probe_level(l) : end_head(l)) || (j->is_old_level && !loader_old_jobs_take_head(l, &head)))
        return false;
    j->head = item->kind;
    j->is_head_paused_by_command = job_item_is_paused_by_command(item);
    j->n_heads[j->head]++;
    j->n++;
    j->n_head_fields = encode_fields(&head, &j->head_fields);
    return check_size(l, item, &j->head_fields, j->n_head_fields);
}

bool loader_jobs_take(void *ctx, const struct job_item *item)
{
    struct loader *l = ctx;
    struct loader_jobs *j = &l->jobs;
    if (item->kind < ITEM_HEADS)
        return take_head(l, item);
    if (j->is_old_level && !loader_old_jobs_take_part(l, item))
        return false;
    int n_fields = encode_fields(item, &j->part_fields);
    bool ok = check_size(l, item, &j->part_fields, n_fields) && spool(l, item->kind, &j->part_fields, n_fields);
    j->n_parts++;
    j->n_previewed_parts += is_previewed(item->kind);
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
                            "add the backup's jobs and take its settings, --prefix '' to keep the cluster's " JOB_KINDS
                            " as they are, or --database to restore only keys",
                            kind);
    }
    return true;
}

static bool flush(struct loader *l, enum item_kind kind)
{
    struct loader_jobs *j = &l->jobs;
    if (l->n_args == 0)
        return true;
    if (!j->is_previewing) {
        j->has_begun = true;
        cleanup_set_message("the copy is partial: the keys are in place, but only some " JOB_KINDS
                            "; run the same command again%s to write the rest",
                            l->retry_options);
    }
    if (!loader_ask(l, true, 0))
        return false;
    if (!j->is_old_level)
        return job_report_read(l);
    j->n_written += (uint64_t)l->reply->n;
    j->n_heads_written[kind] += (uint64_t)l->reply->n;
    return true;
}

/* Below feature level 7, REPLACE would take queues and runs back. */
static void begin_request(struct loader *l)
{
    const struct loader_jobs *j = &l->jobs;
    if (!j->is_previewing)
        ADD(l, "GUARD", LOADER_NAME, l->token);
    ADD(l, "IMPORTJOBS", l->replaces && !j->is_old_level ? "REPLACE" : "KEEP");
    if (!j->is_old_level)
        ADD(l, j->is_previewing ? "DRYRUN" : "PAUSED");
}

static bool send_next(struct loader *l, enum item_kind kind)
{
    struct loader_jobs *j = &l->jobs;
    struct draft *d = &j->spools[kind];
    struct buf *fields = &j->part_fields;
    struct spooled head;
    fields->len = 0;
    if (fread(&head, sizeof head, 1, d->file) != 1 || !buf_reserve(fields, head.len) ||
        fread(fields->text, head.len, 1, d->file) != 1)
        return job_fail_errno(l->job, JOB_OUTPUT, d->path);
    fields->len = head.len;
    if (j->is_previewing && !is_previewed(head.kind))
        return true;
    if (!loader_has_room(l, ITEM_FRAME_ARGS + 2 * (int)head.n_fields, fields->len + FRAME_BYTES) && !flush(l, kind))
        return false;
    if (l->n_args == 0)
        begin_request(l);
    ADD(l, job_item_kind_name(head.kind));
    loader_add_number(l, j->is_previewing ? head.earlier_previewed_parts : head.earlier_parts);
    loader_add_number(l, (int64_t)head.n_fields);
    struct bytes piece;
    for (size_t at = 0; pieces_next(fields, &at, &piece);)
        loader_add(l, piece);
    if (!j->is_old_level)
        job_report_expect(j, head.kind, head.is_paused_by_command, fields);
    return true;
}

static bool send_kind(struct loader *l, enum item_kind kind)
{
    struct draft *d = &l->jobs.spools[kind];
    uint64_t n = l->jobs.n_records[kind];
    if (n > 0 && fseek(d->file, 0, SEEK_SET) != 0)
        return draft_fail(l->job, d);
    for (uint64_t i = 0; i < n; i++) {
        job_tell(l->job, "%" PRIu64 " of %" PRIu64 " %s records %s", i, n, job_item_kind_name(kind),
                 l->jobs.is_previewing ? "checked" : "written");
        if (!send_next(l, kind))
            return false;
    }
    return flush(l, kind);
}

static bool preview(struct loader *l)
{
    bool ok = true;
    l->jobs.is_previewing = true;
    for (enum item_kind kind = 0; ok && kind < ITEM_HEADS; kind++)
        ok = send_kind(l, kind);
    l->jobs.is_previewing = false;
    ok = ok && job_report_foresee_losses(l);
    if (!ok || !l->is_dry)
        job_report_clear(&l->jobs);
    return ok;
}

/* The spools are flushed before the first key is written, so that a full disk changes nothing. */
bool loader_jobs_end(struct loader *l)
{
    if (!end_head(l))
        return false;
    for (struct draft *d = l->jobs.spools; d < l->jobs.spools + ITEM_HEADS; d++)
        if (d->file != NULL && fflush(d->file) != 0)
            return draft_fail(l->job, d);
    return l->jobs.is_old_level || !(l->is_dry || l->replaces) || preview(l);
}

/* A claim of SCHEDULE DUE that exists is newer than the backup's, so keeping it loses nothing. */
bool loader_jobs_write(struct loader *l, bool is_full)
{
    for (enum item_kind kind = 0; kind < ITEM_HEADS; kind++) {
        if (!send_kind(l, kind))
            return false;
        if (is_full && !l->replaces && kind != ITEM_DUE && l->jobs.n_heads_written[kind] < l->jobs.n_heads[kind])
            return job_fail(l->job, JOB_REFUSED,
                            "during the restore, another client created a %s that the backup has too: stop that client",
                            job_item_kind_name(kind));
    }
    job_report_losses(l);
    return true;
}

void loader_jobs_close(struct loader *l)
{
    for (size_t i = 0; i < ITEM_HEADS; i++)
        draft_close(&l->jobs.spools[i]);
    buf_release(&l->jobs.head_fields);
    buf_release(&l->jobs.part_fields);
    buf_release(&l->jobs.expected);
}
