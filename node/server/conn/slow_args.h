/* slow_args.h - a note of a request's arguments, shortened as the slow log shows them. */
#pragma once
#include "node/resp/resp.h"

#define SLOW_ARGS_MAX 32       /* As in Redis, the last of these says how many more there were, */
#define SLOW_ARG_BYTES_MAX 128 /* and a longer argument is cut off. */

void slow_args_append(struct buf *out, const struct bytes *args, size_t n);
/* Points ret at the first arguments of a note, which may be empty. Returns their number. */
size_t slow_args_read(struct bytes note, struct bytes ret[SLOW_ARGS_MAX]);
/* Writes the arguments as a RESP array of strings, as SLOWLOG GET returns them. Of data it writes only the length. */
void slow_args_write(struct buf *out, struct bytes note);
