/* copy_file.c - see copy_file.h. */
#include "node/settings/cluster/copy_file.h"
#include "store/base/disk.h"
#include "store/base/file.h"
#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

constexpr size_t FILE_BYTES_MAX = 256 << 10;

static bool parse(const char *text, size_t len, struct settings_copy *ret)
{
    struct settings_copy copy = {0};
    uint64_t checksum;
    const char *map = strchr(text, '\n');
    errno = EILSEQ;
    if (map++ == nullptr ||
        sscanf(text, "1 %" SCNu64 " %" SCNx64 " %" SCNx64, &copy.index, &copy.identity, &checksum) != 3)
        return false;
    len -= (size_t)(map - text);
    if (checksum != XXH3_64bits_withSeed(map, len, copy.index) || !buf_append(&copy.map, map, len))
        return false;
    *ret = copy;
    return true;
}

bool settings_copy_read(const char *data_dir, struct settings_copy *ret)
{
    char path[PATH_MAX];
    char *text = malloc(FILE_BYTES_MAX + 1);
    snprintf(path, sizeof path, "%s/" SETTINGS_COPY_FILE, data_dir);
    ssize_t len = text != nullptr ? disk_read_file(path, text, FILE_BYTES_MAX) : -1;
    if (len >= 0)
        text[len] = '\0';
    bool is_read = len >= 0 && parse(text, (size_t)len, ret);
    free(text);
    return is_read;
}

bool settings_copy_write(const char *data_dir, const struct settings_copy *copy)
{
    char path[PATH_MAX];
    char head[80];
    struct buf text = {0};
    snprintf(path, sizeof path, "%s/" SETTINGS_COPY_FILE, data_dir);
    snprintf(head, sizeof head, "1 %" PRIu64 " %016" PRIx64 " %016" PRIx64 "\n", copy->index, copy->identity,
             (uint64_t)XXH3_64bits_withSeed(copy->map.base, copy->map.len, copy->index));
    buf_append(&text, head, strlen(head));
    bool is_written = buf_append(&text, copy->map.base, copy->map.len) && file_replace(path, buf_bytes(&text), 0600);
    buf_release(&text);
    return is_written;
}
