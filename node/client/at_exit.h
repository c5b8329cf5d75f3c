/* at_exit.h - closes the sessions of open clients when the process calls exit(), so that their locks are freed at once.
 * Only clients last used by the exiting thread are closed: another thread may be in the middle of a call, or still be
 * working under a lock. A forked child never closes its parent's sessions. Thread-safe. */
#pragma once
#include "node/client/client_thread.h"

struct at_exit;

/* Borrows the client until at_exit_remove(). NULL: out of memory. */
struct at_exit *at_exit_add(struct client *client);
/* The client has this thread, which is stopped before the session is closed. Borrowed until at_exit_remove(). */
void at_exit_set_thread(struct at_exit *entry, struct client_thread *thread);
/* The calling thread is about to use the client. */
void at_exit_claim(struct at_exit *entry);
/* Call before client_close(). NULL is fine. */
void at_exit_remove(struct at_exit *entry);
