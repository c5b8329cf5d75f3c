/* export_lines.c - connects the sources of `holdfast import` to the output of `holdfast export`, in memory. */
#include "tests/fuzz/export_lines.h"
#include "node/cli/import/export_marks.h"
#include "node/cli/import/json_items.h"
#include "node/cli/import/json_out.h"
#include "node/cli/import/json_versions.h"
#include "node/cli/import/sources.h"
#include "tests/fuzz/fuzz.h"

struct lines {
    struct job job;
    struct sink sink;
    struct export_writer out; /* Writes `text`. */
    char *text;
    size_t len;
};

static const struct source source = {.name = "input"};

static bool put_record(void *out, const struct record *r)
{
    fuzz_must(export_writer_add(out, json_out_record(r)), "a key can be exported");
    return true;
}

static bool put_item(void *out, const struct job_item *item)
{
    fuzz_must(export_writer_add(out, json_items_line(item)), "an item can be exported");
    return true;
}

static bool put_rule(void *out, const struct version_rule *rule)
{
    fuzz_must(export_writer_add(out, json_versions_rule_line(rule)), "a version rule can be exported");
    return true;
}

static bool put_version(void *out, const struct key_version *version)
{
    fuzz_must(export_writer_add(out, json_versions_line(version)), "a version can be exported");
    return true;
}

static void ignore_progress(void *ctx, const char *text)
{
    (void)ctx, (void)text;
}

static bool refuse_loss(struct job *job, enum job_fault fault, const char *, const char *message)
{
    return job_fail(job, fault, "%s", message);
}

static void ignore_note(struct job *, const char *)
{
}

static const struct sink_reporter reporter = {.foresee_loss = refuse_loss, .note = ignore_note};

static void lines_begin(struct lines *l)
{
    *l = (struct lines){.job = {.progress = ignore_progress},
                        .sink = {.job = &l->job, .database = -1, .put = put_record, .put_item = put_item}};
    l->sink.reporter = &reporter;
    l->sink.put_rule = put_rule;
    l->sink.put_version = put_version;
    l->sink.ctx = &l->out;
    l->out.file = open_memstream(&l->text, &l->len);
    fuzz_must(l->out.file != NULL, "there is enough memory");
}

static void lines_end(struct lines *l)
{
    fuzz_must(export_writer_end(&l->out, true) && fclose(l->out.file) == 0, "there is enough memory");
    sink_release(&l->sink);
}

/* Ends and frees the lines. */
static void check_round_trip(struct lines *first)
{
    struct lines second;
    lines_end(first);
    lines_begin(&second);
    bool ok = source_read_json(&source, bytes_at(first->text, first->len), nullptr, &second.sink);
    lines_end(&second);
    ok = ok && strcmp(first->text, second.text) == 0;
    if (!ok)
        fprintf(stderr, "exported:\n%simported:\n%s%s\n", first->text, second.text, second.job.why);
    fuzz_must(ok, "an export is imported unchanged");
    free(first->text);
    free(second.text);
}

bool export_lines_check_json(struct bytes text)
{
    struct lines l;
    lines_begin(&l);
    bool ok = source_read_json(&source, text, nullptr, &l.sink);
    fuzz_must(ok == (l.job.why[0] == '\0'), "there is a message exactly if the import fails");
    check_round_trip(&l);
    return ok;
}

void export_lines_check_backup(const char *path)
{
    struct lines l;
    lines_begin(&l);
    fuzz_must(source_read_backup(path, &l.sink), l.job.why);
    check_round_trip(&l);
}
