/* loader_internal.h - what loader.c and loader_jobs.c share. False means that the loader's job has failed. */
#pragma once
#include "node/cli/import/loader.h"

#define LOADER_SLACK_ARGS 16    /* For ONCE, and the head of one more record; */
#define LOADER_SLACK_BYTES 4096 /* and for the script. */

#define LOADER_NUMBER_BYTES 24
#define LOADER_COMMAND_BYTES_MAX (63 << 20) /* Whatever the settings. */

/* ---- loader.c ---- */

/* These append arguments to the request. */
void loader_add(struct loader *l, struct bytes arg);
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
/* Sets l->tree_support by sending a command of feature level 3. */
bool loader_probe_level(struct loader *l);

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

/* ---- loader_users.c ---- */

void loader_users_close(struct loader *l);
