/* hold_watches.h - the locks of a program whose end the cluster reports in the background (LOCK WATCH with END).
 * A hold that is released within a moment sends no request. Without news, a hold may still have ended: a node of version
 * 0.6 sends none, and neither does a cluster that is out of reach.
 * For the owner of the queue. A forked child inherits no watch. */
#pragma once
#include "node/client/client_queue.h"
#include "store/base/hashtable.h"
#include <sys/types.h>

/* The most tokens that one call of hold_watches_take_ended() returns. */
constexpr size_t HOLD_WATCHES_ENDED_MAX = 256;

/* Zero-initialize it, and release it before its queue is closed. */
struct hold_watches {
    struct hashtable by_token;
    pid_t pid; /* The process that the watches belong to. */
};

/* Does nothing if the token is watched already, or if memory runs out. */
void hold_watches_add(struct hold_watches *w, struct client_queue *q, struct bytes name, uint64_t token);
void hold_watches_remove(struct hold_watches *w, uint64_t token);
/* Removes the watches whose holds have ended. Returns the number of their tokens. */
size_t hold_watches_take_ended(struct hold_watches *w, uint64_t ret[static HOLD_WATCHES_ENDED_MAX]);
void hold_watches_release(struct hold_watches *w);
