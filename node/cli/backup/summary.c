/* summary.c - see summary.h. */
#include "node/cli/backup/summary.h"
#include "node/cli/backup/job_summary.h"
#include "node/cli/backup/settings_summary.h"
#include "node/cli/base/json.h"
#include "node/cli/base/text.h"
#include "node/cli/import/json_out.h"
#include "node/cli/setup/file.h"
#include <inttypes.h>

#define ALLOW_EMPTY "; if you expect that, use --allow-empty"

static void print_row(FILE *to, const char *what, const struct omission_row *row)
{
    fprintf(to, "%s: %" PRIu64, what, row->n);
    for (size_t i = 0; i < row->n_examples; i++) {
        fputs(i > 0 ? ", '" : ", such as '", to);
        text_print(to, row->examples[i], row->lens[i], TEXT_UNLIMITED);
        fputc('\'', to);
    }
    fputc('\n', to);
}

void summary_print_omissions(FILE *to, const char *heading, const struct omissions *o)
{
    for (enum omission reason = 0; reason < OMISSIONS; reason++) {
        if (o->rows[reason].n == 0)
            continue;
        fprintf(to, "%s  ", heading);
        heading = "";
        print_row(to, omission_text(reason), &o->rows[reason]);
    }
}

static json_t *counts_json(uint64_t n, uint64_t n_written, uint64_t n_kept)
{
    return json_pack("{s:I, s:I, s:I}", "read", (json_int_t)n, "written", (json_int_t)n_written, "kept",
                     (json_int_t)n_kept);
}

/* A key that exceeds a limit is read from the source, but has never counted as read. */
static struct contents count_read(const struct loader *l)
{
    struct contents read = l->sink->read;
    read.n[CONTENT_KEYS] = l->n;
    return read;
}

/* In a dry run, what would be written. */
static struct contents count_written(const struct loader *l)
{
    uint64_t n_keys = l->is_dry ? l->n - l->sink->omissions.rows[OMIT_EXISTS].n : l->n_written;
    return (struct contents){{[CONTENT_KEYS] = n_keys,
                              [CONTENT_QUEUES] = l->jobs.n_heads_written[ITEM_QUEUE],
                              [CONTENT_JOBS] = l->jobs.n_jobs_written,
                              [CONTENT_WORKFLOWS] = l->jobs.n_heads_written[ITEM_WORKFLOW],
                              [CONTENT_SCHEDULES] = l->jobs.n_heads_written[ITEM_SCHEDULE],
                              [CONTENT_USERS] = l->users.n_written,
                              [CONTENT_RULES] = l->versions.n_rules_written,
                              [CONTENT_VERSIONS] = l->versions.n_written}};
}

static struct path enable_command(struct bytes name)
{
    const struct path word = path_quote(path_format("%.*s", (int)name.len, name.base).text);
    return path_format("holdfast user enable %s%s", name.base[0] == '-' ? "-- " : "", word.text);
}

void summary_print_disabled_users(const struct loader *l)
{
    struct bytes name;
    if (l->users.disabled.len == 0)
        return;
    fflush(stdout);
    fprintf(stderr,
            "These users %s disabled, because their passwords or permissions may have been\n"
            "revoked since the backup. Check each with 'holdfast user show NAME', then run:\n",
            l->is_dry ? "would be" : "are");
    for (size_t at = 0; pieces_next(&l->users.disabled, &at, &name);)
        fprintf(stderr, "  %s\n", enable_command(name).text);
}

static json_t *disabled_users_json(const struct loader *l)
{
    json_t *names = json_array();
    struct bytes name;
    for (size_t at = 0; pieces_next(&l->users.disabled, &at, &name);)
        json_array_append_new(names, json_out_bytes(name));
    return names;
}

static bool has_versions(const struct sink *s)
{
    return s->read.n[CONTENT_RULES] + s->read.n[CONTENT_VERSIONS] > 0;
}

static json_t *dry_run_json(const struct loader *l, uint64_t n_existing)
{
    const struct contents written = count_written(l);
    return json_pack("{s:o, s:{s:I, s:I}, s:{s:I, s:I}}", "write", contents_json(&written), "replace", "keys",
                     (json_int_t)(l->replaces ? n_existing : 0), "users", (json_int_t)l->users.n_replaced, "keep",
                     "keys", (json_int_t)(l->replaces ? 0 : n_existing), "users",
                     (json_int_t)(l->sink->read.n[CONTENT_USERS] - l->users.n_written));
}

/* The fields `written` count real writes, so they are 0 in a dry run. */
static json_t *loaded_json(const struct loader *l, uint64_t n_existing)
{
    const struct omissions *o = &l->sink->omissions;
    const struct contents read = count_read(l), written = l->is_dry ? (struct contents){} : count_written(l);
    json_t *json = counts_json(l->n, l->n_written, loader_count_kept(l)), *left_out = omissions_json(o);
    json_object_set_new(json, "skipped", json_integer((json_int_t)omissions_skipped(o)));
    if (l->jobs.n > 0)
        json_object_set_new(json, "jobs", job_summary_json(l));
    if (l->jobs.n > 0 || l->sink->put_user != NULL)
        json_object_set_new(json, "counts",
                            json_pack("{s:o, s:o}", "read", contents_json(&read), "written", contents_json(&written)));
    for (enum content kind = CONTENT_RULES; has_versions(l->sink) && kind <= CONTENT_VERSIONS; kind++)
        json_object_set_new(
            json, kind == CONTENT_RULES ? "version_rules" : "versions",
            json_pack("{s:I, s:I}", "read", (json_int_t)read.n[kind], "written", (json_int_t)written.n[kind]));
    if (l->is_dry)
        json_object_set_new(json, "dry_run", dry_run_json(l, n_existing));
    if (l->sink->put_user != NULL)
        json_object_set_new(json, "disabled_users", disabled_users_json(l));
    settings_summary_add_json(l, json);
    if (json_array_size(left_out) > 0)
        json_object_set(json, "left_out", left_out);
    for (size_t i = 0; i < l->sink->n_codes; i++)
        json_object_set_new(json, l->sink->codes[i], json_true());
    json_decref(left_out);
    return json;
}

/* Whether a version is kept depends on the keys and rules after the write, so a dry run cannot count those. */
static void print_count(const struct loader *l, enum content kind)
{
    printf("%s read: %" PRIu64, content_name(kind), count_read(l).n[kind]);
    if (!l->is_dry || kind < CONTENT_RULES)
        printf(", %s: %" PRIu64, l->is_dry ? "would write" : "written", count_written(l).n[kind]);
    putchar('\n');
}

static void print_loaded(const struct loader *l, const struct omission_row *existing)
{
    for (enum content kind = CONTENT_KEYS; kind < CONTENTS; kind++)
        if (count_read(l).n[kind] > 0 || (kind == CONTENT_KEYS && !l->sink->wants_only_users) ||
            (kind == CONTENT_USERS && l->sink->put_user != NULL))
            print_count(l, kind);
    if (l->replaces && existing->n > 0)
        print_row(stdout, "existing keys that would be replaced", existing);
    if (l->users.n_replaced > 0)
        printf("existing users %sreplaced: %" PRIu64 "\n", l->is_dry ? "that would be " : "", l->users.n_replaced);
    job_summary_print(l);
    settings_summary_print(l);
    summary_print_omissions(stdout, l->is_dry ? "would leave out:\n" : "left out:\n", &l->sink->omissions);
    if (l->is_dry)
        puts("dry run: nothing was written");
}

enum ctl_exit summary_print_loaded(const struct ctl *ctl, const struct loader *l, const struct omission_row *existing)
{
    const struct sink *s = l->sink;
    enum ctl_exit status = CTL_OK;
    if (ctl->options->json)
        status = ctl_print_json(loaded_json(l, existing->n));
    else
        print_loaded(l, existing);
    if (l->users.n_written > 0 && !l->is_dry)
        ctl_note("a backup has no bundles, and those of another cluster do not work here; to get bundles, "
                 "copy the users' password files into DIR/users/ and run 'holdfast setup renew DIR', or run "
                 "'holdfast user rotate NAME'");
    if (l->n > 0 || l->jobs.n > 0 || s->read.n[CONTENT_USERS] > 0)
        return status;
    if (!s->wants_only_users && omissions_skipped(&s->omissions) > 0)
        return ctl_say(CTL_NO, "all matching keys were left out");
    if (option_given(ctl->options, "allow-empty") || has_versions(s))
        return status;
    if (s->wants_only_users)
        return ctl_say(CTL_NO, "the backup has no matching users" ALLOW_EMPTY);
    if (s->is_empty_file)
        return ctl_say(CTL_NO,
                       "the source is empty, so it has no matching keys: either the export selected nothing, or "
                       "the command that wrote it has failed" ALLOW_EMPTY);
    return ctl_say(CTL_NO, "the source has no matching keys%s" ALLOW_EMPTY,
                   s->database >= 0 ? " (--database selects the source database, not the destination)" : "");
}
