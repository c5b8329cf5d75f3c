/* scrubber.h - when the state file is looked at as a whole (store/files/scrub.h), and what was found last. Loop
 * thread. */
#pragma once
#include "store/files/scrub.h"

struct scrubber {
    const char *dir; /* Borrowed, as is the id. */
    const uint8_t *cluster_id;
    uint64_t every_ms;   /* 0: only when asked. */
    uint64_t at_ms;      /* When the next one begins by itself. */
    struct scrub *scrub; /* Under way; NULL: none. */
    uint64_t installs;   /* Snapshots put in place when it began: one that was met half way is no damage. */
    bool any;            /* Is there a last one? */
    struct scrub_report last;
    uint64_t ended_ms;
    uint64_t passes, found; /* Since the start: ended with a judgement, with damage. */
};

/* every_s: how often, and soon after the start first; 0: never. */
void scrubber_init(struct scrubber *s, const char *dir, const uint8_t *cluster_id, uint64_t every_s, uint64_t now_ms);
/* Now and then. True, once, when a pass has found damage: last.error says what. installs: snapshots put in place. */
bool scrubber_tick(struct scrubber *s, uint64_t now_ms, uint64_t installs, bool is_busy);
/* Begin one now, at full speed; one that is under way hurries. False: no memory. */
bool scrubber_ask(struct scrubber *s, uint64_t installs);
/* The one under way, or else the last; false: there was none. */
bool scrubber_report(const struct scrubber *s, struct scrub_report *ret);
void scrubber_end(struct scrubber *s);
