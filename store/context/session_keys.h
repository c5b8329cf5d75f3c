/* session_keys.h - ephemeral keys: keys that belong to a session and are deleted when it ends. Feature level 3.
 *
 * The row of such a key has the flag `ephemeral`, so a write to any other key needs no further lookup. An index says
 * which session owns which key. op_keys.c keeps the index in step with the flag.
 *
 * Invariant: a row with the flag has exactly one entry in the index. The reverse does not hold, because FLUSHALL and
 * FLUSHDB drop rows without visiting them. An entry whose row is missing or lacks the flag is stale, and has no effect.
 *
 * Every function here looks up rows, which invalidates borrowed rows. Keys must not point into a row. Unless a space
 * is given, they are keys of the command's database. */
#pragma once
#include "store/context/op.h"

#define SESSION_KEYS_MAX 1024

/* The session that owns this row. 0, without any lookup, if the row is NULL or not ephemeral. */
uint64_t session_keys_owner(struct op_context *cx, const struct row *row);
/* May the session own this key too? False, with the refusal answered, if that would exceed SESSION_KEYS_MAX. */
bool session_keys_make_room(struct op_context *cx, uint64_t session, struct bytes key);
/* These two change only the index. Attaching replaces the entry of an earlier owner. */
void session_keys_attach(struct op_context *cx, uint64_t session, struct bytes key);
void session_keys_detach(struct op_context *cx, enum space space, struct bytes key);

uint32_t session_keys_count(struct op_context *cx, uint64_t session);
/* Deletes the session's keys, in the order in which they were attached, as if their TTLs had expired. */
void session_keys_expire(struct op_context *cx, uint64_t session);
/* Estimates the work of session_keys_expire(): 1 for each key, and 1 for each `unit_bytes` of its name and value. Stops
 * counting at `max`. Changes nothing. */
size_t session_keys_weight(struct op_context *cx, uint64_t session, size_t unit_bytes, size_t max);

void session_keys_check_invariants(struct invariants *c, uint64_t session);
