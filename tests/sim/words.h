/* words.h - requests as a user types them, encoded by the command table as a connection's are. */
#pragma once
#include "node/server/dispatch/table.h"
#include <stdarg.h>
#include <stdcountof.h>

#define DIGITS_N 8
#define WORDS_MAX 40

extern int words_node; /* Requests carry the wall clock of this node. */

/* Fails where the table refuses. e points into words. */
void words_prepare(struct encoding *e, const struct command_row **ret_row, size_t n, const char *const *words);
/* Does a node reject the request because the cluster is only at this feature level? */
bool words_need_higher_level(unsigned level, size_t n, const char *const *words);
/* What command_add() returns. */
long words_encode(struct buf *buf, size_t n, const char *const *words);
/* The same for a formatted line, which words_split() splits. */
[[gnu::format(printf, 2, 3)]] long words_format(struct buf *buf, const char *format, ...);
[[gnu::format(printf, 2, 0)]] long words_vformat(struct buf *buf, const char *format, va_list args);
/* The same of a command of the log. All are about the keys of this run's database. */
long words_add(struct buf *buf, enum command_op op, uint32_t flags, const int64_t *nums, uint8_t n_nums,
               const struct bytes *args, uint32_t n_args);
/* Adds an OP_EXEC or OP_EXEC_READ of n encoded commands, and releases them. */
long words_add_transaction(struct buf *buf, enum command_op op, struct buf *commands, size_t n);
/* Makes the command that was just added at `at` one of this user. `proof` has USER_PROOF_CHARS bytes. */
long words_as_user(struct buf *buf, long at, const char *user, const char *proof);
/* The same for the machine of node `id`, with the stamp that login_stamp() makes on a node at this feature level. */
long words_as_machine(struct buf *buf, long at, uint64_t id, unsigned level);
#define WORDS(...)                                                                                                     \
    countof((const char *[]){__VA_ARGS__}), (const char *[])                                                           \
    {                                                                                                                  \
        __VA_ARGS__                                                                                                    \
    }
/* Splits the line at its spaces, in place. A tab becomes a space within its word. Returns the number of words. */
size_t words_split(char *line, const char *ret[WORDS_MAX]);
/* A number as text; lives until the call DIGITS_N calls from now. */
const char *digits(uint64_t n);
