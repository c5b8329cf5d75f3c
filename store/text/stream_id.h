/* stream_id.h - the ID of a stream entry, and its text "milliseconds-sequence". Any thread. */
#pragma once
#include "store/base/bytes.h"

#define STREAM_ID_TEXT_BYTES_MAX 41
#define STREAM_NAME_BYTES_MAX 1024 /* Of a group or a consumer. */

struct stream_id {
    uint64_t ms, seq;
};
#define STREAM_ID_MIN ((struct stream_id){0, 0})
#define STREAM_ID_MAX ((struct stream_id){UINT64_MAX, UINT64_MAX})

static inline bool stream_id_equal(struct stream_id a, struct stream_id b)
{
    return a.ms == b.ms && a.seq == b.seq;
}

static inline bool stream_id_less(struct stream_id a, struct stream_id b)
{
    return a.ms != b.ms ? a.ms < b.ms : a.seq < b.seq;
}

/* Step to the next or the previous ID. False: there is none, and *id is unchanged. */
bool stream_id_increment(struct stream_id *id);
bool stream_id_decrement(struct stream_id *id);

/* Reads "ms-seq", or "ms" for sequence number 0. *ret is untouched on false. */
bool stream_id_read(struct bytes text, struct stream_id *ret);
/* Reads an end of a range: also "-" and "+", and "ms" stands for the sequence number `default_seq`. */
bool stream_id_read_bound(struct bytes text, uint64_t default_seq, struct stream_id *ret);
/* Not terminated; returns the length. */
size_t stream_id_write(char out[STREAM_ID_TEXT_BYTES_MAX], struct stream_id id);
