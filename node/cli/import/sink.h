/* sink.h - where a source puts its records. The sink selects keys, and counts the ones that are left out. */
#pragma once
#include "node/cli/import/contents.h"
#include "node/cli/import/key_set.h"
#include "node/cli/import/omissions.h"
#include "node/cli/import/record.h"

#define LOADER_NAME "holdfast:loading" /* Of the loader's lock, and of the key in which it builds a large value. */

constexpr size_t SINK_CODES_MAX = 16;

/* How a sink reaches the operator. The first two are loss_foresee() and loss_report() of node/cli/base/loss.h. */
struct sink_reporter {
    bool (*foresee_loss)(struct job *job, enum job_fault fault, const char *option, const char *message);
    void (*report_loss)(struct job *job, enum job_fault fault, const char *message);
    void (*note)(struct job *job, const char *message);
};

struct sink {
    struct job *job;
    const struct sink_reporter *reporter;
    const char *prefix, *match; /* NULL: any key. */
    int database;               /* -1: any. */
    bool skips;                 /* What Holdfast cannot hold is left out, instead of failing. */
    bool wants_only_users;
    bool (*put)(void *ctx, const struct record *r);
    bool (*put_item)(void *ctx, const struct job_item *item);
    /* Without these two, scripts and users count as left out. */
    bool (*put_script)(void *ctx, struct bytes source);
    bool (*put_user)(void *ctx, const struct dump_user *user);
    /* The same for version rules and versions. */
    bool (*put_rule)(void *ctx, const struct version_rule *rule);
    bool (*put_version)(void *ctx, const struct key_version *version);
    void *ctx;

    int64_t began_ms;     /* When a file began to arrive; its TTLs count from then. */
    struct record record; /* The source fills it. */
    struct key_set seen;  /* For sources that can repeat a key. */
    struct contents read; /* What was passed on. */
    bool has_selected[DATABASES];
    struct version_rule covering[DATABASES]; /* The longest rule for all selected keys, without its prefix's bytes. */
    struct omissions omissions;
    char first_skip[400];         /* The reason for the first call of sink_skip(). */
    bool has_source_been_written; /* A running Redis server executed writes while it was read. */
    bool is_export;               /* The source has records in the format of `holdfast export`. */
    bool is_empty_file;
    uint64_t n_lines_missing;          /* At least so many, according to the marks of an export. */
    const char *codes[SINK_CODES_MAX]; /* Of the losses and notes so far, each once. */
    size_t n_codes;
};

/* Is the key wanted? Call it once for each key, because it counts some of those that are not. */
bool sink_select(struct sink *s, unsigned database, struct bytes key);
/* Counts the keys of a database that was not selected. */
void sink_omit_database(struct sink *s, unsigned database, uint64_t n_keys);
/* Passes s->record on, unless it is an empty list, hash, set or sorted set. Its key has been selected. */
bool sink_put(struct sink *s);
/* The same for a source that can repeat a key. Each record is passed on, and one with another value is counted. */
bool sink_put_from_file(struct sink *s);
/* The same as sink_select() for a queue, workflow or schedule. These are in no database. */
bool sink_select_job(struct sink *s, struct bytes name);
/* Applies only the prefix or pattern. */
bool sink_name_matches(const struct sink *s, struct bytes name);
/* Passes the item on if it is wanted. */
bool sink_put_item(struct sink *s, const struct job_item *item);
/* These pass on what is selected. A rule that is wider than the selection is narrowed to it, by sink_end(). */
bool sink_put_rule(struct sink *s, const struct version_rule *rule);
bool sink_put_version(struct sink *s, const struct key_version *version);
/* These three take what only a backup has. */
bool sink_put_script(struct sink *s, struct bytes sha, struct bytes source);
bool sink_put_user(struct sink *s, const struct dump_user *user);
void sink_omit_lock(struct sink *s, struct bytes name);
/* Leaves out a selected key that cannot be copied intact. why: "is in database 20, ...". Returns true, so that the
 * source goes on and all such keys are counted. */
bool sink_skip(struct sink *s, enum omission reason, struct bytes key, const char *why);
/* The same for keys whose names are unknown. `why` is a whole sentence. */
void sink_skip_unnamed(struct sink *s, enum omission reason, uint64_t n, const char *why);
/* In the next three, `code` is a literal that becomes a field of the JSON output, or nullptr.
 *
 * The result would be wrong or incomplete. Call it before the first write, and in a dry run too. Returns true if the
 * command line accepts the loss with `option`, such as "partial". Otherwise the job fails with `fault`. */
[[nodiscard, gnu::format(printf, 5, 6)]] bool
sink_foresee_loss(struct sink *s, enum job_fault fault, const char *option, const char *code, const char *format, ...);
/* For a loss that shows only after a write. The job goes on, and the command then exits with the status of `fault`. */
[[gnu::format(printf, 4, 5)]] void sink_report_loss(struct sink *s, enum job_fault fault, const char *code,
                                                    const char *format, ...);
/* The result is right and complete for a script that never reads the message. */
[[gnu::format(printf, 3, 4)]] void sink_note(struct sink *s, const char *code, const char *format, ...);
/* The source has ended. Fails if keys were skipped or the source has changed, unless that is accepted. */
bool sink_end(struct sink *s);
/* Call it after sink_end(), when no line of the output is open. */
void sink_note_wider_rules(struct sink *s);
void sink_release(struct sink *s);
