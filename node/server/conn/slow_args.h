/* slow_args.h - the arguments of a connection's unanswered requests, shortened as the slow log shows them, oldest
 * first. They stand in one buffer that is used again; past a bound, or without memory, requests go without theirs. Loop
 * thread. */
#pragma once
#include "node/resp/resp.h"
#include <stdbool.h>

#define SLOW_ARGS_MAX 32       /* As in Redis's slow log: the last of so many tells how many more there were; */
#define SLOW_ARG_BYTES_MAX 128 /* of a longer one so much is kept. */
#define SLOW_ARGS_BYTES_MAX (64u << 10) /* Of a connection. */

struct slow_args {
    char *base;
    size_t first, len, cap; /* The notes stand in [first, len). */
    size_t last;            /* The newest. */
    size_t n_lost, lost_at; /* So many requests have none: those between the notes before lost_at and those behind. */
};

/* A request is under way. keep: false, its arguments will not be wanted. */
void slow_args_push(struct slow_args *w, const struct bytes *args, size_t n, bool keep);
/* The newest was refused after all. */
void slow_args_undo(struct slow_args *w);
/* The oldest is answered; its arguments live until the next slow_args_push(). base NULL: it has none. */
struct bytes slow_args_pop(struct slow_args *w);
/* Give the memory back; with notes still there it does nothing. */
void slow_args_shrink(struct slow_args *w);
void slow_args_release(struct slow_args *w);

/* Points ret at the first arguments, which may be shortened. Returns their number. */
size_t slow_args_read(struct bytes args, struct bytes ret[SLOW_ARGS_MAX]);
/* The arguments as a RESP array of strings, as SLOWLOG GET answers them. */
void slow_args_write(struct buf *out, struct bytes args);
