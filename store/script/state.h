/* state.h - the Lua state in which one script runs. No script can observe an earlier one. */
#pragma once
#include "store/script/script_cache.h"
#include "store/script/script_internal.h"

/* What a state is opened for. */
struct state_request {
    struct script_source source; /* Without `variant`. The text is not used after state_open(). */
    bool is_resident;            /* The script is stored, and all stored scripts fit into the cache. */
    const struct bytes *keys, *args;
    uint32_t n_keys, n_args;
};

struct state_error {
    struct bytes text; /* Valid until state_close(). */
    char buffer[SCRIPT_ERROR_MAX];
};

/* Creates run->L, with the compiled script as the only value on its stack, and sets run->read_only if the script has
 * the flag no-writes. False: either run->stop is set, or `error` has the reply. Call state_close() in either case. */
bool state_open(struct script_run *run, const struct state_request *request, struct state_error *error);
void state_close(struct script_run *run);
