/* recall.h - what runs have that the state file lacks, after a start: where each row stands in them. To load them all
 * would take a moment for each; so a row is read when somebody first asks for it, and those that nobody asks for are
 * read never: some time later the state file has them. Of the loop thread, but for recall_free(). */
#pragma once
#include "store/rows/run.h"

struct recall;

/* Runs that are whole, the oldest first; each goes on from the one before. Their files may be removed afterwards.
 * Errors: STORE_ENOMEM, STORE_EIO, STORE_EMISSING. */
int recall_open(const char *dir, const struct run *runs, size_t n, struct recall **ret);
/* Any thread. NULL is fine. */
void recall_free(struct recall *k);
/* Was the space emptied in them? Then nothing of what the state file has there counts. */
bool recall_wipes(const struct recall *k, enum space space);

/* What they say of a key, borrowed until the next call; NULL: nothing. Errors: STORE_ENOMEM, STORE_EIO. */
int recall_find(struct recall *k, const struct row *key, const struct change **ret);
/* Show all with a hash from `from` up to `to`, in no order, but of each key first what the newest run says. None is
 * shown again, not even by recall_find(). Stops at the first that is not answered with 0, and returns that. */
int recall_each(struct recall *k, enum space space, uint64_t from, uint64_t to,
                int (*each)(void *ctx, const struct change *c), void *ctx);
/* Forget what they say of a space. */
void recall_forget(struct recall *k, enum space space);
size_t recall_bytes(const struct recall *k);
