/* key_preview.h - for a dry run: asks the cluster which of the keys that a loader takes exist already. */
#pragma once
#include "node/cli/import/loader.h"

/* Set `loader`, and zero the rest. A key that the source repeats exists from
 * its second occurrence on, as in a real run. */
struct key_preview {
    struct loader *loader;
    struct omission_row existing;

    struct key_set seen;
    struct buf keys; /* Pieces: those that have not been asked for yet, */
    size_t n_keys;
    unsigned database; /* which are all in this database. */
};

/* Call it after the loader has taken the record. A failure is in the loader's job. */
[[nodiscard]] bool key_preview_add(struct key_preview *p, const struct record *r);
/* Completes `existing`. */
[[nodiscard]] bool key_preview_flush(struct key_preview *p);
void key_preview_release(struct key_preview *p);
