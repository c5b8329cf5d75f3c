/* op_keys.h - how an op finds and changes keys. An expired key counts as missing. A change of a key takes the next
 * revision, charges its work, and updates the deadlines, versions, listeners and waiters that it affects.
 *
 * A returned row is borrowed until the next lookup or change (store/rows/rows.h). */
#pragma once
#include "store/context/op_expiry.h"

/* ---- Finding keys in the current database ---- */

/* NULL: the key is missing. */
const struct row *key_find(struct op_context *cx, struct bytes key);
/* The same for a write, which first removes an expired row. */
const struct row *key_find_for_write(struct op_context *cx, struct bytes key);
/* *ret is NULL if the key is missing. False: it holds another kind, and WRONGTYPE has been replied. */
bool key_find_of_kind(struct op_context *cx, struct bytes key, enum value_kind kind, const struct row **ret);
/* Later lookups are charged as if the command had made none before (rereads.h). */
void key_forget_lookups(struct op_context *cx);

static inline struct bytes row_bytes(const struct row *row)
{
    return (struct bytes){.base = row->value, .len = row->value_len};
}

/* ---- Changing keys ----
 * `old` is the key's row, or NULL if it is missing. The value may point into it. The parts of a collection that is
 * replaced or deleted go with it. An ephemeral key keeps its session until it is overwritten or deleted. */

void key_put(struct op_context *cx, struct bytes key, const struct row *old, enum value_type type, struct bytes value,
             struct expiry expiry);
/* key_put() of raw bytes, which makes the row patchable (rows.h). */
void key_put_patchable(struct op_context *cx, struct bytes key, const struct row *old, struct bytes value,
                       struct expiry expiry);
/* The work of patching this row, without that for the bytes of the patch. */
uint64_t row_patch_work(const struct op_context *cx, const struct row *row);
/* key_put() that also replaces the key's owner: with this session, or with none if it is 0 (session_keys.h). */
void key_overwrite(struct op_context *cx, struct bytes key, const struct row *old, enum value_type type,
                   struct bytes value, struct expiry expiry, uint64_t owner);
/* The key stays even if the deadline has passed. */
void key_set_expiry(struct op_context *cx, struct bytes key, const struct row *old, struct expiry expiry);
void key_delete(struct op_context *cx, struct bytes key, const struct row *old);
/* key_delete() that is reported and counted as an expiry. */
void key_expire(struct op_context *cx, struct bytes key, const struct row *old);
/* Deletes the row but not its parts, which now belong to another row. */
void key_delete_moved(struct op_context *cx, struct bytes key, const struct row *old);
/* For the timer. True: the key had expired, and is removed. */
bool key_remove_if_expired(struct op_context *cx, struct bytes key);

/* ---- The same in any space, without waking waiters ---- */

/* Not for ephemeral keys. Records no version. */
void space_put(struct op_context *cx, enum space space, struct bytes key, const struct row *old, enum value_type type,
               struct bytes value, struct expiry expiry);
void space_set_expiry(struct op_context *cx, enum space space, struct bytes key, const struct row *old,
                      struct expiry expiry);
void space_delete(struct op_context *cx, enum space space, struct bytes key, const struct row *old);
/* Removes only the rows and their deadlines. The caller takes a revision and reports the change. */
void space_clear(struct op_context *cx, enum space space);
/* Enters a deadline into the index again, for a row that was proposed as expired but lives on. */
void space_note_expiry(struct op_context *cx, enum space space, struct bytes key, int64_t ms);
/* Removes the deadline of `old` from the index, before a change that cannot pass `old`. */
void space_forget_expiry(struct op_context *cx, enum space space, struct bytes key, const struct row *old);

/* ---- Databases ---- */

/* Makes a database the current one, and returns the previous one. op_run() does that for the command's own. */
unsigned op_enter_database(struct op_context *cx, unsigned database);
/* Records that the state uses more than database 0. */
void op_use_databases(struct op_context *cx);
void op_swap_databases(struct op_context *cx, unsigned a, unsigned b);

static inline enum space op_space_of_database(const struct op_context *cx, unsigned database)
{
    return space_of_database(*cx->keyspace.databases, database);
}
