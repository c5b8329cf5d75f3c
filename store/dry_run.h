/* dry_run.h - lets the leader run scripts ahead of the log, from feature level 4.
 *
 * A dry run applies batches like store_apply(), but reports nothing to listeners, and is rolled back at its end. The
 * leader first replays the entries of its log that are not applied yet. It then runs the batches that it is about to
 * append, and gets the same batches with effects in place of scripts (store/script/effects.h).
 *
 * No other function of the store may be called between store_dry_run_begin() and store_dry_run_end(). All errors are as
 * for store_apply(). */
#pragma once
#include "store/store.h"

/* Does the batch need a dry run before it is appended to the log? */
bool store_needs_dry_run(const struct store *s, struct bytes batch);
/* False if this entry of the log raises the feature level, which a dry run cannot undo. */
bool store_may_replay(const struct store *s, struct bytes entry);

int store_dry_run_begin(struct store *s);
/* Replays the next entry of the log, for which store_may_replay() must be true. */
int store_dry_run_replay(struct store *s, struct bytes batch);
/* Runs a batch that has its final header, and writes its log entry of at most bytes_max bytes into the empty buffer
 * *ret. The entry is valid only directly after those that came before it in this dry run. */
int store_dry_run_record(struct store *s, struct bytes batch, size_t bytes_max, struct buf *ret);
/* False after a script was rejected with a temporary error: no further batch may be recorded in this dry run. */
bool store_dry_run_may_continue(const struct store *s);
/* Call it after an error too. */
int store_dry_run_end(struct store *s);

/* The log omits large replies of scripts. Before store_apply(), the origin names the batch from which the entry was made,
 * so that the store can run these scripts again. The bytes are borrowed until the next call, which may pass none. */
void store_use_original(struct store *s, struct bytes batch);
/* Did the entry that was last applied omit a reply? Only its origin has the right outcomes then. */
bool store_has_omitted_replies(const struct store *s);

/* The work of the scripts in the batch that was last applied or recorded, on the node that ran them (store/base/work.h). */
uint64_t store_script_work(const struct store *s);
/* How often the effects of a script did not fit this state. That means a bug, or that two nodes have diverged. */
uint64_t store_script_mismatches(const struct store *s);
