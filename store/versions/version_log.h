/* version_log.h - a sequence of versions of one key of the current database, which grows at its end and shrinks at its
 * start. Only key_history.c uses it.
 *
 * Versions are numbered in order. The newest ones are in the log's head row, so most writes change one further row.
 * When the head is full, its versions move to a page, a row that never changes. Rows are found by the hash of the key,
 * so the versions of other keys do not slow a read down. */
#pragma once
#include "store/context/version_rules.h"

#define LOG_TAIL_BYTES_MAX 1024

/* In the order in which the head stores them. */
enum log_field {
    LOG_FIRST,      /* The number of the oldest version, */
    LOG_END,        /* and the one after the newest. */
    LOG_TAIL_FIRST, /* The first version in the head. */
    LOG_FIRST_PAGE,
    LOG_END_PAGE,
    LOG_SECOND_PAGE_FIRST, /* The first version after the first page. */
    LOG_PAGE_BYTES,
    LOG_NEWEST_MS,
    LOG_CLIENT_REVISION, /* Of the newest version, or 0 if no client has made it. */
    LOG_REPEAT_END,      /* See key_history.c. It is stored only if it is not 0. */
    LOG_FIELDS
};

struct version_log {
    struct op_context *cx;
    struct bytes key;
    uint64_t fields[LOG_FIELDS];
    uint64_t last_page; /* The page that was read last. */
    size_t tail_len;
    uint8_t row[8 * LOG_FIELDS + LOG_TAIL_BYTES_MAX];
};

/* Without a head, the log is empty. */
void version_log_open(struct op_context *cx, struct bytes key, const struct row *head, struct version_log *ret);
/* The value and type of the head row. The value points into the log. */
struct bytes version_log_head(struct version_log *log, enum value_type *ret_type);
static inline uint64_t version_log_count(const struct version_log *log)
{
    return log->fields[LOG_END] - log->fields[LOG_FIRST];
}
/* As key_history_at(). With a `copy`, as key_history_copy_at(). */
bool version_log_at(struct version_log *log, uint64_t i, struct buf *copy, struct version *ret);
/* The version's bytes must not point into a row or into the log. */
void version_log_append(struct version_log *log, const struct version *version);
/* Removes the n oldest versions. */
void version_log_trim(struct version_log *log, uint64_t n);
/* In `copy`, a copy of the value of a head or a page, overwrites the values of the versions before the number `end` with
 * zeros. */
void version_log_blank(const struct row *row, bool is_head, uint64_t end, uint8_t *copy);
