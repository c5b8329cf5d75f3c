/* holdwatch.h - finds out when the cluster has ended a hold although its session lives: a lock was broken, or a job was
 * canceled. A thread asks the cluster through a client of its own. */
#pragma once
#include "node/client/client.h"

struct holdwatch;

/* Runs on the thread. Returns true only if the cluster has replied that the hold is gone. */
typedef bool (*holdwatch_ask)(struct client *client, const void *hold);

/* Asks every pause_ms, or as often as the replies allow. Borrows the client and the hold until holdwatch_stop().
 * NULL: out of memory or of threads. */
struct holdwatch *holdwatch_start(struct client *client, holdwatch_ask ask, const void *hold, unsigned pause_ms);
/* Was the hold found gone? */
bool holdwatch_gone(struct holdwatch *w);
/* Interrupts a request that is under way. The client can be used again afterwards. NULL is fine. */
void holdwatch_stop(struct holdwatch *w);
