/* account.h - what a node tells of itself for the page, and how that travels (frame 53 in
 * docs/internals/peer-protocol.md). It has no place for a key, a value or an argument.
 * All texts are borrowed, and may be any bytes. */
#pragma once
#include "node/server/requests/phases.h"
#include "store/base/bytes.h"

#define ACCOUNT_SLOW_MAX 20
#define ACCOUNT_TEXT_MAX 255 /* Longer ones are cut on the way. */
#define ACCOUNT_BYTES_MAX (20u << 10)
#define ACCOUNT_UNKNOWN ((uint64_t)INT64_MAX) /* No number is greater. */

struct account {
    uint64_t behind, disk_free_bytes, n_clients, n_blocked;
    struct bytes version, readyz;
    size_t n_slow;
    struct account_slow {
        uint64_t wall_s, us;
        struct phases phases;
        struct bytes command, address, name; /* The last two are the client's. */
    } slow[ACCOUNT_SLOW_MAX];
};

/* Returns the length. */
size_t account_encode(const struct account *a, uint8_t out[ACCOUNT_BYTES_MAX]);
/* Of any bytes, into which *ret then points. False: they are no account. What follows one is left to later versions. */
[[nodiscard]] bool account_decode(struct bytes in, struct account *ret);
