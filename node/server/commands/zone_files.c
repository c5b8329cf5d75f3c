/* zone_files.c - a zone file (TZif, RFC 8536) has a header and a block with 32-bit times, the same again with 64-bit
 * times, and a footer with the POSIX rule. A block lists changes of the offset, and the rule applies after the last. So
 * the rule is used only if it agrees with the changes that are listed for the near future. */
#include "node/server/commands/zone_files.h"
#include "store/base/file.h"
#include "store/text/calendar.h"
#include <stdio.h>

#define FILE_BYTES_MAX 16384
#define NAME_BYTES_MAX 64
#define HEADER_BYTES 44
#define TYPE_BYTES 6
#define CHECKED_DAYS (2 * 366)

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

static bool has_offset_of_change(const struct zone *zone, int64_t time_s, const struct block *b, size_t i)
{
    size_t type = b->type_numbers[i];
    return type < b->n_types &&
           zone_span_at(zone, time_s).offset_s == (int32_t)big_endian(b->types + type * TYPE_BYTES, 4);
}

/* Compares the offsets at each listed change, and at each change of the rule. */
static bool agrees(const struct zone *zone, const struct block *b, int64_t from_s)
{
    int64_t until_s = from_s + (int64_t)CHECKED_DAYS * CALENDAR_DAY_S;
    for (size_t i = 0; i + 1 < b->n_changes; i++) {
        int64_t time_s = time_of_change(b, i) > from_s ? time_of_change(b, i) : from_s;
        for (; time_s < time_of_change(b, i + 1) && time_s < until_s; time_s = zone_span_at(zone, time_s).end_s)
            if (!has_offset_of_change(zone, time_s, b, i))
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
    return name.len > 0 && name.len <= NAME_BYTES_MAX && name.base[0] >= 'A' && name.base[0] <= 'Z';
}

static size_t read_file(const char *directory, struct bytes name, uint8_t ret[FILE_BYTES_MAX])
{
    char path[512];
    snprintf(path, sizeof path, "%s/%.*s", directory, (int)name.len, (const char *)name.base);
    ssize_t len = file_read_into(path, ret, FILE_BYTES_MAX);
    return len > 0 ? (size_t)len : 0;
}

int zone_files_find(const char *directory, struct bytes name, int64_t now_s, struct zone *ret)
{
    uint8_t file[FILE_BYTES_MAX];
    struct block b;
    uint8_t *end = file + (is_zone_name(name) ? read_file(directory, name, file) : 0);
    if (end == file || !read_block(file, end, 4, &b) || !read_block(b.end, end, 8, &b) || end - b.end < 2 ||
        b.end[0] != '\n' || end[-1] != '\n')
        return ZONE_EUNKNOWN;
    end[-1] = '\0';
    return zone_parse((const char *)b.end + 1, ret) && agrees(ret, &b, now_s) ? 0 : ZONE_EIRREGULAR;
}
