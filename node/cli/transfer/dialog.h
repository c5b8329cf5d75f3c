/* dialog.h - requests and replies on one connection, to a node or a Redis; nothing is tried again. */
#pragma once
#include "node/client/channel.h"
#include "node/cli/transfer/job.h"

struct dialog {
    struct job *job;
    const char *name;     /* Of the other end, for people. */
    enum job_fault fault; /* That its failures are. */
    unsigned timeout_ms;  /* For each reply. */
    struct channel channel;
    struct buf out;
    struct resp_value *reply; /* The last. */
};

/* Queue a request: words parted by blanks, of which "?" stands for arg. */
void dialog_add(struct dialog *d, const char *words, struct bytes arg);
/* The same, where the "?"s stand for the arguments in turn. */
void dialog_add_args(struct dialog *d, const char *words, const struct bytes *args, size_t n_args);
/* Send what is queued, and take the next reply, whatever it is. */
bool dialog_next(struct dialog *d);
/* Is the last reply of that type? */
bool dialog_is(struct dialog *d, enum resp_type type);
/* All three. */
[[gnu::format(printf, 4, 5)]] bool dialog_ask(struct dialog *d, enum resp_type type, struct bytes arg,
                                              const char *format, ...);
#define DIALOG_NO_ARG ((struct bytes){.len = 0})
void dialog_close(struct dialog *d);
