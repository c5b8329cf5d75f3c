/* store_origins.h - the part of the replicated state that decides whether a batch runs: the last batch of each origin,
 * and the pause after a heavy entry. The time of scripts is stored with them. Each error is STORE_ENOMEM. */
#pragma once
#include "store/rows/schema.h"
#include "store/script/script_time.h"
#include "store/store.h"

/* Adds or replaces a record as it is stored. */
int store_set_origin(struct store *s, const struct origin *record);

/* STORE_APPLIED: the batch is the next one of its origin, or the leader's own. */
enum store_applied store_order_of_batch(const struct store *s, const struct batch_header *h);
/* Is this the first batch since its origin has restarted? */
bool store_origin_has_restarted(const struct store *s, const struct batch_header *h);
/* Makes the batch the last one of its origin. */
int store_advance_origin(struct store *s, const struct batch_header *h);
/* Counts the origin's batches that may be in flight as used, so that none of them runs. */
void store_skip_batches_in_flight(struct store *s, uint64_t node);

/* During a pause, a batch is cut before its first heavy command. A new pause replaces the previous one, and ends
 * after `ms` of the replicated clock. */
int store_begin_pause(struct store *s, uint64_t ms);
bool store_is_paused(const struct store *s);

/* Makes t continue from the replicated time of scripts, and returns t. */
struct script_time *store_follow_script_time(const struct store *s, struct script_time *t);
[[nodiscard]] int store_save_script_time(struct store *s, const struct script_time *t);
