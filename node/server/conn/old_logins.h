/* old_logins.h - which of this node's clients use a password that a rotation is replacing. Loop thread.
 *
 * From feature level 7, the leader ends a rotation before its deadline if no host is awaited and every member confirms
 * that the old password has been unused for OLD_LOGINS_QUIET_MS. A node counts that time from when it first saw the
 * rotation, so a restart begins it again. */
#pragma once
#include "node/server/conn/server.h"
#include <sys/queue.h>

/* Long enough to notice a job that connects once an hour. */
constexpr uint64_t OLD_LOGINS_QUIET_MS = 65 * 60 * 1000;

/* Zero-initialize. */
struct old_logins {
    LIST_HEAD(, watch) watches; /* One for each rotation. */
    void *by_user;              /* The same, for tsearch(). */
    uint64_t swept_ms;
};

void old_logins_release(struct old_logins *o);
/* Call about once a second. */
void old_logins_tick(struct server *s);
/* Call when a connection closes. */
void old_logins_note(struct conn *c);
/* Appends this node's lines of ACL OLDLOGINS. */
void old_logins_describe(struct server *s, struct bytes user, struct buf *ret);
/* Takes a peer's query with the action CLIENT_CONFIRM_UNUSED. */
void old_logins_confirm(struct server *s, struct bytes frame);
