/* job_import.c - the stage is one record: u8 kind of its head, u64 number of parts, u64 hash of the name, the numbers,
 * the references. */
#include "store/jobs/job_import.h"
#include "store/base/little.h"
#include "store/jobs/import_merge.h"
#include "store/jobs/queue_copy.h"
#include "store/jobs/schedule_copy.h"
#include "store/jobs/workflow_copy.h"
#include <xxhash.h>

#define STAGE_NAME bytes_of_text("stage")
#define AT_NUMBERS 17
#define AT_REFS (AT_NUMBERS + (size_t)8 * QUEUE_FIELDS_AT_LEVEL_3)
#define STAGE_BYTES (AT_REFS + (size_t)QUEUE_TREES * JOB_TREE_REF_BYTES)

/* Both functions return false after replying with an error, and then leave the stage's trees to the caller. */
static const struct {
    enum job_kind kind;
    size_t n_trees;
    bool (*add_part)(struct op_context *cx, struct job_stage *stage, const struct job_item *part);
    /* Replaces what has that name. Takes over the stage's trees, if it has any. */
    bool (*commit)(struct op_context *cx, const struct job_stage *stage, const struct job_item *head);
} importers[ITEM_HEADS] = {
    [ITEM_QUEUE] = {JOB_KIND_QUEUE, QUEUE_TREES, queue_import_part, queue_import_commit},
    [ITEM_WORKFLOW] = {JOB_KIND_WORKFLOW, 1, workflow_import_part, workflow_import_commit},
    [ITEM_SCHEDULE] = {JOB_KIND_SCHEDULE, .commit = schedule_import},
    [ITEM_DUE] = {JOB_KIND_CLAIM, .commit = period_claim_import},
};

/* ---- The stage ---- */

void job_import_load_stage(struct op_context *cx, struct job_stage *ret)
{
    const struct row *row = jobs_record(cx, JOB_KIND_STAGE, STAGE_NAME);
    *ret = (struct job_stage){0};
    if (row == NULL)
        return;
    ret->head = (enum item_kind)row->value[0];
    ret->n_parts = (int64_t)little_u64(row->value + 1);
    ret->name_hash = little_u64(row->value + 9);
    for (size_t i = 0; i < QUEUE_FIELDS_AT_LEVEL_3; i++)
        ret->numbers[i] = (int64_t)little_u64(row->value + AT_NUMBERS + 8 * i);
    memcpy(ret->refs, row->value + AT_REFS, sizeof ret->refs);
}

static void save_stage(struct op_context *cx, const struct job_stage *stage)
{
    uint8_t value[STAGE_BYTES] = {(uint8_t)stage->head};
    little_put_u64(value + 1, (uint64_t)stage->n_parts);
    little_put_u64(value + 9, stage->name_hash);
    for (size_t i = 0; i < QUEUE_FIELDS_AT_LEVEL_3; i++)
        little_put_u64(value + AT_NUMBERS + 8 * i, (uint64_t)stage->numbers[i]);
    memcpy(value + AT_REFS, stage->refs, sizeof stage->refs);
    if (stage->n_parts > 0)
        jobs_put_record(cx, JOB_KIND_STAGE, STAGE_NAME, bytes_at(value, sizeof value),
                        jobs_after_ms(cx, IMPORT_STAGED_MS));
    else if (jobs_record(cx, JOB_KIND_STAGE, STAGE_NAME) != NULL)
        jobs_delete_record(cx, JOB_KIND_STAGE, STAGE_NAME);
}

static void create_trees(struct op_context *cx, struct job_stage *stage)
{
    struct job_tree t;
    for (size_t i = 0; i < importers[stage->head].n_trees; i++) {
        job_tree_create(cx, &t);
        job_tree_close(&t, stage->refs[i]);
    }
}

static void discard_stage(struct op_context *cx, struct job_stage *stage)
{
    struct job_tree t;
    for (size_t i = 0; stage->n_parts > 0 && i < importers[stage->head].n_trees; i++) {
        job_tree_open(cx, stage->refs[i], &t);
        job_tree_discard(&t);
    }
    *stage = (struct job_stage){0};
}

void job_import_timer(struct op_context *cx)
{
    struct job_stage stage;
    job_import_load_stage(cx, &stage);
    discard_stage(cx, &stage);
    save_stage(cx, &stage);
}

/* ---- The command ---- */

struct import {
    struct op_context *cx;
    struct job_stage stage;
    bool replaces;
    int64_t n_written;
    /* From feature level 7. */
    struct import_merge merge;
    struct outcome_buf verdicts;
};

/* A record without earlier parts begins anew. Any other must find exactly its earlier parts, so none is ever missing. */
static bool continues_stage(struct import *im, const struct job_item *item, int64_t earlier_parts)
{
    uint64_t name_hash = XXH3_64bits(item->text[FIELD_NAME].base, item->text[FIELD_NAME].len);
    if (earlier_parts == 0) {
        discard_stage(im->cx, &im->stage);
        im->stage.head = job_item_head(item->kind);
        im->stage.name_hash = name_hash;
    }
    int64_t n = im->stage.head == job_item_head(item->kind) && im->stage.name_hash == name_hash ? im->stage.n_parts : 0;
    if (n != earlier_parts)
        jobs_refuse(
            im->cx, "REFUSED the %s record of '%.*s' expects %lld earlier parts, but %lld are staged; import again",
            job_item_kind_name(item->kind), SHOW(item->text[FIELD_NAME]), (long long)earlier_parts, (long long)n);
    return n == earlier_parts;
}

/* Below feature level 7, a head replaces all that has its name. */
static bool import_item(struct import *im, const struct job_item *item)
{
    struct job_stage *stage = &im->stage;
    if (item->kind >= ITEM_HEADS) {
        if (stage->n_parts++ == 0)
            create_trees(im->cx, stage);
        return importers[stage->head].add_part(im->cx, stage, item);
    }
    if (!im->replaces && jobs_record(im->cx, importers[item->kind].kind, item->text[FIELD_NAME]) != NULL) {
        discard_stage(im->cx, stage);
        return true;
    }
    if (!importers[item->kind].commit(im->cx, stage, item))
        return false;
    *stage = (struct job_stage){0};
    im->n_written++;
    return true;
}

/* A caller that gets no report would not learn of a record that was left out. */
static bool demand_harmless(struct import *im, const struct job_item *item, enum item_verdict verdict)
{
    const char *why = verdict == VERDICT_DIFFERS        ? "differs from what the cluster has, which is never replaced"
                      : verdict == VERDICT_MAY_BE_DONE  ? "may have finished, and retention may have deleted it"
                      : verdict == VERDICT_DELETES_DEAD ? "has settings that would delete dead jobs"
                                                        : nullptr;
    if (why == nullptr || im->merge.pauses)
        return true;
    jobs_refuse(im->cx, "REFUSED a %s record of '%.*s' %s; delete the %s first", job_item_kind_name(item->kind),
                SHOW(item->text[FIELD_NAME]), why, job_item_kind_name(job_item_head(item->kind)));
    return false;
}

static bool merge_item(struct import *im, const struct job_item *item, int64_t earlier_parts)
{
    enum item_verdict verdict;
    bool is_head = item->kind < ITEM_HEADS;
    if (!is_head && !im->merge.mode.is_dry && im->stage.n_parts++ == 0)
        create_trees(im->cx, &im->stage);
    if (!import_merge_item(&im->merge, &im->stage, item, earlier_parts, &verdict) ||
        !demand_harmless(im, item, verdict))
        return false;
    if (is_head)
        discard_stage(im->cx, &im->stage);
    im->n_written += is_head && (verdict == VERDICT_ADDED || verdict == VERDICT_REPLACED);
    outcome_append(&im->verdicts, &(uint8_t){(uint8_t)verdict}, 1);
    return true;
}

static bool import_all(struct import *im, const struct command *c)
{
    struct job_item item;
    char error[JOB_ERROR_TEXT_BYTES];
    int64_t earlier_parts;
    for (uint32_t at = 0, n; at < c->n_args; at += n) {
        if (work_is_over_limit(&im->cx->work)) {
            op_refuse(im->cx, REFUSAL_TOO_COSTLY);
            return false;
        }
        n = job_item_read(c->args + at, c->n_args - at, im->cx->level, &item, &earlier_parts, error);
        work_add(&im->cx->work, (uint64_t)n * WORK_ARGUMENT);
        if (n == 0)
            jobs_refuse(im->cx, "ERR %s", error);
        if (n == 0 || !(im->merge.mode.is_dry || continues_stage(im, &item, earlier_parts)))
            return false;
        if (!(im->cx->level >= LEVEL_SEVENTH ? merge_item(im, &item, earlier_parts) : import_item(im, &item)))
            return false;
    }
    return true;
}

static void reply(struct import *im)
{
    struct outcome_buf *out = im->cx->out;
    if (!im->merge.pauses) {
        outcome_int(out, im->n_written);
        return;
    }
    outcome_array(out, 2);
    outcome_bulk(out, im->verdicts.base, im->verdicts.len);
    out->failed = out->failed || im->verdicts.failed;
    jobs_reply_items(out, &im->merge.paused, im->merge.n_paused);
}

/* A dry run needs no lock, so it must leave the stage of another import alone. */
static void job_import_op(struct op_context *cx, const struct command *c)
{
    unsigned options = cx->level >= LEVEL_SEVENTH ? c->flags & (IMPORT_PAUSED | IMPORT_DRY_RUN) : 0;
    bool replaces = (c->flags & CMD_NX) == 0, is_dry = (options & IMPORT_DRY_RUN) != 0;
    struct import im = {.cx = cx, .replaces = replaces, .merge = {cx, {replaces, is_dry}, .pauses = options != 0}};
    if (!is_dry)
        job_import_load_stage(cx, &im.stage);
    if (import_all(&im, c))
        reply(&im);
    else
        discard_stage(cx, &im.stage);
    if (!is_dry)
        save_stage(cx, &im.stage);
    outcome_buf_release(&im.verdicts);
    outcome_buf_release(&im.merge.paused);
}

const struct op_row job_import_ops[] = {
    {OP_JOBS_IMPORT, job_import_op, JOB_ARGS, TRAIT_NO_SCRIPT | TRAIT_NO_EXEC | TRAIT_HEAVY},
    {0},
};
