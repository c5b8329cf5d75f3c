/* error_codes.h - the words that error replies begin with, as a closed list for counting them. A script may begin an
 * error with any word, a stored value too: those all count as the last, "other". */
#pragma once
#include "store/base/bytes.h"

#define ERROR_CODES_N 35
#define ERROR_CODES_UNSERVED 6 /* The first so many say that the cluster failed the client. */

/* Below ERROR_CODES_N. */
unsigned error_code_of(struct bytes word);
const char *error_code_name(unsigned code);
