/* damage.h - the file `damage`: what was last found wrong with this node's state, and how it went on. It is for people,
 * but for one thing: the next start quarantines what was condemned and still in its place when this node died. Lines of
 * text, each a name and the rest. */
#pragma once
#include <stdbool.h>
#include <stdint.h>

#define DAMAGE_FILE "damage"

struct damage {
    uint64_t found_ms, healed_ms; /* Unix time; 0: never, not yet. */
    uint64_t healings;            /* In the life of this directory. */
    uint64_t relapses;            /* How often in a row it was found soon after it had been healed. */
    uint64_t condemned_at;        /* Index at which the state was found wrong that is still in its place; 0: none is. */
    char kept[64];                /* What the damaged file is called now; "": there was none. */
    char why[256];
};

/* Without a file, or with one that cannot be read, there was none. */
void damage_load(const char *data_dir, struct damage *ret);
/* False: it could not be written; errno has why. */
bool damage_store(const char *data_dir, const struct damage *d);
/* It was found now, and why; what the damaged file is called. */
void damage_found(struct damage *d, uint64_t now_ms, const char *why, const char *kept);
/* For how long another state is not to be asked for: a disk that spoils one after another would cost the others a full
 * copy each time. 0: it may be. */
uint64_t damage_rest_ms(const struct damage *d, uint64_t now_ms);
/* It has been found, and is not healed. */
bool damage_is_open(const struct damage *d);
