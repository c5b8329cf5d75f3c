/* pulse.h - lets the event loop send heartbeats during long work that the work meter does not count.
 *
 * Matching patterns, checking permissions and writing to connections depend on this node's clients, so they cannot be
 * charged to the replicated meter (work.h). They report here instead. The state belongs to the calling thread, and
 * never affects a result. */
#pragma once
#include "store/base/work.h"

#define PULSE_LOOKUP 20        /* To find, add or remove one entry of an index. */
#define PULSE_CONNECTION 40    /* To add a reply or message to a connection's output, beside its bytes. */
#define PULSE_SYSTEM_CALL 1000 /* To write to a socket, or to close it. */

/* From now on, the observer is called every so often while this thread reports work. */
void pulse_observe(struct work_observer observer);
/* This thread has done so much work, in the units of work.h. */
void pulse_add(uint64_t units);
