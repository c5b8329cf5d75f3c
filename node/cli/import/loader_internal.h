/* loader_internal.h - what the files of the loader share. False means that the loader's job has failed. */
#pragma once
#include "node/cli/import/loader.h"

#define LOADER_SLACK_ARGS 16    /* For ONCE, and the head of one more record; */
#define LOADER_SLACK_BYTES 4096 /* and for the script. */

#define LOADER_NUMBER_BYTES 24
#define LOADER_COMMAND_BYTES_MAX (63 << 20) /* Whatever the settings. */

#define LOADER_PIPELINE_MAX 256

/* Requests that may be repeated. The caller sets each argc, and frees the replies, which may be errors. */
struct loader_pipeline {
    size_t n;
    struct client_request requests[LOADER_PIPELINE_MAX];
    struct resp_value *replies[LOADER_PIPELINE_MAX];
};

/* ---- loader.c ---- */

/* These append arguments to the request. */
void loader_add(struct loader *l, struct bytes arg);
void loader_add_number(struct loader *l, int64_t n);
void loader_add_words(struct loader *l, const char *const *words);
#define ADD(l, ...) loader_add_words(l, (const char *const[]){__VA_ARGS__, NULL})
/* Would the request have room for so many more arguments and bytes? */
bool loader_has_room(const struct loader *l, int args, size_t bytes);
/* How many pieces from `from` on fit into the request: at least one unit. They end at *ret_end. */
int loader_measure(const struct loader *l, const struct record *r, size_t from, size_t *ret_end);
/* The time that is left of the record's TTL, at least 1 ms; "0" if it has no TTL. */
struct bytes loader_ttl(const struct record *r, char room[LOADER_NUMBER_BYTES]);
/* Sends the request. True: l->reply is its reply, and no error. */
bool loader_ask(struct loader *l, bool is_write, unsigned wait_ms);
/* The same for a write that is sent once, outside the session. */
bool loader_ask_unwrapped(struct loader *l);
/* Goes on after an error reply or a missing permission. The latter leaves l->reply NULL. */
bool loader_ignore_refusal(struct loader *l);
/* Returns the client without a session for that database, or NULL. */
struct client *loader_client_of(struct loader *l, unsigned database);
/* Goes back to the first record of the spool. */
bool loader_rewind(struct loader *l);
/* Reads the next record. Its database is the one in l->places. */
bool loader_read_back(struct loader *l, struct record *r);
/* The number of keys in the staged databases, or in the others. */
bool loader_count_keys(struct loader *l, bool are_staged, uint64_t *ret);
bool loader_take_lock(struct loader *l);
/* These three need the lock. */
bool loader_write_one(struct loader *l, const struct record *r);
bool loader_write_all(struct loader *l);
/* Empties the staged databases, and raises the cluster's revision to this one. */
bool loader_reset_staged(struct loader *l, uint64_t revision);

/* ---- loader_plain.c ---- */

/* Writes and counts one key without a script. Needs the lock, and an empty request. */
bool loader_plain_write(struct loader *l, const struct record *r);

/* ---- loader_jobs.c ---- */

/* The sink's put_item. A part must follow its head or another part of that head. */
bool loader_jobs_take(void *ctx, const struct job_item *item);
/* The source has ended. */
bool loader_jobs_end(struct loader *l);
/* Fails if the source has queues, workflows or schedules and the cluster has some too. */
bool loader_jobs_check_empty(struct loader *l);
/* Needs the lock. is_full: a name that exists is a failure. */
bool loader_jobs_write(struct loader *l, bool is_full);
void loader_jobs_close(struct loader *l);

/* ---- loader_versions.c ---- */

/* The sink's put_rule and put_version. */
bool loader_versions_take_rule(void *ctx, const struct version_rule *rule);
bool loader_versions_take(void *ctx, const struct key_version *kv);
/* The source has ended, and no key has been written yet. Chooses the rules to add. */
bool loader_versions_plan(struct loader *l);
/* Call it as soon as the keys are in place, because their changes are not recorded until then. */
bool loader_versions_write_rules(struct loader *l);
/* Call it after the keys and jobs, which must not find the quota used up by versions. */
bool loader_versions_write(struct loader *l);
void loader_versions_close(struct loader *l);

/* ---- loader_settings.c ---- */

/* Writes the settings that have this fate, atomically. */
bool loader_settings_write(struct loader *l, enum setting_fate when);

/* ---- loader_users.c ---- */

void loader_users_close(struct loader *l);
