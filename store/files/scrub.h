/* scrub.h - all of the state file looked at beside a running store, on a thread and a connection of its own: disks
 * forget in silence, and what nobody reads is damaged unseen. Every page, every row, and whether the rows of one view
 * add up to the state hash of that view. */
#pragma once
#include "store/rows/state_file.h"
#include <stdint.h>

struct scrub;

enum scrub_state {
    SCRUB_RUNNING,
    SCRUB_SOUND,
    SCRUB_DAMAGED,
    SCRUB_FAILED, /* The disk, memory, or told to stop: nothing can be said. */
};

struct scrub_report {
    enum scrub_state state;
    int rc;                 /* An enum store_err when damaged or failed. */
    uint64_t rows, of;      /* Looked at, of so many; pages come first, and count for nothing here. */
    uint64_t applied, hash; /* Where the view stands. */
    uint64_t took_ms;       /* So far, or in all. */
    char error[256];
};

/* Begin on dir's state file. gentle: a slice at a time, with rests between that leave the disk and a core to others.
 * Calls are made on one thread. Errors: STORE_ENOMEM. */
int scrub_start(const char *dir, const uint8_t *cluster_id, bool gentle, struct scrub **ret);
/* Call it regularly. is_busy: the node serves many requests. */
void scrub_set_pace(struct scrub *s, bool is_busy);
/* Somebody waits for it: no more rests. */
void scrub_hurry(struct scrub *s);
void scrub_report(struct scrub *s, struct scrub_report *ret);
/* Stop it if it runs, and wait for that. NULL is fine. */
void scrub_end(struct scrub *s);
