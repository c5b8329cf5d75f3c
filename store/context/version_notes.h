/* version_notes.h - the changes of kept keys that the running op has made.
 *
 * An op may have open trees, and may have replied the next revision, so no other row may change in the middle of it.
 * Its changes are therefore noted in memory, and store/versions/ stores them as versions when the op has ended. */
#pragma once
#include "store/context/version_rules.h"
#include "store/context/op_hooks.h"

struct version_note {
    unsigned database;
    struct bytes key;
    struct version version; /* Without its time. */
    bool is_baseline;       /* It is the state before the first recorded change. */
    bool is_adopted;        /* It is the state that a full restore has brought (version_adoption.h). */
};

/* These two surround a change of a key that has a rule. Both invalidate borrowed rows. A NULL event is derived from
 * the running op. */
void version_note_before(struct op_context *cx, struct bytes key);
void version_note_after(struct op_context *cx, struct bytes key, const char *event);
/* The key's present state as a version without time, author and event. It borrows from the row, which may be NULL. */
struct version version_of_row(const struct op_context *cx, const struct row *row);

/* Reads the note at *at, and advances it. False: there is no further note. */
bool version_notes_next(const struct versions *v, size_t *at, struct version_note *ret);
static inline void version_notes_record(struct op_context *cx)
{
    if (cx->versions != NULL && cx->versions->notes.len > 0)
        cx->hooks->record_versions(cx);
}

/* For an op that changes every step-th of its arguments. False: the versions would exceed the limit on changes, and the
 * error has been replied. */
bool version_notes_admit(struct op_context *cx, const struct command *c, uint32_t step);

/* ---- Changes of whole databases ---- */

/* Zero-initialize. */
struct version_bulk {
    struct buf keys;
    size_t n;     /* A key that both databases of a swap have counts twice. */
    size_t bytes; /* About what their versions will take. */
};
/* The keys of the database are about to be replaced by those of `source`, or removed if that is the same database. */
void version_bulk_add(struct op_context *cx, struct version_bulk *b, unsigned database, unsigned source);
/* Before the change. False: as above, and the struct is released. */
bool version_bulk_begin(struct op_context *cx, struct version_bulk *b);
/* After the change. Releases the struct. */
void version_bulk_end(struct op_context *cx, struct version_bulk *b, const char *event);
