/* memory.c - see memory.h. */
#include "node/settings/memory.h"
#include "node/settings/config.h"
#include "store/base/file.h"
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static uint64_t least(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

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
        limit = least(limit, read_limit(mount, path, name));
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
    return least(lowest_limit(mount, group, "memory.max"), lowest_limit(mount, group, "memory.high"));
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
        limit = least(limit, limit_of_line(root, line));
    fclose(file);
    return limit;
}

uint64_t memory_available(void)
{
    return least((uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE), memory_cgroup_limit(""));
}
