/* memory.c - see memory.h. */
#include "node/settings/memory.h"
#include "node/settings/config.h"
#include "store/base/buf.h"
#include "store/base/file.h"
#include "store/base/minmax.h"
#include <limits.h>
#include <malloc.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#define SMALL_CACHE_BYTES (32u << 20) /* Unmerged rows may exceed a smaller cache, */
#define SMALL_CACHE_TIMES 4           /* by up to this factor. */
#define MAPPED_BYTES_MIN (4 << 20)
#define HEAP_SLACK_BYTES (1 << 20)
#define LOG_PENDING_BYTES_MIN (16u << 20) /* More than three nodes have in flight. */
#define RESERVED_BYTES (64u << 20) /* Thread stacks and the like: mostly unused, but resource limits count them. */
#define CLIENT_BYTES_MIN (32u << 20)
#define BASE_BYTES (256u << 20) /* Clients may use half of the memory beyond this. */
#define COMMAND_BYTES_MAX (64u << 20)
#define BATCH_BYTES (1u << 20) /* Other commands that wait together with the largest one. */

/* A missing file and the word "max" mean that there is no limit. */
static uint64_t read_limit(const char *mount, const char *group, const char *name)
{
    char path[2 * PATH_MAX], text[32];
    uint64_t bytes;
    snprintf(path, sizeof path, "%s%s/%s", mount, group, name);
    file_read_text(path, text, sizeof text);
    text[strcspn(text, " \n")] = '\0';
    return config_bytes_from_text(text, &bytes) ? bytes : UINT64_MAX;
}

/* In a container, the mount may show only the container's own group, at its top. */
static uint64_t lowest_limit(const char *mount, const char *group, const char *name)
{
    char path[PATH_MAX];
    uint64_t limit = read_limit(mount, "", name);
    snprintf(path, sizeof path, "%s", group);
    for (char *slash; (slash = strrchr(path, '/')) != NULL; *slash = '\0')
        limit = MIN(limit, read_limit(mount, path, name));
    return limit;
}

/* The line is "ID:CONTROLLERS:GROUP". Version 2 names no controllers. */
static uint64_t limit_of_line(const char *root, char *line)
{
    char mount[PATH_MAX];
    strsep(&line, ":");
    const char *controllers = strsep(&line, ":"), *group = strsep(&line, "\n");
    if (group == NULL)
        return UINT64_MAX;
    if (strcmp(controllers, "memory") == 0) {
        snprintf(mount, sizeof mount, "%s/sys/fs/cgroup/memory", root);
        return lowest_limit(mount, group, "memory.limit_in_bytes");
    }
    if (*controllers != '\0')
        return UINT64_MAX;
    snprintf(mount, sizeof mount, "%s/sys/fs/cgroup", root);
    return MIN(lowest_limit(mount, group, "memory.max"), lowest_limit(mount, group, "memory.high"));
}

uint64_t memory_cgroup_limit(const char *root)
{
    char line[PATH_MAX];
    uint64_t limit = UINT64_MAX;
    snprintf(line, sizeof line, "%s/proc/self/cgroup", root);
    FILE *file = fopen(line, "re");
    if (file == NULL)
        return limit;
    while (fgets(line, sizeof line, file) != NULL)
        limit = MIN(limit, limit_of_line(root, line));
    fclose(file);
    return limit;
}

static uint64_t resource_limit(int resource)
{
    struct rlimit limit;
    if (getrlimit(resource, &limit) != 0 || limit.rlim_cur == RLIM_INFINITY)
        return UINT64_MAX;
    return limit.rlim_cur - MIN(RESERVED_BYTES, limit.rlim_cur / 2);
}

uint64_t memory_available(void)
{
    uint64_t physical = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE);
    return MIN(MIN(physical, memory_cgroup_limit("")), MIN(resource_limit(RLIMIT_AS), resource_limit(RLIMIT_DATA)));
}

size_t memory_resident_bytes(void)
{
    unsigned long pages = 0, resident = 0;
    char text[64];
    if (file_read_text("/proc/self/statm", text, sizeof text) < 0 || sscanf(text, "%lu %lu", &pages, &resident) != 2)
        return 0;
    return resident * (size_t)sysconf(_SC_PAGESIZE);
}

/* By default, glibc comes to keep buffers of up to 32 MiB in the heap of each thread. */
void memory_tune_allocator(void)
{
    buf_reset_spare();
#ifdef __GLIBC__
    mallopt(M_MMAP_THRESHOLD, MAPPED_BYTES_MIN);
    mallopt(M_TRIM_THRESHOLD, HEAP_SLACK_BYTES);
    if (MIN(resource_limit(RLIMIT_AS), resource_limit(RLIMIT_DATA)) != UINT64_MAX)
        mallopt(M_ARENA_MAX, 1); /* A further heap reserves 64 MiB, and counts against these limits even when free. */
#endif
}

void memory_trim(void)
{
    buf_reset_spare();
    malloc_trim(0);
}

struct memory_limits memory_limits_of(const struct config *config, uint64_t memory_bytes)
{
    size_t unmerged = MAX(config->cache_bytes, MIN(SMALL_CACHE_TIMES * config->cache_bytes, SMALL_CACHE_BYTES));
    uint64_t budget = memory_bytes / 2; /* For requests and their copies (store/context/budget.h). */
    size_t log = MIN(config->log_memory_bytes, budget / 8);
    size_t one_request = MIN(config->max_request_bytes + BATCH_BYTES, COMMAND_BYTES_MAX);
    return (struct memory_limits){
        .unmerged_hard_bytes = unmerged,
        .unmerged_soft_bytes = unmerged / 4 * 3,
        .log_cache_bytes = log,
        .log_pending_bytes = MAX(log, LOG_PENDING_BYTES_MIN),
        .queue_bytes = MIN(config->max_queue_bytes, MAX(budget / 4, one_request)),
        .client_bytes = MAX(budget - MIN(budget, BASE_BYTES / 2), MIN(budget / 4, CLIENT_BYTES_MIN)),
        .change_bytes = budget * 2 / 5,
    };
}
