/* at_exit.h - closes the sessions of open clients when the process calls exit(), so that their locks are freed at once.
 * Only clients last used by the exiting thread are closed: another thread may be in the middle of a call, or still be
 * working under a lock. A forked child never closes its parent's sessions. Thread-safe. */
#pragma once
#include "node/client/client_queue.h"

struct at_exit;

/* Borrows the client and its queue, which may be NULL, until at_exit_remove(). NULL: out of memory. */
struct at_exit *at_exit_add(struct client *client, struct client_queue *queue);
/* The calling thread is about to use the client. */
void at_exit_claim(struct at_exit *entry);
/* Call before client_close(). NULL is fine. */
void at_exit_remove(struct at_exit *entry);
