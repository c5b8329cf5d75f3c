/* salvage.h - rebuilds a corrupt state file from its intact rows and those of other files. For offline recovery. */
#pragma once
#include "store/salvage/losses.h"

/* A state file of the same cluster, at any index. It may be corrupt. */
struct salvage_donor {
    const char *path;
    bool is_approximate; /* It was replayed to the base's index from a state with losses. */
};

/* Creates `target`, an intact state file at the index of `base`. Without losses, it is exactly the state that the base
 * had. Where no row can be verified, the earlier donor in the list is preferred. Rows in which a wrong bit was
 * corrected are added to `corrected`.
 * Errors, with a message: STORE_ECORRUPT if the base cannot be used; STORE_EIO, STORE_ENOMEM, STORE_EDENIED. */
int salvage_state(const char *base, const struct salvage_donor *donors, size_t n_donors, const char *target,
                  char error[SCHEMA_ERROR_BYTES], struct losses *corrected, struct losses *ret);
