/* array.h - arrays that grow. This is the counterpart of vec_reserve() in store/base, which raft/ does not use. */
#pragma once
#include <stddef.h>

/* array_reserve(&list, &cap, n) makes space for n items in total, and may move the list. If memory runs out, it returns
 * false and changes nothing. The arguments are evaluated more than once. */
#define array_reserve(list, cap, n) ((n) <= *(cap) || array_grow(list, cap, n, sizeof **(list)))
bool array_grow(void *list_address, size_t *cap, size_t n, size_t item_bytes);
