/* session.h - sessions: who is there, what is theirs, and which of their commands have been done already.
 *
 * A session lives from its opening until it is closed or has not been renewed for its time to live on the replicated
 * clock; everything that names it renews it. It does not end by the clock alone: the leader names it in the log, with
 * the version it saw, so a renewal that is in the log first wins. It remembers the answers to its serials that the
 * client has not acknowledged, within bounds. What it owns is freed in the entry that ends it.
 * The calls of the opcodes are in ops.h; these are for the modules whose things sessions own. */
#pragma once
#include "store/context/op.h"

#define SESSION_TTL_MS_MIN 100
#define SESSION_TTL_MS_MAX (24 * 3600 * 1000)
#define SESSION_NAME_BYTES_MAX 255
#define SESSIONS_MAX 200000
#define SESSION_ANSWERS_MAX 256              /* Remembered at a time; the oldest is forgotten first. */
#define SESSION_ANSWERS_BYTES_MAX (1u << 20) /* All of them together; a single one past it is never kept. */
#define SESSION_LOCKS_MAX 1024

/* The session's TTL, and when it expires on the replicated clock. False: there is no such session. */
bool session_times(struct rows *rows, uint64_t id, uint64_t *ret_ttl_ms, uint64_t *ret_expire_ms);
/* Renew it. False, with the refusal answered, when there is no such session. */
bool session_touch(struct op_context *cx, uint64_t id);
/* From level 3: is the session's owner deleted or off, or has the owner lost a permission after this revision? */
bool session_owner_is_revoked(struct op_context *cx, uint64_t id, uint64_t revision);
/* The lock is on the list of what the session owns, once, or no more. False: the list is full. */
bool session_own(struct op_context *cx, uint64_t id, struct bytes lock);
void session_disown(struct op_context *cx, uint64_t id, struct bytes lock);
/* The answer that came later, in place of what is remembered for the serial. Nothing when that is forgotten. */
void session_settle(struct op_context *cx, uint64_t id, uint64_t serial, struct bytes outcome);
/* Is this a refusal after which a retry runs the command anew, from feature level 7? */
bool session_answer_is_temporary(struct bytes outcome);
/* Does it remember that this token's answer comes later, and nothing else in its place? */
bool session_still_waits(struct rows *rows, uint64_t id, uint64_t token);
/* A retry of the request that waits with this token then runs as a new request. False: there is no such request. */
bool session_forget_wait(struct op_context *cx, uint64_t id, uint64_t token);
/* Another one after each renewal; 0: there is no such session. */
uint64_t session_version(struct rows *rows, uint64_t id, int64_t *ret_ttl_ms);
/* How many locks the session in this row holds or waits for. */
uint32_t session_lock_count(const struct row *row);
/* Append its name as an outcome, "" when there is no such session. */
void session_put_name(struct op_context *cx, uint64_t id);
/* Borrowed from a row. Empty if there is no such session. */
struct bytes session_name(struct op_context *cx, uint64_t id);

/* Was the session in this row opened by a user of this name? */
bool session_belongs_to(const struct row *row, struct bytes user);
/* Was the session opened after this revision? */
bool session_is_newer(const struct op_context *cx, uint64_t id, uint64_t revision);
/* Does nothing if there is no such session. */
void session_end_by_id(struct op_context *cx, uint64_t id);

/* Checks the session in this row (invariants.h). */
void session_check_invariants(struct invariants *c, const struct row *row);
