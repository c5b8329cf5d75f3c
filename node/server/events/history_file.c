/* history_file.c - written as "history.new", synced, and renamed. */
#include "node/server/events/history_file.h"
#include "raft/log/crc32c.h"
#include "store/base/file.h"
#include "store/base/little.h"
#include "store/store.h"
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define FILE_NAME "history"
#define MAGIC "HFLTHIST"
#define VERSION 1
#define HEAD_BYTES 40
#define RECORD_BYTES 16
#define NAMES_MAX 128
#define NAME_BYTES_MAX 64

struct out {
    FILE *file;
    uint32_t crc;
};

static void put(struct out *o, const void *bytes, size_t len)
{
    if (len == 0)
        return; /* There may be no bytes to point to. */
    o->crc = crc32c(o->crc, bytes, len);
    fwrite(bytes, 1, len, o->file);
}

static void put_changes(struct out *o, const struct history *h)
{
    struct history_cursor at = {.chunk = h->first};
    struct feed_item item;
    uint8_t head[RECORD_BYTES];
    while (history_next(&at, &(struct history_wish){.database = HISTORY_ALL}, &item)) {
        size_t name_len = item.kind == FEED_CHANGE ? strlen(item.event) : 0;
        little_put_u64(head, item.revision);
        little_put_u32(head + 8, (uint32_t)name_len | (uint32_t)item.database << 24);
        little_put_u32(head + 12, (uint32_t)item.key.len);
        put(o, head, sizeof head);
        put(o, item.event, name_len);
        put(o, item.key.base, item.key.len);
    }
}

void history_save(const struct history *h, const char *data_dir, uint64_t hash)
{
    char path[4200], fresh[4210];
    uint8_t head[HEAD_BYTES] = MAGIC, crc[4];
    snprintf(path, sizeof path, "%s/" FILE_NAME, data_dir);
    snprintf(fresh, sizeof fresh, "%s.new", path);
    int fd = history_on(h) ? open(fresh, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600) : -1;
    struct out o = {.file = fd >= 0 ? fdopen(fd, "w") : NULL};
    if (o.file == NULL)
        return;
    const uint64_t numbers[] = {VERSION, h->floor, h->revision, hash};
    for (size_t i = 0; i < 4; i++)
        little_put_u64(head + 8 + 8 * i, numbers[i]);
    put(&o, head, sizeof head);
    put_changes(&o, h);
    little_put_u32(crc, o.crc);
    fwrite(crc, 1, sizeof crc, o.file);
    if (fflush(o.file) != 0 || ferror(o.file) || !file_publish(fd, fresh, path))
        unlink(fresh);
    fclose(o.file);
}

/* Events are named by strings that live for ever. */
static const char *event_named(const uint8_t *name, size_t len)
{
    static char names[NAMES_MAX][NAME_BYTES_MAX];
    for (size_t i = 0; i < NAMES_MAX && len < NAME_BYTES_MAX; i++) {
        if (names[i][0] == '\0')
            memcpy(names[i], name, len);
        if (strlen(names[i]) == len && memcmp(names[i], name, len) == 0)
            return names[i];
    }
    return NULL;
}

static bool take_changes(struct history *h, const uint8_t *at, size_t left)
{
    while (left > 0) {
        size_t name_len = left >= RECORD_BYTES ? little_u32(at + 8) & 0xffffff : 0;
        size_t key_len = left >= RECORD_BYTES ? little_u32(at + 12) : 0;
        if (left < RECORD_BYTES || left - RECORD_BYTES < name_len || left - RECORD_BYTES - name_len < key_len)
            return false;
        struct feed_item item = {.kind = name_len > 0 ? FEED_CHANGE : FEED_CLEARED,
                                 .database = at[11],
                                 .revision = little_u64(at),
                                 .event = name_len > 0 ? event_named(at + RECORD_BYTES, name_len) : NULL,
                                 .key = {.base = at + RECORD_BYTES + name_len, .len = key_len}};
        if (name_len > 0 && item.event == NULL)
            return false;
        history_add(h, &item);
        at += RECORD_BYTES + name_len + key_len;
        left -= RECORD_BYTES + name_len + key_len;
    }
    return true;
}

static void take(struct history *h, const uint8_t *bytes, size_t len, uint64_t hash)
{
    uint64_t revision = h->revision;
    if (len < HEAD_BYTES + 4 || memcmp(bytes, MAGIC, 8) != 0 || little_u64(bytes + 8) != VERSION ||
        little_u64(bytes + 24) != revision || little_u64(bytes + 32) != hash ||
        little_u32(bytes + len - 4) != crc32c(0, bytes, len - 4))
        return;
    h->floor = little_u64(bytes + 16);
    if (!take_changes(h, bytes + HEAD_BYTES, len - HEAD_BYTES - 4))
        history_reset(h, revision);
    history_told(h, revision);
}

void history_load(struct history *h, const char *data_dir, uint64_t hash)
{
    char path[4200];
    snprintf(path, sizeof path, "%s/" FILE_NAME, data_dir);
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        disk_report_eio("open", path);
        return;
    }
    struct buf all = {0};
    errno = 0; /* The C library hides a failed fstat(). */
    if (history_on(h) && file_read_stream(file, SIZE_MAX, &all) && !disk_report_eio("read the size of", path))
        take(h, all.base, all.len, hash);
    if (ferror(file))
        disk_report_failure("read", path);
    fclose(file);
    buf_release(&all);
    unlink(path); /* Of a later start it would not be true. */
}
