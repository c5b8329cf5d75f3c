/* skips.h - the commands that a recovery leaves out of the log, because no node can apply them. */
#pragma once
#include "store/apply_mark.h"

#define SKIPS_MAX 64
#define SKIP_ORIGINS_MAX 32

struct skip {
    uint64_t index;
    uint32_t position;      /* From 1. */
    struct apply_mark mark; /* Describes the command once it has been skipped. */
};

struct skips {
    struct skip all[SKIPS_MAX];
    size_t n;
    bool has_skipped;
    bool is_rejected;                             /* The list does not fit the log. */
    struct batch_header firsts[SKIP_ORIGINS_MAX]; /* The first batch of each origin from the first skip on. */
    size_t n_origins;
};

/* Reads "INDEX:N,...". False: the syntax is wrong, or the list is too long. */
[[nodiscard]] bool skips_parse(const char *text, struct skips *ret);
/* If the entry has commands to skip, points *batch to a copy in `scratch` in which they do nothing. False, with a
 * message: the entry has no such command, or there is no memory. */
bool skips_edit(struct skips *s, uint64_t index, struct bytes *batch, struct buf *scratch, char error[256]);
/* Call it after each batch. False, with a message: skipping would lose this batch, which may have been acknowledged. */
bool skips_check_order(struct skips *s, uint64_t index, struct bytes batch, bool is_out_of_order, char error[256]);
