/* glob.h - Redis's patterns over bytes: * ? [a-z] [^x] \x. Case counts. */
#pragma once
#include "store/base/bytes.h"
#include "store/base/slice.h"
#include <stddef.h>
#include <stdint.h>

/* Does the whole text match? Takes at most about pattern_len * text_len steps, however many stars there are. */
bool glob_match(const uint8_t *pattern, size_t pattern_len, const uint8_t *text, size_t text_len);

/* Is charged with the steps of a match while it runs. Returning false ends the match. */
struct glob_meter {
    bool (*charge)(void *ctx, uint64_t steps);
    void *ctx;
};
/* As glob_match(), but also false if the meter ended the match. meter may be NULL. */
bool glob_match_metered(struct bytes pattern, struct bytes text, const struct glob_meter *meter);
/* Until this is called with NULL, each match of this thread counts against the slice, and fails once that is over. */
void glob_use_slice(struct slice *s);
bool glob_is_stopped(void);

/* Does the pattern start with a byte that matches only itself? */
bool glob_has_prefix(struct bytes pattern);
/* Can the pattern match some text that starts with the prefix? */
bool glob_may_begin(struct bytes pattern, struct bytes prefix);
/* Can some text match both patterns? Only their beginnings are compared, so the answer is true in case of doubt. */
bool glob_may_overlap(struct bytes a, struct bytes b);
/* The pattern up to its first wildcard or backslash. */
struct bytes glob_plain_head(struct bytes pattern);
/* Writes the bytes with which every match starts, at most pattern.len. Returns their number. */
size_t glob_prefix(struct bytes pattern, uint8_t *ret);
