/* slow_args.h - the words of a connection's unanswered requests, shortened as the slow log shows them, oldest first. They
 * stand in one buffer that is used again; past a bound, or without memory, requests go without theirs. Loop thread. */
#pragma once
#include "node/resp/resp.h"
#include <stdbool.h>

#define WORDS_ARGS_MAX 32           /* As in Redis's slow log: the last of so many tells how many more there were; */
#define WORDS_ARG_BYTES_MAX 128     /* of a longer one so much is kept. */
#define WORDS_BYTES_MAX (64u << 10) /* Of a connection. */

struct words {
    char *base;
    size_t first, len, cap; /* The notes stand in [first, len). */
    size_t last;            /* The newest. */
    size_t n_lost, lost_at; /* So many requests have none: those between the notes before lost_at and those behind. */
};

/* One note, borrowed: base NULL, the request has none. */
struct words_note {
    const char *base;
    size_t len;
};

/* A request is under way. keep: false, its words will not be wanted. */
void words_push(struct words *w, const struct resp_arg *args, size_t n, bool keep);
/* The newest was refused after all. */
void words_undo(struct words *w);
/* The oldest is answered; its words live until the next words_push(). */
struct words_note words_pop(struct words *w);
/* Give the memory back; with notes still there it does nothing. */
void words_shrink(struct words *w);
void words_release(struct words *w);

/* The words as a RESP array of strings, as SLOWLOG GET answers them. */
void words_write(struct resp_buf *out, struct words_note words);
