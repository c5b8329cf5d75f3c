/* neighbors.h - checks that no client makes another client's request fail. Whole nodes get narrow links, slow disk
 * reads or a slow processor. Heavy clients then send their requests, while a bystander at each node keeps reading,
 * writing and renewing a session. Each seed runs one of the cases of neighbors.c, with its own rates and sizes. */
#pragma once
#include <stdint.h>

/* Returns the digest of the run. */
uint64_t neighbors_run_seed(uint64_t seed);
