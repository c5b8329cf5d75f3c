/* cmd_load.c - import and restore: the records of a source, on their way into a cluster. */
#include "node/cli/backup/bare_state.h"
#include "node/cli/backup/errand.h"
#include "node/cli/backup/job_summary.h"
#include "node/cli/backup/paused.h"
#include "node/cli/backup/settings_summary.h"
#include "node/cli/backup/summary.h"
#include "node/cli/base/operator.h"
#include "node/cli/import/key_preview.h"
#include "node/cli/import/sources.h"
#include "node/cli/setup/user_confirm.h"
#include "node/cli/transfer/cleanup.h"
#include "store/base/clock.h"
#include "store/codec/revision.h"
#include <inttypes.h>

#define LOADER_SESSION_MS 10000
#define PROBE_MS 5000 /* A Redis server without TLS may never reply to a handshake, and a master may be unreachable. */

struct carry {
    struct errand errand;
    struct sink sink;
    struct key_preview preview;
    bool (*put)(void *ctx, const struct record *r); /* The loader's, in a dry run. */
    json_t *recorded_users;                         /* Those of the cluster's directory, or nullptr. */
};

static enum ctl_exit end(struct carry *c)
{
    sink_release(&c->sink);
    key_preview_release(&c->preview);
    json_decref(c->recorded_users);
    return errand_end(&c->errand);
}

static bool import(struct carry *c, struct loader *l)
{
    const struct ctl *ctl = &c->errand.ctl;
    const struct source source = {.name = ctl->argv[0],
                                  .lease_ms = option_number(ctl->options, "ttl", 0),
                                  .has_empty_values = option_given(ctl->options, "empty-values"),
                                  .is_shard = option_given(ctl->options, "shard"),
                                  .is_partial = option_given(ctl->options, "partial"),
                                  .timeout_ms = ctl->timeout_ms,
                                  .probe_ms = option_given(ctl->options, "timeout") ? ctl->timeout_ms : PROBE_MS};
    const char *login_end = source_is_url(source.name) ? strrchr(source.name, '@') : NULL;
    l->revision = revision_after_restore(0, 0, clock_wall_ms());
    if (!source_read(&source, &c->sink))
        return false;
    if (!c->sink.is_export)
        l->revision = 0; /* No Holdfast cluster has issued tokens for this data. */
    if (!l->is_dry)
        operator_audit(l->client, "import", login_end != NULL ? login_end + 1 : source.name);
    return loader_merge(l);
}

static bool wants_users(const struct command_line *o)
{
    return option_given(o, "users") || option_given(o, "only-users");
}

static bool on_user(void *ctx, struct bytes name, struct bytes text)
{
    const struct carry *c = ctx;
    return user_record_confirms(json_object_getn(c->recorded_users, (const char *)name.base, name.len), text);
}

static bool want_users(struct carry *c, struct loader *l, int64_t backup_age_ms)
{
    l->users.is_confirmed = on_user;
    l->users.are_from_recovery = bare_state_is_recovered(c->errand.ctl.argv[0]);
    return loader_users_open(l, backup_age_ms) && (user_record_find(&c->errand.ctl, &c->recorded_users) == CTL_OK ||
                                                   job_fail_reported(c->sink.job, JOB_INPUT));
}

static bool restore(struct carry *c, struct loader *l)
{
    struct errand *e = &c->errand;
    const char *path = e->ctl.argv[0];
    if (source_is_url(path))
        return job_fail(c->sink.job, JOB_INPUT,
                        "restore reads a backup file, not a URL: use 'holdfast import' for Redis");
    if (!source_check_backup(path, c->sink.job) || !errand_verify(e, path))
        return false;
    const struct command_line *o = e->ctl.options;
    bool is_partial = option_given(o, "prefix") || option_given(o, "match") || option_given(o, "database") ||
                      c->sink.wants_only_users;
    /* The cluster that made the backup has lost none of its numbers. That is not certain for a level that is no longer
     * served, because a reclaimed queue used to forget its job IDs. */
    bool has_all_numbers = l->identity == e->info.identity.value && e->info.level >= LEVEL_SERVED;
    int64_t made_ms = copy_made_ms(path, &e->info);
    if (!is_partial)
        l->revision = revision_after_restore(e->info.state.revision, made_ms, clock_wall_ms());
    else if (!has_all_numbers)
        l->revision = revision_after_partial_restore(e->info.state.revision, made_ms, clock_wall_ms());
    if (!is_partial)
        loader_want_scripts(l);
    if (!is_partial && !loader_settings_plan(l, path, e->info.level))
        return false;
    if ((wants_users(o) && !want_users(c, l, clock_wall_ms() - made_ms)) || !source_read_backup(path, &c->sink))
        return false;
    if (!l->is_dry)
        operator_audit(l->client, "restore", path);
    return (c->sink.wants_only_users || (is_partial ? loader_merge(l) : loader_fill(l))) && loader_users_write(l);
}

static struct client *on_connect(void *ctx, unsigned database)
{
    const struct carry *c = ctx;
    return errand_open_database(&c->errand, database);
}

/* The loader does not take a record that exceeds a limit. */
static bool put_and_preview(void *loader, const struct record *r)
{
    struct loader *l = loader;
    struct carry *c = l->ctx;
    uint64_t n = l->n;
    return c->put(l, r) && (l->n == n || key_preview_add(&c->preview, r));
}

static bool rehearse(struct carry *c, struct loader *l, bool (*how)(struct carry *c, struct loader *l))
{
    c->preview.loader = l;
    c->put = c->sink.put;
    c->sink.put = put_and_preview;
    if (!how(c, l) || !key_preview_flush(&c->preview))
        return false;
    if (!l->replaces)
        c->sink.omissions.rows[OMIT_EXISTS] = c->preview.existing;
    return true;
}

static enum ctl_exit load(struct ctl *ctl, bool (*how)(struct carry *c, struct loader *l))
{
    struct carry c = {0};
    enum ctl_exit status = errand_start(&c.errand, ctl, LOADER_SESSION_MS, &c.sink);
    if (status != CTL_OK)
        return status;
    struct loader l = {.job = c.sink.job,
                       .client = c.errand.ctl.client,
                       .replaces = option_given(ctl->options, "replace"),
                       .retry_options = "",
                       .connect = on_connect,
                       .ctx = &c,
                       .takes_versions = !option_given(ctl->options, "no-versions"),
                       .is_dry = option_given(ctl->options, "dry-run")};
    cleanup_set_message("no key was written");
    bool ok = loader_open(&l, &c.sink) && (l.is_dry ? rehearse(&c, &l, how) : how(&c, &l));
    if (ok)
        sink_note_wider_rules(&c.sink);
    loader_close(&l);
    status = end(&c);
    if (ok)
        status = summary_print_loaded(ctl, &l, &c.preview.existing);
    else
        settings_summary_print_rest(&l);
    buf_release(&l.settings.map);
    summary_print_disabled_users(&l);
    buf_release(&l.users.disabled);
    job_summary_end(&l.jobs);
    if (ok)
        return status;
    if (!c.sink.skips && c.sink.first_skip[0] != '\0')
        summary_print_omissions(stderr, "--skip would leave out:\n", &c.sink.omissions);
    enum ctl_exit partial = status == CTL_LOCK_LOST ? status : CTL_UNKNOWN;
    if (l.users.has_begun)
        return ctl_say(partial, USERS_ARE_PARTIAL, l.users.n_written);
    if (l.versions.is_writing)
        return ctl_say(partial, VERSIONS_ARE_PARTIAL, l.retry_options);
    if (l.has_filled || l.jobs.has_begun)
        return ctl_say(partial,
                       "the keys are in place, and at least %" PRIu64 " of %" PRIu64 " " JOB_KINDS
                       " were written, each atomically; run the same command again%s to write the rest",
                       l.jobs.n_written, l.jobs.n, l.retry_options);
    if (l.n_written == 0 && status != CTL_UNKNOWN)
        return ctl_say(status, "no key was written");
    return ctl_say(partial,
                   "at least %" PRIu64 " of %" PRIu64
                   " keys were written, each atomically; run the same command again%s to write the rest",
                   l.n_written, l.n, l.retry_options);
}

static enum ctl_exit cmd_import(struct ctl *ctl)
{
    return load(ctl, import);
}

static enum ctl_exit cmd_restore(struct ctl *ctl)
{
    const struct command_line *o = ctl->options;
    if (wants_users(o) && (option_given(o, "match") || option_given(o, "database")))
        return ctl_say(CTL_USAGE, "--match and --database cannot select users: use --prefix, or restore the users "
                                  "separately with --only-users");
    return load(ctl, restore);
}

// clang-format off
#define OPTION_REPLACE {"replace", .help = "Overwrite the keys and settings that exist, but no job or run."}
#define OPTION_SKIP \
    {"skip", .help = "Leave out and report what cannot be copied intact, instead of failing."}
#define JOBS_MOVE_FORWARD \
    "Queues and schedules come back paused, until you run 'holdfast resume'. A job or run that the cluster has is " \
    "never changed. An existing queue gets the jobs that it lacks, and is then paused. --replace overwrites the " \
    "settings of queues and the definitions of schedules, and pauses such a schedule. It refuses an edited job or " \
    "run, and one that retention may have deleted after it ran, unless you use --skip. To take a queue or run back, " \
    "delete it first.\n"
#define OPTION_ALLOW_EMPTY {"allow-empty", .help = "Exit with status 0 if the source has nothing to load."}

const struct ctl_command restore_command = {
    .name = "restore", .usage = "FILE", .group = GROUP_BACKUP, .run = cmd_restore, .args_min = 1, .args_max = 1,
    .timeout_ms = BULK_TIMEOUT_MS, .is_local = true, .has_json = true,
    .options = OPTIONS(OPTION_PREFIX_AND_MATCH, OPTION_REPLACE, OPTION_PAUSED, OPTION_SKIP, OPTION_ACCEPT_LOSS,
                       OPTION_DRY_RUN, OPTION_ALLOW_EMPTY, OPTION_SOURCE_DATABASE, OPTION_NO_VERSIONS,
                       {"users", .help = "Also restore the users, with their passwords and permissions."},
                       {"only-users", .help = "Restore the users and nothing else. The cluster need not be empty."}),
    .help = {
        .summary = "Restore all keys or selected keys from a backup",
        .details = "A full restore requires a cluster without keys. It is atomic. "
                   "After any restore, fencing "
                   "tokens, version numbers and job IDs are higher than those that the backup's cluster has issued.\n"
                   "A full restore also writes the backup's settings that the cluster has never set. It lists, but never "
                   "writes, the password, audit_file, the TLS and peer requirements, and settings that permit more "
                   "access.\n"
                   "With --prefix, --match or --database, the selected keys are added to any cluster. Each key is "
                   "written atomically, and existing keys are kept unless you use --replace.\n"
                   "Keys get the TTL that remained when the backup was made, counted from the start of the restore. "
                   "Sessions, locks, rate limits and circuit breakers are not restored. The output lists what was "
                   "left out.\n"
                   "Version rules and the versions of the selected keys follow the keys, if the user is an "
                   "administrator. The cluster's own rules and versions always stay.\n"
                   "Queues, workflows and schedules are restored after the keys. --prefix and "
                   "--match select them by name, and --database leaves them out. A full restore requires a cluster "
                   "that has none, unless you use --replace.\n" JOBS_MOVE_FORWARD
                   "Users are restored only with --users or --only-users. They come back disabled, unless the "
                   "cluster's directory has recorded them with the same passwords and permissions. The command looks "
                   "for that directory alongside HOLDFAST_PROFILE, in the working directory and in ./cluster. The "
                   "output names the command that enables each user.\n"
                   "Existing users are kept. With --replace, an existing user that differs from the backup is "
                   "overwritten and disabled. --prefix selects the users that are limited to keys with that prefix. "
                   "The user 'default' and the user that runs the command are never changed.",
        .timeout = BULK_TIMEOUT_NOTE,
        .examples = "holdfast restore backup.db --prefix config --replace\n"
                    "holdfast restore backup.db --prefix config --users --dry-run",
        .exits = "0\tThe keys were restored.\n"
                 "1\tThe backup has no matching key (see --allow-empty), or all were left out.\n"
                 "4\tThe restore was interrupted. Run the same command again.\n"
                 "5\tThe cluster rejected the request or some versions, or the result would be incomplete.\n"
                 "8\tFILE is unreadable, corrupt, or not a backup."}};

const struct ctl_command import_command = {
    .name = "import", .usage = "SOURCE", .group = GROUP_BACKUP, .run = cmd_import, .args_min = 1, .args_max = 1,
    .timeout_ms = BULK_TIMEOUT_MS, .is_local = true, .has_json = true,
    .options = OPTIONS(
        OPTION_TTL("Give this TTL to etcd keys that have a lease. Other sources reject this option."),
        OPTION_PREFIX_AND_MATCH,
        OPTION_REPLACE,
        OPTION_PAUSED,
        OPTION_SKIP,
        OPTION_ACCEPT_LOSS,
        {"empty-values",
         .help = "Confirm that all values in the etcd output are empty, which looks like --keys-only."},
        {"partial", .help = "Accept an export that lacks lines, for example because you have removed them."},
        {"shard", .help = "Accept the RDB or AOF files of one node of a Redis Cluster."},
        OPTION_ALLOW_EMPTY,
        OPTION_DRY_RUN,
        OPTION_NO_VERSIONS,
        OPTION_SOURCE_DATABASE),
    .help = {
        .summary = "Import keys from JSON, Redis, etcd, Consul or Sloth Runner",
        .details = "The entire source is read and validated before any key is written. Each key is written "
                   "atomically, to the same database number as in the source. Existing keys are kept unless you use "
                   "--replace. The version rules and versions of an export are added as by 'holdfast restore'. "
                   "TTLs keep running during the import.\n" JOBS_MOVE_FORWARD
                   "A key that cannot be copied intact stops the import unless you use --skip. So does a Redis source "
                   "that may lack writes, unless you use --accept-loss. The output lists what was left out, with "
                   "counts and examples. --dry-run shows what would be written, replaced and kept, and fails where "
                   "the import would be refused. SOURCE is one of:\n"
                   "FILE, -\tJSON Lines in the format of 'holdfast export', in which only 'key' and 'value' are "
                   "required, or the output of 'etcdctl get --prefix \"\" -w json' or 'consul kv export'. A '-' "
                   "reads standard input.\n"
                   "dump.rdb, FILE.aof, appendonlydir\tRedis or Valkey data files. An RDB file or AOF may come from "
                   "standard input. Requires redis-server or valkey-server in PATH.\n"
                   "state.db\tThe SQLite file of Sloth Runner, usually ~/.sloth-runner/state.db. A copy must have "
                   "state.db-wal in the same directory.\n"
                   "redis://HOST[:PORT][/DATABASE]\tA running Redis or Valkey server, or any node of a Redis "
                   "Cluster, which is imported as a whole. Put its password in REDISCLI_AUTH, and write "
                   "'USER:@' before HOST for a user. 'USER:PASSWORD@' works too, but stays in the shell's history.\n"
                   "rediss://HOST[:PORT][/DATABASE]\tThe same over TLS. REDIS_CA names the CA file (default: the "
                   "system's CAs). REDIS_CERT and REDIS_KEY name a client certificate and its key.",
        .timeout = BULK_TIMEOUT_NOTE,
        .examples = "holdfast import keys.jsonl --dry-run\n"
                    "holdfast import keys.jsonl --replace",
        .exits = "0\tThe keys were imported.\n"
                 "1\tThe source has no matching key (see --allow-empty), or all were left out.\n"
                 "2\tAn option does not apply to this source, or conflicts with its URL.\n"
                 "4\tThe import was interrupted. Run the same command again.\n"
                 "5\tThe cluster rejected the request or some versions, or the result would be incomplete.\n"
                 "8\tSOURCE is unreadable, invalid or incomplete, or may lack writes."}};
// clang-format on
