/* rotation.h - changing a user's password without locking out its hosts. Feature level 4.
 *
 * The state records which password each host has installed. A rotation adds a password. It removes the older ones at a
 * deadline on the replicated clock, or earlier if all hosts have installed the new one. Up to level 6 the last
 * installation does so. From level 7 the leader does, when no client uses them (node/server/conn/old_logins.h). */
#pragma once
#include "store/codec/user.h"
#include "store/context/op.h"

/* What a restore needs to continue a rotation. */
struct rotation_summary {
    struct bytes old_hashes; /* A part of the user's text, before the new hash. Empty: no rotation is in progress. */
    int64_t deadline_ms;
    bool has_recorded_hosts;
};

/* Also appends the names of the awaited hosts to ret_awaited, each followed by a blank. */
struct rotation_summary rotation_summarize(const struct user *u, struct buf *ret_awaited);

/* The new password as the word "#HASH". Empty: no rotation is in progress. */
struct bytes rotation_new_hash(const struct user *u);
/* Will a rotation remove the password with this hash? */
bool rotation_replaces(const struct user *u, struct bytes hex);
/* Is no host awaited, and has some host installed a current password? */
bool rotation_is_installed(const struct user *u);

/* Stores a user whose text ACL SETUSER has changed. A rotation in progress still removes the same passwords. */
void rotation_put_user(struct op_context *cx, struct bytes name, const struct user *before, const struct user *changed);

/* The leader's knowledge of the next deadline. It is not replicated. Zero-initialize. */
struct rotation_timer {
    uint64_t users_hash; /* Of the users at the last search. */
    int64_t searched_ms, next_ms;
};

/* When rotation_timer_fire() has work to do, on the replicated clock. INT64_MAX: never. */
int64_t rotation_timer_next_ms(const struct rotation_timer *t, struct rows *rows);
/* Appends a command for each rotation whose deadline has passed, and returns their number. */
uint32_t rotation_timer_fire(struct rotation_timer *t, struct rows *rows, int64_t clock_ms, struct buf *ret);
