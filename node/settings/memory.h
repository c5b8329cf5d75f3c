/* memory.h - how much memory this process may use. */
#pragma once
#include <stddef.h>
#include <stdint.h>

/* The lowest memory limit of this process's cgroup and its ancestors, or UINT64_MAX if there is none. It reads cgroup
 * versions 1 and 2. root is the directory that has proc/ and sys/, without a final slash: "" except in tests. */
uint64_t memory_cgroup_limit(const char *root);
/* The least of that limit, the process's resource limits and the machine's physical memory. */
uint64_t memory_available(void);
/* What this process uses now, or 0 if that cannot be read. */
size_t memory_resident_bytes(void);
/* Makes the allocator return large buffers to the system when they are freed. Call it once, at startup. */
void memory_tune_allocator(void);
/* Returns freed memory to the system. Loop thread. */
void memory_trim(void);

/* The limits that follow from the settings on a node with so much memory. */
struct memory_limits {
    size_t unmerged_hard_bytes; /* Of unmerged rows. Beyond it, the node applies no entries. */
    size_t unmerged_soft_bytes; /* Beyond it, the node holds back its own clients' writes. */
    size_t log_cache_bytes;
    size_t log_pending_bytes; /* Of entries that await fsync or apply. */
    size_t queue_bytes;
    size_t client_bytes; /* Of the buffers of all clients. */
    size_t change_bytes; /* That one command may change. Its undo log can take as much again. */
};
struct config;
struct memory_limits memory_limits_of(const struct config *config, uint64_t memory_bytes);
