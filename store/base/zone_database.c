/* zone_database.c - tzdata.zi ends with its links, as lines of the form "L TARGET NAME". Only that end is read, because
 * a client can make a node look up many unknown names. */
#include "store/base/zone_database.h"
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define LINKS_BYTES_MAX 16384 /* Three times their size in 2026. */

const char *zone_database_directory(void)
{
    const char *directory = getenv("TZDIR");
    return directory != NULL && *directory != '\0' ? directory : "/usr/share/zoneinfo";
}

static bool has_file(const char *directory, const char *name)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/%s", directory, name);
    return access(path, R_OK) == 0;
}

static bool find_link(const char *directory, const char *name, char ret[ZONE_NAME_BYTES_MAX + 1])
{
    char path[PATH_MAX], text[LINKS_BYTES_MAX + 1], line_end[ZONE_NAME_BYTES_MAX + 3];
    snprintf(path, sizeof path, "%s/tzdata.zi", directory);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return false;
    lseek(fd, -LINKS_BYTES_MAX, SEEK_END); /* A shorter file is read from its start. */
    ssize_t len = read(fd, text, LINKS_BYTES_MAX);
    close(fd);
    text[len > 0 ? len : 0] = '\0';
    snprintf(line_end, sizeof line_end, " %s\n", name);
    for (const char *at = text; (at = strstr(at, line_end)) != NULL; at++) {
        const char *line = memrchr(text, '\n', (size_t)(at - text));
        if (line != NULL && strncmp(line, "\nL ", 3) == 0 && at > line + 3)
            return snprintf(ret, ZONE_NAME_BYTES_MAX + 1, "%.*s", (int)(at - line - 3), line + 3) <=
                   ZONE_NAME_BYTES_MAX;
    }
    return false;
}

bool zone_database_resolve(const char *directory, const char *name, char ret[ZONE_NAME_BYTES_MAX + 1])
{
    if (snprintf(ret, ZONE_NAME_BYTES_MAX + 1, "%s", name) > ZONE_NAME_BYTES_MAX)
        return false;
    return has_file(directory, name) || (find_link(directory, name, ret) && has_file(directory, ret));
}
