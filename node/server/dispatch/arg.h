/* arg.h - what one argument of a request says. */
#pragma once
#include "store/base/bytes.h"

/* Is the argument this word, in any case? */
bool arg_is(const struct bytes *arg, const char *word);
/* Does the glob in it match a name, in any case? */
bool arg_matches_name(const struct bytes *pattern, const char *name);
/* Redis's integers: no blanks, no plus sign, no leading zeros. */
bool arg_int(const struct bytes *arg, int64_t *ret);
