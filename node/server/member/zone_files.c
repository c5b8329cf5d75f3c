/* zone_files.c - a zone file (TZif, RFC 8536) has a header and a block with 32-bit times, the same again with 64-bit
 * times, and a footer with the POSIX rule. A block lists changes of the offset, and the rule applies after the last. Many
 * files also list changes that the rule describes. Those are dropped, so that most zones need only their rule. */
#include "node/server/member/zone_files.h"
#include "store/base/file.h"
#include "store/text/calendar.h"
#include <limits.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>

#define FILE_BYTES_MAX 16384
#define HEADER_BYTES 44
#define TYPE_BYTES 6

struct block {
    const uint8_t *times, *type_numbers, *types, *end;
    size_t n_changes, n_types;
};

static uint64_t big_endian(const uint8_t *at, size_t bytes)
{
    uint64_t n = 0;
    while (bytes-- > 0)
        n = n << 8 | *at++;
    return n;
}

static bool read_block(const uint8_t *at, const uint8_t *end, size_t time_bytes, struct block *ret)
{
    enum { UT_FLAGS, STANDARD_FLAGS, LEAP_SECONDS, CHANGES, TYPES, CHARACTERS, COUNTS };
    size_t n[COUNTS];
    if (end - at < HEADER_BYTES || memcmp(at, "TZif", 4) != 0)
        return false;
    for (size_t i = 0; i < COUNTS; i++)
        n[i] = big_endian(at + 20 + 4 * i, 4);
    at += HEADER_BYTES;
    size_t len = n[CHANGES] * (time_bytes + 1) + n[TYPES] * TYPE_BYTES + n[CHARACTERS] +
                 n[LEAP_SECONDS] * (time_bytes + 4) + n[STANDARD_FLAGS] + n[UT_FLAGS];
    if (len > (size_t)(end - at))
        return false;
    *ret = (struct block){.times = at,
                          .type_numbers = at + n[CHANGES] * time_bytes,
                          .types = at + n[CHANGES] * (time_bytes + 1),
                          .end = at + len,
                          .n_changes = n[CHANGES],
                          .n_types = n[TYPES]};
    return true;
}

static int64_t time_of_change(const struct block *b, size_t i)
{
    return (int64_t)big_endian(b->times + 8 * i, 8);
}

/* The offset before change i, or after the last change if i is their number. */
static int64_t offset_before(const struct block *b, size_t i)
{
    return (int32_t)big_endian(b->types + (i == 0 ? 0 : (size_t)b->type_numbers[i - 1]) * TYPE_BYTES, 4);
}

static bool changes_are_valid(const struct block *b)
{
    for (size_t i = 0; i < b->n_changes; i++)
        if (b->type_numbers[i] >= b->n_types || time_of_change(b, i) >= CALENDAR_END_S ||
            (i > 0 && time_of_change(b, i) <= time_of_change(b, i - 1)))
            return false;
    return b->n_types > 0;
}

/* Without a rule, the last offset continues. */
static bool read_rule(const char *footer, const struct block *b, struct zone *ret)
{
    int64_t nums[ZONE_NUMS_MAX], offset_s = offset_before(b, b->n_changes);
    if (*footer != '\0')
        return zone_parse_extended(footer, ret);
    zone_pack(&(struct zone){.to_standard.offset_s = (int32_t)offset_s}, nums);
    return zone_unpack(nums, ret) && ret->to_standard.offset_s == offset_s;
}

/* Adds the changes after from_s to a zone that has only its rule, except for the last ones that the rule describes. */
static bool list_changes(const struct block *b, int64_t from_s, struct zone *zone)
{
    size_t first = 0, end = b->n_changes;
    while (first < end && time_of_change(b, first) <= from_s)
        first++;
    while (end > first &&
           zone_agrees(zone, &(struct zone){.to_standard.offset_s = (int32_t)offset_before(b, end - 1)},
                       end - 1 > first ? time_of_change(b, end - 2) : from_s, time_of_change(b, end - 1)))
        end--;
    for (size_t i = first; i < end && zone->n_listed < ZONE_LISTED_MAX; i++) {
        bool keeps_offset = i + 1 < end && offset_before(b, i) == offset_before(b, i + 1);
        if (!keeps_offset && !zone_add_listed(zone, time_of_change(b, i), offset_before(b, i)))
            return false;
    }
    return true;
}

/* Without a dot, a name cannot leave the directory. A capital excludes "localtime" and the copies under "right/". */
static bool is_zone_name(struct bytes name)
{
    static const char allowed[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789/_+-";
    for (size_t i = 0; i < name.len; i++)
        if (memchr(allowed, name.base[i], sizeof allowed - 1) == NULL)
            return false;
    return name.len > 0 && name.len <= ZONE_NAME_BYTES_MAX && name.base[0] >= 'A' && name.base[0] <= 'Z';
}

static size_t read_file(const char *directory, const char *name, void *ret, size_t bytes_max)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/%s", directory, name);
    ssize_t len = file_read_into(path, ret, bytes_max);
    return len > 0 ? (size_t)len : 0;
}

static size_t read_zone_file(const char *directory, struct bytes name, uint8_t ret[FILE_BYTES_MAX])
{
    char text[ZONE_NAME_BYTES_MAX + 1], file_name[ZONE_NAME_BYTES_MAX + 1];
    if (!is_zone_name(name))
        return 0;
    snprintf(text, sizeof text, "%.*s", (int)name.len, (const char *)name.base);
    return zone_database_resolve(directory, text, file_name) ? read_file(directory, file_name, ret, FILE_BYTES_MAX) : 0;
}

/* tzdata.zi begins with "# version 2025b". The systems without that file have "2025b" in +VERSION. */
static int64_t read_release(const char *directory)
{
    static const char *const files[][2] = {{"tzdata.zi", "# version "}, {"+VERSION", ""}};
    for (size_t i = 0; i < countof(files); i++) {
        char text[32] = "", *version = text + strlen(files[i][1]);
        read_file(directory, files[i][0], text, sizeof text - 1);
        if (bytes_begin(bytes_of_text(text), files[i][1]) && strspn(version, "0123456789") == 4 && version[4] >= 'a' &&
            version[4] <= 'z')
            return strtol(version, NULL, 10) * 100 + version[4] - 'a' + 1;
    }
    return 0;
}

/* The release is read first: during an update, an old file must not pass for the new release. */
int zone_files_find(const char *directory, struct bytes name, int64_t from_s, struct zone_edition *ret)
{
    uint8_t file[FILE_BYTES_MAX];
    struct block b;
    ret->release = read_release(directory);
    uint8_t *end = file + read_zone_file(directory, name, file);
    if (end == file || !read_block(file, end, 4, &b) || !read_block(b.end, end, 8, &b) || end - b.end < 2 ||
        b.end[0] != '\n' || end[-1] != '\n' || !changes_are_valid(&b))
        return ZONE_EUNKNOWN;
    end[-1] = '\0';
    bool is_usable =
        read_rule((const char *)b.end + 1, &b, &ret->zone) && list_changes(&b, from_s > 0 ? from_s : 0, &ret->zone);
    return is_usable ? 0 : ZONE_EIRREGULAR;
}
