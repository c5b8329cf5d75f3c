/* session_locks.h - the ordered set of lock names of a session that has too many for its own row. Feature level 3.
 * Every operation touches a fixed number of rows. Names must not point into a row. */
#pragma once
#include "store/coordination/lock.h"

#define SESSION_LOCKS_PACKED_MAX 4 /* So many names stay in the session's row. */

/* A copy of one name. Zero-initialise it to start before the first. */
struct session_lock {
    uint64_t number;
    size_t len;
    uint8_t name[LOCK_NAME_BYTES_MAX];
};

bool session_locks_has(struct op_context *cx, uint64_t session, struct bytes name);
/* The name must not be in the set. */
void session_locks_add(struct op_context *cx, uint64_t session, struct bytes name);
/* False: the name was not in the set. */
bool session_locks_remove(struct op_context *cx, uint64_t session, struct bytes name);
/* Advances to the next name, in the order in which they were added. False: there is none. */
bool session_locks_next(struct op_context *cx, uint64_t session, struct session_lock *at);
