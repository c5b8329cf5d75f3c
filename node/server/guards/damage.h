/* damage.h - the file `damage`: what was last found wrong with this node's state, and how it went on. It is for people,
 * but for two things: the next start quarantines what was condemned and still in its place when this node died, and it
 * decides whether a quarantined file may be used again. Lines of text, each a name and the rest. */
#pragma once
#include <stdint.h>

#define DAMAGE_FILE "damage"

struct damage {
    uint64_t found_ms, healed_ms; /* Unix time; 0: never, not yet. */
    uint64_t healings;            /* In the life of this directory. */
    uint64_t relapses;            /* How often in a row it was found soon after it had been healed. */
    uint64_t condemned_at;        /* Index at which the state was found wrong that is still in its place; 0: none is. */
    char kept[64];                /* What the damaged file is called now; "": there was none. */
    char why[256];
    bool diverged;         /* The state was condemned because it differed from the majority's. */
    uint64_t reuses;       /* How often in a row a quarantined file became the state again. */
    char reused[64];       /* The quarantined file that became the state again since found_ms, or "". */
    char never_reused[64]; /* A diverged file that version 0.2 quarantined, whose name does not say so; or "". */
};

/* Without a file there was none. A failed read goes to disk_report_failure(). */
void damage_load(const char *data_dir, struct damage *ret);
/* False: it could not be written; errno has why. */
bool damage_store(const char *data_dir, const struct damage *d);
/* It was found now, and why; what the damaged file is called. */
void damage_found(struct damage *d, uint64_t now_ms, const char *why, const char *kept);
/* For how long another state is not to be asked for: a disk that spoils one after another would cost the others a full
 * copy each time. 0: it may be. */
uint64_t damage_rest_ms(const struct damage *d, uint64_t now_ms);
/* May this startup take a quarantined file back? Not if a condemned file is still in place, and not repeatedly: a state
 * can be corrupt in a way that only using it reveals. */
bool damage_allows_reuse(const struct damage *d, uint64_t now_ms);
/* It has been found, and is not healed. */
bool damage_is_open(const struct damage *d);
