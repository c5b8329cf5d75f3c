/* landmarks.c - see landmarks.h. */
#include "raft/landmarks.h"
#include "raft/log/crc32c.h"
#include "raft/io/le.h"
#include <string.h>

#define FILE_VERSION 1
#define HEAD_BYTES 16

void landmark_encode(uint8_t ret[LANDMARK_BYTES], struct landmark m)
{
    le64_put(ret, m.index);
    le64_put(ret + 8, m.term);
    le64_put(ret + 16, m.nonce);
}

struct landmark landmark_decode(const uint8_t bytes[LANDMARK_BYTES])
{
    return (struct landmark){le64_get(bytes), le64_get(bytes + 8), le64_get(bytes + 16)};
}

bool landmark_contradicts(struct landmark a, struct landmark b)
{
    if (a.index == 0 || b.index == 0)
        return false;
    if (a.index != b.index)
        return a.index < b.index ? a.term > b.term : a.term < b.term;
    return a.term != b.term || (a.nonce != 0 && b.nonce != 0 && a.nonce != b.nonce);
}

struct landmark landmarks_find_contradiction(const struct landmarks *all, struct landmark other)
{
    for (size_t i = 0; i < all->n; i++)
        if (landmark_contradicts(all->list[i], other))
            return all->list[i];
    return landmark_contradicts(all->commit, other) ? all->commit : (struct landmark){0};
}

bool landmarks_add(struct landmarks *all, struct landmark m)
{
    struct landmark *list = all->list;
    size_t at = all->n;
    while (at > 0 && list[at - 1].index > m.index)
        at--;
    if (m.index == 0 || (at > 0 && list[at - 1].index == m.index) || (at == 0 && all->n == LANDMARKS_MAX))
        return false;
    if (all->n == LANDMARKS_MAX) {
        memmove(list, list + 1, --all->n * sizeof *list);
        at--;
    }
    memmove(list + at + 1, list + at, (all->n++ - at) * sizeof *list);
    list[at] = m;
    return true;
}

bool landmarks_add_encoded(struct landmarks *all, const uint8_t *bytes, size_t len)
{
    bool has_changed = false;
    for (size_t at = 0; at + LANDMARK_BYTES <= len; at += LANDMARK_BYTES)
        has_changed |= landmarks_add(all, landmark_decode(bytes + at));
    return has_changed;
}

size_t landmarks_encode(const struct landmarks *all, uint8_t *ret)
{
    for (size_t i = 0; i < all->n; i++)
        landmark_encode(ret + i * LANDMARK_BYTES, all->list[i]);
    return all->n * LANDMARK_BYTES;
}

size_t landmarks_encode_file(const struct landmarks *all, const struct log *log, uint8_t *ret)
{
    size_t len = HEAD_BYTES + landmarks_encode(all, ret + HEAD_BYTES);
    le32_put(ret + 4, FILE_VERSION);
    le64_put(ret + 8, log_incarnation(log));
    le32_put(ret, crc32c(0, ret + 4, len - 4));
    return len;
}

void landmarks_load(struct landmarks *ret, struct io *io, const struct log *log, struct log_id applied)
{
    uint8_t bytes[LANDMARKS_FILE_BYTES_MAX];
    struct log_id commit = log_noted_commit(log).index > applied.index ? log_noted_commit(log) : applied;
    *ret = (struct landmarks){.commit = {commit.index, commit.term}};
    long len = io_read_file(io, LANDMARKS_FILE, bytes, sizeof bytes);
    if (len >= HEAD_BYTES && le32_get(bytes) == crc32c(0, bytes + 4, (size_t)len - 4) &&
        le32_get(bytes + 4) == FILE_VERSION && le64_get(bytes + 8) == log_incarnation(log))
        landmarks_add_encoded(ret, bytes + HEAD_BYTES, (size_t)len - HEAD_BYTES);
}
