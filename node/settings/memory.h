/* memory.h - how much memory this process may use. */
#pragma once
#include <stdint.h>

/* The lowest memory limit of this process's cgroup and its ancestors, or UINT64_MAX if there is none. It reads cgroup
 * versions 1 and 2. root is the directory that has proc/ and sys/, without a final slash: "" except in tests. */
uint64_t memory_cgroup_limit(const char *root);
/* That limit, or the machine's physical memory if that is less. */
uint64_t memory_available(void);
