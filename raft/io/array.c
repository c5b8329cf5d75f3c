/* array.c - a capacity at least doubles. The first one is exact, which suits buffers for chunks of a fixed size. */
#include "raft/io/array.h"
#include <stdckdint.h>
#include <stdlib.h>
#include <string.h>

bool array_grow(void *list_address, size_t *cap, size_t n, size_t item_bytes)
{
    size_t new_cap = n > 2 * *cap ? n : 2 * *cap, bytes;
    void *list; /* Copied in and out, because the caller's pointer has another type. */
    memcpy(&list, list_address, sizeof list);
    void *grown = ckd_mul(&bytes, new_cap, item_bytes) ? NULL : realloc(list, bytes);
    if (grown == NULL)
        return false;
    memcpy(list_address, &grown, sizeof grown);
    *cap = new_cap;
    return true;
}
