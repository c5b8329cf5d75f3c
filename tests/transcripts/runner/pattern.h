/* pattern.h - the expected lines of a transcript, and the variables that they set. A line matches literally, except for:
 *
 *     {{*}}           any text
 *     {{10..20}}      an integer in this range; either bound may be missing
 *     {{name}}        the value of the variable; if it has none, a word, which becomes its value
 *     {{name>other}}  an integer above the variable `other`, which becomes the value of `name` */
#pragma once
#include "store/base/bytes.h"

bool line_matches(const char *pattern, const char *text);

/* The length of the name at the start of this text; 0 if there is none. */
size_t variable_name_len(const char *text);
/* NULL: it has no value. */
const char *variable_get(struct bytes name);
void variable_set(struct bytes name, struct bytes value);
