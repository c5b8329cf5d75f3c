/* pattern_index.h - finds the glob patterns that match a text without trying every pattern. Loop thread. */
#pragma once
#include "store/base/hashtable.h"

#define PATTERN_GRAM_MAX 8
#define PATTERN_STEPS_MAX 1000000

/* Embedded in the owner of a pattern. */
struct pattern_link {
    struct hashtable_link by_gram;
    struct bytes pattern;
    size_t gram_len;
};

/* Zero-initialise. */
struct pattern_index {
    struct hashtable by_gram;
    size_t n_of_len[PATTERN_GRAM_MAX + 1]; /* Patterns by the length of their gram. */
};

/* Counts the receivers of messages for PUBLISH. The steps add up over all messages of a log entry or a script. */
struct pattern_count {
    struct bytes channel;
    uint32_t n;
    uint64_t quick_steps, slow_steps;
};

/* The bytes of the pattern are borrowed until it is removed. False: out of memory. */
bool pattern_index_add(struct pattern_index *index, struct pattern_link *x, struct bytes pattern);
void pattern_index_remove(struct pattern_index *index, struct pattern_link *x);
/* As glob_match(), but false if the match takes more than PATTERN_STEPS_MAX steps. That needs a name or a pattern of
 * thousands of bytes. One match cannot be interrupted, so it could otherwise stall the node. */
bool pattern_matches(struct bytes pattern, struct bytes text);
/* The same with another limit. *ret_steps exceeds the limit if the match was given up. */
bool pattern_matches_within(struct bytes pattern, struct bytes text, uint64_t steps_max, uint64_t *ret_steps);
/* Adds n to the count if the pattern matches its channel, and if its steps allow the match. */
void pattern_count_add(struct pattern_count *count, struct bytes pattern, uint32_t n);
bool pattern_count_is_exhausted(const struct pattern_count *count);
/* Calls `each` once for every pattern that may match. `each` must not add or remove patterns. */
void pattern_index_candidates(const struct pattern_index *index, struct bytes text,
                              void (*each)(void *ctx, const struct pattern_link *x), void *ctx);
/* Frees the index, not the patterns. */
void pattern_index_release(struct pattern_index *index);
