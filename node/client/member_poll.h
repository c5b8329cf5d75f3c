/* member_poll.h - a thread that asks for the members once a second, on a connection of its own. The clients of its
 * group may be idle or blocked while every node that they know is replaced. */
#pragma once
#include "node/client/leader_conn.h"

struct member_poll;

/* Borrows the group of `like`. NULL: no memory, thread or descriptor is available. */
struct member_poll *member_poll_start(const struct leader_conn *like);
/* Interrupts the thread and waits for it. NULL is fine. */
void member_poll_stop(struct member_poll *p);
/* In a child of fork(): closes the inherited descriptors. The memory may be in mid-change, and is not freed. */
void member_poll_abandon(struct member_poll *p);
