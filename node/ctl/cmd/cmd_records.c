/* cmd_records.c - export, import and restore: a source of records, and where they go. */
#include "node/ctl/cmd/errand.h"
#include "node/ctl/term/json.h"
#include "node/ctl/term/operator.h"
#include "node/records/json_items.h"
#include "node/records/json_out.h"
#include "node/records/loader.h"
#include "node/records/sources.h"
#include "store/language/number.h"
#include "node/transfer/replace.h"
#include <inttypes.h>
#include <sys/stat.h>
#include <time.h>

#define LOADER_SESSION_MS 10000
#define JOB_KINDS "queues, workflows and schedules"

struct carry {
    struct errand errand;
    struct sink sink;
    FILE *out; /* export */
    const char *out_name;
};

static enum ctl_exit begin(struct carry *c, const struct ctl *ctl, unsigned session_ttl_ms)
{
    const struct options *o = ctl->options;
    int64_t database = -1;
    if (o->database != NULL &&
        (!number_read_int(o->database, strlen(o->database), &database) || database < 0 || database >= DATABASES))
        return ctl_say(CTL_USAGE, "invalid value '%s' for --database: expected an integer from 0 to %d", o->database,
                       DATABASES - 1);
    errand_begin(&c->errand, ctl);
    c->sink = (struct sink){.job = &c->errand.job,
                            .prefix = o->prefix,
                            .match = o->match,
                            .database = (int)database,
                            .skips = (o->given & OPTION_SKIP) != 0};
    return errand_connect(&c->errand, session_ttl_ms);
}

static enum ctl_exit end(struct carry *c)
{
    resp_buf_release(&c->sink.record.pieces);
    return errand_end(&c->errand);
}

/* ---- export ---- */

static bool put_line(void *ctx, const struct record *r)
{
    struct carry *c = ctx;
    return json_out_record(r, c->out) || job_fail_errno(c->sink.job, JOB_OUTPUT, c->out_name);
}

static bool put_item_line(void *ctx, const struct job_item *item)
{
    struct carry *c = ctx;
    return json_items_write(item, c->out) || job_fail_errno(c->sink.job, JOB_OUTPUT, c->out_name);
}

/* From a backup, so that all of it is of one instant. */
static bool export_lines(struct carry *c, const char *backup)
{
    struct draft copy;
    c->sink.put = put_line;
    c->sink.put_item = put_item_line;
    c->sink.ctx = c;
    if (backup != NULL)
        return errand_verify(&c->errand, backup) && source_read_backup(backup, &c->sink);
    bool ok = draft_open_temporary(c->sink.job, &copy) && errand_fetch(&c->errand, &copy) &&
              source_read_backup(copy.path, &c->sink);
    draft_close(&copy);
    return ok;
}

/* Who means --backup FILE must not lose that file. */
static bool may_replace(struct job *j, const char *path)
{
    struct stat st;
    if (lstat(path, &st) != 0)
        return true;
    FILE *file = S_ISREG(st.st_mode) ? fopen(path, "re") : NULL;
    bool is_export = file != NULL && (st.st_size == 0 || fgetc(file) == '{');
    if (file != NULL)
        fclose(file);
    return is_export || job_fail(j, JOB_OUTPUT,
                                 "%s already exists and is not an export: choose another name. To export from a "
                                 "backup, use --backup FILE",
                                 path);
}

static bool export_to(struct carry *c, const char *named, const char *backup)
{
    struct draft draft;
    char path[PATH_MAX];
    if (!replace_find_target(c->sink.job, named, path) || !may_replace(c->sink.job, path) ||
        !draft_open(c->sink.job, &draft, path))
        return false;
    c->out = draft.file;
    c->out_name = named;
    bool ok = export_lines(c, backup) && draft_publish(c->sink.job, &draft, path);
    draft_close(&draft);
    return ok;
}

enum ctl_exit cmd_export(struct ctl *ctl)
{
    struct carry c = {.out = stdout, .out_name = "standard output"};
    enum ctl_exit status = begin(&c, ctl, 0);
    if (status != CTL_OK)
        return status;
    bool to_file = ctl->argc > 0 && strcmp(ctl->argv[0], "-") != 0;
    bool ok = to_file ? export_to(&c, ctl->argv[0], ctl->options->backup) : export_lines(&c, ctl->options->backup);
    status = end(&c);
    if (ok && to_file)
        printf("exported %" PRIu64 " keys to %s\n", c.sink.n, ctl->argv[0]);
    if (ok && to_file && c.sink.n_heads > 0)
        printf(JOB_KINDS " exported: %" PRIu64 "\n", c.sink.n_heads);
    if (ok && c.sink.n_skipped > 0)
        ctl_say(CTL_OK, "rate limits and circuit breakers skipped: %" PRIu64, c.sink.n_skipped);
    return status;
}

/* ---- import, restore ---- */

static bool import(struct carry *c, struct loader *l)
{
    const struct ctl *ctl = &c->errand.ctl;
    const struct source source = {ctl->argv[0], ctl->options->ttl_ms, ctl->timeout_ms};
    const char *login_end = strrchr(source.name, '@');
    if (!source_read(&source, &c->sink))
        return false;
    if (!l->is_dry)
        operator_audit(l->client, "import", login_end != NULL ? login_end + 1 : source.name);
    return loader_merge(l);
}

static bool restore(struct carry *c, struct loader *l)
{
    struct errand *e = &c->errand;
    const char *path = e->ctl.argv[0];
    if (!errand_verify(e, path) || !source_read_backup(path, &c->sink))
        return false;
    if (!l->is_dry)
        operator_audit(l->client, "restore", path);
    if ((e->ctl.options->given & (OPTION_PREFIX | OPTION_MATCH | OPTION_DATABASE)) != 0)
        return loader_merge(l);
    return loader_fill(l, copy_next_revision(e->info.state.revision, time(NULL)));
}

static json_t *counts_json(const struct loader *l, uint64_t n, uint64_t n_written)
{
    return json_pack("{s:I, s:I, s:I}", "read", (json_int_t)n, "written", (json_int_t)n_written, "kept",
                     (json_int_t)(l->is_dry ? 0 : n - n_written));
}

static void print_counts(const struct loader *l, const char *what, uint64_t n, uint64_t n_written)
{
    printf("%s read: %" PRIu64 ", written: %" PRIu64 "%s\n", what, n, n_written, l->is_dry ? " (dry run)" : "");
    if (!l->is_dry && n_written < n)
        printf("existing %s kept: %" PRIu64 " (use --replace to overwrite them)\n", what, n - n_written);
}

static enum ctl_exit show_loaded(const struct ctl *ctl, const struct loader *l, uint64_t skipped)
{
    if (ctl->options->json) {
        json_t *json = counts_json(l, l->n, l->n_written);
        json_object_set_new(json, "skipped", json_integer((json_int_t)skipped));
        if (l->jobs.n > 0)
            json_object_set_new(json, "jobs", counts_json(l, l->jobs.n, l->jobs.n_written));
        return ctl_print_json(json);
    }
    print_counts(l, "keys", l->n, l->n_written);
    if (l->jobs.n > 0)
        print_counts(l, JOB_KINDS, l->jobs.n, l->jobs.n_written);
    if (skipped > 0)
        printf("skipped: %" PRIu64 " (%s)\n", skipped,
               (ctl->options->given & OPTION_SKIP) != 0 ? "--skip"
                                                        : "rate limits and circuit breakers are not restored");
    return CTL_OK;
}

static enum ctl_exit load(struct ctl *ctl, bool (*how)(struct carry *c, struct loader *l))
{
    struct carry c = {.out = NULL};
    enum ctl_exit status = begin(&c, ctl, LOADER_SESSION_MS);
    if (status != CTL_OK)
        return status;
    struct loader l = {.job = c.sink.job,
                       .client = c.errand.ctl.client,
                       .replaces = (ctl->options->given & OPTION_REPLACE) != 0,
                       .is_dry = (ctl->options->given & OPTION_DRY_RUN) != 0};
    bool ok = loader_open(&l, &c.sink) && how(&c, &l);
    loader_close(&l);
    status = end(&c);
    if (ok && l.n == 0 && l.jobs.n == 0)
        return ctl_say(CTL_NO, "the source has no matching keys%s",
                       c.sink.database >= 0 ? " (--database selects the source database, not the destination)" : "");
    if (ok)
        return show_loaded(ctl, &l, c.sink.n_skipped);
    if (l.has_filled || l.jobs.has_begun)
        return ctl_say(CTL_UNKNOWN,
                       "the keys are in place, and at least %" PRIu64 " of %" PRIu64 " " JOB_KINDS
                       " were written, each atomically; run the same command again%s to write the rest",
                       l.jobs.n_written, l.jobs.n, l.has_filled ? " with --prefix ''" : "");
    if (l.n_written == 0 && status != CTL_UNKNOWN)
        return ctl_say(status, "no key was written");
    return ctl_say(CTL_UNKNOWN,
                   "at least %" PRIu64 " of %" PRIu64
                   " keys were written, each atomically; run the same command again to write the rest",
                   l.n_written, l.n);
}

enum ctl_exit cmd_import(struct ctl *ctl)
{
    return load(ctl, import);
}

enum ctl_exit cmd_restore(struct ctl *ctl)
{
    return load(ctl, restore);
}
