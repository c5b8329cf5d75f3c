/* outcome.h - what a command answered, before any wire protocol.
 * An outcome is a flat run of tagged values, so that one form serves the node that applies, the
 * peer link that carries answers to the node that asked, and the memory of a session:
 *
 *     byte tag, then by tag:
 *     NIL, OK          nothing
 *     INT              int64, little-endian
 *     BULK, SIMPLE     u32 length, the bytes (SIMPLE is a status word such as "string")
 *     ARRAY            u32 n, then n values
 *     MAP              u32 n, then n pairs of values
 *     NIL_ARRAY        nothing: a transaction that was not done, as a watched key had changed
 *     BOOL             u8, 0 or 1
 *     DOUBLE, BIG_NUMBER  u32 length, its text
 *     SET              u32 n, then n values
 *     REFUSAL          u16 code, u32 length, detail bytes (may be empty)
 *     LATER            u8 kept (2: and asked for again), u64 token, u64 session, u32 length, name: the request waits
 *                      for a lock, or with an empty name for a list, and the answer comes as an event (event.h);
 *                      kept: the session remembers it
 *
 * Lengths and numbers are little-endian. One command gives exactly one value (which may nest). */
#pragma once
#include <stddef.h>
#include <stdint.h>

enum outcome_tag {
    OUTCOME_NIL = 'n',
    OUTCOME_OK = 'k',
    OUTCOME_INT = 'i',
    OUTCOME_BULK = 'b',
    OUTCOME_SIMPLE = 's',
    OUTCOME_ARRAY = 'a',
    OUTCOME_MAP = 'm',
    OUTCOME_REFUSAL = 'r',
    OUTCOME_LATER = 'l',
    OUTCOME_NIL_ARRAY = 'z',
    OUTCOME_BOOL = 'y',
    OUTCOME_DOUBLE = 'd',
    OUTCOME_BIG_NUMBER = 'g',
    OUTCOME_SET = 'e',
};

/* Why a command changed nothing. */
enum refusal {
#define REFUSAL(name, code, text) REFUSAL_##name = code,
#include "store/codec/refusals.h"
#undef REFUSAL
};

/* A growing buffer of outcomes. Zero-initialise; release with outcome_buf_release().
 * A failed growth sets `failed` and drops what does not fit: check it once, at the end. What would make len pass a
 * bound (0: none) is dropped likewise, and sets `full`. */
struct outcome_buf {
    uint8_t *base;
    size_t len, cap, bound;
    bool failed, full;
};

void outcome_buf_release(struct outcome_buf *b);
void outcome_nil(struct outcome_buf *b);
void outcome_nil_array(struct outcome_buf *b);
void outcome_ok(struct outcome_buf *b);
void outcome_int(struct outcome_buf *b, int64_t n);
void outcome_bulk(struct outcome_buf *b, const void *bytes, size_t len);
void outcome_bulk_text(struct outcome_buf *b, const char *text);
/* One field of a MAP. */
void outcome_int_field(struct outcome_buf *b, const char *name, int64_t n);
void outcome_simple(struct outcome_buf *b, const char *word);
void outcome_array(struct outcome_buf *b, uint32_t n);
/* The array whose head was appended when the buffer's len was `at` has n parts after all. */
void outcome_array_recount(struct outcome_buf *b, size_t at, uint32_t n);
/* Whole values, encoded elsewhere. */
void outcome_append(struct outcome_buf *b, const uint8_t *values, size_t len);
void outcome_map(struct outcome_buf *b, uint32_t n);
void outcome_set(struct outcome_buf *b, uint32_t n);
void outcome_bool(struct outcome_buf *b, bool yes);
void outcome_double(struct outcome_buf *b, const void *text, size_t len);
void outcome_big_number(struct outcome_buf *b, const void *text, size_t len);
void outcome_refusal(struct outcome_buf *b, enum refusal code, const void *detail, size_t len);
/* A refusal of total_len bytes, at least 7, whose detail is zeros. */
void outcome_padded_refusal(struct outcome_buf *b, enum refusal code, size_t total_len);
/* The reply to LOCK REQUEST. A queued request has a granted_ms of 0. */
#define OUTCOME_LOCK_REPLY_BYTES_MAX 48
void outcome_lock_reply(struct outcome_buf *b, bool holds, uint64_t token, uint64_t requested_ms, uint64_t granted_ms);
void outcome_later(struct outcome_buf *b, uint64_t token, uint64_t session, const void *name, size_t len);
/* Mark the LATER at `at`, if it is one, as remembered by its session. */
void outcome_later_keep(struct outcome_buf *b, size_t at);
/* And as one that is not told for the first time. */
void outcome_later_again(struct outcome_buf *b, size_t at);

/* One value's head as read back; for BULK, SIMPLE, REFUSAL and LATER `bytes` points into the buffer. */
struct outcome {
    enum outcome_tag tag;
    int64_t n;        /* INT, BOOL: the number; ARRAY, MAP, SET: how many; REFUSAL: the code; LATER: the token. */
    uint64_t session; /* LATER */
    bool kept, again; /* LATER */
    const char *bytes;
    size_t len;
};

/* Read the head at `at` (for ARRAY, MAP and SET the parts follow as heads of their own).
 * Returns the bytes it took, or 0 when the buffer ends inside it or the tag is none of ours:
 * outcomes come over peer links too, so they are checked, never asserted. */
size_t outcome_next(const uint8_t *at, size_t len, struct outcome *ret);

/* Length of the whole first value, nested parts included; 0 when malformed or nested deeper than 32. */
size_t outcome_span(const uint8_t *at, size_t len);

static inline bool outcome_is_refusal(const uint8_t *outcome, size_t len, enum refusal code)
{
    struct outcome o;
    return len > 0 && outcome[0] == OUTCOME_REFUSAL && outcome_next(outcome, len, &o) > 0 && o.n == code;
}
