/* stream.h - a stream: entries in the order of their IDs, each with fields and values. stream_group.h has its consumer
 * groups. A stream without entries is still a key.
 *
 * Entries are found by rank, so a loop over ranks iterates in either direction. As with struct tree_value, declare a
 * stream without an initializer, never copy it, and close it only after changes. Every call charges the work meter, but
 * none stops at its limit. */
#pragma once
#include "store/text/stream_id.h"
#include "store/types/tree_value.h"

/* Of an entry's names and values, with STREAM_STRING_BYTES more for each. Every entry thus fits into a reply. */
#define STREAM_ENTRY_BYTES_MAX ((size_t)30 << 20)
#define STREAM_STRING_BYTES 5

/* The first field names of a stream are stored once, in a dictionary. Other names are stored in each entry. */
#define STREAM_NAMES_MAX 128
#define STREAM_NAMES_BYTES_MAX 1024
#define STREAM_SHARED_NAME_BYTES_MAX 64

enum stream_tree { STREAM_TREE_ENTRIES, STREAM_TREE_GROUPS };

struct stream_names {
    bool is_loaded;
    unsigned n;
    size_t len;
    uint16_t at[STREAM_NAMES_MAX]; /* Where each name's length byte is in `packed`. */
    uint8_t packed[STREAM_NAMES_BYTES_MAX];
};

struct stream {
    /* Set value.changed after changing one of these three. */
    struct stream_id last_id;        /* New entries must have greater IDs. */
    struct stream_id max_deleted_id; /* The greatest ID that stream_delete() has removed. */
    uint64_t entries_added;
    uint64_t groups_created; /* Numbers the groups. */
    struct stream_names names;
    struct tree_value value;
};

/* Valid until the next call on the stream, and the next lookup or change of any row. */
struct stream_entry {
    struct stream_id id;
    struct bytes fields; /* Packed: see stream_next_field(). */
};

/* row: the live row of the key, a stream, or NULL for a new stream. Set value.changed to create an empty stream. */
void stream_open(struct op_context *cx, struct bytes key, const struct row *row, struct stream *ret);
/* Opens the stream of a key. False: the key is missing or has another type. */
bool stream_find(struct op_context *cx, struct bytes key, struct stream *ret);
void stream_close(struct stream *s);

static inline uint64_t stream_length(const struct stream *s)
{
    return s->value.head.n;
}

/* The number of entries whose IDs are less than `id`; and of those whose IDs are not greater. */
uint64_t stream_count_before(struct stream *s, struct stream_id id);
uint64_t stream_count_through(struct stream *s, struct stream_id id);
bool stream_has(struct stream *s, struct stream_id id);
/* False: there is no such entry. */
bool stream_at(struct stream *s, uint64_t rank, struct stream_entry *ret);
bool stream_get(struct stream *s, struct stream_id id, struct stream_entry *ret);
/* 0-0 if there is no such entry. */
struct stream_id stream_id_at(struct stream *s, uint64_t rank);
/* Takes the next field out of an entry. False at its end. */
bool stream_next_field(const struct stream *s, struct stream_entry *entry, struct bytes *ret_name,
                       struct bytes *ret_value);

/* The size that counts toward STREAM_ENTRY_BYTES_MAX. `strings` alternate between names and values. */
size_t stream_entry_bytes(const struct bytes *strings, size_t n);
/* Appends an entry, whose ID must be greater than last_id. The strings must not point into a row. */
void stream_append(struct stream *s, struct stream_id id, const struct bytes *strings, size_t n);
/* False: there is no such entry. */
bool stream_delete(struct stream *s, struct stream_id id);
/* Removes the n oldest entries, in O(log n). */
void stream_trim(struct stream *s, uint64_t n);
