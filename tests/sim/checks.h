/* checks.h - what must hold between any two events, on any node. */
#pragma once
#include <stddef.h>
#include <stdint.h>

struct store;

void checks_begin(void);
void checks_end(void);
/* After an event of node i. */
void checks_frame(int i, uint8_t kind, const void *head, size_t len); /* That the node sends. */
/* For the rest of the run, because a majority has lost committed entries. */
void checks_suspend(void);
bool checks_are_suspended(void);
void checks_node(int i);
/* All nodes stand at one state, or no further behind it than what is on its way. */
void checks_remember_applied(void);
bool checks_caught_up(int i); /* Has it applied what any had when that was remembered? */
/* The entries that the running members have yet to apply for that, in total. */
uint64_t checks_entries_behind(void);
void checks_all_caught_up(void);
/* The index of the last batch of commands that any node has applied. */
uint64_t checks_last_batch(void);
/* From now on, calls `follow` once for each batch, with the first state that has applied it. */
void checks_follow_entries(void (*follow)(struct store *s));
/* The highest feature level that a node has reached. Every request that is sent from now on meets at least this level. */
unsigned checks_feature_level(void);
/* How each node stands, for the reader of a failing seed. */
void checks_describe(void);
/* Instead of checks_end(), if no other run follows soon: frees the memory. */
void checks_release(void);
